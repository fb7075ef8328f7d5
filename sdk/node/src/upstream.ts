import { EventService } from "./api/hoist/v1/event_pb.js";
import { SyncService } from "./api/hoist/v1/sync_pb.js";
import { Cache } from "./cache.js";
import type { Copy } from "./copy.js";
import type { Context, StringKeyContext } from "./evaluator/context.js";
import type { LabelledPrerequisite } from "./evaluator/evaluation.js";
import type { Flag } from "./evaluator/flag.js";
import type { Result } from "./evaluator/result.js";
import { Events } from "./events.js";
import { Follower } from "./follower.js";
import { identify } from "./identity.js";
import type { Options } from "./options.js";
import { Replica } from "./replica.js";
import { RequestLog } from "./request-log.js";
import { RequestCounter } from "./requests.js";
import { Server, ServerError } from "./server.js";
import type { Source } from "./source.js";
import { DEFAULT_CACHE_WAIT_MS, Start } from "./start.js";
import { StatusReporter } from "./status.js";
import { deferred, holdProcess, pause, repeat, within } from "./timing.js";
import { Tracker } from "./tracker.js";
import { Usage } from "./usage.js";

const SEND_EVERY_MS = 1000;
/** Servers consider a client gone after 60 s, so one report may be lost. */
const REPORT_EVERY_MS = 25_000;
const REQUESTS_EVERY_MS = 5000;
const CALL_TIMEOUT_MS = 10_000;
/** The timeout for the final reports. */
const CLOSE_TIMEOUT_MS = 2000;

/** The Source that subscribes to servers. It wires the components together and owns all background work. */
export class Upstream implements Source {
  readonly events: Events;
  readonly connects = true;
  readonly started: Promise<void>;
  readonly requests: RequestCounter | undefined;
  readonly #replica: Replica;
  readonly #follower: Follower;
  /** Set only if there is a cache file. */
  readonly #start: Start | undefined;
  readonly #tracker: Tracker;
  /** Both are undefined if reporting is turned off. */
  readonly #status: StatusReporter | undefined;
  readonly #usage: Usage | undefined;
  /** Stops the background jobs, which then run one final time. */
  readonly #closing = new AbortController();
  readonly #whenClosing = deferred();
  /** Aborts the requests of that final run. */
  readonly #closed = new AbortController();
  readonly #done: Promise<void>;
  /** Resolves when the request counts in flight have been sent. */
  #requestsSent: Promise<void> = Promise.resolve();

  constructor(options: Options) {
    const { reportUse = true, sampleContexts = false, cacheFile, cacheWaitMs = DEFAULT_CACHE_WAIT_MS } = options;
    const closing = this.#closing.signal;
    const events = (this.events = new Events(options.logger));
    const replica = (this.#replica = new Replica(events, options.staleAfterMs));
    const status = (this.#status = reportUse
      ? new StatusReporter(identify(options), replica, (status, signal) => call(SyncService.method.reportUse, { status }, signal))
      : undefined);
    const follower: Follower = (this.#follower = new Follower(Server.all(options), replica, events, status));
    this.started = new Promise((resolve) => {
      events.on("READY", () => resolve());
      events.on("STALE", () => resolve());
      closing.addEventListener("abort", () => resolve());
    });

    const cache = cacheFile ? new Cache(cacheFile, options, events) : undefined;
    const kept = cache?.load();
    replica.starting = true;
    if (!cache) void follower.synced.then(() => replica.completeStart());
    if (kept) replica.restore(kept);
    const start = (this.#start = cacheFile ? new Start(replica, follower, events, cacheFile) : undefined);

    const call: Server["call"] = (method, request, signal) =>
      within(CALL_TIMEOUT_MS, signal, (s) => follower.server.call(method, request, s));
    const closed = this.#closed.signal;
    const tracker = (this.#tracker = new Tracker((batch) => call(EventService.method.record, batch, closed), replica, events, options));
    const usage = (this.#usage =
      status &&
      new Usage(
        status,
        (server, request) => within(CALL_TIMEOUT_MS, closed, (signal) => server.call(SyncService.method.reportUse, request, signal)),
        events,
        sampleContexts,
      ));

    this.requests = status && new RequestCounter(status, new RequestLog(events), () => replica.copy.countedLabels, closing);

    const following = follower.run(closing);
    const jobs = [
      following,
      repeat(
        () => SEND_EVERY_MS,
        closing,
        () => tracker.send(),
      ),
    ];
    if (usage)
      jobs.push(
        this.#reportUsage(usage),
        repeat(
          () => REQUESTS_EVERY_MS,
          closing,
          () => this.#reportRequests(),
        ),
      );
    if (cache && start) {
      const save = async () => {
        if (closing.aborted) await following; // it applies the frames that have arrived, whose kills may be served already
        await cache.save(replica, closing.aborted);
      };
      jobs.push(start.run(cacheWaitMs, cache, save, this.#whenClosing.promise).then(() => repeat(() => cache.pauseMs, closing, save)));
    }
    this.#done = Promise.all(jobs).then(() => {
      replica.close();
      tracker.close();
    });
  }

  get copy(): Copy {
    return this.#replica.copy;
  }

  get ageMs(): number {
    return this.#replica.ageMs;
  }

  get stale(): boolean {
    return this.#replica.stale;
  }

  get error(): Error | undefined {
    return this.#replica.error;
  }

  fallBack(): void {
    this.#start?.fallBack("startTimeoutMs ended before a server responded");
  }

  waitCurrent(timeoutMs: number): Promise<boolean> {
    return this.#follower.waitCurrent(timeoutMs, this.#closing.signal);
  }

  count(key: string, variant: string, context: Context | undefined): void {
    const counter = this.#usage?.counter;
    if (!counter) return;
    if (variant !== "" || this.copy.flag(key)) counter.evaluated(key, variant, context);
    else counter.unknown(key, context);
  }

  evaluated(flag: Flag, result: Result, context: Context | undefined, prerequisites?: LabelledPrerequisite[]): void {
    if (result.errorCode !== undefined) return;
    if (result.label !== undefined) this.#recordLabelled(flag, result, context);
    if (prerequisites) for (const other of prerequisites) this.#recordLabelled(other.flag, other.result, context);
  }

  #recordLabelled(flag: Flag, result: Result, context: Context | undefined): void {
    if (context) this.#tracker.exposed(flag, result, context);
    this.requests?.assign(flag, result, context ?? {});
  }

  track(event: string, context: StringKeyContext, value: number): void {
    if (this.#closing.signal.aborted) throw new Error("the client is closed");
    this.#tracker.track(event, context, value);
  }

  async flush(): Promise<boolean> {
    const idle = this.requests?.markIdle() ?? false;
    const sent = Promise.all([this.#tracker.send(), this.#usage?.send(this.#follower.server, idle), this.#reportRequests()]);
    const [taken] = await sent.finally(holdProcess());
    return taken;
  }

  async close(): Promise<void> {
    if (this.#start && !this.#closing.signal.aborted) await this.#start.awaitRenewal();
    const timer = setTimeout(() => this.#closed.abort(), CLOSE_TIMEOUT_MS);
    this.#status?.close();
    this.#closing.abort();
    this.#whenClosing.resolve();
    await this.#done.finally(holdProcess());
    clearTimeout(timer);
    this.#closed.abort();
  }

  /** Sends the request counts once. A lost report costs both variants alike. */
  async #reportRequests(): Promise<void> {
    const { server } = this.#follower;
    const calls = (this.requests?.take() ?? []).map((requests) =>
      within(REQUESTS_EVERY_MS, this.#closed.signal, (signal) => server.call(SyncService.method.reportUse, { requests }, signal)).catch(
        (error: unknown) => {
          // An outage also breaks the stream, and is reported there.
          if (error instanceof ServerError && error.permanent) this.events.warn("requests", `cannot report requests: ${error.message}`);
        },
      ),
    );
    await (this.#requestsSent = Promise.all([this.#requestsSent, ...calls]).then(() => {}));
  }

  /** Sends the periodic reports, and the final one when the client closes. */
  async #reportUsage(usage: Usage): Promise<void> {
    while (await pause(REPORT_EVERY_MS * (1 - Math.random() / 5), this.#closing.signal)) {
      // Until the first progress mark, it is not known what the server accepts.
      if (this.#status?.accepts) await usage.send(this.#follower.server, true);
    }
    // The current server may be restarting, and there is no later report.
    for (const server of this.#follower.failoverOrder) {
      if ((await usage.send(server, true)) || !this.#status?.accepts) return;
    }
  }
}
