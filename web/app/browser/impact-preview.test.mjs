// The impact preview of drafts and change requests.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after, before, test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { addKeyRule, binary, browser, chooseLater, eventually, startDevServer, visit } from "./harness.mjs";
import { modes } from "./write-modes.mjs";
import { typeInto } from "./typing.mjs";

const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
let hoist;

before(async () => {
  hoist = await startDevServer({
    flags: [{ key: "checkout", type: "boolean", enabled: true, variants, off: "off", default: { variant: "off" } }],
  });
});

after(() => hoist?.stop());

test("preview: shows the affected users before a save", async (t) => {
  const { page } = await visit(t, browser, hoist.url, hoist.admin, "?env=dev&flag=checkout");
  await page.getByRole("button", { name: "Add a rule" }).click();
  await typeInto(page.getByLabel("Attribute", { exact: true }), "plan");
  await page.keyboard.press("Tab");
  await typeInto(page.getByLabel("Add to Values of plan"), "pro");
  await page.getByRole("button", { name: "Show changes" }).click();
  await page.getByText("There are no recent users to count.").waitFor();
  for (const [i, plan] of ["pro", "free", "pro", "free"].entries()) {
    await hoist.evaluateVariant("checkout", { targetingKey: `user-${i}`, plan });
  }
  await typeInto(page.getByLabel("Reason for the change"), "Those who pay");
  await typeInto(page.getByLabel("Add to Values of plan"), "team");
  await page.locator("output", { hasText: /^2$/ }).waitFor();
  await page.getByText("of the last 4 users get a different result").waitFor();
  await page.getByRole("row", { name: "“plan is one of pro, team” off → on 2" }).waitFor();
  await page.getByText("Show users").click();
  assert.deepEqual((await page.locator("details li").allInnerTexts()).sort(), ["user-0", "user-2"]);
  assert.equal(await hoist.evaluateVariant("checkout", { targetingKey: "user-0", plan: "pro" }), "off", "nothing is saved yet");
});

test("preview: names the applications that the sample does not cover", async (t) => {
  const own = await startDevServer({
    flags: [{ key: "pilot", type: "boolean", enabled: true, variants, off: "off", default: { variant: "off" } }],
  });
  t.after(own.stop);
  for (const [application, count, sampledContexts] of [
    ["web", 6, [btoa('{"targetingKey":"ann"}')]],
    ["checkout-api", 93, []],
    ["YSSKLAJM9RAp", 1, []],
  ]) {
    const usage = {
      id: { session: application, sequence: 1 },
      applications: [{ application, counts: [{ flag: "pilot", variant: "off", count }], sampledContexts }],
    };
    await own.call(
      "SyncService/ReportUse",
      { environment: "dev", status: { client: { session: application, application }, sequence: 1 }, usage },
      own.backend,
    );
  }
  const { page } = await visit(t, browser, own.url, own.admin, "?env=dev&flag=pilot");
  await addKeyRule(page);
  await typeInto(page.getByLabel("Add to Values"), "acme");
  await page.getByRole("button", { name: "Show changes" }).click();
  const assertCoverage = async () => {
    await page.getByText("These users were seen by web; 2 applications are missing.").click();
    await page
      .getByText(
        /^Not covered: checkout-api \(93\s% of the evaluations\), YSSKLAJM9RAp .*\. An application without a name is listed by the ID of its key\.$/,
      )
      .waitFor();
    await page.getByText("the option sampleContexts").waitFor();
    await assertAccessible(page);
  };
  await assertCoverage();
  const { changeId } = (await own.call("FlagService/SetEnabled", { key: "pilot", enabled: false, write: { changeTitle: "Stop" } })).receipt;
  await own.call("FlagService/Put", {
    flag: { key: "pilot", type: "boolean", enabled: true, variants, off: "off", default: { variant: "on" } },
    write: { changeId },
  });
  await page.evaluate(`history.pushState(null, "", "?env=dev&review=${changeId}"); dispatchEvent(new PopStateEvent("popstate"))`);
  await page.locator(".affected-users > summary").click();
  await assertCoverage();
});

for (const mode of modes) {
  test(`effect: begins a draft, a restore and a schedule (${mode.name})`, async (t) => {
    const own = await startDevServer({
      flags: [{ key: "pilot", type: "boolean", enabled: false, variants, off: "off", default: { variant: "on" } }],
    });
    t.after(own.stop);
    const { page } = await visit(t, browser, own.url, await mode.configure(own), "?env=dev&flag=pilot", { timezoneId: "Asia/Tokyo" });
    const dialog = page.getByRole("dialog");
    const button = (scope, name) => scope.getByRole("button", { name, exact: true });
    const submit = async (scope, label, effect) => {
      await scope.locator("[aria-busy=false] .effect", { hasText: effect }).waitFor();
      await assertAccessible(page);
      await button(scope, label).click();
      await page.locator(".toast").waitFor();
      await button(page, "Hide").click();
      await mode.applyIfProposed(own);
    };
    await addKeyRule(page);
    await typeInto(page.getByLabel("Add to Values"), "acme");
    if (mode.label("Save") !== "Save") {
      await button(page, "Release only to these users").click();
    }
    await button(page, "Turn it on too").click();
    await page.getByRole("switch", { name: "Targeting", checked: true }).waitFor();
    await submit(page, mode.label("Save"), /acme.* on instead of off/);
    assert.deepEqual([await own.evaluateVariant("pilot", { targetingKey: "acme" }), await own.evaluateVariant("pilot")], ["on", "off"]);
    // A dialog that opens on the earlier state would ask again.
    await page.getByRole("heading", { name: "Not saved yet" }).waitFor({ state: "detached" });
    await page.getByRole("switch", { name: "Targeting", checked: true }).waitFor();

    await page.getByRole("link", { name: "History" }).click();
    await button(page, "Restore").click();
    await submit(dialog, mode.label("Restore"), /acme.* off instead of on|Everyone gets off/);
    assert.equal(await own.evaluateVariant("pilot", { targetingKey: "acme" }), "off");

    await page.getByRole("link", { name: "Targeting" }).click();
    await page.getByRole("switch", { name: "Targeting", checked: false }).waitFor();
    await page.getByRole("switch", { name: "Targeting" }).click();
    await chooseLater(page, "2099-03-01T06:00", "2099-03-08T06:00");
    await submit(page, /(Schedule|Propose) to release to everyone/, /1 March 2099, 06:00 \+09:00.*everyone gets on instead of off/i);
    await button(page, "Cancel").click();
    await submit(dialog, mode.label("Cancel the change"), "2099");
    await page.getByRole("region", { name: "Timeline" }).waitFor({ state: "detached" });
  });
}

test("preview: a further edit aborts the pending request", async (t) => {
  const { page } = await visit(t, browser, hoist.url, hoist.admin, "?env=dev&flag=checkout");
  await page.evaluate(`{
    const real = window.fetch; // a server that takes long for the preview of a draft, but suggests values at once
    window.fetch = (to, how) => !to.endsWith("/Preview") || !JSON.parse(how.body).flag ? real(to, how) : new Promise(() => {
      document.body.dataset.preview ??= "asked";
      how.signal?.addEventListener("abort", () => (document.body.dataset.preview = "ended"));
    });
  }`);
  await page.getByRole("button", { name: "Add a rule" }).click();
  await typeInto(page.getByLabel("Attribute", { exact: true }), "plan");
  await page.keyboard.press("Tab");
  await typeInto(page.getByLabel("Add to Values of plan"), "pro");
  await page.locator("body[data-preview]").waitFor();
  await typeInto(page.getByLabel("Add to Values of plan"), "team");
  await page.keyboard.press("Tab");
  await page.locator("body[data-preview=ended]").waitFor();
});

test("review: previews segment changes, and does not show disable or unkill as a deletion", async (t) => {
  const flag = (key, more) => ({ key, type: "boolean", enabled: true, variants, off: "off", default: { variant: "off" }, ...more });
  const rules = [{ id: "beta", if: [{ operator: "segment", values: ["beta"] }], then: { variant: "on" } }];
  const own = await startDevServer({
    flags: [flag("search", { rules }), flag("chat", { rules }), flag("banner"), flag("killed")],
    segments: [{ key: "beta", include: ["user-0"] }],
  });
  t.after(own.stop);
  for (const i of [0, 1, 2]) {
    await own.evaluateVariant("search", { targetingKey: `user-${i}` });
  }
  await own.call("FlagService/Kill", { key: "killed", reason: "errors" });
  const { changeId } = (
    await own.call("SegmentService/EditMembers", { key: "beta", add: ["user-1"], write: { changeTitle: "One more tester" } })
  ).receipt;
  await own.call("FlagService/SetEnabled", { key: "banner", enabled: false, write: { changeId } });
  await own.call("FlagService/Unkill", { key: "killed", write: { changeId } });

  const { page } = await visit(t, browser, own.url, own.admin, `?env=dev&review=${changeId}`);
  assert.match(await page.getByRole("article", { name: "banner" }).innerText(), /Before\s+On\s+After\s+Off/);
  assert.match(await page.getByRole("article", { name: "killed" }).innerText(), /No longer killed/);
  await page.getByText("Affects 1 of 3 recent users").click();
  await page.getByRole("row", { name: "search by the rule beta off → on 1" }).waitFor();
  await page.getByRole("row", { name: "chat by the rule beta off → on 1" }).waitFor();
  assert.equal(await own.evaluateVariant("search"), "off", "nothing is applied yet");

  const application = execFileSync(
    binary,
    ["token", "create", "--kind", "server", "-e", "staging", "--addr", own.url, "--token", own.admin],
    { encoding: "utf8" },
  );
  await own.call("EvaluationService/EvaluateAll", { environment: "staging", context: { targetingKey: "user-0" } }, application.trim());
  const { promotion } = await own.call("PromotionService/Create", {
    sourceEnvironment: "dev",
    targetEnvironment: "staging",
    promotionType: "FULL",
  });
  const promoted = await own.call("EvaluationService/Preview", { environment: "staging", changeId: promotion.id });
  assert.deepEqual(
    promoted.groups.map((g) => `${g.flag} ${g.after}`),
    ["banner off", "chat on", "killed off", "search on"],
  );
  await assert.rejects(own.call("EvaluationService/Preview", { environment: "staging", changeId }), /staging has no such change request/);
  await own.call("ChangeService/Move", { id: changeId, move: "apply" });
  await assert.rejects(own.call("EvaluationService/Preview", { environment: "dev", changeId }), /nothing left to apply/);
});

test("review: a scheduled launch shows its effect, and counts the users who are affected later", async (t) => {
  const own = await startDevServer({
    flags: [{ key: "pilot", type: "boolean", enabled: false, variants, off: "off", default: { variant: "on" } }],
  });
  t.after(own.stop);
  await own.evaluateVariant("pilot");
  const schedule = { environment: "dev", flag: "pilot", action: "ENABLE", start: "2099-03-01T06:00:00Z" };
  const { changeId } = (await own.call("ScheduleService/Create", { schedule, write: { changeTitle: "Launch" } })).receipt;
  const { page } = await visit(t, browser, own.url, own.admin, `?env=dev&review=${changeId}`);
  assert.equal(await page.locator("p.effect").innerText(), "From 1 March 2099, 06:00 UTC: everyone gets on instead of off.");
  assert.deepEqual(await page.locator("p.effect code").allInnerTexts(), ["on", "off"]);
  await page.getByText("Affects 1 of 1 recent user").click();
  await page.getByText("of 1 recent user gets a different result later, and 0 at once").waitFor();
  assert.equal(await page.locator("output").innerText(), "1");
});

test("toggle: follows a scheduled launch, and turns the flag off", async (t) => {
  const own = await startDevServer({
    flags: [{ key: "pilot", type: "boolean", enabled: false, variants, off: "off", default: { variant: "on" } }],
  });
  t.after(own.stop);
  await eventually("a schedule for the next second", () => {
    const schedule = { environment: "dev", flag: "pilot", action: "ENABLE", start: new Date(Date.now() + 1000).toISOString() };
    return own.call("ScheduleService/Create", { schedule }).catch(() => false); // a slow machine may miss the time
  });
  await eventually("the launch", async () => (await own.evaluateVariant("pilot")) === "on");
  const { page } = await visit(t, browser, own.url, own.admin, "?env=dev&flag=pilot");
  await page.getByRole("switch", { name: "Targeting", checked: true }).click();
  await page.getByRole("button", { name: "Save" }).click();
  await page.getByText("Saved: pilot").waitFor();
  await page.getByRole("switch", { name: "Targeting", checked: false }).waitFor();
  assert.equal(await own.evaluateVariant("pilot"), "off");
});
