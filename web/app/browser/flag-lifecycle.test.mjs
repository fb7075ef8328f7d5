// The life of a flag, directly and with approval: its first rollout, a kill and unkill, and the end of an experiment.
import assert from "node:assert/strict";
import { test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { browser, startDevServer, visit } from "./harness.mjs";
import { modes } from "./write-modes.mjs";
import { typeInto } from "./typing.mjs";

const dev = { environment: "dev" };
/** As New flag creates it: targeting is off, and the default is the new variant. */
const newFlag = {
  type: "boolean",
  variants: [
    { key: "on", value: true },
    { key: "off", value: false },
  ],
  off: "off",
  default: { variant: "on" },
};
const button = (scope, name) => scope.getByRole("button", { name, exact: true });

for (const mode of modes) {
  test(`release of a flag (${mode.name})`, async (t) => {
    const hoist = await startDevServer({
      flags: [
        { ...newFlag, key: "checkout" },
        { ...newFlag, key: "search", enabled: true },
        { ...newFlag, key: "banner", enabled: true, default: { variant: "off" } },
      ],
    });
    t.after(hoist.stop);
    await hoist.call("ExperimentService/PutMetric", {
      ...dev,
      metric: { key: "crashes", kind: "rate", event: "crash", good: "down", window: "5m" },
    });
    const plan = {
      steps: [{ setWeight: 10 }, { hold: "1h" }, { setWeight: 50 }, { hold: "2h" }],
      analysis: { background: { metrics: [{ name: "crashes", interval: "1m", outcomes: { metric: "crashes" } }] } },
    };
    await hoist.call("TemplateService/Put", { ...dev, key: "standard", default: true, plan: JSON.stringify(plan) });
    await hoist.call("ExperimentService/Put", {
      ...dev,
      experiment: {
        key: "banner",
        flag: "banner",
        metric: "crashes",
        arms: [
          { variant: "off", weight: 50 },
          { variant: "on", weight: 50 },
        ],
      },
    });
    await hoist.call("ExperimentService/Move", { ...dev, key: "banner", move: "start" });
    const { page, click, steps } = await visit(
      t,
      browser,
      hoist.url,
      await mode.configure(hoist, { role: "operator" }),
      "?env=dev&flag=checkout",
    );
    const dialog = page.getByRole("dialog");
    const show = (address) =>
      page.evaluate(`history.pushState(null, "", "?env=dev&${address}"); dispatchEvent(new PopStateEvent("popstate"))`);
    const countOn = async (flag) =>
      (await Promise.all(Array.from({ length: 60 }, (_, i) => hoist.evaluateVariant(flag, { targetingKey: `user-${i}` })))).filter(
        (v) => v === "on",
      ).length;

    await t.test("a new flag reaches a guarded rollout in five clicks, and never serves all users", async () => {
      const revisionOf = async () => Number((await hoist.call("FlagService/Get", { ...dev, key: "checkout" })).state.revision);
      await click(page.getByRole("link", { name: "Roll out" }));
      await page.locator("aside .effect").waitFor();
      await page.getByText(/Metrics: .*crashes/).waitFor();
      await assertAccessible(page);
      await click(button(page, mode.label("Start now")));
      await page.waitForURL(/rollout=|review=/);
      let approverClicks = 0;
      if (mode.protected) {
        const { secret } = await hoist.call("TokenService/Create", { kind: "adm", role: "approver", owner: "bob" });
        const bob = await visit(t, browser, hoist.url, secret, "?env=dev");
        await bob.click(bob.page.getByRole("link", { name: /^Reviews/ }));
        await bob.click(bob.page.getByRole("link", { name: "Roll out checkout: on" }));
        await bob.page.getByRole("list", { name: "Planned steps" }).waitFor();
        assert.match(await bob.page.getByRole("list", { name: "Planned steps" }).innerText(), /^10\s%\s+1\sh\s+50\s%\s+2\sh\s+All/);
        await assertAccessible(bob.page);
        assert.equal(await countOn("checkout"), 0);
        await bob.click(button(bob.page, "Approve and apply"));
        await bob.page.locator(".badge", { hasText: /^Applied$/ }).waitFor();
        approverClicks = bob.steps();
      }
      assert.ok(steps() + approverClicks <= 5);
      const served = await countOn("checkout");
      assert.ok(served < 25, `${served} of 60 users are in a step of 10 %`);
      const [rollout] = (await hoist.call("RolloutService/List", { ...dev, live: true })).rollouts;
      assert.deepEqual(
        [rollout.id, rollout.weight, rollout.template],
        [`checkout-${await revisionOf()}`, 10, "standard"],
        "one revision enables the flag and starts the rollout",
      );

      await show(`rollout=${rollout.id}`);
      await button(page.getByRole("main"), "Abort").click();
      await button(dialog, "Abort").click();
      await page.getByRole("heading", { name: "Aborted" }).waitFor();
      assert.equal(await countOn("checkout"), 0);
      const { endedAt } = (await hoist.call("RolloutService/Get", { ...dev, id: rollout.id })).rollout;
      assert.equal(
        Date.parse(await page.locator("[aria-current=step] time").getAttribute("datetime")),
        Date.parse(endedAt),
        "the timeline shows when it ended",
      );
      await assertAccessible(page);
      await button(page.getByRole("main"), "Retry").click();
      await button(dialog, mode.label("Retry")).click();
      await (
        mode.protected ? page.getByText(/^Last status of the rollout: Aborted/) : page.getByRole("heading", { name: "Running at 10 %" })
      ).waitFor();
      await assertAccessible(page);
      await mode.applyIfProposed(hoist);
      assert.equal(await countOn("checkout"), served);
    });

    await t.test("a kill needs no approval, and an unkill does", async () => {
      await show("flag=search");
      await button(page, "Kill").click();
      await dialog.getByText("Everyone gets off instead of on.").waitFor();
      await typeInto(dialog.getByLabel("Reason"), "timeouts");
      await assertAccessible(page);
      await button(dialog, "Kill now").click();
      await button(page, "Unkill").click();
      assert.equal(await hoist.evaluateVariant("search"), "off");
      await typeInto(dialog.getByLabel("Reason"), "fixed");
      await assertAccessible(page);
      await button(dialog, mode.label("Unkill")).click();
      await dialog.waitFor({ state: "detached" });
      if (mode.protected) {
        assert.equal(await hoist.evaluateVariant("search"), "off");
        await page.getByRole("link", { name: "Unkill search" }).click();
        await page
          .getByRole("article")
          .getByText(/^Killed by ann at .*“timeouts”/)
          .waitFor();
        await page.getByText("Everyone gets on instead of off.").waitFor();
        await assertAccessible(page);
      }
      await mode.applyIfProposed(hoist);
      assert.equal(await hoist.evaluateVariant("search"), "on");
    });

    await t.test("the review of Ship shows the result", async () => {
      await show("experiment=banner");
      await button(page, "Ship on").click();
      assert.equal(await dialog.getByText("This opens a change request").count(), mode.protected ? 1 : 0);
      await assertAccessible(page);
      await button(dialog, mode.label("Ship on")).click();
      await dialog.waitFor({ state: "detached" });
      if (mode.protected) {
        await page.getByRole("article").getByText("No users counted yet", { exact: true }).waitFor();
        assert.match(await page.getByRole("link", { name: "View experiment" }).getAttribute("href"), /experiment=banner/);
        await assertAccessible(page);
      }
      await mode.applyIfProposed(hoist);
      assert.equal(await countOn("banner"), 60);
    });
  });
}

test("Stale: lists the server's verdict once a flag has not changed for the whole period", async (t) => {
  const flags = [
    { key: "released", type: "boolean", enabled: true, default: "on" },
    { key: "kept", type: "boolean", enabled: true, default: "on", tags: ["permanent"] },
  ];
  const hoist = await startDevServer({ flags });
  t.after(() => hoist.stop());
  const { page } = await visit(t, browser, hoist.url, hoist.admin, "?env=dev");
  await page.getByLabel("Filter by status").selectOption({ label: "Stale (0)" });
  // The server's clock cannot be advanced. This option gives the verdicts that follow after 30 days without a change.
  await page.route("**/hoist.v1.FlagService/Stale", (route) =>
    route.continue({ postData: { ...route.request().postDataJSON(), includeRecent: true } }),
  );
  await page.reload();
  await page
    .getByRole("row", { name: /released/ })
    .getByText(/^(Constant|Unused): /)
    .waitFor();
  assert.equal(await page.getByRole("row", { name: /kept/ }).count(), 0);
});
