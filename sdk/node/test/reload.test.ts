// Hot reload: a development server runs the application's modules, and this package, again.
import assert from "node:assert/strict";
import { cpSync, symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { test } from "node:test";
import { Client } from "../src/index.js";
import { HoistProvider } from "../src/openfeature.js";
import { config, difference, progress, snapshot, startFake } from "./fake.js";
import { quiet, scratch, until } from "./helpers.js";

async function importAnotherCopy(): Promise<{ Client: typeof Client }> {
  const folder = scratch();
  cpSync("dist/src", folder, { recursive: true });
  writeFileSync(join(folder, "package.json"), '{ "type": "module" }');
  symlinkSync(resolve("node_modules"), join(folder, "node_modules"));
  return (await import(join(folder, "index.js"))) as { Client: typeof Client };
}

test("hot reload: in development, clients with equal options share a stream until the last one closes", async (t) => {
  const { addr, accept } = await startFake(t);
  const reloaded = await importAnotherCopy();
  const create = (Class: typeof Client, token: string) => {
    const client = new Class({ addr, token, logger: { ...quiet }, startTimeoutMs: 60_000 });
    t.after(() => client.close());
    return client;
  };
  async function serve(value: string) {
    const stream = await accept();
    stream.send(snapshot(1n, [config("a", value)]), progress(1n));
    return stream;
  }

  process.env.NODE_ENV = "development";
  const first = create(Client, "one");
  const stream = await serve("shared");
  await first.ready();
  const second = create(reloaded.Client, "one");
  assert.equal(second.string("a", ""), "shared");

  const provider = new HoistProvider(second);
  await provider.initialize();
  assert.equal((await provider.resolveStringEvaluation("a", "", {})).value, "shared");

  await Promise.all([first.close(), first.close()]);
  stream.send(difference(1n, 2n, [config("a", "changed")]), progress(2n));
  await until(() => second.string("a", "") === "changed");

  assert.equal(create(Client, "two").string("a", "none"), "none");
  process.env.NODE_ENV = "production";
  assert.equal(create(Client, "one").string("a", "none"), "none");

  await second.close();
  await until(() => stream.response.closed);
  process.env.NODE_ENV = "development";
  assert.equal(create(Client, "one").string("a", "none"), "none");
});
