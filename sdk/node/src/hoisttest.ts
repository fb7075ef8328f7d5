/** An in-memory client for application tests. It needs no server and uses the production evaluator. */
import { isDeepStrictEqual } from "node:util";
import { Client } from "./client.js";
import { Copy } from "./copy.js";
import { SEGMENT } from "./evaluator/clause.js";
import { isObject, isScalar, type StringKeyContext as Context } from "./evaluator/context.js";
import type { FlagDefinition, SegmentDefinition, Value } from "./evaluator/definition.js";
import { checkFlag } from "./evaluator/flag.js";
import { messageOf } from "./evaluator/result.js";
import { Events } from "./events.js";
import { readOfflineFile } from "./offline.js";
import type { Exposure, Options } from "./options.js";
import type { Source } from "./source.js";

const REMEDY = "expected a definition as in the file of hoist export --format sdk --from FOLDER, which load() reads";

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
  /** The flags from files, by key. */
  readonly #loaded = new Map<string, FlagDefinition>();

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

  /** Adds the flags and segments of a file from `hoist export --format sdk`. It throws if the file is unusable. */
  load(path: string | URL): this {
    const { flags, segments } = readOfflineFile(path, "").content;
    const definitions = new Map<string, object>(segments?.map((segment) => [SEGMENT + segment.key, segment]));
    for (const flag of flags ?? []) {
      definitions.set(flag.key, flag);
      this.#loaded.set(flag.key, flag);
    }
    for (const [name, definition] of definitions) this.#source.copy.put(name, JSON.stringify(definition));
    return this.#changed([...definitions.keys()]);
  }

  /**
   * Makes a flag serve one value to all users. It is client-visible, and its variant is named "set". A flag from `load` keeps its type,
   * its visibility, and the name of the variant with that value, which prerequisites refer to.
   */
  set(key: string, value: Value): this {
    return this.define(serving(key, value, this.#loaded.get(key)));
  }

  /** Sets a flag in the format of the file that `load` reads. That is not the format of flag files. */
  define(flag: FlagDefinition): this {
    return this.#put("", flag, () => checkFlag(flag)); // a misspelt `enabled` would disable the flag, and disabled flags skip validation
  }

  /** Like `define`, for a segment. */
  defineSegment(segment: SegmentDefinition): this {
    return this.#put(SEGMENT, segment);
  }

  /** Removes a flag. */
  remove(key: string): this {
    return this.#source.copy.remove(key) ? this.#changed([key]) : this;
  }

  #put(prefix: string, definition: FlagDefinition | SegmentDefinition, check?: () => void): this {
    try {
      check?.();
      this.#source.copy.put(prefix + definition.key, JSON.stringify(definition));
    } catch (cause) {
      throw new TypeError(`${messageOf(cause)}; ${REMEDY}`, { cause });
    }
    return this.#changed([prefix + definition.key]);
  }

  #changed(names: string[]): this {
    const { copy, events } = this.#source;
    const flags = copy.touchedBy(names);
    copy.changed = ++copy.revision;
    if (flags.length > 0) events.emit({ kind: "CHANGED", flags });
    return this;
  }
}

function serving(key: string, value: Value, loaded?: FlagDefinition): FlagDefinition {
  if (!isScalar(value) && !isObject(value))
    throw new TypeError(`${JSON.stringify(key)}: a flag serves a boolean, string, number or object`);
  if (loaded?.type && loaded.type !== typeof value) {
    throw new TypeError(
      `${JSON.stringify(key)}: invalid value ${JSON.stringify(value)}: expected the type ${loaded.type}, as in the loaded file`,
    );
  }
  const variant = loaded?.variants?.find((candidate) => isDeepStrictEqual(candidate.value, value))?.key ?? "set";
  return {
    key,
    type: typeof value as FlagDefinition["type"],
    enabled: true,
    clientVisible: !loaded || loaded.clientVisible,
    variants: [{ key: variant, value }],
    default: { variant },
  };
}
