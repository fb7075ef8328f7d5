// Opens streams to one address after another, until one can be served. See "Searching" in sdk/spec/stream.md.
import type { Subscription } from "./subscription.js";

/** How long an attempt delays the next one. */
const HEDGE_MS = 200;
/** The same for a poll, whose response may arrive only at its end. */
const POLL_HEDGE_MS = 2000;
/** The same after the start, with a list of addresses: the next server is more likely busy than faulty too. */
const MOVE_HEDGE_MS = 1000;

/** What differs between the search of a client without a stream, and the search for the successor of a late stream. */
export interface Plan {
  /** Returns the backoff before the next attempt, given the number of earlier ones. */
  pauseMs(opened: number): number;
  /** Returns whether the client has started, and has several addresses. */
  isMoving(): boolean;
  /** Returns whether the next attempt may start while the last one is pending. */
  mayHedge(): boolean;
  /** Starts an attempt, unless the search must wait for a pending one. */
  open(pending: Subscription[]): Subscription | undefined;
  /** Reads as many frames of an attempt as it takes to decide whether it wins. */
  wins(attempt: Subscription): Promise<boolean>;
  /** Handles an attempt that has failed with an error, or has lost without one. */
  lost(attempt: Subscription, error: unknown): void;
}

/** One search. Its timers do not keep the process alive. */
export class Search {
  readonly #pending = new Set<Subscription>();
  #opened = 0;
  /** Undefined while the next attempt waits for a pending one to end. */
  #timer: NodeJS.Timeout | undefined;
  /** The attempt that delays the next one. */
  #newest: Subscription | undefined;

  /** Starts the search. `onEnd` gets the winner, or nothing if the search was cancelled. */
  constructor(
    private readonly plan: Plan,
    private readonly onEnd: (winner?: Subscription) => void,
  ) {
    this.#schedule();
  }

  /** Skips the current backoff. */
  hurry(): void {
    if (this.#timer && !this.#newest) this.#open();
  }

  cancel(): void {
    this.#end();
  }

  #end(winner?: Subscription): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    for (const attempt of this.#pending) attempt.close();
    this.#pending.clear();
    this.onEnd(winner);
  }

  #schedule(): void {
    clearTimeout(this.#timer);
    this.#newest = undefined;
    const pauseMs = this.plan.pauseMs(this.#opened);
    if (pauseMs === 0) this.#open();
    else this.#timer = setTimeout(() => this.#open(), pauseMs).unref();
  }

  #open(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    const attempt = (this.#newest = this.plan.open([...this.#pending]));
    if (!attempt) return;
    this.#opened++;
    this.#pending.add(attempt);
    if (attempt.poll) this.#hedgeAfter(POLL_HEDGE_MS);
    else this.#hedgeAfter(this.plan.isMoving() ? MOVE_HEDGE_MS : HEDGE_MS);
    this.plan.wins(attempt).then(
      (wins) => this.#settle(attempt, wins, undefined),
      (error: unknown) => this.#settle(attempt, false, error),
    );
  }

  #hedgeAfter(ms: number): void {
    this.#timer = setTimeout(() => (this.plan.mayHedge() ? this.#schedule() : this.#hedgeAfter(HEDGE_MS)), ms).unref();
  }

  #settle(attempt: Subscription, wins: boolean, error: unknown): void {
    if (!this.#pending.delete(attempt)) return; // the search has ended
    if (wins) return this.#end(attempt);
    attempt.close();
    this.plan.lost(attempt, error);
    if (!this.#timer || attempt === this.#newest) this.#schedule();
  }
}
