import{a as Z}from"./chunk-QEQX3R4F.js";import{b as S}from"./chunk-UK3OYOEP.js";import{a as Q}from"./chunk-JW3GYSL2.js";import"./chunk-CXQAFREH.js";import{a as W}from"./chunk-DFMX5FK7.js";import"./chunk-UVYZHRAU.js";import{a as G}from"./chunk-SEPCPVRQ.js";import{e as z}from"./chunk-73TXPVTY.js";import"./chunk-SRYBIKMU.js";import{F as J,H as V,Q as L,a as F,b as K,c as $,d as R}from"./chunk-J45FRNUD.js";import{L as e,M as O,S as D,c as b,e as h,ia as M,k as U,la as j,m as q,na as T,pa as w,qa as _,ua as H}from"./chunk-QRKUZQBG.js";var i=t=>JSON.stringify(t),P=t=>`'${t.replaceAll("'","'\\''")}'`;function C(t,{flag:n,type:r},o=""){let[s,c]=t[r==="boolean"||r==="string"||r==="number"?r:"object"];return`${s}(${[i(n),c,o].filter(Boolean).join(", ")})`}function re(t){let n=t.type==="object",o=`flags.${C({boolean:["Bool","false"],string:["String",'""'],number:["Float","0"],object:["Object","evaluator.Value{}"]},t,"user")}`;return`package main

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
		Addr:        ${i(t.url)},
		Token:       ${i(t.key)},
		Application: ${i(t.application)},${t.sampleContexts?`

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
	value := ${o}
	fmt.Println(${i(`${t.flag}:`)}, ${n?"string(value.AppendJSON(nil))":"value"})
}
`}var se=t=>{let n=C({boolean:["boolean","false"],string:["string",'""'],number:["number","0"],object:["object","{}"]},t,"user");return`import { Client } from "hoistflags";

// Keep one client for the life of the process.
const flags = await Client.open({
  addr: ${i(t.url)},
  token: ${i(t.key)},
  application: ${i(t.application)},${t.sampleContexts?`
  sampleContexts: true,`:""}
});

const user = { targetingKey: "user-1" };
const value = flags.${n};
console.log(${i(`${t.flag}:`)}, value);

await flags.close();
`},ae=t=>{let n=C({boolean:["boolean","False"],string:["string",'""'],number:["number","0"],object:["object","{}"]},t,"user");return`from hoistflags import Client

# Keep one client for the life of the process.
with Client(
    ${i(t.url)},
    token=${i(t.key)},
    application=${i(t.application)},${t.sampleContexts?`
    sample_contexts=True,`:""}
) as flags:
    flags.wait_ready()

    user = {"targetingKey": "user-1"}
    value = flags.${n}
    print(${i(`${t.flag}:`)}, value)
`},ie=t=>{let n=C({boolean:["getBoolean","false"],string:["getString",'""'],number:["getDouble","0"],object:["getObject","Map.of()"]},t,"user");return`import com.github.hoistflags.Context;
import com.github.hoistflags.HoistClient;
import com.github.hoistflags.Options;
${t.type==="object"?`import java.util.Map;
`:""}
public class Main {
  public static void main(String[] args) {
    Options options = Options.builder()
        .addr(${i(t.url)})
        .token(${i(t.key)})
        .application(${i(t.application)})${t.sampleContexts?`
        .sampleContexts(true)`:""}
        .build();
    // Keep one client for the life of the process.
    try (HoistClient flags = HoistClient.open(options)) {
      Context user = Context.of("user-1");
      var value = flags.${n};
      System.out.println(${i(`${t.flag}: `)} + value);
    }
  }
}
`},le=t=>{let n=C({boolean:["getBooleanValue","false"],string:["getStringValue",'""'],number:["getNumberValue","0"],object:["getObjectValue","{}"]},t);return`import { OpenFeature } from "@openfeature/web-sdk";
import { HoistProvider } from "hoistflags-browser";

const provider = new HoistProvider({
  addr: ${i(t.url)},
  token: ${i(t.key)},
});
await OpenFeature.setProviderAndWait(provider, { targetingKey: "user-1" });

// Browsers get only flags that are available to client-side SDKs.
const flags = OpenFeature.getClient();
const value = flags.${n};
console.log(${i(`${t.flag}:`)}, value);
`},ce=({url:t,key:n,flag:r,application:o})=>`curl -sS ${P(`${t}/ofrep/v1/evaluate/flags/${r}`)} \\
  -H ${P(`Authorization: Bearer ${n}`)} \\
  -H ${P(`Hoist-Application: ${o}`)} \\
  -H 'Content-Type: application/json' \\
  -d '{"context": {"targetingKey": "user-1"}}'
`,g="path/to/hoist",A=[{name:"go",label:"Go",kind:"srv",requires:"Needs Go 1.26 or later. Run it in your module.",install:"go get github.com/hoistflags/hoist/transport/client@latest",file:"main.go",run:"go run main.go",code:re},{name:"node",label:"Node",kind:"srv",requires:"Needs Node 20 or later.",install:`make -C ${g} package-node
npm install ${g}/bin/hoistflags.tgz`,file:"main.mjs",run:"node main.mjs",code:se},{name:"python",label:"Python",kind:"srv",requires:"Needs Python 3.10 or later.",install:`pip install ${g}/sdk/python`,file:"main.py",run:"python3 main.py",code:ae},{name:"java",label:"Java",kind:"srv",requires:"Needs Java 17 or later, and Maven. It installs io.github.hoistflags:hoistflags in your local Maven repository, and prints the version.",install:`make -C ${g} package-java`,file:"Main.java",run:`java -cp ${g}/sdk/java/target/hoistflags.jar Main.java`,code:ie},{name:"browser",label:"Browser",kind:"cli",requires:"Needs a bundler, such as Vite or esbuild.",install:`make -C ${g} package-browser
npm install ${g}/bin/browser/hoistflags-browser.tgz @openfeature/web-sdk`,file:"flags.js",code:le},{name:"curl",label:"curl",kind:"srv",requires:"The server evaluates the flag. OpenFeature's OFREP providers for other languages send the same request.",code:ce}];function X(t){let n=t.trim();if(!(!/^https?:\/\/[^\s?#@,]+$/i.test(n)||!URL.canParse(n)))return new URL(n).href.replace(/\/+$/,"")}var Y=t=>/^[A-Za-z0-9][\w.-]{0,127}$/.test(t);var N={srv:"server-side",cli:"client-side"},E=U({});q(()=>{J.value==="sign-in"&&(E.value={})});var B=(t,n)=>E.value[`${t}/${n}`];function ee(t,n,r){E.value={...E.value,[`${t}/${n}`]:r}}async function pe(t,n,r){if(!new RegExp(`^hst_${r}_[\\w-]+$`).test(t)){let s=t.startsWith("hst_adm_")?"This is a personal token, which does not belong in code.":"Invalid key.";throw new Error(`${s} Paste a ${N[r]} SDK key, which starts with hst_${r}_.`)}let{token:o}=await j.readAs(t,"TokenService/Self",{}).catch(s=>{throw s instanceof M&&s.code.startsWith("AUTH")?new Error("The server rejected this key. It is incomplete, revoked or expired."):s});if(!o)throw new Error("This server runs without authentication, so it cannot verify the key.");if(!o.environments?.includes(n))throw new Error(`This key is for ${o.environments?.join(", ")}. Paste a key for ${n}, or switch the environment.`);return o}function de({env:t,kind:n,name:r}){let[o,s]=h(["http://localhost:*"]),[c,u]=h(""),[p,v]=h(""),[f,m]=h({}),d=(k,l)=>async I=>{if(I.preventDefault(),!p){v(k);try{ee(t,n,await l()),document.getElementById("sdk-key")?.focus()}catch(oe){m({[k]:H(oe)})}v("")}},y=d("create",async()=>{if(!r)throw new Error("Enter a valid application name first.");if(n==="cli"&&o.length===0)throw new Error("Allowed origins: enter the origin of your page, such as https://app.example.com.");let k=btoa(String.fromCharCode(...crypto.getRandomValues(new Uint8Array(32)))),{secret:l="",token:I={}}=await z("TokenService/Create",{kind:n,name:r,environments:[t],origins:n==="cli"?o:[],seed:k});return{secret:l,token:I,created:!0}}),a=d("paste",async()=>({secret:c.trim(),token:await pe(c.trim(),t,n),created:!1}));return e("div",{class:"connect-pair",children:[e("form",{class:"stack",onSubmit:y,children:[n==="cli"?e(_,{id:"connect-origins",label:"Allowed origins, one per line",rows:2,items:o,change:s}):e("p",{class:"small muted",children:["A server-side key reads all flags and rules of ",t,". Keep it secret."]}),e("div",{class:"btns",children:e(G,{verb:"token.create",type:"submit",class:"btn primary",busy:p==="create",children:["Create ",N[n]," key"]})}),e(T,{text:f.create})]}),e("form",{class:"stack",onSubmit:a,children:[e(w,{id:"connect-key",label:"Or paste an existing key",placeholder:`hst_${n}_\u2026`,spellcheck:!1,value:c,error:f.paste,change:u}),e("div",{class:"btns",children:e("button",{class:"btn","aria-busy":p==="paste",children:"Use this key"})})]})]})}function te(t){let{env:n,kind:r}=t,o=B(n,r);if(!o)return e(de,{...t},`${n}/${r}`);let{name:s,id:c,origins:u,scope:p}=o.token;return e(b,{children:[e(S,{label:"the SDK key",text:o.secret}),e("p",{class:"small muted",children:[e("b",{children:s||c})," is a ",N[r]," key for ",n,". ",o.created&&"It cannot be shown again after a reload. ",r==="cli"&&(u?.length?`It works on pages from ${u.join(", ")}. `:e("b",{children:"It allows no origin, so browsers cannot use it. "})),p?.length?e("b",{children:["It receives only the flags that match ",p.join(", "),". "]}):null,e("button",{class:"link",type:"button",onClick:()=>ee(n,r,void 0),children:"Use another key"})," \xB7 ",e("a",{href:$({at:"keys"}),children:"Manage SDK keys"})]})]})}function x({id:t,title:n,children:r}){return e("li",{class:"stack",children:[e("h2",{id:t,tabIndex:-1,children:n}),r]})}var ne=(t,n)=>t.kind==="cli"&&!n.clientVisible;function ue({env:t,flag:n,sdk:r,application:o}){let s=n.key??"",{known:c,error:u}=W(()=>j.read("UsageService/List",{environment:t,keys:[s],window:"1h",include:["flags"]}),`${t}/${s}`),p=r.kind==="cli",v=[...c?.flags?.[0]?.applications?.filter(a=>Number(a.evaluations??0)>0)??[],...c?.bulkReaders?.filter(a=>a.clientToken&&Number(a.requests??0)>0)??[]],f=v.find(a=>a.application===o&&!!a.clientToken===p),m=[...new Set(v.filter(a=>a!==f&&(!a.clientToken||n.clientVisible)).map(a=>a.application))],d=f&&!ne(r,n);return e(b,{children:[e("div",{class:d?"note arrived":"note",role:"status",children:[e(O,{name:d?"check":f?"warn":"clock"}),e("div",{children:d?e(b,{children:[e("b",{children:["Evaluation received from ",o,"."]})," ",e("span",{"aria-live":"off",children:[p?"It requested all client-side flags":`It evaluated ${s}`," ",e(D,{at:f.lastUsed})," ago."]})]}):f?e("b",{children:[o," is connected, but does not receive ",s,"."]}):e(b,{children:[e("b",{children:["Waiting for the first evaluation from ",o,"\u2026"]}),!p&&r.install&&" An SDK reports when it is closed, and otherwise within 25 s."]})})]}),e(T,{text:u&&`Evaluations cannot be checked. ${u}`}),!f&&e(Z,{coverage:c?.coverage}),!f&&m.length>0&&e("p",{class:"small muted",children:["Other applications that use ",s,": ",m.slice(0,10).join(", "),m.length>10&&", \u2026"]}),d&&e("div",{class:"btns",children:[e("a",{class:"btn",href:$({flag:s}),children:"Open the flag"}),e("a",{class:"btn quiet",href:$({}),children:"Back to flags"})]})]})}function fe({env:t,flag:n,flagKeys:r}){let o=A.find(l=>l.name===F.value.get("sdk"))??A[0],[s,c]=h(),[u,p]=h(new URL("..",location.href).href.replace(/\/$/,"")),[v,f]=h(!1),m=s??`my-${o.name}-app`,d=Y(m.trim())?m.trim():void 0,y=X(u),a=B(t,o.kind),k=o.kind==="cli"&&a?a.token.name||a.token.id:d;return e("ol",{class:"connect stack wide",children:[e(x,{id:"sdk",title:"Choose an SDK and a flag",children:[e("nav",{class:"seg","aria-label":"SDK",children:A.map(l=>e("a",{href:K({sdk:l.name}),"aria-current":l===o?"true":void 0,children:l.label},l.name))}),e("div",{class:"connect-fields",children:[e("div",{class:"field",children:[e("label",{for:"connect-flag",children:"Flag"}),e("select",{id:"connect-flag",value:n.key,onChange:l=>R(K({connect:l.currentTarget.value}),!0),children:r.map(l=>e("option",{children:l},l))})]}),e(w,{id:"connect-name",label:"Application name",spellcheck:!1,value:m,change:c,error:d?void 0:"Use up to 128 letters, digits, dots, dashes and underscores. Start with a letter or digit."}),e(w,{id:"connect-url",label:"URL of a server or edge",spellcheck:!1,value:u,change:p,error:y?void 0:"Enter one URL, such as https://flags.example.com."})]}),o.kind==="srv"&&o.install&&e("label",{class:"plan-check",children:[e("input",{type:"checkbox",checked:v,onChange:l=>f(l.currentTarget.checked)}),e("span",{children:"Send sampled contexts, so that previews include this application's users. Their keys and attribute values leave the application."})]})]}),e(x,{id:"sdk-key",title:"Get an SDK key",children:e(te,{env:t,kind:o.kind,name:d})}),o.install&&e(x,{id:"install",title:"Install the SDK",children:[e("p",{class:"small muted",children:[o.requires," ",o.install.includes(g)&&`Replace ${g} with the path of your clone of hoist.`]}),e(S,{label:"the install command",text:o.install})]}),e(x,{id:"evaluate",title:"Evaluate the flag",children:[ne(o,n)&&e("p",{class:"note harm",role:"alert",children:[e(O,{name:"warn"}),e("span",{children:[e("b",{children:[n.key," is not available to client-side SDKs."]})," In ",t,", browsers get the default in your code. Turn on \u201CAvailable to client-side SDKs\u201D in ",e("a",{href:$({flag:n.key,tab:"settings"}),children:"the flag's settings"}),"."]})]}),a&&y&&d?e(b,{children:[e("p",{class:"small muted",children:[o.file?`Save this as ${o.file}${o.run?"":", and load it as a module in your page"}.`:o.requires," ",o.kind==="srv"&&o.file&&"Move the key to your secret store before you commit the code."]}),e(S,{label:"the code",text:o.code({url:y,key:a.secret,flag:n.key??"",type:n.type??"",application:d,sampleContexts:v})}),o.run&&e(S,{label:"the run command",text:o.run})]}):e("p",{class:"muted",children:a?"Correct the fields above to see the code.":"Create or paste a key to see the code."})]}),e(x,{id:"verify",title:"Verify the connection",children:a&&k?e(ue,{env:t,flag:n,sdk:o,application:k},`${t}/${n.key}`):e("p",{class:"muted",children:"The first evaluation will appear here."})})]})}function Re(){let t=L(),n=V.value.get(t),r=[...n?.entries()??[]].flatMap(([u,p])=>p.flag?.archived?[]:[u]).sort(),o=F.value.get("connect")||r[0],s=o&&r.includes(o)?n?.get(o)?.flag:void 0;return e(b,{children:[e("div",{class:"title",children:e("div",{children:[e("h1",{children:"Connect an application"}),e("p",{children:["Evaluate a flag of ",t," from your code. Each environment has its own SDK keys."]})]})}),s?e(fe,{env:t,flag:s,flagKeys:r}):n?e("div",{class:"empty",children:[e("h2",{children:o?`${o} is archived or does not exist in ${t}`:`There are no flags in ${t} yet`}),e("p",{class:"muted",children:"The example program evaluates one of your flags."}),r.length>0?e("a",{class:"btn",href:K({connect:""}),children:"Choose another flag"}):e(Q,{})]}):e("p",{class:"muted",children:"Loading\u2026"})]})}export{Re as Connect};
