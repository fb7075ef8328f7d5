// The policy `rollouts: approval`, and change requests that can no longer be applied.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { addKeyRule, addMetric, addSegmentKeys, browser, startDevServer, visit } from "./harness.mjs";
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
const dev = { environment: "dev" };
let hoist, approver;

before(async () => {
  hoist = await startDevServer({
    flags: ["rolled", "compared", "paused", "blocked"].map((key) => ({ ...boolean, key, enabled: key !== "blocked" })),
  });
  await hoist.call("ExperimentService/PutMetric", {
    ...dev,
    metric: { key: "orders", kind: "rate", event: "order", good: "up", window: "1h" },
  });
  approver = (await hoist.call("TokenService/Create", { kind: "adm", role: "approver", owner: "bob", name: "bob" })).secret;
});

after(() => hoist?.stop());

const open = async (t, address, token = hoist.admin) => (await visit(t, browser, hoist.url, token, `?env=dev&${address}`)).page;
const navigateTo = (page, address) =>
  page.evaluate(`history.pushState(null, "", "?env=dev&${address}"); dispatchEvent(new PopStateEvent("popstate"))`);
const button = (scope, name) => scope.getByRole("button", { name, exact: true });
const storedPolicy = async () => (await hoist.call("EnvironmentService/List", {})).environments.find((e) => e.key === "dev").policy;

test("rollout approval: from the policy dialog to an approved start", async (t) => {
  const plan = { name: "paused", flag: "paused", target: { variant: "on" }, steps: [{ setWeight: 5 }, { hold: "1h" }], analysis: "none" };
  const { rollout: paused } = await hoist.call("RolloutService/Start", { ...dev, plan: JSON.stringify(plan) });
  const page = await open(t, "at=settings");
  const bob = await open(t, "at=reviews", approver);
  /** approve lets bob read, approve and apply the change request that the author's screen has moved to. */
  const approve = async (...expected) => {
    await page.getByText("Change request opened").waitFor();
    await navigateTo(bob, `review=${new URL(page.url()).searchParams.get("review")}`);
    for (const text of expected) {
      await bob.getByRole("article").getByRole("listitem").getByText(text).first().waitFor();
    }
    await button(bob, "Approve and apply").click();
    await bob.locator(".badge", { hasText: /^Applied$/ }).waitFor();
  };

  await t.test("protecting an environment turns it on, and an admin can turn it off", async () => {
    const [dialog, row] = [page.getByRole("dialog"), page.getByRole("row", { name: /^dev/ })];
    const rollouts = dialog.getByLabel("Starting a rollout");
    await button(page, "Edit the policy of dev").click();
    await typeInto(dialog.getByLabel("Required approvals"), "1");
    await dialog.getByLabel("Protected").check();
    assert.equal(await rollouts.inputValue(), "approval");
    await rollouts.selectOption("direct");
    await button(dialog, "Save").click();
    await row.getByText("Protected.").waitFor();
    assert.equal((await storedPolicy()).rollouts, "direct");
    await button(page, "Edit the policy of dev").click();
    await rollouts.selectOption("approval");
    await button(dialog, "Save").click();
    await row.getByText("Rollouts and experiments need approval").waitFor();
    assert.equal((await storedPolicy()).rollouts, "approval");
  });

  await t.test("one approval applies a marked request", async () => {
    const flag = { ...boolean, key: "marked" };
    const { receipt } = await hoist.call("FlagService/Put", { ...dev, flag, write: { changeTitle: "Marked", autoApply: true } });
    await navigateTo(bob, `review=${receipt.changeId}`);
    await bob.getByText("Its last approval applies it.").waitFor();
    assert.equal(await button(bob, "Approve only").count(), 0);
    await button(bob, "Approve and apply").click();
    await bob.locator(".badge", { hasText: /^Applied$/ }).waitFor();
  });

  await t.test("starting a rollout", async () => {
    await navigateTo(page, "start=rolled");
    await addMetric(page, "Prometheus");
    for (const [label, text] of Object.entries({
      Name: "errors",
      "Prometheus address": hoist.url,
      Query: "{{args.cohort}}",
      Limit: "0.5",
    })) {
      await typeInto(page.getByLabel(label, { exact: true }), text);
    }
    await button(page, "Propose").click();
    await page.waitForURL(/review=/);
    const isRolloutRunning = async () =>
      (await hoist.call("RolloutService/List", { ...dev, live: true })).rollouts.some((r) => r.flag === "rolled");
    assert.equal(await isRolloutRunning(), false);
    await page.getByRole("article").waitFor();
    assert.equal(
      await page
        .getByRole("link", { name: /^Reviews/ })
        .locator(".count")
        .count(),
      0,
      "the author cannot approve",
    );
    const title = await page.getByRole("heading", { level: 1 }).textContent();
    await approve(/^Metric errors must stay below/, /^5\smin$/);
    assert.equal(await isRolloutRunning(), true);
    await navigateTo(page, "at=activity&view=events");
    await page.getByRole("listitem").filter({ hasText: "Change request applied" }).getByRole("link", { name: title }).waitFor();
    await page.getByText(/^Rollout waiting at 5\s%/).waitFor();
    await page
      .getByRole("listitem")
      .filter({ hasText: /Rollout started at 10\s%/ })
      .getByRole("link", { name: /^rolled/ })
      .click();
    await page.getByText(/Requested by .*, started at/).waitFor();
  });

  await t.test("pausing is immediate, and resuming an unapproved rollout is proposed", async () => {
    await navigateTo(page, `rollout=${paused.id}`);
    for (const name of ["Pause", "Resume"]) {
      await button(page.getByRole("main"), name).click();
      await button(page.getByRole("dialog"), name).click();
    }
    await approve(/resume/i);
    assert.notEqual((await hoist.call("RolloutService/Get", { ...dev, id: paused.id })).rollout.phase, "paused");
  });

  await t.test("starting an experiment", async () => {
    await navigateTo(page, "compare=compared");
    await button(page, "Review and start").click();
    await button(page.getByRole("dialog"), "Propose").click();
    await approve(/orders/);
    assert.equal((await hoist.call("ExperimentService/Get", { ...dev, key: "compared" })).experiment.state, "RUNNING");
    await navigateTo(page, "experiment=compared");
    await page.getByText(/Created by .*, started at/).waitFor();
  });
});

test("review: a scheduled change request shows why it can no longer be applied", async (t) => {
  await hoist.call("EnvironmentService/SetPolicy", {
    ...dev,
    policy: { protected: false, requiredApprovals: 1 },
    fields: ["protected", "requiredApprovals"],
  });
  const { changeId: id } = (
    await hoist.call("FlagService/Put", {
      ...dev,
      flag: { ...boolean, key: "blocked", enabled: false, default: { variant: "on" } },
      write: { changeTitle: "Launch", namedPaths: ["enabled"] },
    })
  ).receipt;
  await hoist.call("ChangeService/Move", { id, move: "approve" }, approver);
  await hoist.call("ChangeService/Move", { id, move: "schedule", scheduledAt: "2040-01-01T00:00:00Z" });
  const page = await open(t, "flag=blocked");
  await page.getByRole("switch", { name: "Targeting" }).click();
  await button(page, "Save").click();
  await page.getByText(/Your change has \d warning/).click();
  await page
    .getByRole("status")
    .getByRole("listitem")
    .getByText(/Launch/)
    .first()
    .waitFor();
  assert.equal(await page.locator(".toast:not(.harm)").innerText(), "Saved: blocked\nHide");
  await navigateTo(page, "at=reviews");
  await waitForPolls(page);
  await page.getByRole("row", { name: "Launch" }).getByText("Cannot be applied").waitFor();
  await page.getByRole("link", { name: "Launch" }).click();
  await page
    .getByRole("alert")
    .getByText(/^Flag "blocked" was changed .*after the request was made\.$/)
    .waitFor();
  assert.equal(await button(page, "Apply").count(), 0);
});

test("an applied request shows its author and title, and links to its reason", async (t) => {
  const { receipt } = await hoist.call("FlagService/Put", {
    ...dev,
    flag: { ...boolean, key: "launched" },
    write: { changeTitle: "Launch", comment: "ticket 4711" },
  });
  await hoist.call("ChangeService/Move", { id: receipt.changeId, move: "approve" }, approver);
  await hoist.call("ChangeService/Move", { id: receipt.changeId, move: "apply" }, approver);
  const page = await open(t, "at=activity");
  await page
    .getByText(/admin, approved by \S+: Launch/)
    .first()
    .waitFor();
  await navigateTo(page, "at=flags");
  await page
    .getByTitle(/admin, approved by \S+: Launch/)
    .getByRole("link", { name: "admin", exact: true })
    .click();
  await page.getByText("ticket 4711").waitFor();
});

test("team approval: a save that affects another team is proposed in an unprotected environment", async (t) => {
  await hoist.call("SegmentService/Put", { ...dev, segment: { key: "vip", owner: "payments", include: ["ann"] } });
  await hoist.call("FlagService/Put", { ...dev, flag: { ...boolean, key: "fee", owner: "payments" } });
  const rules = [{ id: "vip", if: [{ operator: "segment", values: ["vip"] }], then: { variant: "on" } }];
  await hoist.call("FlagService/Put", {
    ...dev,
    flag: { ...boolean, key: "rank", owner: "search", rules, prerequisites: [{ flag: "fee", variants: ["on"] }] },
  });
  await hoist.call("EnvironmentService/SetPolicy", {
    ...dev,
    policy: { protected: false, teamApproval: true },
    fields: ["protected", "teamApproval"],
  });
  const { secret } = await hoist.call("TokenService/Create", { kind: "adm", role: "editor", owner: "pat", scope: ["owner:payments"] });
  const page = await open(t, "at=segments&segment=vip", secret);
  const saveAsProposal = async () => {
    await button(page, "Propose").click();
    await page.getByText("Change request opened. It takes effect after approval").waitFor();
    await page.getByRole("heading", { name: "Not saved yet" }).waitFor({ state: "detached" });
  };
  await addSegmentKeys(page, "bob");
  await saveAsProposal();
  await navigateTo(page, "flag=fee");
  await addKeyRule(page);
  await typeInto(page.getByLabel("Add to Values of targetingKey"), "acme");
  await saveAsProposal();
  const { changes } = await hoist.call("ChangeService/List", dev);
  assert.equal(changes.filter((c) => c.author.id === "pat" && c.status === "PENDING").length, 2);
});
