// The Connect screen: an SDK key, a working program for each SDK, and the arrival of its first evaluation.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { href, navigate, query, screen } from "../shared/address";
import { api } from "../server/api";
import type { FlagJson } from "../api/hoist/v1/flag_pb";
import { Ago, CodeText, Icon } from "../parts/basics";
import { CodeBlock } from "../parts/copy";
import { ErrorMessage, TextField } from "../parts/fields";
import { PagedNames } from "../parts/paged";
import { Skeleton } from "../parts/skeleton";
import { usePolled } from "../server/polled";
import { clonePath, isApplicationName, parseServerUrl, type Sdk, sdks } from "./snippets";
import { ofrepPlatforms } from "./snippets-ofrep";
import { currentEnv, flags } from "../server/store";
import { KeyStep, sdkKeyOf } from "./connect-key";
import { NewFlagButton } from "../frame/first-run";
import { Gaps } from "../flags/usage-gaps";

function Step({ id, title, children }: { id: string; title: string; children: ComponentChildren }) {
  return (
    <li class="stack">
      <h2 id={id} tabIndex={-1}>
        {title}
      </h2>
      {children}
    </li>
  );
}

const isHidden = (sdk: Sdk, flag: FlagJson) => sdk.kind === "cli" && !flag.clientVisible;

/** FirstEvaluation waits for one application. Browsers request all flags at once, and are counted under the name of their key. */
function FirstEvaluation({ env, flag, sdk, application }: { env: string; flag: FlagJson; sdk: Sdk; application: string }) {
  const key = flag.key ?? "";
  const { known, error } = usePolled(
    () => api.read("UsageService/List", { environment: env, keys: [key], window: "1h", include: ["flags"] }),
    `${env}/${key}`,
  );
  const clientSide = sdk.kind === "cli";
  const users = [
    ...(known?.flags?.[0]?.applications?.filter((a) => Number(a.evaluations ?? 0) > 0) ?? []),
    ...(known?.bulkReaders?.filter((r) => r.clientToken && Number(r.requests ?? 0) > 0) ?? []),
  ];
  const own = users.find((u) => u.application === application && Boolean(u.clientToken) === clientSide);
  const others = [...new Set(users.filter((u) => u !== own && (!u.clientToken || flag.clientVisible)).map((u) => u.application))];
  const arrived = own && !isHidden(sdk, flag);
  const renderStatus = () => {
    if (arrived) {
      return (
        <>
          <b>Evaluation received from {application}.</b>{" "}
          <span aria-live="off">
            {clientSide ? "It requested all client-side flags" : `It evaluated ${key}`} <Ago at={own.lastUsed} /> ago.
          </span>
        </>
      );
    }
    if (own) {
      return (
        <b>
          {application} is connected, but does not receive {key}.
        </b>
      );
    }
    return (
      <>
        <b>Waiting for the first evaluation from {application}…</b>
        {!clientSide && sdk.install && !sdk.caveat && " An SDK reports when it is closed, and otherwise within 25 s."}
      </>
    );
  };
  return (
    <>
      <div class={arrived ? "note arrived" : "note"} role="status">
        <Icon name={arrived ? "check" : own ? "warn" : "clock"} />
        <div>{renderStatus()}</div>
      </div>
      <ErrorMessage text={error && `Evaluations cannot be checked. ${error}`} />
      {!own && <Gaps coverage={known?.coverage} />}
      {!own && others.length > 0 && (
        <p class="small muted">
          Other applications that use {key}: <PagedNames names={others.flatMap((name) => name ?? [])} pageSize={10} />
        </p>
      )}
      {arrived && (
        <div class="btns">
          <a class="btn" href={screen({ flag: key })}>
            Open the flag
          </a>
          <a class="btn quiet" href={screen({})}>
            Back to flags
          </a>
        </div>
      )}
    </>
  );
}

const platforms = [...sdks, ...ofrepPlatforms];

const platformGroups: [title: string, members: Sdk[]][] = [
  ["Server-side SDKs", platforms.filter((s) => s.kind === "srv" && s.install && !s.caveat)],
  ["Other servers", platforms.filter((s) => s.kind === "srv" && (!s.install || s.caveat))],
  ["Browsers and apps", platforms.filter((s) => s.kind === "cli")],
];

/** The text of each platform's mark. Most logos have licences of their own. */
const monograms: Record<string, string> = {
  go: "Go",
  node: "JS",
  python: "Py",
  java: "Jv",
  browser: "</>",
  curl: ">_",
  dotnet: "C#",
  ruby: "Rb",
  php: "<?",
  rust: "Rs",
  android: "Kt",
  ios: "Sw",
};

function PlatformChoice({ selected }: { selected: Sdk }) {
  return (
    <nav class="platforms" aria-label="SDK">
      {platformGroups.map(([title, members]) => (
        <div key={title}>
          <h3 class="label">{title}</h3>
          {members.map((s) => (
            <a key={s.name} href={href({ sdk: s.name })} aria-current={s === selected ? "true" : undefined}>
              <span class={`v${(platforms.indexOf(s) % 4) + 1}`} data-monogram={monograms[s.name]} aria-hidden="true" />
              {s.label}
            </a>
          ))}
        </div>
      ))}
    </nav>
  );
}

function Steps({ env, flag, flagKeys }: { env: string; flag: FlagJson; flagKeys: string[] }) {
  const sdk = platforms.find((s) => s.name === query.value.get("sdk")) ?? sdks[0];
  const [typedName, setName] = useState<string>();
  const [typedUrl, setUrl] = useState(new URL("..", location.href).href.replace(/\/$/, ""));
  const [sampleContexts, setSampleContexts] = useState(false);
  const name = typedName ?? `my-${sdk.name}-app`;
  const application = isApplicationName(name.trim()) ? name.trim() : undefined;
  const url = parseServerUrl(typedUrl);
  const key = sdkKeyOf(env, sdk.kind);
  const reportedAs = sdk.kind === "cli" && key ? key.token.name || key.token.id : application;
  return (
    <ol class="connect stack wide">
      <Step id="sdk" title="Choose an SDK and a flag">
        <PlatformChoice selected={sdk} />
        {sdk.caveat && (
          <p class="note">
            <Icon name="warn" />
            <span>
              hoist has no SDK for {sdk.label}, so this uses a provider of OpenFeature, for which the server evaluates the flag.{" "}
              {sdk.caveat}
            </span>
          </p>
        )}
        <div class="connect-fields">
          <div class="field">
            <label for="connect-flag">Flag</label>
            <select id="connect-flag" value={flag.key} onChange={(e) => navigate(href({ connect: e.currentTarget.value }), true)}>
              {flagKeys.map((k) => (
                <option key={k}>{k}</option>
              ))}
            </select>
          </div>
          <TextField
            id="connect-name"
            label="Application name"
            spellcheck={false}
            value={name}
            change={setName}
            error={application ? undefined : "Use up to 128 letters, digits, dots, dashes and underscores. Start with a letter or digit."}
          />
          <TextField
            id="connect-url"
            label="URL of a server or edge"
            spellcheck={false}
            value={typedUrl}
            change={setUrl}
            error={url ? undefined : "Enter one URL, such as https://flags.example.com."}
          />
        </div>
      </Step>
      <Step id="sdk-key" title="Get an SDK key">
        <KeyStep env={env} kind={sdk.kind} name={application} forBrowser={sdk.name === "browser"} />
      </Step>
      {sdk.install && (
        <Step id="install" title="Install the SDK">
          <p class="small muted">
            {sdk.requires} {sdk.install.includes(clonePath) && `Replace ${clonePath} with the path of your clone of hoist.`}
          </p>
          <CodeBlock label="the install command" text={sdk.install} />
        </Step>
      )}
      <Step id="evaluate" title="Evaluate the flag">
        {isHidden(sdk, flag) && (
          <p class="note harm" role="alert">
            <Icon name="warn" />
            <span>
              <b>{flag.key} is not available to client-side SDKs.</b> In {env}, browsers and apps get the default in your code. Turn on
              “Available to client-side SDKs” in <a href={screen({ flag: flag.key, tab: "settings" })}>the flag's settings</a>.
            </span>
          </p>
        )}
        {key && url && application ? (
          <>
            <p class="small muted">
              {sdk.file
                ? `Save this as ${sdk.file}${sdk.run ? "" : ", and load it as a module in your page"}.`
                : !sdk.install && sdk.requires}{" "}
              {sdk.kind === "srv" && sdk.file && "Move the key to your secret store before you commit the code."}
            </p>
            {sdk.kind === "srv" && sdk.install && !sdk.caveat && (
              <label class="plan-check">
                <input type="checkbox" checked={sampleContexts} onChange={(e) => setSampleContexts(e.currentTarget.checked)} />
                <span>
                  Send hoist a sample of users, so that previews can count them. Their keys and attribute values leave the application.
                </span>
              </label>
            )}
            <CodeBlock
              label="the code"
              text={sdk.code({ url, key: key.secret, flag: flag.key ?? "", type: flag.type ?? "", application, sampleContexts })}
            />
            {sdk.run && <CodeBlock label="the run command" text={sdk.run} />}
          </>
        ) : (
          <p class="muted">{key ? "Correct the fields above to see the code." : "Create or paste a key to see the code."}</p>
        )}
      </Step>
      <Step id="verify" title="Verify the connection">
        {key && reportedAs ? (
          <FirstEvaluation key={`${env}/${flag.key}`} env={env} flag={flag} sdk={sdk} application={reportedAs} />
        ) : (
          <p class="muted">The first evaluation will appear here.</p>
        )}
      </Step>
      {sdk.middleware && (
        <Step id="middleware" title="Count requests (optional)">
          <p class="small muted">
            With the middleware, a rollout compares the requests of its two variants, and rolls back automatically.{" "}
            <CodeText text={sdk.middleware.hint} />
          </p>
          <CodeBlock label="the middleware" text={sdk.middleware.code} />
        </Step>
      )}
    </ol>
  );
}

export function Connect() {
  const env = currentEnv();
  const all = flags.value.get(env);
  const flagKeys = [...(all?.entries() ?? [])].flatMap(([key, s]) => (s.flag?.archived ? [] : [key])).sort();
  const wanted = query.value.get("connect") || flagKeys[0];
  const flag = wanted && flagKeys.includes(wanted) ? all?.get(wanted)?.flag : undefined;
  const renderContent = () => {
    if (flag) {
      return <Steps env={env} flag={flag} flagKeys={flagKeys} />;
    }
    if (!all) {
      return <Skeleton />;
    }
    return (
      <div class="empty">
        <h2>{wanted ? `${wanted} is archived or does not exist in ${env}` : `There are no flags in ${env} yet`}</h2>
        <p class="muted">The example program evaluates one of your flags.</p>
        {flagKeys.length > 0 ? (
          <a class="btn" href={href({ connect: "" })}>
            Choose another flag
          </a>
        ) : (
          <NewFlagButton />
        )}
      </div>
    );
  };
  return (
    <>
      <div class="title">
        <div>
          <h1>Connect an application</h1>
          <p>
            Read flags from your code. These steps connect it to <b>{env}</b>.
          </p>
        </div>
      </div>
      {renderContent()}
    </>
  );
}
