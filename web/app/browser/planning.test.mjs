// Changes for later, the end dates of targets, and the daily actions on several flags.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { chooseAction, launchBrowser, startDevServer, visit } from "./harness.mjs";
import { typeInto } from "./typing.mjs";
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

let hoist, browser;
before(async () => {
  [hoist, browser] = await Promise.all([startDevServer(definitions), launchBrowser()]);
});
after(async () => {
  await browser.close();
  hoist.stop();
});

const testInEachMode = createWriteTest(definitions, () => browser);
const button = (scope, name) => scope.getByRole("button", { name, exact: true });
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
  await typeInto(page.getByLabel("Ends at (Europe/Berlin)"), "2040-03-01T09:00");
  await assertAccessible(page);
  await button(page, "Set end date").click();
  await page.locator(".draft-bar .effect", { hasText: /Until 1 March 2040, 09:00 CET.*acme/ }).waitFor();
  await assertAccessible(page);
  await save(page, "trial");
  await button(page, "acme ends on 1 March 2040, 09:00 CET").waitFor();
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
    await page.locator(isLoud ? ".btn.risky" : ".btn.primary", { hasText: "Approve and apply" }).waitFor();
    assert.equal(await page.getByText("This request will release to everyone.").count(), Number(isLoud));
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

test("restore: warns that a target returns without an end date", async (t) => {
  const own = await startDevServer(definitions);
  t.after(own.stop);
  await own.call("FlagService/Put", { environment: "dev", flag: { ...definitions.flags.at(-1), rules: [] } });
  const { page } = await visit(t, browser, own.url, own.admin, "?env=dev&flag=trial&tab=history");
  await button(page, "Restore").click();
  await page.getByText("This adds 1 target without an end date.").waitFor();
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
  await planned.getByText("suspended by a kill").waitFor();
  const [request, suspended] = await planned.allInnerTexts();
  assert.match(request, /^5 January 2040, 09:00 CET\s+Will run\s+trial: /);
  assert.match(suspended, /^1 February 2040, 09:00 CET\s+Will not run: suspended by a kill\s+The default serves on/);
  await assertAccessible(page);
  await button(page.getByRole("dialog"), "Unkill").click();
  await page.getByRole("region", { name: "Timeline" }).getByText("Will not run: suspended by a kill").waitFor();

  await page.goto(`${hoist.url}/ui/?env=dev`);
  await page.getByRole("row", { name: /trial.*1 February 2040.*Will not run/ }).waitFor();
  await page.goto(`${hoist.url}/ui/?env=dev&at=reviews`);
  await page.getByRole("table", { name: "Waiting for you" }).getByText("Schedule of trial").waitFor();
});

test("kill: names the launch that still applies, and the unkill after it is loud, also in its review", async (t) => {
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
  await dialog.getByText("An edit still applies, and users get its result after the unkill.").waitFor();
  await button(dialog, "Kill now").click();
  await button(page, "Unkill").click();
  await button(dialog, "Propose").waitFor();

  await hoist.call("ChangeService/Move", { id: launch, move: "cancel" }, secret);
  await apply(await propose(launched));
  await dialog.getByText("The flag was changed during the kill").waitFor();
  await dialog.getByText("Everyone gets on instead of off.").waitFor();
  await assertAccessible(page);
  await button(dialog, "Propose to release to everyone").click();
  await page.getByRole("link", { name: "Unkill incident" }).click();
  await page.getByRole("heading", { name: "Unkill incident" }).waitFor();
  await page.getByText("The unkill will release to everyone.").waitFor();
  await assertAccessible(page);
});

test("unkill: a dated rollout that only the kill blocks will run, and a conflicting request will not", async (t) => {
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
  await page.getByText(/Cannot be applied: Dated rollout/).waitFor();
  await page.getByRole("region", { name: "Timeline" }).getByText("5 January 2040, 09:00 CET, if the kill has ended").waitFor();
  await button(page, "Unkill").click();
  assert.match(await planned("Dated rollout").innerText(), /Will run/);
  assert.match(await planned("Conflicting").innerText(), /Will not run/);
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

test("schedules: one that launches nothing points to a draft, and a suspended one waits for those who can resume it", async (t) => {
  await hoist.call("FlagService/Put", { flag: flag("fresh", { default: { variant: "off" } }) });
  const { secret } = await hoist.call("TokenService/Create", { kind: "adm", role: "editor", owner: "ann" });
  const page = await open(t, "flag=fresh", secret);
  await button(page, "Schedule a change").click();
  await page.getByText("A launch needs both").waitFor();
  await assertAccessible(page);
  await hoist.call("ScheduleService/Create", {
    schedule: { environment: "dev", flag: "fresh", action: "ENABLE", start: "2040-01-05T08:00:00Z" },
  });
  await hoist.call("FlagService/Kill", { environment: "dev", key: "fresh" });
  await page.goto(`${hoist.url}/ui/?env=dev&at=reviews`);
  await page.getByRole("table", { name: "Waiting for you" }).getByText("Schedule of fresh").waitFor();
});

test("schedules: the table shows the end, and Edit replaces the schedule", async (t) => {
  const sale = { environment: "dev", flag: "sale" };
  const window = { action: "ENABLE", start: "2040-01-05T08:00:00Z", end: "2040-01-12T08:00:00Z" };
  await hoist.call("ScheduleService/Create", { schedule: { ...sale, ...window } });
  const page = await open(t, "flag=sale");
  await button(page.getByRole("row", { name: /5 January 2040.*until 12 January 2040/ }), "Edit").click();
  await page.getByLabel("Repeat").selectOption("Monday to Friday");
  await button(page.getByRole("dialog"), "Release to everyone").click();
  await page.getByRole("dialog").waitFor({ state: "detached" });
  const { schedules } = await hoist.call("ScheduleService/List", sale);
  assert.deepEqual(
    schedules.map((s) => [s.cron, s.timezone, s.end]),
    [["0 9 * * 1-5", "Europe/Berlin", window.end]],
  );
});

test("duplicate: the copy has the targets and is off, and the search finds every mention of a key", async (t) => {
  const page = await open(t, "flag=trial");
  await chooseAction(page, "Duplicate");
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
  await typeInto(page.getByLabel("Token"), hoist.admin);
  await page.keyboard.press("Enter");
  await page.locator(".draft-bar .effect", { hasText: "hooli" }).waitFor();
});
