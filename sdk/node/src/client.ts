import { forClient, type ClientFlags } from "./client-flags.js";
import { checkContext, withStringKey, type Context, type StringKeyContext } from "./evaluator/context.js";
import type { FlagDefinition, JsonObject } from "./evaluator/definition.js";
import type { LabelledPrerequisite } from "./evaluator/evaluation.js";
import { NO_METADATA, NOT_FOUND } from "./evaluator/flag.js";
import { failure, messageOf, success, type Result } from "./evaluator/result.js";
import { runToEnd } from "./evaluator/steps.js";
import type { ClientEvent, EventKind } from "./events.js";
import { countHttpServers } from "./http-servers.js";
import { Lifetime } from "./lifetime.js";
import { createMiddleware, type Middleware } from "./middleware.js";
import { BuildUpstream, inNextBuild, inNextServer } from "./next-host.js";
import { Offline } from "./offline.js";
import { checkOptions, isOffline, type Details, type OfflineOptions, type Options } from "./options.js";
import { shareSource } from "./reload.js";
import type { Source } from "./source.js";
import { settlesWithin } from "./timing.js";
import { Upstream } from "./upstream.js";

/** A client's served revision, its age, and the connection state. */
export interface Status {
  /** Changes when the cluster is restored from a backup. Empty until flags have arrived. */
  readonly epoch: string;
  /** All changes up to this revision are served. */
  readonly revision: number;
  /** The time since the data was last confirmed current; Infinity if it never was. */
  readonly ageMs: number;
  /** Whether `ageMs` exceeds `staleAfterMs`. */
  readonly stale: boolean;
  /** Whether a stream is open and delivering frames. */
  readonly connected: boolean;
  /** Why the client is disconnected. */
  readonly error: Error | undefined;
}

type Type = FlagDefinition["type"];

const NOT_READY = failure("PROVIDER_NOT_READY", "no flags have arrived yet");
const UNREADABLE = failure("FLAG_NOT_FOUND", "this release of the package cannot read it; upgrade");
const WHEN_STALE = { stale: undefined, default: success("DEFAULT"), error: failure("GENERAL", "the flags are older than staleAfterMs") };
const CLOSED = "the client is closed but still in use, so its flags are stale and no kill reaches it; close it only when the process ends";

/** Subscribes to one environment and evaluates flags in memory. An evaluation never blocks and never throws. */
export class Client {
  readonly #source: Source;
  readonly #whenStale: Result | undefined;
  #hooks: Options["hooks"];
  readonly #startTimeoutMs: number;
  #closed = false;
  /** Set from the first `close` until the warning about it. */
  #warnWhenStale = false;
  /** Undefined for a client without a connection. */
  readonly #lifetime: Lifetime | undefined;

  /**
   * Starts a client and waits until it has flags. On timeout, closes the client and rejects with the cause. A Next.js server never loads
   * a failed module again, so there it logs the cause and returns the client, which keeps trying.
   */
  static async open(options: Options | OfflineOptions): Promise<Client> {
    const client = new Client(options);
    try {
      await client.ready();
    } catch (error) {
      if (!inNextServer()) {
        await client.close();
        throw error;
      }
      client.#source.events.log(`your defaults are served until flags arrive: ${messageOf(client.#source.error)}`);
    }
    return client;
  }

  /** Subscribes in the background. Until flags arrive, evaluations return your default. `source` is for hoisttest. */
  constructor(options: Options | OfflineOptions, source: Source = sourceOf(options)) {
    this.#source = source;
    this.#whenStale = WHEN_STALE[options.whenStale ?? "stale"];
    this.#hooks = options.hooks?.length ? [...options.hooks] : undefined;
    this.#startTimeoutMs = options.startTimeoutMs ?? 10_000;
    if (source.connects) this.#lifetime = new Lifetime(() => void this.close(), options.autoClose);
  }

  /**
   * Waits for a server's flags, or falls back to the cache file; see `cacheWaitMs`. Without flags after `startTimeoutMs` it rejects,
   * and the client keeps trying.
   */
  async ready(): Promise<void> {
    if (!(await settlesWithin(this.#startTimeoutMs, this.#source.started))) this.#source.fallBack();
    const { copy, error } = this.#source;
    if (copy.epoch === "") throw new Error(`hoist: no flags yet: ${messageOf(error)}`, { cause: error });
  }

  /**
   * Waits until a server has confirmed, after this call, that the client has all its changes, and the data is not stale. Call it in a
   * process that may have been frozen, such as at the start of a serverless invocation. It opens a new stream, because frames on the
   * old one may have waited in a buffer. After the timeout it rejects, and evaluations continue with the last known flags.
   */
  async waitCurrent(timeoutMs = this.#startTimeoutMs): Promise<void> {
    if (typeof timeoutMs !== "number" || !(timeoutMs >= 0 && timeoutMs <= 2e9)) {
      throw new TypeError("hoist: invalid timeoutMs: expected milliseconds from 0 to 2000000000");
    }
    if (await this.#source.waitCurrent(timeoutMs)) return;
    const { error } = this.#source;
    throw new Error(`hoist: flags are not current: ${error ? messageOf(error) : "no current server has responded"}`, { cause: error });
  }

  /** Returns the value of a boolean flag, or `otherwise` on an error or if the flag serves no value. */
  boolean(key: string, otherwise: boolean, context?: Context): boolean {
    if (typeof otherwise !== "boolean") this.#checkDefault(key, "boolean", otherwise);
    return (this.#evaluate(key, "boolean", context).value as boolean | undefined) ?? otherwise;
  }

  /** Returns the value of a string flag, or `otherwise` on an error or if the flag serves no value. */
  string(key: string, otherwise: string, context?: Context): string {
    if (typeof otherwise !== "string") this.#checkDefault(key, "string", otherwise);
    return (this.#evaluate(key, "string", context).value as string | undefined) ?? otherwise;
  }

  /** Returns the value of a number flag, or `otherwise` on an error or if the flag serves no value. */
  number(key: string, otherwise: number, context?: Context): number {
    if (typeof otherwise !== "number") this.#checkDefault(key, "number", otherwise);
    return (this.#evaluate(key, "number", context).value as number | undefined) ?? otherwise;
  }

  /** Returns the frozen value of an object flag, or `otherwise` as for `boolean`. The value is not checked against T. */
  object<T = JsonObject>(key: string, otherwise: T, context?: Context): T {
    this.#checkDefault(key, "object", otherwise);
    return (this.#evaluate(key, "object", context).value as T | undefined) ?? otherwise;
  }

  /** Like `boolean`, with evaluation details. */
  booleanDetails(key: string, otherwise: boolean, context?: Context): Details<boolean> {
    return this.#details(key, "boolean", otherwise, context);
  }

  /** Like `string`, with evaluation details. */
  stringDetails(key: string, otherwise: string, context?: Context): Details<string> {
    return this.#details(key, "string", otherwise, context);
  }

  /** Like `number`, with evaluation details. */
  numberDetails(key: string, otherwise: number, context?: Context): Details<number> {
    return this.#details(key, "number", otherwise, context);
  }

  /** Like `object`, with evaluation details. */
  objectDetails<T = JsonObject>(key: string, otherwise: T, context?: Context): Details<T> {
    return this.#details(key, "object", otherwise, context);
  }

  /**
   * Evaluates all client-visible flags for server-side rendering. The result is the bootstrap value of the browser SDK, and reveals no
   * rules. It records no exposures and calls no hooks, because the browser reports the flags that it reads. Returns undefined if no flags
   * have arrived, `whenStale` withholds them, or the context is invalid; the browser then fetches the flags itself.
   */
  clientFlags(context?: Context): ClientFlags | undefined {
    const source = this.#source;
    const { copy } = source;
    this.#checkClosed();
    if (copy.epoch === "" || (this.#whenStale && source.stale)) return undefined;
    try {
      const wrong = checkContext(context ?? {});
      if (wrong) throw new TypeError(wrong.errorMessage);
    } catch (error) {
      source.events.warn("clientFlags", `clientFlags returns nothing: ${messageOf(error)}`, { errorCode: "INVALID_CONTEXT" });
      return undefined;
    }
    const visible = copy.clientVisibleFlags().sort((a, b) => (a.key < b.key ? -1 : 1));
    const flags = visible.map((flag) => {
      const result = copy.evaluateFlag(flag, context);
      source.count(flag.key, result.variant ?? "", context);
      return forClient(flag, result);
    });
    return { flags, metadata: { "hoist.epoch": copy.epoch, "hoist.revision": copy.changed } };
  }

  /** Reports an outcome and its value for experiments, dated now. The event is sent within a second. Never throws. */
  track(event: string, context: Context, value: number | string = 0): void {
    try {
      if (typeof event !== "string" || event === "") throw new TypeError("the event name must be a non-empty string");
      if (typeof value === "string" && /^-?\d+(\.\d+)?$/.test(value)) value = Number(value); // a decimal from a database driver
      if (typeof value !== "number" || !Number.isFinite(value)) throw new TypeError("the value must be a finite number");
      const wrong = context ? checkContext(context)?.errorMessage : "the user's context is required";
      if (wrong) throw new TypeError(wrong);
      this.#source.track(event, withStringKey(context), value);
    } catch (error) {
      const message = `the event ${quoted(event)} is not reported: ${messageOf(error)}`;
      this.#source.events.warn(message, message, { limited: true });
    }
  }

  /**
   * Counts the requests of every http, https and http2 server of this process by the variants that they got, so that a rollout can compare
   * them. It works with any framework, and lasts until `close`. Further calls have no effect.
   */
  countHttpRequests(): void {
    const { requests } = this.#source;
    if (requests) countHttpServers(requests);
  }

  /** Like `countHttpRequests`, but counts only the requests that pass the returned middleware: `app.use(flags.middleware())`. */
  middleware(): Middleware {
    return createMiddleware(this.#source.requests);
  }

  /**
   * Runs a job as one request, which fails if the job throws or rejects. Returns its result, or for an async job a promise of it.
   * It sees no HTTP status, so use `countHttpRequests` for HTTP handlers.
   */
  countRequest<T>(job: () => T): T {
    if (typeof job !== "function")
      throw new TypeError("hoist: invalid job: expected a function, as in countRequest(() => handle(message))");
    const { requests } = this.#source;
    return requests ? requests.runJob(job) : job();
  }

  /** Marks the current request as failed, such as one that reports an error with status 200. Outside a request, it does nothing. */
  failRequest(): void {
    this.#source.requests?.current.getStore()?.fail();
  }

  /**
   * Adds a listener for one kind of event, and returns a function that removes it. Events that still apply are replayed first. A listener
   * keeps the process alive until it is removed or the client is closed; see `autoClose`.
   */
  on(kind: EventKind, listener: (event: ClientEvent) => unknown): () => void {
    const remove = this.#source.events.on(kind, listener);
    const release = this.#lifetime?.holdFor(listener);
    return () => {
      remove();
      release?.();
    };
  }

  /** Returns the served revision, its age, and the connection state. */
  status(): Status {
    const { copy, ageMs, stale, error } = this.#source;
    return { epoch: copy.epoch, revision: copy.revision, ageMs, stale, connected: error === undefined, error };
  }

  /**
   * The flags that only a newer release of this package can read, sorted. Their last known state is served, or your default. Right after a
   * large change, it first compiles the flags that the client has not checked yet.
   */
  unreadable(): string[] {
    const { copy } = this.#source;
    runToEnd(copy.check());
    return [...copy.unreadable.keys()].sort();
  }

  /** Sends events and usage now, for a process that is frozen between requests. Returns whether a server accepted the events. */
  flush(): Promise<boolean> {
    return this.#source.flush();
  }

  /** Unsubscribes, sends pending events and usage, and saves the cache file, so that the process can exit. Evaluations keep working. */
  close(): Promise<void> {
    this.#lifetime?.end();
    if (!this.#closed && !(this.#source instanceof Offline)) {
      this.#closed = this.#warnWhenStale = true;
      this.#hooks = [...(this.#hooks ?? []), () => this.#checkClosed()]; // as a hook, the check costs an open client nothing
    }
    return this.#source.close();
  }

  #checkClosed(): void {
    if (!this.#warnWhenStale || !this.#source.stale) return;
    this.#warnWhenStale = false;
    this.#source.events.warn("closed", CLOSED);
  }

  /** Warns about a default that the caller probably meant as the context, as other SDKs take it. Null and undefined suit every getter. */
  #checkDefault(key: string, type: Type, otherwise: unknown): void {
    if (otherwise === null || otherwise === undefined) return;
    const hasType = typeof otherwise === type;
    if (hasType && !(typeof otherwise === "object" && "targetingKey" in otherwise)) return;
    const topic = `the default for flag ${quoted(key)}`;
    const problem = hasType ? "is a context" : `has the type ${typeof otherwise}, not ${type}`;
    const message = `${topic} ${problem}, and is returned whenever the flag has no value or the context is invalid`;
    this.#source.events.warn(topic, `${message}; the order of arguments is (key, default, context)`, { flags: [key], limited: true });
  }

  #evaluate(key: string, type: Type, context: Context | undefined): Result {
    const result = this.#resolve(key, type, context);
    if (result !== NOT_READY) this.#source.count(key, result.variant ?? "", context);
    if (result.errorCode !== undefined) this.#report(key, result);
    if (this.#hooks) {
      const exposure = { ...result, key, context: contextForHooks(context), revision: this.#source.copy.changed };
      for (const hook of this.#hooks) this.#source.events.call("a hook", hook, exposure);
    }
    return result;
  }

  #resolve(key: string, type: Type, context: Context | undefined): Result {
    const source = this.#source;
    const { copy } = source;
    if (copy.epoch === "") return NOT_READY;
    if (this.#whenStale && source.stale) return this.#whenStale; // read the clock only if whenStale needs it
    const flag = copy.flag(key);
    if (!flag) return copy.unreadable.has(key) ? UNREADABLE : NOT_FOUND;
    const prerequisites: LabelledPrerequisite[] | undefined = flag.references.length > 0 ? [] : undefined;
    let result = copy.evaluateFlag(flag, context, prerequisites);
    if (result.value !== undefined && typeof result.value !== type) {
      result = failure("TYPE_MISMATCH", `its type is ${typeof result.value}, not ${type}`);
    }
    try {
      source.evaluated(flag, result, context, prerequisites); // reads the context once more
    } catch (error) {
      return failure("INVALID_CONTEXT", `the context could not be read: ${messageOf(error)}`);
    }
    return result;
  }

  #report(key: string, result: Result): void {
    if (result === NOT_READY || result === UNREADABLE || result === this.#whenStale) return; // these causes have their own events
    const { errorCode, errorMessage } = result;
    const topic = `flag ${quoted(key)}: ${errorCode}`;
    this.#source.events.warn(topic, `${topic}: ${errorMessage}; your default is served`, { flags: [key], errorCode, limited: true });
  }

  #details<T>(key: string, type: Type, otherwise: T, context: Context | undefined): Details<T> {
    this.#checkDefault(key, type, otherwise);
    const { value = otherwise, variant, reason, ruleId, label, errorCode, errorMessage } = this.#evaluate(key, type, context);
    const { copy, ageMs, stale } = this.#source;
    const revision = copy.changed;
    const metadata = copy.flag(key)?.metadata ?? NO_METADATA;
    return { key, value: value as T, variant, reason, ruleId, label, errorCode, errorMessage, revision, ageMs, stale, metadata };
  }
}

function sourceOf(options: Options | OfflineOptions): Source {
  checkOptions(options);
  if (isOffline(options)) return new Offline(options);
  if (inNextBuild()) return new BuildUpstream(options);
  const connect = () => new Upstream(options);
  return process.env.NODE_ENV === "development" ? shareSource(options, connect) : connect();
}

function contextForHooks(context: Context | undefined): StringKeyContext | undefined {
  try {
    return context && withStringKey(context);
  } catch {
    return context as StringKeyContext; // a getter of the context threw, and an evaluation must not
  }
}

/** Formats a name for a message. JavaScript callers may pass a value of any type. */
function quoted(name: unknown): string {
  return typeof name === "string" ? JSON.stringify(name.slice(0, 128)) : `of the type ${typeof name}`;
}
