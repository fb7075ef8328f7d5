import { create } from "@bufbuild/protobuf";
import { ClientStatusSchema } from "./api/hoist/v1/sync_pb.js";
import type { ClientInfo, ClientStatus, FollowResponse } from "./api/hoist/v1/sync_pb.js";
import { SCHEMA_VERSION } from "./evaluator/definition.js";
import type { Replica } from "./replica.js";
import { ServerError } from "./server.js";
import { pause } from "./timing.js";

const MAX_UNREADABLE = 100;
/** A failed report is retried with backoff a few times. After that, the periodic report carries the status. */
const ATTEMPTS = 6;
const FIRST_PAUSE_MS = 200;
/** The least delay of the report after a change of stream. Its TLS handshake would delay the clients that are still moving. */
const MOVE_PAUSE_MS = 2000;

/** Reports the served revision at the start of each stream and on request. It does not wait for usage reports, which may be slow. */
export class StatusReporter {
  /** What the server accepts, as of its last progress mark; undefined before the first. */
  accepts: { acceptsContexts: boolean } | undefined;
  /** Whether the application has created the middleware or called the wrapper. */
  countsRequests = false;
  /** Whether the application has flushed while no request was running, and has begun none since. */
  idle = false;
  #sequence = 0n;
  /** Whether a progress mark of the first stream was served. */
  #marked = false;
  /** Whether a progress mark of any stream was served. */
  #hadStream = false;
  /** The highest revision that the first stream asked for. */
  #wanted = 0;
  /** The revision that was served when a report last became due. */
  #reported = 0;
  #due = false;
  /** Aborts the running send loop. */
  #sending: AbortController | undefined;
  #backingOff = false;
  #closed = false;

  constructor(
    readonly client: ClientInfo,
    private readonly replica: Replica,
    private readonly report: (status: ClientStatus, signal: AbortSignal) => Promise<unknown>,
  ) {}

  /** Prepares for a stream whose server gets the reports from now on. */
  begin(): void {
    this.#abort(); // it may be waiting for the previous server
    this.#marked = false;
    this.#wanted = 0;
  }

  /** Is called before the replica handles a frame, which may throw. The client announces its exit even if it never served the stream. */
  negotiate(frame: FollowResponse["frame"]): void {
    if (frame.case === "progress") this.accepts = frame.value;
  }

  /** Is called after the replica has handled a frame. `served` is whether its result is being served. */
  observe(frame: FollowResponse["frame"], served: boolean): void {
    const { revision } = this.replica.copy;
    let due = served && this.#reported < this.#wanted && revision !== this.#reported;
    if (frame.case === "progress") {
      if (served && !this.#marked) {
        // A request for a confirmation is answered at once, even if it has preceded the mark.
        if (this.#hadStream && this.#wanted === 0) setTimeout(() => this.#schedule(), MOVE_PAUSE_MS * (1 + Math.random())).unref();
        else due = true;
        this.#marked = this.#hadStream = true;
      }
    } else if (frame.case === "confirm") {
      this.#wanted = Math.max(this.#wanted, Number(frame.value.revision));
      due = true;
    }
    if (due) this.#schedule();
  }

  /** Sets `countsRequests` and reports it at once, because the start of a rollout depends on it. */
  announceRequests(): void {
    if (this.countsRequests) return;
    this.countsRequests = true;
    if (this.#marked) this.#schedule();
  }

  /** Clears `idle` and reports that at once, because the request that begins may block the process. */
  clearIdle(): void {
    if (!this.idle) return;
    this.idle = false;
    if (this.#marked) this.#schedule();
  }

  #schedule(): void {
    if (!this.accepts || this.#closed) return;
    this.#reported = this.replica.copy.revision;
    this.#due = true;
    if (this.#backingOff) this.#abort();
    if (!this.#sending) void this.#send((this.#sending = new AbortController()).signal);
  }

  /** Returns the current status. Its position is the newest whose unreadable definitions are all known. */
  status(): ClientStatus {
    const { epoch, revision, changed, changedAt, unreadable } = this.replica.position;
    return create(ClientStatusSchema, {
      client: this.client,
      sequence: ++this.#sequence,
      epoch,
      revision: BigInt(revision),
      lastChange: { epoch, revision: BigInt(changed), changedAt: BigInt(changedAt) },
      form: SCHEMA_VERSION,
      unreadable: [...unreadable].sort().slice(0, MAX_UNREADABLE),
      unreadableCount: unreadable.size,
      closing: this.#closed,
      countsRequests: this.countsRequests,
      idle: this.idle,
    });
  }

  /** Stops sending, and makes every later status announce the exit. */
  close(): void {
    this.#closed = true;
    this.#abort();
  }

  #abort(): void {
    this.#sending?.abort();
    this.#sending = undefined;
    this.#backingOff = false;
  }

  /** Sends until no report is due. It never rejects: the usage reports warn about a rejection. */
  async #send(signal: AbortSignal): Promise<void> {
    for (let failures = 0; this.#due;) {
      while (this.replica.checking) await this.replica.checking;
      if (signal.aborted) return;
      this.#due = false;
      const done = await this.report(this.status(), signal).then(
        () => true,
        (error: unknown) => error instanceof ServerError && error.code === "permission_denied",
      );
      if (signal.aborted) return;
      if (done || this.#due) {
        failures = 0;
      } else if (++failures < ATTEMPTS) {
        this.#backingOff = true;
        if (!(await pause(Math.random() * FIRST_PAUSE_MS * 2 ** (failures - 1), signal))) return;
        this.#backingOff = false;
        this.#due = true;
      }
    }
    this.#sending = undefined;
  }
}
