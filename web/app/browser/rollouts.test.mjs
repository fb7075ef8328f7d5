// Starting and operating rollouts, templates and guarded writes, against a mock Prometheus that is a named metric source.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { addMetric, browser, makeTempDir, startDevServer, visit } from "./harness.mjs";
import { pasteInto, typeInto } from "./typing.mjs";
import { createWriteTest } from "./write-tests.mjs";

const dev = { environment: "dev" };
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
/** The result of each query. Any other query has no data. */
const results = new Map([
  ['ok{v="off"}', 0.995],
  ["errors", 0.001],
]);
let hoist, prometheus;

before(async () => {
  prometheus = createServer(async (request, response) => {
    const query =
      new URL(request.url, "http://mock").searchParams.get("query") ?? new URLSearchParams((await request.toArray()).join("")).get("query");
    const result = results.has(query) ? [{ metric: {}, value: [Date.now() / 1000, String(results.get(query))] }] : [];
    response.end(JSON.stringify({ status: "success", data: { resultType: "vector", result } }));
  });
  await new Promise((listening) => prometheus.listen(0, "127.0.0.1", listening));
  const sources = join(makeTempDir(), "metrics.yaml");
  writeFileSync(sources, `prom: {url: "http://127.0.0.1:${prometheus.address().port}"}`);
  const flags = [
    ...["checkout", "tracked", "ringed", "watched", "urgent"].map((key) => ({ ...boolean, key })),
    { key: "timeout", kind: "config", type: "number", value: 10 },
  ];
  hoist = await startDevServer({ flags, segments: [{ key: "staff", include: ["ann"] }] }, ["--metrics-file", sources]);
});

after(() => {
  hoist?.stop();
  prometheus?.close();
});

const open = async (t, address, options) => (await visit(t, browser, hoist.url, hoist.admin, `?env=dev&${address}`, options)).page;
const navigateTo = (page, address) =>
  page.evaluate(`history.pushState(null, "", "?${address}"); dispatchEvent(new PopStateEvent("popstate"))`);
const button = (scope, name) => scope.getByRole("button", { name, exact: true });
const field = (page, name) => page.getByLabel(name, { exact: true });
const storedTemplate = async (key) => (await hoist.call("TemplateService/Get", { ...dev, key })).template;

async function startRollout(page) {
  await button(page, "Start now").click();
  await page.waitForURL(/rollout=/);
  return (await hoist.call("RolloutService/Get", { ...dev, id: new URL(page.url()).searchParams.get("rollout") })).rollout;
}

async function clickAndConfirm(page, name, action = name) {
  await button(page.getByRole("main"), name).click();
  await button(page.getByRole("dialog"), action).click();
  await page.getByRole("dialog").waitFor({ state: "detached" });
}

test("rollout: from the form to a rollback that is explained in a sentence", async (t) => {
  const page = await open(t, "at=rollouts");
  const assertStartBlocked = async (reason) => {
    await button(page, "Start now").click({ force: true });
    await page.locator("#blocker", { hasText: reason }).waitFor();
  };
  await page.getByRole("link", { name: "New rollout" }).click();
  await page.getByRole("link", { name: "checkout" }).click();
  await addMetric(page, "Prometheus");
  await typeInto(field(page, "Name"), "ok");
  await assertStartBlocked("Complete or remove metric 1. Enter the query.");
  await pasteInto(field(page, "Query"), 'ok{v="{{args.cohort}}"}');
  await field(page, "Unit").selectOption("ratio");
  await button(page, "Run query").click();
  await page.getByText("Today, for the stable variant: 99.5 %").waitFor();
  await field(page, "Must stay").selectOption("above");
  await typeInto(field(page, "Limit (%)"), "9%");
  await assertStartBlocked("invalid number “9%”");
  await typeInto(field(page, "Limit (%)"), "98,7");
  await typeInto(field(page, "Tolerated failures"), "1");
  await typeInto(field(page, "Interval"), "1s");
  await button(page, "Change the steps").click();
  await typeInto(field(page, "Percentage of step 1"), "x");
  await assertStartBlocked("Step 1: enter a percentage");
  await typeInto(field(page, "Percentage of step 1"), "0.5");
  await assertAccessible(page);
  results.set('ok{v="on"}', 0.99);
  const { plan } = await startRollout(page);
  assert.equal(plan.steps[0].setWeight, 0.5);
  const prometheus = { source: "prom", query: 'ok{v="{{args.cohort}}"}' };
  assert.deepEqual(plan.analysis.background.metrics, [
    { name: "ok", interval: "1s", failureCondition: "result[0] < 0.987", failureLimit: 1, guardStable: true, unit: "ratio", prometheus },
  ]);

  await page.getByRole("img", { name: "ok: new 99 %, stable 99.5 %, limit 98.7 %" }).waitFor();
  assert.equal(await page.getByRole("list", { name: "Steps" }).locator("time").count(), 4);
  await page.getByText("Query and measurements").click();
  await page.getByText('ok{v="on"}').waitFor();
  await assertAccessible(page);

  results.set('ok{v="on"}', 0.8);
  await page.getByText("Rolled back automatically. ok was 80 %, below its limit of 98.7 %.").waitFor();
  await page.getByText("Query and measurements").click();
  for (const [address, ready] of [
    ["", "Rolled back"],
    ["flag=checkout", "Rolled back: ok was 80 %"],
    ["at=rollouts", "ok was 80 %, below its limit of 98.7 %."],
    ["", "It stopped at 0.5 %"],
    ["at=activity", "ok was 80 %, below its limit of 98.7 %."],
    ["at=activity&view=events", "Rollout rolled back"],
  ]) {
    await (address && navigateTo(page, `env=dev&${address}`));
    await page.getByText(ready).filter({ visible: true }).first().waitFor();
    assert.doesNotMatch(await page.getByRole("main").innerText(), /failureLimit|failureCondition|result\[0\]|is done|\belapsed/, address);
  }
});

test("start form: preselects the flag's own metric, and shows the query of another flag's", async (t) => {
  const page = await open(t, "start=tracked");
  await page.getByRole("row", { name: "Watch ok" }).getByText('ok{v="{{args.cohort}}"}').waitFor();
  assert.equal(await field(page, "Watch ok").isChecked(), false);
  await assertAccessible(page);
  await navigateTo(page, "env=dev&start=checkout");
  await page.getByText("From an earlier rollout of this flag").waitFor();
  assert.equal(await field(page, "Watch ok").isChecked(), true);
});

test("start form: an event metric, rings, and a later start", async (t) => {
  const page = await open(t, "start=tracked");
  await page.getByRole("row", { name: "Watch ok" }).getByText("99.5 %").waitFor();
  await addMetric(page, "event");
  await typeInto(field(page, "Event"), "crash");
  const { plan } = await startRollout(page);
  assert.deepEqual(plan.analysis.background.metrics, [{ name: "crash", interval: "30s", outcomes: { metric: "crash" } }]);
  const { metrics } = await hoist.call("ExperimentService/ListMetrics", dev);
  assert.deepEqual(
    metrics.map((m) => [m.event, m.good, m.window, m.from]),
    [["crash", "down", "5m0s", "servers"]],
  );

  await navigateTo(page, "env=dev&start=ringed");
  await page.getByLabel("Rings").check();
  await field(page, "Segment of step 1").selectOption("staff");
  await field(page, "Watch crash").check();
  await page.locator("#blocker", { hasText: "cannot be used with rings" }).waitFor();
  await field(page, "Watch crash").uncheck();
  await field(page, "Later").check();
  await typeInto(page.getByLabel("Start time"), "2040-12-31T18:05");
  await button(page, "Schedule").click();
  await page.waitForURL(/review=/);
  const id = new URL(page.url()).searchParams.get("review");
  const { change } = await hoist.call("ChangeService/Get", { id });
  assert.deepEqual([change.status, Date.parse(change.scheduledAt)], ["SCHEDULED", await page.evaluate('Date.parse("2040-12-31T18:05")')]);
  assert.match(change.items[0].lines.join("\n"), /setRing staff/);
  assert.equal(await hoist.evaluateVariant("ringed", { targetingKey: "ann" }), "off");
});

test("start form: keeps input for one flag, environment and user, and names the JSON path", async (t) => {
  await hoist.call("EnvironmentService/Create", { key: "qa" });
  await hoist.call("FlagService/Put", { environment: "qa", flag: { ...boolean, key: "urgent" } });
  const { secret } = await hoist.call("TokenService/Create", { kind: "adm", role: "editor", owner: "eve", name: "eve" });
  const page = await open(t, "start=urgent");
  const reasonAt = async (address) => {
    await navigateTo(page, "env=dev&at=templates");
    await page.getByRole("link", { name: "New template" }).waitFor();
    await navigateTo(page, address);
    return field(page, "Reason").inputValue();
  };
  const switchUser = async (token) => {
    await button(page, "Sign out").click();
    await pasteInto(page.getByLabel("Token"), token);
    await page.keyboard.press("Enter");
    await page.locator("nav.nav").waitFor();
  };
  await addMetric(page, "HTTP");
  await typeInto(field(page, "Name"), "rate");
  await pasteInto(field(page, "Path"), "/?query={{args.cohort}}");
  await typeInto(field(page, "JSON path"), "$.missing");
  await button(page, "Run query").click();
  await page.getByText("No data. Check that the JSON path matches a value in the response.").waitFor();
  await typeInto(field(page, "Reason"), "mine");
  assert.deepEqual(
    [await reasonAt("env=dev&start=watched"), await reasonAt("env=qa&start=urgent"), await reasonAt("env=dev&start=urgent")],
    ["", "", "mine"],
  );
  assert.equal(await field(page, "JSON path").inputValue(), "$.missing");
  await assertAccessible(page);
  await switchUser(secret);
  assert.equal(await field(page, "Reason").inputValue(), "");
  await switchUser(hoist.admin);
  assert.equal(await field(page, "Reason").inputValue(), "mine");
  await button(page, "Discard input").click();
  assert.equal(await reasonAt("env=dev&start=urgent"), "");
});

test("templates: create, use, edit beside a colleague, propose and delete", async (t) => {
  const page = await open(t, "at=templates");
  await page.getByRole("link", { name: "New template" }).click();
  await typeInto(field(page, "Key"), "fast");
  await page.getByLabel("Quick").check();
  const requestHealth = page.getByRole("checkbox", { name: "Request health" });
  assert.ok(await requestHealth.isChecked(), "a new template has request health");
  await requestHealth.uncheck();
  await addMetric(page, "Prometheus");
  await typeInto(field(page, "Name"), "errors");
  await typeInto(field(page, "Query"), "errors");
  await field(page, "Measure").selectOption("all");
  await typeInto(field(page, "Limit"), "0.05");
  await button(page, "Save").click();
  await page.getByRole("heading", { name: "Template fast default" }).waitFor();

  await navigateTo(page, "env=dev&start=timeout");
  await typeInto(field(page, "New value"), "20");
  await page.getByRole("row", { name: "errors below 0.05" }).getByText("0.001").waitFor();
  const rollout = await startRollout(page);
  await page.getByRole("link", { name: "fast" }).waitFor();
  await page.goBack();
  assert.equal(await field(page, "New value").inputValue(), "20", "the form begins from the running plan");
  assert.equal(await page.getByText(/restored/i).count(), 0, "a submitted draft is not restored");
  await page.goForward();
  assert.deepEqual([rollout.template, rollout.value, rollout.weight], ["fast", 20, 10]);
  await page.getByRole("link", { name: "fast" }).click();
  await page.getByRole("complementary", { name: "Used by" }).getByRole("link", { name: "timeout" }).waitFor();
  await assertAccessible(page);

  await page.getByRole("link", { name: "Edit" }).click();
  await typeInto(field(page, "Limit of errors"), "0.1");
  const theirs = { ...(await storedTemplate("fast")).plan, resalt: true };
  await hoist.call("TemplateService/Put", { ...dev, key: "fast", default: true, plan: JSON.stringify(theirs) });
  await navigateTo(page, "env=dev&at=templates");
  await page.getByRole("link", { name: "New template" }).waitFor();
  await page.goBack();
  assert.equal(await field(page, "Limit of errors").inputValue(), "0.1");
  await button(page, "Save").click();
  await page.getByText("Another user changed or deleted this template").waitFor();
  assert.deepEqual((await storedTemplate("fast")).plan, theirs);
  await page.getByRole("button", { name: "Cancel" }).click();
  await page.getByRole("link", { name: "Edit" }).click();
  await typeInto(field(page, "Limit of errors"), "0.1");
  await button(page, "Save").click();
  await page.getByText("Saved: template fast").waitFor();
  theirs.analysis.background.metrics[0].failureCondition = "result[0] > 0.1";
  assert.deepEqual((await storedTemplate("fast")).plan, theirs);

  await clickAndConfirm(page, "Delete");
  await page.getByText("No templates in dev").waitFor();
  await navigateTo(page, "env=production&template=");
  await typeInto(field(page, "Key"), "slow");
  await button(page, "Propose").click();
  await page.waitForURL(/review=/);
  assert.equal((await hoist.call("TemplateService/List", { environment: "production" })).templates, undefined);
});

test("guarded writes: cancel one on the flag, and see another reverted in the list", async (t) => {
  const metrics = [
    {
      name: "errors",
      scope: "global",
      interval: "1s",
      unit: "ratio",
      failureCondition: "result[0] > 0.05",
      prometheus: { source: "prom", query: "errors" },
    },
  ];
  await hoist.call("TemplateService/Put", {
    ...dev,
    key: "guard",
    plan: JSON.stringify({ steps: [{ setWeight: 50 }, { hold: "1h" }], analysis: { background: { metrics } } }),
  });
  const putGuardedFlag = async (variant) =>
    (
      await hoist.call("FlagService/Put", {
        ...dev,
        flag: { ...boolean, key: "observed", default: { variant } },
        write: { guard: "1h", guardTemplate: "guard" },
      })
    ).receipt.guardId;
  // This write creates the flag. An edit with a cancelled guard would postpone the revert of the next write, which could be its repair.
  const id = await putGuardedFlag("on");
  const page = await open(t, "flag=observed");
  await clickAndConfirm(page, `Cancel guard ${id}`, "Stop watching");
  assert.equal((await hoist.call("GuardService/Get", { id })).guard.status, "CANCELLED");

  const setPolicy = (policy) => hoist.call("EnvironmentService/SetPolicy", { ...dev, policy, fields: Object.keys(policy) });
  await setPolicy({ guard: "1h", guardTemplate: "guard" });
  const { changeId } = (
    await hoist.call("FlagService/Put", { ...dev, flag: { ...boolean, key: "unwatched" }, write: { changeTitle: "Default guard" } })
  ).receipt;
  await page.goto(`${hoist.url}/ui/?env=dev&review=${changeId}`);
  await page.getByText("By default, dev guards a change for 1h after it is applied.").waitFor();
  await setPolicy({ guard: "off", guardTemplate: "" });
  await hoist.call("ChangeService/Move", { id: changeId, move: "cancel" });

  const review = (
    await hoist.call("FlagService/Put", {
      ...dev,
      flag: { ...boolean, key: "observed" },
      write: { changeTitle: "Turn off", guard: "1h", guardTemplate: "guard" },
    })
  ).receipt.changeId;
  await navigateTo(page, `env=dev&review=${review}`);
  await page.getByRole("heading", { name: "Turn off" }).waitFor();
  await button(page, "Apply").click();
  await page.getByText("Guard: Watching.").waitFor();
  await navigateTo(page, "env=dev&at=rollouts");
  await page.getByRole("row", { name: "observed Watching" }).waitFor();
  await assertAccessible(page);
  results.set("errors", 0.5);
  await page.getByRole("row", { name: "observed Reverted" }).getByRole("link").click();
  await page.getByText("A metric failed, so the change was reverted. errors was 50 %, above its limit of 5 %.").waitFor();
  await assertAccessible(page);
  assert.equal(await hoist.evaluateVariant("observed"), "on");
  await navigateTo(page, `env=dev&review=${review}`);
  await page.locator(".badge", { hasText: "Reverted by a guard" }).waitFor();
  await page.getByText("Guard: Reverted.").waitFor();
});

const planWithMetric = (fields) => ({
  steps: [{ setWeight: 10 }, { hold: "1h" }],
  analysis: { background: { metrics: [{ name: "errors", interval: "1s", failureCondition: "result[0] > 0.05", ...fields }] } },
});

test("guarded writes: only a change that is failing and still live is critical, and it has one command", async (t) => {
  results.set("conflict", 0);
  await hoist.call("TemplateService/Put", {
    ...dev,
    key: "conflict",
    plan: JSON.stringify(planWithMetric({ scope: "global", prometheus: { source: "prom", query: "conflict" } })),
  });
  const put = async (key, more, write) =>
    (await hoist.call("FlagService/Put", { ...dev, flag: { ...boolean, key, default: { variant: "on" }, ...more }, write })).receipt;
  const write = { guard: "1h", guardTemplate: "conflict" };
  await put("undone", { default: { variant: "off" } });
  await put("undone", {}, write);
  const split = (on) => ({
    default: {
      split: {
        weights: [
          { variant: "on", weight: on * 1000 },
          { variant: "off", weight: (100 - on) * 1000 },
        ],
      },
    },
  });
  await put("stuck", split(10));
  await put("stuck", split(50), write);
  await put("stuck", split(40));
  results.set("conflict", 0.5);

  const page = await open(t, "flag=undone");
  await page.locator(".guard-note:not(.harm)", { hasText: "so the change was reverted" }).waitFor();
  await navigateTo(page, "env=dev&flag=stuck");
  const note = page.locator(".guard-note.harm", { hasText: "Failing and still live" });
  await note.getByText(/hoist flag restore stuck --revision \d+ -e dev/).waitFor();
  assert.deepEqual(await note.getByRole("button").allInnerTexts(), ["Copy"]);
  await assertAccessible(page);
  await note.getByRole("link", { name: "View its metrics" }).click();
  await page.getByRole("heading", { name: "Failing and still live" }).waitFor();
  await page.getByText("Next, to revert the write:").waitFor();
  await clickAndConfirm(page, "Accept", "Accept change");
  await page.getByRole("heading", { name: "Unverified" }).waitFor();
});

test("promotions: a flag that was rolled back in the target is marked, left out of Select all, and warned of first", async (t) => {
  const flags = (variant) => ["tax", "banner"].map((key) => ({ ...boolean, key, default: { variant } }));
  const server = await startDevServer({ flags: flags("on") });
  t.after(server.stop);
  const staging = { environment: "staging" };
  for (const flag of flags("off")) {
    await server.call("FlagService/Put", { ...staging, flag });
  }
  results.set('tax{v="on"}', 0.5);
  const source = { address: `http://127.0.0.1:${prometheus.address().port}`, query: 'tax{v="{{args.cohort}}"}' };
  const plan = { name: "tax", flag: "tax", target: { variant: "on" }, ...planWithMetric({ prometheus: source }) };
  await server.call("RolloutService/Start", { ...staging, plan: JSON.stringify(plan) });
  await server.call("EnvironmentService/SetPolicy", {
    ...staging,
    policy: { protected: true, requiredApprovals: 1 },
    fields: ["protected", "requiredApprovals"],
  });

  const { page } = await visit(t, browser, server.url, server.admin, "?env=staging&at=pipeline");
  const cause = /rolled back at .*errors was 0\.5, above its limit of 0\.05/;
  await page.locator(".candidates > li", { hasText: "Failed before in staging" }).getByText(cause).waitFor();
  await page.getByLabel("Select all 1").check();
  assert.deepEqual([await page.getByLabel("Promote banner").isChecked(), await page.getByLabel("Promote tax").isChecked()], [true, false]);
  await page.getByLabel("Promote tax").check();
  await page.locator(".candidates > li", { hasText: cause }).locator(".effect").waitFor();
  await assertAccessible(page);
  await button(page, "Propose").click();
  await page.getByRole("table", { name: "Recent promotions" }).getByRole("link").click();
  await page.locator("section[aria-labelledby=what] > :first-child", { hasText: cause }).waitFor();
  assert.equal(await page.getByText(cause).count(), 1);

  await page.goto(`${server.url}/ui/?env=dev`);
  await page.getByLabel("Select all").check();
  await button(page, "Promote").click();
  await page.getByRole("heading", { name: "Promote 1 of 2 flags" }).waitFor();
  assert.equal(await page.getByLabel("Promote tax").isChecked(), false);
});

test("rollout form: shows the effect above the button at 375 px", async (t) => {
  const page = await open(t, "start=urgent", { viewport: { width: 375, height: 667 } });
  const effect = await page.locator(".effect").boundingBox();
  const start = await button(page, "Start now").boundingBox();
  assert.ok(effect.y > 0 && effect.y + effect.height <= start.y && start.y + start.height <= 667);
  await assertAccessible(page);
});

test("rollout form: where starts need approval, shows the effect and runs no new query", async (t) => {
  const setPolicy = (policy) => hoist.call("EnvironmentService/SetPolicy", { ...dev, policy, fields: Object.keys(policy) });
  await setPolicy({ protected: true, requiredApprovals: 1, rollouts: "approval" });
  t.after(() => setPolicy({ protected: false, requiredApprovals: 0, rollouts: "direct" }));
  const page = await open(t, "start=urgent");
  await page.getByRole("radio", { name: /^Quick/ }).check();
  await addMetric(page, "HTTP");
  await typeInto(field(page, "Name"), "rate");
  await pasteInto(field(page, "Path"), "/?query={{args.cohort}}");
  await typeInto(field(page, "JSON path"), "$.rate");
  await typeInto(field(page, "Limit"), "1");
  await page.locator(".effect", { hasText: "10 %" }).waitFor();
  assert.equal(await button(page, "Run query").count(), 0);
});

test("rollout screen: approve, pause, abort and kill at 375 px", async (t) => {
  const { secret } = await hoist.call("TokenService/Create", { kind: "adm", role: "editor", owner: "bob", name: "bob" });
  const plan = {
    name: "urgent",
    flag: "urgent",
    target: { variant: "on" },
    steps: [{ setWeight: 5 }, { approval: {} }, { setWeight: 50 }, { hold: "1h" }],
    analysis: "none",
  };
  const { rollout } = await hoist.call("RolloutService/Start", { ...dev, plan: JSON.stringify(plan) }, secret);
  const page = await open(t, "at=rollouts", { viewport: { width: 375, height: 667 } });
  await page.getByRole("heading", { name: "The step to 50 % needs 1 approval." }).waitFor();
  await assertAccessible(page);
  await clickAndConfirm(page, "Approve urgent", "Approve");
  await page.getByRole("row", { name: "urgent 50 %: on" }).getByRole("link").click();
  for (const [action, phase] of [
    ["Pause", "paused"],
    ["Abort", "aborted"],
  ]) {
    await clickAndConfirm(page, action);
    assert.equal((await hoist.call("RolloutService/Get", { ...dev, id: rollout.id })).rollout.phase, phase);
  }
  await clickAndConfirm(page, "Retry");
  await assertAccessible(page);
  await clickAndConfirm(page, "Kill urgent", "Kill now");
  await page.getByRole("heading", { name: "Aborted" }).waitFor();
  assert.equal((await hoist.call("FlagService/Get", { ...dev, key: "urgent" })).state.killed, true);
});

const testInEachMode = createWriteTest({ flags: [{ ...boolean, key: "checkout" }] });

testInEachMode("templates and rollout actions: each write takes effect", async (_, { hoist, mode, open, waitUntilApplied }) => {
  await hoist.call("ExperimentService/PutMetric", {
    ...dev,
    metric: { key: "crashes", kind: "rate", event: "crash", good: "down", window: "5m" },
  });
  const analysis = { background: { metrics: [{ name: "crashes", interval: "1m", outcomes: { metric: "crashes" } }] } };
  const plan = {
    name: "checkout",
    flag: "checkout",
    target: { variant: "on" },
    steps: [10, 50].flatMap((setWeight) => [{ setWeight }, { hold: "1h" }]),
    analysis,
  };
  const { id } = (await hoist.call("RolloutService/Start", { ...dev, plan: JSON.stringify(plan) })).rollout;
  const storedTemplates = async () => ((await hoist.call("TemplateService/List", dev)).templates ?? []).map((t) => [t.key, t.description]);
  const page = await open("template=");
  for (const description of ["First", "Second"]) {
    await (description === "First" ? typeInto(field(page, "Key"), "fast") : page.getByRole("link", { name: "Edit" }).click());
    await typeInto(field(page, "Description"), description);
    await button(page, mode.label("Save")).click();
    await waitUntilApplied(page, "Saved: template fast");
    assert.deepEqual(await storedTemplates(), [["fast", description]]);
    await navigateTo(page, "env=dev&template=fast");
  }
  await clickAndConfirm(page, "Delete", mode.label("Delete"));
  await waitUntilApplied(page, "Deleted: template fast");
  assert.deepEqual(await storedTemplates(), []);

  // A pause never needs approval.
  const storedRollout = async () => (await hoist.call("RolloutService/Get", { ...dev, id })).rollout;
  await navigateTo(page, `env=dev&rollout=${id}`);
  await clickAndConfirm(page, "Pause");
  assert.equal((await storedRollout()).phase, "paused");
  await clickAndConfirm(page, "Resume");
  await waitUntilApplied(page, "checkout: Running");
  await navigateTo(page, `env=dev&rollout=${id}`);
  await clickAndConfirm(page, "Next step");
  await waitUntilApplied(page, "checkout: Running");
  assert.equal((await storedRollout()).weight, 50);
});
