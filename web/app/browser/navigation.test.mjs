// The navigation, the layout of a flag, the rows of Activity, and the types of typed values.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { browser, eventually, startDevServer, visit } from "./harness.mjs";
import { typeInto } from "./typing.mjs";

const boolean = {
  type: "boolean",
  enabled: true,
  variants: [
    { key: "on", value: true },
    { key: "off", value: false },
  ],
  off: "off",
  default: { variant: "off" },
};
const flagForSegment = (key) => ({
  ...boolean,
  key,
  rules: [{ id: key, if: [{ operator: "segment", values: [key] }], then: { variant: "on" } }],
});
const seasons = ["spring", "summer", "autumn", "winter"];
const countryRule = (country) => ({
  id: `country-${country}`,
  if: [{ attribute: "country", operator: "in", values: [country, "LU"] }],
  then: { variant: "winter" },
});
let hoist;

before(async () => {
  hoist = await startDevServer({
    segments: [
      { key: "typed" },
      { key: "excluding" },
      { key: "mistyped", rules: [{ if: [{ attribute: "seats", operator: "in", values: ["5"] }] }] },
    ],
    flags: [
      ...["typed", "excluding", "mistyped"].map(flagForSegment),
      { ...boolean, key: "rolling" },
      {
        key: "theme",
        description: "The look of the shop",
        type: "string",
        enabled: true,
        variants: seasons.map((key) => ({ key, value: key })),
        off: "spring",
        default: { variant: "spring" },
        rules: ["DE", "FR", "NL"].map(countryRule),
      },
    ],
  });
  await hoist.evaluateVariant("mistyped", { seats: 5 });
});

after(() => hoist?.stop());

const open = async (t, address) => (await visit(t, browser, hoist.url, hoist.admin, `?env=dev&${address}`)).page;
const navigateTo = (page, address) =>
  page.evaluate(`history.pushState(null, "", "?env=dev&${address}"); dispatchEvent(new PopStateEvent("popstate"))`);
const button = (scope, name) => scope.getByRole("button", { name, exact: true });

async function saveSegment(page, key) {
  await button(page, "Save").click();
  await page.getByText(`Saved: ${key}`).waitFor();
}

test("navigation: has eight entries, and earlier URLs lead to their screens", async (t) => {
  const page = await open(t, "at=audit&of=theme");
  const entries = page.getByRole("navigation", { name: "Screens" });
  assert.deepEqual(await entries.getByRole("link").allInnerTexts(), [
    "Flags",
    "Segments",
    "Rollouts",
    "Experiments",
    "Reviews",
    "Activity",
    "Applications",
    "Settings",
  ]);
  assert.equal(new URL(page.url()).search, "?env=dev&at=activity&of=theme&view=events");
  for (const [address, entry, tab] of [
    ["at=now", "Activity", "Changes"],
    ["at=incident&user=ann", "Activity", "One user"],
    ["at=audit", "Activity", "All events"],
    ["at=templates", "Rollouts", "Templates"],
    ["at=pipeline", "Reviews", "Promotions"],
    ["at=clients", "Applications", "All applications"],
    ["at=settings&section=keys", "Applications", "SDK keys"],
    ["at=servers", "Settings", "Servers"],
  ]) {
    await navigateTo(page, address);
    await page.locator(".tabs [aria-current]", { hasText: tab }).waitFor();
    assert.equal(await entries.locator("[aria-current]").innerText(), entry, address);
  }
  await page.getByText("has one server. If it stops, nothing can be changed").waitFor();
});

test("flag screen: shows three rules and the default without scrolling, and no generated rule IDs", async (t) => {
  const page = await open(t, "flag=theme");
  const { y, height } = await page.locator(".rule.default").boundingBox();
  assert.ok(y + height <= 900, `the default ends at ${y + height}`);
  await typeInto(page.getByLabel("Targeting key"), "ann");
  await typeInto(page.getByLabel("country"), "DE");
  await page.getByText("by the rule “country is one of DE, LU”").waitFor();
  await page.getByText("No evaluations reported").waitFor();
  assert.doesNotMatch(await page.getByRole("main").innerText(), /country-DE/);
  await button(page, "Add targets").click();
  await typeInto(page.locator("input:focus"), "acme");
  await assertAccessible(page);
  await navigateTo(page, "");
  await page.getByRole("row", { name: "theme" }).getByText("unsaved").waitFor();
});

test("flag screen: the default cannot be edited while a rollout controls it", async (t) => {
  const plan = {
    name: "rolling",
    flag: "rolling",
    target: { variant: "on" },
    steps: [{ setWeight: 10 }, { hold: "1h" }],
    analysis: "none",
  };
  await hoist.call("RolloutService/Start", { environment: "dev", plan: JSON.stringify(plan) });
  const page = await open(t, "flag=rolling");
  await page
    .locator(".rule.default")
    .getByRole("img", { name: /^on 10\s%, off 90\s%$/ })
    .waitFor();
  assert.equal(await page.locator(".rule.default").getByRole("button").count(), 0);
  await navigateTo(page, "at=activity");
  await button(page.getByRole("complementary", { name: "Upcoming" }), "Pause rolling").click();
  await page.getByRole("dialog").waitFor();
});

test("segment rules: numbers and booleans match, also when they exclude", async (t) => {
  const page = await open(t, "segment=typed");
  const addRule = async (attribute, value) => {
    await button(page, "Add a rule").click();
    await typeInto(page.getByLabel("Attribute", { exact: true }).last(), attribute);
    await typeInto(page.getByLabel(`Add to Values of ${attribute}`), value);
  };
  await addRule("account_id", "1005");
  await addRule("beta", "true");
  await saveSegment(page, "typed");
  const evaluateVariants = (key, contexts) => Promise.all(contexts.map((context) => hoist.evaluateVariant(key, context)));
  assert.deepEqual(
    await evaluateVariants("typed", [{ account_id: 1005 }, { account_id: "1005" }, { beta: true }, { account_id: 1006, beta: false }]),
    ["on", "on", "on", "off"],
  );
  await navigateTo(page, "segment=excluding");
  await page.getByRole("heading", { name: "excluding" }).waitFor();
  await addRule("account_id", "1005");
  await page.getByLabel("Operator").selectOption({ label: "is none of" });
  await saveSegment(page, "excluding");
  assert.deepEqual(await evaluateVariants("excluding", [{ account_id: 1005 }, { account_id: 1006 }]), ["off", "on"]);
});

test("segment rules: View as user reveals a value of the wrong type, and the editor repairs it", async (t) => {
  await eventually("the attribute's type", async () =>
    (await hoist.call("UsageService/List", { environment: "dev", include: ["attributes"] })).attributes?.some((a) => a.name === "seats"),
  );
  const page = await open(t, "at=try");
  await typeInto(page.getByLabel("Targeting key"), "ann");
  await typeInto(page.getByLabel("seats"), "5");
  await button(page, "Paste JSON").click();
  assert.equal(JSON.parse(await page.getByLabel("Context as JSON").inputValue()).seats, 5);
  await page.getByRole("row", { name: "mistyped off" }).waitFor();
  await navigateTo(page, "segment=mistyped");
  await button(page, "Match what they send").click();
  await saveSegment(page, "mistyped");
  assert.equal(await hoist.evaluateVariant("mistyped", { seats: 5 }), "on");
});

test("Activity: a bulk write is one row, and a single write shows its effect", async (t) => {
  const editor = (await hoist.call("TokenService/Create", { kind: "adm", role: "editor", owner: "lea" })).secret;
  await hoist.call("FlagService/Put", { environment: "staging", flag: { ...boolean, key: "launch" } });
  await hoist.call("FlagService/Put", { environment: "staging", flag: { ...boolean, key: "launch", default: { variant: "on" } } }, editor);
  await hoist.call(
    "PromotionService/Create",
    {
      sourceEnvironment: "dev",
      targetEnvironment: "staging",
      promotionType: "SELECTIVE",
      flagIds: ["typed", "excluding", "theme"],
      notes: "All at once",
      validate: true,
    },
    editor,
  );
  const { page } = await visit(t, browser, hoist.url, hoist.admin, "?env=staging&at=reviews");
  await page.getByRole("link", { name: /^Promote .* from dev/ }).click();
  await button(page, "Approve and apply").click();
  await page.locator(".badge", { hasText: /^Applied$/ }).waitFor();
  await page.getByRole("link", { name: "Activity" }).click();
  await page.getByRole("article", { name: "flag launch" }).getByText("Everyone gets on instead of off.").waitFor();
  const bulk = button(page, "3 flags and 2 segments changed in one write");
  await bulk.waitFor();
  assert.equal(await page.getByRole("article").count(), 1);
  await bulk.click();
  await page.getByRole("article", { name: "flag theme" }).waitFor();
  await assertAccessible(page);
  await typeInto(page.getByLabel("Actor (name or email)"), "vera");
  await page.getByText("No changes match the filter.").waitFor();
});
