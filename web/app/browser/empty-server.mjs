// Starts `hoist server` without data, beside mocks of Slack and Prometheus.
import { randomBytes } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { eventually, listen, startServer } from "./harness.mjs";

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
  const port = await listen(server);
  t.after(() => server.close());
  return Object.assign(mocks, { url: `http://127.0.0.1:${port}` });
}

/** startEmptyServer returns the server's URL, its first token, the mocks, and a function that posts JSON to the server. */
export async function startEmptyServer(t) {
  const mocks = await startMocks(t);
  const dir = mkdtempSync(join(tmpdir(), "hoist-empty-"));
  const writeTempFile = (name, content) => (writeFileSync(join(dir, name), content, { mode: 0o600 }), join(dir, name));
  const options = {
    "bootstrap-expect": 1,
    "data-dir": join(dir, "data"),
    "metrics-file": writeTempFile("metrics.yaml", `prometheus: {url: "${mocks.url}"}`),
    "notification-allowlist": "127.0.0.1",
  };
  const { url, stop } = await startServer(Object.entries(options).map(([name, value]) => `--${name}=${value}`));
  t.after(async () => {
    await stop();
    rmSync(dir, { recursive: true });
  });
  const post = async (path, body, token) => {
    const response = await fetch(url + path, {
      method: "POST",
      headers: { "Content-Type": "application/json", ...(token && { Authorization: `Bearer ${token}` }) },
      body: JSON.stringify(body),
    });
    return { ok: response.ok, ...(await response.json()) };
  };
  // With a fixed seed and request ID, every attempt returns the same token.
  const secret = readFileSync(join(dir, "data", "bootstrap.secret"), "utf8");
  const bootstrap = { secret, seed: randomBytes(32).toString("base64"), write: { requestId: "first-token" } };
  const token = await eventually("the first token", async () => (await post("/hoist.v1.TokenService/Bootstrap", bootstrap)).secret);
  return { url, token, mocks, post };
}
