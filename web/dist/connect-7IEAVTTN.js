import{a as W}from"./chunk-V43GIXL6.js";import{b as y}from"./chunk-QVMAJVLW.js";import{a as z}from"./chunk-BXFFCIU3.js";import"./chunk-EOBOW5GR.js";import{a as L}from"./chunk-C2KIIWGH.js";import{a as G}from"./chunk-RNZHSMVC.js";import"./chunk-H2EVLXYU.js";import{D as V,a as F,b as x,c as k,d as q,s as _,u as H}from"./chunk-ACHHGVI2.js";import{f as j,g as w,h as M,l as J}from"./chunk-S7XAQDWU.js";import{A as O,H as D,N as $,c as v,e as b,k as R,m as U,z as e}from"./chunk-NBOQ5O3N.js";var r=t=>JSON.stringify(t),P=t=>`'${t.replaceAll("'","'\\''")}'`;function S(t,{flag:n,type:a},o=""){let[s,c]=t[a==="boolean"||a==="string"||a==="number"?a:"object"];return`${s}(${[r(n),c,o].filter(Boolean).join(", ")})`}function ne(t){let n=t.type==="object",a=`flags.${S({boolean:["Bool","false"],string:["String",'""'],number:["Float","0"],object:["Object","evaluator.Value{}"]},t,"user")}`;return`package main

import (
	"context"
	"fmt"
	"log"
	"time"

${n?`	"github.com/hoistflags/hoist/evaluator"
`:""}	"github.com/hoistflags/hoist/transport/client"
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	// Keep one client for the life of the process.
	flags, err := client.Open(ctx, client.Config{
		Addr:        ${r(t.url)},
		Token:       ${r(t.key)},
		Application: ${r(t.application)},
	})
	if err != nil {
		log.Fatal(err)
	}
	defer flags.Close()

	user, err := client.ContextFrom(map[string]any{"targetingKey": "user-1"})
	if err != nil {
		log.Fatal(err)
	}
	value := ${a}
	fmt.Println(${r(`${t.flag}:`)}, ${n?"string(value.AppendJSON(nil))":"value"})
}
`}var oe=t=>`import { Client } from "hoistflags";

// Keep one client for the life of the process.
const flags = await Client.open({
  addr: ${r(t.url)},
  token: ${r(t.key)},
  application: ${r(t.application)},
});

const user = { targetingKey: "user-1" };
const value = flags.${S({boolean:["boolean","false"],string:["string",'""'],number:["number","0"],object:["object","{}"]},t,"user")};
console.log(${r(`${t.flag}:`)}, value);

await flags.close();
`,ae=t=>`from hoistflags import Client

# Keep one client for the life of the process.
with Client(
    ${r(t.url)},
    token=${r(t.key)},
    application=${r(t.application)},
) as flags:
    flags.wait_ready()

    user = {"targetingKey": "user-1"}
    value = flags.${S({boolean:["boolean","False"],string:["string",'""'],number:["number","0"],object:["object","{}"]},t,"user")}
    print(${r(`${t.flag}:`)}, value)
`,re=t=>`import com.github.hoistflags.Context;
import com.github.hoistflags.HoistClient;
import com.github.hoistflags.Options;
${t.type==="object"?`import java.util.Map;
`:""}
public class Main {
  public static void main(String[] args) {
    Options options = Options.builder()
        .addr(${r(t.url)})
        .token(${r(t.key)})
        .application(${r(t.application)})
        .build();
    // Keep one client for the life of the process.
    try (HoistClient flags = HoistClient.open(options)) {
      Context user = Context.of("user-1");
      var value = flags.${S({boolean:["getBoolean","false"],string:["getString",'""'],number:["getDouble","0"],object:["getObject","Map.of()"]},t,"user")};
      System.out.println(${r(`${t.flag}: `)} + value);
    }
  }
}
`,se=t=>`import { OpenFeature } from "@openfeature/web-sdk";
import { HoistProvider } from "hoistflags-browser";

const provider = new HoistProvider({
  addr: ${r(t.url)},
  token: ${r(t.key)},
});
await OpenFeature.setProviderAndWait(provider, { targetingKey: "user-1" });

// Browsers get only flags that are available to client-side SDKs.
const flags = OpenFeature.getClient();
const value = flags.${S({boolean:["getBooleanValue","false"],string:["getStringValue",'""'],number:["getNumberValue","0"],object:["getObjectValue","{}"]},t)};
console.log(${r(`${t.flag}:`)}, value);
`,ie=({url:t,key:n,flag:a,application:o})=>`curl -sS ${P(`${t}/ofrep/v1/evaluate/flags/${a}`)} \\
  -H ${P(`Authorization: Bearer ${n}`)} \\
  -H ${P(`Hoist-Application: ${o}`)} \\
  -H 'Content-Type: application/json' \\
  -d '{"context": {"targetingKey": "user-1"}}'
`,u="path/to/hoist",T=[{name:"go",label:"Go",kind:"srv",requires:"Needs Go 1.26 or later. Run it in your module.",install:"go get github.com/hoistflags/hoist/transport/client@latest",file:"main.go",run:"go run main.go",code:ne},{name:"node",label:"Node",kind:"srv",requires:"Needs Node 20 or later.",install:`make -C ${u} package-node
npm install ${u}/bin/hoistflags-0.1.0.tgz`,file:"main.mjs",run:"node main.mjs",code:oe},{name:"python",label:"Python",kind:"srv",requires:"Needs Python 3.10 or later.",install:`pip install ${u}/sdk/python`,file:"main.py",run:"python3 main.py",code:ae},{name:"java",label:"Java",kind:"srv",requires:"Needs Java 17 or later, and Maven. It installs com.github.hoistflags:hoistflags:0.1.0 in your local Maven repository.",install:`make -C ${u} package-java`,file:"Main.java",run:`java -cp ${u}/sdk/java/target/hoistflags-0.1.0.jar Main.java`,code:re},{name:"browser",label:"Browser",kind:"cli",requires:"Needs a bundler, such as Vite or esbuild.",install:`make -C ${u} package-browser
npm install ${u}/bin/browser/hoistflags-browser-0.1.0.tgz @openfeature/web-sdk`,file:"flags.js",code:se},{name:"curl",label:"curl",kind:"srv",requires:"The server evaluates the flag. OpenFeature's OFREP providers for other languages send the same request.",code:ie}];function Q(t){let n=t.trim();if(!(!/^https?:\/\/[^\s?#@,]+$/i.test(n)||!URL.canParse(n)))return new URL(n).href.replace(/\/+$/,"")}var Z=t=>/^[A-Za-z0-9][\w.-]{0,127}$/.test(t);var N={srv:"server-side",cli:"client-side"},A=R({});U(()=>{_.value==="sign-in"&&(A.value={})});var B=(t,n)=>A.value[`${t}/${n}`];function X(t,n,a){A.value={...A.value,[`${t}/${n}`]:a}}async function le(t,n,a){if(!new RegExp(`^hst_${a}_[\\w-]+$`).test(t))throw new Error(`${t.startsWith("hst_adm_")?"This is a personal token, which does not belong in code.":"Invalid key."} Paste a ${N[a]} SDK key, which starts with hst_${a}_.`);let{token:o}=await $.readAs(t,"TokenService/Self",{});if(!o)throw new Error("This server runs without authentication, so it cannot verify the key.");if(!o.environments?.includes(n))throw new Error(`This key is for ${o.environments?.join(", ")}. Paste a key for ${n}, or switch the environment.`);return o}function ce({env:t,kind:n,name:a}){let[o,s]=b(["http://localhost:*"]),[c,g]=b(""),[f,m]=b(""),[l,h]=b({}),p=(C,I)=>async E=>{if(E.preventDefault(),!f){m(C);try{X(t,n,await I()),document.getElementById("sdk-key")?.focus()}catch(te){h({[C]:J(te)})}m("")}},i=p("create",async()=>{if(!a)throw new Error("Enter a valid application name first.");if(n==="cli"&&o.length===0)throw new Error("Allowed origins: enter the origin of your page, such as https://app.example.com.");let C=btoa(String.fromCharCode(...crypto.getRandomValues(new Uint8Array(32)))),{secret:I="",token:E={}}=await $.write("TokenService/Create",{kind:n,name:a,environments:[t],origins:n==="cli"?o:[],seed:C});return{secret:I,token:E,created:!0}}),d=p("paste",async()=>({secret:c.trim(),token:await le(c.trim(),t,n),created:!1}));return e("div",{class:"connect-pair",children:[e("form",{class:"stack",onSubmit:i,children:[n==="cli"?e(M,{id:"connect-origins",label:"Allowed origins, one per line",rows:2,items:o,change:s}):e("p",{class:"small muted",children:["A server-side key reads all flags and rules of ",t,". Keep it secret."]}),e("div",{class:"btns",children:e(G,{verb:"token.create",type:"submit",class:"btn primary",busy:f==="create",children:["Create ",N[n]," key"]})}),e(j,{text:l.create})]}),e("form",{class:"stack",onSubmit:d,children:[e(w,{id:"connect-key",label:"Or paste an existing key",placeholder:`hst_${n}_\u2026`,spellcheck:!1,value:c,error:l.paste,change:g}),e("div",{class:"btns",children:e("button",{class:"btn","aria-busy":f==="paste",children:"Use this key"})})]})]})}function Y(t){let{env:n,kind:a}=t,o=B(n,a);if(!o)return e(ce,{...t},`${n}/${a}`);let{name:s,id:c,origins:g,scope:f}=o.token;return e(v,{children:[e(y,{label:"the SDK key",text:o.secret}),e("p",{class:"small muted",children:[e("b",{children:s||c})," is a ",N[a]," key for ",n,". ",o.created&&"It cannot be shown again after a reload. ",a==="cli"&&(g?.length?`It works on pages from ${g.join(", ")}. `:e("b",{children:"It allows no origin, so browsers cannot use it. "})),f?.length?e("b",{children:["It receives only the flags that match ",f.join(", "),". "]}):null,e("button",{class:"link",type:"button",onClick:()=>X(n,a,void 0),children:"Use another key"})," \xB7 ",e("a",{href:k({at:"settings",section:"keys"}),children:"Manage SDK keys"})]})]})}function K({id:t,title:n,children:a}){return e("li",{class:"stack",children:[e("h2",{id:t,tabIndex:-1,children:n}),a]})}var ee=(t,n)=>t.kind==="cli"&&!n.clientVisible;function pe({env:t,flag:n,sdk:a,application:o}){let s=n.key??"",{known:c,error:g}=L(()=>$.read("UsageService/Get",{environment:t,key:s,window:"1h",step:"1h"}),`${t}/${s}`),f=a.kind==="cli",m=[...c?.flag?.applications?.filter(i=>Number(i.evaluations??0)>0)??[],...c?.bulkReaders?.filter(i=>i.clientToken&&Number(i.requests??0)>0)??[]],l=m.find(i=>i.application===o&&!!i.clientToken===f),h=[...new Set(m.filter(i=>i!==l&&(!i.clientToken||n.clientVisible)).map(i=>i.application))],p=l&&!ee(a,n);return e(v,{children:[e("div",{class:p?"note arrived":"note",role:"status",children:[e(O,{name:p?"check":l?"warn":"clock"}),e("div",{children:p?e(v,{children:[e("b",{children:["Evaluation received from ",o,"."]})," ",e("span",{"aria-live":"off",children:[f?"It loaded the client-side flags, including":"It evaluated"," ",s," ",e(D,{at:l.lastUsed})," ago."]})]}):l?e("b",{children:[o," is connected, but does not receive ",s,"."]}):e(v,{children:[e("b",{children:["Waiting for the first evaluation from ",o,"\u2026"]}),!f&&a.install&&" An SDK reports when it is closed, and otherwise within 25 s."]})})]}),e(j,{text:g&&`Evaluations cannot be checked. ${g}`}),!l&&e(W,{coverage:c?.coverage}),!l&&h.length>0&&e("p",{class:"small muted",children:["Other applications that use ",s,": ",h.slice(0,10).join(", "),h.length>10&&", \u2026"]}),p&&e("div",{class:"btns",children:[e("a",{class:"btn",href:k({flag:s}),children:"Open the flag"}),e("a",{class:"btn quiet",href:k({}),children:"Back to flags"})]})]})}function de({env:t,flag:n,flagKeys:a}){let o=T.find(d=>d.name===F.value.get("sdk"))??T[0],[s,c]=b(),[g,f]=b(new URL("..",location.href).href.replace(/\/$/,"")),m=s??`my-${o.name}-app`,l=Z(m.trim())?m.trim():void 0,h=Q(g),p=B(t,o.kind),i=o.kind==="cli"&&p?p.token.name||p.token.id:l;return e("ol",{class:"connect stack wide",children:[e(K,{id:"sdk",title:"Choose an SDK and a flag",children:[e("nav",{class:"seg","aria-label":"SDK",children:T.map(d=>e("a",{href:x({sdk:d.name}),"aria-current":d===o?"true":void 0,children:d.label},d.name))}),e("div",{class:"connect-fields",children:[e("div",{class:"field",children:[e("label",{for:"connect-flag",children:"Flag"}),e("select",{id:"connect-flag",value:n.key,onChange:d=>q(x({connect:d.currentTarget.value}),!0),children:a.map(d=>e("option",{children:d},d))})]}),e(w,{id:"connect-name",label:"Application name",spellcheck:!1,value:m,change:c,error:l?void 0:"Use up to 128 letters, digits, dots, dashes and underscores. Start with a letter or digit."}),e(w,{id:"connect-url",label:"URL of a server or edge",spellcheck:!1,value:g,change:f,error:h?void 0:"Enter one URL, such as https://flags.example.com."})]})]}),e(K,{id:"sdk-key",title:"Get an SDK key",children:e(Y,{env:t,kind:o.kind,name:l})}),o.install&&e(K,{id:"install",title:"Install the SDK",children:[e("p",{class:"small muted",children:[o.requires," ",o.install.includes(u)&&`Replace ${u} with the path of your clone of hoist.`]}),e(y,{label:"the install command",text:o.install})]}),e(K,{id:"evaluate",title:"Evaluate the flag",children:[ee(o,n)&&e("p",{class:"note harm",role:"alert",children:[e(O,{name:"warn"}),e("span",{children:[e("b",{children:[n.key," is not available to client-side SDKs."]})," In ",t,", browsers get the default in your code. Turn on \u201CAvailable to client-side SDKs\u201D in"," ",e("a",{href:k({flag:n.key,tab:"settings"}),children:"the flag's settings"}),"."]})]}),p&&h&&l?e(v,{children:[e("p",{class:"small muted",children:[o.file?`Save this as ${o.file}${o.run?"":", and load it as a module in your page"}.`:o.requires," ",o.kind==="srv"&&o.file&&"Move the key to your secret store before you commit the code."]}),e(y,{label:"the code",text:o.code({url:h,key:p.secret,flag:n.key??"",type:n.type??"",application:l})}),o.run&&e(y,{label:"the run command",text:o.run})]}):e("p",{class:"muted",children:p?"Correct the fields above to see the code.":"Create or paste a key to see the code."})]}),e(K,{id:"verify",title:"Verify the connection",children:p&&i?e(pe,{env:t,flag:n,sdk:o,application:i}):e("p",{class:"muted",children:"The first evaluation will appear here."})})]})}function Be(){let t=V(),n=H.value.get(t),a=[...n?.entries()??[]].flatMap(([c,g])=>g.flag?.archived?[]:[c]).sort(),o=F.value.get("connect")||a[0],s=o&&a.includes(o)?n?.get(o)?.flag:void 0;return e(v,{children:[e("div",{class:"title",children:e("div",{children:[e("h1",{children:"Connect an application"}),e("p",{children:["Evaluate a flag of ",t," from your code. Each environment has its own SDK keys."]})]})}),s?e(de,{env:t,flag:s,flagKeys:a}):n?e("div",{class:"empty",children:[e("h2",{children:o?`${o} is archived or does not exist in ${t}`:`There are no flags in ${t} yet`}),e("p",{class:"muted",children:"The example program evaluates one of your flags."}),a.length>0?e("a",{class:"btn",href:x({connect:""}),children:"Choose another flag"}):e(z,{})]}):e("p",{class:"muted",children:"Loading\u2026"})]})}export{Be as Connect};
