// The top bar, the search, keyboard shortcuts and the loading of screens.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { gzipSync } from "node:zlib";
import { assertAccessible } from "./accessibility.mjs";
import { browser, startDevServer, visit } from "./harness.mjs";
import { typeInto } from "./typing.mjs";

const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
let hoist;

before(async () => {
  const flags = ["beta-banner", "checkout", "search"].map((key) => ({
    key,
    type: "boolean",
    enabled: true,
    variants,
    off: "off",
    default: { variant: "on" },
  }));
  flags[0].prerequisites = [{ flag: "search", variants: ["on"] }];
  hoist = await startDevServer({ flags, segments: [{ key: "beta-testers", include: ["user-1"] }] });
});

after(() => hoist?.stop());

const open = (t, address = "?env=dev") => visit(t, browser, hoist.url, hoist.admin, address);
const waitForHeading = (page, name) => page.getByRole("heading", { level: 1, name }).waitFor();

test("first screen: loads at most 60 kB of compressed script", async (t) => {
  const { page } = await open(t);
  await page.locator("tr.flag").first().waitFor();
  const scripts = await page.evaluate(() =>
    Promise.all(
      performance
        .getEntriesByType("resource")
        .filter((r) => r.name.endsWith(".js"))
        .map(async (r) => (await fetch(r.name)).text()),
    ),
  );
  const size = scripts.reduce((sum, script) => sum + gzipSync(script).length, 0);
  t.diagnostic(`${size} bytes in ${scripts.length} files`);
  assert.ok(size > 10_000 && size <= 60_000, `${size} bytes`);
});

test("screens: a failed download is reported, and Reload recovers", async (t) => {
  const { page } = await open(t);
  await page.route(/\/ui\/activity-\w+\.js$/, (route) => route.abort(), { times: 1 });
  await page.getByRole("navigation", { name: "Screens" }).getByRole("link", { name: "Activity" }).click();
  await page.getByRole("alert").getByRole("button", { name: "Reload" }).click();
  await waitForHeading(page, "Activity");
});

test("search: finds segments, flags and screens by keyboard", async (t) => {
  const { page } = await open(t);
  const search = page.getByRole("combobox", { name: "Search", exact: true });
  await page.keyboard.press("Control+k");
  await typeInto(search, "beta");
  await page.getByRole("option", { name: "beta-testers segment" }).waitFor();
  await assertAccessible(page);
  await page.keyboard.press("ArrowDown");
  await page.keyboard.press("Enter");
  await waitForHeading(page, "beta-testers");
  for (const [text, title] of [
    ["checkout", "checkout"],
    ["aud", "Activity"],
  ]) {
    await typeInto(search, text);
    await page.keyboard.press("Enter");
    await waitForHeading(page, title);
  }
});

test("shortcuts: j and k move through rows until they are turned off in the help", async (t) => {
  const { page } = await open(t);
  const focusedRowKey = () => page.evaluate("document.activeElement.closest('tr')?.querySelector('a').textContent");
  await page.locator("tr.flag").nth(2).waitFor();
  for (const key of "jjjk") {
    await page.keyboard.press(key);
  }
  assert.equal(await focusedRowKey(), "checkout");
  await page.keyboard.press("?");
  await page.getByLabel("Use single-key shortcuts").uncheck();
  await assertAccessible(page);
  await page.reload();
  await page.locator("tr.flag").first().waitFor();
  await page.keyboard.press("j");
  assert.equal(await focusedRowKey(), undefined);
});

test("environment: the URL names it, an unknown one shows no flags, and six get a menu", async (t) => {
  const { page } = await open(t, "");
  await page.waitForURL(/env=dev/);
  await page.goto(`${hoist.url}/ui/?env=prodution&flag=checkout`);
  await waitForHeading(page, "Environment not found");
  assert.equal(await page.getByRole("button", { name: /Kill/ }).count(), 0);
  for (const key of ["qa-1", "qa-2", "qa-3"]) {
    await hoist.call("EnvironmentService/Create", { key });
  }
  await page.getByLabel("Selected environment").selectOption("production");
  await page.locator("header.production").waitFor();
  assert.equal(new URL(page.url()).searchParams.get("flag"), "checkout");
  await assertAccessible(page);
});

test("dialogs: the first Escape keeps a filled form", async (t) => {
  const { page } = await open(t);
  await page.getByRole("button", { name: "New flag" }).click();
  await typeInto(page.getByLabel("Name", { exact: true }), "Gift");
  await page.keyboard.press("Escape");
  await page.getByText("Press Escape again").waitFor();
  await page.keyboard.press("Escape");
  await page.getByRole("dialog").waitFor({ state: "detached" });
});

test("dialogs: closing one during its request warns, and reports the failure later", async (t) => {
  const { page } = await open(t);
  const held = new Promise(
    (resolve) => void page.route(/FlagService\/Kill$/, (r) => (r.request().postDataJSON().write.dryRun ? r.continue() : resolve(r))),
  );
  await page.getByRole("button", { name: "Kill search" }).click();
  await page.getByRole("dialog").locator(".effect", { hasText: "beta-banner" }).waitFor();
  await page.getByRole("button", { name: "Kill now" }).click();
  const route = await held;
  await page.getByRole("dialog").getByRole("button", { name: "Close" }).click();
  await page.getByText("“Kill now” was already sent").waitFor();
  await route.fulfill({ status: 403, json: { code: "permission_denied", message: "not allowed" } });
  await page.getByText("not killed. Not allowed.").waitFor();
});

test("dialogs: Back closes an open dialog", async (t) => {
  const { page } = await open(t);
  await page.getByRole("link", { name: "checkout", exact: true }).click();
  await page.getByRole("button", { name: "Help" }).click();
  await page.getByRole("dialog").waitFor();
  await page.goBack();
  await page.getByRole("dialog").waitFor({ state: "detached" });
});
