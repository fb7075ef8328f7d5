// Attributes requests to the variants that their evaluations got; see sdk/spec/requests.md.
import { AsyncLocalStorage } from "node:async_hooks";
import type { RequestCounts } from "./api/hoist/v1/sync_pb.js";
import { COUNTED, type CountedLabel } from "./copy.js";
import { bucketing } from "./evaluator/bucket.js";
import type { Context } from "./evaluator/context.js";
import type { Flag } from "./evaluator/flag.js";
import type { Result } from "./evaluator/result.js";
import { HANGING_MS, isCompared, RequestTotals, type Assignment, type Outcome } from "./request-counts.js";
import { SLOW_MS, type RequestLog, type Target } from "./request-log.js";
import type { StatusReporter } from "./status.js";

const GROUPS = 16;
const groupPosition = bucketing(undefined, "requests");

/** One HTTP request or job. */
export class CountedRequest {
  /** The status of the response, once it has one. */
  status: number | undefined;
  /** For a job, the HTTP request that it runs in. */
  outer: CountedRequest | undefined;
  readonly #startedAt = performance.now();
  readonly #assignments: Assignment[] = [];
  #durationMs: number | undefined;
  #failed = false;
  #abandoned = false;
  #counted = false;

  /** `key` and `describe` are cleared at the end, because timers and connections keep the context of a request. */
  constructor(
    private readonly counter: RequestCounter,
    /** The response or stream, by which a second pass finds an HTTP request. */
    public key: object | undefined,
    /** Undefined for a job. */
    public describe: (() => Target) | undefined,
  ) {}

  /** Records an evaluation. Returns false if it is outside the request; a handler that continues after its caller has left is not. */
  assign(flag: Flag, label: string, variant: string, context: Context): boolean {
    const inOuter = this.outer?.assign(flag, label, variant, context) ?? false;
    if (!this.key) return inOuter || this.#abandoned;
    const known = this.#findAssignment(flag.key, label);
    if (known && (isCompared(known) || this.#counted)) return true;
    const split = flag.splits(label)[0];
    if (!split) return true;
    const position = groupPosition(split.keyOf(context));
    const hasKey = position !== undefined;
    const group = hasKey ? position >>> 28 : Math.floor(Math.random() * GROUPS);
    const assignment = { flag: flag.key, label, variant, isCandidate: variant === split.firstVariant, hasKey, group };
    if (known) Object.assign(known, assignment);
    else this.#assignments.push(assignment);
    if (this.#counted) this.#add(assignment);
    return true;
  }

  /** Stops the clock at the first call, and returns the duration. */
  stopClock(): number {
    return (this.#durationMs ??= performance.now() - this.#startedAt);
  }

  /** Records the status of the response, unless the request has ended. */
  respond(status: number): void {
    if (!this.key) return;
    this.stopClock();
    this.status = status;
    if (status >= 500 && status <= 599) this.fail();
  }

  /** Records that no response was sent. */
  abandon(): void {
    this.#abandoned = true;
    if (!this.#failed) this.status = this.#durationMs = undefined;
  }

  /** Marks the request as failed, also after it was counted. */
  fail(): void {
    if (this.#failed) return;
    this.#failed = true;
    if (this.#counted) for (const assignment of this.#assignments) this.#addOutcome(assignment, "failed");
  }

  /** Counts the request, unless it was counted while it ran. For the labels that do not compare it, it is one of the other requests. */
  end(): void {
    if (!this.key) return;
    const { counter } = this;
    counter.release(this.key);
    this.key = undefined;
    this.#count();
    const failed = this.#failed && this.status !== 503;
    for (const counted of counter.labels()) {
      const assignment = this.#findAssignment(counted.flag, counted.label);
      if (assignment && isCompared(assignment)) continue;
      counter.totals.addOther(counted, failed);
      if (failed) counter.log.logUnhealthy("other", assignment ?? counted, this);
    }
    this.describe = undefined;
  }

  /** Counts a request that has run for too long to wait for its end, and returns whether it is counted. */
  countIfOverdue(): boolean {
    if (performance.now() - this.#startedAt >= HANGING_MS) this.#count();
    return this.#counted;
  }

  #findAssignment(flag: string, label: string): Assignment | undefined {
    return this.#assignments.find((other) => other.label === label && other.flag === flag);
  }

  #count(): void {
    if (this.#counted) return;
    this.#counted = true;
    for (const assignment of this.#assignments) this.#add(assignment);
  }

  #add(assignment: Assignment): void {
    const durationMs = this.stopClock();
    const hanging = durationMs >= HANGING_MS;
    this.counter.totals.addRequest(assignment, durationMs);
    const outcome = this.#classify(hanging);
    if (outcome) this.#addOutcome(assignment, outcome);
    else if (assignment.isCandidate && durationMs > SLOW_MS) this.counter.log.logUnhealthy(hanging ? "hanging" : "slow", assignment, this);
  }

  #addOutcome(assignment: Assignment, outcome: Outcome): void {
    this.counter.totals.addOutcome(assignment, outcome);
    if (assignment.isCandidate) this.counter.log.logUnhealthy(outcome, assignment, this);
  }

  #classify(hanging: boolean): Outcome | undefined {
    const { status = 200 } = this;
    if (this.#failed) return "failed";
    if (hanging) return undefined;
    if (this.#abandoned) return "abandoned";
    if (status >= 400 && status <= 499) return "4xx";
    return status >= 300 && status <= 399 && status !== 304 ? "redirect" : undefined;
  }
}

/** Counts the requests of one client. */
export class RequestCounter {
  readonly current = new AsyncLocalStorage<CountedRequest>();
  readonly totals: RequestTotals;
  /** The running requests that are not counted yet, by key. A request that never ends stays here only until it is overdue. */
  readonly #uncounted = new Map<object, CountedRequest>();
  #running = 0;
  /** The running requests that began while no flag had a counted label, and the start of the last. They have no context. */
  #untracked = 0;
  #untrackedAt = -Infinity;
  readonly #endUntracked = () => void this.#untracked--;

  constructor(
    private readonly status: StatusReporter,
    readonly log: RequestLog,
    /** Returns the counted labels of the client's flags. */
    readonly labels: () => readonly CountedLabel[],
    readonly closing: AbortSignal,
  ) {
    this.totals = new RequestTotals(status.client.application);
  }

  /** Reports that the application counts requests. */
  announce(): void {
    this.status.announceRequests();
  }

  /** Is called at the start of every HTTP request, and returns whether to count it. The response must not have ended. */
  admitHttp<R>(response: R, onEnd: (response: R, listener: () => void) => void): boolean {
    if (this.#admit()) return true;
    onEnd(response, this.#endUntracked);
    return false;
  }

  /** Starts the clock of a request. The caller runs its work in `current`, and ends it. */
  begin(key: object, describe?: () => Target): CountedRequest {
    const request = new CountedRequest(this, key, describe);
    this.#uncounted.set(key, request);
    this.#running++;
    return request;
  }

  /** Returns the running request with this key. */
  find(key: object): CountedRequest | undefined {
    const request = this.current.getStore();
    return request?.key === key ? request : this.#uncounted.get(key);
  }

  /** Forgets a request that has ended. */
  release(key: object): void {
    this.#uncounted.delete(key);
    this.#running--;
  }

  /** Attributes an evaluation to the current request, if its label is counted. */
  assign(flag: Flag, { label, variant }: Result, context: Context): void {
    if (!variant || !label?.endsWith(COUNTED)) return;
    this.log.evaluatedFlags.add(flag.key);
    if (!this.status.countsRequests || this.current.getStore()?.assign(flag, label, variant, context)) return;
    const mayBeUntracked = this.#untracked > 0 && performance.now() - this.#untrackedAt < HANGING_MS;
    if (!mayBeUntracked && this.#isActive()) this.log.logOutsideRequest(flag.key);
  }

  /** Marks the status as idle if the application counts requests and none is running, and returns whether it did. */
  markIdle(): boolean {
    return (this.status.idle = this.status.countsRequests && this.#running + this.#untracked === 0);
  }

  /** Runs a job as a request of its own. */
  runJob<T>(job: () => T): T {
    this.announce();
    if (!this.#admit()) return observeJob(job, this.#endUntracked);
    const outer = this.current.getStore();
    const request = this.begin({});
    request.outer = outer?.describe ? outer : outer?.outer;
    return this.current.run(request, observeJob<T>, job, (failed) => {
      if (failed) request.fail();
      request.end();
    });
  }

  /** Removes the counts, and returns them in parts that each fit into a report. */
  take(): RequestCounts[][] {
    for (const [key, request] of this.#uncounted) if (request.countIfOverdue()) this.#uncounted.delete(key);
    if (this.status.countsRequests) this.log.retain(this.labels());
    // Before Node 24, an enabled storage slows down every promise of the process. The next `run` enables it again.
    if (this.status.countsRequests && !this.#isActive()) this.current.disable();
    return this.totals.take();
  }

  /** Returns whether to count a request that begins. If not, the caller calls `#endUntracked` at its end. */
  #admit(): boolean {
    this.status.clearIdle();
    if (this.#isActive()) return true;
    this.#untracked++;
    this.#untrackedAt = performance.now();
    return false;
  }

  #isActive(): boolean {
    return this.labels().length > 0 && !this.closing.aborted;
  }
}

/** Runs a job, and calls `onEnd` when it returns, throws or settles. */
function observeJob<T>(job: () => T, onEnd: (failed: boolean) => void): T {
  const succeed = <V>(value: V) => {
    onEnd(false);
    return value;
  };
  const fail = (error: unknown) => {
    onEnd(true);
    throw error;
  };
  try {
    const result = job();
    // Returning the job's own promise would hide an unhandled rejection, because that promise has a handler now.
    return isThenable(result) ? (result.then(succeed, fail) as T) : succeed(result);
  } catch (error) {
    return fail(error);
  }
}

function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as Partial<PromiseLike<unknown>> | null | undefined)?.then === "function";
}
