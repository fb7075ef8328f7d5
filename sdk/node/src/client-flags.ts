import type { Scalar, Value } from "./evaluator/definition.js";
import type { Flag } from "./evaluator/flag.js";
import type { ErrorCode, Reason, Result } from "./evaluator/result.js";

/** The results of all client-visible flags: an OFREP bulk response, and the bootstrap value of the browser SDK. */
export interface ClientFlags {
  flags: ClientFlag[];
  /** The position of the flags. The browser SDK never replaces them with older ones. */
  metadata: { "hoist.epoch"?: string; "hoist.revision": number };
}

/** One result, without anything that reveals a rule. It has no `value` if the flag serves the caller's default. */
export type ClientFlag =
  | { key: string; value?: Value; reason: Reason; variant: string; metadata: Record<string, Scalar> }
  | { key: string; errorCode: ErrorCode; errorDetails: string };

/** Returns a result as a client token would receive it. It keeps an experiment's label, which browsers need to report exposures. */
export function forClient({ key, metadata }: Flag, { value, reason, variant, label, errorCode }: Result): ClientFlag {
  if (errorCode) return { key, errorCode, errorDetails: "the flag has a split, but the context has no usable key for it" };
  return {
    key,
    ...(value !== undefined && { value }),
    reason: reason === "PREREQUISITE_FAILED" ? "DEFAULT" : reason,
    variant: variant ?? "default",
    metadata: { ...metadata, ...(label?.startsWith("experiment/") && { "hoist.label": label }) },
  };
}

/** Returns the result of `clientFlags` as JSON that is safe inside a `<script>` element. No result becomes `null`. */
export function serializeClientFlags(flags: ClientFlags | undefined): string {
  return JSON.stringify(flags ?? null).replaceAll("<", "\\u003c");
}
