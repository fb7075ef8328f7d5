import{a as Z}from"./chunk-HD4A7EOA.js";import{b as w}from"./chunk-F3TQ6UDU.js";import{a as Q}from"./chunk-BIW5VUDQ.js";import"./chunk-UJPJ5CHD.js";import{a as W}from"./chunk-PZO6LB2K.js";import{a as G}from"./chunk-QJSYCTHB.js";import{e as z}from"./chunk-AVZT52ZZ.js";import"./chunk-XUMWLC7C.js";import{G as L,a as F,b as K,c as $,d as R,v as J,x as V}from"./chunk-ZWAL6363.js";import{G as e,H as O,O as D,V as M,X as j,c as k,ca as T,da as S,e as v,ea as _,ia as H,k as U,m as q}from"./chunk-TE2TFOPT.js";var r=t=>JSON.stringify(t),P=t=>`'${t.replaceAll("'","'\\''")}'`;function x(t,{flag:n,type:s},o=""){let[a,c]=t[s==="boolean"||s==="string"||s==="number"?s:"object"];return`${a}(${[r(n),c,o].filter(Boolean).join(", ")})`}function se(t){let n=t.type==="object",s=`flags.${x({boolean:["Bool","false"],string:["String",'""'],number:["Float","0"],object:["Object","evaluator.Value{}"]},t,"user")}`;return`package main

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
		Application: ${r(t.application)},${t.sampleContexts?`

		SampleContexts: true,`:""}
	})
	if err != nil {
		log.Fatal(err)
	}
	defer flags.Close()

	user, err := client.ContextFrom(map[string]any{"targetingKey": "user-1"})
	if err != nil {
		log.Fatal(err)
	}
	value := ${s}
	fmt.Println(${r(`${t.flag}:`)}, ${n?"string(value.AppendJSON(nil))":"value"})
}
`}var ae=t=>`import { Client } from "hoistflags";

// Keep one client for the life of the process.
const flags = await Client.open({
  addr: ${r(t.url)},
  token: ${r(t.key)},
  application: ${r(t.application)},${t.sampleContexts?`
  sampleContexts: true,`:""}
});

const user = { targetingKey: "user-1" };
const value = flags.${x({boolean:["boolean","false"],string:["string",'""'],number:["number","0"],object:["object","{}"]},t,"user")};
console.log(${r(`${t.flag}:`)}, value);

await flags.close();
`,re=t=>`from hoistflags import Client

# Keep one client for the life of the process.
with Client(
    ${r(t.url)},
    token=${r(t.key)},
    application=${r(t.application)},${t.sampleContexts?`
    sample_contexts=True,`:""}
) as flags:
    flags.wait_ready()

    user = {"targetingKey": "user-1"}
    value = flags.${x({boolean:["boolean","False"],string:["string",'""'],number:["number","0"],object:["object","{}"]},t,"user")}
    print(${r(`${t.flag}:`)}, value)
`,ie=t=>`import com.github.hoistflags.Context;
import com.github.hoistflags.HoistClient;
import com.github.hoistflags.Options;
${t.type==="object"?`import java.util.Map;
`:""}
public class Main {
  public static void main(String[] args) {
    Options options = Options.builder()
        .addr(${r(t.url)})
        .token(${r(t.key)})
        .application(${r(t.application)})${t.sampleContexts?`
        .sampleContexts(true)`:""}
        .build();
    // Keep one client for the life of the process.
    try (HoistClient flags = HoistClient.open(options)) {
      Context user = Context.of("user-1");
      var value = flags.${x({boolean:["getBoolean","false"],string:["getString",'""'],number:["getDouble","0"],object:["getObject","Map.of()"]},t,"user")};
      System.out.println(${r(`${t.flag}: `)} + value);
    }
  }
}
`,le=t=>`import { OpenFeature } from "@openfeature/web-sdk";
import { HoistProvider } from "hoistflags-browser";

const provider = new HoistProvider({
  addr: ${r(t.url)},
  token: ${r(t.key)},
});
await OpenFeature.setProviderAndWait(provider, { targetingKey: "user-1" });

// Browsers get only flags that are available to client-side SDKs.
const flags = OpenFeature.getClient();
const value = flags.${x({boolean:["getBooleanValue","false"],string:["getStringValue",'""'],number:["getNumberValue","0"],object:["getObjectValue","{}"]},t)};
console.log(${r(`${t.flag}:`)}, value);
`,ce=({url:t,key:n,flag:s,application:o})=>`curl -sS ${P(`${t}/ofrep/v1/evaluate/flags/${s}`)} \\
  -H ${P(`Authorization: Bearer ${n}`)} \\
  -H ${P(`Hoist-Application: ${o}`)} \\
  -H 'Content-Type: application/json' \\
  -d '{"context": {"targetingKey": "user-1"}}'
`,g="path/to/hoist",A=[{name:"go",label:"Go",kind:"srv",requires:"Needs Go 1.26 or later. Run it in your module.",install:"go get github.com/hoistflags/hoist/transport/client@latest",file:"main.go",run:"go run main.go",code:se},{name:"node",label:"Node",kind:"srv",requires:"Needs Node 20 or later.",install:`make -C ${g} package-node
npm install ${g}/bin/hoistflags.tgz`,file:"main.mjs",run:"node main.mjs",code:ae},{name:"python",label:"Python",kind:"srv",requires:"Needs Python 3.10 or later.",install:`pip install ${g}/sdk/python`,file:"main.py",run:"python3 main.py",code:re},{name:"java",label:"Java",kind:"srv",requires:"Needs Java 17 or later, and Maven. It installs io.github.hoistflags:hoistflags in your local Maven repository, and prints the version.",install:`make -C ${g} package-java`,file:"Main.java",run:`java -cp ${g}/sdk/java/target/hoistflags.jar Main.java`,code:ie},{name:"browser",label:"Browser",kind:"cli",requires:"Needs a bundler, such as Vite or esbuild.",install:`make -C ${g} package-browser
npm install ${g}/bin/browser/hoistflags-browser.tgz @openfeature/web-sdk`,file:"flags.js",code:le},{name:"curl",label:"curl",kind:"srv",requires:"The server evaluates the flag. OpenFeature's OFREP providers for other languages send the same request.",code:ce}];function X(t){let n=t.trim();if(!(!/^https?:\/\/[^\s?#@,]+$/i.test(n)||!URL.canParse(n)))return new URL(n).href.replace(/\/+$/,"")}var Y=t=>/^[A-Za-z0-9][\w.-]{0,127}$/.test(t);var N={srv:"server-side",cli:"client-side"},E=U({});q(()=>{J.value==="sign-in"&&(E.value={})});var B=(t,n)=>E.value[`${t}/${n}`];function ee(t,n,s){E.value={...E.value,[`${t}/${n}`]:s}}async function pe(t,n,s){if(!new RegExp(`^hst_${s}_[\\w-]+$`).test(t))throw new Error(`${t.startsWith("hst_adm_")?"This is a personal token, which does not belong in code.":"Invalid key."} Paste a ${N[s]} SDK key, which starts with hst_${s}_.`);let{token:o}=await j.readAs(t,"TokenService/Self",{}).catch(a=>{throw a instanceof M&&a.code.startsWith("AUTH")?new Error("The server rejected this key. It is incomplete, revoked or expired."):a});if(!o)throw new Error("This server runs without authentication, so it cannot verify the key.");if(!o.environments?.includes(n))throw new Error(`This key is for ${o.environments?.join(", ")}. Paste a key for ${n}, or switch the environment.`);return o}function de({env:t,kind:n,name:s}){let[o,a]=v(["http://localhost:*"]),[c,d]=v(""),[u,b]=v(""),[f,m]=v({}),p=(y,l)=>async I=>{if(I.preventDefault(),!u){b(y);try{ee(t,n,await l()),document.getElementById("sdk-key")?.focus()}catch(oe){m({[y]:H(oe)})}b("")}},i=p("create",async()=>{if(!s)throw new Error("Enter a valid application name first.");if(n==="cli"&&o.length===0)throw new Error("Allowed origins: enter the origin of your page, such as https://app.example.com.");let y=btoa(String.fromCharCode(...crypto.getRandomValues(new Uint8Array(32)))),{secret:l="",token:I={}}=await z("TokenService/Create",{kind:n,name:s,environments:[t],origins:n==="cli"?o:[],seed:y});return{secret:l,token:I,created:!0}}),h=p("paste",async()=>({secret:c.trim(),token:await pe(c.trim(),t,n),created:!1}));return e("div",{class:"connect-pair",children:[e("form",{class:"stack",onSubmit:i,children:[n==="cli"?e(_,{id:"connect-origins",label:"Allowed origins, one per line",rows:2,items:o,change:a}):e("p",{class:"small muted",children:["A server-side key reads all flags and rules of ",t,". Keep it secret."]}),e("div",{class:"btns",children:e(G,{verb:"token.create",type:"submit",class:"btn primary",busy:u==="create",children:["Create ",N[n]," key"]})}),e(T,{text:f.create})]}),e("form",{class:"stack",onSubmit:h,children:[e(S,{id:"connect-key",label:"Or paste an existing key",placeholder:`hst_${n}_\u2026`,spellcheck:!1,value:c,error:f.paste,change:d}),e("div",{class:"btns",children:e("button",{class:"btn","aria-busy":u==="paste",children:"Use this key"})})]})]})}function te(t){let{env:n,kind:s}=t,o=B(n,s);if(!o)return e(de,{...t},`${n}/${s}`);let{name:a,id:c,origins:d,scope:u}=o.token;return e(k,{children:[e(w,{label:"the SDK key",text:o.secret}),e("p",{class:"small muted",children:[e("b",{children:a||c})," is a ",N[s]," key for ",n,". ",o.created&&"It cannot be shown again after a reload. ",s==="cli"&&(d?.length?`It works on pages from ${d.join(", ")}. `:e("b",{children:"It allows no origin, so browsers cannot use it. "})),u?.length?e("b",{children:["It receives only the flags that match ",u.join(", "),". "]}):null,e("button",{class:"link",type:"button",onClick:()=>ee(n,s,void 0),children:"Use another key"})," \xB7 ",e("a",{href:$({at:"keys"}),children:"Manage SDK keys"})]})]})}function C({id:t,title:n,children:s}){return e("li",{class:"stack",children:[e("h2",{id:t,tabIndex:-1,children:n}),s]})}var ne=(t,n)=>t.kind==="cli"&&!n.clientVisible;function ue({env:t,flag:n,sdk:s,application:o}){let a=n.key??"",{known:c,error:d}=W(()=>j.read("UsageService/List",{environment:t,keys:[a],window:"1h",include:["flags"]}),`${t}/${a}`),u=s.kind==="cli",b=[...c?.flags?.[0]?.applications?.filter(i=>Number(i.evaluations??0)>0)??[],...c?.bulkReaders?.filter(i=>i.clientToken&&Number(i.requests??0)>0)??[]],f=b.find(i=>i.application===o&&!!i.clientToken===u),m=[...new Set(b.filter(i=>i!==f&&(!i.clientToken||n.clientVisible)).map(i=>i.application))],p=f&&!ne(s,n);return e(k,{children:[e("div",{class:p?"note arrived":"note",role:"status",children:[e(O,{name:p?"check":f?"warn":"clock"}),e("div",{children:p?e(k,{children:[e("b",{children:["Evaluation received from ",o,"."]})," ",e("span",{"aria-live":"off",children:[u?"It requested all client-side flags":`It evaluated ${a}`," ",e(D,{at:f.lastUsed})," ago."]})]}):f?e("b",{children:[o," is connected, but does not receive ",a,"."]}):e(k,{children:[e("b",{children:["Waiting for the first evaluation from ",o,"\u2026"]}),!u&&s.install&&" An SDK reports when it is closed, and otherwise within 25 s."]})})]}),e(T,{text:d&&`Evaluations cannot be checked. ${d}`}),!f&&e(Z,{coverage:c?.coverage}),!f&&m.length>0&&e("p",{class:"small muted",children:["Other applications that use ",a,": ",m.slice(0,10).join(", "),m.length>10&&", \u2026"]}),p&&e("div",{class:"btns",children:[e("a",{class:"btn",href:$({flag:a}),children:"Open the flag"}),e("a",{class:"btn quiet",href:$({}),children:"Back to flags"})]})]})}function fe({env:t,flag:n,flagKeys:s}){let o=A.find(l=>l.name===F.value.get("sdk"))??A[0],[a,c]=v(),[d,u]=v(new URL("..",location.href).href.replace(/\/$/,"")),[b,f]=v(!1),m=a??`my-${o.name}-app`,p=Y(m.trim())?m.trim():void 0,i=X(d),h=B(t,o.kind),y=o.kind==="cli"&&h?h.token.name||h.token.id:p;return e("ol",{class:"connect stack wide",children:[e(C,{id:"sdk",title:"Choose an SDK and a flag",children:[e("nav",{class:"seg","aria-label":"SDK",children:A.map(l=>e("a",{href:K({sdk:l.name}),"aria-current":l===o?"true":void 0,children:l.label},l.name))}),e("div",{class:"connect-fields",children:[e("div",{class:"field",children:[e("label",{for:"connect-flag",children:"Flag"}),e("select",{id:"connect-flag",value:n.key,onChange:l=>R(K({connect:l.currentTarget.value}),!0),children:s.map(l=>e("option",{children:l},l))})]}),e(S,{id:"connect-name",label:"Application name",spellcheck:!1,value:m,change:c,error:p?void 0:"Use up to 128 letters, digits, dots, dashes and underscores. Start with a letter or digit."}),e(S,{id:"connect-url",label:"URL of a server or edge",spellcheck:!1,value:d,change:u,error:i?void 0:"Enter one URL, such as https://flags.example.com."})]}),o.kind==="srv"&&o.install&&e("label",{class:"plan-check",children:[e("input",{type:"checkbox",checked:b,onChange:l=>f(l.currentTarget.checked)}),e("span",{children:"Send sampled contexts, so that previews include this application's users. Their keys and attribute values leave the application."})]})]}),e(C,{id:"sdk-key",title:"Get an SDK key",children:e(te,{env:t,kind:o.kind,name:p})}),o.install&&e(C,{id:"install",title:"Install the SDK",children:[e("p",{class:"small muted",children:[o.requires," ",o.install.includes(g)&&`Replace ${g} with the path of your clone of hoist.`]}),e(w,{label:"the install command",text:o.install})]}),e(C,{id:"evaluate",title:"Evaluate the flag",children:[ne(o,n)&&e("p",{class:"note harm",role:"alert",children:[e(O,{name:"warn"}),e("span",{children:[e("b",{children:[n.key," is not available to client-side SDKs."]})," In ",t,", browsers get the default in your code. Turn on \u201CAvailable to client-side SDKs\u201D in"," ",e("a",{href:$({flag:n.key,tab:"settings"}),children:"the flag's settings"}),"."]})]}),h&&i&&p?e(k,{children:[e("p",{class:"small muted",children:[o.file?`Save this as ${o.file}${o.run?"":", and load it as a module in your page"}.`:o.requires," ",o.kind==="srv"&&o.file&&"Move the key to your secret store before you commit the code."]}),e(w,{label:"the code",text:o.code({url:i,key:h.secret,flag:n.key??"",type:n.type??"",application:p,sampleContexts:b})}),o.run&&e(w,{label:"the run command",text:o.run})]}):e("p",{class:"muted",children:h?"Correct the fields above to see the code.":"Create or paste a key to see the code."})]}),e(C,{id:"verify",title:"Verify the connection",children:h&&y?e(ue,{env:t,flag:n,sdk:o,application:y},`${t}/${n.key}`):e("p",{class:"muted",children:"The first evaluation will appear here."})})]})}function Re(){let t=L(),n=V.value.get(t),s=[...n?.entries()??[]].flatMap(([c,d])=>d.flag?.archived?[]:[c]).sort(),o=F.value.get("connect")||s[0],a=o&&s.includes(o)?n?.get(o)?.flag:void 0;return e(k,{children:[e("div",{class:"title",children:e("div",{children:[e("h1",{children:"Connect an application"}),e("p",{children:["Evaluate a flag of ",t," from your code. Each environment has its own SDK keys."]})]})}),a?e(fe,{env:t,flag:a,flagKeys:s}):n?e("div",{class:"empty",children:[e("h2",{children:o?`${o} is archived or does not exist in ${t}`:`There are no flags in ${t} yet`}),e("p",{class:"muted",children:"The example program evaluates one of your flags."}),s.length>0?e("a",{class:"btn",href:K({connect:""}),children:"Choose another flag"}):e(Q,{})]}):e("p",{class:"muted",children:"Loading\u2026"})]})}export{Re as Connect};
