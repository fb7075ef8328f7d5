// Opens a client's second stream. See "Opening the second stream" in sdk/spec/stream.md.
import type { GoAway, Progress } from "./api/hoist/v1/sync_pb.js";
import { backoff } from "./backoff.js";
import { leadMs } from "./lateness.js";
import type { Server } from "./server.js";
import type { Subscription } from "./subscription.js";
import { LONGEST_TIMER_MS } from "./timing.js";

/** After this many misses, a client concludes that its addresses lead to only one server. */
const MAX_MISSES = 8;

/** What a seeker needs of the follower. */
export interface SeekerHost {
  readonly starting: boolean;
  /** Whether the client has made an attempt for a second stream. */
  readonly hasSoughtSecond: boolean;
  serverAfter(server: Server): Server;
  /** Starts an attempt for a second stream, or else for a single one with frequent marks. */
  subscribeBeside(server: Server, isSecond: boolean): Subscription;
}

/** Makes one attempt at a time. Its timer does not keep the process alive. */
export class Seeker {
  /** The stream that wants a second one. */
  #first: Subscription | undefined;
  #timer: NodeJS.Timeout | undefined;
  #attempt: Subscription | undefined;
  /** From a go-away; it replaces the next delay. */
  #withinMs: bigint | undefined;
  /** In a row. */
  #failures = 0;
  #misses = 0;

  /** `onFound` gets a second stream, or the stream that replaces all others when the client gives up. */
  constructor(
    private readonly host: SeekerHost,
    private lastServer: Server,
    private readonly onFound: (stream: Subscription) => void,
  ) {}

  /** Plans an attempt for a timely first stream that lacks a timely second one. Without such a stream, it ends the attempts. */
  update(first: Subscription | undefined): void {
    if (!first || !this.#canHaveSecond(first)) return this.cancel();
    if (first === this.#first) return;
    this.#first = first;
    this.#plan(first);
  }

  /** Notes that a stream has ended or is late. */
  recordLoss(server: Server, goAway: GoAway | undefined): void {
    this.cancel();
    this.lastServer = server;
    this.#withinMs = goAway?.secondWithinMs;
  }

  /** Forgets the earlier attempts, because a search has found a stream at this server. */
  restart(server: Server): void {
    this.recordLoss(server, undefined);
    this.#failures = this.#misses = 0;
  }

  cancel(): void {
    clearTimeout(this.#timer);
    this.#attempt?.close();
    this.#first = this.#attempt = this.#withinMs = undefined;
  }

  #canHaveSecond(first: Subscription): boolean {
    const hasGivenUp = this.#misses >= MAX_MISSES && !first.rareMarks;
    return !this.host.starting && !first.poll && Boolean(first.lateness.mark?.upstream) && !hasGivenUp;
  }

  #plan(first: Subscription): void {
    const withinMs = this.host.hasSoughtSecond ? (this.#withinMs ?? first.lateness.mark!.secondWithinMs) : 0n;
    const pauseMs = Math.random() * Number(withinMs) + (this.#failures > 0 ? backoff(this.#failures - 1, Infinity) : 0);
    this.#withinMs = undefined;
    this.#timer = setTimeout(() => void this.#try(first), Math.min(pauseMs, LONGEST_TIMER_MS)).unref();
  }

  async #try(first: Subscription): Promise<void> {
    this.lastServer = this.host.serverAfter(this.lastServer);
    if (this.lastServer === first.server) this.lastServer = this.host.serverAfter(this.lastServer);
    const attempt = (this.#attempt = this.host.subscribeBeside(this.lastServer, this.#misses < MAX_MISSES));
    const mark = await readFirstMark(attempt);
    if (attempt !== this.#attempt) return; // it was cancelled
    this.#first = this.#attempt = undefined;
    if (this.#accept(attempt, mark, first.lateness.mark!)) return this.onFound(attempt);
    attempt.close();
    this.update(first);
  }

  /** Counts the result of an attempt, and returns whether to serve it. */
  #accept(attempt: Subscription, mark: Progress | undefined, first: Progress): boolean {
    if (!mark || leadMs(mark) <= 0 || mark.epoch !== first.epoch) {
      this.#failures++;
      return false;
    }
    this.#failures = 0;
    if (!attempt.isSecond) return true;
    const isMiss = mark.upstream === 0 || mark.upstream === first.upstream;
    this.#misses = isMiss ? this.#misses + 1 : 0;
    return !isMiss;
  }
}

/** Returns undefined if the attempt ends first, or has a reset. The client has a timely stream, so that is no reason for a warning. */
async function readFirstMark(attempt: Subscription): Promise<Progress | undefined> {
  for (;;) {
    const frame = await attempt.readAhead().catch(() => undefined);
    if (!frame || frame.case === "reset") return undefined;
    if (frame.case === "progress") return frame.value;
  }
}
