// The screens that are built around the diff view: reviews, promotions, and Activity.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { browser, startDevServer, visit } from "./harness.mjs";
import { waitForPolls, typeInto } from "./typing.mjs";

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
const rulesForCountries = (...values) => ({
  rules: [{ id: "countries", if: [{ attribute: "country", operator: "in", values }], then: { variant: "on" } }],
});
const forTesters = { rules: [{ id: "testers", if: [{ operator: "segment", values: ["testers"] }], then: { variant: "on" } }] };
const phone = { viewport: { width: 375, height: 720 }, hasTouch: true, timezoneId: "Asia/Tokyo" };
let hoist, editor;

before(async () => {
  hoist = await startDevServer({
    flags: [
      { ...boolean, key: "delivery", ...rulesForCountries("DE") },
      { ...boolean, key: "search", ...forTesters },
    ],
    segments: [{ key: "testers", include: ["ann"] }],
  });
  editor = await createToken("ann", "editor");
});

after(() => hoist?.stop());

const createToken = async (owner, role, more) => (await hoist.call("TokenService/Create", { kind: "adm", role, owner, ...more })).secret;
const open = async (t, address, token = hoist.admin, options = {}) => (await visit(t, browser, hoist.url, token, address, options)).page;
const navigateTo = (page, address) =>
  page.evaluate(`history.pushState(null, "", "${address}"); dispatchEvent(new PopStateEvent("popstate"))`);
const button = (scope, name) => scope.getByRole("button", { name, exact: true });
const putFlag = (environment, key, fields, write, token) =>
  hoist.call("FlagService/Put", { environment, flag: { ...boolean, key, ...fields }, write }, token);
const storedFlagState = async (environment, key) => (await hoist.call("FlagService/Get", { environment, key })).state;
const setPolicy = (environment, policy) => hoist.call("EnvironmentService/SetPolicy", { environment, policy, fields: Object.keys(policy) });
const lastAuditEvent = async () => (await hoist.call("AuditService/List", { newest: true, limit: 1 })).rows[0];

/** advanceClock writes tokens until the time of the audit log has advanced, and returns that time. */
async function advanceClock() {
  const { at } = await lastAuditEvent();
  for (;;) {
    await createToken("vera", "viewer");
    const event = await lastAuditEvent();
    if (event.at !== at) {
      return event.at;
    }
  }
}

/** assertMarked checks which words of a diff are marked as removed and as added. */
async function assertMarked(scope, removed, added) {
  await scope.locator("ins, del").first().waitFor();
  assert.deepEqual([await scope.locator("del").allInnerTexts(), await scope.locator("ins").allInnerTexts()], [removed, added]);
}

test("review: an approver is notified, and approves and applies on a phone", async (t) => {
  const page = await open(t, "?env=dev&at=reviews", await createToken("bob", "approver"), phone);
  await page.getByText("No open reviews").waitFor();
  const { changeId: id } = (await putFlag("production", "gifts", rulesForCountries("DE"), { changeTitle: "Gift cards" }, editor)).receipt;
  await page.getByRole("status").getByText("ann requests approval in production: Gift cards").waitFor();
  await button(page, "Hide").tap();
  await page.getByRole("link", { name: "Gift cards" }).tap();
  await page.getByText("If country is DE").waitFor();
  assert.match(page.url(), /env=production/);

  await t.test("an edit by the author must be read first", async () => {
    await putFlag("production", "gifts", rulesForCountries("FR"), { changeId: id }, editor);
    await page.getByText("The diff has changed since you opened this screen").waitFor();
    assert.equal(await page.getByRole("button", { name: /^Approve/ }).count(), 0);
    await button(page, "I have read the new diff").tap();
  });

  await t.test("a lapsed approval is not counted", async () => {
    const { secret, token } = await hoist.call("TokenService/Create", { kind: "adm", role: "approver", owner: "cid" });
    await hoist.approve(id, secret);
    await page.getByText("1 of 1 approved").waitFor();
    await hoist.call("TokenService/Revoke", { id: token.id });
    await page.getByText("This approval no longer counts").waitFor();
    await page.getByText("0 of 1 approved").waitFor();
  });

  await assertAccessible(page);
  await button(page, "Approve and apply").tap();
  await page.locator(".badge", { hasText: /^Applied$/ }).waitFor();
  assert.deepEqual((await storedFlagState("production", "gifts")).flag.rules[0].if[0].values, ["FR"]);
});

test("review: the author cannot approve, requests a reviewer, and schedules the approved request", async (t) => {
  const { changeId: id } = (await putFlag("production", "later", {}, { changeTitle: "Later" })).receipt;
  const page = await open(t, `?env=dev&review=${id}`, hoist.admin, { timezoneId: "Asia/Tokyo" });
  await page.getByText("You cannot approve or reject your own request").waitFor();
  assert.equal(await page.getByRole("button", { name: /^(Approve|Reject)/ }).count(), 0);
  await page.waitForURL(/env=production/);
  const bob = await createToken("bob", "approver");
  const inbox = await open(t, "?env=dev&at=reviews", bob);
  await button(page, "Choose reviewers").click();
  await typeInto(page.getByRole("textbox", { name: "Reviewers" }), "Bob\nqa");
  await button(page, "Request review").click();
  await inbox.getByRole("status").getByText("Your review is requested in production: Later").waitFor();
  await inbox.getByRole("row", { name: /Later Requested from you/ }).waitFor();
  assert.deepEqual((await hoist.call("ChangeService/Get", { id })).change.reviewers, ["Bob", "qa"]);
  await hoist.call("ChangeService/Move", { id, move: "approve" }, bob);
  await button(page, "Schedule").click();
  await typeInto(page.getByLabel("Apply at"), "2040-01-01T18:00");
  await button(page.getByRole("dialog"), "Schedule").click();
  await page.locator(".start-time", { hasText: /^Scheduled for/ }).waitFor();
  assert.equal(
    await page.getByRole("region", { name: "Changes" }).getByText("1 January 2040, 18:00 +09:00").filter({ visible: true }).count(),
    1,
  );
  assert.equal((await hoist.call("ChangeService/Get", { id })).change.scheduledAt, "2040-01-01T09:00:00Z");
});

test("promotions: one source feeds two regions", async (t) => {
  for (const key of ["eu", "us"]) {
    await hoist.call("EnvironmentService/Create", { key });
    await setPolicy(key, { allowFrom: ["dev"], requiredApprovals: key === "eu" ? 0 : 1 });
  }
  const page = await open(t, "?env=dev&at=reviews", editor);

  await t.test("a failed comparison is not shown as up to date", async () => {
    await page.route("**/hoist.v1.PromotionService/Compare", (route) => route.abort());
    await navigateTo(page, "?env=eu&at=pipeline");
    await page.getByText("Could not load the comparison").waitFor();
    assert.equal(
      await page
        .getByRole("main")
        .getByText(/up to date/)
        .count(),
      0,
    );
    await page.unroute("**/hoist.v1.PromotionService/Compare");
    await button(page, "Retry").click();
  });

  await page.getByLabel("Select all 2").check();
  await page.getByRole("checkbox", { name: "us", exact: true }).check();
  await typeInto(page.getByLabel("Reason for the change"), "Both");
  await button(page, "Promote").click();
  await page.getByRole("dialog").getByRole("region", { name: "us" }).getByRole("article", { name: "segment testers" }).waitFor();
  await button(page.getByRole("dialog"), "Promote").click();
  await page.getByText("eu is up to date with dev").waitFor();
  await page.getByRole("status").getByText("It can be applied to us after approval").waitFor();
  assert.deepEqual(
    (await hoist.call("PromotionService/List", {})).promotions.map((p) => `${p.targetEnvironment} ${p.status} ${p.notes}`),
    ["us VALIDATED Both", "eu COMPLETED Both"],
  );

  await t.test("a flag is listed if only its segment differs", async () => {
    await hoist.call("SegmentService/EditMembers", { environment: "dev", key: "testers", add: ["bob"] });
    await button(page, "search").click();
    await assertMarked(page, [], ["bob"]);
    await assertAccessible(page);
    await page.getByLabel("Promote search").check();
    await page.getByText("It gets what dev has changed since its last promotion").waitFor();
    await button(page, "Promote").click();
    await page.getByText("eu is up to date with dev").waitFor();
    assert.deepEqual((await hoist.call("SegmentService/Get", { environment: "eu", key: "testers" })).state.segment.include, ["ann", "bob"]);
  });

  await t.test("a revert shows and confirms the later edits that it overwrites", async () => {
    await hoist.call("SegmentService/EditMembers", { environment: "eu", key: "testers", add: ["cid"] });
    await page.getByRole("link", { name: "Promote search from dev" }).click();
    await button(page, "Revert").click();
    await assertMarked(page.getByRole("dialog"), ["bob", "cid"], []);
    await page.getByRole("dialog").locator(".effect", { hasText: "search" }).waitFor();
    await page.getByLabel("Overwrite the edits").check();
    await button(page.getByRole("dialog"), "Revert").click();
    await page.locator(".badge", { hasText: "Reverted" }).waitFor();
    assert.deepEqual((await hoist.call("SegmentService/Get", { environment: "eu", key: "testers" })).state.segment.include, ["ann"]);
  });

  await t.test("any two environments can be compared", async () => {
    await navigateTo(page, "?env=eu&at=pipeline");
    await page.getByLabel("Target").selectOption("production");
    await page.getByText("The policy of production does not allow promotions from dev").waitFor();
    await button(page, "delivery").waitFor();
  });
});

test("history: shows the diff of a segment version, and restores it", async (t) => {
  for (const include of [["ann"], ["bob"]]) {
    await hoist.call("SegmentService/Put", { environment: "dev", segment: { key: "vip", include } });
  }
  const page = await open(t, "?env=dev&segment=vip");
  await button(page, "bob added; ann removed").press("Enter");
  await assertMarked(page, ["ann"], ["bob"]);
  await button(page, "Restore").press("Enter");
  await assertMarked(page.getByRole("dialog"), ["bob"], ["ann"]);
  await page.keyboard.press("Enter");
  await button(page, "ann added; bob removed").waitFor();
  assert.deepEqual((await hoist.call("SegmentService/Get", { environment: "dev", key: "vip" })).state.segment.include, ["ann"]);
});

test("audit log: filters, shows a diff, and exports what matches", async (t) => {
  await putFlag("dev", "audited", rulesForCountries("DE"));
  await putFlag("dev", "audited", rulesForCountries("DE", "PL"), { comment: "=HYPERLINK(1)" });
  await hoist.call("FlagService/Kill", { environment: "dev", key: "audited" });
  const page = await open(t, "?env=dev&at=activity&view=events&of=audited", hoist.admin, { timezoneId: "Asia/Tokyo" });
  await button(page, "Killed").waitFor();
  await page.getByLabel("Action", { exact: true }).selectOption("flag.put");
  await button(page, "Killed").waitFor({ state: "detached" });
  await button(page, "Created").waitFor();
  await button(page, "Changed").click();
  await assertMarked(page, ["is"], ["is one of", "PL"]);
  await assertAccessible(page);
  const [download] = await Promise.all([page.waitForEvent("download"), button(page, "Export CSV").click()]);
  const file = readFileSync(await download.path(), "utf8");
  const lines = file.trim().split("\r\n");
  assert.equal(lines.length, 3);
  assert.match(lines[2], /flag.put,flag\/audited,audited,.*PL.*,admin,,,'=HYPERLINK\(1\),/);
  await typeInto(page.getByLabel("Until"), "2020-01-01T09:00");
  await page.getByText("No audit events match").waitFor();
  assert.equal(new URL(page.url()).searchParams.get("until"), "2020-01-01T00:00:00Z");
});

test("Activity: finds the cause, kills and reverts on a phone", async (t) => {
  // The range starts at a millisecond in which no flag was written.
  const since = await advanceClock();
  await advanceClock();
  await putFlag("dev", "delivery", rulesForCountries("FR"), { comment: "typo" }, editor);
  await hoist.call("SegmentService/EditMembers", { environment: "dev", key: "testers", remove: ["ann"] });
  const page = await open(t, `?env=dev&at=activity&since=${since}`, hoist.admin, phone);
  const dialog = page.getByRole("dialog");
  await page.getByText("1 flag and 1 segment changed.").waitFor();
  await page.getByText(/\+09:00. Times are in Asia\/Tokyo/).waitFor();
  await button(page.getByRole("article", { name: "flag delivery" }), "1 event and diff").tap();
  await assertMarked(page.getByRole("article", { name: "flag delivery" }), ["DE"], ["FR"]);
  await assertAccessible(page);

  await t.test("for one user", async () => {
    await page.getByRole("link", { name: "One user" }).tap();
    await typeInto(page.getByLabel("Targeting key"), "ann");
    await page.keyboard.press("Enter");
    await page.getByText("1 flag changed for this user.").waitFor();
    await page
      .getByRole("article", { name: "flag search" })
      .getByText(/on\s+→ off/)
      .waitFor();
    await typeInto(page.getByLabel("Other attributes"), '{"country":"DE"}');
    await page.keyboard.press("Enter");
    await page.getByText("2 flags changed for this user.").waitFor();
    await button(page, "Revert testers").tap();
    await assertMarked(dialog, [], ["ann"]);
    await button(dialog, "Restore").tap();
    await page.getByText("Changed back").waitFor();
    assert.equal(await hoist.evaluateVariant("search", { targetingKey: "ann" }), "on");
    await hoist.call("FlagService/Kill", { environment: "dev", key: "delivery" });
    await button(page, "Unkill delivery").waitFor();
  });

  await t.test("a revert of the environment applies only the diff that was shown", async () => {
    await button(page, "Revert environment").tap();
    await assertMarked(dialog, ["FR"], ["DE"]);
    await dialog.locator(".effect", { hasText: "DE" }).waitFor();
    await assertAccessible(page);
    await putFlag("dev", "delivery", rulesForCountries("IT"));
    await button(dialog, "Revert").tap();
    await dialog.getByText("Nothing was done, because dev has changed.").waitFor();
    await assertMarked(dialog, ["IT"], ["DE"]);
    await button(dialog, "Cancel").tap();
    await setPolicy("dev", { protected: true, requiredApprovals: 0 });
    await waitForPolls(page);
    await button(page, "Revert environment").tap();
    await assertMarked(dialog, ["IT"], ["DE"]);
    await button(dialog, "Propose").tap();
    await button(page, "Apply").tap();
    await page.locator(".badge", { hasText: /^Applied$/ }).waitFor();
    const { flag, killed } = await storedFlagState("dev", "delivery");
    assert.deepEqual([flag.rules[0].if[0].values, killed], [["DE"], true]);
  });

  await t.test("a range before the retained history is marked", async () => {
    await navigateTo(page, "?env=dev&at=activity");
    await page.waitForURL(/since=/);
    assert.equal(await page.getByLabel("Since", { exact: true }).isVisible(), false);
    await page.getByLabel("Range").selectOption("From a date");
    await typeInto(page.getByLabel("Since", { exact: true }), "2020-01-01T13:30");
    await page.getByText(/The history of dev begins on .* To revert it, choose a later time/).waitFor();
    assert.equal(new URL(page.url()).searchParams.get("since"), "2020-01-01T04:30:00Z");
    assert.equal(await button(page, "Revert environment").count(), 0);
    assert.equal(await page.getByText("does not reach back").count(), 0);
    // The response of a server that has dropped its oldest events.
    await page.route("**/hoist.v1.AuditService/List", (r) =>
      r.request().postDataJSON().limit === 1 ? r.fulfill({ json: { rows: [{ seq: "900" }] } }) : r.fallback(),
    );
    await page.reload();
    await page.getByText("The retained history does not reach back to 1 January 2020, 13:30 +09:00").waitFor();
  });

  await t.test("a token for one environment sees the changed definitions", async (t) => {
    await setPolicy("dev", { protected: false });
    await putFlag("dev", "search", {});
    const limited = await open(t, `?env=dev&at=activity&since=${since}`, await createToken("olga", "operator", { environments: ["dev"] }));
    await limited.getByText("Your token cannot read the audit log").waitFor();
    await limited.getByRole("article", { name: "flag search" }).getByRole("button", { name: "diff" }).click();
    await limited.getByRole("article", { name: "flag search" }).getByRole("group", { name: "Rule 1" }).getByText("testers").waitFor();
    await button(limited, "Unkill delivery").waitFor();
  });
});
