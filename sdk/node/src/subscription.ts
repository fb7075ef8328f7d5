import type { MessageInitShape } from "@bufbuild/protobuf";
import { SyncService, type FollowRequestSchema, type FollowResponse } from "./api/hoist/v1/sync_pb.js";
import { Lateness } from "./lateness.js";
import type { Server } from "./server.js";
import { startWatchdog } from "./timing.js";

/** A stream without a frame for this long has failed, even if no other stream can replace it. */
export const SILENCE_MS = 15_000;
/** The same until the first progress mark, so that a buffering proxy is noticed early. */
export const FIRST_FRAME_MS = 5000;

/** A frame, and the earliest time at which the server is taken to have sent it. */
export interface Arrival {
  frame: FollowResponse["frame"];
  sentAt: number;
}

/** Ends a stream that has been silent for too long. */
export class Silence extends Error {
  constructor(
    ms: number,
    readonly beforeFirstMark: boolean,
    /** Whether the process was frozen for a part of the time. */
    readonly frozen: boolean,
  ) {
    const causes = beforeFirstMark ? "; the server is unreachable, or a proxy may be buffering the stream" : "";
    super(`no data received for ${ms / 1000} s${causes}`);
  }
}

/** One Follow call. A search reads its first frames with `readAhead`, and the follower reads all with `next`. */
export class Subscription {
  readonly poll: boolean;
  readonly rareMarks: boolean;
  /** Whether it was requested as a second stream. */
  readonly isSecond: boolean;
  /** Whether a progress mark was handled, so that the stream can no longer change the history. */
  settled = false;
  readonly lateness = new Lateness();
  firstMarkAt: number | undefined;
  readonly #began = performance.now();
  readonly #controller = new AbortController();
  readonly #messages: AsyncGenerator<FollowResponse>;
  readonly #unread: Arrival[] = [];

  constructor(
    readonly server: Server,
    request: MessageInitShape<typeof FollowRequestSchema>,
    /** The number of `waitCurrent` calls that preceded the stream. */
    readonly covered: number,
    private timeoutMs: number,
  ) {
    this.poll = request.poll ?? false;
    this.rareMarks = request.rareMarks ?? false;
    this.isSecond = request.second ?? false;
    this.#messages = server.stream(SyncService.method.follow, request, this.#controller.signal);
  }

  /** Whether the server has sent a frame that `next` has not returned. */
  get hasUnread(): boolean {
    return this.#unread.length > 0;
  }

  /** Waits for a frame from the server, and keeps it for `next`. */
  async readAhead(): Promise<FollowResponse["frame"]> {
    const arrival = await this.#receive();
    this.#unread.push(arrival);
    return arrival.frame;
  }

  /** Returns the next frame to apply. The end of the stream is an error. */
  async next(): Promise<Arrival> {
    return this.#unread.shift() ?? this.#receive();
  }

  /** Makes reads fail with this reason. */
  abort(reason?: unknown): void {
    this.#controller.abort(reason);
  }

  throwIfAborted(): void {
    this.#controller.signal.throwIfAborted();
  }

  /** Ends the call. */
  close(): void {
    this.abort();
    this.#messages.return(undefined).catch(() => {});
  }

  async #receive(): Promise<Arrival> {
    const { signal } = this.#controller;
    const { timeoutMs } = this;
    const cancelAlarm = startWatchdog(timeoutMs, (frozen) => this.abort(new Silence(timeoutMs, this.firstMarkAt === undefined, frozen)));
    try {
      const message = await this.#messages.next();
      if (message.done) throw new Error("the stream ended unexpectedly");
      const { frame } = message.value;
      const now = performance.now();
      if (frame.case === "progress") this.firstMarkAt ??= now;
      if (this.poll || this.firstMarkAt !== undefined) this.timeoutMs = SILENCE_MS;
      this.lateness.observe(frame);
      return { frame, sentAt: this.poll ? this.#began : now }; // a poll may have waited in a buffer
    } catch (error) {
      throw signal.aborted ? signal.reason : error;
    } finally {
      cancelAlarm();
    }
  }
}
