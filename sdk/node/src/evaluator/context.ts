import { reject, type Scalar } from "./definition.js";
import { failure, type Result } from "./result.js";

/** An evaluation context: `targetingKey` and other attributes. It is evaluated as a server would evaluate its `JSON.stringify` output. */
export type Context = { readonly targetingKey?: string | number | bigint | null | undefined } & {
  // eslint-disable-next-line @typescript-eslint/no-explicit-any -- with unknown, values of an interface type would not fit
  readonly [attribute: string]: any;
};

/** A context whose key is a string. The package exports it as `Context`, and the wider type that getters accept as `ContextLike`. */
export type StringKeyContext = Context & { readonly targetingKey?: string | null | undefined };

/** Finds one attribute; undefined where it is absent or null. */
export type Selector = (context: Context) => unknown;

/** The default attribute of splits and segments. */
export const TARGETING_KEY = "targetingKey";

/** A long ID has at most 20 digits. */
const ID_LIMIT = 10n ** 20n;

const NO_OBJECT = failure("INVALID_CONTEXT", 'the context must be a plain object such as { targetingKey: "user-1" }');
const INVALID_KEY = failure("INVALID_CONTEXT", "targetingKey must be a string, a safe integer or a bigint");

/** Returns the error for a context of the wrong type. A Map or an unawaited promise would otherwise look like an empty context. */
export function checkContext(context: Context): Result | undefined {
  if (typeof context !== "object") return NO_OBJECT;
  const key: unknown = context.targetingKey;
  if (typeof key === "string") return undefined;
  if (key !== undefined && key !== null) return isInteger(key) ? undefined : INVALID_KEY;
  return Object.prototype.toString.call(context) === "[object Object]" ? undefined : NO_OBJECT;
}

/** Compiles the name of an attribute or, with a leading slash, a JSON pointer. */
export function selector(reference: string | undefined): Selector {
  if (!reference) reject("a clause needs an attribute");
  if (reference === TARGETING_KEY || reference === `/${TARGETING_KEY}`) return targetingKeyOf;
  if (!reference.startsWith("/")) return (context) => member(context, reference);
  const steps = reference
    .slice(1)
    .split("/")
    .map((step) => step.replaceAll("~1", "/").replaceAll("~0", "~"));
  return (context) => {
    let value: unknown = context;
    for (const step of steps) value = isObject(value) ? member(value, step) : undefined;
    return value;
  };
}

/** Returns the targeting key of a valid context. An integer is read as its digits. */
export function targetingKeyOf({ targetingKey }: Context): string | undefined {
  return typeof targetingKey === "string" ? targetingKey : targetingKey?.toString();
}

/** Returns the context, or a copy in which an integer targeting key is replaced by its digits. */
export function withStringKey(context: Context): StringKeyContext {
  return (isInteger(context.targetingKey) ? { ...context, targetingKey: targetingKeyOf(context) } : context) as StringKeyContext;
}

function isInteger(value: unknown): boolean {
  return typeof value === "bigint" || Number.isSafeInteger(value);
}

/** Whether JSON would write the value as an object. */
export function isObject(value: unknown): value is Context {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function member(object: Context, name: string): unknown {
  return Object.hasOwn(object, name) ? plain(object[name]) : undefined;
}

/** Returns the value as JSON would encode it, so a Date becomes a string. A bigint remains only if it is a long ID, which is exact. */
export function plain(value: unknown): unknown {
  if (typeof value === "string") return value;
  if (typeof value === "object") {
    const object = value as { toJSON?: () => unknown } | null;
    return (typeof object?.toJSON === "function" ? object.toJSON() : object) ?? undefined;
  }
  if (typeof value === "bigint")
    return Number.isSafeInteger(Number(value)) ? Number(value) : -ID_LIMIT < value && value < ID_LIMIT ? value : NaN;
  return typeof value === "function" || typeof value === "symbol" ? undefined : value;
}

/** Returns the JSON type of a result of `plain`, as the operator `type` calls it. */
export function typeName(value: unknown): string {
  return Array.isArray(value) ? "list" : typeof value === "bigint" ? "number" : typeof value;
}

/** Whether clauses can compare the value. Integers beyond 2^53 may have lost digits; from 1e21 on JSON writes them as floats. */
export function isScalar(value: unknown): value is Scalar {
  if (typeof value !== "number") return typeof value === "string" || typeof value === "boolean";
  const size = Math.abs(value);
  return size <= Number.MAX_SAFE_INTEGER || (size >= 1e21 && size < Infinity);
}

/** Returns a value as a key for splits and segments. Only integers, booleans and non-empty strings are valid keys. */
export function keyText(value: unknown): string | undefined {
  if (typeof value === "string") return value || undefined;
  return typeof value === "boolean" || typeof value === "bigint" || Number.isSafeInteger(value) ? String(value) : undefined;
}
