import { listen, type Timer } from "./page.js";
import { followStream, type StreamSource, type StreamState } from "./stream.js";

const PING_MS = 2000;
/** How long a new tab waits for a leader's reply. */
const FIRST_PING_MS = 300;
/** How long a new leader waits before it connects, so that simultaneous claims open only one stream. */
const CLAIM_MS = 100;

/** The leader's state. Of two leaders, the one with the higher term stays. */
interface Announcement extends StreamState {
  term: number;
}

type Message = Announcement | "ping" | "resign";

/**
 * Shares one stream between all tabs that use the same `name`, until `signal` aborts. `onState` is also called periodically.
 * A page leaves the election while it is frozen or in the back/forward cache.
 */
export function shareStream(name: string, source: () => StreamSource, onState: (state: StreamState) => void, signal: AbortSignal): void {
  let leave: (() => void) | undefined;
  const suspend = () => {
    leave?.();
    leave = undefined;
  };
  const resume = () => {
    if (leave) return;
    leave = joinElection(name, source, onState);
    onState({ heardAt: 0 });
  };
  listen(signal, ["pagehide", "freeze"], suspend);
  listen(signal, ["pageshow", "resume"], resume);
  signal.addEventListener("abort", suspend);
  leave = joinElection(name, source, onState);
}

/**
 * Returns a function that leaves the election. Followers ping and the leader replies, because browsers throttle the timers of hidden tabs
 * but not their messages. Web Locks would not detect a suspended leader, and need HTTPS.
 */
function joinElection(name: string, source: () => StreamSource, onState: (state: StreamState) => void): () => void {
  const channel = typeof BroadcastChannel === "undefined" ? undefined : new BroadcastChannel(name);
  const send = (message: Message) => channel?.postMessage(message);
  let latest: Announcement = { term: 0, heardAt: 0 };
  /** Set while this tab leads. */
  let stopStream: (() => void) | undefined;
  let replied = false;
  let timer: Timer;

  function accept(announcement: Announcement): void {
    latest = { ...announcement, changed: false };
    onState(announcement);
  }

  function lead(): void {
    const term = Math.floor(latest.term) + 1 + Math.random();
    const announce = (state: StreamState) => {
      send({ ...state, term });
      accept({ ...state, term });
    };
    stopStream = followStream(source, announce, CLAIM_MS);
    announce({ heardAt: 0 });
  }

  function tick(): void {
    timer = setTimeout(tick, PING_MS);
    if (stopStream) return onState(latest);
    if (!replied) return lead();
    replied = false;
    send("ping");
  }

  channel?.addEventListener("message", ({ data }: MessageEvent<Message>) => {
    if (data === "resign") {
      if (!stopStream) lead();
    } else if (data !== "ping" && (!stopStream || data.term > latest.term)) {
      stopStream?.();
      stopStream = undefined;
      replied = true;
      accept(data);
    } else if (stopStream) {
      send(latest);
    }
  });
  send("ping");
  timer = setTimeout(tick, FIRST_PING_MS);

  return () => {
    clearTimeout(timer);
    if (stopStream) send("resign");
    stopStream?.();
    channel?.close();
  };
}
