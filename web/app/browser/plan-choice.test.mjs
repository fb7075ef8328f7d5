// The choices of a write: applying it on approval, resuming held plans, and keeping plans.
import assert from "node:assert/strict";
import { test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { browser, startDevServer, visit } from "./harness.mjs";

const dev = { environment: "dev" };
const next = {
  key: "next",
  type: "boolean",
  enabled: true,
  variants: [
    { key: "on", value: true },
    { key: "off", value: false },
  ],
  off: "off",
  rules: [{ id: "staff", if: [{ attribute: "plan", operator: "in", values: ["staff"] }], then: { variant: "on" } }],
  default: { variant: "off" },
};
const button = (scope, name) => scope.getByRole("button", { name, exact: true });

/** planLaunch starts a server on which the flag "next" has a launch, and bob can approve. */
async function planLaunch(t, { isProtected = false } = {}) {
  const hoist = await startDevServer({ flags: [next] });
  t.after(hoist.stop);
  await hoist.call("ScheduleService/Create", {
    schedule: { ...dev, flag: "next", action: "SET_VALUE", targetValue: "on", start: "2090-11-10T00:00:00Z" },
  });
  const { secret: bob } = await hoist.call("TokenService/Create", { kind: "adm", role: "approver", owner: "bob" });
  if (isProtected) {
    const policy = { protected: true, requiredApprovals: 1 };
    await hoist.call("EnvironmentService/SetPolicy", { ...dev, policy, fields: ["protected", "requiredApprovals"] });
  }
  return {
    hoist,
    bob,
    open: async (address = "flag=next", token = hoist.admin) => (await visit(t, browser, hoist.url, token, `?env=dev&${address}`)).page,
    launchStatus: async () => (await hoist.call("ScheduleService/List", dev)).schedules[0].status,
    flagState: async () => (await hoist.call("FlagService/Get", { ...dev, key: "next" })).state,
    request: async () => (await hoist.call("ChangeService/List", { ...dev, open: true })).changes[0],
  };
}

for (const appliesOnApproval of [true, false]) {
  test(`a request is ${appliesOnApproval ? "applied by its approval" : "left approved if its author declines that"}`, async (t) => {
    const { hoist, bob, open, flagState, request } = await planLaunch(t, { isProtected: true });
    const page = await open();
    await page.getByRole("switch", { name: "Targeting" }).click();
    await page.getByLabel("Apply when approved").setChecked(appliesOnApproval);
    await button(page, "Propose").click();
    await page.getByText(appliesOnApproval ? "It takes effect after approval." : "once it is approved and applied.").waitFor();
    await hoist.approve((await request()).id, bob);
    assert.equal(Boolean((await flagState()).flag.enabled), !appliesOnApproval);
  });
}

test("an unkill resumes the held plans only on request, with one approval", async (t) => {
  const { hoist, bob, open, launchStatus, flagState, request } = await planLaunch(t, { isProtected: true });
  await hoist.call("FlagService/Kill", { ...dev, key: "next" });
  const page = await open();
  const dialog = page.getByRole("dialog");
  await button(page, "Unkill").click();
  const resume = dialog.getByLabel("Also resume the held plans");
  assert.equal(await resume.isChecked(), false);
  await resume.check();
  await dialog.getByText(/This resumes schedule \w+ of flag next/).waitFor();
  await assertAccessible(page);
  await button(dialog, "Propose").click();
  await page.getByText("Change request opened").waitFor();
  await hoist.approve((await request()).id, bob);
  assert.ok(!(await flagState()).killed);
  assert.equal(await launchStatus(), "waiting");
});

test("an enable can resume the plans that the disable holds", async (t) => {
  const { hoist, open, launchStatus } = await planLaunch(t);
  await hoist.call("FlagService/SetEnabled", { ...dev, key: "next", enabled: false });
  const page = await open();
  await page.getByRole("switch", { name: "Targeting" }).click();
  await page.getByLabel("Also resume the held plans").check();
  await page.getByText("This resumes schedule").waitFor();
  await button(page, "Save").click();
  await page.getByText("Saved: next").waitFor();
  assert.equal(await launchStatus(), "waiting");
});

for (const [choice, status] of [
  ["Keep the plans running", "waiting"],
  ["Hold them until they are resumed", "held"],
]) {
  test(`removing a rule asks about the launch: ${choice}`, async (t) => {
    const { open, launchStatus, flagState } = await planLaunch(t);
    const page = await open();
    await page.getByRole("button", { name: /^Edit rule 1/ }).click();
    await button(page, "Remove rule 1").click();
    await page.getByText("This only removes a rule or its users, but it holds schedule").waitFor();
    await button(page, "Save").click();
    await page.getByText("Choose whether the plans keep running.").waitFor();
    await assertAccessible(page);
    await page.getByLabel(choice).check();
    await button(page, "Save").click();
    await page.getByText("Saved: next").waitFor();
    assert.equal((await flagState()).flag.rules, undefined);
    assert.equal(await launchStatus(), status);
  });
}

test("an approver can keep the plans that a request would hold", async (t) => {
  const { hoist, bob, open, launchStatus } = await planLaunch(t, { isProtected: true });
  const { receipt } = await hoist.call("FlagService/Put", { ...dev, flag: { ...next, rules: [] }, write: { changeTitle: "Tidy" } });
  const page = await open(`review=${receipt.changeId}`, bob);
  await page.getByLabel("Keep the plans running").check();
  await button(page, "Approve and apply").click();
  await page.getByText("Approved and applied: Tidy").waitFor();
  assert.equal(await launchStatus(), "waiting");
});
