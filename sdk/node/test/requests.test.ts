import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { request as post, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { OpenFeature } from "@openfeature/server-sdk";
import express, { type Express } from "express";
import type { ReportUseRequest } from "../src/api/hoist/v1/sync_pb.js";
import { Flags } from "../src/hoisttest.js";
import { HoistProvider } from "../src/openfeature.js";
import { difference, record, snapshot, startFake, type Frame } from "./fake.js";
import { flag, until, watch, type Scope } from "./helpers.js";

const ann = { targetingKey: "ann" };
const accepting: Frame = { case: "progress", value: { epoch: "e", revision: 1n, acceptsReports: true } };

function rollout(label = "rollout/f+requests") {
  const split = { missing: "off", weights: [{ variant: "on", weight: 100_000 }] };
  return record({ ...flag("f"), rules: [], default: { split, label } });
}

/** Removes the reports, and returns their totals. A request is slow here if it took over 12.8 s. */
function takeTotals(reports: ReportUseRequest[]) {
  const totals: Record<string, number> = {};
  const add = (name: string, count: number) => count > 0 && (totals[name] = (totals[name] ?? 0) + count);
  for (const { groups, withoutKey } of reports.splice(0).flatMap((report) => report.requests)) {
    add("withoutKey", withoutKey);
    for (const { durations, hanging, failed } of groups) {
      durations.forEach((count, bucket) => add(bucket < 10 ? "prompt" : "slow", count));
      add("hanging", hanging);
      add("failed", failed);
    }
  }
  return totals;
}

async function listen(t: Scope, app: Express): Promise<string> {
  const server = app.set("env", "test").listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Starts a client during a rollout, and an Express application with its middleware. */
async function startShop(t: Scope) {
  const fake = await startFake(t);
  const { client } = watch(t, { addr: fake.addr });
  const stream = await fake.accept();
  stream.send(snapshot(1n, [rollout()]), accepting);
  await client.ready();
  const app = express().use(client.middleware());
  const totals = () => client.flush().then(() => takeTotals(fake.reports));
  return { client, fake, stream, app, totals, url: await listen(t, app), evaluate: () => client.boolean("f", false, ann) };
}

/** Returns a function that advances the clock. */
function mockClock(t: Scope): (ms: number) => void {
  const now = performance.now.bind(performance);
  let skipped = 0;
  performance.now = () => now() + skipped;
  t.after(() => (performance.now = now));
  return (ms) => (skipped += ms);
}

test("middleware: counts statuses, exceptions and marked requests once", async (t) => {
  const { client, app, url, totals, evaluate } = await startShop(t);
  app.get("/unrelated", (_, response) => response.sendStatus(500));
  app.use((_request, _response, next) => (evaluate(), next()), client.middleware());
  app.get("/ok", (_, response) => response.json(evaluate()));
  app.get("/unavailable", (_, response) => response.writeHead(503).end());
  app.get("/throws", () => assert.fail("a bug"));
  app.get("/rejects", () => Promise.reject(new Error("a bug")));
  app.get("/marked", (_, response) => (client.failRequest(), client.failRequest(), response.end()));
  const [passed, failed] = [{ prompt: 1 }, { prompt: 1, failed: 1 }];
  const cases = {
    unrelated: [500, {}],
    ok: [200, passed],
    absent: [404, passed],
    unavailable: [503, failed],
    throws: [500, failed],
    rejects: [500, failed],
    marked: [200, failed],
  };
  for (const [path, want] of Object.entries(cases)) assert.deepEqual([(await fetch(`${url}/${path}`)).status, await totals()], want, path);
});

test("middleware: keeps the request behind body parsers", async (t) => {
  const { app, url, totals, evaluate } = await startShop(t);
  app.use("/json", express.json());
  app.use("/events", (request, _, next) => request.on("end", next).resume());
  app.use((_, response) => response.json(evaluate()));
  for (const path of ["json", "events"]) {
    const request = post(`${url}/${path}`, { method: "POST", headers: { "content-type": "application/json", expect: "100-continue" } });
    await once(request, "continue"); // so that the body arrives after the middleware has returned
    const [response] = (await once(request.end("{}"), "response")) as [IncomingMessage];
    assert.deepEqual([await text(response), await totals()], ["true", { prompt: 1 }], path);
  }
});

test("middleware: a stream is not slow, and fails if an exception ends it", async (t) => {
  const { app, url, totals, evaluate } = await startShop(t);
  const [advance, steps] = [mockClock(t), new EventEmitter()];
  app.use(async (_, response) => {
    response.on("close", () => steps.emit("closed")).write(String(evaluate()));
    await once(steps, "throw");
    throw new Error("a bug");
  });
  const response = await fetch(url);
  advance(31_000);
  assert.deepEqual(await totals(), { prompt: 1 });
  steps.emit("throw");
  await Promise.all([once(steps, "closed"), assert.rejects(response.text())]);
  assert.deepEqual(await totals(), { failed: 1 });
});

test("middleware: an abandoned request has not failed, but its time counts", async (t) => {
  const { app, url, totals, evaluate } = await startShop(t);
  const [advance, steps] = [mockClock(t), new EventEmitter()];
  app.use((_, response) => {
    response.on("close", () => steps.emit("closed", response.sendStatus(500)));
    steps.emit("started", evaluate());
  });
  for (const leave of ["destroy", "resetAndDestroy"] as const) {
    const request = post(url)
      .on("error", () => {})
      .end();
    await once(steps, "started");
    advance(13_000);
    request.socket![leave]();
    await once(steps, "closed");
    assert.deepEqual(await totals(), { slow: 1 }, leave);
  }
});

test("middleware: counts evaluations through a provider that starts later", async (t) => {
  const fake = await startFake(t);
  const provider = new HoistProvider({ addr: fake.addr, startTimeoutMs: 60_000 });
  const app = express().use(provider.middleware());
  app.use(async (_, response) => response.json(await OpenFeature.getClient().getBooleanValue("f", false, ann)));
  const started = OpenFeature.setProviderAndWait(provider);
  t.after(() => OpenFeature.close());
  (await fake.accept()).send(snapshot(1n, [rollout()]), accepting);
  await started;
  await until(() => fake.reports.some(({ status }) => status?.countsRequests));
  assert.equal(await (await fetch(await listen(t, app))).text(), "true");
  await OpenFeature.close();
  assert.deepEqual(takeTotals(fake.reports), { prompt: 1 });
});

test("middleware: leaves responses alone between rollouts", async (t) => {
  const { client, stream, app, url, totals, evaluate } = await startShop(t);
  app.use((_, response) => response.json(evaluate() && Object.hasOwn(response, "writeHead")));
  for (const [i, counted] of [true, false, true].entries()) {
    stream.send(difference(BigInt(i + 1), BigInt(i + 2), [rollout(counted ? `rollout/${i}+requests` : "rollout/f")]));
    await until(() => client.status().revision === i + 2);
    assert.deepEqual([await (await fetch(url)).json(), await totals()], [counted, counted ? { prompt: 1 } : {}]);
  }
});

test("countRequest: counts nested, hanging and keyless jobs, and drops old counts", async (t) => {
  const { client, totals, evaluate } = await startShop(t);
  const [advance, steps] = [mockClock(t), new EventEmitter()];
  client.countRequest(() => {
    client.boolean("f", false);
    assert.throws(() => client.countRequest(() => (evaluate(), assert.fail("a bug"))), /a bug/);
    evaluate();
  });
  assert.equal(
    client.countRequest(() => client.boolean("f", true)),
    false,
  );
  assert.deepEqual(await totals(), { prompt: 2, failed: 1, withoutKey: 1 });

  client.countRequest(evaluate);
  const job = client.countRequest(() => (evaluate(), once(steps, "never")));
  advance(31_000);
  assert.deepEqual(await totals(), { hanging: 1 });
  steps.emit("error", new Error("a bug"));
  await assert.rejects(job, /a bug/);
  assert.deepEqual(await totals(), { failed: 1 });
  assert.equal(
    new Flags().countRequest(() => 7),
    7,
  );
});

test("countRequest: an unhandled rejection still ends the process, which sends no closing status", async (t) => {
  const fake = await startFake(t);
  const script = `
    import { Client } from ${JSON.stringify(new URL("../src/index.js", import.meta.url))};
    const flags = await Client.open({ addr: "${fake.addr}", startTimeoutMs: 60_000 });
    flags.countRequest(() => Promise.reject(new Error("a bug")));`;
  const child = spawn(process.execPath, ["--input-type=module", "-e", script], { timeout: 60_000 });
  (await fake.accept()).send(snapshot(1n, [rollout()]), accepting);
  assert.match(await text(child.stderr), /a bug/);
  assert.ok(!fake.reports.some(({ status }) => status?.closing));
});
