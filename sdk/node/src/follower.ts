import { SyncService, type FollowResponse } from "./api/hoist/v1/sync_pb.js";
import { SCHEMA_VERSION } from "./evaluator/definition.js";
import { messageOf } from "./evaluator/result.js";
import type { Steps } from "./evaluator/steps.js";
import type { Events } from "./events.js";
import type { Replica } from "./replica.js";
import { connectionRefused, ServerError, type Server } from "./server.js";
import { Backlog } from "./slices.js";
import type { StatusReporter } from "./status.js";
import { deferred, pause, settlesWithin, startWatchdog } from "./timing.js";

/** A connection without a frame for this long is dead. A half-open connection could otherwise last for hours. */
const SILENCE_MS = 15_000;
/** The timeout until the first progress mark, so that a dead host or a buffering proxy cannot exhaust the startup. */
const FIRST_FRAME_MS = 5000;
/** Servers end a poll after a second. If its first progress mark arrives this long before the end, nothing buffers the response. */
const UNBUFFERED_LEAD_MS = 500;
const FIRST_PAUSE_MS = 500;
const LONGEST_PAUSE_MS = 30_000;
/** Most outages are short, and a client misses kills while it waits. The lower limit applies for the first EARLY_OUTAGE_MS. */
const LONGEST_EARLY_PAUSE_MS = 5000;
const EARLY_OUTAGE_MS = 60_000;
/** The longest random delay before leaving an unconfirmed stream, so that the clients of a server do not reconnect together. */
const UNCONFIRMED_JITTER_MS = 7000;
/** How many frames are read ahead of a large change, in search of kills. */
const MAX_BACKLOG = 512;
/** Ends a stream because `waitCurrent` or a thawed process needs a new one. */
const SUPERSEDED = new Error("the stream was superseded");

/** Returns an exponential backoff with full jitter, so that clients that lost the same server do not reconnect together. */
export function backoff(failures: number, outageMs: number): number {
  const limit = outageMs < EARLY_OUTAGE_MS ? LONGEST_EARLY_PAUSE_MS : LONGEST_PAUSE_MS;
  return Math.random() * Math.min(limit, FIRST_PAUSE_MS * 2 ** failures);
}

/** Keeps one stream open, fails over between servers, and passes frames to the replica. */
export class Follower {
  #turn: number;
  #failures = 0;
  #econnrefusedCount = 0;
  /** Whether the next request is a poll: a stream that the server ends after a second, which makes a buffering proxy deliver it. */
  #polling = false;
  /** Consecutive polls that arrived all at once. */
  #bufferedPolls = 0;
  /** Whether a timeout was attributed to a frozen process since the last progress mark. The next one counts, so failover still works. */
  #thawed = false;
  readonly #first = { synced: deferred(), failed: deferred(), connectionRefused: deferred() };
  /** Resolves at the first progress mark. */
  readonly synced = this.#first.synced.promise;
  /** Resolves if every address fails before that. */
  readonly failed = this.#first.failed.promise;
  /** Resolves if every address refuses the connection before that. */
  readonly connectionRefused = this.#first.connectionRefused.promise;
  /** Calls of `waitCurrent` that are pending, each with whether it preceded the open stream. */
  readonly #waiting = new Map<() => void, boolean>();
  /**
   * Interrupts the backoff, or a stream that has delivered a progress mark. Other streams continue, so frequent calls cannot starve them.
   */
  #interrupt: (() => void) | undefined;

  constructor(
    private readonly servers: Server[],
    private readonly replica: Replica,
    private readonly events: Events,
    /** Undefined if reporting is turned off. */
    private readonly status: StatusReporter | undefined,
  ) {
    this.#turn = Math.floor(Math.random() * servers.length); // spreads clients over the cluster
  }

  /** The current or most recent server. */
  get server(): Server {
    return this.servers[this.#turn % this.servers.length]!;
  }

  /** All servers, starting with the current or most recent one. */
  get failoverOrder(): Server[] {
    return this.servers.map((_, i) => this.servers[(this.#turn + i) % this.servers.length]!);
  }

  /** Keeps a stream open until the signal aborts. It never rejects. */
  async run(closed: AbortSignal): Promise<void> {
    while (!closed.aborted) {
      const polled = this.#polling;
      const wait = await this.#follow(closed).catch((error: unknown) =>
        closed.aborted || error === SUPERSEDED ? undefined : this.#lost(error),
      );
      if (wait === undefined) continue;
      const pausing = new AbortController();
      const end = (this.#interrupt = () => pausing.abort());
      closed.addEventListener("abort", end);
      if (!closed.aborted) await pause(wait, pausing.signal);
      closed.removeEventListener("abort", end);
      const stay = polled && this.#failures === 0 && this.replica.ageMs <= SILENCE_MS; // a poll ends without a reason to leave its server
      if (!closed.aborted && !stay) this.#turn++;
    }
    for (const resolve of this.#waiting.keys()) resolve();
  }

  /** Whether every address has refused the connection. */
  get allRefused(): boolean {
    return this.#econnrefusedCount >= this.servers.length;
  }

  /** Opens a new stream, and returns whether it showed the replica to be current before the timeout and the signal. */
  async waitCurrent(timeoutMs: number, closed: AbortSignal): Promise<boolean> {
    if (closed.aborted) return false;
    const { promise, resolve } = deferred();
    this.#waiting.set(resolve, false);
    this.#interrupt?.();
    await settlesWithin(timeoutMs, promise);
    return !this.#waiting.delete(resolve);
  }

  /** Handles a progress mark that was served. */
  #confirm(supersede: () => void): void {
    this.#first.synced.resolve();
    this.#thawed = false;
    this.#interrupt = supersede;
    for (const [resolve, covered] of this.#waiting) {
      if (!covered) supersede();
      else if (!this.replica.stale && this.#waiting.delete(resolve)) resolve();
    }
  }

  /** Reads one stream until the client should switch servers, and returns the delay before reconnecting. */
  async #follow(closed: AbortSignal): Promise<number> {
    const stream = new AbortController();
    const stop = () => stream.abort();
    const poll = this.#polling;
    let firstMarkAt: number | undefined;
    const giveUpAfter = (ms: number) =>
      startWatchdog(ms, (frozen) => {
        if (frozen && !this.#thawed) {
          this.#thawed = true;
          return stream.abort(SUPERSEDED);
        }
        this.#polling ||= firstMarkAt === undefined;
        const causes = firstMarkAt ? "" : "; the server is unreachable, or a proxy may be buffering the stream";
        stream.abort(new Error(`no data received for ${ms / 1000} s${causes}`));
      });
    let cancelAlarm = giveUpAfter(!poll || this.#failures < this.servers.length - 1 ? FIRST_FRAME_MS : SILENCE_MS);
    closed.addEventListener("abort", stop);
    const began = performance.now();
    const jitter = Math.random() * UNCONFIRMED_JITTER_MS;
    this.#interrupt = undefined;
    for (const resolve of this.#waiting.keys()) this.#waiting.set(resolve, true);
    const reporting = this.status && { reportsUse: true, client: this.status.client };
    const request = { ...this.replica.begin(), ...reporting, form: SCHEMA_VERSION, memberEdits: true, poll };
    this.status?.begin();
    if (!poll || this.#failures > 0) this.server.closeIdleConnections();
    const backlog = new Backlog((error) => stream.abort(error));
    try {
      for await (const { frame } of this.server.stream(SyncService.method.follow, request, stream.signal)) {
        if (frame.case === "progress") firstMarkAt ??= performance.now();
        if (frame.case === "goAway" && poll) this.#finishPoll(firstMarkAt);
        if (frame.case === "goAway") return Math.random() * Math.min(LONGEST_PAUSE_MS, Math.max(1, Number(frame.value.retryWithinMs)));
        cancelAlarm();
        this.status?.negotiate(frame);
        const steps = this.replica.take(frame, poll ? began : performance.now()); // a poll may have waited in a buffer
        backlog.add(this.#handle(frame, steps, stream));
        // A diff takes effect with its last part. Reading up to that part first reaches a kill behind it sooner.
        if (frame.case !== "difference" || !frame.value.more || backlog.size > MAX_BACKLOG) backlog.run();
        if (backlog.size > 0) this.replica.overtake();
        if (backlog.size > MAX_BACKLOG) await backlog.done;
        cancelAlarm = giveUpAfter(poll || firstMarkAt ? SILENCE_MS : FIRST_FRAME_MS);
        // The server responds but has been without a leader for a long time. Another server may be more current, also at this address.
        const cutOff = performance.now() - began > LONGEST_PAUSE_MS + jitter && this.replica.ageMs > SILENCE_MS + jitter;
        if (frame.case === "progress" && cutOff && backlog.size === 0) return backoff(0, 0);
      }
      throw new Error("the stream ended unexpectedly");
    } catch (error) {
      throw stream.signal.aborted ? stream.signal.reason : error;
    } finally {
      cancelAlarm();
      closed.removeEventListener("abort", stop);
      await backlog.done; // the next stream resumes after the frames that have arrived
    }
  }

  /** Runs the replica's steps for a frame, and reports the result. */
  *#handle(frame: FollowResponse["frame"], steps: Steps<boolean>, stream: AbortController): Steps {
    const served = yield* steps;
    this.status?.observe(frame, served);
    if (!served) return;
    this.#failures = 0;
    if (frame.case === "progress") this.#confirm(() => stream.abort(SUPERSEDED));
  }

  /** Decides after a completed poll whether to return to streaming. One buffered poll may be due to a pause of this process. */
  #finishPoll(firstMarkAt = Infinity): void {
    this.#polling = performance.now() - firstMarkAt < UNBUFFERED_LEAD_MS;
    this.#bufferedPolls = this.#polling ? this.#bufferedPolls + 1 : 0;
    if (this.#bufferedPolls === 2) this.events.log("a proxy buffers the flag stream; polling every second instead");
  }

  /** Reports an outage once, and again only for a rejection that needs an operator's attention. Returns the backoff. */
  #lost(cause: unknown): number {
    const error = new Error(`subscription to ${this.server.address} failed: ${describe(cause)}`, { cause });
    const topic = cause instanceof ServerError && cause.permanent ? cause.code : "outage";
    this.replica.lose(error, topic);
    // One throttled address must not delay the failover to the others.
    const throttledMs = cause instanceof ServerError && this.#failures >= this.servers.length - 1 ? cause.retryAfterMs : 0;
    const pauseMs = Math.min(LONGEST_PAUSE_MS, throttledMs) + backoff(this.#failures++, this.replica.outageMs);
    if (this.replica.synced || this.#failures > this.servers.length) return pauseMs;
    if (connectionRefused(cause)) this.#econnrefusedCount++;
    if (this.#failures < this.servers.length) return this.replica.starting ? 0 : pauseMs; // try every address before the cache wait ends
    this.#first.failed.resolve();
    if (this.allRefused) this.#first.connectionRefused.resolve();
    return pauseMs;
  }
}

/** Describes why a stream failed, and adds the remedy where Node's message has none. */
function describe(cause: unknown): string {
  return messageOf(cause)
    .replace(/^aborted$/, "the connection was lost")
    .replace(/^write EPROTO.*wrong version number.*/s, "the server does not use TLS; check the port, or write http://")
    .replace(/^(unable to (verify|get)|self.signed)[^;]*/, "$&; pass its CA in the option agent: new https.Agent({ ca })");
}
