/** The client for the App Router of Next.js 15 and later. */
import { AsyncResource } from "node:async_hooks";
import { headers } from "next/headers";
import { after, connection } from "next/server";
import { Client } from "./client.js";
import { Events } from "./events.js";
import { VERSION } from "./identity.js";
import { checkOptions, type Options } from "./options.js";
import { keyOf } from "./reload.js";

/** Requests wait for the start, so it is shorter than that of other clients. It leaves time for the default `cacheWaitMs`. */
const START_TIMEOUT_MS = 2000;

interface Registry {
  /** By the key of their options. */
  readonly clients: Map<string, SharedClient>;
  /** The keys whose clients count HTTP requests. */
  readonly counting: Set<string>;
}

/** The registry is global, because Next.js bundles this module separately for pages, route handlers and the proxy. */
const REGISTRY = Symbol.for(`hoistflags ${VERSION} Next.js clients`);
const { clients, counting } = ((globalThis as { [REGISTRY]?: Registry })[REGISTRY] ??= {
  clients: new Map<string, SharedClient>(),
  counting: new Set<string>(),
});

/**
 * Returns the process's client for these options, and makes Next.js render the caller for each request. Call it wherever you read a flag.
 * It rejects if the options are invalid or Next.js would cache the result, but never because hoist is unreachable: after
 * `startTimeoutMs` (default: 2,000), the client serves your defaults until flags arrive.
 */
export async function getClient(options: Options): Promise<Client> {
  await connection();
  // Under force-static, connection() returns although there is no request. Next.js then provides no headers, not even Host.
  if ((await headers()).keys().next().done) {
    throw new Error(
      'hoist: a route with dynamic = "force-static" cannot read flags, because a kill would not reach its cached response; ' +
        "remove that setting, or read the flag in a client component",
    );
  }
  checkOptions(options);
  const client = findOrStartClient(options);
  client.delayExit();
  await client.started;
  return client;
}

/**
 * `Client.countHttpRequests` for the client of `getClient` with equal options. Await it in `register` of instrumentation.ts. It waits for
 * the first flags as `getClient` does.
 */
export async function countHttpRequests(options: Options): Promise<void> {
  checkOptions(options);
  counting.add(keyOf(options));
  const client = findOrStartClient(options);
  client.countHttpRequests();
  await client.started;
}

/** Marks the current request as failed. Call it in `onRequestError` of instrumentation.ts: a streamed page fails with the status 200. */
export function failRequest(): void {
  for (const client of clients.values()) client.failRequest();
}

function findOrStartClient(options: Options): SharedClient {
  const key = keyOf(options);
  if (!clients.has(key)) clients.set(key, new SharedClient(key, options));
  return clients.get(key)!;
}

class SharedClient extends Client {
  /** Resolves at the first flags, or without them after the timeout. */
  readonly started: Promise<void>;
  readonly #key: string;
  /** Removes the signal listeners. It is undefined after `close`. */
  #removeListeners: (() => void) | undefined;
  /** Next.js's `after`, in the scope of a request. */
  #after: ((task: Promise<void>) => void) | undefined;

  constructor(key: string, options: Options) {
    super({ ...options, startTimeoutMs: options.startTimeoutMs ?? START_TIMEOUT_MS });
    this.#key = key;
    if (counting.has(key)) this.countHttpRequests();
    this.#removeListeners = onShutdown(() => {
      const closed = super.close(); // the client stays registered, for the requests that are still running
      this.#after?.(closed);
    });
    const events = new Events(options.logger);
    this.started = this.ready().catch(() => events.log(`your defaults are served until flags arrive: ${this.status().error?.message}`));
  }

  /** Makes Next.js wait for the last reports, as it does for all tasks of `after`. It must be called during a request. */
  delayExit(): void {
    this.#after ??= AsyncResource.bind((task: Promise<void>) => after(task));
  }

  /** A closed client gets no kills, so the next request starts a new client. */
  override close(): Promise<void> {
    if (this.#removeListeners) clients.delete(this.#key);
    this.#removeListeners?.();
    this.#removeListeners = undefined;
    return super.close();
  }
}

/**
 * Calls a listener when Next.js's own server receives a signal to stop. Other hosts get no listener, because it would keep the signal
 * from ending the process. Returns a function that removes the listener.
 */
function onShutdown(listener: () => void): () => void {
  if (!process.title.startsWith("next-server") || process.env.NEXT_MANUAL_SIG_HANDLE) return () => {};
  process.once("SIGINT", listener).once("SIGTERM", listener);
  return () => void process.off("SIGINT", listener).off("SIGTERM", listener);
}
