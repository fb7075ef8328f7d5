import { messageOf, type ErrorCode } from "./evaluator/result.js";
import type { Logger } from "./options.js";

const KINDS = ["READY", "STALE", "CHANGED", "ERROR", "WARNING"] as const;

/**
 * - READY: the flags are current; again after STALE and after a lost connection.
 * - STALE: they are older than `staleAfterMs`.
 * - CHANGED: some may answer differently.
 * - ERROR: the client is not connected. It goes on trying and serving.
 * - WARNING: an evaluation failed, or the cache file or a definition cannot be read.
 */
export type EventKind = (typeof KINDS)[number];

/** Something that has happened to a client. */
export interface ClientEvent {
  readonly kind: EventKind;
  /** Of CHANGED: the flags whose answers may differ, sorted. Of WARNING: those that it is about. */
  readonly flags: readonly string[];
  /** Of ERROR and WARNING: what went wrong. */
  readonly error?: Error;
  /** Of a WARNING about an evaluation. */
  readonly errorCode?: ErrorCode;
}

/** Keys of flags may come from requests, so the topics that are remembered need a limit. */
const MAX_TOPICS = 1000;
const REPEAT_AFTER_MS = 3_600_000;

/** Tells listeners and the log. Nothing that they throw reaches the client or an evaluation. */
export class Events {
  readonly #listeners = new Set<{ kind: EventKind; listener: (event: ClientEvent) => unknown }>();
  readonly #topics = new Set<string>();
  #topicsSince = performance.now();

  constructor(private readonly logger: Logger = console) {}

  /** Adds a listener, and returns the function that removes it. */
  on(kind: EventKind, listener: (event: ClientEvent) => unknown): () => void {
    if (!KINDS.includes(kind)) throw new TypeError(`hoist: the event ${JSON.stringify(kind)} is unknown; there are ${KINDS.join(", ")}`);
    const entry = { kind, listener };
    this.#listeners.add(entry);
    return () => void this.#listeners.delete(entry);
  }

  /** Listeners run in a microtask: never inside an evaluation, and those added right after the constructor miss nothing. */
  emit(event: ClientEvent): void {
    queueMicrotask(() => {
      for (const { kind, listener } of [...this.#listeners]) if (kind === event.kind) this.call(`a listener of ${kind}`, listener, event);
    });
  }

  /** Gives one log line and one event. */
  report(kind: "ERROR" | "WARNING", error: Error, flags: readonly string[] = [], errorCode?: ErrorCode): void {
    this.warn(error.message);
    this.emit({ kind, flags, error, errorCode });
  }

  /** Logs one line, whatever a server or a caller has put into the message. */
  warn(message: string): void {
    const line = `hoist: ${message.slice(0, 1000).replace(/[\p{Cc}\u2028\u2029]+/gu, " ")}`;
    try {
      this.logger.warn(line);
    } catch {
      console.warn(line);
    }
  }

  /** Whether a topic comes up for the first time this hour. A mistake in every request must not flood the log. */
  isNew(topic: string): boolean {
    if (performance.now() - this.#topicsSince > REPEAT_AFTER_MS) {
      this.#topics.clear();
      this.#topicsSince = performance.now();
    }
    if (this.#topics.has(topic) || this.#topics.size >= MAX_TOPICS) return false;
    this.#topics.add(topic);
    return true;
  }

  /** Calls code of the application, which may be asynchronous. */
  call<T>(what: string, callback: (argument: T) => unknown, argument: T): void {
    const failed = (error: unknown) => this.isNew(what) && this.warn(`${what} failed: ${messageOf(error)}`);
    try {
      const result = callback(argument);
      if (result instanceof Promise) result.catch(failed);
    } catch (error) {
      failed(error);
    }
  }
}
