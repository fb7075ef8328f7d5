// The UI behind a reverse proxy, without a quorum, and during an upgrade.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createServer, request } from "node:http";
import { join } from "node:path";
import { test } from "node:test";
import { binary, browser, eventually, listen, makeTempDir, newContext, signInByForm, startDevServer, startServer } from "./harness.mjs";

const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const checkout = { key: "checkout", type: "boolean", enabled: true, variants, off: "off", default: { variant: "on" } };

test("reverse proxy: the UI works under a path prefix", async (t) => {
  const hoist = await startDevServer({ flags: [checkout] });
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
  const port = await listen(proxy);
  t.after(() => proxy.closeAllConnections());
  t.after(() => proxy.close());
  const page = await signInByForm(t, browser, `http://127.0.0.1:${port}/flags`, hoist.admin, "?env=dev");
  await page.getByRole("link", { name: "checkout" }).click();
  await page.getByRole("switch", { name: "Targeting" }).click();
  await page.getByRole("button", { name: "Save" }).click();
  await page.getByText("Saved: checkout").waitFor();
  assert.equal(await hoist.evaluateVariant("checkout"), "off");
  await page.reload();
  await page.getByRole("heading", { name: "checkout", level: 1 }).waitFor();
});

test("quorum loss: the UI shows a banner and still shows flags", async (t) => {
  const start = async (name, ...more) => {
    const server = await startServer([
      "--node-name",
      name,
      "--bootstrap-expect",
      "3",
      "--insecure-no-auth",
      "--data-dir",
      makeTempDir(),
      ...more,
    ]);
    t.after(() => server.stop());
    return server;
  };
  const { url } = await start("node-0");
  const [{ gossipAddr }] = JSON.parse(
    execFileSync(binary, ["cluster", "status", "--addr", url, "-o", "json"], { encoding: "utf8" }),
  ).members;
  const others = await Promise.all(["node-1", "node-2"].map((name) => start(name, "--join", gossipAddr)));
  const tryPutFlag = () =>
    fetch(`${url}/hoist.v1.FlagService/Put`, {
      method: "POST",
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify({ environment: "dev", flag: checkout }),
    }).then((r) => r.ok);
  await eventually("the first write", tryPutFlag);
  const context = await newContext(browser);
  t.after(() => context.close());
  const page = await context.newPage();
  await page.goto(`${url}/ui/?env=dev`);
  await page.getByText("All 3 servers are healthy").waitFor(); // health is visible without a click
  await others[0].stop();
  const runCli = (...args) => execFileSync(binary, [...args, "--addr", url], { encoding: "utf8", stdio: "pipe" });
  runCli("flag", "create", "search", "--default", "on", "--enabled");
  await eventually("a suspect server", () => /suspect|dead/.test(runCli("cluster", "members")));
  await page.goto(`${url}/ui/?env=dev&flag=search`);
  await page.getByRole("button", { name: /^Kill/ }).first().click();
  await page.getByRole("button", { name: "Kill now" }).click();
  await page
    .locator(".write-warnings")
    .getByText(/node-1 .* hoist cluster status/)
    .waitFor();
  await page.goto(`${url}/ui/?env=dev`);
  await others[1].stop();
  await page.getByText("This server cannot store changes right now.").waitFor();
  await page.getByRole("link", { name: "checkout" }).click();
  const servesOn = page.getByRole("button", { name: "Serve on by default", pressed: true });
  await servesOn.waitFor();
  await page.reload();
  await page.getByText("This server cannot store changes right now.").waitFor();
  await servesOn.waitFor();
});

test("upgrade: the UI reports an older cluster version and can still kill", async (t) => {
  const folder = makeTempDir();
  execFileSync("tar", ["-xzf", "../../cmd/hoist/testdata/17a7bf1/wal.tgz", "-C", folder]);
  let server;
  t.after(() => server?.stop());
  const runCli = (...args) => execFileSync(binary, [...args, "--addr", server.url], { encoding: "utf8", stdio: "pipe" }).trim();
  const start = async (...more) => {
    server = await startServer(["--node-name", "one", "--bootstrap-expect", "1", "--data-dir", join(folder, "wal"), ...more]);
    runCli("health", "--current", "--wait", "--timeout", "60s");
  };
  await start("--insecure-no-auth"); // the secrets of the fixture's tokens are unknown
  const token = runCli("token", "create", "--kind", "admin", "--role", "admin", "--everywhere", "--owner", "ann");
  await server.stop();
  await start();

  const page = await signInByForm(t, browser, server.url, token, "?env=dev&flag=new-checkout");
  await page.getByRole("button", { name: /^Kill/ }).first().click();
  await page.keyboard.press("Enter");
  await page
    .getByText(/killed/i)
    .first()
    .waitFor();
  assert.match(runCli("flag", "get", "new-checkout", "--token", token, "-o", "json"), /"killed": *true/);
  if (!runCli("cluster", "status", "--token", token).includes("you can downgrade")) {
    return t.skip("old data is raised to the newest cluster version at once, until a newer one is in development");
  }
  await page.locator("nav.nav").getByRole("link", { name: "Settings" }).click();
  await page.getByRole("link", { name: "Servers", exact: true }).click();
  await page.getByText(/An upgrade is in progress: .*cluster version/).waitFor();
});
