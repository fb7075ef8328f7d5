import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import type { ServerResponse } from "node:http";
import { join } from "node:path";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { RecordKind } from "../src/api/hoist/v1/sync_pb.js";
import { backoff, resumeBackoff } from "../src/backoff.js";
import { Client, type Options } from "../src/index.js";
import { envelope } from "../src/server.js";
import { config, difference, encode, goAway, progress, record, snapshot, startFake, type Frame } from "./fake.js";
import { flag, KINDS, quiet, scratch, until, watch, type Scope } from "./helpers.js";

/** A client that serves the config `a` as "five" at revision 5. */
async function following(t: Scope, options: Partial<Options> = {}, ageMs = 0n) {
  const fake = await startFake(t);
  const watched = watch(t, { addr: fake.addr, ...options });
  const stream = await fake.accept();
  stream.send(snapshot(5n, [config("a", "five")]), progress(5n, ageMs));
  await watched.client.ready();
  return { ...watched, fake, stream };
}

test("stream: ignores a lagging server until it has caught up", async (t) => {
  const { client, fake, stream, next, kinds } = await following(t);
  stream.send(goAway);
  const second = await fake.accept();
  assert.deepEqual([second.asked.epoch, second.asked.revision], ["e", 5n]);
  second.send(snapshot(3n, [config("a", "three")]), progress(3n), difference(3n, 6n, [config("a", "five"), config("b", "new")]));
  assert.deepEqual((await next("CHANGED")).flags, ["b"]);
  assert.equal(client.string("a", ""), "five");
  assert.deepEqual(kinds(), ["READY", "CHANGED"]);
});

test("details: report the revision of the last change, as servers do", async (t) => {
  const cacheFile = join(scratch(), "flags");
  const { client, fake, stream } = await following(t, { cacheFile });
  stream.send(difference(5n, 6n, [config("a", "six")]), progress(9n));
  await until(() => client.status().revision === 9);
  await client.close();
  for (const each of [client, watch(t, { addr: fake.addr, cacheFile }).client]) assert.equal(each.stringDetails("a", "").revision, 6);
});

test("stream: ignores an old diff, and requests a snapshot after a gap", async (t) => {
  const { client, fake, stream } = await following(t);
  stream.send(difference(3n, 4n, [config("a", "four")]), difference(7n, 8n, [config("a", "eight")]));
  assert.equal((await fake.accept()).asked.epoch, "");
  assert.equal(client.string("a", ""), "five");
});

test("stream: never serves a partial diff, and reassembles split records", async (t) => {
  const { client, fake, stream, next } = await following(t);
  stream.send(difference(5n, 6n, [config("a", "half")], true), goAway);
  const { response } = await fake.accept();
  const whole = config("b", "😀");
  const [head, tail] = [
    { ...whole, body: whole.body.subarray(0, -4), more: true },
    { ...whole, body: whole.body.subarray(-4) },
  ];
  for (const byte of encode(difference(5n, 6n, [head], true), difference(5n, 6n, [tail]))) await nextTurn(response.write(Buffer.of(byte)));
  await next("CHANGED");
  assert.deepEqual([client.string("a", ""), client.string("b", "")], ["five", "😀"]);
});

test("stream: applies segment member edits", async (t) => {
  function edit(from: bigint, to: bigint, remove: string[], append: string[], included: number, upserts = [config("a", "five")]): Frame {
    return { case: "difference", value: { epoch: "e", from, to, upserts, memberEdits: [{ segment: "s", remove, append, included }] } };
  }
  const members = (client: Client) => [..."abcde"].filter((targetingKey) => client.boolean("f", false, { targetingKey })).join("");
  const cacheFile = join(scratch(), "flags");
  const { client, fake, stream, next } = await following(t, { cacheFile });
  assert.ok(stream.asked.memberEdits);
  const segment = { ...record({ key: "s", include: ["a", "b", "b"] }), kind: RecordKind.SEGMENT };
  stream.send(difference(5n, 6n, [segment, record(flag("f", { operator: "segment", values: ["s"] }))]));
  await next("CHANGED");
  stream.send(edit(6n, 7n, ["a"], ["c"], 2));
  assert.deepEqual([(await next("CHANGED")).flags, members(client)], [["f"], "bc"]);
  stream.send(edit(6n, 8n, ["b"], ["c", "a", "d"], 3)); // overlaps the previous diff
  assert.deepEqual([(await next("CHANGED")).flags, members(client)], [["f"], "acd"]);
  stream.send(edit(8n, 9n, [], ["e"], 9, [config("a", "half")]));
  assert.equal((await fake.accept()).asked.epoch, "");
  assert.deepEqual([members(client), client.string("a", "")], ["acd", "five"]);
  await client.close();
  assert.equal(members(watch(t, { addr: fake.addr, cacheFile }).client), "acd");
});

test("stream: applies a kill despite definitions with an unknown schema", async (t) => {
  const { client, stream, next, log } = await following(t);
  const newer = [
    { ...config("a", ""), form: 99 },
    record(flag("b", { attribute: "x", operator: "new" })),
    record({ ...flag("c"), novel: 1 }),
  ];
  const killed = record({ ...flag("d"), novel: 1, rules: [], default: { variant: "off", label: "kill" } });
  stream.send(difference(5n, 6n, [...newer, killed]));
  assert.deepEqual((await next("WARNING")).flags, ["a", "b", "c"]);
  assert.deepEqual([client.string("a", ""), client.boolean("c", false), client.boolean("d", true)], ["five", false, false]);
  stream.send(snapshot(7n, newer), difference(7n, 8n, [record(flag("c"))]));
  await until(() => client.status().revision === 8);
  assert.deepEqual([client.string("a", ""), client.unreadable(), log.length], ["five", ["a", "b"], 1]);
});

const MALFORMED: Record<string, (response: ServerResponse) => unknown> = {
  "a web page": (r) => r.setHeader("content-type", "text/html").end("<html>"),
  "the JSON of a proxy": (r) => r.writeHead(502, { "content-type": "application/json" }).end("null"),
  "lines in an error": (r) => r.writeHead(503, { "content-type": "application/json" }).end('{"code":"x","message":"a\\nb\\u001b"}'),
  "a frame of 4 GiB": (r) => r.write(Buffer.of(0, 255, 255, 255, 255)),
  "no protobuf": (r) => r.write(envelope(Buffer.alloc(9, 255))),
  "half a frame": (r) => r.end(encode(progress(1n)).subarray(0, 7)),
  "a mark without flags": (r) => r.write(encode(progress(1n, 0n, ""))),
  "a record that is cut off": (r) => r.write(encode(snapshot(1n, [{ ...config("a", ""), more: true }]))),
  "a closed connection": (r) => r.destroy(),
};
for (const [name, answer] of Object.entries(MALFORMED)) {
  test(`stream: ${name} serves the default and is reported once`, async (t) => {
    const fake = await startFake(t);
    const { client, log, kinds } = watch(t, { addr: fake.addr });
    t.mock.method(Math, "random", () => 0);
    for (let i = 0; i < 3; i++) answer((await fake.accept()).response);
    const good = await fake.accept();
    const { value, errorCode } = client.stringDetails("a", "mine");
    assert.deepEqual([value, errorCode], ["mine", "PROVIDER_NOT_READY"]);
    good.send(snapshot(1n, []), progress(1n));
    await client.ready();
    assert.deepEqual(kinds(), ["ERROR", "READY"]);
    assert.match(log.join("\n"), /^hoist: subscription to \P{Cc}+\nhoist: the subscription has recovered\P{Cc}+$/u);
  });
}

test("stream: is replaced without a warning after a freeze, unless the new one is silent too", async (t) => {
  const { client, fake, log, kinds, next } = await following(t);
  const clock = performance.now.bind(performance);
  let frozenMs = 0;
  t.mock.method(performance, "now", () => clock() + frozenMs);
  frozenMs += 17_000;
  (await fake.accept()).send(progress(6n));
  await until(() => client.status().revision === 6);
  frozenMs += 35_000;
  await fake.accept();
  assert.deepEqual([log, kinds().includes("ERROR")], [[], false]);

  frozenMs += 35_000;
  await next("ERROR");
  assert.match(log.join(), /no data received for 5 s/);
});

test("open: rejects with the cause if no flags arrive", async (t) => {
  const { addr } = await startFake(t);
  await assert.rejects(Client.open({ addr, startTimeoutMs: 20, logger: quiet }), /no flags yet: no server has responded/);
});

test("open: under Next.js, rejects only in the build, where a rejection ends the process", async (t) => {
  const { addr, accept } = await startFake(t);
  const { env } = process;
  t.after(() => (process.env = env));
  process.env = { ...env, NEXT_RUNTIME: "nodejs" };
  const client = await Client.open({ addr, startTimeoutMs: 20, logger: quiet });
  t.after(() => client.close());
  (await accept()).send(snapshot(1n, [config("a", "one")]), progress(1n));
  await until(() => client.string("a", "") === "one");

  process.env.NEXT_PHASE = "phase-production-build";
  await assert.rejects(Client.open({ addr, startTimeoutMs: 20, logger: quiet }), /no flags yet/);
});

test("events: a late listener first receives the current state", async (t) => {
  const cacheFile = join(scratch(), "flags");
  writeFileSync(cacheFile, "half");
  const { client, fake, stream, next } = await following(t, { cacheFile }, 60_000n);
  async function standing() {
    const heard: string[] = [];
    const ends = KINDS.map((kind) => client.on(kind, () => heard.push(kind)));
    await nextTurn();
    for (const end of ends) end();
    return heard;
  }
  assert.deepEqual(await standing(), ["STALE", "WARNING"]);
  stream.response.destroy();
  await next("ERROR");
  assert.deepEqual(await standing(), ["STALE", "ERROR", "WARNING"]);
  const second = await fake.accept();
  second.send(difference(5n, 6n, [config("b", "")]));
  await next("CHANGED");
  assert.deepEqual(await standing(), ["STALE", "ERROR", "WARNING"]); // only a mark ends the outage
  second.send(progress(6n));
  await next("READY");
  assert.deepEqual(await standing(), ["READY", "WARNING"]);
});

for (const [name, revision, epoch, ageMs, want] of [
  ["an older revision", 4n, "e", 0n, "five"],
  ["an epoch that was left behind", 9n, "old", 600_000n, "five"],
  ["a newer revision", 6n, "e", 0n, "other"],
  ["a restored cluster", 1n, "new", 0n, "other"],
] as const) {
  test(`cache file: keeps the newest state when shared with ${name}`, async (t) => {
    const [fake, cacheFile] = [await startFake(t), join(scratch(), "flags")];
    const other = watch(t, { addr: fake.addr, cacheFile }).client;
    await (await following(t, { cacheFile }, 60_000n)).client.close();
    (await fake.accept()).send(snapshot(revision, [config("a", "other")], epoch), progress(revision, ageMs, epoch));
    await other.ready();
    await other.close();
    assert.equal(watch(t, { addr: fake.addr, cacheFile }).client.string("a", ""), want);
  });
}

test("backoff: doubles up to 5 s in the first minute of an outage, and then up to 30 s", (t) => {
  t.mock.method(Math, "random", () => 0.5);
  const pausesAfter = (outageMs: number) => [0, 1, 2, 6, 5000].map((failures) => backoff(failures, outageMs));
  assert.deepEqual(pausesAfter(59_000), [250, 500, 1000, 2500, 2500]);
  assert.deepEqual(pausesAfter(60_000), [250, 500, 1000, 15_000, 15_000]);
});

test("resumeBackoff: a round of all addresses takes at most 5 s", (t) => {
  t.mock.method(Math, "random", () => 1);
  assert.deepEqual([resumeBackoff(0, 4), resumeBackoff(5000, 4), resumeBackoff(5000, 1)], [500, 1250, 5000]);
});

test("reports: survive an outage, contain only IDs, and are sent once", async (t) => {
  const { client, fake, stream, next, log } = await following(t);
  const split = { by: "account", weights: [{ variant: "on", weight: 100_000 }] };
  stream.send(difference(5n, 6n, [record({ ...flag("b"), rules: [], default: { split, label: "experiment/x" } })]));
  await next("CHANGED");
  const ann = { targetingKey: "ann", account: 7, email: "ann@shop.example" };
  fake.calls.status = 503;
  client.boolean("b", false, ann);
  for (let i = 0; i < 20_004; i++) client.track("purchase", ann, i);
  assert.equal(await client.flush(), false);
  fake.calls.status = 200;
  assert.equal(await client.flush(), true);
  client.boolean("b", false, ann);
  await client.close();
  const { batches, used } = fake.calls;
  assert.deepEqual(
    batches.map((batch) => batch.exposures.length + batch.outcomes.length),
    Array(20).fill(1000),
  );
  assert.deepEqual(
    batches[0]?.exposures.map((exposure) => ({ ...exposure.units })),
    [{ account: "7" }],
  );
  assert.deepEqual({ ...batches[0]?.outcomes[0]?.units }, { targetingKey: "ann", account: "7" });
  assert.deepEqual(used, ["b"]);
  assert.match(log.join(), /^hoist: 5 experiment events were dropped/);
});

test("warnings: those about caller input are capped and do not hide others", async (t) => {
  const { client, fake, log } = await following(t, { reportUse: false });
  for (let i = 0; i < 1100; i++) {
    client.boolean(`flag-${i}`, false);
    client.track(`event-${i}`, { targetingKey: "ann" }, NaN);
  }
  assert.equal(log.length, 1000);
  fake.calls.status = 403; // like a proxy's rejection, without a Connect error
  client.track("purchase", { targetingKey: "ann" });
  await client.flush();
  assert.match(log.at(-1)!, /were rejected/);
});

/** A client with the flag `menu`, whose prerequisite `b` is in an experiment. */
async function withDependentFlag(t: Scope, options: Partial<Options>) {
  const watched = await following(t, options);
  const split = { weights: [{ variant: "on", weight: 100_000 }] };
  const menu = { ...flag("menu"), rules: [], prerequisites: [{ flag: "b", variants: ["on"] }] };
  watched.stream.send(difference(5n, 6n, [record({ ...flag("b"), rules: [], default: { split, label: "experiment/x" } }), record(menu)]));
  await watched.next("CHANGED");
  const sent = async () => {
    assert.equal(await watched.client.flush(), true);
    return watched.fake.calls.batches.flatMap((batch) => batch.exposures);
  };
  return { ...watched, sent };
}

test("exposures: carry only attributes that are allowed and declared", async (t) => {
  const allowed = ["spend", "beta", "tags", "email"];
  for (const [exposureAttributes, names, want] of [
    [undefined, ["spend"], {}],
    [allowed, ["spend", "beta", "tags", "plan"], { spend: "12.5", beta: "false" }],
    [allowed, [], {}],
  ] as const) {
    const { client, fake, sent } = await withDependentFlag(t, { exposureAttributes });
    const declared = [
      { label: "experiment/x", names: [...names] },
      { label: "experiment/other", names: ["email"] },
    ];
    Object.assign(fake.calls, { declared });
    client.boolean("b", false, { targetingKey: "ann", spend: 12.5, beta: false, tags: ["a"], plan: "pro", email: "ann@shop.example" });
    assert.deepEqual(
      (await sent()).map((e) => ({ ...e.attributes })),
      [want],
    );
  }
  assert.throws(() => new Client({ addr: "127.0.0.1:1", exposureAttributes: "spend" as never }), /exposureAttributes must be a list/);
});

test("stream: waits for the time in Retry-After", async (t) => {
  const fake = await startFake(t);
  watch(t, { addr: fake.addr });
  const { response } = await fake.accept();
  const began = performance.now();
  response.writeHead(429, { "retry-after": "1" }).end();
  await fake.accept();
  assert.ok(performance.now() - began > 900);
});

test("stream: leaves a cut-off server behind one address, on a new connection", async (t) => {
  const { client, fake, stream } = await following(t);
  client.track("purchase", { targetingKey: "ann" });
  await client.flush(); // leaves a connection in the pool
  stream.send(progress(BigInt(client.status().revision), 3000n, "e", 2000n));
  assert.equal((await fake.accept()).response.socket!.bytesWritten, 0);
  assert.ok(client.status().connected);
});
