import { STEP_SIZE, type Batch } from "./batch.js";
import { SEGMENT } from "./evaluator/clause.js";
import { compile, Environment } from "./evaluator/environment.js";
import { Flag } from "./evaluator/flag.js";
import { messageOf } from "./evaluator/result.js";
import type { Segment } from "./evaluator/segment.js";
import type { Splitter } from "./evaluator/split.js";
import type { Steps } from "./evaluator/steps.js";
import { isSwitchedOff, mayBeSwitchedOff } from "./kills.js";

/** The label prefix of results that an experiment decided. */
export const EXPERIMENT = "experiment/";
/** The label suffix of results under which requests are counted. */
export const COUNTED = "+requests";

/** A label under which a rollout compares requests. */
export interface CountedLabel {
  readonly flag: string;
  readonly label: string;
  readonly candidate: string;
}

function countedLabelsOf(flag: Flag): CountedLabel[] {
  const found = new Map<string, CountedLabel>();
  for (const { label, firstVariant: candidate } of flag.splits("")) {
    if (label?.endsWith(COUNTED) && candidate && !found.has(label)) found.set(label, { flag: flag.key, label, candidate });
  }
  return [...found.values()];
}

/** The flags of one change that are not checked yet. */
interface Layer {
  readonly records: Batch["flags"];
  /** The compiled flags that the change replaced. */
  readonly replaced: Flag[];
  /** For a snapshot, the copy that has the last good definitions. */
  readonly fallback: Copy | undefined;
  /** The selections whose flags are all compiled. */
  readonly searched: Set<Selection>;
}

/** Flags that are needed without their keys. They stay compiled, and the JSON of each contains `hint`. */
interface Selection {
  readonly hint: string;
  readonly matches: (flag: Flag) => boolean;
}

const CLIENT_VISIBLE: Selection = { hint: "clientVisible", matches: (flag) => flag.clientVisible };
const IN_EXPERIMENT: Selection = { hint: "experiment", matches: (flag) => flag.splits(EXPERIMENT).length > 0 };
const COUNTS_REQUESTS: Selection = { hint: COUNTED, matches: (flag) => countedLabelsOf(flag).length > 0 };
const SELECTIONS = [CLIENT_VISIBLE, IN_EXPERIMENT, COUNTS_REQUESTS];

/**
 * A local copy of an environment at one revision.
 *
 * A change takes effect at once, as a layer of JSON over the checked flags. A flag is checked, which means compiled, on its first use or
 * by `check`. That applies its versions from all layers in order, so the result is the same as if each change had been compiled on arrival.
 * `flags` holds only the compiled flags that are worth their memory.
 */
export class Copy extends Environment {
  /**
   * The names whose newest definition this release cannot read, with the reason. Their last known definitions are kept. It is complete
   * only while `checked` is true.
   */
  readonly unreadable = new Map<string, string>();
  /** The last readable JSON of each flag, apart from the layers. */
  readonly #records = new Map<string, string>();
  /** Oldest first. */
  readonly #layers: Layer[] = [];
  /** The flags whose entry in `flags` is a kill that overtook a change, each with the revision that includes the kill. */
  readonly #earlyKills = new Map<string, number>();
  /** Undefined after a change. */
  #countedLabels: CountedLabel[] | undefined;

  constructor(
    /** Changes when the cluster is restored from a backup. Empty before the first snapshot. */
    readonly epoch = "",
    /** The copy includes all changes up to this revision. */
    public revision = 0,
    /** The revision of the last change, which evaluation results report. */
    public changed = revision,
    /** The leader time of that change, in ms since 1970. With its revision it identifies the content. */
    public changedAt = 0,
  ) {
    super();
  }

  /** Whether every definition is known to be readable or unreadable. */
  get checked(): boolean {
    return this.#layers.length === 0;
  }

  /** The revision that another copy needs to replace this one without undoing a kill. */
  get newestRevision(): number {
    let newest = this.revision;
    for (const revision of this.#earlyKills.values()) newest = Math.max(newest, revision);
    return newest;
  }

  /** The labels of the rollouts that compare requests. */
  get countedLabels(): readonly CountedLabel[] {
    return (this.#countedLabels ??= this.#select(COUNTS_REQUESTS).flatMap(countedLabelsOf));
  }

  override flag(key: string): Flag | undefined {
    return this.flags.get(key) ?? this.#load(key);
  }

  override put(name: string, record: string): void {
    super.put(name, record);
    if (!name.startsWith(SEGMENT)) this.#records.set(name, record);
  }

  override remove(name: string): boolean {
    const removed = super.remove(name);
    return this.#records.delete(name) || removed;
  }

  /**
   * Applies a change, and returns the names whose definitions may have changed. It takes over the batch. A definition that cannot be read
   * keeps its version from this copy, or from `fallback`.
   */
  apply({ flags, segments, flagSize }: Batch, fallback?: Copy): string[] {
    this.#countedLabels = undefined;
    const changed = [...segments].flatMap(([name, segment]) => (this.#applySegment(name, segment, fallback) ? [name] : []));
    const layer: Layer = { records: flags, replaced: [], fallback, searched: new Set() };
    for (const key of (this.flags.size < flags.size ? this.flags : flags).keys()) {
      const flag = flags.has(key) && !this.#earlyKills.has(key) && this.flags.get(key);
      if (flag && this.flags.delete(key)) layer.replaced.push(flag);
    }
    if (flagSize > STEP_SIZE) {
      this.#layers.push(layer);
      flags.forEach((record, key) => record instanceof Error || changed.push(key));
      return changed;
    }
    for (const key of [...flags.keys()]) {
      this.#checkFlag(key);
      const before = this.#records.get(key);
      this.#checkFlag(key, [layer]);
      if (this.#records.get(key) !== before) changed.push(key);
    }
    return changed;
  }

  /** Advances the revision, and returns the keys of the early kills that it includes. These flags follow the stream again. */
  advance(revision: number): string[] {
    this.revision = Math.max(this.revision, revision);
    const changed = [];
    for (const [key, killRevision] of this.#earlyKills) {
      if (killRevision > this.revision) continue;
      const kill = this.flags.get(key);
      this.#countedLabels = undefined;
      this.#earlyKills.delete(key);
      this.flags.delete(key);
      if (this.flag(key)?.record !== kill?.record) changed.push(key);
    }
    return changed;
  }

  /** Serves a kill from a later revision. Changes before that revision do not replace it. */
  killEarly(flag: Flag, revision: number): void {
    this.#earlyKills.set(flag.key, Math.max(revision, this.#earlyKills.get(flag.key) ?? 0));
    this.flags.set(flag.key, flag);
  }

  /** Checks the remaining flags, including those of changes that are applied between the steps. */
  *check(): Steps {
    for (let layer; (layer = this.#layers[0]);) {
      for (const key of layer.records.keys()) {
        this.#checkFlag(key);
        yield;
      }
      if (this.#layers[0] === layer) this.#layers.shift(); // another call may have finished it
    }
  }

  /** Returns the flags that browsers and apps may evaluate. */
  clientVisibleFlags(): Flag[] {
    return this.#select(CLIENT_VISIBLE);
  }

  /** Returns the splits of all experiments. */
  experimentSplits(): Splitter[] {
    return this.#select(IN_EXPERIMENT).flatMap((flag) => flag.splits(EXPERIMENT));
  }

  /** Returns the names and the JSON of a checked copy at its revision. Changes after this call do not affect the result. */
  records(): Steps<{ names: string[]; records: string[] }> {
    const [names, records] = [[...this.#records.keys()], [...this.#records.values()]];
    const segments = Array.from(this.segments.values(), (segment) => [SEGMENT + segment.key, segment.encode()] as const);
    return (function* () {
      for (const [name, encoding] of segments) {
        names.push(name);
        records.push(yield* encoding);
      }
      return { names, records };
    })();
  }

  /** Returns the names whose definitions may differ from `before`, or all names if the epoch changed. Names may repeat. */
  *changedSince(before: Copy): Steps<string[]> {
    const changed: string[] = [];
    const all = this.epoch !== before.epoch;
    for (const key of new Set([...this.segments.keys(), ...before.segments.keys()])) {
      const [now, then] = [this.segments.get(key), before.segments.get(key)];
      if (all || !now || !then || (yield* now.encode()) !== (yield* then.encode())) changed.push(SEGMENT + key);
    }
    let count = 0;
    // `check` may move a flag from a layer to the records between the steps, so the records come last.
    for (const keys of [this, before].flatMap((copy) => [...copy.#layers.map((layer) => layer.records), copy.#records])) {
      for (const key of keys.keys()) {
        if (all || this.#newestRecord(key) !== before.#newestRecord(key)) changed.push(key);
        if (++count % 1000 === 0) yield;
      }
    }
    return changed;
  }

  /**
   * Returns the sorted keys of the flags among `changed` whose kills end if this copy replaces `before`. A kill of a flag without an off
   * variant arrives as a disable, so disables count too, unless the flag is gone.
   */
  *droppedKills(before: Copy, changed: string[]): Steps<string[]> {
    const dropped = new Set<string>();
    let count = 0;
    for (const key of changed) {
      const record = before.#newestRecord(key);
      if (record !== undefined && record !== this.#newestRecord(key) && mayBeSwitchedOff(record)) {
        const [old, now] = [before.flag(key), this.flag(key)];
        if (now ? isSwitchedOff(old) && !isSwitchedOff(now) : old?.constant?.label === "kill") dropped.add(key);
        yield;
      } else if (++count % 1000 === 0) yield;
    }
    return [...dropped].sort();
  }

  /** Returns the JSON that is served for a flag if it turns out to be readable. */
  #newestRecord(key: string): string | undefined {
    if (this.#earlyKills.has(key)) return this.flags.get(key)?.record;
    for (let i = this.#layers.length - 1; i >= 0; i--) {
      const { records, fallback } = this.#layers[i]!;
      const record = records.get(key);
      if (record === null || typeof record === "string") return record ?? undefined;
      if (record && fallback) return fallback.#newestRecord(key);
    }
    return this.#records.get(key);
  }

  /** Returns whether the served definition changed. */
  #applySegment(name: string, segment: Segment | Error | null, fallback: Copy | undefined): boolean {
    this.unreadable.delete(name);
    if (segment === null) return this.remove(name);
    if (segment instanceof Error) {
      this.unreadable.set(name, segment.message);
      const known = fallback?.segments.get(name.slice(SEGMENT.length));
      if (known) this.store(name, known); // it is not edited while it is unreadable here, so both copies can have it
      return false;
    }
    if (this.segments.get(segment.key)?.hasRecord(segment.record)) return false;
    this.store(name, segment);
    return true;
  }

  #load(key: string): Flag | undefined {
    let flag = this.#checkFlag(key);
    const record = this.#records.get(key);
    if (record !== undefined) this.flags.set(key, (flag ??= new Flag(record)));
    return flag;
  }

  /** Applies a flag's versions from the layers. Returns the result if that compiled it. */
  #checkFlag(key: string, layers = this.#layers): Flag | undefined {
    let flag: Flag | undefined;
    let found = false;
    for (const { records, fallback } of layers) {
      const record = records.get(key);
      if (record === undefined) continue;
      found = records.delete(key);
      this.unreadable.delete(key);
      try {
        if (record instanceof Error) throw record;
        flag = record === null ? undefined : (compile(key, record) as Flag);
      } catch (error) {
        this.unreadable.set(key, messageOf(error));
        const known = this.#records.get(key);
        flag = known === undefined ? fallback?.flag(key) : new Flag(known);
      }
      if (flag) this.#records.set(key, flag.record);
      else this.#records.delete(key);
    }
    if (!found) return undefined;
    this.link(key, flag?.references ?? []);
    if (this.#earlyKills.has(key)) return flag;
    if (flag && (flag.record.length > STEP_SIZE || SELECTIONS.some(({ matches }) => matches(flag)))) this.flags.set(key, flag);
    else this.flags.delete(key);
    return flag;
  }

  #select(selection: Selection): Flag[] {
    for (const { records, replaced, fallback, searched } of this.#layers) {
      if (searched.has(selection)) continue;
      searched.add(selection);
      records.forEach((record, key) => typeof record === "string" && record.includes(selection.hint) && this.flag(key));
      // These are still served if their new definitions cannot be read.
      for (const { key } of fallback ? fallback.#select(selection) : replaced.filter(selection.matches)) this.flag(key);
    }
    return [...this.flags.values()].filter(selection.matches);
  }
}
