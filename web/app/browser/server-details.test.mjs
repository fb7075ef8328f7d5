// Screens that decide on the codes, objects and records of the server's warnings, blockers, errors and changed items.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { browser, eventually, startDevServer, visit } from "./harness.mjs";

const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const booleanFlag = (key, more) => ({ key, type: "boolean", enabled: true, variants, off: "off", default: { variant: "off" }, ...more });
const rolloutPlan = (flag, more) =>
  JSON.stringify({ name: flag, flag, target: { variant: "on" }, steps: [{ setWeight: 40 }, { hold: "1h" }], analysis: "none", ...more });

let hoist;

const open = async (t, address) => (await visit(t, browser, hoist.url, hoist.admin, `?${address}`)).page;
const button = (scope, name) => scope.getByRole("button", { name, exact: true });
const putFlag = (environment, key, more, write) => hoist.call("FlagService/Put", { environment, flag: booleanFlag(key, more), write });
const propose = async (procedure, request) =>
  (await hoist.call(procedure, { ...request, write: { changeTitle: "Proposal" } })).receipt.changeId;
const setPromotionSource = (environment, source) =>
  hoist.call("EnvironmentService/SetPolicy", { environment, policy: { allowFrom: [source] }, fields: ["allowFrom"] });

before(async () => {
  hoist = await startDevServer({ flags: ["planned", "killed", "replaced", "blocked"].map((key) => booleanFlag(key)) });
});

after(() => hoist?.stop());

test("review: rewords the lines of a rollout plan", async (t) => {
  const metric = {
    name: "errors",
    interval: "1m",
    failureCondition: "result[0] > 0.5",
    prometheus: { address: hoist.url, query: "{{args.cohort}}" },
  };
  const plan = rolloutPlan("planned", {
    analysis: { background: { metrics: [metric, { ...metric, name: "trial" }] }, dryRun: ["trial"] },
    onFailure: "pause",
  });
  const page = await open(t, `env=dev&review=${await propose("RolloutService/Start", { plan })}`);
  const item = page.getByRole("article", { name: /^rollout/ });
  await item.getByText("Moves the default of planned to on.").waitFor();
  await item.getByText(/^Report only, the result is ignored: Metric trial must stay below/).waitFor();
  await item.getByText(/^A failed metric pauses it/).waitFor();
  assert.equal(
    await item
      .getByRole("listitem")
      .filter({ hasText: /setWeight|, complete$/ })
      .count(),
    0,
    "the ladder replaces the line of steps",
  );
});

test("propose again: keeps an unkill and the replacement of a live rollout", async (t) => {
  await hoist.call("FlagService/Kill", { key: "killed" });
  await hoist.call("RolloutService/Start", { plan: rolloutPlan("replaced") });
  const id = await propose("FlagService/Unkill", { key: "killed" });
  await hoist.call("RolloutService/Start", {
    plan: rolloutPlan("replaced", { name: "successor" }),
    supersede: true,
    write: { changeId: id },
  });
  await hoist.call("ChangeService/Move", { id, move: "cancel" });
  const page = await open(t, `env=dev&review=${id}`);
  await button(page, "Propose again").click();
  await button(page, "Propose").click();
  await page.getByText("Change request opened").waitFor();
  const linesOf = async (id) => (await hoist.call("ChangeService/Get", { id })).change.items.map((item) => item.lines[0]);
  assert.deepEqual(await linesOf(new URL(page.url()).searchParams.get("review")), await linesOf(id));
});

test("review: links to the flag that blocks a request", async (t) => {
  const id = await propose("FlagService/Put", { flag: booleanFlag("blocked", { description: "Mine" }) });
  await putFlag("dev", "added", {}, { changeId: id });
  await putFlag("dev", "blocked", { description: "Theirs" });
  const page = await open(t, `env=dev&review=${id}`);
  await page.getByRole("link", { name: "Open blocked" }).waitFor();
});

test("Activity: reports the creation of an environment within the range", async (t) => {
  await hoist.call("EnvironmentService/Create", { key: "recent" });
  const page = await open(t, "env=recent&at=activity&since=2020-01-01T00:00:00Z");
  await page.getByText(/^recent was created on .* To revert it, choose a later time/).waitFor();
});

test("revert: names a blocking rollout once, and gives each flag of the effect a row", async (t) => {
  const environment = "reverted";
  const keys = Array.from({ length: 12 }, (_, i) => `flag-${i}`);
  await hoist.call("EnvironmentService/Create", { key: environment });
  for (const key of keys) {
    await putFlag(environment, key);
  }
  const lastEventTime = async () => (await hoist.call("AuditService/List", { newest: true, limit: 1 })).rows[0].at;
  const since = await lastEventTime();
  await eventually("an event after the start of the range", async () => {
    await hoist.call("TokenService/Create", { kind: "adm", role: "viewer", owner: "vera" });
    return (await lastEventTime()) !== since;
  });
  for (const key of keys) {
    await putFlag(environment, key, { default: { variant: "on" } });
  }
  await putFlag(environment, "rolling");
  await hoist.call("RolloutService/Start", { environment, plan: rolloutPlan("rolling") });
  const page = await open(t, `env=${environment}&at=activity&since=${since}`);
  await button(page, "Revert environment").click();
  const dialog = page.getByRole("dialog");
  await dialog.locator(".effect").waitFor();
  assert.deepEqual(await dialog.locator(".effect th").allTextContents(), ["Flag", "Who", "Before", "After"]);
  assert.deepEqual(await dialog.locator(".effect td:first-child").allInnerTexts(), keys.toSorted());
  const notes = await dialog.locator(".note", { hasText: "rolling" }).allInnerTexts();
  assert.equal(notes.length, 1, notes.join("\n"));
  assert.match(notes[0], /^Flag rolling is not reverted/);
});

test("settings: rewords why a promotion source cannot be deleted", async (t) => {
  await hoist.call("EnvironmentService/Create", { key: "source" });
  await hoist.call("EnvironmentService/Create", { key: "target" });
  await setPromotionSource("target", "source");
  const page = await open(t, "env=dev&at=settings&environment=source");
  await button(page, "Delete").click();
  await page.getByText(/^Environment \S*source\S*: .*choose other promotion sources in their policies/).waitFor();
});

test("settings: reports no upgrade when it is complete", async (t) => {
  const page = await open(t, "env=dev&at=settings");
  await page.getByRole("link", { name: "Servers", exact: true }).click();
  await page.getByRole("region", { name: "List of servers" }).waitFor();
  assert.equal(await page.getByText("An upgrade is in progress").count(), 0);
});
