// The first hour of a team of two, from an empty server to an archived flag. Every write is made in the web UI; the API only checks results
// and plays the application.
import assert from "node:assert/strict";
import { test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { startEmptyServer } from "./empty-server.mjs";
import { addMetric, chooseAction, eventually, launchBrowser, visit } from "./harness.mjs";
import { copySnippet, hasJava, runSnippet } from "./snippets.mjs";
import { pasteInto, waitForPolls, typeInto } from "./typing.mjs";

const flag = "new-checkout";

const button = (scope, name) => scope.getByRole("button", { name, exact: true });
const link = (scope, name) => scope.getByRole("link", { name, exact: true });
const field = (scope, label) => scope.getByLabel(label, { exact: true });
const goTo = (page, name) => page.locator("nav.nav").getByRole("link", { name }).click();
const selectEnvironment = (page, name) => page.getByRole("navigation", { name: "Environment" }).getByRole("link", { name }).click();

async function confirmDialog(page, action) {
  await button(page.getByRole("dialog"), action).click();
  await page.getByRole("dialog").waitFor({ state: "detached" });
}

async function openFlag(page, tab = "Targeting") {
  await goTo(page, "Flags");
  await link(page.getByRole("table"), flag).click();
  await link(page.getByRole("navigation", { name: "Flag" }), tab).click();
}

async function selectSdk(page, sdk) {
  await link(page.getByRole("navigation", { name: "SDK" }), sdk).click();
  await link(page, sdk).and(page.locator("[aria-current]")).waitFor();
}

async function save(page) {
  await button(page, "Save").click();
  await page.getByText("Not saved yet").waitFor({ state: "detached" });
}

async function approve(page, title) {
  await goTo(page, "Reviews");
  await page.getByRole("link", { name: title }).click();
  await button(page, "Approve and apply").click();
  await page.getByText(/^Approved and applied/).waitFor();
}

test("first hour: a team of two gets from an empty server to an archived flag without the CLI", async (t) => {
  const [{ url, token, mocks, post }, browser] = await Promise.all([startEmptyServer(t), launchBrowser()]);
  const { page: admin } = await visit(t, browser, url, token, "", { checklist: true, permissions: ["clipboard-read", "clipboard-write"] });
  t.after(() => browser.close());
  const dialog = admin.getByRole("dialog");
  const checklist = admin.getByRole("region", { name: "Get started" });
  const read = async (procedure, request) => {
    const response = await post(`/hoist.v1.${procedure}`, request, token);
    assert.ok(response.ok, `${procedure}: ${response.message}`);
    return response;
  };
  const sdkKeys = {};
  const evaluate = (env, targetingKey) => post(`/ofrep/v1/evaluate/flags/${flag}`, { context: { targetingKey } }, sdkKeys[env]);
  const users = Array.from({ length: 100 }, (_, i) => `visitor-${i}`);
  const countServed = async () =>
    (await Promise.all(users.map((user) => evaluate("production", user)))).filter((result) => result.value).length;

  /** step runs a subtest, and ends the test if it fails, because every step builds on the previous ones. */
  const step = async (name, run) => {
    let passed = false;
    await t.test(name, async () => {
      await run().catch(async (e) => {
        t.diagnostic(`The admin's screen: ${await admin.locator("body").innerText()}`);
        throw e;
      });
      passed = true;
    });
    assert.ok(passed, `step failed: ${name}`);
  };

  await step("create a flag, which opens no request", async () => {
    await checklist.getByText("1 of 5 done").waitFor();
    await checklist.getByText("You have dev, staging, production (protected).").waitFor();
    await assertAccessible(admin);
    await button(checklist, "Create a flag").click();
    await typeInto(field(dialog, "Name"), "New checkout");
    await dialog.getByText("Advanced").click();
    await field(dialog, "Available to client-side SDKs").check();
    await confirmDialog(admin, "Create");
    await admin.getByText(`Created ${flag} in dev, staging.`, { exact: true }).waitFor();
    assert.equal((await read("ChangeService/List", {})).changes, undefined);
    assert.deepEqual(
      (await read("EnvironmentService/List", {})).environments.map((e) => e.flags ?? 0),
      [1, 1, 0],
    );
  });

  await step("target a customer", async () => {
    await admin.getByRole("switch", { name: "Targeting" }).click();
    await admin.getByRole("button", { name: "Add targets" }).click();
    await typeInto(field(admin, "Add to Targets of on"), "user-1");
    await admin.keyboard.press("Enter");
    await save(admin);
  });

  const sdks = ["Go", "Node", "Python", ...(hasJava ? ["Java"] : []), "Browser"];
  const waitForFirstEvaluation = (sdk) => admin.getByText(`Evaluation received from my-${sdk.toLowerCase()}-app.`).waitFor();
  let outputs;

  await step("copy the snippet of each SDK", async () => {
    await goTo(admin, "Flags");
    await checklist.getByText("2 of 5 done").waitFor();
    await link(checklist, "Connect an application").click();
    await button(admin, "Create server-side key").press("Enter");
    sdkKeys.dev = await admin.getByText(/^hst_srv_\w+$/).innerText();
    const snippets = {};
    for (const sdk of [...sdks, "curl"]) {
      await selectSdk(admin, sdk);
      if (sdk === "Browser") {
        await button(admin, "Create client-side key").press("Enter");
      }
      await admin.getByText(`Waiting for the first evaluation from my-${sdk.toLowerCase()}-app`).waitFor();
      snippets[sdk] = await copySnippet(admin);
    }
    assert.equal(JSON.parse(await runSnippet("curl", snippets.curl)).value, true);
    await waitForFirstEvaluation("curl");
    await assertAccessible(admin);
    await selectSdk(admin, "Go");
    await waitForPolls(admin);
    await admin.getByText("Waiting for the first evaluation from my-go-app").waitFor();
    // The programs run during the next steps, none of which changes what user-1 gets in dev.
    outputs = Promise.all(sdks.map((sdk) => runSnippet(sdk, snippets[sdk], browser).catch((e) => e.message)));
  });

  await step("upload a CSV segment and target it", async () => {
    await goTo(admin, "Segments");
    await button(admin, "New segment").click();
    await typeInto(dialog.getByLabel(/^Key/), "beta");
    await confirmDialog(admin, "Create");
    await button(admin, "Upload CSV").click();
    await admin
      .getByLabel("CSV file")
      .setInputFiles({ name: "beta.csv", mimeType: "text/csv", buffer: Buffer.from('Company,Customer\n"Shop, Inc.",c-17\nStore,c-42\n') });
    await dialog.getByLabel("Column with the keys").selectOption("Customer");
    await confirmDialog(admin, "Add keys");
    await button(admin, "Save").click();
    await admin.getByText("Saved: beta").waitFor();
    await openFlag(admin);
    await button(admin, "Add a rule").click();
    await button(admin, "Use a segment").click();
    await admin.getByLabel("Add to Segments").and(admin.locator(":focus")).waitFor();
    await typeInto(admin.getByLabel("Add to Segments"), "beta");
    await admin.keyboard.press("Enter");
    await save(admin);
    assert.deepEqual(await Promise.all(["user-1", "c-17", "c-42", "c-43"].map(async (user) => (await evaluate("dev", user)).value)), [
      true,
      true,
      true,
      false,
    ]);
  });

  let colleague;

  await step("add a colleague", async () => {
    await goTo(admin, "Flags");
    await checklist.getByText("3 of 5 done").waitFor();
    await link(checklist, "Add a colleague").click();
    await button(admin, "Add member").click();
    await typeInto(dialog.getByLabel(/^User name/), "colleague");
    assert.ok(await dialog.getByRole("radio", { name: /^Approver/ }).isChecked(), "the first colleague can approve");
    await button(dialog, "Add").click();
    const secret = await dialog.locator(".secret").innerText();
    await confirmDialog(admin, "Done");
    ({ page: colleague } = await visit(t, browser, url, secret, "?env=production"));
    await goTo(admin, "Flags");
    await checklist.getByText("4 of 5 done").waitFor();
    await link(checklist, "Manage environments").click();
  });

  await step("set production's policy", async () => {
    await button(admin, "Edit the policy of production").click();
    await typeInto(dialog.getByLabel(/^Maximum step/), "50");
    await confirmDialog(admin, "Save");
    const { policy } = (await read("EnvironmentService/List", {})).environments.at(-1);
    assert.deepEqual([policy.protected, policy.requiredApprovals, policy.maxStep], [true, 1, 50]);
  });

  await step("connect Slack", async () => {
    await link(admin, "Integrations").click();
    await button(admin, "Add integration").click();
    await typeInto(dialog.getByLabel(/^Name/), "team");
    await pasteInto(dialog.getByLabel("Webhook URL"), `${mocks.url}/slack`);
    await confirmDialog(admin, "Add");
    await button(admin, "Send test").click();
    await admin.getByText("Test delivered").waitFor();
    assert.ok(mocks.slackMessages.some((message) => /test/i.test(JSON.parse(message).text)));
  });

  await step("approve each other's changes", async () => {
    await goTo(admin, "Flags");
    await button(admin, "New flag").click();
    await typeInto(field(dialog, "Name"), "New checkout");
    for (const env of ["dev", "staging"]) {
      await field(dialog, env).uncheck();
    }
    await field(dialog, "production").check();
    await confirmDialog(admin, "Create");
    await approve(colleague, `New flag ${flag}`);
    await openFlag(colleague);
    await colleague.getByRole("switch", { name: "Targeting" }).click();
    await colleague.getByRole("button", { name: "Propose", exact: true }).click();
    await colleague.getByText("Change request opened").waitFor();
    const enabled = async () => Boolean((await read("FlagService/Get", { environment: "production", key: flag })).state.flag.enabled);
    assert.equal(await enabled(), false);
    await approve(admin, /Turn on targeting/);
    assert.equal(await enabled(), true);
  });

  await step("see the first evaluation of each SDK", async () => {
    assert.deepEqual(
      await outputs,
      sdks.map((sdk) => `${flag}: ${sdk === "Python" ? "True" : "true"}`),
    );
    await goTo(admin, "Flags");
    await selectEnvironment(admin, "dev");
    await admin.getByRole("table").waitFor();
    await openFlag(admin, "Usage");
    await admin.getByRole("row", { name: /^my-python-app 1 on 1/ }).waitFor();
    await link(admin, "Connect an application").click();
    for (const sdk of sdks) {
      await selectSdk(admin, sdk);
      await waitForFirstEvaluation(sdk);
    }
    await selectSdk(admin, "curl");
    await selectEnvironment(admin, "production");
    await button(admin, "Create server-side key").click();
    sdkKeys.production = await admin.getByText(/^hst_srv_\w+$/).innerText();
    assert.equal((await evaluate("production", "user-1")).value, false);
  });

  await step("run a guarded rollout, which rolls back", async () => {
    await openFlag(admin);
    await link(admin, "Roll out").click();
    await admin.getByRole("radio", { name: /^Quick/ }).check();
    await addMetric(admin, "Prometheus");
    const metric = admin.getByRole("group", { name: "Metric 1" });
    await typeInto(field(metric, "Name"), "errors");
    await pasteInto(field(metric, "Query"), 'errors{v="{{args.cohort}}"}');
    await typeInto(field(metric, "Limit"), "0.05");
    await typeInto(field(metric, "Tolerated failures"), "0");
    await typeInto(field(metric, "Interval"), "1s");
    await button(admin, "Propose").click();
    await admin.getByText("Change request opened").waitFor();
    assert.equal(await countServed(), 0);
    await approve(colleague, /^Roll out /);
    const served = await eventually("the first step", countServed);
    assert.ok(served < 35, `${served} of 100 users are in a step of 10 %`);
    mocks.errorRate = 0.2;
    await goTo(admin, "Rollouts");
    await admin.getByText("Rolled back", { exact: true }).first().waitFor();
    assert.equal(await countServed(), 0);
    await eventually("the Slack message", () =>
      mocks.slackMessages.some((message) => /rolled back/i.test(message) && message.includes(flag)),
    );
  });

  await step("run an experiment and ship its treatment", async () => {
    await openFlag(admin);
    await chooseAction(admin, "Create experiment");
    await button(admin, "New metric").click();
    await typeInto(dialog.getByLabel(/^Name/), "Orders");
    await typeInto(dialog.getByLabel(/^Event/), "purchase");
    await confirmDialog(admin, "Save");
    await admin.getByRole("radio", { name: "Use Orders as the primary metric" }).check();
    await button(admin, "Review and start").click();
    await confirmDialog(admin, "Propose");
    await approve(colleague, /^Start: /);
    await goTo(admin, "Experiments");
    await admin.getByRole("table").getByRole("link").first().click();
    await admin.getByText("No users counted yet").waitFor();
    const treated = await countServed();
    await post(
      "/api/v1/events",
      { outcomes: users.slice(0, 20).map((targetingKey) => ({ event: "purchase", units: { targetingKey } })) },
      sdkKeys.production,
    );
    await admin.getByText(`Exposed users: off ${100 - treated}, on ${treated}`).waitFor();
    await admin.getByText("Outcomes of orders: 20 matched").waitFor();
    await button(admin, "Ship on").click();
    await confirmDialog(admin, "Propose");
    await approve(colleague, /ship/i);
    assert.equal(await countServed(), 100);
  });

  await step("archive the flag everywhere", async () => {
    await openFlag(admin, "Usage");
    await admin
      .getByRole("list", { name: "Changes in this period" })
      .getByText(/Experiment (started|ended)/)
      .first()
      .waitFor();
    await link(admin.getByRole("navigation", { name: "Flag" }), "Settings").click();
    await waitForPolls(admin); // otherwise the dialog may show the flag as it was before the colleague's approval
    await button(admin, "Archive").click();
    await dialog.getByText("Loading…").first().waitFor({ state: "detached" });
    await field(dialog, "All environments").check();
    for (const env of ["dev", "production"]) {
      await dialog.getByText(`${env}: Flag ${flag} is evaluated by`).waitFor();
    }
    await dialog.getByText("No use was reported in staging").waitFor();
    await confirmDialog(admin, "Archive and propose");
    await admin.getByText(`Archived ${flag} in dev, staging. Change request opened in production.`).waitFor();
    await eventually("the request's title in Slack", () => mocks.slackMessages.some((message) => message.includes(`Archive ${flag}`)));
    await approve(colleague, /^Archive/);
    assert.deepEqual(
      [(await evaluate("dev", "user-1")).errorCode, (await evaluate("production", "user-1")).errorCode],
      ["FLAG_NOT_FOUND", "FLAG_NOT_FOUND"],
    );
  });

  await step("let editors kill", async () => {
    await goTo(admin, "Flags");
    await button(checklist, "Let editors kill").click();
    await dialog.getByText("Let editors kill in dev, staging, production").waitFor();
    await assertAccessible(admin);
    await confirmDialog(admin, "Save");
    await checklist.waitFor({ state: "detached" });
    await goTo(admin, "Segments");
    await goTo(admin, "Flags");
    await admin.getByRole("heading", { name: "Flags", exact: true }).waitFor();
    assert.equal(await checklist.count(), 0, "a complete checklist does not return");
    assert.deepEqual(
      (await read("EnvironmentService/List", {})).environments.map(({ policy }) => [policy.rollouts, policy.editorsMayKill]),
      [
        ["direct", true],
        ["direct", true],
        ["approval", true],
      ],
    );
  });
});
