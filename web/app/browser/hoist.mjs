// Helpers for browser tests and screenshots: they start a server on a free port, launch a browser and sign in.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { mkdtempSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { createInterface } from "node:readline";
import { chromium } from "playwright-core";
import { pasteInto, pollControl, typeInto } from "./typing.mjs";

export const binary = process.env.HOIST_BINARY ?? "../../bin/hoist";

/** findBrowser returns the path of Chromium. The variable CHROMIUM overrides the search. */
function findBrowser() {
  for (const name of [process.env.CHROMIUM, "chromium", "chromium-browser", "google-chrome"].filter(Boolean)) {
    try {
      return execFileSync("which", [name], { encoding: "utf8" }).trim();
    } catch {
      // try the next name
    }
  }
  throw new Error("there is no Chromium; install it, or name one in CHROMIUM");
}

// Ports are reserved in blocks below the ephemeral range, as in cluster/freeport, because test files run in concurrent processes.
const blockSize = 50;
let block = [];

/** listen returns a server on the port, or undefined if the port is in use. */
const listen = (port) =>
  new Promise((resolve) => {
    const s = createServer().on("error", () => resolve(undefined)).listen(port, "127.0.0.1", () => resolve(s));
  });

/** freePorts returns unused ports. It never returns a port twice. */
export async function freePorts(count) {
  const ports = [];
  while (ports.length < count) {
    if (block.length === 0) {
      const first = blockSize * randomInt(12_000 / blockSize, 32_000 / blockSize);
      block = (await listen(first))?.unref() ? Array.from({ length: blockSize - 1 }, (_, i) => first + 1 + i) : [];
      continue;
    }
    const port = block.shift();
    const s = await listen(port);
    if (s) {
      await new Promise((closed) => s.close(closed));
      ports.push(port);
    }
  }
  return ports;
}

/** launch starts Chromium with background networking off, so that it does not check for updates. */
export const launch = () =>
  chromium.launch({ executablePath: findBrowser(), env: { ...process.env, LANGUAGE: "en_US" }, args: ["--disable-background-networking", "--disable-component-update", "--disable-sync", "--no-first-run"] });

/** serve starts `hoist dev` with these definitions and arguments. It returns the URL, an admin token, a server token and API helpers. */
export async function serve(definitions, args = []) {
  const file = join(mkdtempSync(join(tmpdir(), "hoist-page-")), "flags.json");
  writeFileSync(file, JSON.stringify(definitions));
  const server = spawn(binary, ["dev", file, "--http", "127.0.0.1:0", "--stop-with-stdin", ...args], { stdio: ["pipe", "pipe", "pipe"] });
  /** The one-time sign-in link that the server prints. */
  const link = new Promise((found) => {
    createInterface({ input: server.stderr }).on("line", (line) => {
      const address = /^ *(http\S+#code=\S+)$/.exec(line)?.[1];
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

  /** served evaluates a flag through OFREP and returns the variant. */
  const served = async (key, context = {}) => {
    const answer = await fetch(`${url}/ofrep/v1/evaluate/flags/${key}`, {
      method: "POST",
      headers: { Authorization: `Bearer ${backend}`, "Content-Type": "application/json" },
      body: JSON.stringify({ context: { targetingKey: "user-1", ...context } }),
    });
    return (await answer.json()).variant;
  };

  return { url, link, admin, backend, call, served, stop: () => server.stdin.end() };
}

/** newContext returns a fresh browser context. Its long timeout delays only failing tests. */
export async function newContext(browser, options) {
  const context = await browser.newContext(options);
  context.setDefaultTimeout(60_000);
  await context.addInitScript(pollControl);
  const build = process.env.HOIST_UI_DIR;
  if (build) {
    await context.route(/\/ui\/[^/?]+\.(js|css)$/, (route) => route.fulfill({ path: join(build, basename(route.request().url())) }));
  }
  return context;
}

/** signIn opens the UI and signs in with a token. */
export async function signIn(browser, url, token, address = "?env=dev", options = {}) {
  const context = await newContext(browser, { viewport: { width: 1440, height: 900 }, ...options });
  const page = await context.newPage();
  await page.goto(`${url}/ui/${address}`);
  await pasteInto(page.getByLabel("Token"), token);
  await page.keyboard.press("Enter");
  await page.locator("nav.nav").waitFor();
  return { context, page };
}

/** visit signs in for one test, and fails the test on uncaught page errors. Its click and fill helpers count the steps of a task. */
export async function visit(t, browser, url, token, address, options) {
  const { context, page } = await signIn(browser, url, token, address, options);
  t.after(() => context.close());
  const broken = [];
  page.on("pageerror", (e) => broken.push(e.message));
  t.after(() => assert.deepEqual(broken, []));
  let steps = 0;
  return {
    page,
    click: (locator) => (steps++, locator.click()),
    fill: (locator, text) => (steps++, typeInto(locator, text)),
    steps: () => steps,
  };
}
