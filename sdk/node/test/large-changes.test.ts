// Changes that are too large to compile at once. Most tests run the replica's steps themselves, so they do not depend on timing.
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { FollowResponseSchema, RecordKind } from "../src/api/hoist/v1/sync_pb.js";
import { STEP_SIZE } from "../src/batch.js";
import { Cache } from "../src/cache.js";
import { Environment, type FlagDefinition, type SegmentDefinition } from "../src/evaluator/index.js";
import { runToEnd } from "../src/evaluator/steps.js";
import { Events } from "../src/events.js";
import { Replica } from "../src/replica.js";
import { config, difference, progress, record, snapshot, startFake, type Frame } from "./fake.js";
import { flag, quiet, scratch, until, watch, type Scope } from "./helpers.js";

const range = (length: number) => Array.from({ length }, (_, i) => i);
const manyConfigs = (value: string, count = 2000) => range(count).map((i) => config(`c${i}`, value));
const segment = (definition: SegmentDefinition) => ({ ...record(definition), kind: RecordKind.SEGMENT });
const largeSegment = (prefix: string, size = 20_000) => segment({ key: "s", include: range(size).map((i) => prefix + i) });
const killed = (key: string) => record({ ...flag(key), rules: [], default: { variant: "off", label: "kill" } });
const unreadable = (key: string) => record({ ...flag(key), novel: 1 });
const member = flag("member", { operator: "segment", values: ["s"] });
const initial = [config("a", "five"), record(flag("switch")), record(member), segment({ key: "s", include: ["old0"] })];

/** Returns a replica that serves these records at revision 5. */
function serving(t: Scope, records: Parameters<typeof snapshot>[1] = initial) {
  const events = new Events(quiet);
  const replica = new Replica(events);
  const changes: string[] = [];
  events.on("CHANGED", ({ flags }) => changes.push(...flags));
  t.after(() => replica.close());
  const candidate = replica.begin(() => true);
  const overtake = () => replica.overtake(candidate);
  const take = (frame: Frame) => replica.take(candidate, create(FollowResponseSchema, { frame }).frame, performance.now());
  const apply = (...frames: Frame[]) => frames.map((frame) => runToEnd(take(frame)));
  const value = (key: string, targetingKey = "new0") => replica.copy.evaluate(key, { targetingKey }).value;
  apply(snapshot(5n, records), progress(5n));
  return { events, replica, changes, take, apply, overtake, value };
}

for (const kind of ["difference", "snapshot"]) {
  const change = (records: Parameters<typeof snapshot>[1]) =>
    kind === "snapshot" ? snapshot(6n, [record(flag("switch")), record(member), ...records]) : difference(5n, 6n, records);

  test(`large ${kind}: takes effect in one step`, (t) => {
    const { replica, take, value } = serving(t);
    const state = () => [replica.copy.revision, value("a"), value("member"), value("member", "old0"), value("c1999")];
    const steps = take(change([config("a", "six"), largeSegment("new"), ...manyConfigs("six")]));
    let pauses = 0;
    for (; !steps.next().done; pauses++) assert.deepEqual(state(), [5, "five", false, true, undefined]);
    assert.deepEqual(state(), [6, "six", true, false, "six"]);
    assert.ok(pauses > 20);
  });

  test(`large ${kind}: an unreadable flag keeps its definition, and is known before the position advances or is cached`, async (t) => {
    const { events, replica, apply, value } = serving(t);
    apply(change([...manyConfigs("six"), unreadable("a"), unreadable("b")]));
    assert.deepEqual([value("a"), replica.copy.revision, replica.position.revision], ["five", 6, 5]);
    const cache = new Cache(join(scratch(), "flags"), { addr: [] }, events);
    await cache.save(replica, false);
    assert.deepEqual([replica.position.revision, [...replica.position.unreadable].sort()], [6, ["a", "b"]]);
    const { copy, complete } = cache.load()!;
    assert.deepEqual([copy.evaluate("a").value, copy.evaluate("c7").value, complete], ["five", "six", false]);
    assert.deepEqual([...copy.unreadable.keys()].sort(), ["a", "b"]);
  });

  test(`large ${kind}: a kill overtakes it, and is not undone by it`, async (t) => {
    const { replica, changes, take, apply, value, overtake } = serving(t);
    const waiting = [take(change([largeSegment("new"), record({ ...flag("switch"), name: "edited" })]))];
    waiting.push(take(difference(6n, 7n, [killed("switch")])));
    overtake();
    await until(() => changes.length);
    assert.deepEqual([value("member"), replica.copy.revision, replica.position.revision, changes], [false, 5, 5, ["switch"]]);
    for (const steps of waiting) {
      do assert.equal(value("switch"), false);
      while (!steps.next().done);
    }
    assert.deepEqual([value("switch"), value("member"), replica.copy.revision], [false, true, 7]);
    apply(difference(7n, 8n, [record(flag("switch"))]));
    assert.equal(value("switch"), true);
  });
}

test("large difference: nothing overtakes that is part of another change or history", (t) => {
  const at = <T>(revision: bigint, upsert: T) => ({ ...upsert, revision });
  const disabled = record({ ...flag("switch"), enabled: false });
  const reset: Frame = { case: "reset", value: {} };
  const largePart = difference(
    6n,
    8n,
    manyConfigs("seven").map((upsert) => at(7n, upsert)),
    true,
  );
  const cases: [Frame[], overtakes: boolean][] = [
    [[largePart, difference(6n, 8n, [at(8n, killed("switch"))])], true],
    [[largePart, difference(6n, 8n, [at(7n, killed("switch"))])], false],
    [[difference(6n, 7n, [at(7n, disabled)])], true],
    [[difference(6n, 8n, [at(7n, killed("switch")), at(8n, config("a", "eight"))])], true],
    [[difference(6n, 7n, [at(7n, killed("switch")), at(7n, config("a", "seven"))])], false],
    [[difference(6n, 8n, [at(7n, disabled), at(8n, config("a", "eight"))])], false],
    [[difference(6n, 7n, [at(7n, killed("switch"))], true)], false],
    [[reset, snapshot(6n, []), difference(6n, 7n, [at(7n, killed("switch"))])], false],
  ];
  for (const [i, [frames, overtakes]] of cases.entries()) {
    const { take, value, overtake } = serving(t);
    [difference(5n, 6n, [largeSegment("new")]), ...frames].forEach(take);
    overtake();
    assert.deepEqual([value("switch"), value("a")], [!overtakes, "five"], `case ${i}`);
  }
});

test("large difference: CHANGED lists a flag whose reference was not compiled yet", async (t) => {
  const { replica, changes, apply } = serving(t);
  apply(difference(5n, 6n, [...manyConfigs("six"), record({ ...member, key: "late" })]));
  apply(difference(6n, 7n, [segment({ key: "s", include: ["new0"] })]));
  await replica.checking;
  assert.deepEqual(changes.slice(2000), ["late", "member", "late"]);
});

test("large segment: keys with escapes survive compiling, editing and encoding", (t) => {
  const keys = (list: string) => range(6000).map((i) => `${list}${i}${['","', "\\", '"]', "😀", ',"exclude":[]'][i % 5]}`);
  const definition = { key: "s", name: '"include":["x","y"]', include: keys("in"), exclude: keys("out"), rules: [{ if: [] }] };
  const { replica, value } = serving(t, [record(member), segment(definition)]);
  assert.ok(definition.include.every((key) => value("member", key)) && !definition.exclude.some((key) => value("member", key)));
  const compiled = replica.copy.segments.get("s")!;
  compiled.edit({ remove: [definition.include[0]!], append: ["$&"] });
  assert.deepEqual(JSON.parse(compiled.record), { ...definition, include: [...definition.include.slice(1), "$&"] });
});

test("client: serves a kill before the large segment that precedes it", async (t) => {
  const fake = await startFake(t);
  const { client } = watch(t, { addr: fake.addr });
  const stream = await fake.accept();
  stream.send(snapshot(5n, initial), progress(5n));
  await client.ready();
  const states: string[] = [];
  client.on("CHANGED", () => states.push(`${client.boolean("switch", true)} at ${client.status().revision}`));
  let now = performance.now();
  t.mock.method(performance, "now", () => (now += 5)); // every slice ends after one step
  stream.send(difference(5n, 6n, [largeSegment("new", 100_000)]), difference(6n, 7n, [killed("switch")]));
  await until(() => client.status().revision === 7);
  assert.equal(states[0], "false at 5");
});

test("client: confirms a large change with its unreadable flags, and can close during the check", async (t) => {
  const [fake, cacheFile] = [await startFake(t), join(scratch(), "flags")];
  const { client } = watch(t, { addr: fake.addr, cacheFile });
  const stream = await fake.accept();
  stream.send(snapshot(5n, initial), { case: "progress", value: { epoch: "e", revision: 5n } });
  await client.ready();
  stream.send(difference(5n, 6n, [...manyConfigs("six"), unreadable("a")]), { case: "confirm", value: { revision: 6n } });
  await until(() => fake.reports.some(({ status }) => status?.revision === 6n));
  await new Promise((resolve) => {
    client.on("CHANGED", () => resolve(client.close()));
    stream.send(difference(6n, 7n, [...manyConfigs("seven"), unreadable("b")]));
  });
  const expected = { 5: [], 6: ["a"], 7: ["a", "b"] };
  for (const { status } of fake.reports) assert.deepEqual(status?.unreadable, expected[Number(status?.revision) as 5 | 6 | 7]);
  const restarted = watch(t, { addr: fake.addr, cacheFile }).client;
  assert.deepEqual([restarted.string("a", ""), restarted.string("c0", ""), restarted.unreadable()], ["five", "seven", ["a", "b"]]);
});

test("replica: closing ends the check without advancing the position", async (t) => {
  const { replica, apply, value } = serving(t);
  apply(difference(5n, 6n, manyConfigs("six")));
  replica.close();
  await replica.checking;
  assert.deepEqual([replica.copy.checked, replica.position.revision, value("c0")], [false, 5, "six"]);
});

test("replica: random changes give the same results as compiling each on arrival", async (t) => {
  const keys = range(6).map((i) => `f${i}`);
  for (const seed of range(100)) {
    let state = seed + 1;
    const random = (limit: number) => (state = (state * 48271) % 0x7fffffff) % limit;
    const { replica, apply } = serving(t, []);
    const [eager, unreadableKeys] = [new Environment(), new Set<string>()];
    for (let revision = 6n; revision < 26n; revision++) {
      const isSnapshot = random(5) === 0;
      const [upserts, removals] = [[] as ReturnType<typeof record>[], [] as { kind: RecordKind; key: string }[]];
      for (const [i, key] of keys.entries()) {
        if (!isSnapshot && random(2) === 0) continue;
        const prerequisites = i > 0 && random(2) === 0 ? [{ flag: keys[random(i)]!, variants: ["on"] }] : [];
        const rules = [{ id: `r${revision}`, then: { variant: random(3) > 0 ? "on" : "off" } }];
        const definition: FlagDefinition = { ...flag(key), prerequisites, rules, ...(random(3) === 0 && { clientVisible: true }) };
        const action = random(6);
        unreadableKeys.delete(key);
        if (action === 0) {
          removals.push({ kind: RecordKind.FLAG, key });
          eager.remove(key);
        } else if (action <= 2) {
          upserts.push(action === 1 ? unreadable(key) : Object.assign(record(definition), { form: 99 }));
          unreadableKeys.add(key);
        } else {
          upserts.push(record(definition));
          eager.put(key, JSON.stringify(definition));
        }
      }
      if (random(3) > 0) upserts.push(config("padding", "x".repeat(STEP_SIZE)));
      const diff: Frame = { case: "difference", value: { epoch: "e", from: revision - 1n, to: revision, upserts, removals } };
      apply(isSnapshot ? snapshot(revision, upserts) : diff);
      const [{ copy }, where] = [replica, `seed ${seed}, revision ${revision}`];
      for (let steps = copy.check(), count = random(3); count > 0; count--) steps.next();
      for (const key of keys) if (random(6) === 0) assert.deepEqual(copy.evaluate(key), eager.evaluate(key), where);
      if (random(4) === 0) {
        const visible = copy.clientVisibleFlags().map(({ key }) => key);
        const expected = keys.filter((key) => eager.flag(key)?.clientVisible);
        assert.deepEqual(visible.sort(), expected, where);
      }
      if (random(8) > 0) continue;
      await replica.checking;
      assert.deepEqual([replica.position.revision, replica.position.unreadable], [Number(revision), unreadableKeys], where);
    }
  }
});
