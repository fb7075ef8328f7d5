import { create } from "@bufbuild/protobuf";
import { ApplicationUsageSchema, type ApplicationUsage } from "./api/hoist/v1/sync_pb.js";
import { checkContext, plain, TARGETING_KEY, targetingKeyOf, typeName, withStringKey, type Context } from "./evaluator/context.js";

// The limits are those of ApplicationUsage in sync.proto.
const MAX_VARIANTS = 100_000;
const COUNTS_PER_BATCH = 2000;
const MAX_UNKNOWN_KEYS = 100;
const MAX_KEY_BYTES = 256;
const MAX_ATTRIBUTES = 200;
const MAX_ATTRIBUTE_BYTES = 128;
const MAX_CONTEXTS = 100;
const MAX_CONTEXT_BYTES = 2048;
/** The evaluations per report that may pay for sampling. A context that is too large counts as a hundred. */
const SAMPLE_ATTEMPTS = 2000;
/** The first contexts of each variant are inspected, and then a sample. The interval is a prime, to avoid call sites that alternate. */
const INSPECT_FIRST = 32;
const INSPECT_EVERY = 127;

/** Counts the evaluations of one reporting interval, in bounded memory. */
export class Counter {
  readonly #flags = new Map<string, Map<string, { count: number }>>();
  #variants = 0;
  readonly #unknown = new Map<string, number>();
  #dropped = 0;
  /** The types of top-level attributes. The keys of nested objects are left out, because they can be data. */
  readonly #attributes = new Map<string, Set<string>>();
  #truncated = false;
  /** The contexts of the first distinct users, as JSON by targeting key. The choice must not depend on the variant served. */
  readonly #contexts = new Map<string, Uint8Array>();
  #attempts: number;

  constructor(sampleContexts: boolean) {
    this.#attempts = sampleContexts ? SAMPLE_ATTEMPTS : 0;
  }

  /** Counts an evaluation of a flag. `variant` is empty if none was served. Never throws. */
  evaluated(flag: string, variant: string, context: Context | undefined): void {
    let variants = this.#flags.get(flag);
    let cell = variants?.get(variant);
    if (!cell) {
      if (this.#variants === MAX_VARIANTS) return void this.#dropped++;
      this.#variants++;
      if (!variants) this.#flags.set(flag, (variants = new Map<string, { count: number }>()));
      variants.set(variant, (cell = { count: 0 }));
    }
    this.#read(context, ++cell.count, this.#attempts > 0);
  }

  /** Counts an evaluation of a key that names no flag. JavaScript callers may pass a key of any type. Never throws. */
  unknown(key: unknown, context: Context | undefined): void {
    if (typeof key !== "string") return this.unknown("(not a string)", context);
    const name = this.#unknown.has(key) ? key : clip(key, MAX_KEY_BYTES);
    const count = (this.#unknown.get(name) ?? 0) + 1;
    if (count === 1 && this.#unknown.size === MAX_UNKNOWN_KEYS) return this.#read(context, ++this.#dropped, false);
    this.#unknown.set(name, count);
    this.#read(context, count, false);
  }

  /** Returns everything that was counted, in parts that each fit into a report. */
  parts(application: string): ApplicationUsage[] {
    const counts = [...this.#flags].flatMap(([flag, variants]) =>
      [...variants].map(([variant, { count }]) => ({ flag, variant, count: BigInt(count) })),
    );
    if (counts.length + this.#unknown.size + this.#dropped === 0) return [];
    const parts = [
      create(ApplicationUsageSchema, {
        application,
        counts: counts.splice(0, COUNTS_PER_BATCH),
        unknownKeys: [...this.#unknown].map(([key, count]) => ({ key, count: BigInt(count) })),
        droppedEvaluations: BigInt(this.#dropped),
        attributes: [...this.#attributes].map(([name, types]) => ({ name, types: [...types] })),
        attributesTruncated: this.#truncated,
        sampledContexts: [...this.#contexts.values()],
      }),
    ];
    while (counts.length > 0) parts.push(create(ApplicationUsageSchema, { application, counts: counts.splice(0, COUNTS_PER_BATCH) }));
    return parts;
  }

  #read(context: Context | undefined, count: number, sample: boolean): void {
    const inspect = count <= INSPECT_FIRST || count % INSPECT_EVERY === 0;
    if (!context || !(inspect || sample)) return;
    try {
      if (checkContext(context)) return;
      if (inspect) this.#inspect(context);
    } catch {
      this.#truncated = true; // a getter threw, which must not fail an evaluation that did not need it
    }
    if (sample) this.#sample(context);
  }

  #inspect(context: Context): void {
    for (const name of Object.keys(context)) {
      const value = name === TARGETING_KEY ? targetingKeyOf(context) : plain(context[name]);
      if (value === undefined) continue;
      let types = this.#attributes.get(name);
      if (!types) {
        if (this.#attributes.size === MAX_ATTRIBUTES || clip(name, MAX_ATTRIBUTE_BYTES) !== name) {
          this.#truncated = true;
          continue;
        }
        this.#attributes.set(name, (types = new Set()));
      }
      types.add(typeName(value));
    }
  }

  #sample(context: Context): void {
    this.#attempts--;
    try {
      const key = targetingKeyOf(context);
      if (key && this.#contexts.has(key)) return;
      context = withStringKey(context);
      const text = JSON.stringify(context, (_, value: unknown) => (typeof value === "bigint" ? sampledInteger(value) : value));
      if (Buffer.byteLength(text) > MAX_CONTEXT_BYTES) this.#attempts -= 100;
      else if (text !== "{}") this.#contexts.set(key || text, new TextEncoder().encode(text));
    } catch {
      this.#attempts -= 100; // it has no JSON form, so the preview could not evaluate it
    }
    if (this.#contexts.size === MAX_CONTEXTS) this.#attempts = 0;
  }
}

/** JSON.stringify cannot write a long ID as a number. As a string it has the same bucket. */
function sampledInteger(value: bigint): number | string {
  return Number.isSafeInteger(Number(value)) ? Number(value) : String(value);
}

/** Returns the text as valid UTF-8 of at most `limit` bytes. */
export function clip(text: string, limit: number): string {
  const bytes = Buffer.allocUnsafe(limit);
  return bytes.toString("utf8", 0, bytes.write(text.slice(0, limit)));
}
