import type { Config } from "./options.js";

const TIMEOUT_MS = 10_000;

/** A request that failed. */
export interface Failure extends Error {
  /** The HTTP status. It is absent if no valid response arrived. */
  status?: number;
  retryAfterMs?: number;
}

/** Returns a jittered delay that doubles with each failure, up to 15 s, or up to 5 s for a minute after failingSince, by Date.now(). */
export function backoffMs(failures: number, failure?: Failure, failingSince = 0): number {
  return (failure?.retryAfterMs ?? 0) + Math.min(Date.now() - failingSince < 60_000 ? 5 : 15, 2 ** failures) * 500 * (1 + Math.random());
}

/**
 * Is like JSON.stringify, but writes a bigint and an integer targetingKey as strings, and replaces unpaired surrogates with U+FFFD.
 * Servers reject a whole request for one such surrogate, which `slice` produces when it cuts an emoji.
 */
export function encode(value: unknown): string {
  return JSON.stringify(value, (name, field: unknown) =>
    typeof field === "bigint" || (name === "targetingKey" && Number.isSafeInteger(field)) ? String(field) : field,
  ).replace(/\\(ud[89a-f]..|.)/g, (escape) => (escape.length > 2 ? "\ufffd" : escape));
}

/** Returns "" if the context has no JSON form, for example because it is circular. */
export function encodeContext(context: object): string {
  try {
    return encode(context);
  } catch {
    return "";
  }
}

/** Posts JSON. The body of the result is undefined for status 304. It rejects with a Failure. */
export async function post<Body>(
  { addr, token }: Config,
  path: string,
  init: { body: string; headers?: Record<string, string>; keepalive?: boolean },
  controller = new AbortController(),
): Promise<{ headers: Headers; body?: Body }> {
  const timer = setTimeout(() => controller.abort(), TIMEOUT_MS);
  try {
    const response = await fetch(addr + path, {
      ...init,
      method: "POST",
      signal: controller.signal,
      headers: { ...init.headers, authorization: `Bearer ${token}`, "content-type": "application/json" },
    }).catch(() => {
      // Browsers do not reveal whether the network or CORS was the cause.
      throw new Error(`no response from ${addr}; check the network, and that the token lists the origin ${location.origin}`);
    });
    const { status, headers, ok } = response;
    if (status === 304) return { headers };
    const body = (await response.json().catch(() => undefined)) as (Body & { errorDetails?: string; detail?: string }) | undefined;
    if (ok && body) return { headers, body };
    const error = new Error(`status ${status} from ${addr}: ${body?.errorDetails ?? body?.detail ?? "not a response of hoist"}`);
    throw Object.assign(error, { status, retryAfterMs: Math.min(Number(headers.get("retry-after")) || 0, 300) * 1000 });
  } finally {
    clearTimeout(timer);
  }
}
