import assert from "node:assert/strict";
import { AsyncResource } from "node:async_hooks";
import { spawn } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { IncomingMessage, request as post, Server, ServerResponse } from "node:http";
import http2 from "node:http2";
import https from "node:https";
import { Socket, type AddressInfo, type Server as NetServer } from "node:net";
import { PassThrough } from "node:stream";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import type { ConnectionOptions } from "node:tls";
import { OpenFeature } from "@openfeature/server-sdk";
import express, { type Express } from "express";
import type { ReportUseRequest } from "../src/api/hoist/v1/sync_pb.js";
import { Flags } from "../src/hoisttest.js";
import { HoistProvider } from "../src/openfeature.js";
import { difference, record, snapshot, startFake, type Frame } from "./fake.js";
import { flag, until, watch, type Scope } from "./helpers.js";

const ann = { targetingKey: "ann" };
const accepting: Frame = { case: "progress", value: { epoch: "e", revision: 1n } };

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
    for (const { durations, hanging, failed, abandoned, clientErrors, redirects } of groups) {
      durations.forEach((count, bucket) => add(bucket < 10 ? "prompt" : "slow", count));
      for (const [name, count] of Object.entries({ hanging, failed, abandoned, clientErrors, redirects })) add(name, count);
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
async function startShop(t: Scope, label?: string) {
  const fake = await startFake(t);
  const { client, log } = watch(t, { addr: fake.addr });
  const stream = await fake.accept();
  stream.send(snapshot(1n, [rollout(label)]), accepting);
  await client.ready();
  const app = express().use(client.middleware());
  const totals = () => client.flush().then(() => takeTotals(fake.reports));
  return { client, log, fake, stream, app, totals, url: await listen(t, app), evaluate: () => client.boolean("f", false, ann) };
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
  app.get("/unmodified", (_, response) => response.sendStatus(304));
  app.get("/throws", () => assert.fail("a bug"));
  app.get("/rejects", () => Promise.reject(new Error("a bug")));
  app.get("/marked", (_, response) => (client.failRequest(), client.failRequest(), response.end()));
  const [passed, failed] = [{ prompt: 1 }, { prompt: 1, failed: 1 }];
  const cases = {
    unrelated: [500, {}],
    ok: [200, passed],
    absent: [404, { prompt: 1, clientErrors: 1 }],
    unmodified: [304, passed],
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
    assert.deepEqual(await totals(), { slow: 1, abandoned: 1 }, leave);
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

test("middleware: headers that were never sent are no response", async (t) => {
  const { app, url, totals, evaluate } = await startShop(t);
  const steps = new EventEmitter();
  app.use((_, response) =>
    steps.emit(
      "started",
      evaluate(),
      response.writeHead(200).on("close", () => steps.emit("closed")),
    ),
  );
  const request = post(url).on("error", () => {});
  request.end();
  await once(steps, "started");
  request.destroy();
  await once(steps, "closed");
  assert.deepEqual(await totals(), { prompt: 1, abandoned: 1 });
});

test("middleware: ends a request without a connection once, with and without a rollout", async (t) => {
  for (const label of ["rollout/f+requests", "rollout/f"]) {
    const { client, fake, evaluate } = await startShop(t, label);
    for (const closes of [false, true]) {
      const response = new ServerResponse(new IncomingMessage(new Socket()));
      response.assignSocket(new PassThrough() as never);
      client.middleware()(response.req, response, () => response.writeHead(evaluate() ? 500 : 200).end());
      await once(response, "finish");
      if (closes) response.emit("close");
      await client.flush();
      assert.ok(fake.reports.some(({ status }) => status?.idle));
      assert.deepEqual(takeTotals(fake.reports), label === "rollout/f" ? {} : { prompt: 1, failed: 1 });
    }
  }
});

test("middleware: counts other and keyless requests", async (t) => {
  const { client, fake, app, url } = await startShop(t);
  app.get("/keyless", (_, response) => response.status(500).json(client.boolean("f", false)));
  app.get("/:status", (request, response) => response.sendStatus(Number(request.params.status)));
  for (const path of [200, 500, 503, "keyless"]) await fetch(`${url}/${path}`);
  await client.flush();
  const entries = fake.reports.flatMap(({ requests }) => requests);
  const sum = (name: "otherRequests" | "otherFailed" | "withoutKey") => entries.reduce((total, entry) => total + entry[name], 0);
  const keyless = entries.flatMap((entry) => entry.keyless.map(({ failed }) => failed));
  assert.deepEqual([sum("otherRequests"), sum("otherFailed"), sum("withoutKey"), keyless], [4, 2, 1, [1]]);
  assert.ok(entries.every(({ classified, variant, groups }) => classified && variant && groups.length === 0));
});

test("middleware: logs three requests of a kind, with their route and without their query", async (t) => {
  const { log, app, url, evaluate } = await startShop(t);
  app.use((_request, _response, next) => (evaluate(), next()));
  const orders = express.Router().get("/:id", () => assert.fail("a bug"));
  app.use("/orders", orders);
  app.use("/a", (_, response) => response.sendStatus(404)); // Express removes the mount path from request.url
  for (const path of ["orders/1", "orders/2", "orders/3", "orders/4", "a?secret", "a".repeat(200)]) await fetch(`${url}/${path}`);
  const line = (kind: string, path: string, status: number) =>
    `hoist: unhealthy request for flag f: kind=${kind} variant=on method=GET path="${path}" status=${status}`;
  const failed = line("failed", "/orders/:id", 500);
  assert.deepEqual(
    log.map((entry) => entry.replace(/ duration=\d+ms$/, "")),
    [failed, failed, failed, line("4xx", "/a", 404), line("4xx", `/${"a".repeat(99)}`, 404)],
  );
});

test("middleware: warns once about evaluations outside a request, but not about a request from before the rollout", async (t) => {
  const { client, log, stream, app, url, evaluate } = await startShop(t);
  const countWarnings = () => log.filter((line) => line.includes("flag f was evaluated outside a request")).length;
  stream.send(difference(1n, 2n, [rollout("rollout/f")]));
  await until(() => client.status().revision === 2);
  app.use(async (_, response) => {
    stream.send(difference(2n, 3n, [rollout()]));
    await until(() => client.status().revision === 3);
    response.json(evaluate());
  });
  await fetch(url);
  assert.equal(countWarnings(), 0);
  assert.deepEqual([evaluate(), evaluate(), countWarnings()], [true, true, 1]);
});

test("countHttpRequests: counts once for each open client, beside the middleware and an agent", async (t) => {
  const [first, second] = [await startShop(t), await startShop(t)];
  for (const { client } of [first, second, first]) client.countHttpRequests();
  const agent = t.mock.method(Server.prototype, "emit");
  const loseContext = AsyncResource.bind((next: () => void) => next());
  first.app.use((_request, _response, next) => (first.evaluate(), second.evaluate(), loseContext(next)), first.client.middleware());
  first.app.use((_, response) => response.status(500).json(first.evaluate()));
  const failed = { prompt: 1, failed: 1 };
  await fetch(first.url);
  assert.deepEqual([await first.totals(), await second.totals()], [failed, failed]);
  assert.ok(agent.mock.callCount() > 0);

  await first.client.close();
  first.client.countHttpRequests();
  new Flags().countHttpRequests();
  assert.deepEqual([(await fetch(first.url)).status, await first.totals(), await second.totals()], [500, {}, failed]);
});

async function listenOnPort(t: Scope, server: NetServer): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  return (server.address() as AddressInfo).port;
}

test("countHttpRequests: counts the requests of TLS servers", async (t) => {
  const { client, totals, evaluate } = await startShop(t);
  client.countHttpRequests();
  // A pre-shared key needs no certificate.
  const [psk, tls] = [Buffer.alloc(16, 1), { ciphers: "PSK+HIGH", maxVersion: "TLSv1.2" } as const];
  const options = { ...tls, pskCallback: () => psk, allowHTTP1: true };
  const caller: ConnectionOptions = { ...tls, pskCallback: () => ({ psk, identity: "test" }), checkServerIdentity: () => undefined };
  const handle = (_: unknown, response: { end(body: string): unknown }) => response.end(String(evaluate()));
  const ports = [
    await listenOnPort(t, https.createServer(options, handle)),
    await listenOnPort(t, http2.createSecureServer(options, handle)),
  ];
  for (const port of ports) {
    const [response] = (await once(https.get({ ...caller, host: "127.0.0.1", port, agent: false }), "response")) as [IncomingMessage];
    assert.deepEqual([await text(response), await totals()], ["true", { prompt: 1 }]);
  }
  const session = http2.connect(`https://127.0.0.1:${ports[1]}`, caller);
  t.after(() => session.destroy());
  assert.equal(await text(session.request()), "true");
  await until(async () => (await totals()).prompt === 1);
});

test("countHttpRequests: classifies the endings of HTTP/2 streams", async (t) => {
  const { client, totals, evaluate } = await startShop(t);
  client.countHttpRequests();
  const server = http2.createServer().on("stream", evaluate);
  const url = `http://127.0.0.1:${await listenOnPort(t, server)}`;
  const endWithTrailer = (status: number) => (stream: http2.ServerHttp2Stream) => {
    stream.respond({}, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": status })).end();
  };
  const cases: Record<string, [object, (stream: http2.ServerHttp2Stream, call: http2.ClientHttp2Stream) => unknown]> = {
    redirect: [{ redirects: 1 }, (stream) => stream.respond({ ":status": 302 }, { endStream: true })],
    "gRPC success": [{}, endWithTrailer(0)],
    "gRPC error in the trailers": [{ failed: 1 }, endWithTrailer(13)],
    "gRPC error in the headers": [{ clientErrors: 1 }, (stream) => stream.respond({ "grpc-status": 5 }, { endStream: true })],
    "caller cancels": [{ abandoned: 1 }, (_, call) => call.close(http2.constants.NGHTTP2_CANCEL)],
    "caller disconnects": [{ abandoned: 1 }, (_, call) => call.session!.destroy()],
    "caller leaves a stream": [{}, (stream, call) => (stream.respond(), call.destroy(new Error("left")))],
    "server breaks a stream": [{ failed: 1 }, (stream) => (stream.respond(), stream.destroy(new Error("a bug")))],
  };
  for (const [name, [want, act]] of Object.entries(cases)) {
    const session = http2.connect(url);
    t.after(() => session.destroy());
    const call = session.request().on("error", () => {});
    const [stream] = (await once(server, "stream")) as [http2.ServerHttp2Stream];
    stream.on("error", () => {});
    await new Promise((resolve) =>
      act(
        stream.on("close", () => resolve(name)),
        call.resume(),
      ),
    );
    assert.deepEqual(await totals(), { prompt: 1, ...want }, name);
  }
});

for (const label of ["rollout/f+requests", "rollout/f"])
  test(`flush: marks the status idle until the next request, with ${label}`, async (t) => {
    const { client, fake, stream } = await startShop(t);
    stream.send(difference(1n, 2n, [rollout(label)]));
    await until(() => client.status().revision === 2);
    const isIdle = () => fake.reports.flatMap(({ status }) => status ?? []).sort((a, b) => Number(b.sequence - a.sequence))[0]?.idle;
    await until(() => isIdle() === false);
    await client.flush();
    assert.equal(isIdle(), true);
    await client.countRequest(async () => {
      await until(() => !isIdle());
      await client.flush();
      assert.equal(isIdle(), false);
    });
  });

test("countRequest: its evaluations also count for the HTTP request", async (t) => {
  const { client, app, url, totals, evaluate } = await startShop(t);
  app.use((_, response) => response.status(500).json(client.countRequest(evaluate)));
  await fetch(url);
  assert.deepEqual(await totals(), { prompt: 2, failed: 1 });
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
