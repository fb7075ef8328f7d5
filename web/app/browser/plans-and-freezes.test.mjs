// Plans in other time zones and during freezes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { browser, eventually, startDevServer, visit } from "./harness.mjs";
import { typeInto } from "./typing.mjs";

const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const flag = (key) => ({ key, type: "boolean", enabled: true, variants, off: "off", default: { variant: "off" } });
const button = (scope, name) => scope.getByRole("button", { name, exact: true });
const steps = [{ setWeight: 5 }, { hold: "1h" }];
const plan = JSON.stringify({ name: "chat", flag: "chat", target: { variant: "on" }, steps, analysis: "none" });

async function start(t) {
  const hoist = await startDevServer({ flags: [flag("chat"), flag("search")] });
  t.after(hoist.stop);
  const open = async (address, timezoneId = "Europe/Berlin") =>
    (await visit(t, browser, hoist.url, hoist.admin, `?env=dev&${address}`, { timezoneId })).page;
  return { hoist, open };
}

test("start form: plans a rollout in another zone for a time after a freeze, and Rollouts lists it", async (t) => {
  const { hoist, open } = await start(t);
  await hoist.call("RolloutService/Freeze", { reason: "Sale", for: "1h" });
  const page = await open("start=chat");
  await page.getByText("No rollout starts during a freeze. Select “Later”.").waitFor();
  await page.getByRole("radio", { name: "Later" }).check();
  await page.getByLabel("Time zone").selectOption("America/New_York");
  await typeInto(page.getByLabel("Start time"), "2040-07-02T09:00");
  await page
    .getByText(/2 July 2040, 15:00/)
    .first()
    .waitFor();
  await assertAccessible(page);
  await button(page, "Schedule").click();
  await page.getByText("The rollout is scheduled for").waitFor();
  assert.equal((await hoist.call("ChangeService/List", { open: true })).changes[0].scheduledAt, "2040-07-02T13:00:00Z");
  await page.getByRole("link", { name: "Rollouts" }).click();
  await page.getByRole("region", { name: "Scheduled" }).getByText("Will run").waitFor();
});

test("start form: plans a rollout during a freeze without an end", async (t) => {
  const { hoist, open } = await start(t);
  await hoist.call("RolloutService/Freeze", { reason: "Incident" });
  const page = await open("start=chat");
  await page.getByRole("radio", { name: "Later" }).check();
  await typeInto(page.getByLabel("Start time"), "2040-07-02T09:00");
  await page
    .getByText(/if the freeze has ended/)
    .first()
    .waitFor();
  await button(page, "Schedule").click();
  await page.getByText("The rollout is scheduled for").waitFor();
  assert.equal(await hoist.evaluateVariant("chat"), "off");
});

test("start form: a scheduled rollout does not compete with its own edit", async (t) => {
  const { hoist, open } = await start(t);
  await hoist.call("RolloutService/Start", { plan, write: { startAt: "2040-07-02T13:00:00Z" } });
  const page = await open("flag=chat");
  await button(page.getByRole("region", { name: "Timeline" }), "Edit").click();
  await page
    .locator('.start-form .previewed[aria-busy="false"]')
    .getByText(/2 July 2040/)
    .first()
    .waitFor();
  assert.doesNotMatch(await page.locator("main").innerText(), /will not run|will fail/);
});

test("timeline: edits a repetition in the zone in which it was planned", async (t) => {
  const { hoist, open } = await start(t);
  const times = { start: "2040-07-02T07:00:00Z", cron: "0 9 * * 1-5", timezone: "Europe/Berlin" };
  await hoist.call("ScheduleService/Create", { schedule: { flag: "chat", action: "SET_VALUE", targetValue: "on", ...times } });
  const page = await open("flag=chat", "America/New_York");
  await button(page.getByRole("region", { name: "Timeline" }), "Edit").click();
  assert.equal(await page.getByLabel("Time zone").inputValue(), "Europe/Berlin");
  await typeInto(page.getByLabel("Time of day").first(), "10:00");
  await page.locator(".draft-bar .btns button").last().click();
  const isEdited = ({ cron, timezone, start }) =>
    cron === "0 10 * * 1-5" && timezone === "Europe/Berlin" && start === "2040-07-02T08:00:00Z";
  await eventually("the edit", async () => (await hoist.call("ScheduleService/List", {})).schedules.some(isEdited));
});

test("freeze: Upcoming shows what waits, and Unfreeze lists what it releases", async (t) => {
  const { hoist, open } = await start(t);
  const due = new Date(Date.now() + 5000).toISOString();
  await hoist.call("ScheduleService/Create", { schedule: { flag: "search", action: "SET_VALUE", targetValue: "on", start: due } });
  await hoist.call("RolloutService/Start", { plan, write: { startAt: due, scheduledTitle: "Launch chat" } });
  await hoist.call("RolloutService/Freeze", { reason: "Incident" });
  await eventually("the due time", () => Date.now() > Date.parse(due));
  const page = await open("at=activity");
  const upcoming = page.getByRole("complementary", { name: "Upcoming" });
  await upcoming.getByText("Waits for the unfreeze").nth(1).waitFor();
  assert.doesNotMatch(await upcoming.innerText(), /in 0\ss/);
  await button(page, "Unfreeze dev").click();
  const released = page.getByRole("dialog").getByRole("list", { name: "Planned changes" });
  await released.getByText("search: The default serves on").waitFor();
  await released.getByText("Launch chat").waitFor();
  await button(page.getByRole("dialog"), "Unfreeze").click();
  await eventually("the release", async () => (await hoist.evaluateVariant("search")) === "on");
});

test("unkill: names a raise during the kill, and confirms it", async (t) => {
  const { hoist, open } = await start(t);
  await hoist.call("FlagService/Kill", { key: "chat", reason: "Incident" });
  await hoist.call("FlagService/Put", { flag: { ...flag("chat"), default: { variant: "on" } } });
  const page = await open("flag=chat");
  await button(page, "Unkill").click();
  const dialog = page.getByRole("dialog");
  await dialog.getByText("was raised after it was killed").waitFor();
  await button(dialog, "Release to everyone").click();
  await eventually("the release", async () => (await hoist.evaluateVariant("chat", { targetingKey: "ann" })) === "on");
});
