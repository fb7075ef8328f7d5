// Editing, pausing and freezing plans, and the actions that a rollout offers.
import assert from "node:assert/strict";
import { test } from "node:test";
import { browser, chooseAction, chooseLater, eventually, startDevServer, visit } from "./harness.mjs";
import { pasteInto } from "./typing.mjs";

const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const flag = (key, more) => ({ key, type: "boolean", enabled: true, variants, off: "off", default: { variant: "on" }, ...more });
const button = (scope, name) => scope.getByRole("button", { name, exact: true });

async function start(t, flags, segments) {
  const hoist = await startDevServer({ flags, segments });
  t.after(hoist.stop);
  return hoist;
}

const dark = { default: { variant: "off" } };
const split = (on) => ({
  default: {
    split: {
      weights: [
        { variant: "on", weight: on * 1000 },
        { variant: "off", weight: 100_000 - on * 1000 },
      ],
    },
  },
});
const steps = [10, 50].flatMap((setWeight) => [{ setWeight }, { hold: "1h" }]);
const open = async (t, hoist, address) =>
  (await visit(t, browser, hoist.url, hoist.admin, `?env=dev&${address}`, { timezoneId: "Europe/Berlin" })).page;
const openRequests = async (hoist) => (await hoist.call("ChangeService/List", { open: true })).changes ?? [];
const planLaunch = async (hoist, definition, startAt, scheduledTitle) =>
  (await hoist.call("FlagService/Put", { flag: flag("chat", definition), write: { startAt, scheduledTitle } })).receipt.changeId;

async function startRollout(hoist, name = "chat") {
  const plan = JSON.stringify({ name, flag: "chat", target: { variant: "on" }, steps, analysis: "none" });
  const { id } = (await hoist.call("RolloutService/Start", { plan, write: { confirmed: true } })).rollout;
  await eventually("the first wait", async () => (await hoist.call("RolloutService/Get", { id })).rollout.holdEnd);
  return id;
}

test("the edit of a postponed request keeps its new time", async (t) => {
  const hoist = await start(t, [flag("chat", dark)]);
  const id = await planLaunch(hoist, {}, "2040-03-01T07:00:00Z", "Launch");
  await hoist.call("ChangeService/Move", { id, move: "schedule", scheduledAt: "2040-03-01T09:00:00Z" });
  const page = await open(t, hoist, "flag=chat");
  await button(page, "Edit").first().click();
  assert.equal(await page.getByLabel("Time of day").first().inputValue(), "10:00");
});

for (const [kind, end] of [["request"], ["window", "2040-03-01T24:00"]]) {
  test(`time zone: the edit of a ${kind} opens in the zone in which it was planned`, async (t) => {
    const hoist = await start(t, [flag("chat", dark)]);
    const page = await open(t, hoist, "flag=chat");
    await button(page, "Serve on by default").click();
    await chooseLater(page, "2040-03-01T09:00", end);
    await page.getByLabel("Time zone").selectOption("America/New_York");
    await page.getByRole("button", { name: /^Schedule/ }).click();
    await page.getByText("Scheduled for 1 March 2040, 15:00 CET.").waitFor();
    await button(page, "Edit").first().click();
    await page.getByLabel("Start time (America/New_York)").waitFor();
    assert.equal(await page.getByLabel("Time of day").first().inputValue(), "09:00");
    const { schedules = [] } = await hoist.call("ScheduleService/List", {});
    assert.equal(schedules[0]?.end, end && "2040-03-02T05:00:00Z");
  });
}

test("ramp: an edit of its first step is not called limited", async (t) => {
  const hoist = await start(t, [flag("chat", split(5))]);
  const id = await planLaunch(hoist, split(10), "2040-03-01T06:00:00Z", "Release chat to 10 %");
  await planLaunch(hoist, split(50), "2040-03-08T06:00:00Z", "Release chat to 50 %");
  const page = await open(t, hoist, "flag=chat");
  await button(page, "Edit").first().click();
  await page.getByRole("button", { name: "Edit the percentages" }).click();
  await pasteInto(page.getByLabel("Percentage of on"), "20");
  await page.getByRole("button", { name: /^Schedule/ }).click();
  await page.getByText(/^Scheduled for/).waitFor();
  assert.match((await openRequests(hoist)).find((c) => c.id === id).title, /20\s%(?!.*limited)/);
});

test("ramp: the edit of a step that a cut holds does not date the cut to the edit", async (t) => {
  const hoist = await start(t, [flag("chat", split(10))]);
  await planLaunch(hoist, split(50), "2040-03-01T06:00:00Z", "Release chat to 50 %");
  await hoist.call("FlagService/Put", { flag: flag("chat", split(1)) });
  const page = await open(t, hoist, "flag=chat");
  await button(page, "Edit").first().click();
  await page.getByText("changed this flag after the request was made").waitFor();
});

test("upcoming: a pause asks first, and the schedule stays in the list", async (t) => {
  const hoist = await start(t, [flag("chat", dark)]);
  await hoist.call("ScheduleService/Create", {
    schedule: { flag: "chat", action: "SET_VALUE", targetValue: "on", start: "2040-03-01T06:00:00Z" },
  });
  const page = await open(t, hoist, "at=activity");
  await button(page, "Pause chat").click();
  await button(page.getByRole("dialog"), "Pause the change").click();
  await page.getByRole("complementary", { name: "Upcoming" }).getByText("Will not run: paused").waitFor();
});

test("freeze: stops the countdown of a rollout, and puts no scheduled request into the inbox", async (t) => {
  const hoist = await start(t, [flag("chat", dark), flag("cart", dark)]);
  await startRollout(hoist);
  await hoist.call("FlagService/Put", { flag: flag("cart"), write: { startAt: "2040-03-01T06:00:00Z" } });
  const page = await open(t, hoist, "at=activity");
  await page.getByText(/^in (59\smin|1\sh)/).waitFor();
  await hoist.call("RolloutService/Freeze", { reason: "Outage" });
  await page.getByText("After the unfreeze and the rest of its wait").waitFor();
  await page.getByRole("link", { name: /^Reviews/ }).click();
  await page.getByRole("table", { name: "Open requests" }).getByText("Frozen").waitFor();
});

test("freeze: every time on a screen is in the browser's zone", async (t) => {
  const hoist = await start(t, [flag("chat", dark), flag("cart", dark)]);
  await hoist.call("TemplateService/Put", { key: "slow", plan: JSON.stringify({ steps, analysis: "none" }), default: true });
  const id = await planLaunch(hoist, {}, new Date(Date.now() + 3_600_000).toISOString(), "Launch");
  await hoist.call("RolloutService/Freeze", { reason: "Sale", for: "48h" });
  const page = await open(t, hoist, "at=flags");
  for (const [address, ready] of [
    ["start=cart", "No rollout starts during a freeze"],
    [`review=${id}`, "Sale"],
    ["flag=chat", "Waits for the unfreeze"],
    ["at=activity", /until: none/],
  ]) {
    await page.goto(`${hoist.url}/ui/?env=dev&${address}`);
    await page.getByText(ready).first().waitFor();
    await eventually("the previews", async () => (await page.locator('[aria-busy="true"]').count()) === 0);
    assert.doesNotMatch(await page.locator("main").innerText(), /\d UTC|\dT\d\d:\d\d/, address);
  }
});

test("rollout: can be lowered from its menu", async (t) => {
  const hoist = await start(t, [flag("chat", dark)]);
  const page = await open(t, hoist, `rollout=${await startRollout(hoist)}`);
  await chooseAction(page, "Lower the percentage");
  await pasteInto(page.getByLabel("Percentage that keeps it"), "2");
  await button(page.getByRole("dialog"), "Lower").click();
  await page.getByRole("dialog").waitFor({ state: "detached" });
  const { weights } = (await hoist.call("FlagService/Get", { key: "chat" })).state.flag.default.split;
  assert.equal(weights.find((w) => w.variant === "on").weight, 2000);
});

test("rollout: offers no retry once a later one has completed", async (t) => {
  const hoist = await start(t, [flag("chat", dark)]);
  const first = await startRollout(hoist);
  await hoist.call("RolloutService/Move", { id: first, move: "abort" });
  const page = await open(t, hoist, `rollout=${first}`);
  await button(page, "Retry").waitFor();
  await hoist.call("RolloutService/Move", { id: await startRollout(hoist, "again"), move: "promote-full", reason: "Fixed" });
  await page.getByRole("link", { name: "A later rollout has taken its place." }).waitFor();
  assert.equal(await button(page, "Retry").count(), 0);
});

test("guard: links to the templates if the environment has none", async (t) => {
  const page = await open(t, await start(t, [flag("chat", dark)]), "flag=chat");
  await button(page, "Serve on by default").click();
  await page.getByText("Show changes").click();
  await page.getByLabel("Guard", { exact: true }).selectOption("15m");
  await page.getByRole("link", { name: "Show the templates" }).waitFor();
});
