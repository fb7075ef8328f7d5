import { Search, type Plan } from "./search.js";
import type { Subscription } from "./subscription.js";

/** Lets a process that was paused or blocked read the frames that have arrived meanwhile. */
const GRACE_MS = 100;
/** Node runs a timer with a longer delay at once. */
const LONGEST_TIMER_MS = 2e9;

/** Searches for a successor whenever a stream is late, and aborts the stream once it has one. */
export class Supervisor {
  successor: Subscription | undefined;
  #timer: NodeJS.Timeout | undefined;
  #search: Search | undefined;
  #isLate = false;
  #stopped = false;

  constructor(
    private readonly stream: Subscription,
    private readonly newPlan: () => Plan,
  ) {}

  /** Is called after each progress mark of the stream. */
  update(): void {
    const { remainingMs } = this.stream.lateness;
    if (this.#stopped || (this.#isLate && remainingMs <= 0)) return;
    this.#reset();
    this.#isLate = remainingMs <= 0;
    this.#timer = this.#isLate
      ? setTimeout(() => this.#startSearch(), GRACE_MS).unref()
      : setTimeout(() => this.update(), Math.min(remainingMs, LONGEST_TIMER_MS)).unref();
  }

  stop(): void {
    this.#stopped = true;
    this.#reset();
  }

  #reset(): void {
    clearTimeout(this.#timer);
    this.#search?.cancel();
    this.#search = undefined;
  }

  #startSearch(): void {
    if (this.stream.lateness.remainingMs > 0) return this.update();
    this.#search = new Search(this.newPlan(), (winner) => {
      if (!winner) return;
      this.successor = winner;
      this.#stopped = true;
      this.stream.abort();
    });
  }
}
