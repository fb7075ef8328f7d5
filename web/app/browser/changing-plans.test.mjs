// Changing a running rollout, and edits that empty a planned change.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { browser, startDevServer, visit } from "./harness.mjs";
import { typeInto } from "./typing.mjs";

const dev = { environment: "dev" };
const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const flag = (key, enabled, variant) => ({ key, type: "boolean", enabled, variants, off: "off", default: { variant } });

let hoist;
before(async () => {
  hoist = await startDevServer({ flags: [flag("lowered", true, "off"), flag("paced", true, "off"), flag("launch", false, "on")] });
});
after(() => hoist.stop());

const open = async (t, address) => (await visit(t, browser, hoist.url, hoist.admin, `?env=dev&${address}`)).page;
const button = (scope, name) => scope.getByRole("button", { name, exact: true });

async function start(key) {
  const fromTemplate = { flag: key, by: "account", steps: [25, 50, 100], hold: "1h", noAnalysis: true };
  return (await hoist.call("RolloutService/Start", { ...dev, fromTemplate })).rollout;
}

test("abort: keeps the percentage that was entered", async (t) => {
  const page = await open(t, `rollout=${(await start("lowered")).id}`);
  await button(page, "Abort").click();
  const field = page.getByLabel("Percentage that keeps it (optional)");
  await typeInto(field, "30");
  await page.getByText(/Enter a percentage of at most 25/).waitFor();
  await typeInto(field, "10");
  await page.locator(".dialog .effect", { hasText: /10.%/ }).waitFor();
  await assertAccessible(page);
  await button(page.locator(".dialog"), "Abort").click();
  await page.getByRole("heading", { name: /10.% still get/ }).waitFor();
  const { split } = (await hoist.call("FlagService/Get", { ...dev, key: "lowered" })).state.flag.default;
  assert.deepEqual([split.by, Number(split.weights[0].weight)], ["account", 10_000]);
});

test("start: begins from the running plan, and rejects a step that will not run", async (t) => {
  await start("paced");
  const page = await open(t, "start=paced");
  await page.getByRole("checkbox", { name: /Supersede/ }).check();
  assert.equal(await page.getByLabel("Bucket by").inputValue(), "account");
  await button(page, "Change the steps").click();
  await typeInto(page.getByRole("textbox", { name: /percent/i }).first(), "10");
  const steps = page.getByRole("region", { name: "Steps" });
  await steps.getByText(/Step 1 will not run, because 25.*Only Abort lowers/).waitFor();
  assert.equal(await page.getByLabel("Percentage of step 1").getAttribute("aria-invalid"), "true");
  await page.getByLabel("Gradual").check();
  await steps.getByText(/Steps below 25.% will not run.*Only Abort lowers/).waitFor();
});

test("draft: names the launch that it empties, which the timeline then marks", async (t) => {
  const write = { startAt: "2099-01-05T09:00:00Z", comment: "Launch" };
  await hoist.call("FlagService/SetEnabled", { ...dev, key: "launch", enabled: true, write });
  const page = await open(t, "flag=launch");
  await button(page, "Add targets").click();
  await typeInto(page.getByRole("textbox", { name: "Add to Targets of on" }), "tester");
  await page.keyboard.press("Enter");
  await button(page, "Release only to these users").click();
  await page.getByRole("switch", { name: "Targeting" }).click();
  await page.locator(".draft-bar", { hasText: /Launch.*no longer changes what any user gets/ }).waitFor();
  await assertAccessible(page);
  await page.getByRole("button", { name: /^Save/ }).click();
  await page.getByRole("region", { name: "Timeline" }).getByText("It no longer changes what any user gets.").waitFor();
});
