import { backoffMs, encode, post, type Failure } from "./http.js";
import type { Config } from "./options.js";
import { listen, type Timer } from "./page.js";
import { EventStore } from "./store.js";

const BATCH_DELAY_MS = 1000;
/** How often an idle tab looks for events that a closed tab left behind. */
const IDLE_MS = 30_000;
/** In characters of up to three bytes. Browsers allow 64 KiB for all requests that may outlive a page. */
const BATCH_LENGTH = 16_000;

/** Results that show a fault in the application. Servers send no detail for them to client tokens. */
const REMEDIES: Record<string, string> = {
  no_unit: "an experiment splits by an attribute that is missing from the context or the option units",
  wrong_variant: "evaluate the bootstrap flags for the page's context",
  bad_value: "the value is too large, or negative",
  bad_attribute: "check exposureAttributes",
};

interface EventsResponse {
  results?: { result: string; detail?: string }[];
}

/** Sends events in batches, at least once. Servers count a repeated exposure or outcome ID once. */
export class Sender {
  readonly #config: Config;
  readonly #signal: AbortSignal;
  readonly #store: EventStore;
  readonly #inFlight = new Set<string>();
  #timer?: Timer;
  /** Whether the timer is that of a batch or a retry, which a new event must not move. */
  #sendIsDue = false;
  #failures = 0;

  constructor(config: Config, signal: AbortSignal) {
    this.#config = config;
    this.#signal = signal;
    this.#store = new EventStore(config);
    listen(signal, ["online", "pagehide", "visibilitychange"], () => void this.flush());
    this.#schedule(BATCH_DELAY_MS, true);
  }

  /** Reports whether the event was queued. */
  add(event: object): boolean {
    if (!this.#store.add(encode(event))) return false;
    // A hidden page may be closing, and would run no further timer.
    if (document.hidden && !this.#failures) queueMicrotask(() => void this.flush());
    else if (!this.#sendIsDue) this.#schedule(BATCH_DELAY_MS, true);
    return true;
  }

  /** Sends all events that are not in flight, until a request fails. It never rejects. */
  async flush(): Promise<void> {
    this.#schedule(IDLE_MS, false);
    for (let batch; (batch = this.#takeBatch()).size > 0;) {
      try {
        await this.#send([...batch.values()]);
        this.#failures = 0;
      } catch (error) {
        const failure = error as Failure;
        const permanent = failure.status === 400 || failure.status === 413;
        this.#config.warn(`events were ${permanent ? "rejected" : "not sent yet"}: ${failure.message}`);
        if (!permanent) return this.#schedule(backoffMs(++this.#failures, failure), true);
      } finally {
        for (const key of batch.keys()) this.#inFlight.delete(key);
      }
      for (const key of batch.keys()) this.#store.delete(key);
    }
  }

  #schedule(delayMs: number, sendIsDue: boolean): void {
    clearTimeout(this.#timer);
    this.#sendIsDue = sendIsDue;
    if (!this.#signal.aborted) this.#timer = setTimeout(() => void this.flush(), delayMs);
  }

  #takeBatch(): Map<string, object> {
    const batch = new Map<string, object>();
    let length = 0;
    for (const key of this.#store.listKeys()) {
      const json = !this.#inFlight.has(key) && this.#store.get(key);
      if (!json) continue;
      try {
        batch.set(key, { ...(JSON.parse(json) as object) });
        this.#inFlight.add(key);
      } catch {
        this.#store.delete(key);
        this.#config.warn("a damaged event was dropped");
      }
      if ((length += json.length) > BATCH_LENGTH) break;
    }
    return batch;
  }

  async #send(events: object[]): Promise<void> {
    const exposures = events.filter((event) => "flag" in event);
    const outcomes = events.filter((event) => "event" in event);
    const init = { body: encode({ sentAt: new Date(), exposures, outcomes }), keepalive: true };
    const { body } = await post<EventsResponse>(this.#config, "/api/v1/events", init);
    for (const { result, detail } of body?.results ?? []) {
      const problem = detail || REMEDIES[result];
      if (problem) this.#config.warn(`the server reported ${result} for events: ${problem}`);
    }
  }
}
