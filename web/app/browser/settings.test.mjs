// Settings: members, keys, environments, integrations and triggers.
import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { browser, newPage, signIn, startDevServer } from "./harness.mjs";
import { pasteInto, typeInto } from "./typing.mjs";

const boolean = {
  type: "boolean",
  enabled: true,
  variants: [
    { key: "on", value: true },
    { key: "off", value: false },
  ],
  off: "off",
  default: { variant: "on" },
};
const dev = { environment: "dev" };
const received = [];
const pageErrors = [];
let hoist, page, dialog, receiver, receiverUrl;

before(async () => {
  hoist = await startDevServer({
    flags: [
      { ...boolean, key: "checkout", owner: "payments" },
      { ...boolean, key: "search" },
    ],
    segments: [{ key: "vip", include: ["a"] }],
  });
  receiver = createServer(async (request, response) => {
    received.push({ url: request.url, headers: request.headers, body: await text(request) });
    response.writeHead(request.url === "/hook" ? 200 : 404).end();
  });
  await once(receiver.listen(0, "127.0.0.1"), "listening");
  receiverUrl = `http://127.0.0.1:${receiver.address().port}`;
  page = await newPage(browser);
  await signIn(page, hoist.url, hoist.admin);
  page.on("pageerror", (e) => pageErrors.push(e.message));
  dialog = page.getByRole("dialog");
});

after(async () => {
  await page?.context().close();
  hoist?.stop();
  receiver?.close();
  assert.deepEqual(pageErrors, []);
});

const navigateTo = (address) =>
  page.evaluate(`history.pushState(null, "", "?env=dev&at=settings&${address}"); dispatchEvent(new PopStateEvent("popstate"))`);
const clickButton = (name, scope = page) => scope.getByRole("button", { name, exact: true }).click();
const row = (name) => page.getByRole("row").filter({ has: page.getByRole("rowheader", { name }) });
const storedEnvironment = async (key) => (await hoist.call("EnvironmentService/List", {})).environments.find((e) => e.key === key);
const tokenForSecret = async (secret) => (await hoist.call("TokenService/Self", {}, secret)).token;
const httpStatusWithToken = async (secret) =>
  (
    await fetch(`${hoist.url}/hoist.v1.TokenService/Self`, {
      method: "POST",
      headers: { Authorization: `Bearer ${secret}`, "Content-Type": "application/json" },
      body: "{}",
    })
  ).status;

/** fillFields types into the dialog's fields, each found by the start of its label. */
async function fillFields(fields) {
  for (const [label, value] of Object.entries(fields)) {
    await typeInto(dialog.getByLabel(new RegExp(`^${label}`)), value);
  }
}

async function submit(action) {
  await clickButton(action, dialog);
  await dialog.waitFor({ state: "detached" });
}

async function submitRejected(action, message) {
  await clickButton(action, dialog);
  await dialog.getByRole("alert").getByText(message).waitFor();
}

async function submitForSecret(action) {
  await clickButton(action, dialog);
  const secret = await dialog.locator(".secret").innerText();
  await submit("Done");
  return secret;
}

test("members: a colleague acts as themself until they are offboarded", async () => {
  await navigateTo("section=members");
  await clickButton("Add member");
  await fillFields({ "User name": " " });
  await submitRejected("Add", "User name: enter");
  await fillFields({
    "User name": "bob",
    Email: "bob@example.com",
    "Add to Scope": "owner:payments",
    "Add to Approver groups": "sre",
    Expiry: "30",
  });
  await dialog.getByRole("radio", { name: "Approver" }).check();
  await dialog.getByLabel("All environments").uncheck();
  await submitRejected("Add", "choose at least one");
  await dialog.getByLabel("dev", { exact: true }).check();
  await dialog.getByLabel("production").check();
  await assertAccessible(page);
  const secret = await submitForSecret("Add");
  const token = await tokenForSecret(secret);
  assert.deepEqual(
    [token.owner, token.email, token.role, token.environments, token.scope, token.groups],
    ["bob", "bob@example.com", "approver", ["dev", "production"], ["owner:payments"], ["sre"]],
  );
  assert.equal(Math.round((Date.parse(token.expires) - Date.parse(token.createdAt)) / 86_400_000), 30);
  await row(/^bob/).getByText("Approver in dev, production, limited to owner:payments").waitFor();
  await row(/^bob/).getByText("Has an unnamed token from").waitFor();
  await assertAccessible(page, "unnamed-token");

  const { receipt } = await hoist.call("FlagService/Put", {
    environment: "production",
    flag: { ...boolean, key: "new", owner: "payments" },
    write: { changeTitle: "New flag" },
  });
  await hoist.call("ChangeService/Move", { id: receipt.changeId, move: "approve" }, secret);
  const { secret: key } = await hoist.call("TokenService/Create", { kind: "srv", name: "shop", owner: "bob", environments: ["dev"] });
  await clickButton("Offboard bob");
  await dialog.getByText("Unnamed token: approver token of bob").waitFor();
  await dialog.getByText("New flag: change request in production").waitFor();
  await dialog.getByText("shop: server-side SDK key").waitFor();
  assert.equal(await httpStatusWithToken(secret), 200, "the preview changes nothing");
  await submit("Offboard");
  assert.deepEqual([await httpStatusWithToken(secret), await httpStatusWithToken(key)], [401, 200]);
  await page.getByLabel("Include users who can no longer sign in").check();
  await row(/^bob/).getByText("No valid token").waitFor();
  await assertAccessible(page);
});

test("keys: a scoped client key, and a service token with its own identity", async () => {
  await page.getByRole("link", { name: "Applications" }).click();
  await page.getByRole("link", { name: "SDK keys" }).click();
  await clickButton("New SDK key");
  await dialog.getByLabel("Type").selectOption("cli");
  await fillFields({ Name: "web", "Add to Allowed origins": "https://a.example", "Add to Scope": "key:check*", "Rate limit": "200" });
  const secret = await submitForSecret("Create");
  const key = await tokenForSecret(secret);
  assert.deepEqual(
    [key.kind, key.environments, key.origins, key.scope, key.rate, key.expires],
    ["cli", ["dev"], ["https://a.example"], ["key:check*"], 200, undefined],
  );
  await clickButton("Revoke web", page.getByRole("table", { name: "SDK keys" }));
  await submit("Revoke");
  assert.equal(await httpStatusWithToken(secret), 401);

  await navigateTo("section=tokens");
  await clickButton("New service token");
  await fillFields({ Name: "ci" });
  const service = await tokenForSecret(await submitForSecret("Create"));
  assert.deepEqual([service.owner, service.role, service.everywhere], ["ci", "editor", undefined]);
  await page.getByRole("table", { name: "Service tokens" }).getByText("ci", { exact: true }).waitFor();
});

test("policy: keeps concurrent changes of other fields, and reports those of edited fields", async () => {
  const setPolicy = (policy) => hoist.call("EnvironmentService/SetPolicy", { environment: "staging", policy, fields: Object.keys(policy) });
  await navigateTo("");
  await clickButton("Edit the policy of staging");
  await clickButton("Add group");
  await fillFields({ "Required approvals": "2", "Group 1": "pay", "Add to Scope of group 1": "owner:payments", "Maximum step": "12.5" });
  await dialog.getByLabel("Protected").check();
  await dialog.getByLabel("production").check();
  await assertAccessible(page);
  await setPolicy({ temporaryOwner: true });
  // This save arrives after the form has checked for conflicts, so only the server can detect it.
  await page.route(
    "**/hoist.v1.EnvironmentService/SetPolicy",
    (route) => setPolicy({ requiredApprovals: 3 }).then(() => route.continue()),
    { times: 1 },
  );
  await submitRejected("Save", "another user changed Required approvals to “3”");
  assert.equal((await storedEnvironment("staging")).policy.requiredApprovals, 3);
  await submit("Save");
  const { policy } = await storedEnvironment("staging");
  assert.deepEqual(policy, {
    requiredApprovals: 2,
    approvers: ["pay"],
    approverScopes: { pay: { terms: ["owner:payments"] } },
    allowFrom: ["dev", "production"],
    protected: true,
    maxStep: 12.5,
    rollouts: "approval",
    temporaryOwner: true,
    guard: "off",
  });
  await row(/^staging/)
    .getByText("2 approvals from pay")
    .waitFor();
});

test("environments: clone with kills, reorder, budget, freeze and delete", async () => {
  await hoist.call("FlagService/Kill", { ...dev, key: "search" });
  await navigateTo("environment=dev");
  await clickButton("Clone");
  await fillFields({ Key: "qa" });
  await dialog.getByLabel("Copy the policy").check();
  await submit("Clone");
  const [source, clone] = [await storedEnvironment("dev"), await storedEnvironment("qa")];
  assert.deepEqual([clone.declaredHash, clone.segments, clone.policy.requiredApprovals], [source.declaredHash, 1, undefined]);
  assert.ok((await hoist.call("FlagService/Get", { environment: "qa", key: "search" })).state.killed);
  await hoist.call("FlagService/Unkill", { ...dev, key: "search" });

  const budgetStatus = () => hoist.call("RolloutService/GetBudget", { environment: "qa" });
  await clickButton("Set budget");
  await fillFields({ Objective: "99.95", "Prometheus address": receiverUrl });
  await pasteInto(dialog.getByLabel("Query for failed"), "bad[{{window}}]");
  await pasteInto(dialog.getByLabel("Query for all"), "all[{{window}}]");
  await submit("Save");
  await clickButton("Edit budget");
  await fillFields({ Period: "7d" });
  const concurrent = JSON.stringify({ objective: 0.9995, address: receiverUrl, bad: "bad[{{window}}]", total: "other[{{window}}]" });
  await page.route(
    "**/hoist.v1.RolloutService/SetBudget",
    (route) => hoist.call("RolloutService/SetBudget", { environment: "qa", budget: concurrent }).then(() => route.continue()),
    { times: 1 },
  );
  await submit("Save");
  const { budget } = await budgetStatus();
  assert.deepEqual([budget.objective, budget.period, budget.address, budget.total], [0.9995, "168h0m0s", receiverUrl, "other[{{window}}]"]);
  await page.getByText("other[{{window}}]").waitFor(); // only the budget that the screen shows can be removed
  await clickButton("Remove budget");
  await submit("Remove");

  await clickButton("Freeze");
  await dialog.getByText("Duration and extent").click();
  await fillFields({ Duration: "2h" });
  await dialog.getByLabel("Planned window").check();
  await submit("Freeze");
  const [freeze] = (await budgetStatus()).freezes;
  assert.deepEqual([freeze.kind, Date.parse(freeze.until) - Date.parse(freeze.since)], ["window", 7_200_000]);
  await row("qa").waitFor();
  await assertAccessible(page);
  await navigateTo("");
  await clickButton("Unfreeze qa");
  await submit("Unfreeze");
  assert.deepEqual(Object.keys(await budgetStatus()), ["position"]);

  await clickButton("Reorder");
  await clickButton("Move qa up");
  await page.locator('[aria-label="Move qa up"]:focus').waitFor();
  await page.keyboard.press("Enter");
  await submit("Save");
  assert.deepEqual(
    (await hoist.call("EnvironmentService/List", {})).environments.map((e) => e.key),
    ["dev", "qa", "staging", "production"],
  );

  await navigateTo("environment=production");
  await page.getByRole("heading", { name: "production" }).waitFor();
  await clickButton("Delete");
  await page.getByText("turn off Protected in its policy first").waitFor();
  await navigateTo("environment=qa");
  await page.getByRole("heading", { name: "qa" }).waitFor();
  await clickButton("Delete");
  await fillFields({ "Type qa": "qa" });
  await submit("Delete");
  assert.equal(await storedEnvironment("qa"), undefined);
});

test("integrations: add, test, repair and delete a signed webhook", async () => {
  await navigateTo("section=integrations");
  await clickButton("Add integration");
  await dialog.getByLabel("Type").selectOption("json");
  await fillFields({ Name: "ci", "Add to Events": "flag.killed", "Add to Owners": "paymnts" });
  await dialog.getByText("No flag has the owner “paymnts”").waitFor();
  await fillFields({ "Add to Owners": "payments" });
  await pasteInto(dialog.getByLabel("Webhook URL"), `${receiverUrl}/wrong`);
  await clickButton("Generate");
  const secret = await dialog.getByRole("textbox", { name: "Signing secret" }).inputValue();
  await assertAccessible(page);
  await submit("Add");
  await clickButton("Send test");
  await page.getByText(/Test failed for ci: .*404/).waitFor();
  await page.getByText("Failing").waitFor();

  await clickButton("Edit");
  assert.equal(await dialog.getByLabel("Webhook URL").inputValue(), "");
  await pasteInto(dialog.getByLabel("Webhook URL"), `${receiverUrl}/hook`);
  const settings = { format: "json", events: ["flag.killed"], owners: ["payments"], description: "<b>concurrent</b>" };
  assert.deepEqual((await hoist.call("NotificationService/Get", { key: "ci" })).target.settings, {
    format: "json",
    events: settings.events,
    owners: settings.owners,
  });
  await hoist.call("NotificationService/Update", { key: "ci", settings });
  await submit("Save");
  assert.deepEqual((await hoist.call("NotificationService/Get", { key: "ci" })).target.settings, settings);
  await clickButton("Send test");
  await page.getByText("Test delivered").waitFor();
  const { headers, body } = received.find((request) => request.url === "/hook");
  const signature = createHmac("sha256", secret)
    .update(`${headers["webhook-id"]}.${headers["webhook-timestamp"]}.${body}`)
    .digest("base64");
  assert.ok(headers["webhook-signature"].includes(signature), "the edit kept the secret");
  await page.getByRole("table", { name: "Last deliveries" }).getByText("Delivered").waitFor();
  await page.getByText(settings.description).waitFor();
  await assertAccessible(page);
  await clickButton("Delete");
  await submit("Delete");
  await page.getByText("No integrations yet").waitFor();
});

test("integrations: a failed read is not an empty list, and a missing secrets key is explained", async () => {
  const list = "**/hoist.v1.NotificationService/List";
  await navigateTo("");
  await page.route(list, (route) => route.fulfill({ status: 503, json: { message: "unavailable" } }));
  await page.getByRole("link", { name: "Integrations" }).click();
  await page.getByText("Could not load the integrations").waitFor();
  assert.equal(await page.getByText("No integrations yet").count(), 0);
  await page.route(list, (route) => route.fulfill({ json: { secretsKeyMissing: true } }));
  await page.getByRole("button", { name: "Retry" }).or(page.getByText("Integrations need a secrets key")).click(); // a poll may come first
  await page.getByText("--secrets-key-file").waitFor();
  assert.equal(await page.getByRole("button", { name: "Add integration" }).getAttribute("aria-disabled"), "true");
  await page.unroute(list);
});

test("triggers: the shown URL kills the flag until the trigger is revoked", async () => {
  await navigateTo("section=triggers");
  await clickButton("New trigger");
  await fillFields({ Name: "errors", "Add to Flags": "checkout" });
  const url = await submitForSecret("Create");
  await row("errors").getByText("none recorded").waitFor();
  const fireTrigger = async () => (await fetch(url, { method: "POST", body: '{"title": "High error rate"}' })).status;
  assert.deepEqual([await fireTrigger(), await hoist.evaluateVariant("checkout")], [200, "off"]);
  await page.evaluate(`history.pushState(null, "", "?env=dev&flag=checkout&tab=settings"); dispatchEvent(new PopStateEvent("popstate"))`);
  await row("errors").getByText("High error rate").waitFor();
  await assertAccessible(page);
  await clickButton("Revoke errors");
  await submit("Revoke");
  assert.equal(await fireTrigger(), 401);
});

test("tokens: revoking the last admin token states what follows, and needs its name", async (t) => {
  const own = await startDevServer({ flags: [] });
  t.after(() => own.stop());
  const { token } = await own.call("TokenService/Self", {});
  for (const other of (await own.call("TokenService/List", {})).tokens.filter(({ id, role }) => role === "admin" && id !== token.id)) {
    await own.call("TokenService/Revoke", { id: other.id });
  }
  const tab = await newPage(browser);
  t.after(() => tab.context().close());
  await signIn(tab, own.url, own.admin);
  await tab.evaluate(`history.pushState(null, "", "?env=dev&at=settings&section=members"); dispatchEvent(new PopStateEvent("popstate"))`);
  await tab.getByRole("button", { name: `Revoke token ${token.name} of` }).click();
  await clickButton("Revoke", tab.getByRole("dialog"));
  const confirmation = tab.getByRole("dialog").filter({ hasText: "hoist token recover" });
  await pasteInto(confirmation.getByRole("textbox"), token.name);
  await own.call("TokenService/Self", {});
  await Promise.all([tab.waitForResponse((r) => r.url().endsWith("/Revoke") && r.ok()), clickButton("Revoke", confirmation)]);
  await assert.rejects(own.call("TokenService/Self", {}));
});

// It deletes production, so it comes last.
test("environments: a clone into a protected environment is proposed", async () => {
  await hoist.call("EnvironmentService/SetPolicy", { environment: "staging", policy: { allowFrom: ["dev"] }, fields: ["allowFrom"] });
  for (const { id } of (await hoist.call("ChangeService/List", { environment: "production", open: true })).changes ?? []) {
    await hoist.call("ChangeService/Move", { id, move: "cancel" });
  }
  await hoist.call("EnvironmentService/SetPolicy", { environment: "production", policy: { protected: false }, fields: ["protected"] });
  await hoist.call("EnvironmentService/Delete", { key: "production" });
  await navigateTo("environment=dev");
  await page.getByRole("heading", { name: "dev", exact: true }).waitFor();
  await clickButton("Clone");
  await fillFields({ Key: "production" });
  await submit("Clone");
  await page.getByText("production is protected, so a change request with the copy was opened.").waitFor();
  const [{ id }] = (await hoist.call("ChangeService/List", { environment: "production", open: true })).changes;
  assert.deepEqual((await hoist.call("ChangeService/Get", { id })).change.items.map((item) => item.key).sort(), [
    "checkout",
    "search",
    "vip",
  ]);
});
