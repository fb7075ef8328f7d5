import { diffFlags, indexFlags, withoutUserResults, type ClientFlags, type Flags } from "./flags.js";
import { backoffMs, post, type Failure } from "./http.js";
import type { Config } from "./options.js";
import { listen, type Timer } from "./page.js";
import { positionOf } from "./position.js";
import { SILENCE_MS, type StreamSource, type StreamState } from "./stream.js";
import { shareStream } from "./tabs.js";

/** A server that has had no contact with its leader or upstream for this long serves stale flags. */
const MAX_SERVER_AGE_MS = 15_000;
/** A server ends the streams of many pages at once, so their first polls are spread over this time. */
const FIRST_POLL_MS = 10_000;
/** A server whose data is older keeps ending its streams. */
const EVICTION_AGE_MS = 5000;
const OFREP = "/ofrep/v1/";
/** The context of results that belong to no user. It differs from every encoded context. */
const NO_USER = "0";

/** Returns the targeting key of an encoded context, or "" if the context could not be encoded. */
const userOf = (context: string): unknown => context && (JSON.parse(context) as { targetingKey?: unknown }).targetingKey;

interface BulkResponse extends ClientFlags {
  eventStreams?: { endpoint?: { requestUri?: string } }[];
}

/** Flags together with the context that produced them. */
export interface Snapshot {
  flags: Flags;
  /** The context as JSON. */
  context: string;
  etag?: string | null;
}

/** Keeps the flags of one context current: by change events while the stream works, and by polling otherwise. */
export class Loader {
  /** Why the last request failed. */
  failure?: Failure;
  /** Whether the last response came from a server that is cut off. */
  serverIsBehind = false;

  readonly #config: Config;
  readonly #signal: AbortSignal;
  readonly #onLoad: (changed: string[]) => void;
  #request?: AbortController;
  #loading?: Promise<void>;
  #failures = 0;
  /** When the first of those failures happened, by Date.now(), or 0. */
  #failingSince = 0;
  #source?: StreamSource;
  /** Undefined while the stream is closed or silent. */
  #stream?: StreamState;
  /** Set if a request is needed now, or directly after the one in flight. */
  #outdated = false;
  /** Set from when a server ends the stream until a current server responds. The page polls meanwhile. */
  #interrupted = false;
  /** Runs for the minimum time between two polls. */
  #pollTimer?: Timer;

  /** @param context The context to load flags for, as JSON. It is empty if the context cannot be encoded. */
  constructor(
    config: Config,
    signal: AbortSignal,
    onLoad: (changed: string[]) => void,
    public context: string,
    public snapshot?: Snapshot,
  ) {
    this.#config = config;
    this.#signal = signal;
    this.#onLoad = onLoad;
    listen(signal, ["online", "offline"], () => {
      this.#outdated = true;
      this.#loadIfNeeded();
    });
    signal.addEventListener("abort", () => {
      this.#request?.abort();
      clearTimeout(this.#pollTimer);
    });
  }

  /** Cancels any request in flight and loads the flags. It resolves when the newest request has ended, also if that failed. */
  load(): Promise<void> {
    return (this.#loading = this.#load());
  }

  async #load(): Promise<void> {
    this.#request?.abort();
    const request = (this.#request = new AbortController());
    this.#outdated = false;
    const result = await this.#fetch(request).catch((error: Failure) => error);
    if (this.#signal.aborted) return;
    if (request !== this.#request) return this.#loading;
    this.#request = undefined;

    const before = this.snapshot;
    if (result instanceof Error) {
      this.failure = result;
      this.#failures++;
      this.#failingSince ||= Date.now();
      if (before && userOf(before.context) !== userOf(this.context)) {
        this.snapshot = { flags: withoutUserResults(before.flags), context: NO_USER };
      }
    } else {
      this.snapshot = result.snapshot;
      this.serverIsBehind = result.ageMs > MAX_SERVER_AGE_MS;
      this.#interrupted &&= result.ageMs > EVICTION_AGE_MS;
      this.failure = undefined;
      this.#failures = this.#failingSince = 0;
      if (result.streamUri) this.#follow(result.streamUri);
    }
    this.#delayPoll(backoffMs(this.#failures || Infinity, this.failure, this.#failingSince));
    this.#onLoad(this.snapshot === before ? [] : diffFlags(before?.flags, this.snapshot!.flags));
    this.#loadIfNeeded();
  }

  #delayPoll(ms: number): void {
    clearTimeout(this.#pollTimer);
    this.#pollTimer = setTimeout(() => {
      this.#pollTimer = undefined;
      this.#loadIfNeeded();
    }, ms);
  }

  async #fetch(request: AbortController): Promise<{ snapshot: Snapshot; ageMs: number; streamUri?: string }> {
    const { context, snapshot } = this;
    if (!context) throw new Error("invalid context: it cannot be encoded as JSON");
    const position = positionOf(this.#config);
    const minimum = this.#stream?.etag ?? position.etag;
    const query = `?${minimum ? `flagConfigEtag=${encodeURIComponent(minimum)}&` : ""}reportsUsage=true`;
    const sentAt = performance.now();
    const init = { body: `{"context":${context}}`, headers: snapshot?.etag ? { "if-none-match": snapshot.etag } : undefined };
    const { headers, body } = await post<BulkResponse>(this.#config, `${OFREP}evaluate/flags${query}`, init, request);
    const flags = body ? indexFlags(body) : snapshot?.flags;
    if (!flags) throw new Error(`invalid response from ${this.#config.addr}: expected flags`);
    const ageMs = Number(headers.get("hoist-age-ms"));
    const applied = Number(headers.get("hoist-revision"));
    if (!position.accept(headers.get("hoist-epoch"), applied, body?.metadata?.["hoist.revision"], sentAt - ageMs)) {
      throw new Error(`${this.#config.addr} has older flags than this page`);
    }
    return {
      snapshot: { flags, context, etag: headers.get("etag") },
      ageMs,
      streamUri: body?.eventStreams?.[0]?.endpoint?.requestUri,
    };
  }

  #follow(uri: string): void {
    const { addr, token } = this.#config;
    const first = !this.#source;
    // The server may not know the path prefix under which a proxy publishes it, so addr replaces any prefix.
    this.#source = { url: addr + uri.slice(uri.indexOf(OFREP)), version: new URLSearchParams(uri).get("since") ?? "" };
    const source = () => this.#source!;
    if (first) shareStream(`hoist.1 ${addr} ${token}`, source, (state) => this.#onStreamState(state), this.#signal);
  }

  #onStreamState(state: StreamState): void {
    const stream = Math.abs(Date.now() - state.heardAt) < SILENCE_MS ? state : undefined;
    if (state.ended) {
      // The next stream announces any change in between, so a poll is soon enough.
      if (this.#stream && !this.#interrupted) {
        this.#interrupted = true;
        if (!this.failure) this.#delayPoll(Math.random() * FIRST_POLL_MS);
      }
    } else if (state.changed || (stream?.version !== this.#stream?.version && stream?.version !== this.#source?.version)) {
      // Comparing versions also catches the events that this tab missed, and a stream that has just broken.
      this.#outdated = true;
    }
    this.#stream = stream;
    this.#loadIfNeeded();
  }

  #loadIfNeeded(): void {
    if (this.#request || this.#signal.aborted) return;
    const mustPoll =
      !this.#stream || this.#stream.version !== this.#source?.version || this.#interrupted || this.failure || this.serverIsBehind;
    if (this.#outdated || (!this.#pollTimer && mustPoll)) void this.load();
  }
}
