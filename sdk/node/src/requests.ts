// Attributes requests to the variants that their evaluations got; see sdk/spec/requests.md.
import { AsyncLocalStorage } from "node:async_hooks";
import type { RequestCounts } from "./api/hoist/v1/sync_pb.js";
import { COUNTED } from "./copy.js";
import { bucketing } from "./evaluator/bucket.js";
import type { Context } from "./evaluator/context.js";
import type { Flag } from "./evaluator/flag.js";
import type { Result } from "./evaluator/result.js";
import { HANGING_MS, RequestTotals, type Assignment } from "./request-counts.js";
import type { StatusReporter } from "./status.js";

const GROUPS = 16;
const groupPosition = bucketing(undefined, "requests");

/** One HTTP request or job. */
export class CountedRequest {
  /** The HTTP response until the request ends, by which the middleware recognizes a second pass. */
  response: object | undefined;
  readonly #startedAt = performance.now();
  readonly #assignments: Assignment[] = [];
  #durationMs: number | undefined;
  #failed = false;
  #counted = false;
  #ended = false;

  constructor(
    private readonly totals: RequestTotals,
    private readonly uncounted: Set<CountedRequest>,
  ) {}

  /** Records an evaluation, if its label is counted. Timers and connections keep the context of a request, so it may have ended. */
  assign(flag: Flag, { label, variant }: Result, context: Context): void {
    if (!variant || !label?.endsWith(COUNTED)) return;
    const known = this.#assignments.find((other) => other.label === label && other.flag === flag.key);
    if (this.#ended || known?.group !== undefined) return;
    const split = flag.splits(label)[0];
    if (!split) return;
    const position = groupPosition(split.keyOf(context));
    const group =
      position !== undefined ? position >>> 28 : variant === split.firstVariant ? Math.floor(Math.random() * GROUPS) : undefined;
    if (known) {
      if (!this.#counted) Object.assign(known, { variant, group });
      return;
    }
    const assignment = { flag: flag.key, label, variant, group };
    this.#assignments.push(assignment);
    if (this.#counted) this.#add(assignment);
    else this.uncounted.add(this);
  }

  /** Stops the clock at the first call, and returns the duration. */
  stopClock(): number {
    return (this.#durationMs ??= performance.now() - this.#startedAt);
  }

  /** Marks the request as failed, also after it was counted. */
  fail(): void {
    if (this.#counted && !this.#failed) for (const assignment of this.#assignments) this.totals.addFailure(assignment);
    this.#failed = true;
  }

  /** Counts the request, unless it was counted while it ran. */
  end(): void {
    this.#ended = true;
    this.response = undefined;
    this.#count();
  }

  /** Counts a request that has run for too long to wait for its end. */
  countIfOverdue(): void {
    if (performance.now() - this.#startedAt >= HANGING_MS) this.#count();
  }

  #count(): void {
    if (this.#counted) return;
    this.#counted = true;
    this.uncounted.delete(this);
    for (const assignment of this.#assignments) this.#add(assignment);
  }

  #add(assignment: Assignment): void {
    this.totals.addRequest(assignment, this.stopClock());
    if (this.#failed) this.totals.addFailure(assignment);
  }
}

/** Counts the requests of one client. */
export class RequestCounter {
  readonly current = new AsyncLocalStorage<CountedRequest>();
  readonly #totals: RequestTotals;
  /** The running requests that have an assignment and are not counted yet. */
  readonly #uncounted = new Set<CountedRequest>();

  constructor(
    private readonly status: StatusReporter,
    /** Returns whether the client is open and a flag has a counted label. */
    readonly isActive: () => boolean,
  ) {
    this.#totals = new RequestTotals(status.client.application);
  }

  /** Reports that the application counts requests. */
  announce(): void {
    this.status.announceRequests();
  }

  /** Starts the clock of a request. The caller runs its work in `current`, and ends it. */
  begin(): CountedRequest {
    return new CountedRequest(this.#totals, this.#uncounted);
  }

  /** Runs a job as a request of its own. */
  runJob<T>(job: () => T): T {
    this.announce();
    if (!this.isActive()) return job();
    const request = this.begin();
    const succeed = <V>(value: V) => {
      request.end();
      return value;
    };
    const fail = (error: unknown) => {
      request.fail();
      request.end();
      throw error;
    };
    return this.current.run(request, () => {
      try {
        const result = job();
        // Returning the job's own promise would hide an unhandled rejection, because that promise has a handler now.
        return isThenable(result) ? (result.then(succeed, fail) as T) : succeed(result);
      } catch (error) {
        return fail(error);
      }
    });
  }

  /** Removes the counts, and returns them in parts that each fit into a report. */
  take(): RequestCounts[][] {
    for (const request of this.#uncounted) request.countIfOverdue();
    // Before Node 24, an enabled storage slows down every promise of the process. The next `run` enables it again.
    if (this.status.countsRequests && !this.isActive()) this.current.disable();
    return this.#totals.take();
  }
}

function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as Partial<PromiseLike<unknown>> | null | undefined)?.then === "function";
}
