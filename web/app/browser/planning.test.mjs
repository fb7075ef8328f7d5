// Changes for later, the end dates of targets, and the daily actions on several flags.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { addKeyRule, browser, chooseAction, chooseLater, eventually, startDevServer, visit } from "./harness.mjs";
import { typeInto, waitForPolls } from "./typing.mjs";
import { modes } from "./write-modes.mjs";
import { createWriteTest } from "./write-tests.mjs";

const targets = (...values) => [{ id: "targets-on", if: [{ attribute: "targetingKey", operator: "in", values }], then: { variant: "on" } }];
const flag = (key, more) => ({
  key,
  type: "boolean",
  variants: [
    { key: "on", value: true },
    { key: "off", value: false },
  ],
  off: "off",
  default: { variant: "on" },
  ...more,
});
const definitions = {
  flags: [
    flag("sale"),
    flag("banner"),
    flag("launch"),
    flag("trial", { enabled: true, rules: targets("globex"), default: { variant: "off" } }),
  ],
  segments: [{ key: "customers", include: ["globex"] }],
};

let hoist;
before(async () => {
  hoist = await startDevServer(definitions);
});
after(() => hoist.stop());

const testInEachMode = createWriteTest(definitions);
const button = (scope, name) => scope.getByRole("button", { name, exact: true });
const timeline = (page) => page.getByRole("region", { name: "Timeline" });
const berlin = { timezoneId: "Europe/Berlin" };
const open = async (t, address, token = hoist.admin) => (await visit(t, browser, hoist.url, token, `?env=dev&${address}`, berlin)).page;

async function variantAt(server, key, targetingKey, at) {
  const { evaluations } = await server.call("HistoryService/EvaluateAt", { environment: "dev", key, context: { targetingKey }, at });
  return evaluations[0].variant;
}

testInEachMode("targets: one write covers a target and its end date", async (_, { hoist, open, save }) => {
  const page = await open("flag=trial", berlin);
  await typeInto(page.getByLabel("Add to Targets of on"), "acme");
  await page.keyboard.press("Enter");
  await button(page, "End date").click();
  await typeInto(page.getByLabel("Ends at"), "2040-03-01T09:00");
  await assertAccessible(page);
  await button(page, "Set end date").click();
  await page.locator(".draft-bar .effect", { hasText: /Until 1 March 2040, 09:00 CET.*acme/ }).waitFor();
  await assertAccessible(page);
  await save(page, "trial");
  await button(page, "acme ends on 1 March 2040, 09:00 CET").waitFor();
  await typeInto(page.getByLabel("Targeting key", { exact: true }), "acme");
  await page.getByText("as an individual target, until 1 March 2040, 09:00 CET").waitFor();
  await assertAccessible(page, "view-as-user");
  const served = (key) => Promise.all(["07:59", "08:00"].map((time) => variantAt(hoist, "trial", key, `2040-03-01T${time}:00Z`)));
  assert.deepEqual(
    [await served("acme"), await served("globex")],
    [
      ["on", "off"],
      ["on", "on"],
    ],
  );

  await button(page, "Delete the end date of acme").click();
  await save(page, "trial");
  assert.deepEqual(await served("acme"), ["on", "on"]);
});

test("list: the effect on a selection names the only flag that changes", async (t) => {
  const page = await open(t, "");
  for (const key of ["trial", "banner"]) {
    await page.getByRole("checkbox", { name: `Select ${key}` }).check();
  }
  await button(page, "Turn on").click();
  await page.locator(".dialog .effect", { hasText: /^Flag banner: Everyone gets on/ }).waitFor();
});

test("review: is loud if the request releases to everyone, also after a merge or on a schedule", async (t) => {
  const own = await startDevServer(definitions);
  t.after(own.stop);
  const trial = definitions.flags.at(-1);
  await own.call("FlagService/Put", { environment: "dev", flag: { ...trial, key: "pilot", enabled: false } });
  const author = await modes.find((mode) => mode.protected).configure(own);
  const propose = async (procedure, request) =>
    (await own.call(procedure, { ...request, write: { changeTitle: "A request" } }, author)).receipt.changeId;
  const edit = (fields) => propose("FlagService/Put", { environment: "dev", flag: { ...trial, ...fields } });
  const { page } = await visit(t, browser, own.url, own.admin, "?env=dev");
  const assertLoud = async (id, isLoud) => {
    await page.goto(`${own.url}/ui/?env=dev&review=${id}`);
    await page.locator(".btn.primary", { hasText: "Approve and apply" }).waitFor();
    assert.equal(await page.locator(".note.risky", { hasText: "This request will release to everyone." }).count(), Number(isLoud));
    await assertAccessible(page);
  };
  await assertLoud(await edit({ default: { variant: "on" } }), true);
  await assertLoud(await edit({ rules: targets("globex", "acme") }), false);
  const schedule = { environment: "dev", flag: "sale", action: "ENABLE", start: "2099-01-05T00:00:00Z", end: "2099-01-12T00:00:00Z" };
  await assertLoud(await propose("ScheduleService/Create", { schedule }), true);

  const enable = await edit({ key: "pilot" });
  await assertLoud(enable, false);
  const id = await edit({ key: "pilot", enabled: false, default: { variant: "on" } });
  for (const move of ["approve", "apply"]) {
    await own.call("ChangeService/Move", { id, move });
  }
  await assertLoud(enable, true);
});

test("end dates: a restore and a duplicate carry them, and the timeline edits them", async (t) => {
  const own = await startDevServer(definitions);
  t.after(own.stop);
  const [trial, until] = [definitions.flags.at(-1), { globex: "2040-03-01T08:00:00Z" }];
  const endsOf = async (key) => (await own.call("FlagService/Get", { key })).state.flag.until;
  await own.call("FlagService/Put", { flag: { ...trial, until } });
  await own.call("FlagService/Put", { flag: { ...trial, rules: [] } });
  const { page } = await visit(t, browser, own.url, own.admin, "?env=dev&flag=trial&tab=history", berlin);
  await button(page, "Restore").first().click();
  await button(page.getByRole("dialog"), "Restore").click();
  await page.getByRole("link", { name: "Targeting" }).click();
  await timeline(page).getByText("The target globex ends").waitFor();
  await chooseAction(page, "Duplicate");
  await button(page.getByRole("dialog"), "Duplicate").click();
  await page.getByRole("heading", { name: "trial-copy" }).waitFor();
  assert.deepEqual([await endsOf("trial"), await endsOf("trial-copy")], [until, until]);

  await button(timeline(page), "Edit").click();
  await typeInto(page.getByLabel("Ends at"), "2040-04-01T18:00");
  await button(page, "Set end date").click();
  await button(page, "Save").click();
  await timeline(page).getByText("1 April 2040, 18:00").waitFor();
});

testInEachMode("list: turns a selection on in one write", async (_, { hoist, mode, open, waitUntilApplied }) => {
  const page = await open("");
  for (const key of ["sale", "banner"]) {
    await page.getByRole("checkbox", { name: `Select ${key}` }).check();
  }
  await button(page, "Turn on").click();
  await page.getByRole("dialog").getByRole("cell", { name: "banner" }).waitFor();
  await button(page.getByRole("dialog"), mode.releaseLabel).click();
  await waitUntilApplied(page, "Targeting of 2 flags is on");
  const { flags } = await hoist.call("FlagService/List", { environment: "dev", enabled: true });
  assert.deepEqual(
    flags.map((f) => f.flag.key),
    ["banner", "sale", "trial"],
  );
  assert.equal(flags[0].revision, flags[1].revision);
});

test("draft: a date schedules it, and the unkill dialog says which planned changes will run", async (t) => {
  const page = await open(t, "flag=trial");
  await typeInto(page.getByLabel("Add to Targets of on"), "initech");
  await page.keyboard.press("Enter");
  await page.getByRole("radio", { name: "Later" }).check();
  await typeInto(page.getByLabel("Start time (Europe/Berlin)"), "2020-01-05T09:00");
  await page.getByLabel("Start time (Europe/Berlin)").blur();
  await page.getByText("Enter a start time in the future.").waitFor();
  await typeInto(page.getByLabel("Start time (Europe/Berlin)"), "2040-01-05T09:00");
  await page.locator(".draft-bar .effect", { hasText: "From 5 January 2040, 09:00 CET" }).waitFor();
  await button(page, "Schedule").click();
  await page.getByText("Scheduled for 5 January 2040, 09:00 CET.").waitFor();
  assert.equal(await hoist.evaluateVariant("trial", { targetingKey: "initech" }), "off");
  assert.equal(await variantAt(hoist, "trial", "initech", "2040-01-05T08:00:00Z"), "on");

  const schedule = { environment: "dev", flag: "trial", action: "SET_VALUE", targetValue: "on", start: "2040-02-01T08:00:00Z" };
  await hoist.call("ScheduleService/Create", { schedule });
  await hoist.call("FlagService/Kill", { environment: "dev", key: "trial" });
  await button(page, "Unkill").click();
  const planned = page.getByRole("dialog").getByRole("list", { name: "Planned changes" }).getByRole("listitem");
  await planned.getByText("Held", { exact: true }).nth(1).waitFor();
  const [request, scheduled] = await planned.allInnerTexts();
  assert.match(request, /^5 January 2040, 09:00 CET\s+Held\s+Release trial to 1 listed user/);
  assert.match(scheduled, /^1 February 2040, 09:00 CET\s+Held\s+The default serves on/);
  await assertAccessible(page);
  await button(page.getByRole("dialog"), "Unkill").click();
  await page.getByRole("dialog").waitFor({ state: "detached" });
  await page.getByRole("region", { name: "Timeline" }).getByText("Held", { exact: true }).nth(1).waitFor();

  await page.goto(`${hoist.url}/ui/?env=dev`);
  await page.getByRole("row", { name: /trial.*held.*Held, because/ }).waitFor();
  await page.goto(`${hoist.url}/ui/?env=dev&at=reviews`);
  await page.getByRole("table", { name: "Waiting for you" }).getByText("Schedule of trial").waitFor();

  await page.goto(`${hoist.url}/ui/?env=dev&flag=trial`);
  assert.equal(await variantAt(hoist, "trial", "initech", "2040-01-05T08:00:00Z"), "off");
  await page
    .getByRole("listitem")
    .filter({ hasText: "Release trial to 1 listed user" })
    .getByRole("button", { name: /^Resume/ })
    .click();
  await button(page, "Resume the change").click();
  await eventually("the resume", async () => (await variantAt(hoist, "trial", "initech", "2040-01-05T08:00:00Z")) === "on");
});

test("kill: names the launch that it holds, and the unkill after it is loud, also in its review", async (t) => {
  const production = { environment: "production" };
  const propose = async (definition, write) =>
    (await hoist.call("FlagService/Put", { ...production, flag: definition, write: { changeTitle: "Launch", ...write } })).receipt.changeId;
  const { secret } = await hoist.call("TokenService/Create", { kind: "adm", role: "approver", owner: "approver" });
  const apply = async (id) => {
    await hoist.call("ChangeService/Move", { id, move: "approve" }, secret);
    await hoist.call("ChangeService/Move", { id, move: "apply" });
  };
  const launched = { ...flag("incident"), enabled: true, default: { variant: "on" } };
  await apply(await propose({ ...launched, default: { variant: "off" } }));
  const launch = await propose(launched, { startAt: "2040-01-05T08:00:00Z" });
  await hoist.call("ChangeService/Move", { id: launch, move: "approve" }, secret);
  const { page } = await visit(t, browser, hoist.url, hoist.admin, "?env=production&flag=incident");
  const dialog = page.getByRole("dialog");
  await button(page, "Kill").click();
  await dialog.getByRole("list", { name: "Planned changes" }).getByText("Launch").waitFor();
  await dialog.getByText("The kill holds each of these plans that would give the feature to more users").waitFor();
  await button(dialog, "Kill now").click();
  await button(page, "Unkill").click();
  await button(dialog, "Propose").waitFor();

  await hoist.call("ChangeService/Move", { id: launch, move: "cancel" }, secret);
  await apply(await propose(launched));
  await dialog.getByText("The flag was changed during the kill").waitFor();
  await dialog.getByText("Everyone gets on instead of off.").waitFor();
  await assertAccessible(page);
  await button(dialog, "Propose to release to everyone").click();
  await dialog.getByText("Nothing was done, because flag incident in production has changed.").waitFor();
  await button(dialog, "Propose to release to everyone").click();
  await page.getByRole("link", { name: "Unkill incident" }).click();
  await page.getByRole("heading", { name: "Unkill incident" }).waitFor();
  await page.getByText("The unkill will release to everyone.").waitFor();
  await assertAccessible(page);
});

test("unkill: a dated rollout and a conflicting request stay held", async (t) => {
  const dated = flag("dated", { enabled: true, default: { variant: "off" } });
  const later = (changeTitle, day) => ({ changeTitle, startAt: `2040-01-0${day}T08:00:00Z` });
  const plan = { name: "dated", flag: "dated", target: { variant: "on" }, steps: [{ setWeight: 5 }, { hold: "1h" }], analysis: "none" };
  await hoist.call("FlagService/Put", { flag: dated });
  await hoist.call("FlagService/Put", { flag: { ...dated, rules: targets("a"), name: "A" }, write: later("Conflicting", 6) });
  await hoist.call("FlagService/Put", { flag: { ...dated, name: "B" } });
  await hoist.call("RolloutService/Start", { plan: JSON.stringify(plan), write: later("Dated rollout", 5) });
  const page = await open(t, "flag=dated");
  const planned = (hasText) => page.getByRole("dialog").getByRole("listitem").filter({ hasText });
  await button(page, "Kill").click();
  assert.doesNotMatch(await planned("Dated rollout").innerText(), /Will run/);
  await button(page, "Kill now").click();
  await page.getByText(/Held: Dated rollout/).waitFor();
  await button(page, "Unkill").click();
  await planned("Dated rollout").getByText("Held", { exact: true }).waitFor();
  assert.match(await planned("Conflicting").innerText(), /Held/);
});

test("a held request stays held when it is rescheduled, and its page resumes it", async (t) => {
  const postponed = flag("postponed", { enabled: true, default: { variant: "off" } });
  await hoist.call("FlagService/Put", { flag: postponed });
  const write = { changeTitle: "Postponed launch", startAt: "2040-01-05T08:00:00Z" };
  const { receipt } = await hoist.call("FlagService/Put", { flag: { ...postponed, default: { variant: "on" } }, write });
  await hoist.call("FlagService/Kill", { key: "postponed" });
  await hoist.call("ChangeService/Move", { id: receipt.changeId, move: "schedule", scheduledAt: "2040-02-05T08:00:00Z" });
  const page = await open(t, `review=${receipt.changeId}`);
  await page.getByText(/It is held, because flag postponed was killed/).waitFor();
  await page.getByText(/does not start until it is resumed/).waitFor();

  await button(page, "Resume").click();
  await page.getByRole("dialog").getByRole("button", { name: "Resume", exact: true }).click();
  await page.getByText("Resumed: Postponed launch").waitFor();
  const { change } = await hoist.call("ChangeService/Get", { id: receipt.changeId });
  assert.deepEqual([change.status, change.scheduledAt], ["SCHEDULED", "2040-02-05T08:00:00Z"]);
});

test("the review of an unkill names the requests that it resumes", async (t) => {
  const stopped = flag("stopped", { enabled: true, default: { variant: "off" } });
  await hoist.call("FlagService/Put", { flag: stopped });
  const write = { changeTitle: "Stopped launch", startAt: "2040-01-05T08:00:00Z" };
  await hoist.call("FlagService/Put", { flag: { ...stopped, default: { variant: "on" } }, write });
  await hoist.call("FlagService/Kill", { key: "stopped" });
  const { receipt } = await hoist.call("FlagService/Unkill", { key: "stopped", resume: true, write: { changeTitle: "It is over" } });
  const page = await open(t, `review=${receipt.changeId}`);
  await page.getByText(/proposes to change stopped and to resume 1 held request in/).waitFor();
  const link = page.getByRole("heading", { name: "Stopped launch" }).getByRole("link");
  await link.waitFor();
  assert.doesNotMatch(await page.getByRole("main").innerText(), /hoist change get|does not restart/);

  await link.click();
  await page.getByText(/if the kill has ended and the request is resumed/).waitFor();
  await page.getByText(/^hoist held it/).waitFor();
});

test("a request that a disable holds is not reported as weakened", async (t) => {
  const paused = flag("paused-launch", { enabled: true, default: { variant: "off" } });
  await hoist.call("FlagService/Put", { flag: paused });
  const write = { changeTitle: "Paused launch", startAt: "2040-01-05T08:00:00Z" };
  const { receipt } = await hoist.call("FlagService/Put", { flag: { ...paused, default: { variant: "on" } }, write });
  const page = await open(t, `review=${receipt.changeId}`);
  await page.getByText(/^Scheduled for/).waitFor();
  await hoist.call("FlagService/Put", { flag: { ...paused, enabled: false } });
  await page.getByText(/^hoist held it/).waitFor();
  const { change } = await hoist.call("ChangeService/Get", { id: receipt.changeId });
  assert.equal(change.notice, undefined);
  assert.match(change.effect.summary, /^The request is held/);
});

test("production: a missing flag offers its promotion, and only a copy made there opens a request by default", async (t) => {
  const own = await startDevServer({ flags: [flag("first")] });
  t.after(own.stop);
  await own.call("FlagService/Put", { environment: "staging", flag: flag("first") });
  const { secret } = await own.call("TokenService/Create", { kind: "adm", role: "approver", owner: "bob" });
  const { page } = await visit(t, browser, own.url, own.admin, "?env=production&flag=first");
  const production = page.getByRole("dialog").getByRole("checkbox", { name: "production" });
  await button(page, "Promote from staging").click();
  await page.getByText("Created with this definition").waitFor();
  await button(page, "Propose").click();
  await page.getByRole("dialog").waitFor({ state: "detached" });
  const { promotions } = await own.call("PromotionService/List", {});
  const approver = await visit(t, browser, own.url, secret, `?env=production&review=${promotions[0].id}`);
  await button(approver.page, "Approve and apply").click();
  await chooseAction(page, "Duplicate");
  assert.equal(await production.isChecked(), true);

  await page.goto(`${own.url}/ui/?env=dev&at=segments`);
  await button(page, "New segment").first().click();
  assert.equal(await production.isChecked(), false);
});

test("schedules: a held one waits for those who can resume it", async (t) => {
  await hoist.call("FlagService/Put", { flag: flag("fresh", { default: { variant: "on" } }) });
  const { secret } = await hoist.call("TokenService/Create", { kind: "adm", role: "editor", owner: "ann" });
  const page = await open(t, "flag=fresh", secret);
  await hoist.call("ScheduleService/Create", {
    schedule: { environment: "dev", flag: "fresh", action: "ENABLE", start: "2040-01-05T08:00:00Z" },
  });
  await hoist.call("FlagService/Kill", { environment: "dev", key: "fresh" });
  await page.goto(`${hoist.url}/ui/?env=dev&at=reviews`);
  await page.getByRole("table", { name: "Waiting for you" }).getByText("Schedule of fresh").waitFor();
});

testInEachMode(
  "later: launches a new flag for a window, which the timeline edits and cancels",
  async (_, { hoist, mode, open, waitUntilApplied }) => {
    await hoist.call("FlagService/Put", { flag: flag("chat", { default: { variant: "off" } }) });
    const page = await open("flag=chat", berlin);
    const served = async (...times) =>
      (await Promise.all(times.map((at) => variantAt(hoist, "chat", "ann", `2040-01-${at}:00+01:00`)))).join(" ");
    const submit = async () => {
      await button(page, /(Schedule|Propose) to release to everyone/).click();
      await waitUntilApplied(page, "Scheduled for 5 January 2040");
    };
    await page.getByRole("switch", { name: "Targeting" }).click();
    await page.getByText("This launch reaches no users, because the default serves off.").waitFor();
    await button(page, "serve “on” by default").click();
    await page.locator(".draft-bar:focus-within").waitFor();
    await chooseLater(page, "2040-01-05T09:00", "2040-01-12T12:00"); // from Thursday to Thursday
    await page.reload();
    await page.locator(".draft-bar .effect", { hasText: /^From 5 January 2040.* until 12 January 2040.*everyone gets on/ }).waitFor();
    await assertAccessible(page);
    await submit();
    assert.equal(await served("05T08:59", "05T09:00", "12T11:59", "12T12:00"), "off on on off");

    await button(timeline(page), "Edit").click();
    await page.getByLabel("Repeat").selectOption("Monday to Friday");
    await typeInto(page.getByLabel("Ends daily at"), "18:30");
    await typeInto(page.getByLabel("End time"), "2040-01-17T12:00");
    await page.locator(".draft-bar .effect", { hasText: /until 17 January.*Monday to Friday/ }).waitFor();
    await assertAccessible(page, "repetition-draft");
    await submit();
    await timeline(page).getByText("Monday to Friday from 09:00 to 18:30").waitFor();
    assert.equal(await served("05T09:00", "05T18:30", "06T12:00", "07T12:00", "16T11:00", "16T19:00"), "on off on off on off");
    assert.equal(await served("17T11:59", "17T12:00", "18T10:00"), "on off off");
    await assertAccessible(page, "repetition-timeline");

    await button(timeline(page), "Cancel").click();
    await page.locator(".dialog .effect", { hasText: "09:00 Europe/Berlin (Monday to Friday)" }).waitFor();
    await assertAccessible(page, "repetition-cancel");
    await button(page.getByRole("dialog"), mode.label("Cancel the change")).click();
    await waitUntilApplied(page, "The planned change is cancelled.");
    await timeline(page).waitFor({ state: "detached" });
    assert.equal(await served("06T12:00"), "off");
  },
);

test("later: a repetition is one write, so a closed tab cannot leave a part of it", async (t) => {
  await hoist.call("FlagService/Put", { flag: flag("halfway", { default: { variant: "off" } }) });
  const page = await open(t, "flag=halfway");
  await page.getByRole("switch", { name: "Targeting" }).click();
  await button(page, "Serve on by default").click();
  await chooseLater(page, "2040-01-05T09:00", "2040-01-12T09:00");
  await page.getByLabel("Repeat").selectOption("Every day");
  await button(page, "Schedule to release to everyone").click();
  const list = async () => (await hoist.call("ScheduleService/List", { environment: "dev", flag: "halfway" })).schedules;
  const revisions = (await eventually("the schedules", list)).map(({ id }) => id.split("-")[0]);
  assert.deepEqual([revisions.length, new Set(revisions).size], [4, 1]);
  await page.goto(`${hoist.url}/ui/?env=dev&at=activity`);
  await page.locator(".upcoming").getByText("halfway").first().waitFor();
  await assertAccessible(page, "activity");
  await button(page, "Pause halfway").click();
  await page
    .getByRole("dialog")
    .getByRole("button", { name: /^Pause/ })
    .click();
  await eventually("the pause of all its schedules", async () => (await list()).every((s) => s.status === "paused"));
});

test("later: a launch that is being limited releases nothing if its window is not saved", async (t) => {
  await hoist.call("FlagService/Put", { flag: flag("limited") });
  await hoist.call("FlagService/SetEnabled", { key: "limited", enabled: true, write: { startAt: "2040-01-05T08:00:00Z" } });
  const page = await open(t, "flag=limited");
  const served = () => Promise.all(["05", "07"].map((day) => variantAt(hoist, "limited", "ann", `2040-01-${day}T12:00:00Z`)));
  const rejection = { status: 400, json: { code: "invalid_argument", message: "Too many schedules" } };
  await page.route("**/*ScheduleService/Create", (r) => (r.request().postDataJSON().write.dryRun ? r.continue() : r.fulfill(rejection)));
  await button(timeline(page), "Edit").click();
  await chooseLater(page, "2040-01-05T09:00", "2040-01-06T09:00");
  await button(page, "Schedule to release to everyone").click();
  await page.getByText("was cancelled, but the new plan was not saved").waitFor();
  assert.deepEqual(await served(), ["off", "off"]);
  await page.unrouteAll({ behavior: "wait" });
  await button(page, "Schedule to release to everyone").click();
  await page.getByText("Scheduled for").waitFor();
  assert.deepEqual(await served(), ["on", "off"]);
});

testInEachMode(
  "later: an open window gets a new end without a gap, and ends as a whole",
  async (_, { hoist, mode, open, waitUntilApplied }) => {
    await hoist.call("FlagService/Put", { flag: flag("open", { default: { variant: "off" } }) });
    const start = new Date(Date.now() + 5000).toISOString();
    const window = { flag: "open", start, end: "2040-01-08T08:00:00Z", metadata: { group: "g" } };
    const schedules = [{ action: "SET_VALUE", targetValue: "on" }, { action: "ENABLE" }].map((s) => ({ ...s, ...window }));
    await hoist.call("ScheduleService/Create", { schedules });
    const page = await open("flag=open", berlin);
    await eventually("the start", async () => (await hoist.evaluateVariant("open")) === "on");
    const later = (day) => variantAt(hoist, "open", "ann", `2040-01-${day}T08:00:00Z`);
    await button(timeline(page), "Change end").click();
    await typeInto(page.getByLabel("Ends at"), "2040-01-15T09:00");
    await page.locator(".dialog .effect", { hasText: /^From 8 January 2040.* until 15 January 2040/ }).waitFor();
    await assertAccessible(page, "change-end");
    await button(page.getByRole("dialog"), mode.label("Save")).click();
    await waitUntilApplied(page, "The change ends on");
    assert.deepEqual([await hoist.evaluateVariant("open"), await later(14), await later(15)], ["on", "on", "off"]);
    await button(page.locator(".rule.default"), "End now").click();
    await button(page.getByRole("dialog"), mode.label("End the change")).click();
    await page.getByRole("dialog").waitFor({ state: "detached" });
    await waitUntilApplied(page, "The change has ended.");
    assert.deepEqual([await hoist.evaluateVariant("open"), await later(14)], ["off", "off"]);
  },
);

test("later: a repetition includes its last day, and its review words it as one change", async (t) => {
  const own = await startDevServer(definitions);
  t.after(own.stop);
  const { page } = await visit(
    t,
    browser,
    own.url,
    await modes.find((mode) => mode.protected).configure(own),
    "?env=dev&flag=sale",
    berlin,
  );
  await page.getByRole("switch", { name: "Targeting" }).click();
  await chooseLater(page, "2040-01-05T09:00", "2040-01-12T09:00");
  await page.getByLabel("Repeat").selectOption("Monday to Friday");
  await button(page, "Propose to release to everyone").click();
  await page.getByRole("link", { name: "on a schedule" }).first().click();
  await page.getByText("Targeting is on, Monday to Friday from 09:00 to 17:00, until 12 January 2040, 23:59 CET.").waitFor();
  await assertAccessible(page, "repetition-review");
});

test("later: a restore and a selection offer it too", async (t) => {
  await hoist.call("FlagService/Put", { flag: flag("restored", { enabled: true }) });
  await hoist.call("FlagService/Put", { flag: flag("restored") });
  await hoist.call("FlagService/Put", { flag: flag("selected") });
  const page = await open(t, "flag=restored&tab=history");
  const schedule = async (key, control) => {
    await button(page, control).click();
    await chooseLater(page, "2040-01-05T09:00");
    await page.locator(".dialog .effect", { hasText: "From 5 January 2040" }).waitFor();
    await assertAccessible(page, `later-${key}`);
    await button(page, "Schedule to release to everyone").click();
    await page.getByText("Scheduled for").waitFor();
    assert.deepEqual([await hoist.evaluateVariant(key), await variantAt(hoist, key, "ann", "2040-01-05T08:00:00Z")], ["off", "on"]);
  };
  await schedule("restored", "Restore");
  await page.goto(`${hoist.url}/ui/?env=dev`);
  await page.getByRole("checkbox", { name: "Select selected" }).check();
  await schedule("selected", "Turn on");
});

test("later: needs no approval where now needs none, and the timeline moves, limits and cancels it", async (t) => {
  await hoist.call("FlagService/Put", { environment: "staging", flag: flag("moved") });
  const { page } = await visit(t, browser, hoist.url, hoist.admin, "?env=staging&flag=moved", berlin);
  const requests = async () =>
    ((await hoist.call("ChangeService/List", { environment: "staging", open: true })).changes ?? []).map((c) => [c.title, c.scheduledAt]);
  const schedule = async (control, ...times) => {
    await control.click();
    await chooseLater(page, ...times);
    const effect = page.locator(".draft-bar [aria-busy=false] .effect", { hasText: "January 2040" });
    assert.ok(times.length > 1 || !(await effect.innerText()).includes("does not run"));
    await button(page, "Schedule to release to everyone").click();
    await page.getByText("Scheduled for").waitFor();
    await waitForPolls(page);
  };
  await schedule(page.getByRole("switch", { name: "Targeting" }), "2040-01-05T09:00");
  await schedule(button(timeline(page), "Edit"), "2040-01-04T09:00");
  assert.deepEqual(await requests(), [["Release moved to everyone", "2040-01-04T08:00:00Z"]]);
  await button(timeline(page), "Cancel").click();
  await button(page, "Cancel request").click();
  await timeline(page).waitFor({ state: "detached" });

  await schedule(page.getByRole("switch", { name: "Targeting" }), "2040-01-05T09:00");
  await schedule(button(timeline(page), "Edit"), "2040-01-05T09:00", "2040-01-06T09:00");
  await timeline(page).getByText("Targeting is on, until 6 January 2040").waitFor();
  assert.deepEqual(await requests(), []);
});

test("draft: is shared by tabs, is saved by keyboard, and leaves the browser at sign-out", async (t) => {
  await hoist.call("FlagService/Put", { flag: flag("kept", { enabled: true, default: { variant: "off" } }) });
  const page = await open(t, "flag=kept");
  const addRule = async (key) => {
    await addKeyRule(page);
    await typeInto(page.getByLabel("Add to Values"), key);
  };
  await addRule("ann");
  await page.reload();
  await addRule("bob");
  const other = await page.context().newPage();
  await other.goto(page.url());
  await other.getByText("Not saved yet").waitFor();
  await page.keyboard.press("Control+Enter");
  await page.locator("#why:focus").press("Enter");
  await other.getByText("Not saved yet").waitFor({ state: "detached" });
  for (const targetingKey of ["ann", "bob"]) {
    assert.equal(await hoist.evaluateVariant("kept", { targetingKey }), "on");
  }
  await page.getByRole("switch", { name: "Targeting" }).click();
  await button(page, "Sign out").click();
  await eventually("the deletion", () => page.evaluate('Object.keys(localStorage).every((key) => !key.startsWith("hoist.draft"))'));
});

test("search: finds a customer in the list, and among 40 rules", async (t) => {
  const rules = Array.from({ length: 40 }, (_, i) => ({
    id: `r${i}`,
    if: [{ attribute: "org", operator: "in", values: [..."abcdefg"].map((c) => `${c}-${i}`) }],
    then: { variant: "on" },
  }));
  await hoist.call("FlagService/Put", { flag: flag("many", { enabled: true, rules, default: { variant: "off" } }) });
  const page = await open(t, "find=g-37");
  await page.getByRole("link", { name: "many" }).click();
  await typeInto(page.getByLabel("Search the rules"), "G-37");
  await page.getByText("1 of 40 rules").waitFor();
  assert.equal(await button(page, /^(Edit|Move) rule/).getAttribute("aria-label"), "Edit rule 38");
  await assertAccessible(page);
});

test("unkill: an editor proposes it, and the flag stays killed until an operator approves", async (t) => {
  await hoist.call("FlagService/Put", { flag: flag("stopped", { enabled: true }) });
  await hoist.call("FlagService/Kill", { key: "stopped" });
  const { secret } = await hoist.call("TokenService/Create", { kind: "adm", role: "editor", owner: "ed" });
  const page = await open(t, "flag=stopped", secret);
  await button(page, "Propose unkill").click();
  assert.equal(await page.getByRole("link", { name: "Roll out" }).count(), 0);
  await button(page.getByRole("dialog"), "Propose").click();
  await page.getByRole("link", { name: "Unkill stopped" }).click();
  await page.getByText("An operator must approve this unkill.").waitFor();
  assert.equal(await hoist.evaluateVariant("stopped"), "off");
  const operator = await open(t, `review=${new URL(page.url()).searchParams.get("review")}`);
  await button(operator, "Approve and apply").click();
  await eventually("the unkill", async () => (await hoist.evaluateVariant("stopped")) === "on");
  await waitForPolls(operator);
  await typeInto(operator.getByLabel("Add a comment"), "Fixed.\nThanks");
  await button(operator, "Comment").click();
  assert.match(await operator.locator(".review-event", { hasText: "Thanks" }).innerText(), /Fixed\.\nThanks/);
  await assertAccessible(operator, "late-comment");
});

test("duplicate: the copy has the targets and is off, and the search finds every mention of a key", async (t) => {
  const page = await open(t, "flag=trial");
  await page.getByRole("region", { name: "Timeline" }).getByText("Users who match no rule").first().waitFor();
  await assertAccessible(page);
  await chooseAction(page, "Duplicate");
  await page.getByRole("dialog").waitFor();
  await assertAccessible(page);
  await button(page.getByRole("dialog"), "Duplicate").click();
  await page.getByRole("heading", { name: "trial-copy" }).waitFor();
  const { state } = await hoist.call("FlagService/Get", { environment: "dev", key: "trial-copy" });
  assert.deepEqual([state.status, state.flag.rules], ["off", targets("globex")]);

  await typeInto(page.getByRole("combobox", { name: "Search", exact: true }), "globex");
  const mentions = page.getByRole("option", { name: /that lists globex/ });
  await mentions.first().waitFor();
  assert.deepEqual(
    (await mentions.allInnerTexts()).map((text) => text.split(/\s+/, 2).join(" ")),
    ["trial flag", "trial-copy flag", "customers segment"],
  );
});

test("review: an editor comments without a verdict, and the end of the session keeps a draft", async (t) => {
  const { secret, token } = await hoist.call("TokenService/Create", { kind: "adm", role: "editor", owner: "eve" });
  const { receipt } = await hoist.call("FlagService/Put", { environment: "production", flag: flag("new"), write: { changeTitle: "New" } });
  const page = await open(t, `review=${receipt.changeId}`, secret);
  const denied = [];
  page.on("request", (request) => request.url().endsWith("ClusterService/Status") && denied.push(request.url()));
  await page.getByText("that needs the approver role in production").waitFor();
  await typeInto(page.getByLabel("Add a comment"), "Why now?");
  await button(page, "Comment").click();
  await page.getByText("eve commented: “Why now?”").waitFor();
  await assertAccessible(page);
  const { change } = await hoist.call("ChangeService/Get", { id: receipt.changeId });
  assert.deepEqual([change.status, change.approvals], ["PENDING", undefined]);

  await page.goto(`${hoist.url}/ui/?env=dev&flag=trial`);
  await typeInto(page.getByLabel("Add to Targets of on"), "hooli");
  await page.keyboard.press("Enter");
  await hoist.call("TokenService/Revoke", { id: token.id });
  await page.getByText("Your session has ended.").waitFor();
  assert.deepEqual(denied, []);
  const renewed = await hoist.call("TokenService/Create", { kind: "adm", role: "editor", owner: token.owner });
  await typeInto(page.getByLabel("Token"), renewed.secret);
  await page.keyboard.press("Enter");
  await page.locator(".draft-bar .effect", { hasText: "hooli" }).waitFor();
});

test("the timeline marks a window that no longer has an effect", async (t) => {
  const put = (fields) => hoist.call("FlagService/Put", { environment: "dev", flag: flag("window", fields) });
  await put({});
  const times = { start: "2040-03-01T09:00:00Z", end: "2040-03-01T18:00:00Z" };
  await hoist.call("ScheduleService/Create", { schedule: { environment: "dev", flag: "window", action: "ENABLE", ...times } });
  const page = await open(t, "flag=window");
  await timeline(page).getByText("Targeting is on").waitFor();
  assert.equal(await timeline(page).getByText("No effect").count(), 0);
  await put({ enabled: true, rules: targets("ann"), default: { variant: "off" } });
  await page.reload();
  await timeline(page).getByText("No effect").waitFor();
});

test("a click that precedes the warning about a flag's use does not confirm its removal", async (t) => {
  await hoist.call("FlagService/Put", { environment: "dev", flag: flag("busy", { enabled: true }) });
  assert.equal(await hoist.evaluateVariant("busy"), "on");
  const page = await open(t, "flag=busy");
  const dialog = page.getByRole("dialog");
  let finishCheck;
  const clicked = new Promise((resolve) => (finishCheck = resolve));
  await page.route(/SetArchived$/, (route) => clicked.then(() => route.fallback()));
  await chooseAction(page, "Archive");
  await dialog.locator('[aria-busy="true"]').waitFor();
  // The warning arrives after the click, while the dialog reads the flag again.
  const warned = dialog.getByRole("list", { name: "Usage" }).getByText("is evaluated by").waitFor();
  await page.route(/FlagService\/(Get|List)$/, (route) => warned.then(() => route.fallback()));
  await button(dialog, "Archive").click();
  finishCheck();
  await button(dialog, "Retry").waitFor();
  assert.equal(await hoist.evaluateVariant("busy"), "on");
  await button(dialog, "Retry").click();
  await page.getByText("Archived busy in dev").waitFor();
});

test("the dialog confirms the removal of a flag whose use it has shown", async (t) => {
  await hoist.call("FlagService/Put", { environment: "dev", flag: flag("used", { enabled: true }) });
  assert.equal(await hoist.evaluateVariant("used"), "on");
  await assert.rejects(hoist.call("FlagService/SetArchived", { environment: "dev", key: "used", archived: true }), /is evaluated by/);
  const page = await open(t, "flag=used");
  await chooseAction(page, "Archive");
  await page.getByRole("dialog").getByText("is evaluated by").waitFor();
  await button(page.getByRole("dialog"), "Archive").click();
  await page.getByText("Archived used in dev").waitFor();
  assert.equal(await hoist.evaluateVariant("used"), undefined);
});
