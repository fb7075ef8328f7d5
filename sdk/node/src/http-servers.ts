// Counts the requests of every HTTP server of the process, by wrapping `emit` on the prototypes of Node's servers.
import http from "node:http";
import http2 from "node:http2";
import https from "node:https";
import { VERSION } from "./identity.js";
import { serveRequest, serveStream } from "./middleware.js";
import type { RequestCounter } from "./requests.js";

interface Emitter {
  emit: (this: unknown, ...event: unknown[]) => boolean;
}

/** The registry is global, because a bundler or a hot reload may evaluate this module again. */
const REGISTRY = Symbol.for(`hoistflags ${VERSION} HTTP counters`);

/** Passes all requests to a counter, until its client is closed. */
export function countHttpServers(counter: RequestCounter): void {
  if (counter.closing.aborted) return;
  const counters = ((globalThis as { [REGISTRY]?: Set<RequestCounter> })[REGISTRY] ??= wrapServers());
  if (counters.has(counter)) return;
  counters.add(counter);
  counter.closing.addEventListener("abort", () => counters.delete(counter));
  counter.announce();
}

/** Returns the set of counters that the wrappers serve. They are never removed, because a monitoring agent may have wrapped them. */
function wrapServers(): Set<RequestCounter> {
  const counters = new Set<RequestCounter>();
  // Node does not export the classes of HTTP/2 servers.
  const http2Prototypes = [http2.createServer(), http2.createSecureServer()].map((server): unknown => Object.getPrototypeOf(server));
  for (const prototype of [http.Server.prototype, https.Server.prototype, ...http2Prototypes] as Emitter[]) {
    // An inherited method is looked up at each call, because an agent or node:domain may replace it later.
    const original = Object.hasOwn(prototype, "emit") ? { emit: prototype.emit } : (Object.getPrototypeOf(prototype) as Emitter);
    prototype.emit = function (...event) {
      let emit = () => original.emit.apply(this, event);
      for (const counter of counters) emit = wrapEvent(counter, event, emit);
      return emit();
    };
  }
  return counters;
}

/** Returns `emit` itself, unless the event starts a request. HTTP/2 emits `request` inside of `stream`. */
function wrapEvent(counter: RequestCounter, [name, first, second]: unknown[], emit: () => boolean): () => boolean {
  if ((name === "request" || name === "checkContinue" || name === "checkExpectation") && second instanceof http.ServerResponse) {
    return () => serveRequest(counter, first as http.IncomingMessage, second as http.ServerResponse, emit);
  }
  if (name === "stream" && typeof (first as Partial<http2.ServerHttp2Stream> | undefined)?.respondWithFD === "function") {
    return () => serveStream(counter, first as http2.ServerHttp2Stream, second as http2.IncomingHttpHeaders, emit);
  }
  return emit;
}
