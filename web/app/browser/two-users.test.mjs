// What a user is shown while a colleague signs in, approves, or changes the policy.
import assert from "node:assert/strict";
import { test } from "node:test";
import { browser, signIn, startDevServer, visit } from "./harness.mjs";

const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const flag = (key, more) => ({ key, type: "boolean", enabled: true, variants, off: "off", default: { variant: "on" }, ...more });
const button = (scope, name) => scope.getByRole("button", { name, exact: true });
const createToken = async (hoist, owner, role, more) =>
  (await hoist.call("TokenService/Create", { kind: "adm", role, owner, ...more })).secret;

async function start(t, flags, segments) {
  const hoist = await startDevServer({ flags, segments });
  t.after(hoist.stop);
  return hoist;
}

const dark = { default: { variant: "off" } };

/** signInElsewhere gives the browser another user's session, as a second tab does. */
async function signInElsewhere(page, hoist, token) {
  const tab = await page.context().newPage();
  await signIn(tab, hoist.url, token);
  await tab.close();
}

test("two tabs: a save is rejected after another user has signed in, and the draft stays with its user", async (t) => {
  const hoist = await start(t, [flag("chat", dark)]);
  const [ann, bob] = [await createToken(hoist, "Änn A", "editor"), await createToken(hoist, "bob", "editor")];
  const { page } = await visit(t, browser, hoist.url, ann, "?env=dev&flag=chat");
  await button(page, "Serve on by default").click();
  await signInElsewhere(page, hoist, bob);
  await page.getByText("Another tab has signed in as bob.").waitFor();
  await button(page, "Release to everyone").click();
  await page
    .getByText(/nothing was written, because this browser is now signed in as bob/i)
    .first()
    .waitFor();
  assert.equal(await hoist.evaluateVariant("chat"), "off");

  await signInElsewhere(page, hoist, ann);
  await page.getByText("Another tab has signed in").waitFor({ state: "detached" });
  await button(page, "Release to everyone").click();
  await page.getByText("Saved: chat").waitFor();
  assert.equal((await hoist.call("FlagService/Get", { key: "chat" })).state.updatedBy.id, "Änn A");
});

test("two tabs: a kill still runs, under the user of the session", async (t) => {
  const hoist = await start(t, [flag("chat")]);
  const { page } = await visit(t, browser, hoist.url, await createToken(hoist, "ann", "operator"), "?env=dev&flag=chat");
  await button(page, "Kill").click();
  await signInElsewhere(page, hoist, await createToken(hoist, "bob", "operator"));
  await button(page, "Kill now").click();
  await page.getByText("Killed by bob").waitFor();
  assert.equal(await hoist.evaluateVariant("chat"), "off");
  await button(page, "Continue as bob").click();
  await page.locator(".who-am-i", { hasText: "bob" }).waitFor();
});

for (const [kind, startAt, action] of [
  ["an approved", undefined, "Approve and apply"],
  ["a scheduled", "2099-03-01T06:00:00Z", "Approve"],
]) {
  test(`raised policy: ${kind} request waits for another approver`, async (t) => {
    const hoist = await start(t, [flag("chat", dark)]);
    const requireApprovals = (requiredApprovals) =>
      hoist.call("EnvironmentService/SetPolicy", { environment: "dev", policy: { requiredApprovals }, fields: ["requiredApprovals"] });
    await requireApprovals(1);
    const { changeId: id } = (await hoist.call("FlagService/Put", { flag: flag("chat"), write: { changeTitle: "Launch", startAt } }))
      .receipt;
    await hoist.approve(id, await createToken(hoist, "bob", "approver"));
    await requireApprovals(2);
    const { page } = await visit(t, browser, hoist.url, await createToken(hoist, "cid", "approver"), "?env=dev&at=reviews");
    await page.getByRole("table", { name: "Waiting for you" }).getByRole("link", { name: "Launch" }).click();
    await page.getByText("Needs 1 more approval").waitFor();
    assert.equal(await page.getByText(/Cannot be applied|request more/).count(), 0);
    await button(page, action).click();
    await page.locator(".review-title .badge", { hasText: startAt ? "Scheduled" : "Applied" }).waitFor();
    assert.equal(await hoist.evaluateVariant("chat"), startAt ? "off" : "on");
  });
}

test("approval: a token whose owner is the author's email address is not offered one", async (t) => {
  const hoist = await start(t, [flag("chat", dark)]);
  await hoist.call("EnvironmentService/SetPolicy", { environment: "dev", policy: { requiredApprovals: 1 }, fields: ["requiredApprovals"] });
  const ann = await createToken(hoist, "ann", "editor", { email: "ann@example.com" });
  const { changeId: id } = (await hoist.call("FlagService/Put", { flag: flag("chat"), write: { changeTitle: "Launch" } }, ann)).receipt;
  const alias = await createToken(hoist, "ann@example.com", "approver");
  const { page } = await visit(t, browser, hoist.url, alias, `?env=dev&review=${id}`);
  await page.getByText("You cannot approve or reject your own request").waitFor();
  await assert.rejects(hoist.approve(id, alias), /your own request/);
});

test("activity: the filter by actor finds an approver's apply, by name or email address in any case", async (t) => {
  const hoist = await start(t, [flag("chat", dark)]);
  await hoist.call("EnvironmentService/SetPolicy", { environment: "dev", policy: { requiredApprovals: 1 }, fields: ["requiredApprovals"] });
  const write = { changeTitle: "Launch", autoApply: true };
  const { changeId: id } = (await hoist.call("FlagService/Put", { flag: flag("chat"), write })).receipt;
  await hoist.approve(id, await createToken(hoist, "bob", "approver", { email: "bob@example.com" }));
  const { page } = await visit(t, browser, hoist.url, hoist.admin, `?env=dev&review=${id}`);
  await page.getByText("bob applied it").waitFor();
  for (const filter of ["who=BOB", "who=Bob@example.com", "who=Bob@example.com&view=events"]) {
    await page.goto(`${hoist.url}/ui/?env=dev&at=activity&${filter}`);
    await page.getByRole("link", { name: "chat", exact: true }).first().waitFor();
  }
});
