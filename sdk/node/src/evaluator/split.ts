import { bucketing, UNITS, unitStart } from "./bucket.js";
import { keyText, selector, TARGETING_KEY, type Context, type Selector } from "./context.js";
import { members, reject, type Split } from "./definition.js";
import type { Bucketing } from "./hashes.js";
import { failure, type Reason, type Result } from "./result.js";

const checkSplit = members<Split>("a split", "by", "salt", "hash", "missing", "weights", "ranges");
const NO_KEY = failure("TARGETING_KEY_MISSING", "a split decides this flag and the context has no targetingKey");

/** The location of a split within a flag. */
export interface Place {
  flag: string;
  /** Undefined for the default of the flag. */
  ruleId: string | undefined;
  label: string | undefined;
}

/** A compiled split. */
export class Splitter {
  /** The attribute used for bucketing. */
  readonly by: string;
  /** The label of the rollout or experiment that owns the split. */
  readonly label: string | undefined;
  /** The variant of the first weight, which is the candidate of a rollout. */
  readonly firstVariant: string | undefined;
  private readonly find: Selector;
  private readonly hash: Bucketing;
  private readonly pieces: { to: number; result: Result | undefined }[];
  private readonly withoutKey: Result | undefined;

  constructor(split: Split, { flag, ruleId, label }: Place, resultOf: (reason: Reason, variant: string) => Result) {
    checkSplit(split);
    this.by = split.by || TARGETING_KEY;
    this.label = label;
    this.firstVariant = split.weights?.[0]?.variant;
    this.find = selector(this.by);
    this.hash = bucketing(split.hash, split.salt || `${flag}/${ruleId ?? "default"}`);
    this.pieces = layout(split).map(({ variant, to }) => ({ to, result: variant ? resultOf("SPLIT", variant) : undefined }));
    if (!ruleId && this.pieces.some((piece) => !piece.result)) reject("every weight of the default needs a variant");
    if (split.missing) this.withoutKey = resultOf(ruleId ? "TARGETING_MATCH" : "DEFAULT", split.missing);
    else if (!ruleId) this.withoutKey = lacking(this.by);
  }

  /** Returns the ID under which experiments count a context, if it has one. */
  keyOf(context: Context): string | undefined {
    return keyText(this.find(context));
  }

  /** Returns the result for a context. Only a rule's split returns undefined, which falls through to the next rule. */
  choose(context: Context): Result | undefined {
    const hash = this.hash(this.find(context));
    if (hash === undefined) return this.withoutKey;
    return this.pieces.find((piece) => hash < piece.to)?.result;
  }
}

function lacking(by: string): Result {
  if (by === TARGETING_KEY || by === `/${TARGETING_KEY}`) return NO_KEY;
  return failure(
    "INVALID_CONTEXT",
    `a split decides this flag and ${JSON.stringify(by)} is missing or is not a string, safe integer or bigint`,
  );
}

/** Returns the ranges in hash order. Without stored ranges, uses the layout that a server would first assign. */
function layout({ ranges, weights }: Split): { variant?: string; to: number }[] {
  let units = 0;
  const pieces = ranges?.length
    ? ranges.toSorted((a, b) => a.to - b.to)
    : weights.map(({ variant, weight }) => ({ variant, to: unitStart((units += weight)) }));
  return pieces.at(-1)?.to === unitStart(UNITS) ? pieces : reject(`the weights of a split must add up to ${UNITS}`);
}
