import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { config, progress, startFake, type Frame } from "./fake.js";
import { scratch, watch, type Scope } from "./helpers.js";

const six: Frame = { case: "difference", value: { epoch: "e", from: 5n, to: 6n, changedAt: 78n, upserts: [config("a", "six")] } };

/** A fake server, and a cache file in which `a` is "five" at revision 5. */
async function cached(t: Scope) {
  const [fake, cacheFile] = [await startFake(t), join(scratch(), "flags")];
  const { client } = watch(t, { addr: fake.addr, cacheFile });
  const five: Frame = { case: "snapshot", value: { epoch: "e", revision: 5n, changedAt: 77n, records: [config("a", "five")], last: true } };
  (await fake.accept()).send(five, progress(5n, 100_000n));
  await client.ready();
  await client.close();
  return { fake, cacheFile, options: { addr: fake.addr, cacheFile, cacheWaitMs: 600_000 } };
}

test("close: renews the file after a start without wait", async (t) => {
  const { fake, cacheFile, options } = await cached(t);
  const { client } = watch(t, { ...options, cacheWaitMs: 0 });
  await client.ready();
  const stream = await fake.accept();
  const closed = client.close();
  stream.send(six, progress(6n));
  await closed;
  assert.match(readFileSync(cacheFile, "utf8"), /six/);
});

test("cache file: has an unknown age after the clock was set back", async (t) => {
  const { options } = await cached(t);
  t.mock.method(Date, "now", () => 1e12);
  const { value, ageMs } = watch(t, options).client.stringDetails("a", "");
  assert.deepEqual([value, ageMs], ["five", Infinity]);
});

test("waitCurrent: rejects an invalid timeout", async (t) => {
  await assert.rejects(watch(t, { addr: (await startFake(t)).addr }).client.waitCurrent(-1), /invalid timeoutMs/);
});

test("cache file: warns about another token unless the tenant is set", async (t) => {
  for (const tenant of ["", "shop"]) {
    const fake = await startFake(t);
    const options = { addr: fake.addr, cacheFile: join(scratch(), "flags"), environment: "prod", tenant, token: "first" };
    const { client } = watch(t, options);
    (await fake.accept()).send({ case: "snapshot", value: { epoch: "e", revision: 5n, last: true } }, progress(5n));
    await client.ready();
    await client.close();
    for (const token of ["first", "second"]) {
      const { log } = watch(t, { ...options, token });
      (await fake.accept()).send(progress(5n));
      assert.equal(log.join().includes("another tenant"), !tenant && token === "second");
    }
  }
});
