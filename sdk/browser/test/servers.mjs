// A real hoist, an edge, Chromium, and a proxy that records requests and injects faults.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import { connect, createServer as createTcpServer } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { setTimeout } from "node:timers/promises";
import { chromium } from "playwright-core";
import { project, repository, run } from "./install.mjs";

const binary = process.env.HOIST_BINARY ?? join(repository, "bin/hoist");

/** Waits until `condition` returns a true value, and returns that value. */
export async function until(condition) {
  for (const deadline = Date.now() + 60_000; Date.now() < deadline; await setTimeout(25)) {
    const value = await condition();
    if (value) return value;
  }
  throw new Error(`timed out waiting for ${condition}`);
}

export async function listen(handler) {
  const server = createServer(handler).listen(0, "127.0.0.1");
  await once(server, "listening");
  return { port: server.address().port, stop: () => server.close().closeAllConnections() };
}

export async function launchBrowser() {
  const args = ["--host-resolver-rules=MAP *.test 127.0.0.1", "--no-proxy-server", "--disable-background-networking", "--disable-gpu"];
  // The headless shell needs half the CPU time.
  const find = () => run("which", ["chromium-headless-shell"]).catch(() => run("which", ["chromium"]));
  return chromium.launch({ executablePath: process.env.CHROMIUM ?? (await find()), args });
}

async function startProcess(args, env) {
  const child = spawn(binary, [...args, "--http", "127.0.0.1:0", "--stop-with-stdin"], { env: { HOME: project, ...env } });
  const log = text(child.stderr);
  const exited = once(child, "exit");
  const stop = () => (child.kill("SIGKILL"), exited);
  for await (const line of createInterface(child.stdout)) return { addr: `http://${/127\.0\.0\.1:\d+/.exec(line)[0]}`, stop };
  throw new Error(`hoist did not start: ${await log}`);
}

export async function startHoist(flags) {
  const [file, tokens] = [join(project, "flags.json"), join(project, "tokens.yaml")];
  writeFileSync(file, JSON.stringify({ flags }));
  const server = await startProcess(["dev", file, "--token-file", tokens]);
  const env = { HOME: project, HOIST_ADDR: server.addr, HOIST_TOKEN: /^admin: (.*)$/m.exec(readFileSync(tokens, "utf8"))[1] };
  const cli = (command) => run(binary, command.split(" "), { env });
  const startEdge = async (upstream = server.addr) =>
    startProcess(["edge", "--upstream", upstream, "--data-dir", mkdtempSync(join(project, "edge-"))], {
      HOIST_TOKEN: await cli("token create --kind edge"),
    });
  return { ...server, cli, startEdge };
}

/**
 * Starts a TCP relay to `target`, which works until `cut` is called. It keeps its port until `stop` is called, so that a client that
 * reconnects cannot reach the server of another test.
 */
export async function startLink(target) {
  const sockets = [];
  let isCut = false;
  const server = createTcpServer((near) => {
    if (isCut) return near.destroy();
    const far = connect(new URL(target).port, "127.0.0.1");
    for (const socket of [near, far]) sockets.push(socket.on("error", () => socket.destroy()));
    near.pipe(far).pipe(near);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  function cut() {
    isCut = true;
    for (const socket of sockets) socket.destroy();
  }
  return { addr: `http://127.0.0.1:${server.address().port}`, cut, stop: () => (cut(), server.close()) };
}

/**
 * Starts a proxy that publishes `target` under a path prefix. `faults` has an optional mode for each of the routes "flags", "stream",
 * "usage" and "events": "down" drops requests, "lose" drops responses, and "hold" delays responses until `release` is called.
 * `target` can be changed. With `dropsMinimum`, a lagging server responds at once instead of waiting for the page's revision.
 */
export async function startProxy(target) {
  const held = [];
  const proxy = { target, faults: {}, headers: {}, requests: { flags: [], stream: [], events: [], usage: [] }, streams: new Set() };
  const { port, stop } = await listen(async (incoming, outgoing) => {
    const route = incoming.method !== "OPTIONS" && /(flags|stream|events|usage)(\?|$)/.exec(incoming.url)?.[1];
    const body = await text(incoming).catch(() => undefined);
    const fault = proxy.faults[route];
    if (body === undefined || fault === "down") return outgoing.destroy();
    const released = fault === "hold" && new Promise((resolve) => held.push(resolve));
    const record = { url: incoming.url, etag: incoming.headers["if-none-match"], body: body && JSON.parse(body) };
    proxy.requests[route]?.push(record);
    const path = incoming.url.replace("/prefix", "").replace(proxy.dropsMinimum ? /\?flagConfigEtag=.*/ : "", "");
    const upstream = request(proxy.target + path, { method: incoming.method, headers: incoming.headers });
    upstream.on("error", () => outgoing.destroy()).end(body);
    if (route === "stream") {
      proxy.streams.add(outgoing);
      outgoing.on("close", () => (proxy.streams.delete(outgoing), upstream.destroy()));
    }
    upstream.on("response", async (response) => {
      response.on("error", () => outgoing.destroy());
      const content = route === "events" && (await text(response).catch(() => "{}"));
      if (content) record.results = JSON.parse(content).results;
      if (fault === "lose") return outgoing.destroy();
      await released;
      // Without reuse, because Chromium repeats a request that fails on a reused connection.
      outgoing.writeHead(response.statusCode, { ...response.headers, ...proxy.headers, connection: "close" });
      if (content) outgoing.end(content);
      else response.pipe(outgoing);
    });
  });
  const sent = (kind) => proxy.requests.events.flatMap(({ body }) => body[kind]);
  return Object.assign(proxy, {
    addr: `http://127.0.0.1:${port}/prefix/`,
    stop,
    held,
    release: () => held.splice(0).forEach((resolve) => resolve()),
    breakStreams: () => proxy.streams.forEach((stream) => stream.destroy()),
    exposures: () => sent("exposures"),
    outcomes: () => sent("outcomes"),
    /** Returns the number of events that the server gave this result. */
    count: (result) =>
      proxy.requests.events
        .flatMap(({ results }) => results ?? [])
        .reduce((sum, entry) => sum + (entry.result === result ? entry.events : 0), 0),
  });
}
