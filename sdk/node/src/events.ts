import { types } from "node:util";
import { messageOf, type ErrorCode } from "./evaluator/result.js";
import type { Logger } from "./options.js";

const KINDS = ["READY", "STALE", "CHANGED", "ERROR", "WARNING"] as const;

/**
 * - READY: the flags are current; again after STALE and after a lost connection.
 * - STALE: they are older than `staleAfterMs`.
 * - CHANGED: some flags may evaluate differently.
 * - ERROR: the client is not connected. It keeps retrying and serving.
 * - WARNING: something else went wrong, such as an evaluation, a report or the cache file.
 */
export type EventKind = (typeof KINDS)[number];

/** A change in a client's state. */
export interface ClientEvent {
  readonly kind: EventKind;
  /** For CHANGED, the flags that may evaluate differently, sorted. For WARNING, the affected flags. */
  readonly flags: readonly string[];
  /** The cause of an ERROR or WARNING. */
  readonly error?: Error;
  /** The error code, for a WARNING about an evaluation. */
  readonly errorCode?: ErrorCode;
}

/** Caps warnings about caller input, because flag keys may come from requests. */
const MAX_WARNINGS = 1000;
const REPEAT_AFTER_MS = 3_600_000;

/** The optional details of a warning. */
interface About extends Partial<Pick<ClientEvent, "flags" | "errorCode">> {
  readonly cause?: unknown;
  /** Set if the topic depends on caller input. Such warnings are capped so that they cannot displace others. */
  readonly limited?: boolean;
}

interface Subscription {
  readonly kind: EventKind;
  readonly listener: (event: ClientEvent) => unknown;
}

/** Delivers events to listeners and the logger. Their exceptions never reach the client or an evaluation. */
export class Events {
  readonly #subscriptions = new Set<Subscription>();
  /** The READY, STALE and ERROR events that still apply. */
  readonly #standing = new Map<EventKind, ClientEvent>();
  /** The warnings of the current hour, by topic. */
  readonly #warnings = new Map<string, ClientEvent>();
  #warningsSince = performance.now();

  constructor(private readonly logger: Logger = console) {}

  /**
   * Adds a listener, and returns a function that removes it. The current state is replayed, because `open` returns after the first events.
   */
  on(kind: EventKind, listener: (event: ClientEvent) => unknown): () => void {
    if (!KINDS.includes(kind)) throw new TypeError(`hoist: the event ${JSON.stringify(kind)} is unknown; there are ${KINDS.join(", ")}`);
    const subscription = { kind, listener };
    this.#subscriptions.add(subscription);
    for (const event of [...this.#warnings.values(), ...this.#standing.values()]) this.#deliver(subscription, event);
    return () => void this.#subscriptions.delete(subscription);
  }

  /** Returns whether an event of this kind would reach a listener. */
  hasListener(kind: EventKind): boolean {
    return [...this.#subscriptions].some((subscription) => subscription.kind === kind);
  }

  /** Delivers an event to the current listeners. */
  emit(event: ClientEvent): void {
    if (event.kind !== "CHANGED" && event.kind !== "WARNING") {
      this.#standing.delete(event.kind === "READY" ? "STALE" : "READY");
      this.#standing.set(event.kind, event);
    }
    for (const subscription of this.#subscriptions) this.#deliver(subscription, event);
  }

  /** Clears the last ERROR. */
  connected(): void {
    this.#standing.delete("ERROR");
  }

  /** Logs and emits a WARNING at most once an hour per topic, so that an error in every request cannot flood the log. */
  warn(topic: string, message: string, { flags = [], errorCode, cause, limited = false }: About = {}): void {
    if (performance.now() - this.#warningsSince > REPEAT_AFTER_MS) {
      this.#warnings.clear();
      this.#warningsSince = performance.now();
    }
    if (this.#warnings.has(topic) || (limited && this.#warnings.size >= MAX_WARNINGS)) return;
    const event: ClientEvent = { kind: "WARNING", flags, error: new Error(message, cause === undefined ? {} : { cause }), errorCode };
    this.#warnings.set(topic, event);
    this.log(message);
    this.emit(event);
  }

  /** Logs a message as one line without control characters, because it may contain text from a server or caller. */
  log(message: string): void {
    const line = `hoist: ${message.slice(0, 1000).replace(/[\p{Cc}\u2028\u2029]+/gu, " ")}`;
    try {
      this.logger.warn(line);
    } catch {
      console.warn(line);
    }
  }

  /** Calls a possibly asynchronous application callback, and reports its failure as a warning. */
  call<T>(what: string, callback: (argument: T) => unknown, argument: T): void {
    const failed = (cause: unknown) => this.warn(what, `${what} failed: ${messageOf(cause)}`, { cause });
    try {
      const result = callback(argument);
      if (types.isPromise(result)) result.catch(failed); // under Jest, Node's own promises fail instanceof
    } catch (error) {
      failed(error);
    }
  }

  /** Listeners run in a microtask, so never inside an evaluation. */
  #deliver(subscription: Subscription, event: ClientEvent): void {
    if (subscription.kind !== event.kind) return;
    queueMicrotask(() => this.#subscriptions.has(subscription) && this.call(`a listener of ${event.kind}`, subscription.listener, event));
  }
}
