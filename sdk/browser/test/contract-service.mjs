// The test service for the contract tests; see sdk/spec/contract.md. It runs in Node with the globals of a page, because the harness starts
// dozens of clients at once. browser.test.mjs tests what depends on a real browser.
import { setMaxListeners } from "node:events";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { OpenFeature, ProviderEvents, ProviderStatus } from "@openfeature/web-sdk";
import { HoistProvider } from "hoistflags-browser";

setMaxListeners(0); // a browser has no limit
const origin = "https://shop.example";
const page = new EventTarget();
const nodeFetch = fetch;
const storage = Object.create({
  getItem: (key) => storage[key] ?? null,
  setItem: (key, value) => (storage[key] = value),
  removeItem: (key) => delete storage[key],
});
Object.defineProperty(globalThis, "localStorage", { value: storage });
Object.assign(globalThis, {
  document: { hidden: false },
  location: { origin },
  addEventListener: page.addEventListener.bind(page),
  fetch: (url, init) => nodeFetch(url, { ...init, headers: { ...init.headers, origin } }),
});

const client = OpenFeature.getClient();
const print = (line) => process.stdout.write(JSON.stringify(line) + "\n");
const isReady = () => client.providerStatus === ProviderStatus.READY;
let lastError;

/** Parses a request, with a bigint for each integer that a number would round. */
function parse(line) {
  const marked = line.replace(/"(?:[^"\\]|\\.)*"|[-+.\deE]+/g, (token) =>
    /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token)) ? `{"$bigint":"${token}"}` : token,
  );
  return JSON.parse(marked, (_, value) => (value?.$bigint ? BigInt(value.$bigint) : value));
}

/** Reports whether the condition became true in time. */
async function within(timeoutMs, condition) {
  const deadline = performance.now() + timeoutMs;
  while (!condition() && performance.now() < deadline) await sleep(10);
  return condition();
}

/** Changes the page's context, and waits for its flags. */
async function useContext(context = {}) {
  if (!isDeepStrictEqual(context, OpenFeature.getContext())) await OpenFeature.setContext(context);
}

const operations = {
  start({ options: { addr, token, context, units, exposureAttributes, ...unknown } }) {
    delete unknown.startTimeoutMs; // only "ready" waits
    if (Object.keys(unknown).length > 0) throw new Error(`unknown options ${Object.keys(unknown)}`);
    // The ERROR event reports a failed start. With setProvider, OpenFeature would log it a second time.
    OpenFeature.setProviderAndWait(new HoistProvider({ addr, token, units, exposureAttributes }), context).catch(() => {});
    const events = { READY: "Ready", STALE: "Stale", CHANGED: "ConfigurationChanged", ERROR: "Error" };
    for (const [event, name] of Object.entries(events)) {
      client.addHandler(ProviderEvents[name], (details) => print({ event, flags: details?.flagsChanged?.toSorted() }));
    }
    client.addHandler(ProviderEvents.Error, (details) => (lastError = details?.message));
  },
  async ready({ timeoutMs }) {
    if (!(await within(timeoutMs, isReady))) throw new Error(`not ready: ${lastError}`);
  },
  async evaluate({ flag, type, default: fallback, context }) {
    await useContext(context);
    const getter = `get${type[0].toUpperCase()}${type.slice(1)}Details`;
    const { value, variant, reason, errorCode, flagMetadata } = client[getter](flag, fallback);
    return { value, variant, reason, errorCode, label: flagMetadata["hoist.label"], stale: !isReady() };
  },
  status: () => ({ connected: isReady() }),
  async track({ event, context, value }) {
    await useContext(context);
    client.track(event, { value });
  },
  async flush() {
    page.dispatchEvent(new Event("visibilitychange"));
    return { accepted: await within(5000, () => Object.keys(storage).length === 0) };
  },
};

for await (const line of createInterface(process.stdin)) {
  const request = parse(line);
  try {
    if (!Object.hasOwn(operations, request.op)) throw new Error(`unknown op ${request.op}`);
    print((await operations[request.op](request)) ?? {});
  } catch (error) {
    print({ error: error.message });
  }
}
await OpenFeature.close();
// The harness shows this if the process does not exit. Without it, Node itself has hung.
setTimeout(() => console.error("still running because of", process.getActiveResourcesInfo()), 30_000).unref();
