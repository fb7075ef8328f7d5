// The inbox and the review: whatever waits for a user is listed and counted, and can be finished from there.
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { after, before, test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { browser, chooseAction, eventually, listen, startDevServer, visit } from "./harness.mjs";
import { pasteInto, typeInto, waitForPolls } from "./typing.mjs";

const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const flag = (key, more) => ({ key, type: "boolean", enabled: true, variants, off: "off", default: { variant: "off" }, ...more });
const forCustomers = { rules: [{ id: "big", if: [{ operator: "segment", values: ["big"] }], then: { variant: "on" } }] };
const phone = { viewport: { width: 375, height: 667 } };
const startAt = "2040-01-05T09:00:00Z";
let hoist, ann, bob;

const createToken = async (owner, role) => (await hoist.call("TokenService/Create", { kind: "adm", role, owner })).secret;
const setPolicy = (environment, policy) => hoist.call("EnvironmentService/SetPolicy", { environment, policy, fields: Object.keys(policy) });
const open = async (t, token, address, options) => (await visit(t, browser, hoist.url, token, `?${address}`, options)).page;
const button = (scope, name) => scope.getByRole("button", { name, exact: true });
const badge = (page, text) => page.locator(".badge", { hasText: text });
const inbox = (page) => page.getByRole("table", { name: "Waiting for you" });
const inboxCount = (page) => page.locator("nav.nav .count.mine").first();
const move = (id, action, token = bob, more = {}) => hoist.call("ChangeService/Move", { id, move: action, ...more }, token);
const storedChange = async (id) => (await hoist.call("ChangeService/Get", { id })).change;
const shownReview = (page) => new URL(page.url()).searchParams.get("review");
const propose = async (procedure, request, changeTitle) =>
  (await hoist.call(procedure, { environment: "production", ...request, write: { changeTitle, ...request.write } }, ann)).receipt.changeId;

before(async () => {
  hoist = await startDevServer({
    flags: [flag("checkout", forCustomers), flag("search"), flag("paused"), flag("watched")],
    segments: [{ key: "big", include: ["tester"] }],
  });
  [ann, bob] = [await createToken("ann", "editor"), await createToken("bob", "approver")];
  await setPolicy("staging", { requiredApprovals: 1 });
});

after(() => hoist?.stop());

test("inbox: a new segment is returned, edited and applied", async (t) => {
  const id = await propose("SegmentService/Put", { segment: { key: "vip", name: "VIP", include: ["a"] } }, "New segment vip");
  const approver = await open(t, bob, `env=production&review=${id}`, phone);
  await button(approver, "Approve and apply").waitFor();
  assert.deepEqual(await approver.locator(".action-bar .btn").allInnerTexts(), ["Approve and apply", "Request changes", ""]);
  for (const part of [approver.locator("p.effect"), button(approver, "Approve and apply")]) {
    const { y, height } = await part.boundingBox();
    assert.ok(y + height < phone.viewport.height, "visible without scrolling");
  }
  const other = await propose("FlagService/Put", { flag: flag("other") }, "Other");
  await inboxCount(approver).getByText("2").waitFor();
  assert.equal(await approver.getByText("requests approval").count(), 0, "no notification covers the review");
  await move(other, "cancel", ann);
  await button(approver, "More actions").click();
  await assertAccessible(approver);
  await typeInto(approver.getByLabel("Add a comment"), "Add b");
  const { y, height } = await button(approver, "Request changes").boundingBox();
  assert.ok(y + height < phone.viewport.height, "visible while the comment has the focus");
  await button(approver, "Request changes").click();
  await typeInto(approver.getByLabel("Comment for ann"), "Add b");
  await button(approver.getByRole("dialog"), "Request changes").click();

  const author = await open(t, ann, "env=dev&at=reviews");
  await inboxCount(author).getByText("1").waitFor();
  await inbox(author).getByRole("link", { name: "New segment vip" }).click();
  await author.getByText("Returned to you: “Add b”").waitFor();
  await button(author, "Edit").click();
  await typeInto(author.getByRole("textbox", { name: "Included keys" }), "a\nb");
  await assertAccessible(author);
  await button(author, "Propose").click();
  await inboxCount(author).waitFor({ state: "detached" });

  await button(approver, "I have read the new diff").click();
  await button(approver, "Approve and apply").click();
  await badge(approver, /^Applied$/).waitFor();
  assert.equal(await approver.locator("aside").getByText("Add b").count(), 0, "the old objection is gone");
  const { name, include } = (await hoist.call("SegmentService/Get", { environment: "production", key: "vip" })).state.segment;
  assert.deepEqual([name, include], ["VIP", ["a", "b"]]);
});

test("review: an edit of a scheduled request keeps its time", async (t) => {
  const page = await open(t, ann, "env=production&at=reviews", { timezoneId: "UTC" });
  for (const [key, write] of [
    ["proposed", { startAt }],
    ["scheduled", {}],
  ]) {
    const id = await propose("FlagService/Put", { flag: flag(key), write }, `Launch ${key}`);
    await hoist.approve(id, bob);
    await move(id, "schedule", bob, { scheduledAt: startAt });
    await page.goto(`${hoist.url}/ui/?env=production&review=${id}`);
    await page.getByRole("region", { name: "Changes" }).filter({ hasText: "Scheduled for" }).getByText("2040, 09:00").first().waitFor();
    await button(page, "Edit").click();
    await pasteInto(page.getByLabel("Definition"), JSON.stringify(flag(key, { description: "Edited" })));
    await button(page, "Propose").click();
    await page
      .getByRole("region", { name: "Changes" })
      .filter({ hasText: "once it is approved" })
      .getByText("2040, 09:00")
      .first()
      .waitFor();
    const { change } = await hoist.approve(id, bob);
    assert.deepEqual([change.status, change.scheduledAt], ["SCHEDULED", startAt]);
    assert.match(atob((await storedChange(id)).items[0].after), /Edited/);
    await badge(page, "Scheduled").waitFor();
    await chooseAction(page, "Cancel request");
    await page.getByRole("dialog").locator(".effect").waitFor();
    await button(page.getByRole("dialog"), "Cancel request").click();
    await badge(page, "Cancelled").waitFor();
  }
});

test("review: the draft of a flag and the form of a rollout keep the start time", async (t) => {
  await setPolicy("dev", { requiredApprovals: 1 });
  t.after(() => setPolicy("dev", { requiredApprovals: 0 }));
  const plan = { name: "search", flag: "search", target: { variant: "on" }, steps: [{ setWeight: 5 }, { hold: "1h" }], analysis: "none" };
  const page = await open(t, ann, "env=dev&at=reviews");
  for (const [procedure, request] of [
    ["FlagService/Put", { flag: flag("search", { default: { variant: "on" } }) }],
    ["RolloutService/Start", { plan: JSON.stringify(plan) }],
  ]) {
    const id = await propose(procedure, { ...request, environment: "dev", write: { startAt } }, "Launch");
    await hoist.approve(id, bob);
    await page.goto(`${hoist.url}/ui/?env=dev&review=${id}`);
    await button(page, "Edit").click();
    await page.getByRole("button", { name: /^Propose/ }).click();
    await page.getByText("ann edited it").waitFor();
    const { change } = await hoist.approve(id, bob);
    assert.deepEqual([change.status, change.scheduledAt], ["SCHEDULED", startAt]);
    await move(id, "cancel");
  }
});

test("promotion: keeps the target's members, is edited, and is reverted through a request", async (t) => {
  const segment = { key: "big", include: ["acme"] };
  await hoist.call("SegmentService/Put", { environment: "staging", segment });
  const storedMembers = async () => (await hoist.call("SegmentService/Get", { environment: "staging", key: "big" })).state.segment.include;
  const author = await open(t, ann, "env=staging&at=pipeline");
  await author.getByLabel("Promote checkout").check();
  await author.getByText("In staging, big includes acme (by targetingKey).").waitFor();
  await author.getByText("In dev, it includes tester (by targetingKey).").waitFor();
  await author.getByLabel("Replace big").check();
  await author.locator(".effect", { hasText: /Changes the members of segment big, which loses 1 included key/ }).waitFor();
  await assertAccessible(author);
  await button(author, "Propose").click();
  await author.getByRole("link", { name: "Promote checkout from dev" }).click();
  await author.locator(".effect", { hasText: /Changes the members/ }).waitFor();
  assert.equal(
    await author
      .locator(".note")
      .getByText(/removed:/i)
      .count(),
    0,
  );
  const first = shownReview(author);

  await author.getByRole("link", { name: "Edit", exact: true }).click();
  await author.getByLabel("Replace big").uncheck();
  await button(author, "Propose").click();
  await author.waitForURL(/review=/);
  const id = shownReview(author);
  assert.equal((await storedChange(first)).status, "CANCELLED");
  await author
    .getByRole("region", { name: "Segments that differ" })
    .getByText("In staging, big includes acme (by targetingKey).")
    .waitFor();
  await assertAccessible(author);
  await hoist.approve(id, bob);
  await inboxCount(author).getByText("1").waitFor();
  await button(author, "Apply").click();
  await badge(author, /^Applied$/).waitFor();
  assert.deepEqual(await storedMembers(), ["acme"]);

  await button(author, "Revert").click();
  await author.getByRole("dialog").locator(".effect").waitFor();
  await button(author.getByRole("dialog"), "Propose").click();
  await author.getByText("A revert cannot be edited.").waitFor();
  const approver = await open(t, bob, "env=dev&at=reviews");
  await inbox(approver).getByRole("link", { name: "Revert a promotion to staging" }).click();
  await approver.getByRole("heading", { name: "Revert the promotion of checkout to staging" }).waitFor();
  await button(approver, "Approve and apply").click();
  await badge(approver, /^Applied$/).waitFor();
  assert.equal((await storedChange(id)).status, "ROLLED_BACK");
});

test("promotion: a flag offers it only where it has a target, and names the next step", async (t) => {
  const page = await open(t, ann, "env=dev&flag=search");
  await chooseAction(page, "Promote");
  await page.getByText("To reach production, promote again from staging afterwards.").waitFor();
  await page.getByText("Comparing…").waitFor({ state: "detached" });
  await button(page.getByRole("dialog"), "Propose").click();
  await page
    .getByRole("list", { name: "Pending change requests" })
    .getByRole("link", { name: "Promote search from dev to staging" })
    .click();
  await move(shownReview(page), "cancel", ann);
  const id = await propose("FlagService/Put", { flag: flag("last") }, "Last");
  await hoist.approve(id, bob);
  await move(id, "apply");
  await page.goto(`${hoist.url}/ui/?env=production&flag=last`);
  await page.getByRole("heading", { level: 1, name: "last" }).waitFor();
  await button(page, "More actions").click();
  await page.getByRole("link", { name: "Create experiment" }).waitFor();
  assert.equal(await button(page, "Promote").count(), 0);
});

test("promotion: an edit keeps the start time", async (t) => {
  const request = { sourceEnvironment: "dev", targetEnvironment: "staging", promotionType: "SELECTIVE", flagIds: ["search"] };
  const { promotion } = await hoist.call("PromotionService/Create", { ...request, validate: true, write: { startAt } }, ann);
  await move(promotion.id, "approve");
  const page = await open(t, ann, `env=staging&review=${promotion.id}`);
  await page.getByRole("link", { name: "Edit", exact: true }).click();
  await page.getByLabel("Promote paused").check();
  await button(page, "Propose").click();
  await page.waitForURL(/review=/);
  const { change } = await hoist.approve(shownReview(page), bob);
  assert.deepEqual([change.status, change.scheduledAt, (await storedChange(promotion.id)).status], ["SCHEDULED", startAt, "CANCELLED"]);
  await move(change.id, "cancel");
});

test("promotion: a rejected one stays in the inbox until it is edited or dismissed", async (t) => {
  const dora = await createToken("dora", "editor");
  const createRejected = async (more) => {
    const request = { sourceEnvironment: "dev", targetEnvironment: "staging", validate: true, ...more };
    const { promotion } = await hoist.call("PromotionService/Create", request, dora);
    await move(promotion.id, "reject", bob, { comment: "Too much" });
  };
  await createRejected({ promotionType: "FULL", notes: "Release", keepSegments: true, write: { startAt } });
  await createRejected({ promotionType: "SELECTIVE", flagIds: ["watched"] });
  const page = await open(t, dora, "env=dev&at=reviews");
  await inboxCount(page).getByText("2").waitFor();
  await inbox(page).getByRole("link", { name: "Promote watched from dev" }).click();
  await button(page, "Dismiss").click();
  await page.goto(`${hoist.url}/ui/?env=dev&at=reviews`);
  await inboxCount(page).getByText("1").waitFor();

  const editPatterns = async (text) => {
    const edited = shownReview(page);
    await typeInto(page.getByLabel("Patterns"), text);
    await page.getByRole("dialog").locator(".previewed[aria-busy=false] .effect").waitFor();
    await assertAccessible(page);
    await button(page, "Propose").click();
    await page.waitForURL((url) => url.searchParams.get("review") !== edited);
    return shownReview(page);
  };
  await inbox(page).getByRole("link", { name: "Promote everything from dev" }).click();
  await button(page, "Edit as a new draft").click();
  await page.getByLabel("What to promote").selectOption("PATTERN");
  const first = await editPatterns("*ed");
  await inboxCount(page).waitFor({ state: "detached" });
  await button(page, "Edit").click();
  const id = await editPatterns("sea*");
  await hoist.approve(id, bob);
  const { promotion } = await hoist.call("PromotionService/Get", { id });
  assert.deepEqual(
    [promotion.items.map((i) => i.key), promotion.keepSegments, promotion.scheduledAt, (await storedChange(first)).status],
    [["search"], true, startAt, "CANCELLED"],
  );
  await move(id, "cancel");
});

test("inbox: lists a paused rollout and an unverified guard for those who can act", async (t) => {
  let isSilent = false;
  const metrics = createServer((_, response) =>
    response.end(
      JSON.stringify({
        status: "success",
        data: { resultType: "vector", result: isSilent ? [] : [{ metric: {}, value: [Date.now() / 1000, "0"] }] },
      }),
    ),
  );
  t.after(() => metrics.close());
  const metric = { name: "errors", scope: "global", interval: "1s", failureCondition: "result[0] > 0.05" };
  const prometheus = { address: `http://127.0.0.1:${await listen(metrics)}`, query: "errors" };
  const guardPlan = { steps: [{ setWeight: 5 }, { hold: "1h" }], analysis: { background: { metrics: [{ ...metric, prometheus }] } } };
  await hoist.call("TemplateService/Put", { key: "guard", plan: JSON.stringify(guardPlan) });
  const write = { guard: "4s", guardTemplate: "guard" };
  const { guardId } = (await hoist.call("FlagService/Put", { flag: flag("watched", { default: { variant: "on" } }), write })).receipt;
  isSilent = true;
  const guardStatus = async () => (await hoist.call("GuardService/Get", { id: guardId })).guard.status;
  const plan = { name: "paused", flag: "paused", target: { variant: "on" }, steps: [{ setWeight: 5 }, { hold: "1h" }], analysis: "none" };
  const { rollout } = await hoist.call("RolloutService/Start", { plan: JSON.stringify(plan) });
  await hoist.call("RolloutService/Move", { id: rollout.id, move: "pause" });
  await eventually("the end of the guard", async () => (await guardStatus()) !== "RUNNING");

  const page = await open(t, ann, "env=production&at=reviews");
  await inboxCount(page).getByText("2").waitFor();
  await inbox(page)
    .getByRole("row", { name: /Rollout of paused.*Paused/ })
    .waitFor();
  await assertAccessible(page);
  const viewer = await open(t, await createToken("vera", "viewer"), "env=dev&at=reviews");
  await viewer.getByText("No open reviews").waitFor();

  await inbox(page).getByRole("link", { name: "Guarded write of watched" }).click();
  await button(page, "Measure again").click();
  await button(page, "Start measuring").click();
  await page.getByText("The guard is running again.").waitFor();
  await eventually("the second end of the guard", async () => (await guardStatus()) !== "RUNNING");
  await waitForPolls(page); // a dialog that opens on the earlier result asks again
  await button(page, "Accept").click();
  await button(page, "Accept change").click();
  await page.getByText("An operator accepted the change, so it stays without having passed.").waitFor();
  await page.getByRole("heading", { name: "Unverified" }).waitFor();
  await inboxCount(page).getByText("1").waitFor();
});
