import { backoffMs } from "./http.js";
import type { Timer } from "./page.js";

/** Servers send a comment every 15 s. A stream that is silent for longer is half-open, or buffered by a proxy. */
export const SILENCE_MS = 20_000;

/** The state of the stream of change events. */
export interface StreamState {
  /** When the last bytes arrived, by Date.now(). It is 0 while the stream is closed. */
  heardAt: number;
  /** Identifies the server's flags. It is opaque, and is only compared with the version of a bulk response. */
  version?: string;
  /** From the last event. A server that receives it with a request waits until it has applied that change. */
  etag?: string;
  /** Whether this state was caused by a change event. */
  changed?: boolean;
  /** Whether the server has ended the stream on purpose. Without a quorum, it does so every few seconds. */
  ended?: boolean;
}

/** A bulk response's stream URL, and the version of its flags. */
export interface StreamSource {
  url: string;
  version: string;
}

/**
 * Follows the change events, with reconnects, until the returned function is called. It does not use EventSource, which hides the
 * keep-alive comments and gives up after an error status.
 */
export function followStream(source: () => StreamSource, onState: (state: StreamState) => void, delayMs: number): () => void {
  let controller: AbortController | undefined;
  let timer: Timer;
  let stopped = false;
  let failures = 0;
  let failingSince = 0;

  function restartTimer(action: () => unknown, ms: number): void {
    clearTimeout(timer);
    if (!stopped) timer = setTimeout(action, ms);
  }

  async function connect(): Promise<void> {
    const request = (controller = new AbortController());
    const { url, version } = source();
    const state: StreamState = { heardAt: 0, version };
    let retryMs = 0;
    let ended = false;
    try {
      restartTimer(() => request.abort(), SILENCE_MS);
      // Without no-store, Chromium's cache lock delays this request while a frozen tab has the same URL open.
      const response = await fetch(url, { signal: request.signal, cache: "no-store" });
      if (!response.ok || !response.headers.get("content-type")?.startsWith("text/event-stream")) return;
      const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
      for (let buffer = "", chunk; !(chunk = await reader.read()).done && !stopped;) {
        restartTimer(() => request.abort(), SILENCE_MS);
        const blocks = (buffer + chunk.value).split("\n\n");
        buffer = blocks.pop()!;
        state.changed = false;
        for (const block of blocks) {
          const readField = (name: string) => new RegExp(`^${name}: ?(.*)`, "m").exec(block)?.[1];
          const data = readField("data");
          retryMs = Number(readField("retry")) || retryMs;
          if (!data) continue;
          state.etag = (JSON.parse(data) as { etag?: string }).etag;
          state.version = readField("id");
          state.changed = true;
        }
        failures = failingSince = 0;
        onState({ ...state, heardAt: Date.now() });
      }
      ended = true;
    } catch {
      // Every tab polls while the stream is closed, and reports the cause if polling fails too.
    } finally {
      request.abort();
      if (!stopped) onState({ heardAt: 0, ended });
      restartTimer(connect, retryMs || backoffMs(++failures, undefined, (failingSince ||= Date.now())));
    }
  }

  restartTimer(connect, delayMs);
  return () => {
    stopped = true;
    clearTimeout(timer);
    controller?.abort();
  };
}
