/** An in-memory client for application tests. It needs no server and uses the production evaluator. */
import { Client } from "./client.js";
import { Copy } from "./copy.js";
import { SEGMENT } from "./evaluator/clause.js";
import { isObject, isScalar, type Context } from "./evaluator/context.js";
import type { FlagDefinition, SegmentDefinition, Value } from "./evaluator/definition.js";
import { checkFlag } from "./evaluator/flag.js";
import { Events } from "./events.js";
import type { Exposure, Options } from "./options.js";
import type { Source } from "./source.js";

/** One call of `track`. */
export interface Tracked {
  readonly event: string;
  readonly context: Context;
  readonly value: number;
}

/** A client whose flags the test sets. A change takes effect at the next evaluation. It needs no `close`. */
export class Flags extends Client {
  /** All evaluations, oldest first. */
  readonly exposures: Exposure[];
  /** All calls of `track`, oldest first. */
  readonly tracked: Tracked[];
  readonly #source: Source;

  /** Creates flags that serve these values to all users. */
  constructor(values: Record<string, Value> = {}, { hooks = [], logger }: Pick<Options, "hooks" | "logger"> = {}) {
    const [exposures, tracked]: [Exposure[], Tracked[]] = [[], []];
    const source: Source = {
      events: new Events(logger),
      copy: new Copy("test"),
      ageMs: 0,
      stale: false,
      error: undefined,
      started: Promise.resolve(),
      fallBack: () => {},
      waitCurrent: () => Promise.resolve(true),
      count: () => {},
      evaluated: () => {},
      track: (event, context, value) => void tracked.push({ event, context, value }),
      flush: () => Promise.resolve(true),
      close: () => Promise.resolve(),
    };
    super({ addr: [], hooks: [(exposure) => exposures.push(exposure), ...hooks] }, source);
    this.exposures = exposures;
    this.tracked = tracked;
    this.#source = source;
    for (const [key, value] of Object.entries(values)) source.copy.put(key, JSON.stringify(serving(key, value)));
    source.events.emit({ kind: "READY", flags: [] });
  }

  /** Makes a flag serve one value to all users. It is client-visible, and its variant is named "set". */
  set(key: string, value: Value): this {
    return this.define(serving(key, value));
  }

  /** Sets any flag definition. */
  define(flag: FlagDefinition): this {
    checkFlag(flag); // a misspelt `enabled` would make the flag disabled, and disabled flags skip validation
    this.#source.copy.put(flag.key, JSON.stringify(flag));
    return this.#changed(flag.key);
  }

  /** Sets a segment. */
  defineSegment(segment: SegmentDefinition): this {
    this.#source.copy.put(SEGMENT + segment.key, JSON.stringify(segment));
    return this.#changed(SEGMENT + segment.key);
  }

  /** Removes a flag. */
  remove(key: string): this {
    return this.#source.copy.remove(key) ? this.#changed(key) : this;
  }

  #changed(name: string): this {
    const { copy, events } = this.#source;
    const flags = copy.touchedBy([name]);
    copy.changed = ++copy.revision;
    if (flags.length > 0) events.emit({ kind: "CHANGED", flags });
    return this;
  }
}

function serving(key: string, value: Value): FlagDefinition {
  if (!isScalar(value) && !isObject(value))
    throw new TypeError(`${JSON.stringify(key)}: a flag serves a boolean, string, number or object`);
  return {
    key,
    type: typeof value as FlagDefinition["type"],
    enabled: true,
    clientVisible: true,
    variants: [{ key: "set", value }],
    default: { variant: "set" },
  };
}
