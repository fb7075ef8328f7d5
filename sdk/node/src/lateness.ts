// Tracks when a stream becomes late. See "Moving to another server" in sdk/spec/stream.md.
import type { FollowResponse, Progress } from "./api/hoist/v1/sync_pb.js";
import { backoff } from "./backoff.js";

/** The limit of a progress mark that has none. */
const DEFAULT_LATE_AFTER_MS = 10_000;
/** Lets a process that was paused or blocked read the frames that have arrived meanwhile. */
const GRACE_MS = 100;

function lateAfterMs(mark: Progress): number {
  return Number(mark.lateAfterMs) || DEFAULT_LATE_AFTER_MS;
}

/** Returns the time from the arrival of a progress mark until its stream is late. It is not positive for an old mark. */
export function leadMs(mark: Progress): number {
  return lateAfterMs(mark) - Number(mark.ageMs);
}

/** It sees frames when they arrive, so the time that compiling takes does not count. */
export class Lateness {
  /** Whether the last progress mark was late on arrival. */
  oldMark = false;
  /** The last progress mark. */
  mark: Progress | undefined;
  /** When `checkOverdueInMs` first found the stream late; undefined while it is timely. */
  #lateSince: number | undefined;
  #deadline = Infinity;
  #lateAfterMs = 0;
  #lastFrameAt = 0;

  /** The time until the stream is late. It is not positive for a late stream. */
  get remainingMs(): number {
    return this.#deadline - performance.now();
  }

  /** Whether the stream has no frames at all, as opposed to old marks. */
  get silent(): boolean {
    return performance.now() - this.#lastFrameAt >= this.#lateAfterMs;
  }

  get hasFrame(): boolean {
    return this.#lastFrameAt > 0;
  }

  /** Returns the time until the next check is due. It is not positive once the stream has been found late for a grace period. */
  checkOverdueInMs(): number {
    const { remainingMs } = this;
    this.#lateSince = remainingMs > 0 ? undefined : (this.#lateSince ?? performance.now());
    return this.#lateSince === undefined ? remainingMs : this.#lateSince + GRACE_MS - performance.now();
  }

  observe(frame: FollowResponse["frame"]): void {
    const now = (this.#lastFrameAt = performance.now());
    if (frame.case === "progress") {
      this.mark = frame.value;
      this.#lateAfterMs = lateAfterMs(frame.value);
      this.#deadline = now + leadMs(frame.value);
      this.oldMark = this.#deadline <= now;
    } else if (!this.oldMark && (frame.case === "snapshot" || frame.case === "difference")) {
      this.#deadline = now + this.#lateAfterMs; // marks wait behind a large change
    }
  }

  /** Returns whether a new stream with this first mark should replace the stream. */
  yieldsTo(mark: Progress): boolean {
    const now = performance.now();
    if (now < this.#deadline) return false;
    if (leadMs(mark) > 0 || this.silent) return true;
    // Both servers lack a leader. The margin keeps a delay in transit from making one appear more current.
    return now + leadMs(mark) > this.#deadline + this.#lateAfterMs;
  }
}

/** One address may be a load balancer, which chooses a server for each connection. */
export const MIN_ROUND_SIZE = 3;
/** This many timely progress marks without an attempt end the backoff. */
const SETTLED_MARKS = 10;

/**
 * Counts the streams that were opened to replace a late one. The count outlasts searches and streams, so that clients also back off from
 * servers that are late again and again, as under overload.
 */
export class LateAttempts {
  #attempts = 0;
  #timelyMarks = 0;
  /** From `Progress.retryWithinMs`. */
  #notBefore = 0;

  /** Returns the delay before the next attempt. A client that is starting does not wait for the server's pace. */
  pauseMs(addresses: number, isStarting: boolean): number {
    const beyondRound = this.#attempts - Math.max(addresses, MIN_ROUND_SIZE);
    return Math.max(beyondRound < 0 ? 0 : backoff(beyondRound, Infinity), isStarting ? 0 : this.#notBefore - performance.now());
  }

  recordAttempt(): void {
    this.#attempts++;
    this.#timelyMarks = 0;
  }

  /** Handles a mark that was served, or that of an attempt that has lost. */
  recordMark(mark: Progress): void {
    if (mark.retryWithinMs > 0) this.#notBefore = performance.now() + Math.random() * Number(mark.retryWithinMs);
    if (leadMs(mark) <= 0) return;
    this.#notBefore = 0;
    if (++this.#timelyMarks >= SETTLED_MARKS) this.#attempts = 0;
  }
}
