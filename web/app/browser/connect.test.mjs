// SDK keys on the Connect screen, a flag's usage, the Clients screen, and the delivery of kills. first-hour.test.mjs runs the snippets.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { after, before, test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { binary, eventually, launchBrowser, makeTempDir, startDevServer, visit } from "./harness.mjs";
import { pasteInto, waitForPolls, typeInto } from "./typing.mjs";

const booleanFlag = (key) => ({
  key,
  type: "boolean",
  enabled: true,
  variants: [
    { key: "on", value: true },
    { key: "off", value: false },
  ],
  off: "off",
  default: { variant: "on" },
});
const phone = { viewport: { width: 375, height: 667 } };

let hoist, browser;
before(async () => {
  [hoist, browser] = await Promise.all([
    startDevServer({ flags: ["checkout", "search", "counted", "hidden"].map(booleanFlag) }),
    launchBrowser(), // for its clipboard
  ]);
});
after(async () => {
  await browser.close();
  hoist.stop();
});

const createToken = async (request) => (await hoist.call("TokenService/Create", { environments: ["dev"], ...request })).secret;

const evaluate = (path, token, headers = {}) =>
  fetch(`${hoist.url}/ofrep/v1/evaluate/flags${path}`, {
    method: "POST",
    headers: { Authorization: `Bearer ${token}`, "Content-Type": "application/json", ...headers },
    body: '{"context":{"targetingKey":"u"}}',
  });

/** startApplication runs the Node SDK in a process of its own, and returns when the server lists it. */
async function startApplication(t, application, server = hoist, addr = server.url) {
  const options = JSON.stringify({ addr, token: server.backend, application, instance: "pod-1" });
  const code = `import { Client } from "${new URL("../../../sdk/node/dist/src/index.js", import.meta.url)}";
    const flags = await Client.open(${options});
    await flags.flush();
    process.stdin.on("end", () => flags.close()).resume();
    console.log("ready");`;
  const child = spawn(process.execPath, ["--input-type=module", "-e", code], { stdio: ["pipe", "pipe", "inherit"] });
  const exited = once(child, "exit");
  t.after(() => (child.kill("SIGCONT"), child.stdin.end(), exited));
  await Promise.race([once(child.stdout, "data"), exited.then(() => assert.fail("the application did not start; run make package-node"))]);
  await eventually(application, async () =>
    (await server.call("DeliveryService/ListClients", { environment: "dev" })).clients?.some((c) => c.application === application),
  );
  return child;
}

test("Kill shows the clients that lag on a phone, and confirms only when they have caught up", async (t) => {
  const [, frozen] = await Promise.all([startApplication(t, "shop"), startApplication(t, "<i>billing</i>")]);
  const { page } = await visit(t, browser, hoist.url, hoist.admin, "?env=dev", phone);
  frozen.kill("SIGSTOP");
  await page.getByRole("button", { name: "Kill checkout" }).press("Enter");
  await typeInto(page.getByLabel("Reason"), "errors");
  await assertAccessible(page);
  await page.keyboard.press("Enter");
  const banner = page.getByRole("region", { name: "Delivery of the kill" });
  await banner.getByText("Delivery is not confirmed yet: it has reached 1 of 2 clients.").waitFor();
  assert.match(await banner.innerText(), /checkout is killed in dev[^]*<i>billing<\/i> on pod-1: lagging, at revision \d+/);
  await assertAccessible(page);

  await banner.getByRole("link", { name: "View clients" }).click();
  await page.getByRole("link", { name: "Lagging 1" }).click();
  await page.getByRole("row", { name: /shop/ }).waitFor({ state: "detached" });
  await page.getByRole("row", { name: /billing.*Lagging/ }).waitFor();
  await assertAccessible(page);

  await page.route("**/hoist.v1.DeliveryService/Wait", (route) => route.abort());
  await banner.getByText("Delivery cannot be confirmed. The server is unreachable.").waitFor();
  await page.unroute("**/hoist.v1.DeliveryService/Wait");
  frozen.kill("SIGCONT");
  await banner.getByText("All servers and 2 clients have the kill.").waitFor();

  // A kill from elsewhere shows its delivery on the flag's screen.
  frozen.kill("SIGSTOP");
  await hoist.call("FlagService/Kill", { environment: "dev", key: "search" });
  await page.goto(`${hoist.url}/ui/?env=dev&flag=search`);
  await banner.getByText("it has reached 1 of 2 clients").waitFor();
  frozen.kill("SIGCONT");
  await banner.getByText("All servers and 2 clients have the kill.").waitFor();
});

test("Kill is confirmed only when it has passed through an edge to its application", async (t) => {
  const server = await startDevServer({ flags: [booleanFlag("checkout")] });
  const { secret } = await server.call("TokenService/Create", { kind: "edg", environments: ["dev"] });
  const directory = makeTempDir();
  const edge = spawn(binary, ["edge", "--upstream", server.url, "--data-dir", directory, "--http", "127.0.0.1:0", "--stop-with-stdin"], {
    env: { HOME: directory, HOIST_TOKEN: secret },
    stdio: ["pipe", "pipe", "ignore"],
  });
  const [line] = await once(createInterface({ input: edge.stdout }), "line");
  const starting = startApplication(t, "shop", server, `http://${/127\.0\.0\.1:\d+/.exec(line)[0]}`);
  t.after(() => (edge.kill("SIGCONT"), edge.stdin.end(), server.stop()));
  await starting;

  const { page } = await visit(t, browser, server.url, server.admin, "?env=dev");
  edge.kill("SIGSTOP");
  await page.getByRole("button", { name: "Kill checkout" }).press("Enter");
  await typeInto(page.getByLabel("Reason"), "errors");
  await page.keyboard.press("Enter");
  const banner = page.getByRole("region", { name: "Delivery of the kill" });
  await banner.getByText("Delivery is not confirmed yet: it has reached 0 of 2 clients").waitFor();
  edge.kill("SIGCONT");
  await banner.getByText("All servers and 2 clients have the kill.").waitFor();
});

test("Usage shows evaluations by variant, changes and applications, also without access to the audit log", async (t) => {
  const shop = { "Hoist-Application": "<b>shop</b>" };
  await Promise.all([1, 2, 3].map(() => evaluate("/counted", hoist.backend, shop)));
  await hoist.call("FlagService/Kill", { environment: "dev", key: "counted" });
  await evaluate("/counted", hoist.backend, shop);
  for (const token of [hoist.admin, await createToken({ kind: "adm", role: "viewer", owner: "viewer" })]) {
    const { page } = await visit(t, browser, hoist.url, token, "?env=dev&flag=counted&tab=usage");
    await page.getByRole("list", { name: "Changes in this period" }).getByText("Killed").waitFor();
    assert.deepEqual(await page.getByRole("list", { name: "Evaluations by variant" }).getByRole("listitem").allTextContents(), [
      "on 3",
      "off 1",
    ]);
    assert.match(await page.getByRole("row", { name: /shop/ }).innerText(), /^<b>shop<\/b>\s+4\s+off 1, on 3/);
    assert.equal(await page.getByText("cannot read the audit log").count(), token === hoist.admin ? 0 : 1);
    await assertAccessible(page);

    await page.route("**/hoist.v1.UsageService/Get", (route) => route.abort());
    await page.getByLabel("Period", { exact: true }).selectOption("Last 7 days");
    await page.getByText("Usage could not be loaded.").waitFor();
    assert.equal(await page.getByText("No application has reported").count(), 0);

    await page.unroute("**/hoist.v1.UsageService/Get");
    await page.getByRole("link", { name: "Targeting", exact: true }).click();
    await page.getByText(/Last evaluated \d+\s(s|min) ago/).waitFor();
  }
});

test("Connect verifies a pasted key, and does not report success for a flag that browsers cannot see", async (t) => {
  const [staging, web] = await Promise.all([
    createToken({ kind: "cli", environments: ["staging"] }),
    createToken({ kind: "cli", name: "web", origins: ["https://shop.example.com"] }),
  ]);
  const { page } = await visit(
    t,
    browser,
    hoist.url,
    await createToken({ kind: "adm", role: "editor", owner: "editor" }),
    "?env=dev&connect=hidden&sdk=browser",
    phone,
  );
  await page.getByText("hidden is not available to client-side SDKs.").waitFor();
  assert.equal(await page.getByRole("button", { name: "Create client-side key" }).getAttribute("aria-disabled"), "true");
  const field = page.getByLabel("Or paste an existing key");
  for (const [key, error] of [
    [hoist.admin, "This is a personal token"],
    [hoist.backend, "Paste a client-side SDK key"],
    [staging, "This key is for staging."],
    [`${web}x`, "The server rejected this key"],
  ]) {
    await pasteInto(field, key);
    await page.keyboard.press("Enter");
    await page.getByText(error).waitFor();
  }
  await assertAccessible(page);
  await pasteInto(field, ` ${web} `);
  await page.keyboard.press("Enter");
  await page.getByText("Waiting for the first evaluation from web").waitFor();
  await typeInto(page.getByLabel("URL of a server or edge"), "https://edge.example.com/");
  await page.getByText(`addr: "https://edge.example.com", token: "${web}"`).waitFor();

  // On plain HTTP, the Clipboard API does not exist.
  await page.evaluate('delete Navigator.prototype.clipboard; Object.defineProperty(globalThis, "isSecureContext", { value: false })');
  await page.getByRole("button", { name: "Copy the SDK key" }).click();
  await page.getByLabel("Application name").press("ControlOrMeta+A");
  await page.keyboard.press("ControlOrMeta+V");
  assert.equal(await page.getByLabel("Application name").inputValue(), web);

  await Promise.all([evaluate("", web), evaluate("/hidden", web)]);
  await page.getByText("web is connected, but does not receive hidden.").waitFor();
  await waitForPolls(page);
  assert.equal(await page.getByText("Evaluation received").count(), 0);
  await assertAccessible(page);
  assert.ok(!(await page.evaluate("JSON.stringify([localStorage, sessionStorage, location.href])")).includes(web));

  await page.goto(`${hoist.url}/ui/?env=dev&at=clients`);
  await page.getByRole("row", { name: /hidden not available to client-side SDKs web/ }).waitFor();
});
