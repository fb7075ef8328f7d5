import type { MessageInitShape } from "@bufbuild/protobuf";
import type { FollowRequestSchema, FollowResponse } from "./api/hoist/v1/sync_pb.js";
import { Assembly, Gap } from "./assembly.js";
import { Copy } from "./copy.js";
import type { Steps } from "./evaluator/steps.js";
import type { Events } from "./events.js";
import { KillFinder } from "./kills.js";
import { runInSlices } from "./slices.js";

export const DEFAULT_STALE_AFTER_MS = 15_000;
/** Limits the warnings about the kills that one change of history drops. */
const MAX_NAMED_KILLS = 1000;
/** An older progress mark causes a warning. A first mark of at most this age ends an outage of the start. */
const MAX_MARK_AGE_MS = 15_000;
/** While the flags are newer than this, a broken stream causes no warning. A silent stream takes longer to fail, so it does. */
const HARMLESS_AGE_MS = 10_000;

/** When a server sent a progress mark, by the monotonic clock, and how old its data was then. */
interface Mark {
  sentAt: number;
  ageMs: number;
}

/** What a replica keeps for one stream. */
export interface Candidate {
  readonly assembly: Assembly;
  readonly killFinder: KillFinder;
  /** The number of reset frames that have arrived but are not taken yet. */
  resetsAhead: number;
  /** Whether it is the first stream. The marks of the second are no reason for a warning. */
  readonly isFirst: () => boolean;
}

/** The part of a replica that the cache file stores. */
export interface Kept {
  copy: Copy;
  ageMs: number;
  /** Whether a stream can resume from the copy. It cannot if another release omitted definitions, or if the tenant is unknown. */
  complete: boolean;
}

/** A served state in which every unreadable definition is known. */
export interface Position extends Pick<Copy, "epoch" | "revision" | "changed" | "changedAt"> {
  readonly unreadable: ReadonlySet<string>;
}

const NO_POSITION: Position = { epoch: "", revision: 0, changed: 0, changedAt: 0, unreadable: new Set() };

/** Decides from stream frames which copy to serve, tracks its age, and emits events. It does no I/O. */
export class Replica implements Kept {
  copy = new Copy();
  complete = false;
  /** Why the client is disconnected; undefined while a stream delivers frames. */
  error: Error | undefined = new Error("no server has responded yet");
  /** Counts the changes of definitions. */
  version = 0;
  /** READY and STALE are withheld, although evaluations may use the cache file; see `Start`. */
  starting = false;
  /** Whether a server has delivered a progress mark. */
  synced = false;
  /** When a server last replaced the copy with that of another history. */
  resetAt = -Infinity;
  /** The newest position that may be confirmed to a server. It lags behind the copy during `checking`. */
  position = NO_POSITION;
  /** Set while the flags of a large change are checked in the background, and resolves after that. */
  checking: Promise<void> | undefined;
  /** The CHANGED events that were emitted during `checking`, when not all references were known. */
  #incompleteEvents: { changed: string[]; flags: string[] }[] = [];
  #closed = false;
  /** When the copy was last confirmed current, by the monotonic clock. */
  #knownAt = -Infinity;
  #announced: "READY" | "STALE" | undefined;
  /** Lasts from a failed stream until a server confirms the flags. `topics` are the kinds of failure that were reported. */
  #outage: { began: number; topics: Set<string> } | undefined;
  /** Whether a warning has reported a failure or old flags, and no server has confirmed the flags since. */
  #warned = false;
  #reportedUnreadable = new Set<string>();
  #staleTimer: NodeJS.Timeout | undefined;

  constructor(
    private readonly events: Events,
    readonly staleAfterMs = DEFAULT_STALE_AFTER_MS,
  ) {}

  get ageMs(): number {
    return performance.now() - this.#knownAt;
  }

  /** How long the outage has lasted, or 0 if there is none. */
  get outageMs(): number {
    return this.#outage ? performance.now() - this.#outage.began : 0;
  }

  get stale(): boolean {
    return this.ageMs > this.staleAfterMs;
  }

  /** Serves the content of a cache file. */
  restore({ copy, ageMs, complete }: Kept): void {
    this.copy = copy;
    this.complete = complete;
    this.#knownAt = performance.now() - ageMs;
    this.#check();
    this.#announceAge();
  }

  /** Clears `starting`, and emits READY or STALE. */
  completeStart(): void {
    this.starting = false;
    this.#announceAge();
  }

  /** Prepares for the frames of a new stream. They may overlap with changes that were served since its request. */
  begin(isFirst: () => boolean): Candidate {
    return { assembly: new Assembly(this.complete ? this.copy : new Copy()), killFinder: new KillFinder(), resetsAhead: 0, isFirst };
  }

  /** Returns the position to request for a new stream. */
  resumePosition(): MessageInitShape<typeof FollowRequestSchema> & { $typeName?: undefined } {
    const { epoch, revision, changed, changedAt } = this.copy;
    if (epoch === "") return {};
    return {
      epoch: this.complete ? epoch : "",
      revision: BigInt(revision),
      lastChange: { epoch, revision: BigInt(changed), changedAt: BigInt(changedAt) },
      sameToken: this.synced,
    };
  }

  /**
   * Returns the steps that handle a frame that the server sent at `sentAt`. They return whether its result is served, and throw if the
   * stream is unusable. Call it when the frame arrives, and run the steps after those of the previous frame of any stream.
   */
  take(candidate: Candidate, frame: FollowResponse["frame"], sentAt: number): Steps<boolean> {
    candidate.killFinder.observe(frame);
    if (frame.case === "reset") candidate.resetsAhead++;
    return this.#handle(candidate, frame, sentAt);
  }

  /** Serves the kills of a stream's newest frame, whose steps have not finished. */
  overtake(candidate: Candidate): void {
    if (candidate.resetsAhead > 0 || candidate.assembly.reset) return; // the revisions of two histories are not comparable
    const { copy } = this;
    const kills = candidate.killFinder.kills();
    if (!kills?.flags.length || kills.epoch !== copy.epoch || kills.revision <= copy.newestRevision) return;
    for (const flag of kills.flags) copy.killEarly(flag, kills.revision);
    this.version++;
    this.#emitChanged(
      copy,
      kills.flags.map((flag) => flag.key),
    );
  }

  *#handle(candidate: Candidate, frame: FollowResponse["frame"], sentAt: number): Steps<boolean> {
    const { assembly } = candidate;
    assembly.catchUp(this.copy);
    try {
      switch (frame.case) {
        case "reset":
          candidate.resetsAhead--;
          assembly.takeReset();
          return false;
        case "snapshot":
          return (yield* assembly.snapshot(frame.value, this.copy)) && (yield* this.#publish(candidate, []));
        case "difference": {
          const changed = yield* assembly.difference(frame.value);
          return changed !== undefined && (yield* this.#publish(candidate, changed));
        }
        case "progress":
          return yield* this.#publish(candidate, assembly.progress(frame.value), { sentAt, ageMs: Math.max(0, Number(frame.value.ageMs)) });
        default:
          return false; // ignore frame types of later releases; the known types carry all required data
      }
    } catch (error) {
      if (error instanceof Gap) this.complete = false;
      throw error;
    }
  }

  /** Marks the replica as closed. */
  close(): void {
    clearTimeout(this.#staleTimer);
    this.#closed = true;
    this.error = new Error("the client is closed");
  }

  /** Records a failed stream, and reports it unless this outage has already had a failure of the same topic. */
  lose(error: Error, topic: string): void {
    const isHarmless = !this.#outage && !this.error && this.ageMs < HARMLESS_AGE_MS; // unless the next stream fails too
    this.error = error;
    this.#outage ??= { began: performance.now(), topics: new Set() };
    const isNew = !this.#outage.topics.has(topic);
    this.#outage.topics.add(topic);
    if ((isNew && topic !== "outage") || (!this.#warned && !isHarmless)) this.#warn(error.message);
    if (isNew) this.events.emit({ kind: "ERROR", flags: [], error });
  }

  #warn(message: string): void {
    this.#warned = true;
    this.events.log(message);
  }

  /** Logs the first progress mark that shows old flags, and the recovery after a warning. */
  #logMark({ ageMs }: Mark): void {
    if (ageMs > MAX_MARK_AGE_MS) {
      if (!this.#warned) this.#warn("the upstream has lost contact with its cluster; serving the last known flags");
    } else if (this.#warned && !this.#outage) {
      this.#warned = false;
      this.events.log("the subscription has recovered, and the flags are current");
    }
  }

  /** Ends the outage if a mark confirms the flags, so that READY is emitted again. See "Outages" in sdk/spec/stream.md. */
  #recover({ sentAt, ageMs }: Mark): void {
    if (!this.#outage) return;
    const confirms = sentAt - this.#outage.began >= 2 * ageMs || (!this.synced && ageMs <= MAX_MARK_AGE_MS);
    if (!confirms) return;
    this.#outage = undefined;
    this.events.connected();
    if (this.#announced === "READY") this.#announced = undefined;
  }

  /**
   * Serves the assembled copy, unless it is older. Histories have no order: a server with another epoch, or one that sent a
   * reset, may belong to a cluster that was restored or rolled back, or may have missed that. Its next progress mark decides: the side
   * that was known to be current more recently wins.
   */
  *#publish({ assembly, isFirst }: Candidate, changed: string[], mark?: Mark): Steps<boolean> {
    const knownAt = mark && mark.sentAt - mark.ageMs;
    const [before, next] = [this.copy, assembly.copy];
    const sameHistory = next.epoch === before.epoch && !assembly.reset;
    if (sameHistory) {
      if (next.revision < before.revision) return false;
    } else if (knownAt === undefined) {
      return false;
    } else if (knownAt < this.#knownAt) {
      throw new Error(`it serves a history of the epoch ${next.epoch} and is less up to date than ${before.epoch}, which is served here`);
    }
    if (next !== before) {
      changed = before.epoch === "" ? [] : yield* next.changedSince(before);
      if (!sameHistory) {
        this.#warnOfDroppedKills(yield* next.droppedKills(before, changed));
        this.position = NO_POSITION;
      } else if (next.revision < before.newestRevision) return false; // it would undo a kill, which may have overtaken the steps above
    }
    if (assembly.reset) {
      this.events.log(`the server could not verify that revision ${before.revision} is from its history; it was replaced by a snapshot`);
      assembly.reset = false;
      this.resetAt = performance.now();
    }
    assembly.hasOwnSnapshot = false;
    if (mark && isFirst()) {
      this.#recover(mark);
      this.#logMark(mark);
    }
    this.synced ||= knownAt !== undefined;
    this.copy = next;
    this.complete = true;
    this.error = undefined;
    this.#knownAt = Math.max(this.#knownAt, knownAt ?? -Infinity);
    if (next !== before || changed.length > 0) this.version++;
    // Emit CHANGED first, so that a listener has received all missed changes by the time it gets READY.
    this.#emitChanged(before, changed);
    this.#check();
    this.#announceAge();
    return true;
  }

  /** This client may hold the only record of these kills. */
  #warnOfDroppedKills(keys: string[]): void {
    const remark = "no longer killed or disabled after a restore or recovery of the cluster";
    for (const key of keys.slice(0, MAX_NAMED_KILLS)) {
      this.events.log(`flag ${JSON.stringify(key)} is ${remark}; kill it again if necessary`);
    }
    if (keys.length > MAX_NAMED_KILLS) this.events.log(`${keys.length - MAX_NAMED_KILLS} more flags are ${remark}`);
  }

  /** `references` may be the copy before the change, because only the references of the unchanged definitions matter. */
  #emitChanged(references: Copy, changed: string[]): void {
    if (changed.length === 0 || !this.events.hasListener("CHANGED")) return;
    const flags = references.touchedBy(changed);
    if (flags.length > 0) this.events.emit({ kind: "CHANGED", flags });
    if (this.checking) this.#incompleteEvents.push({ changed, flags });
  }

  /** Advances the position, at once or after a check in the background. */
  #check(): void {
    if (this.checking) return;
    if (!this.copy.checked) return void (this.checking = runInSlices(this.#checkInSteps()));
    const { epoch, revision, changed, changedAt } = this.copy;
    this.#reportUnreadable();
    this.position = { epoch, revision, changed, changedAt, unreadable: this.#reportedUnreadable };
  }

  *#checkInSteps(): Steps {
    const missed = new Set<string>();
    while (!this.#closed && (!this.copy.checked || this.#incompleteEvents.length > 0)) {
      const { copy } = this;
      for (const steps = copy.check(); copy === this.copy && !this.#closed && !steps.next().done;) yield;
      const event = this.copy.checked ? this.#incompleteEvents.shift() : undefined;
      if (!event) continue;
      const listed = new Set(event.flags);
      for (const key of this.copy.touchedBy(event.changed)) if (!listed.has(key)) missed.add(key);
      yield;
    }
    this.checking = undefined;
    if (this.#closed) return;
    if (missed.size > 0) this.events.emit({ kind: "CHANGED", flags: [...missed].sort() });
    this.#check();
  }

  #reportUnreadable(): void {
    const { unreadable } = this.copy;
    const names = [...unreadable.keys()].filter((name) => !this.#reportedUnreadable.has(name)).sort();
    this.#reportedUnreadable = new Set(unreadable.keys());
    if (names.length === 0) return;
    const reasons = names
      .slice(0, 5)
      .map((name) => unreadable.get(name))
      .join("; ");
    const advice = "their last known state is served, or your default; upgrade this package";
    this.events.warn(`unreadable ${names.join()}`, `cannot read ${names.length} of the definitions (${reasons}): ${advice}`, {
      flags: names,
    });
  }

  #announceAge(): void {
    if (this.starting) return;
    this.#announce(this.stale ? "STALE" : "READY");
    this.#awaitStale();
  }

  /** Sets a timer for the moment when the copy becomes stale. It checks again then, because timers may fire slightly early. */
  #awaitStale(): void {
    clearTimeout(this.#staleTimer);
    if (this.stale) this.#announce("STALE");
    else this.#staleTimer = setTimeout(() => this.#awaitStale(), Math.min(this.staleAfterMs - this.ageMs + 1, 2e9)).unref();
  }

  #announce(kind: "READY" | "STALE"): void {
    if (kind !== this.#announced) this.events.emit({ kind, flags: [] });
    this.#announced = kind;
  }
}
