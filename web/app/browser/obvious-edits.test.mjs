// The obvious way to exclude a customer, run a trial, undo an edit and share a result, and what an incident shows.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { addKeyRule, browser, chooseLater, startDevServer, visit } from "./harness.mjs";
import { typeInto, waitForPolls } from "./typing.mjs";

const pro = { id: "pro", if: [{ attribute: "plan", operator: "in", values: ["pro"] }], then: { variant: "on" } };
const flag = (key, rules = [pro]) => ({ key, type: "boolean", enabled: true, default: "off", rules });
const definitions = {
  segments: [
    { key: "inner", include: ["globex"] },
    { key: "outer", rules: [{ if: [{ operator: "segment", values: ["inner"] }] }] },
  ],
  flags: [
    ...["reports", "trial", "undone", "linked", "promoted"].map((key) => flag(key)),
    { ...flag("unreleased", []), enabled: false },
    flag("nested", [{ ...pro, if: [{ operator: "segment", values: ["outer"] }] }]),
  ],
};

let hoist;
before(async () => {
  hoist = await startDevServer(definitions);
});
after(() => hoist?.stop());

const button = (scope, name) => scope.getByRole("button", { name, exact: true });
const open = async (t, address) => (await visit(t, browser, hoist.url, hoist.admin, `?env=dev&${address}`, { timezoneId: "UTC" })).page;

test("rules: a new exclusion precedes the other rules, and keeps the focus", async (t) => {
  const page = await open(t, "flag=reports");
  await addKeyRule(page);
  await typeInto(page.getByLabel("Add to Values"), "acme");
  await page.getByLabel("Variant to serve").focus();
  await page.getByLabel("Variant to serve").selectOption("off");
  await page.locator(".rules > :first-child select:focus").waitFor();
  await button(page, "Save").click();
  await page.getByText("Saved: reports").waitFor();
  const served = ["acme", "globex"].map((targetingKey) => hoist.evaluateVariant("reports", { targetingKey, plan: "pro" }));
  assert.deepEqual(await Promise.all(served), ["off", "on"]);
});

test("until: ends a new target, and the reason does not replace the title", async (t) => {
  const page = await open(t, "flag=trial");
  await button(page, "Add targets").click();
  await typeInto(page.getByLabel("Add to Targets of on"), "acme");
  await chooseLater(page, "2040-01-05T09:00", "2040-01-07T09:00");
  await typeInto(page.getByLabel("Reason for the change"), "Sales");
  await button(page, "Schedule").click();
  await page.getByText("Scheduled for").waitFor();
  const variantOn = async (day) => {
    const request = { environment: "dev", key: "trial", context: { targetingKey: "acme" }, at: `2040-01-0${day}T09:00:00Z` };
    return (await hoist.call("HistoryService/EvaluateAt", request)).evaluations[0].variant;
  };
  assert.deepEqual(await Promise.all([4, 6, 7].map(variantOn)), ["off", "on", "off"]);
  const [{ title, notes }] = (await hoist.call("ChangeService/List", { open: true })).changes;
  assert.deepEqual([title, notes], ["Release trial to 1 listed user for a limited time", "Sales"]);
});

test("undo: is offered only for an ordinary edit, and only at its revision", async (t) => {
  const setEnabled = (enabled) => hoist.call("FlagService/SetEnabled", { key: "undone", enabled });
  const served = () => hoist.evaluateVariant("undone", { plan: "pro" });
  const { receipt } = await setEnabled(false);
  const page = await open(t, "flag=undone&tab=history");
  const [undo, dialog] = [button(page, "Undo the last edit of undone"), page.getByRole("dialog")];
  const assertNoUndo = async (rows) => {
    await page
      .locator(".timeline > li")
      .nth(rows - 1)
      .waitFor();
    await waitForPolls(page, 3);
    assert.equal(await undo.count(), 0);
  };
  await undo.click();
  await button(dialog, "Undo").click();
  await assertNoUndo(3);
  assert.equal(await served(), "on");

  await hoist.call("HistoryService/Revert", { environment: "dev", at: receipt.revision });
  await assertNoUndo(4);

  await setEnabled(true);
  await undo.click();
  await dialog.waitFor();
  await hoist.call("FlagService/EditTags", { keys: ["undone"], add: ["later"] });
  await button(dialog, "Undo").click();
  await dialog.getByRole("alert").waitFor();
  assert.equal(await served(), "on");
  await button(dialog, "Cancel").click();

  await hoist.call("FlagService/Kill", { key: "undone" });
  await assertNoUndo(7);
});

test("View as user: names a missing attribute, and its address is a link to the result", async (t) => {
  const page = await open(t, "flag=linked");
  await typeInto(page.getByLabel("Targeting key"), "ann");
  await page.getByText("off without plan").waitFor();
  await typeInto(page.getByLabel("plan", { exact: true }), "pro");
  await page.reload();
  await page.locator(".answer", { hasText: /^ann gets\s*on\s*by the rule/ }).waitFor();
  await assertAccessible(page);
});

test("flag list: finds a customer through nested segments", async (t) => {
  const page = await open(t, "find=globex");
  await page.getByRole("link", { name: "nested" }).waitFor();
  assert.equal(await page.locator("tr.flag").count(), 1);
});

test("kill: is reported as not killed only if every attempt was rejected", async (t) => {
  const page = await open(t, "flag=linked");
  const codes = ["DENIED", "UNKNOWN_OUTCOME", "DENIED"];
  await page.route(/FlagService\/Kill$/, (route) =>
    route.request().postDataJSON().write.dryRun
      ? route.continue()
      : route.fulfill({
          status: 503,
          json: { message: "it failed", details: [{ type: "hoist.v1.ErrorInfo", debug: { code: codes.shift() } }] },
        }),
  );
  await button(page, "Kill").click();
  for (const outcome of [/^Not killed\. It failed\.$/, /^Possibly not killed\./]) {
    await button(page, "Kill now").click();
    await page.locator("#question + [role=alert]", { hasText: outcome }).waitFor();
  }
  assert.equal(await page.getByText("immediately").count(), 0);
});

test("draft bar: hides the effect of the previous draft", async (t) => {
  const page = await open(t, "flag=unreleased");
  const effect = page.locator(".draft-bar .effect");
  await page.getByRole("switch", { name: "Targeting" }).click();
  await effect.waitFor();
  const held = new Promise((resolve) => void page.route(/FlagService\/Put$/, resolve));
  await button(page, "serve “on” by default").click();
  const route = await held;
  assert.equal(await page.locator(".draft-bar .previewed").innerText(), "Computing the effect…");
  await route.continue();
  await effect.getByText(/Everyone gets on/).waitFor();
});

test("bulk Turn on: links to a flag that would reach no users", async (t) => {
  const page = await open(t, "");
  await page.getByRole("checkbox", { name: "Select unreleased" }).check();
  await button(page, "Turn on").click();
  await page.getByRole("dialog").getByRole("link", { name: "unreleased" }).click();
  await page.getByRole("switch", { name: "Targeting" }).click();
  await button(page, "serve “on” by default").waitFor();
});

test("revalidated promotion: the approver cannot apply it, and the author must read the new diff", async (t) => {
  await hoist.call("EnvironmentService/SetPolicy", {
    environment: "staging",
    policy: { requiredApprovals: 1 },
    fields: ["requiredApprovals"],
  });
  const { secret } = await hoist.call("TokenService/Create", { kind: "adm", role: "approver", owner: "bob" });
  const request = { sourceEnvironment: "dev", targetEnvironment: "staging", promotionType: "SELECTIVE", flagIds: ["promoted"] };
  const { promotion } = await hoist.call("PromotionService/Create", { ...request, validate: true });
  const { page: bob } = await visit(t, browser, hoist.url, secret, `?env=staging&review=${promotion.id}`);
  const notice = /The diff was replaced after admin proposed it\. bob revalidated it/;
  await button(bob, "Approve and apply").waitFor();
  assert.equal(await bob.getByText("The diff was replaced").count(), 0);

  await hoist.call("FlagService/EditTags", { environment: "dev", keys: ["promoted"], add: ["later"] });
  await button(bob, "Revalidate").click();
  await bob.getByText(notice).waitFor();
  await button(bob, "I have read the new diff").click();
  await button(bob, "Approve").click();
  await bob.getByText("1 of 1 approved").waitFor();
  await bob.getByText("admin or another user who has not approved it must apply it").waitFor();
  assert.equal(await bob.getByRole("button", { name: /^(Apply|Schedule)$/ }).count(), 0);

  const author = await open(t, `review=${promotion.id}`);
  await author.getByText(notice).waitFor();
  assert.equal(await button(author, "Apply").count(), 0);
  await button(author, "I have read the new diff").click();
  await button(author, "Apply").click();
  await author.locator(".badge", { hasText: /^Applied$/ }).waitFor();
});
