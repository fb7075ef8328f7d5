import { ErrorCode, type FlagMetadata, type JsonValue, type ResolutionDetails } from "@openfeature/web-sdk";

/** The body of an OFREP bulk response, which is also what the server SDKs' `clientFlags` returns. */
export interface ClientFlags {
  flags: readonly Flag[];
  metadata?: { "hoist.epoch"?: string; "hoist.revision"?: number };
}

interface Flag {
  key: string;
  /** Absent if the default in the code applies. */
  value?: unknown;
  variant?: string;
  reason?: string;
  metadata?: object;
  errorCode?: string;
  errorDetails?: string;
}

/** Evaluation results by flag key. */
export type Flags = ReadonlyMap<string, Flag>;

/** Returns undefined if `body` is not a bulk response. */
export function indexFlags(body: ClientFlags | null | undefined): Flags | undefined {
  const flags = body?.flags;
  if (!Array.isArray(flags) || !flags.every((flag?: Flag) => flag?.key)) return undefined;
  return new Map(flags.map((flag: Flag) => [flag.key, flag]));
}

/** Keeps the results that are the same for every user, so that a default in the code cannot undo a kill. The others become errors. */
export function withoutUserResults(flags: Flags): Flags {
  const isShared = ({ reason }: Flag) => reason === "DISABLED" || reason === "STATIC";
  return new Map([...flags].map(([key, flag]) => [key, isShared(flag) ? flag : { key, errorCode: ErrorCode.PROVIDER_NOT_READY }]));
}

/** Returns the keys of the flags that were added, changed or removed. */
export function diffFlags(before: Flags | undefined, after: Flags): string[] {
  const keys = new Set([...(before?.keys() ?? []), ...after.keys()]);
  return [...keys].filter((key) => fingerprint(before?.get(key)) !== fingerprint(after.get(key)));
}

/** Ignores what differs between a bootstrap value and a response for the same flag: the order of fields, and the revision. */
function fingerprint(flag?: Flag): string {
  return JSON.stringify(flag, (name, value: unknown) => {
    if (name === "hoist.revision") return undefined;
    if (!value || typeof value !== "object" || Array.isArray(value)) return value;
    return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
  });
}

/** Looks up a flag and checks its type. It never throws. */
export function resolveFlag<T extends JsonValue>(flags: Flags | undefined, key: string, fallback: T, type: string): ResolutionDetails<T> {
  const fail = (errorCode: ErrorCode, errorMessage?: string) => ({ value: fallback, reason: "ERROR", errorCode, errorMessage });
  if (!flags) return fail(ErrorCode.PROVIDER_NOT_READY, "no flags have been loaded");
  const flag = flags.get(key);
  if (!flag) return fail(ErrorCode.FLAG_NOT_FOUND, "flag not found, or not clientVisible");
  if (flag.errorCode) return fail(flag.errorCode as ErrorCode, flag.errorDetails);
  const { value, variant, reason, metadata } = flag;
  if (value !== undefined && typeof value !== type) return fail(ErrorCode.TYPE_MISMATCH, `expected ${type}, found ${typeof value}`);
  return { value: value === undefined ? fallback : (value as T), variant, reason, flagMetadata: metadata as FlagMetadata };
}
