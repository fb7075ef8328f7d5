// What the flag screen says about who gets what: the bar of a draft, confirmations, the timeline and the history.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { addKeyRule, browser, startDevServer, visit } from "./harness.mjs";
import { typeInto } from "./typing.mjs";

const dev = { environment: "dev" };
const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const flag = (key, enabled) => ({ key, type: "boolean", enabled, variants, off: "off", default: { variant: "on" } });
let hoist;

before(async () => {
  hoist = await startDevServer({
    flags: [flag("pilot"), flag("dated"), ...["warned", "stalls", "fails", "killed"].map((key) => flag(key, true))],
  });
});

after(() => hoist?.stop());

const open = async (t, address, options, token = hoist.admin) => (await visit(t, browser, hoist.url, token, address, options)).page;
const button = (scope, name) => scope.getByRole("button", { name, exact: true });

for (const viewport of [
  { width: 1440, height: 900 },
  { width: 375, height: 667 },
]) {
  test(`draft: the effect and Save are in the window at ${viewport.width} px, and the switch edits the draft`, async (t) => {
    const page = await open(t, "?env=dev&flag=pilot", { viewport });
    const bar = page.getByRole("region", { name: "Not saved yet" });
    await addKeyRule(page);
    await typeInto(page.getByLabel("Add to Values"), "acme");
    await page.getByRole("switch", { checked: false }).click();
    await page.getByRole("heading", { name: "Targeting will be on with this draft" }).waitFor();
    assert.equal(await page.getByText("Everyone gets").count(), 0, "the saved state is not shown beside the draft");
    const effect = bar.locator("[aria-busy=false] .effect", { hasText: /acme.* on instead of off/ });
    await button(bar, "Show changes").click();
    await bar.getByRole("group", { name: "Rule 1", exact: true }).waitFor();
    for (const element of [effect, button(bar, "Save")]) {
      const { y, height } = await element.boundingBox();
      assert.ok(y >= 0 && y + height <= viewport.height);
    }
    await assertAccessible(page);
    assert.equal(await hoist.evaluateVariant("pilot", { targetingKey: "acme" }), "off");
  });
}

test("warning: stands beside its field before and after the save, and not in the toast", async (t) => {
  const page = await open(t, "?env=dev&flag=warned");
  const warning = page.locator(".rule .field-warning", { hasText: /is not a wildcard here/ });
  await button(page, "Add targets").click();
  await typeInto(page.getByLabel("Add to Targets of off"), "*acme");
  await warning.waitFor();
  await button(page, "Save").click();
  await page.locator(".toast:not(.harm)").waitFor();
  assert.equal(await page.locator(".toasts").innerText(), "Saved: warned\nHide");
  await warning.waitFor();
});

for (const [key, intercept, text] of [
  ["stalls", () => undefined, "Computing the effect…"],
  ["fails", (route) => route.fulfill({ status: 500, json: { message: "no memory" } }), "The effect cannot be computed. no memory"],
]) {
  test(`kill: works if its effect ${key}`, async (t) => {
    const page = await open(t, `?env=dev&flag=${key}`);
    await page.route(/FlagService\/Kill$/, (route) => (route.request().postDataJSON().write.dryRun ? intercept(route) : route.continue()));
    await button(page, "Kill").click();
    await page.getByRole("dialog").getByText(text).waitFor();
    await button(page, "Kill now").click();
    await button(page, "Unkill").waitFor();
    assert.equal(await hoist.evaluateVariant(key), "off");
  });
}

test("kill and unkill: begin with the effect, which changes nothing", async (t) => {
  const page = await open(t, "?env=dev&flag=killed");
  const effect = page.getByRole("dialog").locator("h3 + .previewed .effect");
  await button(page, "Kill").click();
  assert.equal(await effect.innerText(), "Everyone gets off instead of on.");
  assert.equal(await hoist.evaluateVariant("killed"), "on");
  await button(page, "Kill now").click();
  await button(page, "Unkill").click();
  assert.equal(await effect.innerText(), "Everyone gets on instead of off.");
  assert.equal(await hoist.evaluateVariant("killed"), "off");
});

test("timeline: shows a scheduled launch, and View as user evaluates after it", async (t) => {
  await hoist.call("ScheduleService/Create", { schedule: { ...dev, flag: "dated", action: "ENABLE", start: "2099-03-01T06:00:00Z" } });
  const { secret } = await hoist.call("TokenService/Create", { kind: "adm", role: "editor", owner: "pia" });
  const page = await open(t, "?env=dev&flag=dated", { timezoneId: "UTC" }, secret);
  const entries = page.getByRole("region", { name: "Timeline" }).getByRole("listitem");
  await entries.nth(1).getByText("Everyone gets").waitFor(); // the schedule is listed before its result has loaded
  assert.deepEqual(
    (await entries.allInnerTexts()).map((text) => text.replace(/\s+/g, " ")),
    ["Now Everyone gets off.", "1 March 2099, 06:00 UTC Everyone gets on. Targeting is on Pause Cancel"],
  );
  await button(page, "Kill needs operator").waitFor();
  assert.equal(await page.locator(".override").count(), 0);
  await typeInto(page.getByLabel("Targeting key"), "ann");
  await page.locator("output", { hasText: "off" }).waitFor();
  await typeInto(page.getByLabel("At a future time"), "2099-03-02T06:00");
  await page.locator("output", { hasText: "on" }).waitFor();
  await page.getByText("after the schedule on 1 March 2099, 06:00 UTC").waitFor();
  await assertAccessible(page);
});

test("new flag: stays in a protected environment, and reaches a rollout with one approval", async (t) => {
  const production = { environment: "production" };
  await hoist.call("EnvironmentService/SetPolicy", { ...production, policy: { rollouts: "direct" }, fields: ["rollouts"] });
  const page = await open(t, "?env=production");
  await button(page, "New flag").first().click();
  await typeInto(page.getByLabel("Name", { exact: true }), "Wallet");
  await page.getByLabel("Prepare for a rollout in production").check();
  await button(page, "Create").click();
  await page.locator(".toast:not(.harm)").waitFor();
  const address = new URL(page.url()).searchParams;
  assert.equal(address.get("env"), "production");
  const { secret } = await hoist.call("TokenService/Create", { kind: "adm", role: "approver", owner: "bob" });
  await hoist.call("ChangeService/Move", { id: address.get("review"), move: "approve" }, secret);
  const [there, elsewhere] = await Promise.all([production, dev].map((env) => hoist.call("FlagService/Get", { ...env, key: "wallet" })));
  assert.deepEqual([there.timeline.onlyVariant, elsewhere.state.status], ["off", "off"]);

  const metric = { key: "errors", kind: "rate", event: "error", good: "down", window: "5m" };
  await hoist.call("ExperimentService/PutMetric", { ...production, metric });
  const plan = {
    name: "wallet",
    flag: "wallet",
    target: { variant: "on" },
    steps: [{ setWeight: 10 }, { hold: "1h" }, { setWeight: 50 }, { hold: "1h" }],
    analysis: { background: { metrics: [{ name: "errors", interval: "1m", outcomes: { metric: "errors" } }] } },
  };
  const { rollout } = await hoist.call("RolloutService/Start", { ...production, plan: JSON.stringify(plan) });
  assert.equal(rollout.weight, 10);

  await t.test("its history lists the rollout and the rollback", async () => {
    await hoist.call("RolloutService/Move", { ...production, id: rollout.id, move: "abort" });
    await page.route(/RolloutService\/List$/, async (route) => {
      const json = await hoist.call("RolloutService/List", route.request().postDataJSON());
      json.rollouts?.forEach((r) => Object.assign(r, { phase: "rolled_back", summary: "errors was 20 %." }));
      await route.fulfill({ json });
    });
    await page.goto(`${hoist.url}/ui/?env=production&flag=wallet&tab=history`);
    const rows = page.getByRole("region", { name: "History" }).locator(".disclosure > :first-child");
    await rows.nth(2).waitFor();
    assert.deepEqual(await rows.allInnerTexts(), ["Rolled back: errors was 20 %.", "Rollout started", "Created"]);
    await page.unrouteAll({ behavior: "wait" });
  });
});
