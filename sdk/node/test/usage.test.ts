import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { inspect } from "node:util";
import { toBinary } from "@bufbuild/protobuf";
import { ApplicationUsageSchema, type ReportUseRequest } from "../src/api/hoist/v1/sync_pb.js";
import { Counter } from "../src/counter.js";
import { identify, VERSION } from "../src/identity.js";
import { Client, type Options } from "../src/index.js";
import { difference, goAway, record, snapshot, startFake, type Frame } from "./fake.js";
import { flag, until, watch, type Scope } from "./helpers.js";

const pro = flag("f", { attribute: "plan", operator: "in", values: ["pro"] });
const accepting = (revision: bigint, acceptsContexts = false): Frame => ({
  case: "progress",
  value: { epoch: "e", revision, acceptsContexts },
});
const confirm = (revision: bigint): Frame => ({ case: "confirm", value: { revision } });

async function following(t: Scope, options: Partial<Options> = {}, mark = accepting(5n)) {
  const fake = await startFake(t);
  const watched = watch(t, { addr: fake.addr, ...options });
  const stream = await fake.accept();
  stream.send(snapshot(5n, [record(pro)]), mark);
  await watched.client.ready();
  return { ...watched, fake, stream };
}

/** Describes each batch as "sequence retry flag/variant=count ...". */
function batches(reports: ReportUseRequest[]): string[] {
  return reports.flatMap(({ usage }) =>
    (usage?.applications ?? []).map(({ counts, unknownKeys }) =>
      [
        usage!.id!.sequence,
        usage!.retry,
        ...counts.map((c) => `${c.flag}/${c.variant}=${c.count}`),
        ...unknownKeys.map((u) => `?${u.key}=${u.count}`),
      ].join(" "),
    ),
  );
}

test("usage: counts survive an edit, and the exit is reported without attribute values", async (t) => {
  const { client, fake, stream, next } = await following(t, { application: "shop" }, accepting(5n, true));
  const context = { targetingKey: "secret", plan: "pro", age: 3n, tags: ["secret"], teams: { secret: 1 }, at: new Date(), none: null };
  client.boolean("f", false, context);
  stream.send(difference(5n, 6n, [record({ ...pro, metadata: { edited: true } })]));
  await next("CHANGED");
  client.booleanDetails("f", false, context);
  client.boolean("f", false, { age: "secret" });
  client.string("f", "a type mismatch");
  client.boolean("typo", false);
  await client.close();
  assert.deepEqual(batches(fake.reports), ["1 false f/on=2 f/off=1 f/=1 ?typo=1"]);
  const { status, usage, flags } = fake.reports.at(-1)!;
  assert.deepEqual([status?.closing, status?.revision, status?.client?.application, flags], [true, 6n, "shop", ["f"]]);
  assert.deepEqual(status?.client, stream.asked.client);
  assert.deepEqual(
    usage?.applications[0]!.attributes.map(({ name, types }) => `${name}:${types.join()}`),
    ["targetingKey:string", "plan:string", "age:number,string", "tags:list", "teams:object", "at:string"],
  );
  assert.deepEqual(usage.applications[0].sampledContexts, []);
  assert.doesNotMatch(inspect(fake.reports, { depth: null }), /secret/);
});

test("usage: a batch is resent unchanged after a failover", async (t) => {
  const fakes = [await startFake(t), await startFake(t)];
  const { client } = watch(t, { addr: fakes.map((fake) => fake.addr) });
  const streams = fakes.map((fake) => fake.accept().then((stream) => ({ fake, stream })));
  const first = await Promise.race(streams);
  first.stream.send(snapshot(5n, [record(pro)]), accepting(5n));
  await client.ready();
  client.boolean("f", false);
  first.fake.calls.status = 503;
  await client.flush();
  client.boolean("f", false, { plan: "pro" });
  first.stream.send(goAway);
  const second = (await Promise.all(streams)).find((other) => other !== first)!;
  second.stream.send(accepting(5n));
  await until(() => second.fake.reports.length);
  await client.close();
  assert.deepEqual(batches(first.fake.reports), ["1 false f/off=1"]);
  assert.deepEqual(batches(second.fake.reports), ["1 true f/off=1", "2 false f/on=1"]);
});

test("status: a confirmation names only a revision that is served", async (t) => {
  const { fake, stream } = await following(t);
  await until(() => fake.reports.length >= 1);
  stream.send(difference(5n, 7n, [record(flag("g"))], true), confirm(7n));
  await until(() => fake.reports.length >= 2);
  fake.failNextReport();
  stream.send(difference(5n, 7n, [{ ...record(flag("new")), form: 99 }]));
  await until(() => fake.reports.length >= 4);
  const reported = fake.reports.slice(0, 4).map(({ status }) => `${status?.sequence}:${status?.revision}:${status?.unreadable.join()}`);
  assert.deepEqual(reported, ["1:5:", "2:5:", "3:7:new", "4:7:new"]);
});

test("usage: nothing is sent without reportUse", async (t) => {
  const { client, fake, stream, next } = await following(t, { reportUse: false, sampleContexts: true }, accepting(5n, true));
  stream.send(confirm(5n), difference(5n, 6n, [record(flag("g"))]));
  await next("CHANGED");
  client.boolean("f", false, { targetingKey: "ann" });
  await client.close();
  assert.equal(stream.asked.client, undefined);
  assert.deepEqual(fake.reports, []);
});

test("usage: contexts are sent only to a server that keeps them", async (t) => {
  for (const accepted of [true, false]) {
    const { client, fake } = await following(t, { sampleContexts: true }, accepting(5n, accepted));
    const cyclic: Record<string, unknown> = {};
    cyclic.self = cyclic;
    for (const context of [cyclic, { large: "x".repeat(3000) }, { targetingKey: "ann", n: 1n }, { targetingKey: "ann" }, {}]) {
      assert.equal(client.booleanDetails("f", true, context).errorCode, undefined);
    }
    await client.close();
    const sent = fake.reports.at(-1)!.usage!.applications[0]!.sampledContexts.map((text) => Buffer.from(text).toString());
    assert.deepEqual(sent, accepted ? ['{"targetingKey":"ann","n":1}'] : []);
  }
});

test("counter: memory is bounded whatever the application passes", () => {
  const counter = new Counter(true);
  counter.unknown(7, undefined);
  counter.unknown("x" + "é".repeat(5000), Object.defineProperty({}, "bad", { enumerable: true, get: () => assert.fail() }));
  for (let i = 0; i < 3000; i++) {
    const name = String(i).padStart(128, "0");
    counter.unknown(name + name, undefined);
    counter.evaluated(name, name, { targetingKey: name, [name]: "x".repeat(1700) });
  }
  const [first, second] = counter.parts("shop");
  assert.deepEqual(
    [first!.counts, second!.counts, first!.unknownKeys, first!.attributes, first!.sampledContexts].map((list) => list.length),
    [2000, 1000, 100, 200, 100],
  );
  assert.deepEqual([first!.droppedEvaluations, first!.attributesTruncated], [2902n, true]);
  assert.equal(first!.unknownKeys[0]!.key, "(not a string)");
  assert.equal(first!.unknownKeys[1]!.key, "x" + "é".repeat(127));
  assert.ok(toBinary(ApplicationUsageSchema, first!).length < 850 << 10);
});

test("identity: options override variables, and invalid names are rejected", () => {
  const env = { OTEL_SERVICE_NAME: "otel", HOIST_APPLICATION_VERSION: "1", HOIST_INSTANCE: "pod\n" };
  const { application, applicationVersion, instance } = identify({ addr: "", applicationVersion: "2" }, env);
  assert.deepEqual([application, applicationVersion, instance], ["otel", "2", "pod"]);
  assert.equal(identify({ addr: "" }, { ...env, HOIST_APPLICATION: "shop" }).application, "shop");
  assert.equal(identify({ addr: "" }, {}).application, "usage.test");
  assert.throws(() => new Client({ addr: "x://", application: "a\x1b[2J" }), /application must be one line/);
  assert.match(readFileSync(new URL("../../package.json", import.meta.url), "utf8"), new RegExp(`"version": "${VERSION}"`));
});

test("client: reads an integer targetingKey as its digits", async (t) => {
  const hooked: string[] = [];
  const hooks: Options["hooks"] = [({ context }) => hooked.push(context?.targetingKey ?? "")];
  const { client, fake, stream } = await following(t, { sampleContexts: true, hooks }, accepting(5n, true));
  const keys = [0, -7, 2n ** 53n + 1n];
  const values = keys.map(String);
  stream.send(difference(5n, 6n, [record(flag("f", { attribute: "targetingKey", operator: "in", values }))]));
  await until(() => client.status().revision === 6);
  for (const targetingKey of keys) {
    assert.ok(client.boolean("f", false, { targetingKey }));
    client.track("purchase", { targetingKey });
  }
  await client.flush();
  assert.deepEqual(
    fake.calls.batches.flatMap(({ outcomes }) => outcomes.map(({ units }) => units.targetingKey)),
    values,
  );
  assert.deepEqual(hooked, values);
  const { attributes, sampledContexts } = fake.reports.find(({ usage }) => usage)!.usage!.applications[0]!;
  assert.deepEqual([attributes[0]!.types, Buffer.from(sampledContexts[0]!).toString()], [["string"], '{"targetingKey":"0"}']);
});
