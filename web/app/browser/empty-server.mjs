// Starts `hoist server` without data, beside mocks of Slack and Prometheus.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout } from "node:timers/promises";
import { binary, freePorts } from "./hoist.mjs";

/** eventually polls until check returns a truthy value, and returns that value. */
export async function eventually(what, check) {
  for (const deadline = Date.now() + 120_000; Date.now() < deadline; await setTimeout(100)) {
    const result = await check();
    if (result) {
      return result;
    }
  }
  assert.fail(`timed out waiting for ${what}`);
}

/** startMocks serves a Slack webhook, which records its messages, and a Prometheus that returns errorRate for the variant "on". */
async function startMocks(t) {
  const mocks = { slackMessages: [], errorRate: 0.01 };
  const server = createServer(async (request, response) => {
    const body = await text(request);
    if (request.url === "/slack") {
      mocks.slackMessages.push(body);
      response.end("ok");
    } else {
      const rate = decodeURIComponent(request.url + body).includes('"on"') ? mocks.errorRate : 0.01;
      const data = { resultType: "vector", result: [{ metric: {}, value: [Date.now() / 1000, String(rate)] }] };
      response.writeHead(200, { "Content-Type": "application/json" }).end(JSON.stringify({ status: "success", data }));
    }
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  return Object.assign(mocks, { url: `http://127.0.0.1:${server.address().port}` });
}

/** startEmptyServer returns the server's URL, its first token, the mocks, and a function that posts JSON to the server. */
export async function startEmptyServer(t) {
  const mocks = await startMocks(t);
  const dir = mkdtempSync(join(tmpdir(), "hoist-empty-"));
  const file = (name, content) => (writeFileSync(join(dir, name), content, { mode: 0o600 }), join(dir, name));
  const [http, peer, gossip] = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const options = {
    http,
    peer,
    gossip,
    "bootstrap-expect": 1,
    "data-dir": join(dir, "data"),
    "disk-ballast": 0,
    "log-level": "error",
    "secrets-key-file": file("secrets.key", randomBytes(32).toString("hex")),
    "metrics-file": file("metrics.yaml", `prometheus: {url: "${mocks.url}"}`),
    "notification-allowlist": "127.0.0.1",
  };
  const server = spawn(binary, ["server", "--stop-with-stdin", ...Object.entries(options).map(([name, value]) => `--${name}=${value}`)], { stdio: ["pipe", "ignore", "inherit"] });
  const exited = once(server, "exit");
  t.after(async () => {
    server.stdin.end();
    await exited;
    rmSync(dir, { recursive: true });
  });
  const url = `http://${http}`;
  const post = async (path, body, token) => {
    const response = await fetch(url + path, { method: "POST", headers: { "Content-Type": "application/json", ...(token && { Authorization: `Bearer ${token}` }) }, body: JSON.stringify(body) });
    return { ok: response.ok, ...(await response.json()) };
  };
  // With a fixed seed and request ID, every attempt returns the same token.
  const bootstrap = { seed: randomBytes(32).toString("base64"), write: { requestId: "first-token" } };
  const token = await eventually("the first token", async () => {
    assert.equal(server.exitCode, null, "the server has exited");
    return (await post("/hoist.v1.TokenService/Bootstrap", bootstrap).catch(() => ({}))).secret;
  });
  return { url, token, mocks, post };
}
