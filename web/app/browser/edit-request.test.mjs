// Editing a change request: as a draft of its flag or segment, in the form that made it, or by proposing it again.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { browser, startDevServer, visit } from "./harness.mjs";
import { pasteInto, waitForPolls, typeInto } from "./typing.mjs";

const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const flag = (key, more) => ({ key, type: "boolean", enabled: true, variants, off: "off", default: { variant: "off" }, ...more });
const rulesForPlans = (...values) => ({
  rules: [{ id: "pilot", if: [{ attribute: "plan", operator: "in", values }], then: { variant: "on" } }],
});
let hoist, ann, bob;

const createToken = async (owner, role) => (await hoist.call("TokenService/Create", { kind: "adm", role, owner })).secret;
const button = (scope, name) => scope.getByRole("button", { name, exact: true });
const propose = async (procedure, request) =>
  (await hoist.call(procedure, { ...request, write: { changeTitle: "Pilot" } }, ann)).receipt.changeId;
const openReview = async (t, id, token = ann) => (await visit(t, browser, hoist.url, token, `?env=dev&review=${id}`)).page;

function proposeRollout(key) {
  const analysis = { background: { metrics: [{ name: "crashes", interval: "1m", outcomes: { metric: "crashes" } }] } };
  const plan = { name: key, flag: key, target: { variant: "on" }, steps: [{ setWeight: 40 }, { hold: "1h" }], analysis, resalt: true };
  return propose("RolloutService/Start", { plan: JSON.stringify(plan), enable: true });
}

async function approveAndApply(id) {
  await hoist.approve(id, bob);
  const { change } = await hoist.call("ChangeService/Get", { id });
  if (!change.autoApply) {
    await hoist.call("ChangeService/Move", { id, move: "apply" }, bob);
  }
}

async function submitRequestUpdate(page, id) {
  await button(page, /^Propose( to release to everyone)?$/).click();
  await page.getByText("Change request updated").waitFor();
  assert.equal(new URL(page.url()).searchParams.get("review"), id);
}

before(async () => {
  hoist = await startDevServer({
    flags: [
      ...["returned", "conflict", "rejected", "first", "second", "timed", "deleted", "kept", "tested", "live", "extra"].map((key) =>
        flag(key),
      ),
      ...["recurring", "routed", "reverted", "renamed", "objected"].map((key) => flag(key)),
      ...["launch", "guarded", "overtaken", "cancelled"].map((key) => flag(key, { enabled: false, default: { variant: "on" } })),
    ],
    segments: [{ key: "vip", include: ["a"] }],
  });
  [ann, bob] = [await createToken("ann", "editor"), await createToken("bob", "approver")];
  await hoist.call("ExperimentService/PutMetric", { metric: { key: "crashes", kind: "rate", event: "crash", good: "down", window: "5m" } });
  const policy = { protected: true, requiredApprovals: 1, rollouts: "approval" };
  await hoist.call("EnvironmentService/SetPolicy", { environment: "dev", policy, fields: Object.keys(policy) });
});

after(() => hoist?.stop());

test("edit: merges a returned request with a later write, and keeps the discussion", async (t) => {
  const id = (
    await hoist.call(
      "FlagService/Put",
      { flag: flag("returned", rulesForPlans("pro")), write: { changeTitle: "returned: Earlier summary" } },
      ann,
    )
  ).receipt.changeId;
  await hoist.call("ChangeService/Move", { id, move: "request-changes", comment: "Add team" }, bob);
  await approveAndApply(await propose("FlagService/Put", { flag: flag("returned", { description: "Later" }) }));
  const page = await openReview(t, id);
  await button(page, "Edit").waitFor();
  assert.equal(await page.getByText("after the request was made").count(), 0, "edits of different fields do not conflict");
  await assertAccessible(page);
  await button(page, "Edit").click();
  await button(page, "Edit rule 1").click();
  await typeInto(page.getByLabel("Add to Values of plan"), "team");
  await assertAccessible(page);
  await submitRequestUpdate(page, id);
  await page.getByText("bob requested changes: “Add team”").waitFor();
  await page.getByRole("heading", { level: 1, name: "Release returned to users whose plan is pro or team" }).waitFor();
  await approveAndApply(id);
  assert.deepEqual(
    [await hoist.evaluateVariant("returned", { plan: "pro" }), await hoist.evaluateVariant("returned", { plan: "team" })],
    ["on", "on"],
  );
  assert.equal((await hoist.call("FlagService/Get", { key: "returned" })).state.flag.description, "Later");
});

test("edit: changes the title of a request, also without another edit", async (t) => {
  const edits = [
    ["FlagService/Put", { flag: flag("renamed", rulesForPlans("pro")) }],
    ["SegmentService/Put", { segment: { key: "renamed", include: ["a"] } }],
    ["SegmentService/EditMembers", { key: "renamed", add: ["b"] }],
    ["FlagService/Put", { flag: flag("retitled") }],
    ["RolloutService/Start", { fromTemplate: { flag: "retitled", steps: [25, 100], hold: "1h", noAnalysis: true } }],
  ];
  const page = await openReview(t, "");
  for (const [procedure, request] of edits) {
    const id = await propose(procedure, request);
    await hoist.call("ChangeService/Move", { id, move: "request-changes", comment: "Rename it" }, bob);
    await page.goto(`${hoist.url}/ui/?env=dev&review=${id}`);
    await button(page, "Edit").click();
    await typeInto(page.getByLabel("Title of the request"), "Second pilot");
    await page.locator("#blocker").waitFor({ state: "detached" });
    await submitRequestUpdate(page, id);
    await page.getByRole("heading", { level: 1, name: "Second pilot" }).waitFor();
    await approveAndApply(id);
  }
});

test("edit: offers to keep a title that would be replaced", async (t) => {
  await approveAndApply(await propose("FlagService/Put", { flag: flag("agreed") }));
  const changeTitle = "CAT-77: pilot of agreed with legal";
  const { receipt } = await hoist.call("FlagService/Put", { flag: flag("agreed", rulesForPlans("pro")), write: { changeTitle } }, ann);
  const page = await openReview(t, receipt.changeId);
  await button(page, "Edit").click();
  await button(page, "Keep the title").click();
  await button(page, "Keep the title").waitFor({ state: "detached" });
  await submitRequestUpdate(page, receipt.changeId);
  await page.getByRole("heading", { level: 1, name: changeTitle }).waitFor();
  await approveAndApply(receipt.changeId);
});

test("Request changes: empties the comment, so that an approval does not repeat it", async (t) => {
  const page = await openReview(t, await propose("FlagService/Put", { flag: flag("objected", rulesForPlans("pro")) }), bob);
  await typeInto(page.getByLabel("Add a comment"), "Add team");
  await button(page, "Request changes").click();
  await button(page.getByRole("dialog"), "Request changes").click();
  await page.getByText("bob requested changes: “Add team”").waitFor();
  assert.equal(await page.getByLabel("Add a comment").inputValue(), "");
});

test("edit: lets the author resolve a conflict, and excludes every editor from approving", async (t) => {
  const id = await propose("FlagService/Put", { flag: flag("conflict", { description: "Mine" }) });
  const cid = await createToken("cid", "approver");
  await hoist.call("FlagService/Put", { flag: flag("conflict", { description: "Mine too" }), write: { changeId: id } }, cid);
  await approveAndApply(await propose("FlagService/Put", { flag: flag("conflict", { description: "Theirs" }) }));
  const page = await openReview(t, id);
  await button(page, "Edit").click();
  await page.getByLabel(/^Yours/).check();
  await button(page, "Merge").click();
  await submitRequestUpdate(page, id);
  const editorsPage = await openReview(t, id, cid);
  await editorsPage.getByText("You cannot approve or reject your own request").waitFor();
  assert.equal(
    await editorsPage
      .locator("nav.nav")
      .getByRole("link", { name: /^Reviews/ })
      .textContent(),
    "Reviews",
    "an edited request is not counted",
  );
  await assert.rejects(hoist.call("ChangeService/Move", { id, move: "approve" }, cid), /cannot approve/);
  await approveAndApply(id);
  assert.equal((await hoist.call("FlagService/Get", { key: "conflict" })).state.flag.description, "Mine too");
});

test("edit: merges the keys of a segment", async (t) => {
  const id = await propose("SegmentService/Put", { segment: { key: "vip", include: ["a", "b"] } });
  await approveAndApply(await propose("SegmentService/EditMembers", { key: "vip", add: ["c"] }));
  const page = await openReview(t, id);
  await button(page, "Edit").click();
  await submitRequestUpdate(page, id);
  await approveAndApply(id);
  assert.deepEqual((await hoist.call("SegmentService/Get", { key: "vip" })).state.segment.include.sort(), ["a", "b", "c"]);
});

test("edit: keeps the other items of a request", async (t) => {
  const id = await propose("FlagService/Put", { flag: flag("first", rulesForPlans("pro")) });
  await hoist.call("FlagService/Put", { flag: flag("second", rulesForPlans("pro")), write: { changeId: id } }, ann);
  const page = await openReview(t, id);
  await button(page, "Edit first").click();
  await submitRequestUpdate(page, id);
  await approveAndApply(id);
  assert.deepEqual(
    [await hoist.evaluateVariant("first", { plan: "pro" }), await hoist.evaluateVariant("second", { plan: "pro" })],
    ["on", "on"],
  );
});

test("edit: proposes a rejected request again", async (t) => {
  const id = await propose("FlagService/Put", { flag: flag("rejected", rulesForPlans("pro")) });
  await hoist.call("ChangeService/Move", { id, move: "reject", comment: "Not yet" }, bob);
  const page = await openReview(t, id);
  await button(page, "Edit as a new draft").click();
  await button(page, "Propose").click();
  await page.getByText("Change request opened").waitFor();
  await approveAndApply((await hoist.call("ChangeService/List", { open: true })).changes[0].id);
  assert.equal(await hoist.evaluateVariant("rejected", { plan: "pro" }), "on");
});

test("edit: reopens the form of a rollout, a schedule, a template and a new flag with its values", async (t) => {
  const rollout = await proposeRollout("launch");
  const schedule = await propose("ScheduleService/Create", {
    schedule: {
      environment: "dev",
      flag: "timed",
      action: "SET_VALUE",
      targetValue: "on",
      start: "2040-01-01T12:00:00Z",
      end: "2040-03-01T12:00:00Z",
    },
  });
  const created = await propose("FlagService/Put", {
    flag: flag("created", {
      enabled: false,
      description: "Kept",
      type: "number",
      variants: [
        { key: "on", value: 1 },
        { key: "off", value: 0 },
      ],
    }),
  });
  const { page } = await visit(t, browser, hoist.url, ann, "?env=dev&flag=created");
  await page.getByRole("list", { name: "Pending change requests" }).getByRole("link", { name: "Pilot" }).waitFor();
  const edit = async (id, change) => {
    await hoist.call("ChangeService/Move", { id, move: "request-changes", comment: "Not like this" }, bob);
    await page.goto(`${hoist.url}/ui/?env=dev&review=${id}`);
    await button(page, "Edit").click();
    await page.getByText("keeps its discussion").waitFor();
    await change();
    await assertAccessible(page);
    await submitRequestUpdate(page, id);
    await page.getByText("ann edited it").waitFor();
    await page.getByText("bob requested changes: “Not like this”").waitFor();
    await approveAndApply(id);
  };

  await page.goto(`${hoist.url}/ui/?env=dev&review=${rollout}`);
  await page.getByRole("article").first().getByText("Starts a rollout.").waitFor();
  await edit(rollout, async () => {
    await button(page, "Change the steps").click();
    await typeInto(page.getByLabel("Percentage of step 1"), "5");
  });
  const [{ id }] = (await hoist.call("RolloutService/List", { live: true })).rollouts;
  const started = (await hoist.call("RolloutService/Get", { id })).rollout;
  assert.deepEqual([started.weight, started.plan.resalt, started.plan.analysis.background.metrics[0].name], [5, true, "crashes"]);

  await edit(schedule, () => typeInto(page.getByLabel("Start time"), "2040-02-01T09:00"));
  const { schedules } = await hoist.call("ScheduleService/List", { environment: "dev", flag: "timed" });
  assert.deepEqual(
    schedules.map((s) => [s.targetValue, Date.parse(s.start), Date.parse(s.end)]),
    [["on", Date.parse("2040-02-01T09:00"), Date.parse("2040-03-01T12:00:00Z")]],
  );

  const template = await propose("TemplateService/Put", {
    key: "slow",
    default: true,
    plan: JSON.stringify({ steps: [{ setWeight: 3 }, { hold: "2h" }], analysis: "none" }),
  });
  await edit(template, () => typeInto(page.getByLabel("Description"), "Slow"));
  const saved = (await hoist.call("TemplateService/Get", { key: "slow" })).template;
  assert.deepEqual([saved.description, saved.default, saved.expandedSteps[0].weight], ["Slow", true, 3]);

  await edit(created, () => typeInto(page.getByLabel("Value of variant 1"), "7"));
  const { description, variants: values } = (await hoist.call("FlagService/Get", { key: "created" })).state.flag;
  assert.deepEqual([description, values.map((v) => v.value)], ["Kept", [7, 0]]);
});

test("edit: opens a recurring schedule and a route as JSON", async (t) => {
  const edit = async (id, from, to) => {
    await hoist.call("ChangeService/Move", { id, move: "request-changes", comment: "Not like this" }, bob);
    const page = await openReview(t, id);
    await button(page, "Edit").click();
    const definition = await page.getByLabel("Definition").inputValue();
    await pasteInto(page.getByLabel("Definition"), "{");
    await button(page, "Propose").click();
    await page.getByRole("alert").getByText("not valid JSON").waitFor();
    await pasteInto(page.getByLabel("Definition"), definition.replace(from, to));
    await assertAccessible(page);
    await submitRequestUpdate(page, id);
    await approveAndApply(id);
  };
  const schedule = {
    name: "Nightly",
    environment: "dev",
    flag: "recurring",
    action: "SET_PERCENTAGE",
    targetValue: "on",
    targetPercentage: 12.5,
    cron: "0 2 * * *",
    timezone: "Europe/Berlin",
    start: "2040-01-01T12:00:00Z",
    metadata: { ticket: "7" },
  };
  await edit(await propose("ScheduleService/Create", { schedule }), "0 2 ", "0 4 ");
  const { schedules } = await hoist.call("ScheduleService/List", { environment: "dev", flag: "recurring" });
  assert.deepEqual(schedules, [{ ...schedules[0], ...schedule, cron: "0 4 * * *" }]);

  const targets = (canary) => [
    { variant: "off", target: "stable" },
    { variant: "on", target: canary },
  ];
  const route = { key: "web", flag: "routed", user: "cookie:id", matches: [{ on: "X-Canary", value: "yes", variant: "on" }] };
  await edit(await propose("RouteService/Put", { route: { ...route, targets: targets("canary") } }), '"canary"', '"next"');
  const saved = (await hoist.call("RouteService/Get", { key: "web" })).route;
  assert.deepEqual(saved, { ...saved, ...route, targets: targets("next") });
});

test("edit: a revert offers its start time, and says what to do instead", async (t) => {
  const at = new Date().toISOString();
  await approveAndApply(await propose("FlagService/Put", { flag: flag("reverted", rulesForPlans("pro")) }));
  const write = { changeTitle: "Revert", startAt: "2040-01-01T00:00:00Z" };
  const { changeId: id } = (await hoist.call("HistoryService/Revert", { environment: "dev", at, write }, ann)).receipt;
  const page = await openReview(t, id);
  await page.getByText("A revert cannot be edited. To restore another state, cancel this request").waitFor();
  await button(page, "Reschedule").click();
  await typeInto(page.getByLabel("Apply at"), "2040-02-01T09:00");
  await button(page.getByRole("dialog"), "Schedule").click();
  await page.locator(".effect", { hasText: "1 February 2040" }).waitFor();
  await page.locator(".start-time", { hasText: "that time" }).waitFor();
  await hoist.call("ChangeService/Move", { id, move: "cancel" }, ann);
});

test("edit: cannot make a request skip its rollout", async (t) => {
  const id = await proposeRollout("guarded");
  await hoist.call(
    "FlagService/Put",
    { flag: flag("guarded", { description: "More than the start form has" }), write: { changeId: id } },
    ann,
  );
  const { page } = await visit(t, browser, hoist.url, ann, `?env=dev&review=${id}`, { viewport: { width: 375, height: 750 } });
  await button(page, "Edit guarded").click();
  await button(page, "Serve on by default").click();
  await page.locator(".draft-bar .effect", { hasText: "Everyone gets on" }).waitFor();
  await button(page, "Propose to release to everyone").click();
  await page.getByRole("alert").getByText("skip the steps").waitFor();
  await hoist.approve(id, bob);
  await hoist.call("ChangeService/Move", { id, move: "schedule", scheduledAt: "2040-01-01T00:00:00Z" }, bob);
  await page.goto(`${hoist.url}/ui/?env=dev&at=activity`);
  await page.getByRole("complementary", { name: "Upcoming" }).getByRole("link", { name: "Pilot" }).waitFor();
  await hoist.call("ChangeService/Move", { id, move: "cancel" }, ann);
});

test("propose again: keeps the rollout of a conflicting or cancelled request", async (t) => {
  const page = (await visit(t, browser, hoist.url, ann)).page;
  const proposeAgain = async (id) => {
    await page.goto(`${hoist.url}/ui/?env=dev&review=${id}`);
    await button(page, "Propose again").waitFor();
    assert.equal(await page.getByRole("button", { name: /^Edit/ }).count(), 0);
    assert.ok((await page.getByText("after the request was made.").count()) <= 1, "a blocker is shown once");
    await button(page, "Propose again").click();
    await button(page, "Propose").click();
    await page.getByText(/^Change request (updated|opened)/).waitFor();
    await approveAndApply(new URL(page.url()).searchParams.get("review"));
  };
  const flagAndRolloutState = async (key) => {
    const { enabled, default: serve, description, owner } = (await hoist.call("FlagService/Get", { key })).state.flag;
    return [
      enabled,
      serve.variant,
      description,
      owner,
      (await hoist.call("RolloutService/List", { live: true })).rollouts.find((r) => r.flag === key)?.weight,
    ];
  };
  const proposeRolloutAndEdit = async (key, edited) => {
    const changeId = await proposeRollout(key);
    await hoist.call("FlagService/Put", { flag: flag(edited, { description: "Mine" }), write: { changeId } }, ann);
    return changeId;
  };

  const overtaken = await proposeRolloutAndEdit("overtaken", "overtaken");
  await approveAndApply(
    await propose("FlagService/Put", { flag: flag("overtaken", { enabled: false, default: { variant: "on" }, owner: "search" }) }),
  );
  await proposeAgain(overtaken);
  assert.deepEqual(await flagAndRolloutState("overtaken"), [true, "off", "Mine", "search", 40]);

  const live = await proposeRolloutAndEdit("live", "extra");
  await approveAndApply(await propose("FlagService/Put", { flag: flag("live", { owner: "search" }) }));
  await proposeAgain(live);
  assert.deepEqual(
    [await flagAndRolloutState("live"), await flagAndRolloutState("extra")],
    [
      [true, "off", undefined, "search", 40],
      [true, "off", "Mine", undefined, undefined],
    ],
  );

  const cancelled = await proposeRolloutAndEdit("cancelled", "cancelled");
  await hoist.call("ChangeService/Move", { id: cancelled, move: "cancel" }, ann);
  await proposeAgain(cancelled);
  assert.deepEqual(await flagAndRolloutState("cancelled"), [true, "off", "Mine", undefined, 40]);
});

test("propose again: resolves the conflicts of several items, of a deletion and of an experiment", async (t) => {
  const id = await propose("FlagService/Put", { flag: flag("kept", { ...rulesForPlans("pro"), description: "Mine" }) });
  await hoist.call("FlagService/Delete", { key: "deleted", write: { changeId: id } }, ann);
  await approveAndApply(await propose("FlagService/Put", { flag: flag("kept", { description: "Theirs", owner: "search" }) }));
  await approveAndApply(await propose("FlagService/Put", { flag: flag("deleted", { description: "Later" }) }));
  const page = await openReview(t, id);
  await button(page, "Propose again").click();
  await page.getByText("It then overwrites later edits of kept (Description).").waitFor();
  await assertAccessible(page);
  await submitRequestUpdate(page, id);
  await approveAndApply(id);
  const { description, owner } = (await hoist.call("FlagService/Get", { key: "kept" })).state.flag;
  assert.deepEqual(
    [description, owner, await hoist.evaluateVariant("kept", { plan: "pro" }), await hoist.evaluateVariant("deleted")],
    ["Mine", "search", "on", undefined],
  );

  const putDraftExperiment = (on) =>
    hoist.call(
      "ExperimentService/Put",
      {
        experiment: {
          key: "tested",
          flag: "tested",
          metric: "crashes",
          arms: [
            { variant: "off", weight: 100 - on },
            { variant: "on", weight: on },
          ],
        },
      },
      ann,
    );
  await putDraftExperiment(50);
  const start = await propose("ExperimentService/Move", { key: "tested", move: "start" });
  await page.goto(`${hoist.url}/ui/?env=dev&review=${start}`);
  await putDraftExperiment(10);
  await waitForPolls(page);
  await button(page, "Propose again").click();
  await submitRequestUpdate(page, start);
  await approveAndApply(start);
  assert.equal((await hoist.call("ExperimentService/Get", { key: "tested" })).experiment.state, "RUNNING");
});
