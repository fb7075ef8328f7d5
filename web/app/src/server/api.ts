// Client for the public API. It calls the same Connect procedures as the CLI, with JSON encoding.
import { signal } from "@preact/signals";
import type { ErrorInfoJson, ProblemJson, ReceiptJson, WriteOptionsJson } from "../api/hoist/v1/common_pb";
import { warningsOf } from "./problems";
import type { Procedures, ReadProcedure, WriteProcedure } from "./procedures";

/**
 * The bearer token, used when there is no session cookie: the cluster has no quorum, or the browser rejects the cookie. It is kept in
 * memory only, so that no credential reaches browser storage.
 */
export const token = signal("");

/** The user that this tab shows. All tabs share one session, so the server rejects a write if the session has another user by now. */
export const shownUser = signal("");

/** The user of the session, while that is not shownUser. Otherwise it is "". */
export const otherUser = signal("");

/** The warnings of the user's latest writes, such as a scheduled change that they block. They are shown apart from any toast. */
export const writeWarnings = signal<ProblemJson[]>([]);

/** ApiError is an error response of the API, or a request that got no response. */
export class ApiError extends Error {
  /** An attempt of the write got no definite response, so it may have been applied. */
  mayHaveApplied = false;

  constructor(
    message: string,
    /** The error code, such as CONFLICT or NO_QUORUM. Empty if there was no response. */
    readonly code = "",
    readonly problems: ProblemJson[] = [],
    /** The error as data, if the server sent it. */
    readonly detail?: ProblemJson,
  ) {
    super(message);
  }
}

/** mayHaveApplied reports whether e, or its cause, is the failure of a write that got no definite response. */
export const mayHaveApplied = (e: unknown): boolean =>
  e instanceof ApiError ? e.mayHaveApplied : e instanceof Error && mayHaveApplied(e.cause);

/** isNotFound reports whether e is the API's error for an object that does not exist. */
export const isNotFound = (e: unknown): e is ApiError => e instanceof ApiError && e.code.endsWith("NOT_FOUND");

/** isTaken reports whether e rejects a creation because an object has the key. */
export const isTaken = (e: unknown): e is ApiError => e instanceof ApiError && e.code === "EXISTS";

/** isUnconfirmed reports whether e rejects a write until its author has confirmed the risk that e names. */
export const isUnconfirmed = (e: unknown): e is ApiError => e instanceof ApiError && e.detail?.code === "unconfirmed";

/** isUnauthenticated reports whether e is the API's error for a missing or invalid token. */
export const isUnauthenticated = (e: unknown): e is ApiError => e instanceof ApiError && e.code.startsWith("AUTH");

interface ConnectError {
  code?: string;
  message?: string;
  details?: { type: string; debug?: ErrorInfoJson }[];
}

/** Error codes after which a write is retried. Its request ID makes the retry idempotent. */
const retryableCodes = new Set(["", "NOT_READY", "UNKNOWN_OUTCOME", "NOT_LEADER", "NO_QUORUM"]);

/** isTransient reports whether e means that the cluster could not decide on a request, rather than that it rejected the request. */
export const isTransient = (e: unknown): boolean => e instanceof ApiError && retryableCodes.has(e.code);

/** It allows for the upload and the validation of a large write. */
const defaultDeadlineMs = 60_000;

const deadlinesMs: Partial<Record<keyof Procedures, number>> = {
  // These are repeated, and behind a load balancer the next attempt can reach another server.
  "EnvironmentService/List": 10_000,
  "ClusterService/Status": 10_000,
  "TokenService/Self": 10_000,
  "FlagService/Kill": 15_000,
  // It reads the whole audit log.
  "AuditService/Verify": 600_000,
};

/** fetchJson throws an ApiError without a code unless a complete response arrives in time. The body of an error page is {}. */
export async function fetchJson(url: string, init: RequestInit, deadlineMs: number): Promise<{ answer: Response; body: unknown }> {
  const request = new AbortController();
  const deadline = new ApiError(`The server has not responded within ${deadlineMs / 1000}\u00a0s.`);
  const timer = setTimeout(() => request.abort(deadline), deadlineMs);
  init.signal?.addEventListener("abort", () => request.abort());
  try {
    init.signal?.throwIfAborted();
    const answer = await fetch(url, { ...init, signal: request.signal });
    return { answer, body: await (answer.ok ? answer.json() : answer.json().catch(() => ({}))) };
  } catch {
    throw request.signal.reason === deadline ? deadline : new ApiError("The server is unreachable.");
  } finally {
    clearTimeout(timer);
  }
}

async function send<Response>(procedure: keyof Procedures, request: object, signal?: AbortSignal, bearer = token.value): Promise<Response> {
  const headers: Record<string, string> = { "Content-Type": "application/json", "Connect-Protocol-Version": "1" };
  headers["Hoist-Known-Fields"] = "rules.disabled, until"; // without it, the server rejects a write that enables a rule
  if (bearer) {
    headers.Authorization = `Bearer ${bearer}`;
  }
  const tenant = new URLSearchParams(location.search).get("tenant");
  if (tenant) {
    headers["X-Tenant-ID"] = tenant;
  }
  const expectedUser = bearer === token.value && shownUser.value;
  if (expectedUser) {
    headers["Hoist-Expected-User"] = encodeURIComponent(expectedUser);
  }
  const init = { method: "POST", headers, body: JSON.stringify(request), signal };
  const { answer, body } = await fetchJson(`../hoist.v1.${procedure}`, init, deadlinesMs[procedure] ?? defaultDeadlineMs);
  if (answer.ok) {
    if (expectedUser === shownUser.value) {
      otherUser.value = decodeURIComponent(answer.headers.get("Hoist-Actual-User") ?? "");
    }
    return body as Response;
  }
  const error = body as ConnectError;
  const info = error.details?.find((d) => d.type === "hoist.v1.ErrorInfo")?.debug;
  throw new ApiError(
    error.message ?? `The server responded with status ${answer.status}.`,
    info?.code ?? error.code ?? String(answer.status),
    info?.problems,
    info?.detail,
  );
}

/** The number of servers that a query or a sign-in tries. Behind a load balancer, each attempt can reach another server. */
export const maxServerAttempts = 5;

/** read sends a query. It repeats the query only if the server is not ready, for example because it does not know a new session. */
async function read<P extends ReadProcedure>(
  procedure: P,
  request: Procedures[P]["request"],
  signal?: AbortSignal,
): Promise<Procedures[P]["response"]> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await send(procedure, request, signal);
    } catch (e) {
      if (attempt === maxServerAttempts || !(e instanceof ApiError) || e.code !== "NOT_READY") {
        throw e;
      }
    }
  }
}

/** readAs sends a query with another token than the user's. */
function readAs<P extends ReadProcedure>(
  bearer: string,
  procedure: P,
  request: Procedures[P]["request"],
): Promise<Procedures[P]["response"]> {
  return send(procedure, request, undefined, bearer);
}

/** requestId avoids crypto.randomUUID, which is unavailable on plain HTTP. */
const requestId = () => Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, "0")).join("");

/**
 * sendWrite retries a write with exponential backoff. All attempts use one request ID, so it is applied at most once. Only write.ts calls
 * it.
 */
export async function sendWrite<P extends WriteProcedure>(
  procedure: P,
  request: Procedures[P]["request"] & { write?: WriteOptionsJson },
): Promise<Procedures[P]["response"]> {
  const once = { ...request, write: { ...request.write, requestId: requestId() } };
  let isUncertain = false;
  const began = performance.now();
  for (let pause = 250; ; pause *= 2) {
    try {
      const response = await send<Procedures[P]["response"] & { receipt?: ReceiptJson }>(procedure, once);
      if (!request.write?.dryRun) {
        // The flag screen shows lint findings beside their fields.
        const warnings = warningsOf(response.receipt).filter((w) => !(procedure.startsWith("FlagService/") && w.field));
        writeWarnings.value = [...new Map([...writeWarnings.value, ...warnings].map((w) => [`${w.field} ${w.message}`, w])).values()];
      }
      return response;
    } catch (e) {
      if (e instanceof ApiError && !request.write?.dryRun) {
        // A code that is not in capitals comes from a proxy or from the transport.
        isUncertain ||= !/^[A-Z]/.test(e.code) || /UNKNOWN_OUTCOME|TIMEOUT|INTERNAL/.test(e.code);
        e.mayHaveApplied = isUncertain;
      }
      if (pause > 4000 || performance.now() - began >= defaultDeadlineMs || !isTransient(e)) {
        throw e;
      }
      await new Promise((resolve) => setTimeout(resolve, pause));
    }
  }
}

/** api calls procedures by name. The compiler rejects a write that is sent as a read. */
export const api = { read, readAs };
