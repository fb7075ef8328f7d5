// Rollouts that check the requests of an application.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Client } from "../../../sdk/node/dist/src/index.js";
import { assertAccessible } from "./accessibility.mjs";
import { browser, eventually, launchBrowser, startDevServer, visit } from "./harness.mjs";
import { typeInto } from "./typing.mjs";

test("request health: the form preselects the check where it works, and the rollout shows both rates", async (t) => {
  const flag = { type: "boolean", enabled: true, default: "off" };
  const hoist = await startDevServer({ flags: ["checkout", "unused"].map((key) => ({ ...flag, key })) });
  const flags = new Client({ addr: hoist.url, token: hoist.backend, application: "shop" });
  t.after(() => flags.close());
  t.after(hoist.stop);
  await flags.ready();
  const read = (procedure, request) => hoist.call(procedure, { environment: "dev", ...request });
  const evaluate = (user) => flags.boolean("checkout", false, { targetingKey: `user-${user}` });
  const sendRequests = async (count, isBroken) => {
    for (let user = 0; user < count; user++) {
      await flags.countRequest(() => evaluate(user) && isBroken && user % 4 === 0 && flags.failRequest());
    }
  };
  evaluate(0);
  await flags.flush();
  await eventually("the usage", async () => (await read("UsageService/Get", { key: "checkout" })).flag?.applications);

  const { page } = await visit(t, browser, hoist.url, hoist.admin, "?env=dev&start=checkout");
  const check = page.getByLabel("Watch Request health");
  await page.getByText(/Applications: .*shop/).waitFor();
  await page.getByRole("link", { name: "one line of middleware" }).waitFor();
  assert.equal(await check.isChecked(), false);

  await sendRequests(1, false);
  await eventually("the counting client", async () => (await read("DeliveryService/ListClients")).clients?.some((c) => c.countsRequests));
  await page.goto(`${hoist.url}/ui/?env=dev&start=unused`);
  await page.getByText(/shop \(just connected|^No application/).waitFor(); // the first text lasts for a minute
  assert.equal(await check.isChecked(), true, "the application that counts requests may evaluate a new flag soon");
  await check.uncheck();
  await page.getByText("Metrics: none").waitFor();
  await page.goto(`${hoist.url}/ui/?env=dev&start=checkout`);
  await page.getByText("Counted by shop.").waitFor();
  assert.equal(await check.isChecked(), true);
  await page.getByRole("radio", { name: "Quick" }).check();
  await page.getByRole("button", { name: "Edit requests" }).click();
  await page.getByLabel("Slower requests").check();
  await typeInto(page.getByLabel("Minimum requests"), "150");
  assert.equal(await page.getByLabel(/Tolerated failures|Interval/).count(), 0);
  await assertAccessible(page);
  await page.getByRole("button", { name: "Start now" }).click();
  await page.getByRole("heading", { name: /^Running at 10/ }).waitFor();
  const { rollout } = await read("RolloutService/Get", { id: new URL(page.url()).searchParams.get("rollout") });
  assert.match(rollout.plan.progressDeadline, /^1h/);
  assert.equal(rollout.plan.onDeadline, "pause");
  assert.deepEqual(rollout.plan.analysis.background.metrics[0].requests, { minRequests: 150, allow: ["slow"] });

  await eventually("the candidate", () => Array.from({ length: 300 }, (_, user) => evaluate(user)).includes(true));
  await sendRequests(300, false);
  await page.getByRole("row", { name: /^Requests waiting [1-9]/ }).waitFor();
  await page.getByRole("row", { name: /^Over .* \(allowed\)/ }).waitFor();
  assert.equal(
    await page
      .getByText(/\d+ of 150 requests/)
      .filter({ visible: true })
      .count(),
    1,
  );
  assert.doesNotMatch(await page.getByRole("main").innerText(), /more users|earlier failure/i);

  await sendRequests(3000, true);
  await page
    .getByRole("region", { name: "Rolled back" })
    .getByText(/of requests with on failed \(\d+ of \d+\), against 0\s%/)
    .waitFor();
  await page.getByRole("row", { name: /^Failed failing/ }).waitFor();
  await page.getByRole("img", { name: /^requests: new [1-9][\d.]*\s%, stable 0\s%/ }).waitFor();
});

/** For each flag: the counts of an affected group of users with the candidate, the marked row, and the number of affected groups. */
const symptoms = {
  hanging: [{ hanging: 30 }, /^Hanging failing/, 16],
  abandoned: [{ abandoned: 30 }, /^Abandoned failing/, 16],
  missing: [{ clientErrors: 30 }, /^4xx failing 30\s% 0\s%/, 16],
  redirects: [{ redirects: 30 }, /^Redirects failing/, 16],
  few: [{ clientErrors: 90 }, /^4xx waiting/, 5],
  slow: [{ durations: [0, 0, 0, 0, 0, 100] }, /^Over \d+\sms failing 100\s% 0\s%/, 16],
};

const customPlan = {
  target: { variant: "on" },
  steps: [{ setWeight: 10 }, { hold: "1h" }],
  analysis: { background: { metrics: [{ name: "requests", requests: {} }] } },
};

test("request health: the table replaces the chart where another symptom than failures decides", async (t) => {
  const hoist = await startDevServer({
    flags: Object.keys(symptoms).map((key) => ({ key, type: "boolean", enabled: true, default: "off" })),
  });
  const flags = new Client({ addr: hoist.url, token: hoist.backend, application: "shop" });
  t.after(() => flags.close());
  t.after(hoist.stop);
  await flags.ready();
  const call = (procedure, request, token) => hoist.call(procedure, { environment: "dev", ...request }, token);
  await flags.countRequest(() => Object.keys(symptoms).map((key) => flags.boolean(key, false, { targetingKey: "user-1" })));
  await flags.flush();
  await eventually("the counting client", async () => (await call("DeliveryService/ListClients")).clients?.some((c) => c.countsRequests));

  const ids = {};
  for (const [flag, [counts, , affected]] of Object.entries(symptoms)) {
    const start =
      flag === "redirects" ? { plan: JSON.stringify({ ...customPlan, name: flag, flag }) } : { fromTemplate: { flag, variant: "on" } };
    const { rollout } = await call("RolloutService/Start", start);
    ids[flag] = rollout.id;
    const requests = ["on", "off"].map((variant) => ({
      ...{ application: "shop", flag, variant, label: `rollout/${rollout.id}/1.0+requests`, classified: true },
      groups: Array.from({ length: 16 }, (_, group) => ({
        group,
        durations: [0, 100],
        ...(variant === "on" && group < affected && counts),
      })),
    }));
    await call("SyncService/ReportUse", { requests }, hoist.backend);
  }

  const options = { viewport: { width: 375, height: 800 }, permissions: ["clipboard-read", "clipboard-write"] };
  const ownBrowser = await launchBrowser(); // for its clipboard
  t.after(() => ownBrowser.close());
  const { page } = await visit(t, ownBrowser, hoist.url, hoist.admin, "?env=dev", options);
  const card = page.getByRole("region", { name: "requests", exact: true });
  for (const [flag, [, name]] of Object.entries(symptoms)) {
    await page.goto(`${hoist.url}/ui/?env=dev&rollout=${ids[flag]}`);
    await card.getByRole("row", { name }).waitFor();
    assert.equal(await card.getByRole("img", { name: /^requests: new/ }).count(), 0);
    assert.doesNotMatch(await page.getByRole("main").innerText(), /`|tolerated/);
  }

  await card.getByText("Measurements").click();
  await card.getByRole("row", { name: /took over .* failing$/ }).waitFor();
  await page.getByRole("button", { name: "Copy the command" }).click();
  await page.getByText("Copied").waitFor();
  assert.equal(await page.evaluate("navigator.clipboard.readText()"), "hoist rollout start slow --variant on --allow slow -e dev");
  await assertAccessible(page);

  for (const address of ["at=rollouts", "at=activity", "flag=slow"]) {
    await page.goto(`${hoist.url}/ui/?env=dev&${address}`);
    await page
      .getByText(/of requests with on took over/)
      .first()
      .waitFor();
    assert.doesNotMatch(await page.getByRole("main").innerText(), /Search the log|To accept that/);
  }

  await page.goto(`${hoist.url}/ui/?env=dev&rollout=${ids.redirects}`);
  await page.locator("p", { hasText: "allow: [redirects]" }).getByRole("link", { name: "New rollout" }).waitFor();

  await page.goto(`${hoist.url}/ui/?env=dev&at=templates`);
  await page.getByRole("link", { name: "New template" }).first().click();
  await page.getByRole("button", { name: "Edit requests" }).click();
  await typeInto(page.getByLabel("Key", { exact: true }), "moved");
  await page.getByLabel("More redirects").check();
  await page.getByRole("button", { name: "Save", exact: true }).click();
  await page.getByText("Allowed: more redirects").waitFor();
});
