// The UI behind a reverse proxy, without a quorum, and during an upgrade.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import { createServer, request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { binary, freePorts, launch, newContext, serve, visit } from "./hoist.mjs";
import { typeInto } from "./typing.mjs";

const variants = [{ key: "on", value: true }, { key: "off", value: false }];
const checkout = { key: "checkout", type: "boolean", enabled: true, variants, off: "off", default: { variant: "on" } };
let browser;

before(async () => {
  browser = await launch();
});

after(() => browser?.close());

test("reverse proxy: the UI works under a path prefix", async (t) => {
  const hoist = await serve({ flags: [checkout] });
  t.after(() => hoist.stop());
  const proxy = createServer((r, answer) => {
    if (!r.url.startsWith("/flags/")) {
      answer.writeHead(404).end();
      return;
    }
    const on = request(`${hoist.url}${r.url.slice("/flags".length)}`, { method: r.method, headers: r.headers }, (from) => {
      answer.writeHead(from.statusCode, from.headers);
      from.pipe(answer);
    });
    r.pipe(on);
  });
  await new Promise((done) => proxy.listen(0, "127.0.0.1", done));
  t.after(() => proxy.closeAllConnections());
  t.after(() => proxy.close());
  const { page } = await visit(t, browser, `http://127.0.0.1:${proxy.address().port}/flags`, hoist.admin, "?env=dev");
  await page.getByRole("link", { name: "checkout" }).click();
  await page.getByRole("switch", { name: "Targeting" }).click();
  await page.getByRole("button", { name: "Turn off" }).click();
  await page.getByText("checkout is off in dev").waitFor();
  assert.equal(await hoist.served("checkout"), "off");
  await page.reload();
  await page.getByRole("heading", { name: "checkout", level: 1 }).waitFor();
});

test("quorum loss: the UI shows a banner and still shows flags", async (t) => {
  const ports = await freePorts(9);
  const join3 = [2, 5, 8].map((i) => `127.0.0.1:${ports[i]}`).join();
  const servers = [0, 1, 2].map((n) => {
    const at = (i) => `127.0.0.1:${ports[3 * n + i]}`;
    const server = spawn(binary, ["server", "--node-name", `node-${n}`, "--bootstrap-expect", "3", "--join", join3, "--http", at(0), "--peer", at(1), "--gossip", at(2), "--insecure-no-auth",
      "--data-dir", mkdtempSync(join(tmpdir(), "hoist-most-")), "--log-level", "error", "--stop-with-stdin"], { stdio: ["pipe", "ignore", "ignore"] });
    t.after(() => server.stdin.end());
    return server;
  });
  const url = `http://127.0.0.1:${ports[0]}`;
  const put = () =>
    fetch(`${url}/hoist.v1.FlagService/Put`, { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify({ environment: "dev", flag: checkout }) }).then((r) => r.ok, () => false);
  while (!(await put())) {
    await new Promise((again) => setTimeout(again, 200));
  }
  const context = await newContext(browser);
  t.after(() => context.close());
  const page = await context.newPage();
  await page.goto(`${url}/ui/?env=dev`);
  await page.getByText("All 3 servers are healthy").waitFor(); // health is visible without a click
  await Promise.all(servers.slice(1).map((s) => (s.stdin.end(), once(s, "exit"))));
  await page.getByText("Nothing can be changed right now.").waitFor();
  await page.getByRole("link", { name: "checkout" }).click();
  await page.getByText("All users get on.").waitFor();
  await page.reload();
  await page.getByText("Nothing can be changed right now.").waitFor();
  await page.getByText("All users get on.").waitFor();
});

test("upgrade: the UI reports an older cluster version and can still kill", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "hoist-upgrade-"));
  execFileSync("tar", ["-xzf", "../../cmd/hoist/testdata/17a7bf1/wal.tgz", "-C", folder]);
  const [http, peer, gossip] = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const start = (...more) => {
    const server = spawn(binary, ["server", "--node-name", "one", "--bootstrap-expect", "1", "--http", http, "--peer", peer, "--gossip", gossip,
      "--data-dir", join(folder, "wal"), "--disk-ballast", "0", "--log-level", "error", "--stop-with-stdin", ...more], { stdio: ["pipe", "ignore", "inherit"] });
    t.after(() => server.stdin.end());
    hoist("health", "--current", "--wait", "--timeout", "60s");
    return server;
  };
  const hoist = (...args) => execFileSync(binary, [...args, "--addr", http], { encoding: "utf8", stdio: "pipe" }).trim();
  const open = start("--insecure-no-auth"); // the secrets of the fixture's tokens are unknown
  const token = hoist("token", "create", "--kind", "admin", "--role", "admin", "--everywhere", "--owner", "ann");
  open.stdin.end();
  await once(open, "exit");
  start();

  const { page } = await visit(t, browser, `http://${http}`, token, "?env=dev&flag=new-checkout");
  await page.getByRole("button", { name: /^Kill/ }).first().click();
  await page.keyboard.press("Enter");
  await page.getByText(/killed/i).first().waitFor();
  assert.match(hoist("flag", "get", "new-checkout", "--token", token, "-o", "json"), /"killed": *true/);
  await page.locator("nav.nav").getByRole("link", { name: "Servers" }).click();
  await page.getByText(/An upgrade is in progress: .*cluster version/).waitFor();
  await page.locator("nav.nav").getByRole("link", { name: "Experiments" }).click();
  await page.getByRole("button", { name: "New metric" }).click();
  await typeInto(page.getByLabel("Name, such as"), "Orders");
  await typeInto(page.getByLabel("Event that your application reports"), "purchase");
  await page.getByRole("button", { name: "Save", exact: true }).click();
  await page.getByRole("alert").getByText("upgrade all servers").waitFor();
});
