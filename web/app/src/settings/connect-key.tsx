// The SDK key of the Connect screen: it is created there, or pasted and verified.
import { effect, signal } from "@preact/signals";
import { useState } from "preact/hooks";
import { screen } from "../shared/address";
import { api, isUnauthenticated } from "../server/api";
import type { TokenJson } from "../api/hoist/v1/token_pb";
import { ActionButton } from "../parts/act";
import { CodeBlock } from "../parts/copy";
import { errorText } from "../parts/dialog";
import { ErrorMessage, ListField, TextField } from "../parts/fields";
import type { Sdk } from "./snippets";
import { state } from "../server/store";
import { write } from "../server/write";

export interface SdkKey {
  secret: string;
  token: TokenJson;
  created: boolean;
}

type Kind = Sdk["kind"];

const kindNames: Record<Kind, string> = { srv: "server-side", cli: "client-side" };

/** The keys by environment and kind. They are kept in memory only, until sign-out. */
const keys = signal<Readonly<Record<string, SdkKey | undefined>>>({});

effect(() => {
  if (state.value === "sign-in") {
    keys.value = {};
  }
});

export const sdkKeyOf = (env: string, kind: Kind): SdkKey | undefined => keys.value[`${env}/${kind}`];

function setKey(env: string, kind: Kind, key: SdkKey | undefined): void {
  keys.value = { ...keys.value, [`${env}/${kind}`]: key };
}

/** verifyKey returns the token of a pasted secret, and throws unless it has this kind and environment. */
async function verifyKey(secret: string, env: string, kind: Kind): Promise<TokenJson> {
  if (!new RegExp(`^hst_${kind}_[\\w-]+$`).test(secret)) {
    const problem = secret.startsWith("hst_adm_") ? "This is a personal token, which does not belong in code." : "Invalid key.";
    throw new Error(`${problem} Paste a ${kindNames[kind]} SDK key, which starts with hst_${kind}_.`);
  }
  const { token } = await api.readAs(secret, "TokenService/Self", {}).catch((e: unknown) => {
    throw isUnauthenticated(e) ? new Error("The server rejected this key. It is incomplete, revoked or expired.") : e;
  });
  if (!token) {
    throw new Error("This server runs without authentication, so it cannot verify the key.");
  }
  if (!token.environments?.includes(env)) {
    throw new Error(`This key is for ${token.environments?.join(", ")}. Paste a key for ${env}, or switch the environment.`);
  }
  return token;
}

interface Props {
  env: string;
  kind: Kind;
  /** The name of a new key, or undefined while the application's name is invalid. */
  name: string | undefined;
  /** The key is for web pages, which need allowed origins. */
  forBrowser: boolean;
}

function KeyForm({ env, kind, name, forBrowser }: Props) {
  const [origins, setOrigins] = useState(["http://localhost:*"]);
  const [pasted, setPasted] = useState("");
  const [busy, setBusy] = useState("");
  const [errors, setErrors] = useState<{ create?: string; paste?: string }>({});
  const submit = (action: "create" | "paste", obtain: () => Promise<SdkKey>) => async (e: Event) => {
    e.preventDefault();
    if (busy) {
      return;
    }
    setBusy(action);
    try {
      setKey(env, kind, await obtain());
      document.getElementById("sdk-key")?.focus(); // the focused form is about to disappear
    } catch (error) {
      setErrors({ [action]: errorText(error) });
    }
    setBusy("");
  };
  const create = submit("create", async () => {
    if (!name) {
      throw new Error("Enter a valid application name first.");
    }
    if (forBrowser && origins.length === 0) {
      throw new Error("Allowed origins: enter the origin of your page, such as https://app.example.com.");
    }
    const seed = btoa(String.fromCharCode(...crypto.getRandomValues(new Uint8Array(32)))); // a retry then returns the same secret
    const { secret = "", token = {} } = await write("TokenService/Create", {
      kind,
      name,
      environments: [env],
      origins: forBrowser ? origins : [],
      seed,
    });
    return { secret, token, created: true };
  });
  const paste = submit("paste", async () => ({ secret: pasted.trim(), token: await verifyKey(pasted.trim(), env, kind), created: false }));
  return (
    <div class="connect-pair">
      <form class="stack" onSubmit={create}>
        {forBrowser ? (
          <ListField id="connect-origins" label="Allowed origins, one per line" rows={2} items={origins} change={setOrigins} />
        ) : (
          <p class="small muted">
            {kind === "srv"
              ? `A server-side key reads all flags and rules of ${env}. Keep it secret.`
              : "A client-side key is public. It gets only the results of flags that are available to client-side SDKs."}
          </p>
        )}
        <div class="btns">
          <ActionButton verb="token.create" type="submit" class="btn primary" busy={busy === "create"}>
            Create {kindNames[kind]} key
          </ActionButton>
        </div>
        <ErrorMessage text={errors.create} />
      </form>
      <form class="stack" onSubmit={paste}>
        <TextField
          id="connect-key"
          label="Or paste an existing key"
          placeholder={`hst_${kind}_…`}
          spellcheck={false}
          value={pasted}
          error={errors.paste}
          change={setPasted}
        />
        <div class="btns">
          <button class="btn" aria-busy={busy === "paste"}>
            Use this key
          </button>
        </div>
      </form>
    </div>
  );
}

export function KeyStep(props: Props) {
  const { env, kind, forBrowser } = props;
  const key = sdkKeyOf(env, kind);
  if (!key) {
    return <KeyForm key={`${env}/${kind}`} {...props} />;
  }
  const { name, id, origins, scope } = key.token;
  return (
    <>
      <CodeBlock label="the SDK key" text={key.secret} />
      <p class="small muted">
        <b>{name || id}</b> is a {kindNames[kind]} key for {env}. {key.created && "It cannot be shown again after a reload. "}
        {forBrowser &&
          (origins?.length ? `It works on pages from ${origins.join(", ")}. ` : <b>It allows no origin, so browsers cannot use it. </b>)}
        {scope?.length ? <b>It receives only the flags that match {scope.join(", ")}. </b> : null}
        <button class="link" type="button" onClick={() => setKey(env, kind, undefined)}>
          Use another key
        </button>
        {" · "}
        <a href={screen({ at: "keys" })}>Manage SDK keys</a>
      </p>
    </>
  );
}
