// Weekly work of a product manager with the editor role: metrics, charts, JSON values, segment keys and promotions.
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { after, before, test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { addSegmentKeys, browser, chooseLater, eventually, listen, startDevServer, visit, waitForMerge } from "./harness.mjs";
import { pasteInto, typeInto } from "./typing.mjs";

const [dev, staging] = [{ environment: "dev" }, { environment: "staging" }];
const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const flagOf = (key, variant, more) => ({ key, type: "boolean", enabled: true, variants, off: "off", default: { variant }, ...more });
const limits = {
  key: "limits",
  kind: "config",
  type: "object",
  value: { retries: 3, upload: { sizes: [10, 20] } },
  schema: { properties: { upload: { properties: { sizes: { items: { maximum: 100 } } } } } },
};
const button = (scope, name) => scope.getByRole("button", { name, exact: true });
let hoist, source, url, editor;
/** The next results of the new variant's cohort. Afterwards it is healthy. */
let candidateRates = [];

const metricOf = (name) => ({
  ...{ name, interval: "1s", unit: "ratio", failureCondition: "result > 0.05", failureLimit: 1, guardStable: true },
  web: { url: `${url}/{{args.service}}/${name}?variant={{args.cohort}}`, jsonPath: "$.rate" },
});
const planOf = (...names) => ({
  steps: [{ setWeight: 5 }, { hold: "4s" }, { setWeight: 25 }, { hold: "24h" }, { setWeight: 100 }, { hold: "1h" }],
  analysis: { args: { service: "shop" }, background: { startingStep: 1, metrics: names.map(metricOf) } },
});

before(async () => {
  source = createServer((request, response) =>
    response.end(JSON.stringify({ rate: request.url.endsWith("=on") ? (candidateRates.shift() ?? 0.015) : 0.01 })),
  );
  url = `http://127.0.0.1:${await listen(source)}`;
  const pilot = flagOf("pilot", "off", {
    rules: [{ id: "trial", if: [{ operator: "segment", values: ["trial"] }], then: { variant: "on" } }],
  });
  hoist = await startDevServer({
    flags: [flagOf("checkout", "off"), pilot, limits],
    segments: [{ key: "trial", include: ["globex", "initech"] }],
  });
  editor = (await hoist.call("TokenService/Create", { kind: "adm", role: "editor", owner: "ed" })).secret;
});

after(() => {
  hoist?.stop();
  source?.close();
});

const open = async (t, address) => (await visit(t, browser, hoist.url, editor, `?${address}`)).page;

test("rollout: the chart keeps an early failure after the end, and the rollback waits in Reviews", async (t) => {
  candidateRates = [0.02, 0.08];
  const plan = { name: "checkout", flag: "checkout", target: { variant: "on" }, ...planOf("error-rate") };
  const { id } = (await hoist.call("RolloutService/Start", { ...dev, plan: JSON.stringify(plan) })).rollout;
  const current = async () => (await hoist.call("RolloutService/Get", { ...dev, id })).rollout;
  await eventually("the failure to leave the last ten measurements", async () => (await current()).metrics?.[0]?.count > 12);
  await eventually("the second step", async () => (await current()).weight === 25);
  candidateRates = [0.11];
  await eventually("the rollback", async () => (await current()).phase === "rolled_back");

  const page = await open(t, "env=dev&at=reviews");
  const row = page.getByRole("table", { name: "Waiting for you" }).getByRole("row", { name: "Rolled back" });
  await page.getByRole("link", { name: /^Rollouts\s*1/ }).waitFor();
  await assertAccessible(page, "reviews");
  await row.getByRole("link", { name: "Rollout of checkout" }).click();
  await page.getByRole("img", { name: "limit 5 %; steps 5 %, 25 %; 2 failures marked" }).waitFor();
  await assertAccessible(page, "rollout");
  await button(page, "Leave it rolled back").click();
  await page.getByRole("link", { name: "Reviews", exact: true }).waitFor();
});

test("start form: metrics are picked by name, with their values, although the start needs approval", async (t) => {
  await hoist.call("FlagService/Put", { ...staging, flag: flagOf("search", "off", { enabled: false }) });
  await hoist.call("TemplateService/Put", { ...staging, key: "standard", plan: JSON.stringify(planOf("error-rate", "slow-requests")) });
  const metric = { key: "purchases", name: "Purchases", kind: "rate", event: "purchase", good: "up", window: "5m" };
  await hoist.call("ExperimentService/PutMetric", { ...staging, metric });
  const protect = (on) => hoist.call("EnvironmentService/SetPolicy", { ...staging, policy: { protected: on }, fields: ["protected"] });
  await protect(true);
  t.after(() => protect(false));

  const page = await open(t, "env=staging&start=search");
  await page.getByRole("row", { name: "Watch slow-requests" }).getByText("1 %").waitFor();
  await page.getByLabel("Watch slow-requests").check();
  await page.getByLabel("Watch Purchases").check();
  await assertAccessible(page, "new-rollout");
  await button(page, "Propose").click();
  await page.waitForURL(/review=/);
  const { change } = await hoist.call("ChangeService/Get", { id: new URL(page.url()).searchParams.get("review") });
  const { metrics } = JSON.parse(atob(change.items.at(-1).after)).analysis.background;
  assert.deepEqual(
    metrics.map((m) => m.name),
    ["slow-requests", "purchases"],
  );
});

test("start form: an event metric shows no value from another flag's experiment", async (t) => {
  const page = await open(t, "env=staging");
  const results = { metrics: [{ metric: { key: "purchases", kind: "rate" }, arms: [{ people: "100", value: 0.04 }] }] };
  for (const [flag, text] of Object.entries({ other: "Not measured for this flag yet", search: "in this flag's last experiment" })) {
    await page.route("**/*ExperimentService/List", (route) => route.fulfill({ json: { experiments: [{ flag, results }] } }));
    await page.goto(`${hoist.url}/ui/?env=staging&start=search`);
    await page.getByRole("row", { name: "Watch Purchases" }).getByText(text).waitFor();
  }
});

test("JSON editor: marks errors in their lines, lists the changed fields, and merges with an edit of another field", async (t) => {
  const page = await open(t, "env=dev&flag=limits");
  const violations = [];
  page.on("console", (message) => /Content.Security.Policy/.test(message.text()) && violations.push(message.text()));
  await button(page, "Edit the value").click();
  const field = page.getByRole("textbox", { name: "Value" });
  await page.locator(".cm-content:focus").waitFor();
  await pasteInto(field, '{\n"retries": three\n}');
  await page.locator('[data-problem^="Invalid JSON"]', { hasText: "three" }).waitFor();
  await pasteInto(field, '{"retries": 3, "upload": {"sizes": [10, 500]}}');
  await button(page, "Format").click();
  await page.locator('[data-problem="must be at most 100, got 500"]', { hasText: /^\s*500$/ }).waitFor();
  await page.getByRole("row", { name: "upload.sizes [10, 20] [10, 500]" }).waitFor();
  await assertAccessible(page, "json-editor");
  await typeInto(field, '{"retries":3,"upload":{"sizes":[50]}}');
  await button(page, "Done").click();
  await button(page, "Save").waitFor();
  await hoist.call("FlagService/Put", { ...dev, flag: { ...limits, value: { ...limits.value, retries: 4 } } });
  await waitForMerge(page);
  await page.locator(".draft-bar").getByText("This draft was merged with an edit by admin").waitFor();
  await button(page, "Save").click();
  await page.getByText("Saved: limits").waitFor();
  assert.deepEqual((await hoist.call("FlagService/Get", { ...dev, key: "limits" })).state.flag.value, {
    retries: 4,
    upload: { sizes: [50] },
  });
  assert.deepEqual(violations, []);
});

test("segment: keys are added, found and removed in a list", async (t) => {
  const page = await open(t, "env=dev&at=segments&segment=trial");
  await addSegmentKeys(page, "acme");
  await page.getByRole("row", { name: "acme not saved" }).waitFor();
  await assertAccessible(page, "segment");
  await typeInto(page.getByLabel("Find a key"), "GLOB");
  assert.equal(await page.locator(".members tbody tr").count(), 1);
  await button(page, "Remove globex").click();
  await button(page, "Save").click();
  await page.getByText("Saved: trial").waitFor();
  const served = await Promise.all(["acme", "globex"].map((targetingKey) => hoist.evaluateVariant("pilot", { targetingKey })));
  assert.deepEqual(served, ["on", "off"]);
});

test("segment: an end date is set, removed, and scheduled together with its key", async (t) => {
  const { page } = await visit(t, browser, hoist.url, editor, "?env=dev&at=segments&segment=trial", { timezoneId: "UTC" });
  const saveAndRead = async () => {
    await button(page, "Save").click();
    await page.locator(".draft-bar").waitFor({ state: "detached" });
    return (await hoist.call("SegmentService/Get", { ...dev, key: "trial" })).state.segment.until;
  };
  await button(page, "Set end date for initech").click();
  await typeInto(page.getByLabel("Ends at"), "2001-03-01T09:00");
  await button(page, "Done").click();
  await page.getByText("Enter an end date in the future.").waitFor();
  await typeInto(page.getByLabel("Ends at"), "2040-03-01T09:00");
  await button(page, "Done").click();
  assert.deepEqual(await saveAndRead(), { initech: "2040-03-01T09:00:00Z" });
  await page.getByRole("button", { name: /2040.* for initech/ }).click();
  await page.getByLabel("Remove automatically").uncheck();
  await button(page, "Done").click();
  assert.equal(await saveAndRead(), undefined);

  await button(page, "Add or remove keys").click();
  await typeInto(page.getByLabel("Keys, one per line"), "hooli");
  await page.getByLabel("Remove automatically").check();
  await typeInto(page.getByLabel("Ends at"), "2040-03-15T09:00");
  await assertAccessible(page, "segment-add");
  await button(page, "Add keys").click();
  await chooseLater(page, "2040-03-01T09:00");
  await assertAccessible(page, "segment-later");
  await button(page, "Schedule").click();
  await page.getByRole("region", { name: "Planned changes" }).getByRole("link", { name: "Add 1 key" }).waitFor();
  assert.equal(await hoist.evaluateVariant("pilot", { targetingKey: "hooli" }), "off");
  const { changes } = await hoist.call("ChangeService/List", { ...dev, status: "SCHEDULED" });
  assert.match((await hoist.call("ChangeService/Get", { id: changes[0].id })).change.items[0].lines.join(), /hooli.*2040-03-15/);
});

test("promotions: Select all leaves out what only the target has changed", async (t) => {
  for (const key of ["banner", "hotfix", "tax"]) {
    await hoist.call("FlagService/Put", { ...dev, flag: flagOf(key, "on") });
    await hoist.call("FlagService/Put", { ...staging, flag: flagOf(key, "on") });
    await hoist.call("FlagService/SetEnabled", { ...(key === "banner" ? dev : staging), key, enabled: false });
  }
  await hoist.call("FlagService/Put", { ...dev, flag: flagOf("tax", "on", { description: "Sales tax" }) });
  const rules = [{ id: "trial", if: [{ operator: "segment", values: ["trial"] }], then: { variant: "on" } }];
  await hoist.call("SegmentService/Put", { ...staging, segment: { key: "trial", include: ["acme"] } });
  await hoist.call("FlagService/Put", { ...staging, flag: flagOf("pilot", "off", { rules }) });
  const page = await open(t, "env=staging&at=pipeline");
  await page.getByLabel("Select all").check();
  const selected = await Promise.all(["banner", "hotfix", "tax"].map((key) => page.getByLabel(`Promote ${key}`).isChecked()));
  assert.deepEqual(selected, [true, false, true]);
  const held = page.getByRole("group", { name: "Newer in staging" });
  await held.getByText(/^Unless forced, flag hotfix .* staging/).waitFor();
  await page.locator(".candidates > li", { hasText: "tax" }).getByText("Changed last in dev by admin").waitFor();
  await page.locator(".candidates > li", { hasText: "banner" }).locator(".effect").waitFor();
  assert.equal(await page.getByRole("group", { name: "Only segments differ" }).getByLabel("Promote pilot").isChecked(), false);
  await assertAccessible(page, "promotions");

  await page.goto(`${hoist.url}/ui/?env=dev`);
  await page.getByLabel("Select all").check();
  await button(page, "Promote").click();
  await page.getByRole("heading", { name: "Promote 4 of 6 flags" }).waitFor();
  await held.getByLabel("Promote hotfix").check();
  await page.getByLabel("Force an equal copy").check();
  await page.locator(".dialog .effect", { hasText: "tax" }).waitFor();
  await assertAccessible(page, "list-promote");
  await button(page.getByRole("dialog"), "Propose").click();
  await page.getByText("Promotion proposed.").waitFor();
  const [{ id }] = (await hoist.call("PromotionService/List", {})).promotions;
  for (const move of ["approve", "execute"]) {
    await hoist.call("PromotionService/Move", { id, move });
  }
  const isEnabled = async (key) => Boolean((await hoist.call("FlagService/Get", { ...staging, key })).state.flag.enabled);
  assert.deepEqual(await Promise.all(["banner", "hotfix", "tax"].map(isEnabled)), [false, true, true]);
});

test("guard: the chart keeps a failure that has left the newest measurements", async (t) => {
  const metric = { ...metricOf("errors"), scope: "global", guardStable: false, web: { url: `${url}/?variant=on`, jsonPath: "$.rate" } };
  const plan = { ...planOf(), analysis: { background: { metrics: [metric] } } };
  await hoist.call("TemplateService/Put", { key: "guard", plan: JSON.stringify(plan) });
  const write = { guard: "10m", guardTemplate: "guard" };
  const id = (await hoist.call("FlagService/Put", { flag: flagOf("guarded", "on"), write })).receipt.guardId;
  const current = async () => (await hoist.call("GuardService/Get", { id })).guard.metrics[0];
  await eventually("the first measurement", async () => (await current()).count);
  candidateRates = [0.08];
  await eventually("the failure to leave the last ten measurements", async () => {
    const { failed, measurements } = await current();
    return failed && measurements.every((m) => m.verdict !== "Failed");
  });
  const page = await open(t, `env=dev&guard=${id}`);
  await page.getByRole("img", { name: "1 failure marked" }).waitFor();
  await assertAccessible(page, "guard");
});
