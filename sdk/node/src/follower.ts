import type { FollowResponse, Progress } from "./api/hoist/v1/sync_pb.js";
import { backoff, LONGEST_PAUSE_MS, resumeBackoff } from "./backoff.js";
import { SCHEMA_VERSION } from "./evaluator/definition.js";
import { messageOf } from "./evaluator/result.js";
import type { Steps } from "./evaluator/steps.js";
import type { Events } from "./events.js";
import { LateAttempts, leadMs, MIN_ROUND_SIZE } from "./lateness.js";
import { Pair, type End, type PairHost } from "./pair.js";
import { DEFAULT_STALE_AFTER_MS, type Replica } from "./replica.js";
import { Search, type Plan } from "./search.js";
import { connectionRefused, ServerError, type Server } from "./server.js";
import { Backlog } from "./slices.js";
import type { StatusReporter } from "./status.js";
import { FIRST_FRAME_MS, Silence, SILENCE_MS, Subscription } from "./subscription.js";
import { deferred, pause, settlesWithin } from "./timing.js";

/** Servers end a poll after a second. If its first progress mark arrives this long before the end, nothing buffers the response. */
const UNBUFFERED_LEAD_MS = 500;
/** How many frames are read ahead of a large change, in search of kills. */
const MAX_BACKLOG = 512;
/** Ends a stream because `waitCurrent` needs a new one. */
const SUPERSEDED = new Error("the stream was superseded");

/** Opens streams, and passes their frames to the replica. */
export class Follower implements PairHost {
  /** The current or most recent server. */
  server: Server;
  /** The number of failed streams since a frame was served. */
  #failures = 0;
  /** Whether the last failure came before any frame, and was not a rejection. */
  #isUnreachable = false;
  /** The frames of all streams, in the order of their arrival. */
  readonly #backlog = new Backlog();
  hasSoughtSecond = false;
  /** The delay that the last failure has asked for with Retry-After. */
  #throttledMs = 0;
  /** For each address that has failed during the start, whether it refused the connection. */
  readonly #connectionRefusedBy = new Map<Server, boolean>();
  readonly #lateAttempts = new LateAttempts();
  starting = true;
  /** Whether the next request is a poll: a stream that the server ends after a second, which makes a buffering proxy deliver it. */
  #polling = false;
  /** Consecutive polls that arrived all at once. */
  #bufferedPolls = 0;
  /** Whether a timeout was attributed to a frozen process since the last progress mark. The next one counts, so failover still works. */
  #thawed = false;
  readonly #first = { synced: deferred(), failed: deferred(), connectionRefused: deferred() };
  /** Resolves when the replica has the flags of the most current server that the client can find. */
  readonly synced = this.#first.synced.promise;
  /** Resolves if every address fails before that. */
  readonly failed = this.#first.failed.promise;
  /** Resolves if every address refuses the connection before that. */
  readonly connectionRefused = this.#first.connectionRefused.promise;
  /** The number of `waitCurrent` calls so far. */
  #requests = 0;
  /** The pending calls of `waitCurrent`, each with its number. */
  readonly #waiting = new Map<() => void, number>();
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
    this.server = servers[0]!;
  }

  /** All servers, starting with the current or most recent one. */
  get failoverOrder(): Server[] {
    return this.servers.map((_, i) => this.serverAfter(this.server, i));
  }

  /** Keeps a stream open until the signal aborts. It never rejects. */
  async run(closed: AbortSignal): Promise<void> {
    let first = this.server;
    while (!closed.aborted) {
      const found = await this.#connect(first, closed);
      if (!found) break;
      const [stream, end] = await this.#servePair(found, closed);
      if (closed.aborted) break;
      this.#markSynced();
      first = stream.server;
      if ("error" in end && (end.error === SUPERSEDED || !this.#recordFailure(stream, end.error))) continue;
      const stay = "goAway" in end && stream.poll && !stream.lateness.oldMark; // a poll ends without a reason to leave its server
      if (!stay) first = this.serverAfter(first);
      const pauseMs = "goAway" in end ? Math.random() * Math.min(LONGEST_PAUSE_MS, Number(end.goAway?.retryWithinMs ?? 0)) : undefined;
      await this.#pause(pauseMs ?? this.#failurePauseMs(), closed);
    }
    for (const resolve of this.#waiting.keys()) resolve();
  }

  /** Whether every address has refused the connection. */
  get allRefused(): boolean {
    return this.servers.every((server) => this.#connectionRefusedBy.get(server));
  }

  /** Opens a new stream, and returns whether it showed the replica to be current before the timeout and the signal. */
  async waitCurrent(timeoutMs: number, closed: AbortSignal): Promise<boolean> {
    if (closed.aborted) return false;
    const { promise, resolve } = deferred();
    this.#waiting.set(resolve, ++this.#requests);
    this.#interrupt?.();
    await settlesWithin(timeoutMs, promise);
    return !this.#waiting.delete(resolve);
  }

  serverAfter(server: Server, steps = 1): Server {
    return this.servers[(this.servers.indexOf(server) + steps) % this.servers.length]!;
  }

  /** Returns the first server from `first` on that has no attempt. A second one would slow down a server that is busy with other clients. */
  #freeServer(first: Server, pending: Subscription[]): Server | undefined {
    return this.servers.map((_, i) => this.serverAfter(first, i)).find((server) => pending.every((attempt) => attempt.server !== server));
  }

  #isMoving(): boolean {
    return !this.starting && this.servers.length > 1;
  }

  async #pause(ms: number, closed: AbortSignal): Promise<void> {
    const pausing = new AbortController();
    const end = (this.#interrupt = () => pausing.abort());
    closed.addEventListener("abort", end);
    await pause(ms, pausing.signal);
    closed.removeEventListener("abort", end);
  }

  subscribeBeside(server: Server, isSecond: boolean): Subscription {
    this.hasSoughtSecond = true;
    return this.#subscribe(server, false, isSecond ? { second: true } : { rareMarks: false });
  }

  #subscribe(server: Server, poll: boolean, overrides: { second?: boolean; rareMarks?: boolean } = {}): Subscription {
    const rareMarks = !poll && this.replica.staleAfterMs >= DEFAULT_STALE_AFTER_MS;
    const reporting = this.status && { reportsUse: true, client: this.status.client };
    const request = {
      ...this.replica.resumePosition(),
      ...reporting,
      form: SCHEMA_VERSION,
      memberEdits: true,
      poll,
      rareMarks,
      ...overrides,
    };
    const afterFailure = this.#failures > 0;
    if (!poll || afterFailure) server.closeIdleConnections(); // a load balancer can choose another server only for a new connection
    return new Subscription(server, request, this.#requests, poll && afterFailure ? SILENCE_MS : FIRST_FRAME_MS);
  }

  /** Returns the first stream that delivers a frame, or undefined if the signal aborts. */
  #connect(first: Server, closed: AbortSignal): Promise<Subscription | undefined> {
    let next = first;
    const plan: Plan = {
      pauseMs: (opened) => (opened < this.servers.length ? 0 : this.#failurePauseMs()),
      isMoving: () => this.#isMoving(),
      mayHedge: () => true,
      open: (pending) => {
        const server = this.#freeServer(next, pending);
        if (!server) return undefined;
        this.server = server;
        next = this.serverAfter(server);
        return this.#subscribe(server, this.#polling);
      },
      wins: (attempt) => attempt.readAhead().then(() => true),
      lost: (attempt, error) => void this.#recordFailure(attempt, error),
    };
    return new Promise((resolve) => {
      const cancel = () => search.cancel();
      const search = new Search(plan, (winner) => {
        closed.removeEventListener("abort", cancel);
        this.#interrupt = undefined;
        resolve(winner);
      });
      closed.addEventListener("abort", cancel);
      this.#interrupt = () => search.hurry();
    });
  }

  /** Returns the plan of a search for a stream whose first mark is better than those of a late stream. */
  planToReplace(late: Subscription): Plan {
    let last = late.server;
    const tried = new Set<Server>();
    return {
      pauseMs: () => this.#lateAttempts.pauseMs(this.servers.length, this.starting),
      isMoving: () => this.#isMoving(),
      // While its server responds, a slow attempt points to an overload, which more attempts would worsen.
      mayHedge: () => late.lateness.silent,
      open: (pending) => {
        if (pending.some((attempt) => attempt.hasUnread)) return undefined; // it is receiving a snapshot or a large change
        // The only address may be a load balancer, which chooses a server for each connection.
        const inRound = this.servers.length === 1 && pending.length < MIN_ROUND_SIZE;
        const server = inRound ? last : this.#freeServer(this.serverAfter(last), pending);
        if (!server) return undefined;
        this.#lateAttempts.recordAttempt();
        return this.#subscribe((last = server), false);
      },
      wins: async (attempt) => {
        for (;;) {
          const frame = await attempt.readAhead();
          if (frame.case !== "progress") continue;
          if (late.lateness.yieldsTo(frame.value)) return true;
          this.#lateAttempts.recordMark(frame.value);
          return false;
        }
      },
      lost: ({ server }) => {
        if (tried.add(server).size === this.servers.length) this.#markSynced();
      },
    };
  }

  /** Serves a stream, and those that join or replace it. Returns the last one, and how it has ended. */
  #servePair(stream: Subscription, closed: AbortSignal): Promise<[Subscription, End]> {
    return new Promise((resolve) => {
      const stop = () => pair.abort();
      const pair = new Pair(this, stream, (last, end) => {
        closed.removeEventListener("abort", stop);
        resolve([last, end]);
      });
      closed.addEventListener("abort", stop);
      if (closed.aborted) stop();
    });
  }

  reportTo(first: Subscription): void {
    this.server = first.server;
    if (!first.settled) this.#interrupt = undefined;
    this.status?.begin();
  }

  async serve(stream: Subscription, pair: Pair): Promise<End> {
    const backlog = this.#backlog;
    const candidate = this.replica.begin(() => stream === pair.first);
    const outcome: { failure?: End } = {};
    let end: End;
    try {
      for (;;) {
        const { frame, sentAt } = await stream.next();
        stream.throwIfAborted(); // its successor may change the history
        if (frame.case === "goAway") {
          if (stream.poll) this.#finishPoll(stream.firstMarkAt);
          end = { goAway: stream.poll && !this.#polling ? undefined : frame.value }; // its delay paces polls, and a kill must not wait
          break;
        }
        if (candidate.isFirst()) this.status?.negotiate(frame);
        backlog.add(this.#handle(frame, this.replica.take(candidate, frame, sentAt), stream, pair, outcome));
        // A diff takes effect with its last part. Reading up to that part first reaches a kill behind it sooner.
        if (frame.case !== "difference" || !frame.value.more || backlog.size > MAX_BACKLOG) backlog.run();
        if (backlog.size > 0) this.replica.overtake(candidate);
        if (backlog.size > MAX_BACKLOG) await backlog.done;
      }
    } catch (error) {
      end = { error };
    }
    stream.close();
    backlog.run();
    await backlog.done; // the next stream resumes after the frames that have arrived
    return outcome.failure ?? end;
  }

  /** Runs the replica's steps for a frame, and reports the result. An error ends the stream, whose later frames are then skipped. */
  *#handle(frame: FollowResponse["frame"], steps: Steps<boolean>, stream: Subscription, pair: Pair, outcome: { failure?: End }): Steps {
    if (outcome.failure) return;
    try {
      const served = yield* steps;
      if (served) this.#failures = 0;
      if (stream === pair.first) this.status?.observe(frame, served);
      if (frame.case !== "progress") return;
      if (served && stream === pair.first) this.#confirm(pair, frame.value);
      stream.settled = true;
      pair.update();
    } catch (error) {
      outcome.failure = { error };
      stream.abort(error);
    }
  }

  /** Handles a progress mark of the first stream that was served. */
  #confirm(pair: Pair, mark: Progress): void {
    this.#lateAttempts.recordMark(mark);
    if (leadMs(mark) > 0) this.#markSynced();
    this.#thawed = false;
    const supersede = (this.#interrupt = () => pair.abort(SUPERSEDED));
    for (const [resolve, request] of this.#waiting) {
      if (request > pair.first.covered) supersede();
      else if (!this.replica.stale && this.#waiting.delete(resolve)) resolve();
    }
  }

  /**
   * Lets the start complete, if a mark was served. An old mark alone does not do that, because a short-lived process would miss the kills
   * that another server has. It takes the end of its stream, or a search that has tried every address.
   */
  #markSynced(): void {
    if (!this.replica.synced) return;
    this.starting = false;
    this.#first.synced.resolve();
  }

  /** Decides after a completed poll whether to return to streaming. One buffered poll may be due to a pause of this process. */
  #finishPoll(firstMarkAt = Infinity): void {
    this.#polling = performance.now() - firstMarkAt < UNBUFFERED_LEAD_MS;
    this.#bufferedPolls = this.#polling ? this.#bufferedPolls + 1 : 0;
    if (this.#bufferedPolls === 2) this.events.log("a proxy buffers the flag stream; polling every second instead");
  }

  /** Handles the failure of a stream while no other stream is served. Returns false if it is due to a frozen process, and is ignored. */
  #recordFailure({ server, lateness }: Subscription, cause: unknown): boolean {
    if (cause instanceof Silence && cause.frozen && !this.#thawed) {
      this.#thawed = true;
      return false;
    }
    this.#polling ||= cause instanceof Silence && cause.beforeFirstMark;
    const error = new Error(`subscription to ${server.address} failed: ${describe(cause)}`, { cause });
    const rejection = cause instanceof ServerError && cause.permanent ? cause.code : undefined;
    this.replica.lose(error, rejection ?? "outage");
    this.#isUnreachable = !lateness.hasFrame && rejection === undefined;
    this.#failures++;
    // One throttled address must not delay the failover to the others.
    this.#throttledMs = cause instanceof ServerError && this.#failures >= this.servers.length ? cause.retryAfterMs : 0;
    if (!this.replica.synced) {
      if (this.#connectionRefusedBy.set(server, connectionRefused(cause)).size === this.servers.length) this.#first.failed.resolve();
      if (this.allRefused) this.#first.connectionRefused.resolve();
    }
    return true;
  }

  /** Returns the backoff of a client without a stream. It grows once every address could have failed. */
  #failurePauseMs(): number {
    const throttledMs = this.#failures > 0 ? Math.min(LONGEST_PAUSE_MS, this.#throttledMs) : 0;
    const failures = Math.max(0, this.#failures - this.servers.length);
    const resumes = this.#isUnreachable && this.replica.copy.epoch !== "";
    return throttledMs + (resumes ? resumeBackoff(failures, this.servers.length) : backoff(failures, this.replica.outageMs));
  }
}

/** Describes why a stream failed, and adds the remedy where Node's message has none. */
function describe(cause: unknown): string {
  return messageOf(cause)
    .replace(/^aborted$/, "the connection was lost")
    .replace(/^write EPROTO.*wrong version number.*/s, "the server does not use TLS; check the port, or write http://")
    .replace(/^(unable to (verify|get)|self.signed)[^;]*/, "$&; pass its CA in the option agent: new https.Agent({ ca })");
}
