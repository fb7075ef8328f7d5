import { useEffect, useState } from "preact/hooks";
import { Icon } from "../parts/basics";
import { errorText } from "../parts/dialog";
import { loadSignInOptions, signIn, type SignInOptions } from "../server/session";
import { signInError, poll, sessionEnded } from "../server/store";
import { Logo } from "./frame";

export function SignIn() {
  const [text, setText] = useState("");
  const [error, setError] = useState(signInError.value);
  const [busy, setBusy] = useState(false);
  const [{ signOn: issuer, noTokens }, setOptions] = useState<SignInOptions>({});
  useEffect(() => void loadSignInOptions().then(setOptions), []);
  // Single sign-on leaves the page, which would lose the drafts. After a session has ended, it therefore runs in another tab.
  useEffect(() => {
    const resume = () => sessionEnded.value && void poll();
    addEventListener("focus", resume);
    return () => removeEventListener("focus", resume);
  }, []);
  const submit = async (e: Event) => {
    e.preventDefault();
    setBusy(true);
    setError("");
    try {
      await signIn(text.trim());
      await poll();
    } catch (err) {
      setError(errorText(err));
    }
    setBusy(false);
  };
  return (
    <main id="main" tabIndex={-1}>
      <form class="sign stack" aria-labelledby="in" onSubmit={submit}>
        <span class="brand">
          <Logo />
          <span>hoist</span>
        </span>
        <div>
          <h1 id="in">Sign in</h1>
          <p class="muted">{location.host}</p>
        </div>
        {sessionEnded.value && (
          <div class="note" role="status">
            <div>
              <b>Your session has ended.</b> It expired or was revoked. Your drafts are kept, unless you reload this tab.
            </div>
          </div>
        )}
        {noTokens && (
          <div class="note">
            <div>
              <b>This server is new.</b> Run <code>hoist token bootstrap</code> on its machine, and paste the first token below.
            </div>
          </div>
        )}
        {issuer && (
          <a class="btn primary" href={`login${location.search}`} target={sessionEnded.value ? "_blank" : undefined}>
            Sign in with {issuer}
          </a>
        )}
        <div class="field">
          <label for="token">Token</label>
          {/* Password managers store the token under this user name. */}
          <input type="text" autocomplete="username" value={location.host} hidden readOnly />
          <input
            id="token"
            type="password"
            autocomplete="current-password"
            placeholder="Paste it here"
            required
            autofocus
            value={text}
            aria-invalid={error !== ""}
            aria-describedby={error ? "token-error" : undefined}
            onInput={(e) => setText(e.currentTarget.value)}
          />
          {error && (
            <p class="error" id="token-error" role="alert">
              <Icon name="warn" />
              <span>{error}</span>
            </p>
          )}
        </div>
        <button class={issuer ? "btn" : "btn primary"} aria-busy={busy}>
          Sign in
        </button>
        {!noTokens && (
          <p class="small muted">
            No token? Run <code>hoist ui</code> in a terminal where you already use hoist, or ask your hoist administrator.
          </p>
        )}
      </form>
    </main>
  );
}
