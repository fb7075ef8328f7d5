// Helpers for browser tests and screenshots: they start a server on a free port, launch a browser and sign in.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { createInterface } from "node:readline";
import { after } from "node:test";
import { setTimeout } from "node:timers/promises";
import { chromium } from "playwright-core";
import { pasteInto, installPollControl, typeInto } from "./typing.mjs";

export const binary = process.env.HOIST_BINARY ?? "../../bin/hoist";

/** A server of a test is mostly idle. With one thread and fewer garbage collections, it needs less CPU time. */
const serverEnv = { GOMAXPROCS: "1", GOGC: "400", ...process.env };

const viewport = { width: 1440, height: 900 };

/** How long a test waits before it fails. HOIST_TEST_TIMEOUT_MS shortens that while tests are being written. */
const patienceMs = Number(process.env.HOIST_TEST_TIMEOUT_MS ?? 120_000);

/** HOIST_TEST_LATENCY_MS delays the API requests and scripts of the UI. A test that reads a screen before it has loaded then fails. */
const latencyMs = Number(process.env.HOIST_TEST_LATENCY_MS ?? 0);

/**
 * findBrowser returns the path of Chromium. It prefers the headless shell, which needs half the CPU time. CHROMIUM overrides the search.
 */
function findBrowser() {
  for (const name of [process.env.CHROMIUM, "chromium-headless-shell", "chromium", "chromium-browser", "google-chrome"].filter(Boolean)) {
    try {
      return execFileSync("which", [name], { encoding: "utf8" }).trim();
    } catch {
      // try the next name
    }
  }
  throw new Error("there is no Chromium; install it, or name one in CHROMIUM");
}

const tempRoot = mkdtempSync(join(tmpdir(), "hoist-browser-test-"));
process.on("exit", () => rmSync(tempRoot, { recursive: true, force: true, maxRetries: 5 }));

/** makeTempDir creates a directory that is removed when the process exits. */
export const makeTempDir = () => mkdtempSync(join(tempRoot, "t"));

/** eventually polls until check returns a truthy value, and returns that value. */
export async function eventually(what, check) {
  for (const deadline = Date.now() + patienceMs; Date.now() < deadline; await setTimeout(100)) {
    const result = await check();
    if (result) {
      return result;
    }
  }
  assert.fail(`timed out waiting for ${what}`);
}

/** listen binds a server to a port that the kernel chooses, and returns the port. */
export async function listen(server) {
  await once(server.listen(0, "127.0.0.1"), "listening");
  return server.address().port;
}

/** startServer starts `hoist server` on ports that the kernel chooses. It returns the API's URL, and a function that stops the server. */
export async function startServer(args) {
  const addresses = ["--http", "--peer", "--gossip"].map((option) => `${option}=127.0.0.1:0`);
  const server = spawn(binary, ["server", ...addresses, "--disk-ballast=0", "--stop-with-stdin", ...args], {
    stdio: ["pipe", "ignore", "pipe"],
    env: serverEnv,
  });
  const closed = once(server, "close");
  const url = await new Promise((resolve, reject) => {
    createInterface({ input: server.stderr }).on("line", (line) => {
      if (line.includes('"msg":"serving"')) {
        resolve(`http://${JSON.parse(line).http}`);
      } else if (!/"level":"(INFO|WARN)"/.test(line)) {
        console.error(line);
      }
    });
    closed.then(([code]) => reject(new Error(`hoist server exited with code ${code}`)), reject);
  });
  return { url, stop: () => (server.stdin.end(), closed) };
}

/** These arguments save CPU time. They affect neither the layout nor the behaviour of a page. */
const lowCpuArguments = [
  // Fewer processes exchange fewer messages.
  "--in-process-gpu",
  "--enable-features=NetworkServiceInProcess2",
  // A page is closed before optimizing its scripts would pay off.
  "--js-flags=--max-optimized-bytecode-size=0 --no-maglev --min-semi-space-size=16 --single-threaded-gc",
  "--v8-cache-options=none",
  // With so little memory for tiles, Chromium rasterizes almost nothing.
  "--force-gpu-mem-available-mb=1",
];

/**
 * launchBrowser starts Chromium with background networking off, so that it does not check for updates, and without an emulated GPU.
 * Screenshots and measurements need lowCpu: false.
 */
export const launchBrowser = ({ lowCpu = true } = {}) =>
  chromium.launch({
    executablePath: findBrowser(),
    env: { ...process.env, LANGUAGE: "en_US" },
    args: [
      "--disable-gpu",
      "--disable-software-rasterizer",
      "--disable-background-networking",
      "--disable-component-update",
      "--disable-sync",
      "--no-first-run",
      ...(lowCpu ? lowCpuArguments : []),
    ],
  });

/** The browser that all tests of this process share. Its contexts have one clipboard, so a test that reads it launches its own browser. */
export const browser = await launchBrowser();
after(() => browser.close());

/**
 * startDevServer starts `hoist dev` with these definitions and arguments. It returns the URL, an admin token, a server token and API
 * helpers.
 */
export async function startDevServer(definitions, args = []) {
  const file = join(makeTempDir(), "flags.json");
  writeFileSync(file, JSON.stringify(definitions));
  const server = spawn(binary, ["dev", file, "--http", "127.0.0.1:0", "--stop-with-stdin", ...args], { env: serverEnv });
  /** The one-time sign-in link that the server prints. */
  const link = new Promise((found) => {
    createInterface({ input: server.stderr }).on("line", (line) => {
      const address = / (http\S+#code=\S+)$/.exec(line)?.[1];
      if (address) {
        found(address);
      } else {
        console.error(line);
      }
    });
  });
  const lines = createInterface({ input: server.stdout })[Symbol.asyncIterator]();
  const next = async () => (await lines.next()).value;
  const [url, admin, backend] = [await next(), await next(), await next()];
  assert.ok(backend, "hoist dev did not start");

  /** call calls a procedure and asserts that it succeeds. */
  const call = async (procedure, request, token = admin) => {
    const answer = await fetch(`${url}/hoist.v1.${procedure}`, {
      method: "POST",
      headers: { Authorization: `Bearer ${token}`, "Content-Type": "application/json" },
      body: JSON.stringify(request),
    });
    const body = await answer.json();
    assert.ok(answer.ok, `${procedure}: ${body.message}`);
    return body;
  };

  /** evaluateVariant evaluates a flag through OFREP and returns the variant. */
  const evaluateVariant = async (key, context = {}) => {
    const answer = await fetch(`${url}/ofrep/v1/evaluate/flags/${key}`, {
      method: "POST",
      headers: { Authorization: `Bearer ${backend}`, "Content-Type": "application/json" },
      body: JSON.stringify({ context: { targetingKey: "user-1", ...context } }),
    });
    return (await answer.json()).variant;
  };

  /** approve approves a change request as it is now, even if it was edited. */
  const approve = async (id, token) => {
    const { change } = await call("ChangeService/Get", { id }, token);
    return call("ChangeService/Move", { id, move: "approve", diffHash: change.diffHash }, token);
  };

  return { url, link, admin, backend, call, approve, evaluateVariant, signal: (name) => server.kill(name), stop: () => server.stdin.end() };
}

/**
 * newContext returns a fresh browser context. Its timeout exceeds the longest poll interval of the UI, and delays only failing tests.
 * The first-run checklist is hidden unless the option checklist is set.
 */
export async function newContext(browser, { checklist, ...options } = {}) {
  const context = await browser.newContext({ reducedMotion: "reduce", ...options });
  context.setDefaultTimeout(patienceMs);
  if (!checklist) {
    await context.addInitScript('try { localStorage.setItem("hoist-checklist/default", "closed") } catch {}');
  }
  await context.addInitScript(installPollControl);
  if (latencyMs > 0) {
    await context.route(/\/hoist\.v1\.|\.js$/, (route) => setTimeout(latencyMs).then(() => route.fallback()));
  }
  const build = process.env.HOIST_UI_DIR;
  if (build) {
    await context.route(/\/ui\/[^/?]+\.(js|css|woff2)$/, (route) => route.fulfill({ path: join(build, basename(route.request().url())) }));
  }
  return context;
}

/** newPage opens a page in a fresh context. */
export const newPage = async (browser, options) => (await newContext(browser, { viewport, ...options })).newPage();

/** signIn creates a session for a token through the API, and opens the UI. */
export async function signIn(page, url, token, address = "?env=dev") {
  const response = await page.request.post(`${url}/ui/session`, { headers: { Authorization: `Bearer ${token}` }, data: {} });
  assert.ok(response.ok(), `sign-in: ${await response.text()}`);
  await page.goto(`${url}/ui/${address}`);
  await page.locator("nav.nav").waitFor();
}

/** signInByForm pastes a token into the sign-in screen, for one test. It fails the test on uncaught page errors. */
export async function signInByForm(t, browser, url, token, address) {
  const page = await borrowPage(t, browser);
  await page.goto(`${url}/ui/${address}`);
  await pasteInto(page.getByLabel("Token"), token);
  await page.keyboard.press("Enter");
  await page.locator("nav.nav").waitFor();
  return page;
}

/** Blank pages of the shared browser, by the options of their context. A used page has warm caches, which a new one must fill. */
const idlePages = new Map();

/** resetPage removes what a test has left in a page and its context. */
async function resetPage(page, options) {
  const context = page.context();
  await Promise.all(context.pages().map((other) => other !== page && other.close()));
  await page.evaluate('addEventListener("pagehide", () => [localStorage, sessionStorage].forEach((storage) => storage.clear()))');
  await page.goto("about:blank"); // before the routes are removed, which would release the requests that they hold
  await page.unrouteAll({ behavior: "ignoreErrors" });
  ["pageerror", "console", "request"].forEach((event) => page.removeAllListeners(event));
  await Promise.all([context.clearCookies(), page.setViewportSize(options.viewport ?? viewport), page.mouse.move(-1, -1)]);
}

/**
 * borrowPage returns a blank page for one test, and fails the test if the page had uncaught errors. The options are those of newContext.
 * A test that changes more than resetPage undoes, such as the clock, must set reuse: false.
 */
async function borrowPage(t, owner, { reuse = owner === browser, ...options } = {}) {
  const key = JSON.stringify(options);
  const idle = idlePages.get(key) ?? idlePages.set(key, []).get(key);
  const page = (reuse && idle.pop()) || (await newPage(owner, options));
  const errors = [];
  page.on("pageerror", (e) => errors.push(e.message));
  t.after(() => (reuse ? resetPage(page, options).then(() => idle.push(page)) : page.context().close()));
  t.after(() => assert.deepEqual(errors, []));
  return page;
}

/** chooseAction clicks an action in the menu of a review or a flag. */
export async function chooseAction(page, name) {
  await page.getByRole("button", { name: "More actions" }).click();
  await page.locator(".action-list").getByText(name, { exact: true }).click();
}

/** addKeyRule adds a rule on targetingKey, without values, to the flag on the screen. */
export async function addKeyRule(page) {
  await page.getByRole("button", { name: "Add a rule", exact: true }).click();
  await pasteInto(page.locator('[aria-label="Attribute"]:focus'), "targetingKey");
}

/** addMetric adds a metric of a kind, such as Prometheus, to the form of a rollout or a template. */
export async function addMetric(page, kind) {
  await page.getByRole("button", { name: "Add metric" }).click();
  await page.locator(".action-list").getByText(`${kind} metric`).click();
}

/** waitForMerge returns when the draft includes a concurrent edit that does not conflict with it. */
export const waitForMerge = (page) => page.getByText("Your unsaved draft now includes that.").waitFor();

/** chooseLater gives the draft a start, and optionally an end. Both are local times, such as 2040-03-01T09:00. */
export async function chooseLater(page, start, end) {
  await page.getByRole("radio", { name: "Later" }).check();
  await typeInto(page.getByLabel("Start time"), start);
  if (end) {
    await page.getByRole("checkbox", { name: "Until" }).check();
    await typeInto(page.getByLabel("End time"), end);
  }
}

/** addSegmentKeys adds keys, one per line, to the draft of the segment on the screen. */
export async function addSegmentKeys(page, keys, list = "Included keys") {
  const dialog = page.getByRole("dialog");
  await page.getByRole("button", { name: "Add or remove keys" }).click();
  await typeInto(dialog.getByLabel("Keys, one per line"), keys);
  await dialog.getByLabel("List", { exact: true }).selectOption(list);
  await dialog.getByRole("button", { name: "Add keys", exact: true }).click();
  await dialog.waitFor({ state: "detached" });
}

/** visit signs in for one test, and fails the test on uncaught page errors. Its helpers count the steps of a task. */
export async function visit(t, browser, url, token, address, options) {
  const page = await borrowPage(t, browser, options);
  await signIn(page, url, token, address);
  let steps = 0;
  return {
    page,
    click: (locator) => (steps++, locator.click()),
    fill: (locator, text) => (steps++, typeInto(locator, text)),
    select: (locator, option) => (steps++, locator.selectOption(option)),
    steps: () => steps,
  };
}
