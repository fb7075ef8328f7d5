// Sign-in and sign-out. The session is an HttpOnly cookie, so it survives a reload and scripts cannot read it.
import { ApiError, maxServerAttempts, token, fetchJson } from "./api";
import { capitalized } from "../shared/format";

/**
 * keepsCookies reports whether the browser accepts a cookie like the session cookie. Browsers reject it on plain HTTP, some even on
 * localhost.
 */
function keepsCookies(): boolean {
  const name = "__Host-hoist-try";
  const rest = "; Path=/; Secure; SameSite=Strict";
  document.cookie = `${name}=1${rest}`;
  const kept = document.cookie.includes(name);
  document.cookie = `${name}=; Max-Age=0${rest}`;
  return isSecureContext && kept;
}

interface SessionResponse extends SignInOptions {
  token?: string;
  code?: string;
  detail?: string;
}

const deadlineMs = 15_000;

/** sendRequest returns the status 0 if there is no response. */
async function sendRequest(
  path: string,
  method: string,
  credential: string,
  body?: object,
): Promise<{ status: number; body: SessionResponse }> {
  const headers: Record<string, string> = credential ? { Authorization: `Bearer ${credential}` } : {};
  const response = await fetchJson(path, { method, headers, body: body && JSON.stringify(body) }, deadlineMs).catch(() => undefined);
  return { status: response?.answer.status ?? 0, body: response?.body ?? {} };
}

/** signIn exchanges a token or a sign-in code for a session. If no session can be created, it keeps the token in memory. */
export async function signIn(credential: string, attempt = 1): Promise<void> {
  const { status, body } = await sendRequest("session", "POST", credential, { noCookies: !keepsCookies() });
  // Another server may succeed. NO_QUORUM takes over a second, and is repeated only once.
  if (status === 503 && attempt < (body.code === "NO_QUORUM" ? 2 : maxServerAttempts)) {
    return signIn(credential, attempt + 1);
  }
  if (status === 401 || status === 403) {
    const isMalformed = body.code === "AUTH_MALFORMED";
    const cause = isMalformed
      ? "This is not a complete hoist token. A token begins with hst_."
      : body.detail?.replace(/^read token[^:]*: /, "");
    throw new ApiError(cause ? capitalized(cause) : "The server rejected this token.");
  }
  token.value = status === 200 ? (body.token ?? "") : credential;
}

/**
 * signOut reports whether the server has ended the session. If not, the browser has still forgotten its credential. It throws if the
 * browser keeps the cookie, which only a response of the server can delete.
 */
export async function signOut(): Promise<boolean> {
  const usesCookie = !token.value;
  const { status, body } = await sendRequest("session", "DELETE", token.value);
  token.value = "";
  const hasEnded = status === 200 || status === 401;
  if (!hasEnded && usesCookie && !body.code) {
    throw new Error("You are still signed in, because the server has not responded. This tab signs out as soon as it does.");
  }
  return hasEnded;
}

/**
 * signInByLink redeems the one-time code that `hoist ui` puts in the URL fragment, and removes it from the URL. It returns an error message
 * or "".
 */
export async function signInByLink(): Promise<string> {
  let code = /^#code=(.+)$/.exec(location.hash)?.[1];
  if (!code) {
    return "";
  }
  history.replaceState(null, "", location.pathname + location.search);
  try {
    if (!code.startsWith("hst_")) {
      const { body } = await sendRequest("codes/take", "POST", "", { code }); // a code local to this server, issued without a quorum
      if (!body.token) {
        return body.detail ?? "The server is unreachable.";
      }
      code = body.token;
    }
    await signIn(code);
    return "";
  } catch {
    return "This link was already used or is more than a minute old. Run `hoist ui` again.";
  }
}

export interface SignInOptions {
  /** The display name of the SSO provider, if SSO is configured. */
  signOn?: string;
  /** The first token of the cluster has not been created yet. */
  noTokens?: boolean;
}

export const loadSignInOptions = async (): Promise<SignInOptions> => (await sendRequest("session", "GET", "")).body;

/** takeSignOnError returns why the last SSO sign-in was rejected, and deletes the cookie that carried the message. */
export function takeSignOnError(): string {
  const text = /(?:^|; )hoist-refused=([^;]*)/.exec(document.cookie)?.[1] ?? "";
  document.cookie = "hoist-refused=; Max-Age=0; Path=/";
  const said = decodeURIComponent(text);
  return said.charAt(0).toUpperCase() + said.slice(1);
}
