// Scripts that end without calling close, against the real hoist binary.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { createServer, type AddressInfo } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { promisify } from "node:util";
import type { Options } from "../src/options.js";
import { scratch } from "./helpers.js";
import { startHoist } from "./hoist.js";

const PROVIDER_URL = JSON.stringify(new URL("../src/openfeature.js", import.meta.url));
const START_PROVIDER = `await new (await import(${PROVIDER_URL})).HoistProvider(flags).initialize();`;

function scriptArguments(options: Options, body: string): string[] {
  const code = `import { Client } from ${JSON.stringify(new URL("../src/index.js", import.meta.url))};
    const flags = new Client(${JSON.stringify({ application: "script", startTimeoutMs: 60_000, ...options })});
    ${body}`;
  return ["--input-type=module", "-e", code];
}

async function runScript(options: Options, body: string): Promise<string> {
  return (await promisify(execFile)(process.execPath, scriptArguments(options, body), { timeout: 60_000 })).stdout;
}

test("autoClose: a finished script sends its last reports and exits", async (t) => {
  const hoist = await startHoist(t);
  const cacheFile = join(scratch(), "flags");
  const body = `await flags.ready();
    await flags.waitCurrent();
    flags.number("cart.max-items", 0);
    flags.track("purchase", { targetingKey: "ann" });
    console.log(await flags.flush(), flags.number("cart.max-items", 0));`;
  assert.equal(await runScript({ ...hoist.options, cacheFile }, body), "true 99\n");
  assert.match(await hoist.run("flag usage cart.max-items"), /2 evaluations/);
  assert.doesNotMatch(await hoist.run("clients"), /script on/);
  assert.ok(existsSync(cacheFile));
});

test("autoClose: a script exits while the server is silent", async (t) => {
  const silent = createServer((socket) => socket.resume().on("error", () => {})).listen(0, "127.0.0.1");
  t.after(() => silent.close());
  await once(silent, "listening");
  const addr = `127.0.0.1:${(silent.address() as AddressInfo).port}`;
  const body = `await flags.ready().catch(() => console.log("no flags")); flags.track("purchase", { targetingKey: "ann" });`;
  assert.equal(await runScript({ addr, startTimeoutMs: 200 }, body), "no flags\n");
});

for (const [name, autoClose, body] of [
  ["a script that has removed its listener exits", undefined, `flags.on("CHANGED", () => {})();`],
  ["a script with a listener exits once it closes the client", undefined, `flags.on("CHANGED", () => {}); await flags.close();`],
  ["with true, a script with a listener exits", true, `flags.on("CHANGED", () => {});`],
  ["the listeners of the OpenFeature provider do not count", undefined, START_PROVIDER],
] as const) {
  test(`autoClose: ${name}`, async (t) => {
    const hoist = await startHoist(t);
    assert.equal(await runScript({ ...hoist.options, autoClose }, `await flags.ready(); ${body} console.log("done");`), "done\n");
  });
}

const PRINT_KILL = `console.log(flags.boolean("new-checkout", true))`;
const POLL_FOR_KILL = `setInterval(() => flags.boolean("new-checkout", true) || ${PRINT_KILL}, 10)`;

for (const [name, autoClose, work] of [
  ["a listener keeps the process alive", undefined, `flags.on("CHANGED", () => ${PRINT_KILL});`],
  ["with false, the client keeps the process alive", false, `${POLL_FOR_KILL}.unref();`],
  ["a script that still works gets kills", undefined, `${POLL_FOR_KILL};`],
] as const) {
  test(`autoClose: ${name}`, async (t) => {
    const hoist = await startHoist(t);
    const body = `await flags.ready();
      ${work}
      process.on("beforeExit", () => console.log("idle"));
      console.log("ready");`;
    const script = spawn(process.execPath, scriptArguments({ ...hoist.options, autoClose }, body));
    t.after(() => script.kill());
    const lines = createInterface(script.stdout)[Symbol.asyncIterator]();
    assert.equal((await lines.next()).value, "ready");
    await hoist.run("flag kill new-checkout");
    assert.equal((await lines.next()).value, "false");
  });
}
