// A confirmation acts on what it has shown, or not at all. Each case changes an object while a dialog is open.
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { test } from "node:test";
import { findDialogs, independentDialogs, writingDialogs } from "./dialogs.mjs";
import { browser, chooseAction, eventually, listen, startDevServer, visit } from "./harness.mjs";
import { pasteInto } from "./typing.mjs";

const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const flag = (more) => ({ key: "chat", type: "boolean", enabled: true, variants, off: "off", default: { variant: "off" }, ...more });
const released = { default: { variant: "on" } };
const acme = { rules: [{ id: "acme", if: [{ attribute: "targetingKey", operator: "in", values: ["acme"] }], then: { variant: "on" } }] };
const split = { default: { split: { missing: "off", weights: variants.map(({ key }) => ({ variant: key, weight: 50_000 })) } } };
const metric = { key: "orders", name: "Orders", kind: "rate", event: "order", good: "up", window: "1h" };
const steps = [5, 10, 50].flatMap((setWeight) => [{ setWeight }, { hold: "1h" }]);
const template = (description) => ({ key: "slow", description, plan: JSON.stringify({ steps, analysis: "none" }) });
const budget = (objective) => ({
  budget: JSON.stringify({ objective, period: "720h", address: "http://127.0.0.1:1", bad: "bad[{{window}}]", total: "all[{{window}}]" }),
});

const button = (scope, name) => scope.getByRole("button", { name, exact: typeof name === "string" });
const click = (name) => (page) => button(page, name).first().click();
const choose = (name) => (page) => chooseAction(page, name);
const onSelection = (name) => async (page) => {
  await page.getByRole("checkbox", { name: /chat/ }).check();
  await button(page, name).click();
};

const putFlag = (more, environment) => (call) => call("FlagService/Put", { environment, flag: flag(more) });
const moveRollout = (move) => (call, id) => call("RolloutService/Move", { id, move });
const moveExperiment = (move) => (call) => call("ExperimentService/Move", { key: "test", move });
const putMetric = (more) => (call) => call("ExperimentService/PutMetric", { metric: { ...metric, ...more } });
const setPolicy = (policy) => (call) => call("EnvironmentService/SetPolicy", { environment: "dev", policy, fields: Object.keys(policy) });
const editRequest = (call, changeId) => call("FlagService/Put", { flag: flag(released), write: { changeId, replaceChange: true } });
const inTurn =
  (first, ...others) =>
  async (call, ...rest) => {
    const id = await first(call, ...rest);
    for (const step of others) {
      await step(call, id);
    }
    return id;
  };

async function startRollout(call) {
  const plan = { name: "chat", flag: "chat", target: { variant: "on" }, steps, analysis: "none" };
  const { id } = (await call("RolloutService/Start", { plan: JSON.stringify(plan) })).rollout;
  await eventually("the first hold", async () => (await call("RolloutService/Get", { id })).rollout.holdEnd);
  return id;
}

const putExperiment = (more) => async (call) => {
  await putMetric()(call);
  const arms = ["off", "on"].map((variant) => ({ variant, weight: 50 }));
  await call("ExperimentService/Put", { experiment: { key: "test", flag: "chat", arms, metric: "orders", ...more } });
};

const openRequest = async (call) => (await call("FlagService/Put", { flag: flag(acme), write: { changeTitle: "Acme" } })).receipt.changeId;

async function createSchedule(call, more) {
  const schedule = { flag: "chat", action: "SET_VALUE", targetValue: "on", start: "2099-03-01T06:00:00Z", ...more };
  return (await call("ScheduleService/Create", { schedule })).schedule.id;
}

async function startGuard(call, t, { result, interval = "1m", guard = "1h" } = {}) {
  const data = () => ({ resultType: "vector", result: result ?? [{ metric: {}, value: [Date.now() / 1000, "0"] }] });
  const source = createServer((_, response) => response.end(JSON.stringify({ status: "success", data: data() })));
  t.after(() => source.close());
  const prometheus = { address: `http://127.0.0.1:${await listen(source)}`, query: "errors" };
  const metrics = [{ name: "errors", scope: "global", interval, failureCondition: "result[0] > 0.05", prometheus }];
  await call("TemplateService/Put", { key: "guard", plan: JSON.stringify({ steps, analysis: { background: { metrics } } }) });
  return (await call("FlagService/Put", { flag: flag(acme), write: { guard, guardTemplate: "guard" } })).receipt.guardId;
}

async function promote(call) {
  await setPolicy({ requiredApprovals: 0 })((procedure, request) => call(procedure, { ...request, environment: "staging" }));
  const request = { sourceEnvironment: "dev", targetEnvironment: "staging", promotionType: "FULL", validate: true };
  const { id } = (await call("PromotionService/Create", request)).promotion;
  await call("PromotionService/Move", { id, move: "execute" });
  return id;
}

const putSegment = (more, write) => (call) => call("SegmentService/Put", { segment: { key: "beta", ...more }, write });
const putIntegration = (method, description) => (call) =>
  call(`NotificationService/${method}`, { key: "ops", url: "http://127.0.0.1:1", settings: { format: "slack", description } });
const createEnvironment = (call) => call("EnvironmentService/Create", { key: "qa" });
const proposalOf = (put) => async (call) => (await put({}, { changeTitle: "New" })(call)).receipt.changeId;
const replacementOf = (put) => (call, changeId) => put({ name: "Other" }, { changeId, replaceChange: true })(call);
const putNewFlag = (more, write) => (call) => call("FlagService/Put", { flag: flag({ key: "fresh", enabled: false, ...more }), write });

async function openRequestOfAnn(call) {
  await setPolicy({ requiredApprovals: 1 })(call);
  const { secret } = await call("TokenService/Create", { kind: "adm", role: "editor", owner: "ann" });
  return openRequest((procedure, request) => call(procedure, request, secret));
}

async function holdRequest(call) {
  const { changeId: id } = (await call("FlagService/Put", { flag: flag(released), write: { startAt: "2099-03-01T06:00:00Z" } })).receipt;
  await call("FlagService/Kill", { key: "chat" });
  await eventually("the hold", async () => (await call("ChangeService/Get", { id })).change.hold);
  return id;
}

async function cancelRequestOfTwoFlags(call) {
  await putNewFlag({ enabled: true })(call);
  const { changeId: id } = (await call("FlagService/SetEnabled", { keys: ["chat", "fresh"], write: { changeTitle: "Off" } })).receipt;
  await call("ChangeService/Move", { id, move: "cancel" });
  return id;
}

async function startWindow(call) {
  const id = await eventually("a schedule for the next second", () => {
    const window = { start: new Date(Date.now() + 1000).toISOString(), end: "2099-03-01T06:00:00Z" };
    return createSchedule(call, window).catch(() => false); // a slow machine may miss the time
  });
  await eventually("the start", async () => (await call("ScheduleService/Get", { id })).status === "active");
  return id;
}

/** endGuardWithoutData returns a guard whose metric has never had data. */
async function endGuardWithoutData(call, t) {
  const id = await startGuard(call, t, { result: [], interval: "1s", guard: "3s" });
  await eventually("the end of the guard", async () => (await call("GuardService/Get", { id })).guard.nextCommand);
  return id;
}

const guardCase = {
  prepare: endGuardWithoutData,
  address: (id) => `guard=${id}`,
  change: (call, id) => call("GuardService/Measure", { id }),
};
const rolloutCase = { prepare: startRollout, address: (id) => `rollout=${id}`, change: moveRollout("promote") };
const requestCase = { prepare: openRequest, address: (id) => `review=${id}`, change: editRequest, shows: /Everyone gets on/ };

/**
 * prepare returns the ID that address and change get. change is bob's write. shows matches the dialog after its first confirmation.
 * fill completes the form before each confirmation. If the change is final, the action cannot be confirmed afterwards.
 * rejects matches the error of a dialog that compares in its own way, or whose write the server rejects.
 */
const cases = {
  "next step": { ...rolloutCase, open: click("Next step"), shows: /50\s% of all users.*moves to 50\s%.*advanced from 5\s% to 10\s%/s },
  "next step after a pause": { ...rolloutCase, open: click("Next step"), change: moveRollout("pause"), shows: /Rollout paused by bob/ },
  "skip a step": { ...rolloutCase, open: choose("Skip a step"), fill: { Reason: "Late" } },
  "complete a rollout": { ...rolloutCase, open: choose("Complete now"), fill: { Reason: "Late" } },
  "resume a rollout": {
    ...rolloutCase,
    prepare: inTurn(startRollout, moveRollout("pause")),
    open: click("Resume"),
    change: inTurn(async (call, id) => (await moveRollout("promote")(call, id), id), moveRollout("pause")),
  },
  "retry a rollout": {
    ...rolloutCase,
    prepare: inTurn(startRollout, moveRollout("abort")),
    open: click("Retry"),
    change: moveRollout("retry"),
    final: true,
  },
  unkill: {
    prepare: (call) => call("FlagService/Kill", { key: "chat" }),
    address: "flag=chat",
    open: click("Unkill"),
    change: putFlag(released),
    shows: /Everyone gets on/,
  },
  "unkill after another flag has begun to require it": {
    prepare: inTurn(putFlag(released), (call) => call("FlagService/Kill", { key: "chat" })),
    address: "flag=chat",
    open: click("Unkill"),
    change: putFlag({ ...released, key: "widget", prerequisites: [{ flag: "chat", variants: ["on"] }] }),
    shows: /widget/,
  },
  restore: {
    prepare: putFlag(acme),
    address: "flag=chat&tab=history",
    open: click("Restore"),
    change: putFlag(released),
    shows: /Everyone/,
  },
  archive: { address: "flag=chat&tab=settings", open: click("Archive"), change: putFlag(released) },
  "delete a flag": { address: "flag=chat&tab=settings", open: click("Delete"), change: putFlag(released), fill: { "Type chat": "chat" } },
  "turn on": {
    prepare: putFlag({ ...acme, enabled: false }),
    address: "at=flags",
    open: onSelection("Turn on"),
    change: putFlag({ ...released, enabled: false }),
    shows: /Everyone gets on/,
  },
  promote: { address: "at=flags", open: onSelection("Promote"), change: putFlag(released) },
  "revert a promotion": {
    prepare: promote,
    address: (id) => `review=${id}`,
    open: click("Revert"),
    change: putFlag(released, "staging"),
    shows: /Overwrite the edits/,
    tick: /Overwrite the edits/,
  },
  "revert an environment": {
    prepare: inTurn(async () => new Date().toISOString(), putFlag(acme)),
    address: (since) => `at=activity&since=${since}`,
    open: click(/^Revert/),
    change: putFlag(released),
  },
  "replace a split": {
    prepare: putFlag(split),
    address: "compare=chat",
    open: click("Choose the control"),
    change: putFlag({ ...acme, ...split }),
  },
  "resume a schedule": {
    prepare: inTurn(
      (call) => createSchedule(call),
      (call, id) => call("ScheduleService/Pause", { id }),
    ),
    address: "flag=chat",
    open: click("Resume"),
    change: putFlag(acme),
  },
  "cancel a schedule": {
    prepare: (call) => createSchedule(call),
    address: "flag=chat",
    open: click("Cancel"),
    change: (call, id) => call("ScheduleService/Pause", { id }),
  },
  "delete a segment": {
    prepare: (call) => call("SegmentService/Put", { segment: { key: "beta" } }),
    address: "at=segments&segment=beta",
    open: click("Delete"),
    change: (call) => call("SegmentService/Put", { segment: { key: "beta", include: ["acme"] } }),
  },
  "edit a metric": {
    prepare: putMetric(),
    address: "at=experiments",
    open: click("Edit Orders"),
    change: putMetric({ window: "6h" }),
    fill: { "Name, such as": "Sales" },
    verify: async (call) => {
      const [{ name, window }] = (await call("ExperimentService/ListMetrics", {})).metrics;
      assert.deepEqual([name, window], ["Sales", "6h0m0s"]);
    },
  },
  "delete a metric": {
    prepare: putMetric(),
    address: "at=experiments",
    open: click("Delete Orders"),
    change: putMetric({ event: "sale" }),
  },
  "start an experiment": {
    prepare: putExperiment(),
    address: "experiment=test",
    open: click("Start"),
    change: putExperiment({ name: "B" }),
  },
  "delete an experiment": {
    prepare: putExperiment(),
    address: "experiment=test",
    open: click("Delete"),
    change: putExperiment({ name: "B" }),
  },
  "ship a variant": {
    prepare: inTurn(putExperiment(), moveExperiment("start")),
    address: "experiment=test",
    open: click(/^Ship/),
    change: moveExperiment("pause"),
  },
  "cancel a guard": {
    prepare: startGuard,
    address: (id) => `guard=${id}`,
    open: click(/^Cancel guard/),
    change: (call, id) => call("GuardService/Cancel", { id }),
    final: true,
  },
  "cancel a request": { ...requestCase, open: choose("Cancel request") },
  "schedule a request": { ...requestCase, open: click("Schedule"), final: true },
  "delete a template": {
    prepare: (call) => call("TemplateService/Put", template("Old")),
    address: "template=slow",
    open: click("Delete"),
    change: (call) => call("TemplateService/Put", { ...template("New"), default: true }),
    shows: /no default template/,
  },
  unfreeze: {
    prepare: (call) => call("RolloutService/Freeze", { reason: "Lunch" }),
    address: "at=activity",
    open: click("Unfreeze dev"),
    change: (call) => call("RolloutService/Freeze", { reason: "Outage" }),
    shows: /Outage/,
  },
  "reset a policy": {
    prepare: setPolicy({ teamApproval: true }),
    address: "at=settings&environment=dev",
    open: click("Reset to defaults"),
    change: setPolicy({ protected: true }),
  },
  "remove a budget": {
    prepare: (call) => call("RolloutService/SetBudget", budget(0.99)),
    address: "at=settings&environment=dev",
    open: click("Remove budget"),
    change: (call) => call("RolloutService/SetBudget", budget(0.999)),
  },
  "delete an environment": {
    prepare: (call) => call("EnvironmentService/Create", { key: "qa" }),
    address: "at=settings&environment=qa",
    open: click("Delete"),
    change: putFlag({}, "qa"),
    shows: /deletes 1 flag/,
    fill: { "Type qa": "qa" },
  },
  "delete an integration": {
    prepare: (call) => call("NotificationService/Create", { key: "ops", url: "http://127.0.0.1:1", settings: { format: "slack" } }),
    address: "at=settings&section=integrations&integration=ops",
    open: click("Delete"),
    change: (call) => call("NotificationService/Update", { key: "ops", url: "http://127.0.0.1:2", settings: { format: "slack" } }),
  },
  offboard: {
    prepare: (call) => call("TokenService/Create", { kind: "adm", role: "viewer", owner: "eve" }),
    address: "at=settings&section=members",
    open: click("Offboard eve"),
    change: (call) => call("TokenService/Create", { kind: "adm", role: "viewer", owner: "eve", name: "laptop" }),
    shows: /laptop/,
  },
  "change the owner": {
    address: "at=flags",
    open: onSelection("Change owner"),
    change: putFlag({ owner: "search" }),
    fill: { "New owner": "payments" },
    shows: /Now: search/,
  },
  "edit tags": {
    address: "at=flags",
    open: onSelection("Edit tags"),
    change: putFlag({ tags: ["old"] }),
    fill: { "Tags to add": "new" },
    shows: /Tags to remove\s+old/,
  },
  duplicate: { address: "flag=chat", open: choose("Duplicate"), change: putFlag(acme) },
  "replace all keys": {
    prepare: putSegment({ include: ["a", "b"] }),
    address: "at=segments&segment=beta",
    open: async (page) => {
      await click("Add or remove keys")(page);
      await page.getByLabel("Action").selectOption("replace");
    },
    change: putSegment({ include: ["a", "b", "c"] }),
    fill: { "Keys, one per line": "x\ny" },
    shows: /2 to add, 3 to remove/,
    final: true, // a second confirmation edits only the draft
  },
  "edit the details of a segment": {
    prepare: putSegment(),
    address: "at=segments&segment=beta",
    open: click("Edit details"),
    change: putSegment({ owner: "search" }),
    fill: { Owner: "payments" },
    rejects: /Another user changed Owner to “search”/,
  },
  "create a segment": {
    address: "at=segments",
    open: click("New segment"),
    change: putSegment(),
    fill: { Name: "beta" },
    rejects: /Segment beta already exists in dev/,
    final: true,
  },
  "create a flag": {
    address: "at=flags",
    open: click("New flag"),
    change: putNewFlag(),
    fill: { Name: "fresh" },
    rejects: /Flag fresh already exists in dev/,
    final: true,
  },
  "create a flag in another environment": {
    address: "flag=chat",
    open: async (page) => {
      await page.getByRole("navigation", { name: "Environment" }).getByRole("link", { name: "staging" }).click();
      await click(/^Create/)(page);
    },
    change: putFlag(released, "staging"),
    rejects: /^Nothing was done, because|Flag chat already exists in staging/,
    final: true,
  },
  "edit a proposed flag": {
    prepare: proposalOf(putNewFlag),
    address: (id) => `review=${id}`,
    open: choose("Edit"),
    change: replacementOf(putNewFlag),
    rejects: /the request was edited or closed/,
    final: true,
  },
  "edit a proposed segment": {
    prepare: proposalOf(putSegment),
    address: (id) => `review=${id}`,
    open: choose("Edit"),
    change: replacementOf(putSegment),
    rejects: /the request was edited or closed/,
    final: true,
  },
  "propose again": {
    prepare: cancelRequestOfTwoFlags,
    address: (id) => `review=${id}`,
    open: click("Propose again"),
    change: putFlag(released),
  },
  "resume a request": {
    ...requestCase,
    prepare: holdRequest,
    open: click("Resume"),
    change: (call, id) => call("ChangeService/Move", { id, move: "cancel" }),
    shows: undefined,
    final: true,
  },
  "choose reviewers": {
    ...requestCase,
    prepare: openRequestOfAnn,
    open: choose("Choose reviewers"),
    fill: { Reviewers: "eve" },
    shows: undefined,
  },
  "request changes": { ...requestCase, prepare: openRequestOfAnn, open: click("Request changes"), fill: { "Comment for ann": "No" } },
  "edit a promotion": {
    prepare: async (call) => {
      const request = { sourceEnvironment: "dev", targetEnvironment: "staging", promotionType: "FULL", validate: true };
      return (await call("PromotionService/Create", request)).promotion.id;
    },
    address: (id) => `review=${id}`,
    open: click("Edit"),
    change: putFlag(released),
    rejects: /^Nothing was done, because the effect has changed/,
  },
  "promote to two environments": {
    prepare: inTurn(createEnvironment, (call) =>
      call("EnvironmentService/SetPolicy", { environment: "qa", policy: { allowFrom: ["dev"] }, fields: ["allowFrom"] }),
    ),
    address: "at=pipeline",
    open: async (page) => {
      await page.getByLabel("Promote chat").check();
      await page.getByRole("checkbox", { name: "qa" }).check();
      await click("Propose")(page);
    },
    change: putFlag(released),
    rejects: /Nothing was done, because the diff has changed.* by bob/,
  },
  "change the end of a schedule": {
    prepare: startWindow,
    address: "flag=chat",
    open: click("Change end"),
    change: (call, id) => call("ScheduleService/Delete", { id }),
    final: true,
  },
  "measure a guarded change": { ...guardCase, open: click(/^Measure/), final: true },
  "accept a guarded change": { ...guardCase, open: click(/^Accept/), final: true },
  "release an aborted candidate": {
    prepare: inTurn(startRollout, moveRollout("abort"), (call) => call("TemplateService/Put", { ...template("Slow"), default: true })),
    address: "start=chat",
    open: async (page) => {
      await page.locator('.start-form button[type="submit"]:not([aria-disabled="true"])').click();
    },
    change: putFlag(acme),
  },
  "save as a template": {
    prepare: (call) => call("TemplateService/Put", { ...template("Default"), key: "first", default: true }),
    address: "start=chat",
    open: async (page) => {
      await click("Customize for this rollout")(page);
      await page.locator("summary", { hasText: "Options" }).click();
      await click("Save as template")(page);
    },
    change: (call) => call("TemplateService/Put", template("Slow")),
    fill: { Key: "slow" },
    rejects: /already exists/,
    final: true,
  },
  "edit a budget": {
    prepare: (call) => call("RolloutService/SetBudget", budget(0.99)),
    address: "at=settings&environment=dev",
    open: click("Edit budget"),
    change: (call) => call("RolloutService/SetBudget", budget(0.999)),
    fill: { Objective: "95" },
    rejects: /another user changed/,
  },
  "edit a policy": {
    address: "at=settings&environment=dev",
    open: click("Edit policy"),
    change: setPolicy({ requiredApprovals: 3 }),
    fill: { "Required approvals": "2" },
    rejects: /another user changed Required approvals to “3”/,
  },
  "edit an integration": {
    prepare: putIntegration("Create", "First"),
    address: "at=settings&section=integrations&integration=ops",
    open: click("Edit"),
    change: putIntegration("Update", "Second"),
    fill: { Description: "Third" },
    rejects: /another user changed the description to “Second”/,
  },
  "create an environment": {
    address: "at=settings",
    open: click("New environment"),
    change: createEnvironment,
    fill: { "Key, such as": "qa" },
    rejects: /Environment qa already exists/,
    final: true,
  },
  "clone an environment": {
    address: "at=settings&environment=dev",
    open: click("Clone"),
    change: putFlag(released),
    fill: { "Key of the new": "qa" },
  },
  "reorder the environments": {
    address: "at=settings",
    open: click("Reorder"),
    change: createEnvironment,
    rejects: /another user changed the environments/,
    final: true,
  },
};

/** Stops run whatever has changed. */
const stops = {
  kill: { address: "flag=chat", open: click("Kill"), change: putFlag(released) },
  "turn off": { address: "at=flags", open: onSelection("Turn off"), change: putFlag(released) },
  "pause a rollout": { ...rolloutCase, open: click("Pause") },
  "abort a rollout": { ...rolloutCase, open: click("Abort") },
  freeze: { address: "at=activity", open: click("Freeze dev"), change: putFlag(released) },
};

test("confirmation: every dialog has a case, or is known to need none", () => {
  assert.deepEqual(findDialogs().sort(), [...writingDialogs.map(([dialog]) => dialog), ...independentDialogs].sort());
  assert.deepEqual(
    writingDialogs.filter(([, name]) => !cases[name] && !stops[name]),
    [],
  );
});

/** changeBehindDialog opens the dialog of a case, and then makes bob's write. */
async function changeBehindDialog(t, { prepare, address, open, change, fill = {}, tick }) {
  const hoist = await startDevServer({ flags: [flag()] });
  t.after(hoist.stop);
  const bob = (await hoist.call("TokenService/Create", { kind: "adm", role: "admin", owner: "bob" })).secret;
  const id = await prepare?.(hoist.call, t);
  const { page } = await visit(t, browser, hoist.url, hoist.admin, `?env=dev&${typeof address === "string" ? address : address(id)}`);
  await open(page);
  const dialog = page.getByRole("dialog");
  await dialog.waitFor();
  await eventually("the content of the dialog", async () => (await dialog.locator('[aria-busy="true"]').count()) === 0);
  await change((procedure, request) => hoist.call(procedure, request, bob), id);
  const confirm = async () => {
    for (const [label, text] of Object.entries(fill)) {
      await pasteInto(dialog.getByLabel(label), text);
    }
    if (tick && (await dialog.getByLabel(tick).isVisible())) {
      await dialog.getByLabel(tick).check();
    }
    await dialog.locator(".btns:last-child button").last().click();
  };
  const ownWrites = async () =>
    (await hoist.call("AuditService/List", { limit: 1000 })).rows.filter((r) => r.actor?.kind !== "system" && r.actor?.id !== "bob").length;
  return { hoist, page, dialog, confirm, ownWrites };
}

for (const [name, c] of Object.entries(cases)) {
  test(`confirmation: asks again after a change: ${name}`, async (t) => {
    const { hoist, dialog, confirm, ownWrites } = await changeBehindDialog(t, c);
    const before = await ownWrites();
    await confirm();
    await dialog
      .getByText(c.rejects ?? /^Nothing was done, because .* by bob/)
      .first()
      .waitFor();
    assert.equal(await ownWrites(), before);
    if (c.shows) {
      await eventually(`${c.shows} in ${await dialog.innerText()}`, async () => c.shows.test(await dialog.innerText()));
    }
    if (!c.final) {
      await eventually("the new content", async () => (await dialog.locator('[aria-busy="true"]').count()) === 0);
      await confirm();
      await dialog.waitFor({ state: "detached" });
      assert.ok((await ownWrites()) > before);
      await c.verify?.(hoist.call);
    }
  });
}

for (const [name, c] of Object.entries(stops)) {
  test(`confirmation: runs despite a change: ${name}`, async (t) => {
    const { dialog, confirm, ownWrites } = await changeBehindDialog(t, c);
    const before = await ownWrites();
    await confirm();
    await dialog.waitFor({ state: "detached" });
    assert.ok((await ownWrites()) > before);
  });
}

test("confirmation: the server rejects a step if the rollout advances after the comparison", async (t) => {
  let advance;
  const change = (call, id) => (advance = () => moveRollout("promote")(call, id));
  const { page, dialog, confirm } = await changeBehindDialog(t, { ...cases["next step"], change });
  await page.route("**/hoist.v1.RolloutService/Move", async (route) => {
    if (!route.request().postDataJSON().write.dryRun) {
      await advance();
    }
    await route.continue();
  });
  await confirm();
  await dialog.getByText(/^Nothing was done, because .* from 5\s% to 10\s%/).waitFor();
});

test("confirmation: a new metric does not replace one that was created meanwhile", async (t) => {
  const fill = { "Name, such as": "Orders", "Event that": "click" };
  const { hoist, dialog, confirm } = await changeBehindDialog(t, {
    address: "at=experiments",
    open: click("New metric"),
    change: putMetric(),
    fill,
  });
  await confirm();
  await dialog.getByText("another user has just created the metric orders").waitFor();
  assert.equal((await hoist.call("ExperimentService/ListMetrics", {})).metrics[0].event, "order");
});

test("review: the diff of a request starts from the flag as another request has left it", async (t) => {
  const hoist = await startDevServer({ flags: [flag({ description: "first" })] });
  t.after(hoist.stop);
  const propose = async (more) =>
    (await hoist.call("FlagService/Put", { flag: flag(more), write: { changeTitle: "Edit" } })).receipt.changeId;
  const [earlier, later] = [await propose({ description: "second" }), await propose({ description: "second", ...released })];
  const { page } = await visit(t, browser, hoist.url, hoist.admin, `?env=dev&review=${later}`);
  const changes = page.getByRole("region", { name: "Changes" });
  await changes.getByText("first").waitFor();
  await hoist.call("ChangeService/Move", { id: earlier, move: "apply" });
  await changes.getByText("first").waitFor({ state: "detached" });
  await changes.getByText("Default").first().waitFor();
});
