// Decides which streams a client serves. See "Following two servers" in sdk/spec/stream.md.
import type { GoAway } from "./api/hoist/v1/sync_pb.js";
import { Search, type Plan } from "./search.js";
import { Seeker, type SeekerHost } from "./seeker.js";
import type { Subscription } from "./subscription.js";
import { LONGEST_TIMER_MS } from "./timing.js";

/** How a stream has ended. A go-away is absent if the next stream need not wait for its delay. */
export type End = { goAway: GoAway | undefined } | { error: unknown };

/** What a pair needs of the follower. */
export interface PairHost extends SeekerHost {
  /** Applies the frames of a stream, closes it, and never rejects. It calls `pair.update` after each progress mark. */
  serve(stream: Subscription, pair: Pair): Promise<End>;
  /** Sends the reports to the server of this stream from now on. */
  reportTo(first: Subscription): void;
  planToReplace(late: Subscription): Plan;
}

/** A stream, and the streams that join or replace it. Its timers do not keep the process alive. */
export class Pair {
  first: Subscription;
  #second: Subscription | undefined;
  readonly #seeker: Seeker;
  #search: Search | undefined;
  #timer: NodeJS.Timeout | undefined;
  #aborted = false;

  /** `onEnd` gets the last stream when all have ended. */
  constructor(
    private readonly host: PairHost,
    stream: Subscription,
    private readonly onEnd: (last: Subscription, end: End) => void,
  ) {
    this.#seeker = new Seeker(host, stream.server, (found) => (found.isSecond ? this.#join(found) : this.#replaceAll(found)));
    this.first = stream;
    this.#replaceAll(stream);
  }

  /** Makes all streams fail with this reason, and opens no others. */
  abort(reason?: unknown): void {
    this.#aborted = true;
    this.#stopLooking();
    this.#second?.abort(reason);
    this.first.abort(reason);
  }

  /** Takes the step that is due. */
  update(): void {
    clearTimeout(this.#timer);
    if (this.#aborted || !this.first.settled) return; // an unsettled stream may still change the history
    const [first, second] = [this.first, this.#second];
    const [firstMs, secondMs] = [first.lateness.checkOverdueInMs(), second?.lateness.checkOverdueInMs() ?? 0];
    if (firstMs > 0) {
      this.#cancelSearch();
      this.#seeker.update(secondMs > 0 ? undefined : first);
    } else if (second && second.lateness.remainingMs > 0) {
      first.server.closeIdleConnections(); // they may lead to the faulty server
      return this.#takeOver(second, first);
    } else {
      this.#seeker.cancel();
      this.#search ??= new Search(this.host.planToReplace(first), (winner) => winner && this.#succeed(winner));
    }
    const waitMs = Math.min(...[firstMs, secondMs, LONGEST_TIMER_MS].filter((ms) => ms > 0));
    this.#timer = setTimeout(() => this.update(), waitMs).unref();
  }

  #succeed(winner: Subscription): void {
    this.#search = undefined;
    this.#seeker.restart(winner.server);
    this.#replaceAll(winner);
  }

  #replaceAll(stream: Subscription): void {
    this.#stopLooking();
    for (const old of [this.first, this.#second]) if (old !== stream) old?.abort();
    this.#second = undefined;
    this.host.reportTo((this.first = stream));
    this.#serve(stream);
  }

  #join(stream: Subscription): void {
    this.#second?.abort();
    this.#serve((this.#second = stream));
  }

  #serve(stream: Subscription): void {
    void this.host.serve(stream, this).then((end) => this.#remove(stream, end));
  }

  #remove(stream: Subscription, end: End): void {
    if (stream !== this.first && stream !== this.#second) return; // it was replaced
    if (!this.#second) {
      this.abort();
      return this.onEnd(stream, end);
    }
    this.#takeOver(stream === this.first ? this.#second : this.first, stream, end);
  }

  /** Makes `kept` the first stream. `lost` has ended, or is late and becomes the second. */
  #takeOver(kept: Subscription, lost: Subscription, end?: End): void {
    if (kept !== this.first) {
      this.#cancelSearch();
      this.host.reportTo((this.first = kept));
    }
    this.#second = end ? undefined : lost;
    this.#seeker.recordLoss(lost.server, end && "goAway" in end ? end.goAway : undefined);
    this.update();
  }

  #cancelSearch(): void {
    this.#search?.cancel();
    this.#search = undefined;
  }

  #stopLooking(): void {
    clearTimeout(this.#timer);
    this.#cancelSearch();
    this.#seeker.cancel();
  }
}
