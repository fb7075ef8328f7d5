import{a as oe}from"./chunk-RX37PXH6.js";import{Db as ne,l as w}from"./chunk-BPHW6M7E.js";import{Ob as t,Pb as K,U,V as A,Vb as L,Yc as ee,ac as Q,c as k,d as v,ed as te,ib as J,id as re,ie as ae,k as N,kb as z,m as G,n as q,o as P,p as S,pc as I,q as M,rc as O,sc as Z,ub as W,wc as X,yc as Y}from"./chunk-FEI2WBHA.js";var o=e=>JSON.stringify(e),V=e=>`'${e.replaceAll("'","'\\''")}'`;function b(e,{flag:r,type:n},a=""){let[s,l]=e[n==="boolean"||n==="string"||n==="number"?n:"object"];return`${s}(${[o(r),l,a].filter(Boolean).join(", ")})`}function fe(e){let r=e.type==="object",a=`flags.${b({boolean:["Bool","false"],string:["String",'""'],number:["Float","0"],object:["Object","evaluator.Value{}"]},e,"user")}`;return`package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/hoistflags/hoist-go"
${r?`	"github.com/hoistflags/hoist-go/evaluator"
`:""})

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	// Keep one client for the life of the process.
	flags, err := hoist.Open(ctx, hoist.Config{
		Addr:        ${o(e.url)},
		Token:       ${o(e.key)},
		Application: ${o(e.application)},${e.sampleContexts?`

		SampleContexts: true,`:""}
	})
	if err != nil {
		log.Fatal(err)
	}
	defer flags.Close()

	user, err := hoist.ContextFrom(map[string]any{"targetingKey": "user-1"})
	if err != nil {
		log.Fatal(err)
	}
	value := ${a}
	fmt.Println(${o(`${e.flag}:`)}, ${r?"string(value.AppendJSON(nil))":"value"})
}
`}var me=e=>{let r=b({boolean:["boolean","false"],string:["string",'""'],number:["number","0"],object:["object","{}"]},e,"user");return`import { Client } from "hoistflags";

// Keep one client for the life of the process.
const flags = await Client.open({
  addr: ${o(e.url)},
  token: ${o(e.key)},
  application: ${o(e.application)},${e.sampleContexts?`
  sampleContexts: true,`:""}
});

const user = { targetingKey: "user-1" };
const value = flags.${r};
console.log(${o(`${e.flag}:`)}, value);

await flags.close();
`},he=e=>{let r=b({boolean:["boolean","False"],string:["string",'""'],number:["number","0"],object:["object","{}"]},e,"user");return`from hoistflags import Client

# Keep one client for the life of the process.
with Client(
    ${o(e.url)},
    token=${o(e.key)},
    application=${o(e.application)},${e.sampleContexts?`
    sample_contexts=True,`:""}
) as flags:
    flags.wait_ready()

    user = {"targetingKey": "user-1"}
    value = flags.${r}
    print(${o(`${e.flag}:`)}, value)
`},ve=e=>{let r=b({boolean:["getBoolean","false"],string:["getString",'""'],number:["getDouble","0"],object:["getObject","Map.of()"]},e,"user");return`import com.github.hoistflags.Context;
import com.github.hoistflags.HoistClient;
import com.github.hoistflags.Options;
${e.type==="object"?`import java.util.Map;
`:""}
public class Main {
  public static void main(String[] args) {
    Options options = Options.builder()
        .addr(${o(e.url)})
        .token(${o(e.key)})
        .application(${o(e.application)})${e.sampleContexts?`
        .sampleContexts(true)`:""}
        .build();
    // Keep one client for the life of the process.
    try (HoistClient flags = HoistClient.open(options)) {
      Context user = Context.of("user-1");
      var value = flags.${r};
      System.out.println(${o(`${e.flag}: `)} + value);
    }
  }
}
`},be=e=>{let r=b({boolean:["getBooleanValue","false"],string:["getStringValue",'""'],number:["getNumberValue","0"],object:["getObjectValue","{}"]},e);return`import { OpenFeature } from "@openfeature/web-sdk";
import { HoistProvider } from "hoistflags-browser";

const provider = new HoistProvider({
  addr: ${o(e.url)},
  token: ${o(e.key)},
});
await OpenFeature.setProviderAndWait(provider, { targetingKey: "user-1" });

// Browsers get only flags that are available to client-side SDKs.
const flags = OpenFeature.getClient();
const value = flags.${r};
console.log(${o(`${e.flag}:`)}, value);
`},ke=({url:e,key:r,flag:n,application:a})=>`curl -sS ${V(`${e}/ofrep/v1/evaluate/flags/${n}`)} \\
  -H ${V(`Authorization: Bearer ${r}`)} \\
  -H ${V(`Hoist-Application: ${a}`)} \\
  -H 'Content-Type: application/json' \\
  -d '{"context": {"targetingKey": "user-1"}}'
`,m="path/to/hoist",R=[{name:"go",label:"Go",kind:"srv",requires:"Needs Go 1.24 or later, and Go 1.27 for make. Run it in your module.",install:[`make -C ${m} package-go`,`cp -R ${m}/bin/hoist-go .`,"go mod edit -require github.com/hoistflags/hoist-go@v0.0.0","go mod edit -replace github.com/hoistflags/hoist-go=./hoist-go"].join(`
`),file:"main.go",run:"go mod tidy && go run main.go",code:fe,middleware:{code:'server := &http.Server{Addr: ":8080", Handler: flags.Middleware(mux)}',hint:"Make this your outermost handler, and evaluate through `flags.WithContext(r.Context())`."}},{name:"node",label:"Node",kind:"srv",requires:"Needs Node 20 or later.",install:`make -C ${m} package-node
npm install ${m}/bin/hoistflags.tgz`,file:"main.mjs",run:"node main.mjs",code:me,middleware:{code:"flags.countHttpRequests();",hint:"Call this before your server handles requests."}},{name:"python",label:"Python",kind:"srv",requires:"Needs Python 3.10 or later.",install:`pip install ${m}/sdk/python`,file:"main.py",run:"python3 main.py",code:he,middleware:{code:"application = flags.wsgi_middleware(application)",hint:"Add this after your other middleware. For ASGI, use `flags.asgi_middleware`."}},{name:"java",label:"Java",kind:"srv",requires:"Needs Java 17 or later, and Maven. It installs io.github.hoistflags:hoistflags in your local Maven repository, and prints the version.",install:`make -C ${m} package-java`,file:"Main.java",run:`java -cp ${m}/sdk/java/target/hoistflags.jar Main.java`,code:ve,middleware:{code:"@Bean HoistFilter flagsFilter(HoistClient flags) { return new HoistFilter(flags); }",hint:"Add this bean, or use `hoistflags-spring-boot-starter`. Without Spring, register `HoistFilter` as the first servlet filter."}},{name:"browser",label:"Browser",kind:"cli",requires:"Needs a bundler, such as Vite or esbuild.",install:`make -C ${m} package-browser
npm install ${m}/bin/browser/hoistflags-browser.tgz @openfeature/web-sdk`,file:"flags.js",code:be},{name:"curl",label:"curl",kind:"srv",requires:"The server evaluates the flag. OpenFeature's OFREP providers send the same request.",code:ke}];function se(e){let r=e.trim();if(!(!/^https?:\/\/[^\s?#@,]+$/i.test(r)||!URL.canParse(r)))return new URL(r).href.replace(/\/+$/,"")}var ie=e=>/^[A-Za-z0-9][\w.-]{0,127}$/.test(e);var y=e=>`'${e.replace(/['\\]/g,"\\$&")}'`,j=({key:e})=>o(`Bearer ${e}`),ye=e=>{let r=b({boolean:["GetBooleanValueAsync","false"],string:["GetStringValueAsync",'""'],number:["GetDoubleValueAsync","0"],object:["GetObjectValueAsync","new Value()"]},e,"user");return`using OpenFeature;
using OpenFeature.Model;
using OpenFeature.Providers.Ofrep;
using OpenFeature.Providers.Ofrep.Configuration;

var options = new OfrepOptions(${o(e.url)});
options.Headers["Authorization"] = ${j(e)};
options.Headers["Hoist-Application"] = ${o(e.application)};
await Api.Instance.SetProviderAsync(new OfrepProvider(options));

var user = EvaluationContext.Builder().SetTargetingKey("user-1").Build();
var value = await Api.Instance.GetClient().${r};
Console.WriteLine(${o(`${e.flag}: `)} + value);
`},$e=({url:e,key:r,flag:n,type:a,application:s})=>{let l={boolean:"false",string:"''",number:"0"}[a];return`require 'open_feature/sdk'
require 'openfeature/ofrep/provider'

configuration = OpenFeature::OFREP::Configuration.new(
  base_url: ${y(e)},
  headers: { 'Authorization' => ${y(`Bearer ${r}`)}, 'Hoist-Application' => ${y(s)} }
)
OpenFeature::SDK.configure { |sdk| sdk.set_provider(OpenFeature::OFREP::Provider.new(configuration:)) }

user = OpenFeature::SDK::EvaluationContext.new(targeting_key: 'user-1')
value = OpenFeature::SDK.build_client.fetch_${l?a:"object"}_value(
  flag_key: ${y(n)}, default_value: ${l??"{}"}, evaluation_context: user
)
puts "${n}: #{value}"
`},we=e=>{let r=b({boolean:["getBooleanValue","false"],string:["getStringValue","''"],number:["getFloatValue","0.0"],object:["getObjectValue","[]"]},e,"$user"),n=e.type==="number"?`// The provider needs the integer getter for 14, and the float getter for 0.5.
$whole = $flags->getIntegerDetails(${o(e.flag)}, 0, $user);
$value = $whole->getError() ? $flags->${r} : $whole->getValue();`:`$value = $flags->${r};`;return`<?php
require 'vendor/autoload.php';

use OpenFeature\\implementation\\flags\\MutableEvaluationContext;
use OpenFeature\\OpenFeatureAPI;
use OpenFeature\\Providers\\GoFeatureFlag\\config\\Config;
use OpenFeature\\Providers\\GoFeatureFlag\\GoFeatureFlagProvider;

$config = new Config(${y(e.url)}, ${y(e.key)}, ['Hoist-Application' => ${y(e.application)}]);
OpenFeatureAPI::getInstance()->setProvider(new GoFeatureFlagProvider($config));

$user = new MutableEvaluationContext('user-1');
$flags = OpenFeatureAPI::getInstance()->getClient();
${n}
echo ${y(`${e.flag}: `)}, json_encode($value), PHP_EOL;
`},Se=e=>{let r={boolean:"bool",string:"string",number:"float"}[e.type]??"struct";return`use open_feature::{provider::FeatureProvider, EvaluationContext};
use open_feature_ofrep::{OfrepOptions, OfrepProvider};

#[tokio::main]
async fn main() {
    let mut options = OfrepOptions { base_url: ${o(e.url)}.into(), ..Default::default() };
    options.headers.insert("authorization", ${j(e)}.parse().unwrap());
    options.headers.insert("hoist-application", ${o(e.application)}.parse().unwrap());
    let provider = OfrepProvider::new(options).await.unwrap();

    let user = EvaluationContext::default().with_targeting_key("user-1");
    let result = provider.resolve_${r}_value(${o(e.flag)}, &user).await;
    println!("${e.flag}: {:?}", result.map(|details| details.value));
}
`},Ce=e=>{let r=b({boolean:["getBooleanValue","false"],string:["getStringValue",'""'],number:["getDoubleValue","0.0"],object:["getObjectValue","Value.Null"]},e);return`val options = OfrepOptions(
    endpoint = ${o(e.url).replaceAll("$","\\$")},
    headers = mapOf("Authorization" to ${j(e)}, "Hoist-Bulk-Format" to "minimal"),
    pollingInterval = 30.seconds,
)
OpenFeatureAPI.setProviderAndWait(OfrepProvider(options), ImmutableContext(targetingKey = "user-1"))

val value = OpenFeatureAPI.getClient().${r}
`},Oe=e=>{let r={boolean:"false",string:'""',number:"Double(whole)"}[e.type]??"Value.null",n=`// The provider needs an integer default for 14, and a Double for 0.5.
let whole = flags.getValue(key: ${o(e.flag)}, defaultValue: Int64(0))
`;return`import OFREP
import OpenFeature

let options = OfrepProviderOptions(
    endpoint: ${o(e.url)},
    headers: ["Authorization": ${j(e)}]
)
await OpenFeatureAPI.shared.setProviderAndWait(
    provider: OfrepProvider(options: options),
    initialContext: ImmutableContext(targetingKey: "user-1")
)

let flags = OpenFeatureAPI.shared.getClient()
${e.type==="number"?n:""}let value = flags.getValue(key: ${o(e.flag)}, defaultValue: ${r})
`},B="The provider was run against hoist once. This example is not tested.",le="Untested: neither the provider nor this example has been run against hoist.",ce=[{name:"dotnet",label:".NET",kind:"srv",caveat:B,requires:"Run it in your project.",install:"dotnet add package OpenFeature.Providers.Ofrep",file:"Program.cs",run:"dotnet run",code:ye},{name:"ruby",label:"Ruby",kind:"srv",caveat:B,requires:"Needs Ruby 3.4 or later.",install:"gem install openfeature-ofrep-provider",file:"main.rb",run:"ruby main.rb",code:$e},{name:"php",label:"PHP",kind:"srv",caveat:B,requires:"Needs PHP 8 or later.",install:"composer require open-feature/go-feature-flag-provider",file:"main.php",run:"php main.php",code:we},{name:"rust",label:"Rust",kind:"srv",caveat:le,requires:"Run it in your crate.",install:"cargo add open-feature open-feature-ofrep tokio --features tokio/full",file:"src/main.rs",run:"cargo run",code:Se},{name:"android",label:"Android",kind:"cli",caveat:"The provider was run against hoist once, on the JVM and not on a device. This example is not tested.",requires:"Add this dependency to build.gradle.kts.",install:'implementation("dev.openfeature.kotlin.contrib.providers:ofrep:0.1.0")',code:Ce},{name:"ios",label:"iOS",kind:"cli",caveat:le,requires:"Add these packages, and the library OFREP, to Package.swift.",install:`.package(url: "https://github.com/go-feature-flag/openfeature-swift-provider.git", exact: "0.4.0"),
.package(url: "https://github.com/open-feature/swift-sdk.git", exact: "0.4.0")`,code:Oe}];var D={srv:"server-side",cli:"client-side"},T=N({});G(()=>{J.value==="sign-in"&&(T.value={})});var H=(e,r)=>T.value[`${e}/${r}`];function ue(e,r,n){T.value={...T.value,[`${e}/${r}`]:n}}async function xe(e,r,n){if(!new RegExp(`^hst_${n}_[\\w-]+$`).test(e)){let s=e.startsWith("hst_adm_")?"This is a personal token, which does not belong in code.":"Invalid key.";throw new Error(`${s} Paste a ${D[n]} SDK key, which starts with hst_${n}_.`)}let{token:a}=await A.readAs(e,"TokenService/Self",{}).catch(s=>{throw U(s)?new Error("The server rejected this key. It is incomplete, revoked or expired."):s});if(!a)throw new Error("This server runs without authentication, so it cannot verify the key.");if(!a.environments?.includes(r))throw new Error(`This key is for ${a.environments?.join(", ")}. Paste a key for ${r}, or switch the environment.`);return a}function Fe({env:e,kind:r,name:n,forBrowser:a}){let[s,l]=v(["http://localhost:*"]),[c,p]=v(""),[d,g]=v(""),[h,f]=v({}),$=(u,_)=>async E=>{if(E.preventDefault(),!d){g(u);try{ue(e,r,await _()),document.getElementById("sdk-key")?.focus()}catch(ge){f({[u]:X(ge)})}g("")}},i=$("create",async()=>{if(!n)throw new Error("Enter a valid application name first.");if(a&&s.length===0)throw new Error("Allowed origins: enter the origin of your page, such as https://app.example.com.");let u=btoa(String.fromCharCode(...crypto.getRandomValues(new Uint8Array(32)))),{secret:_="",token:E={}}=await ee("TokenService/Create",{kind:r,name:n,environments:[e],origins:a?s:[],seed:u});return{secret:_,token:E,created:!0}}),F=$("paste",async()=>({secret:c.trim(),token:await xe(c.trim(),e,r),created:!1}));return t("div",{class:"connect-pair",children:[t("form",{class:"stack",onSubmit:i,children:[a?t(Z,{id:"connect-origins",label:"Allowed origins, one per line",rows:2,items:s,change:l}):t("p",{class:"small muted",children:r==="srv"?`A server-side key reads all flags and rules of ${e}. Keep it secret.`:"A client-side key is public. It gets only the results of flags that are available to client-side SDKs."}),t("div",{class:"btns",children:t(te,{verb:"token.create",type:"submit",class:"btn primary",busy:d==="create",children:["Create ",D[r]," key"]})}),t(I,{text:h.create})]}),t("form",{class:"stack",onSubmit:F,children:[t(O,{id:"connect-key",label:"Or paste an existing key",placeholder:`hst_${r}_\u2026`,spellcheck:!1,value:c,error:h.paste,change:p}),t("div",{class:"btns",children:t("button",{class:"btn","aria-busy":d==="paste",children:"Use this key"})})]})]})}function pe(e){let{env:r,kind:n,forBrowser:a}=e,s=H(r,n);if(!s)return t(Fe,{...e},`${r}/${n}`);let{name:l,id:c,origins:p,scope:d}=s.token;return t(k,{children:[t(w,{label:"the SDK key",text:s.secret}),t("p",{class:"small muted",children:[t("b",{children:l||c})," is a ",D[n]," key for ",r,". ",s.created&&"It cannot be shown again after a reload. ",a&&(p?.length?`It works on pages from ${p.join(", ")}. `:t("b",{children:"It allows no origin, so browsers cannot use it. "})),d?.length?t("b",{children:["It receives only the flags that match ",d.join(", "),". "]}):null,t("button",{class:"link",type:"button",onClick:()=>ue(r,n,void 0),children:"Use another key"})," \xB7 ",t("a",{href:S({at:"keys"}),children:"Manage SDK keys"})]})]})}function C({id:e,title:r,children:n}){return t("li",{class:"stack",children:[t("h2",{id:e,tabIndex:-1,children:r}),n]})}var de=(e,r)=>e.kind==="cli"&&!r.clientVisible;function Pe({env:e,flag:r,sdk:n,application:a}){let s=r.key??"",{known:l,error:c}=ae(()=>A.read("UsageService/List",{environment:e,keys:[s],window:"1h",include:["flags"]}),`${e}/${s}`),p=n.kind==="cli",d=[...l?.flags?.[0]?.applications?.filter(i=>Number(i.evaluations??0)>0)??[],...l?.bulkReaders?.filter(i=>i.clientToken&&Number(i.requests??0)>0)??[]],g=d.find(i=>i.application===a&&!!i.clientToken===p),h=[...new Set(d.filter(i=>i!==g&&(!i.clientToken||r.clientVisible)).map(i=>i.application))],f=g&&!de(n,r);return t(k,{children:[t("div",{class:f?"note arrived":"note",role:"status",children:[t(K,{name:f?"check":g?"warn":"clock"}),t("div",{children:f?t(k,{children:[t("b",{children:["Evaluation received from ",a,"."]})," ",t("span",{"aria-live":"off",children:[p?"It requested all client-side flags":`It evaluated ${s}`," ",t(L,{at:g.lastUsed})," ago."]})]}):g?t("b",{children:[a," is connected, but does not receive ",s,"."]}):t(k,{children:[t("b",{children:["Waiting for the first evaluation from ",a,"\u2026"]}),!p&&n.install&&!n.caveat&&" An SDK reports when it is closed, and otherwise within 25 s."]})})]}),t(I,{text:c&&`Evaluations cannot be checked. ${c}`}),!g&&t(ne,{coverage:l?.coverage}),!g&&h.length>0&&t("p",{class:"small muted",children:["Other applications that use ",s,": ",t(re,{names:h.flatMap(i=>i??[]),pageSize:10})]}),f&&t("div",{class:"btns",children:[t("a",{class:"btn",href:S({flag:s}),children:"Open the flag"}),t("a",{class:"btn quiet",href:S({}),children:"Back to flags"})]})]})}var x=[...R,...ce],Ae=[["Server-side SDKs",x.filter(e=>e.kind==="srv"&&e.install&&!e.caveat)],["Other servers",x.filter(e=>e.kind==="srv"&&(!e.install||e.caveat))],["Browsers and apps",x.filter(e=>e.kind==="cli")]],Ke={go:"Go",node:"JS",python:"Py",java:"Jv",browser:"</>",curl:">_",dotnet:"C#",ruby:"Rb",php:"<?",rust:"Rs",android:"Kt",ios:"Sw"};function Ie({selected:e}){return t("nav",{class:"platforms","aria-label":"SDK",children:Ae.map(([r,n])=>t("div",{children:[t("h3",{class:"label",children:r}),n.map(a=>t("a",{href:P({sdk:a.name}),"aria-current":a===e?"true":void 0,children:[t("span",{class:`v${x.indexOf(a)%4+1}`,"data-monogram":Ke[a.name],"aria-hidden":"true"}),a.label]},a.name))]},r))})}function je({env:e,flag:r,flagKeys:n}){let a=x.find(u=>u.name===q.value.get("sdk"))??R[0],[s,l]=v(),[c,p]=v(new URL("..",location.href).href.replace(/\/$/,"")),[d,g]=v(!1),h=s??`my-${a.name}-app`,f=ie(h.trim())?h.trim():void 0,$=se(c),i=H(e,a.kind),F=a.kind==="cli"&&i?i.token.name||i.token.id:f;return t("ol",{class:"connect stack wide",children:[t(C,{id:"sdk",title:"Choose an SDK and a flag",children:[t(Ie,{selected:a}),a.caveat&&t("p",{class:"note",children:[t(K,{name:"warn"}),t("span",{children:["hoist has no SDK for ",a.label,", so this uses a provider of OpenFeature, for which the server evaluates the flag."," ",a.caveat]})]}),t("div",{class:"connect-fields",children:[t("div",{class:"field",children:[t("label",{for:"connect-flag",children:"Flag"}),t("select",{id:"connect-flag",value:r.key,onChange:u=>M(P({connect:u.currentTarget.value}),!0),children:n.map(u=>t("option",{children:u},u))})]}),t(O,{id:"connect-name",label:"Application name",spellcheck:!1,value:h,change:l,error:f?void 0:"Use up to 128 letters, digits, dots, dashes and underscores. Start with a letter or digit."}),t(O,{id:"connect-url",label:"URL of a server or edge",spellcheck:!1,value:c,change:p,error:$?void 0:"Enter one URL, such as https://flags.example.com."})]})]}),t(C,{id:"sdk-key",title:"Get an SDK key",children:t(pe,{env:e,kind:a.kind,name:f,forBrowser:a.name==="browser"})}),a.install&&t(C,{id:"install",title:"Install the SDK",children:[t("p",{class:"small muted",children:[a.requires," ",a.install.includes(m)&&`Replace ${m} with the path of your clone of hoist.`]}),t(w,{label:"the install command",text:a.install})]}),t(C,{id:"evaluate",title:"Evaluate the flag",children:[de(a,r)&&t("p",{class:"note harm",role:"alert",children:[t(K,{name:"warn"}),t("span",{children:[t("b",{children:[r.key," is not available to client-side SDKs."]})," In ",e,", browsers and apps get the default in your code. Turn on \u201CAvailable to client-side SDKs\u201D in ",t("a",{href:S({flag:r.key,tab:"settings"}),children:"the flag's settings"}),"."]})]}),i&&$&&f?t(k,{children:[t("p",{class:"small muted",children:[a.file?`Save this as ${a.file}${a.run?"":", and load it as a module in your page"}.`:!a.install&&a.requires," ",a.kind==="srv"&&a.file&&"Move the key to your secret store before you commit the code."]}),a.kind==="srv"&&a.install&&!a.caveat&&t("label",{class:"plan-check",children:[t("input",{type:"checkbox",checked:d,onChange:u=>g(u.currentTarget.checked)}),t("span",{children:"Send hoist a sample of users, so that previews can count them. Their keys and attribute values leave the application."})]}),t(w,{label:"the code",text:a.code({url:$,key:i.secret,flag:r.key??"",type:r.type??"",application:f,sampleContexts:d})}),a.run&&t(w,{label:"the run command",text:a.run})]}):t("p",{class:"muted",children:i?"Correct the fields above to see the code.":"Create or paste a key to see the code."})]}),t(C,{id:"verify",title:"Verify the connection",children:i&&F?t(Pe,{env:e,flag:r,sdk:a,application:F},`${e}/${r.key}`):t("p",{class:"muted",children:"The first evaluation will appear here."})}),a.middleware&&t(C,{id:"middleware",title:"Count requests (optional)",children:[t("p",{class:"small muted",children:["With the middleware, a rollout compares the requests of its two variants, and rolls back automatically."," ",t(Q,{text:a.middleware.hint})]}),t(w,{label:"the middleware",text:a.middleware.code})]})]})}function ct(){let e=W(),r=z.value.get(e),n=[...r?.entries()??[]].flatMap(([c,p])=>p.flag?.archived?[]:[c]).sort(),a=q.value.get("connect")||n[0],s=a&&n.includes(a)?r?.get(a)?.flag:void 0;return t(k,{children:[t("div",{class:"title",children:t("div",{children:[t("h1",{children:"Connect an application"}),t("p",{children:["Read flags from your code. These steps connect it to ",t("b",{children:e}),"."]})]})}),s?t(je,{env:e,flag:s,flagKeys:n}):r?t("div",{class:"empty",children:[t("h2",{children:a?`${a} is archived or does not exist in ${e}`:`There are no flags in ${e} yet`}),t("p",{class:"muted",children:"The example program evaluates one of your flags."}),n.length>0?t("a",{class:"btn",href:P({connect:""}),children:"Choose another flag"}):t(oe,{})]}):t(Y,{})]})}export{ct as Connect};
