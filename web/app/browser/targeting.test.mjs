// The Targeting tab: how much it says, pilots, dangerous drafts, and conditions that mean what was typed.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { addKeyRule, browser, startDevServer, visit } from "./harness.mjs";
import { typeInto, waitForPolls } from "./typing.mjs";

const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const flag = (key, fields) => ({ key, type: "boolean", enabled: true, variants, off: "off", default: { variant: "off" }, ...fields });
const rule = (id, attribute, value, variant) => ({ id, if: [{ attribute, operator: "in", values: [value] }], then: { variant } });
/** The flag of the same name in cmd/hoist/internal/demo/shop. The demo itself is too heavy for a test. */
const onePageCheckout = flag("one-page-checkout", {
  name: "One-page checkout",
  description: "Address, delivery and payment on one page instead of three.",
  owner: "payments",
  tags: ["checkout"],
  clientVisible: true,
  prerequisites: [{ flag: "payments-api-v2", variants: ["on"] }],
  rules: [
    { id: "staff", description: "Employees see it first", if: [{ operator: "segment", values: ["staff"] }], then: { variant: "on" } },
  ],
});
let hoist;

before(async () => {
  hoist = await startDevServer({
    segments: [{ key: "staff", rules: [{ if: [{ attribute: "email", operator: "ends-with", values: ["@shop.example"] }] }] }],
    flags: [
      onePageCheckout,
      flag("payments-api-v2", { default: { variant: "on" } }),
      ...["pilot", "launch"].map((key) => flag(key, { enabled: false, default: { variant: "on" } })),
      flag("buried", { rules: [rule("blocked", "country", "XX", "off"), rule("targets-on", "targetingKey", "acme", "on")] }),
      flag("switched", { rules: [rule("pro", "plan", "pro", "on"), rule("team", "plan", "team", "on")] }),
      ...["released", "failed", "mistaken", "dated"].map((key) => flag(key)),
    ],
  });
});

after(() => hoist?.stop());

const open = async (t, address, options) => (await visit(t, browser, hoist.url, hoist.admin, `?env=dev&${address}`, options)).page;
const button = (scope, name) => scope.getByRole("button", { name, exact: true });
const served = (key, contexts) => Promise.all(contexts.map((context) => hoist.evaluateVariant(key, context)));

async function save(page, key, label = "Save") {
  await button(page, label).click();
  await page.getByText(`Saved: ${key}`).waitFor();
}

/** visibleWords runs in the page. It counts numbers too, and leaves out the text for screen readers. */
function visibleWords() {
  const { document } = globalThis;
  const hidden = [...document.querySelectorAll(".hide, .skip")];
  hidden.forEach((element) => (element.hidden = true));
  const text = [document.body.innerText, ...[...document.querySelectorAll("input")].map((input) => input.placeholder)].join(" ");
  hidden.forEach((element) => (element.hidden = false));
  return text.split(/\s+/).filter((word) => /[\p{L}\p{N}]/u.test(word));
}

test("flag screen: during a rollout, has at most 140 words, its first rule above 400 px, and nothing from another host", async (t) => {
  const steps = [10, 25, 50].flatMap((setWeight) => [{ setWeight }, { hold: "1h" }]);
  const plan = { name: "checkout", flag: "one-page-checkout", target: { variant: "on" }, steps, analysis: "none" };
  await hoist.call("RolloutService/Start", { environment: "dev", plan: JSON.stringify(plan) });
  await hoist.evaluateVariant("one-page-checkout");
  const page = await open(t, "flag=one-page-checkout", { colorScheme: "dark" });
  await page.locator(".rule.default").getByText("Running at 10 %").waitFor();
  await page.getByLabel("email").waitFor();
  await page.getByText(/Last evaluated|No evaluations/).waitFor();
  await waitForPolls(page);
  const words = await page.evaluate(visibleWords);
  const { y } = await page.locator(".rule", { hasText: "Employees see it first" }).boundingBox();
  t.diagnostic(`${words.length} words, first rule at ${y} px`);
  assert.ok(words.length > 50 && words.length <= 140, words.join(" "));
  assert.ok(y < 400, `the first rule starts at ${y} px`);
  assert.deepEqual(await page.evaluate("document.fonts.ready.then((fonts) => [...fonts].map((f) => f.status))"), ["loaded"]);
  const origins = await page.evaluate(() => performance.getEntriesByType("resource").map((r) => new URL(r.name).origin));
  assert.deepEqual([...new Set(origins)], [hoist.url]);
  await assertAccessible(page);
});

test("pilot: the first target of an unreleased flag reaches only that customer, and Save keeps the focus in the screen", async (t) => {
  const page = await open(t, "flag=pilot");
  await button(page, "Add targets").click();
  await typeInto(page.getByLabel("Add to Targets of on"), "acme");
  await button(page, "Turn it on too").click();
  await button(page, "Save").press("Enter");
  await page.getByText("Saved: pilot").waitFor();
  assert.deepEqual(await served("pilot", [{ targetingKey: "acme" }, {}]), ["on", "off"]);
  await page.locator("main:focus-within").waitFor();
});

test("pilot: the first target empties no planned launch unless its author chooses that", async (t) => {
  await hoist.call("FlagService/SetEnabled", {
    environment: "dev",
    key: "launch",
    enabled: true,
    write: { startAt: "2099-03-01T06:00:00Z" },
  });
  const page = await open(t, "flag=launch");
  await button(page, "Add targets").click();
  await typeInto(page.getByLabel("Add to Targets of on"), "acme");
  await page.getByText("Choose what all other users get").waitFor();
  await assertAccessible(page);
  await button(page, "keep “on” as the default").click();
  await save(page, "launch");
  const { state } = await hoist.call("FlagService/Get", { environment: "dev", key: "launch" });
  assert.deepEqual([state.flag.default.variant, state.flag.rules.length], ["on", 1]);
});

test("targets: are found after a rule, and can be moved before it", async (t) => {
  const page = await open(t, "flag=buried");
  await page.getByText("Rule 1 comes before these targets.").waitFor();
  await typeInto(page.getByLabel("Add to Targets of on"), "globex");
  await button(page, "Remove acme").click();
  await button(page, "Move the targets first").click();
  await button(page, "Edit rule 1").waitFor();
  await save(page, "buried");
  assert.deepEqual(await served("buried", [{ targetingKey: "acme" }, { targetingKey: "globex", country: "XX" }]), ["off", "on"]);
});

test("rule switch: disables a rule and enables it again, but not one that a schedule controls", async (t) => {
  const schedule = {
    environment: "dev",
    flag: "switched",
    rule: "team",
    action: "SET_VALUE",
    targetValue: "off",
    start: "2099-03-01T06:00:00Z",
  };
  await hoist.call("ScheduleService/Create", { schedule });
  const page = await open(t, "flag=switched");
  await page.getByRole("switch", { name: "Enable rule 2", disabled: true }).waitFor();
  for (const variant of ["off", "on"]) {
    await page.getByRole("switch", { name: "Enable rule 1" }).click();
    await save(page, "switched");
    assert.equal(await hoist.evaluateVariant("switched", { plan: "pro" }), variant);
    await assertAccessible(page);
  }
});

test("schedule: a partly typed start survives the next minute", async (t) => {
  const page = await open(t, "flag=dated", { reuse: false });
  await page.getByRole("switch", { name: "Targeting" }).click();
  await page.getByRole("radio", { name: "Later" }).check();
  const start = page.getByLabel("Start time");
  await start.focus();
  for (const key of "030120") {
    await page.keyboard.press(key);
  }
  await page.clock.setFixedTime(Date.now() + 120_000);
  await waitForPolls(page);
  for (const key of "99") {
    await page.keyboard.press(key);
  }
  assert.equal(await start.inputValue(), "2099-03-01");
});

test("draft: is loud if it releases to everyone, and quiet for a percentage", async (t) => {
  const page = await open(t, "find=releas");
  await page.getByLabel("Filter flags").press("Enter");
  await page.getByRole("button", { name: "Edit the percentages" }).click();
  await page.getByRole("slider").press("ArrowRight");
  await page.locator(".draft-bar:not(.risky) .effect", { hasText: /^1\s% of/ }).waitFor();
  await button(page, "Serve on by default").click();
  await page.locator(".draft-bar.risky").waitFor();
  await assertAccessible(page);
  await save(page, "released", "Release to everyone");
  assert.equal(await hoist.evaluateVariant("released"), "on");
});

test("restore: is loud if its result has failed before", async (t) => {
  const { flag } = (await hoist.call("FlagService/Get", { environment: "dev", key: "failed" })).state;
  await hoist.call("FlagService/Put", { environment: "dev", flag: { ...flag, description: "Edited" } });
  const page = await open(t, "flag=failed&tab=history");
  const warningDetails = [{ code: "failed-before", message: "on was rolled back, because errors was 20 %" }];
  await page.route(/FlagService\/Restore$/, (route) => route.fulfill({ json: { receipt: { changed: true, warningDetails } } }));
  await button(page, "Restore").click();
  await button(page, "Serve again after a rollback").waitFor();
  await page.locator(".dialog .risky .failed-before", { hasText: "errors was 20 %" }).waitFor();
  await assertAccessible(page);
});

test("draft: begins with the warning that its result has failed before", async (t) => {
  const page = await open(t, "flag=failed");
  const warningDetails = [{ code: "failed-before", message: "on was rolled back, because errors was 20 %" }];
  await page.route(/FlagService\/Put$/, (route) => route.fulfill({ json: { receipt: { dryRun: true, warningDetails } } }));
  await button(page, "Serve on by default").click();
  await button(page, "Serve again after a rollback").waitFor();
  await page.locator(".draft-bar.risky .failed-before", { hasText: "errors was 20 %" }).waitFor();
  await assertAccessible(page);
});

test("condition: a probable mistake is not saved, even with Enter, until it is corrected", async (t) => {
  const page = await open(t, "flag=mistaken");
  await addKeyRule(page);
  await typeInto(page.getByLabel("Add to Values"), "*acme");
  await page.keyboard.press("Enter");
  await page.keyboard.press("Enter");
  await page.locator(".draft-bar").getByText("Nothing was saved.").waitFor();
  await page.locator(".rule .error", { hasText: "is not a wildcard here" }).waitFor();
  assert.ok(await button(page, "Save").isDisabled());
  await button(page, "Remove *acme").click();
  await typeInto(page.getByLabel("Add to Values"), "acme");
  await save(page, "mistaken");
  assert.deepEqual(await served("mistaken", [{ targetingKey: "acme" }, { targetingKey: "*acme" }]), ["on", "off"]);
});

test("date rule: is picked, matches plain dates, and View as user names a value that is not a time", async (t) => {
  const page = await open(t, "flag=dated");
  await button(page, "Add a rule").click();
  await typeInto(page.getByLabel("Attribute", { exact: true }), "signup");
  await page.getByLabel("Operator").selectOption({ label: "is after" });
  await typeInto(page.getByLabel("Date of signup"), "2026-12-22");
  await page.getByLabel("Date of signup").press("Enter"); // must not save the draft
  await assertAccessible(page);
  await save(page, "dated");
  const signups = ["2026-12-25", "2026-12-25T08:00:00Z", "2026-12-21"].map((signup) => ({ signup }));
  assert.deepEqual(await served("dated", signups), ["on", "on", "off"]);
  await page.reload();
  await page.locator(".rule", { hasText: "signup is after 22 December 2026" }).waitFor();
  await typeInto(page.getByLabel("Targeting key"), "ann");
  await typeInto(page.getByLabel("signup"), "soon");
  await page.getByText('signup is "soon", which cannot be read as a time').waitFor();
});
