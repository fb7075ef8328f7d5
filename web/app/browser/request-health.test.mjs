// A rollout that checks the requests of an application with the Node SDK.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Client } from "../../../sdk/node/dist/src/index.js";
import { eventually, launchBrowser, startDevServer, visit } from "./harness.mjs";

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

  const browser = await launchBrowser();
  t.after(() => browser.close());
  const { page } = await visit(t, browser, hoist.url, hoist.admin, "?env=dev&start=checkout");
  const check = page.getByLabel("Watch Failed and slow requests");
  await page.getByText("Not counted by shop, which must run with the middleware").waitFor();
  assert.equal(await check.isChecked(), false);

  await sendRequests(1, false);
  await eventually("the counting client", async () => (await read("DeliveryService/ListClients")).clients?.some((c) => c.countsRequests));
  await page.goto(`${hoist.url}/ui/?env=dev&start=unused`);
  await page.getByText("No application has evaluated this flag").waitFor();
  assert.equal(await check.isChecked(), false);
  await page.goto(`${hoist.url}/ui/?env=dev&start=checkout`);
  await page.getByText("Counted by shop.").waitFor();
  assert.equal(await check.isChecked(), true);
  await page.getByRole("radio", { name: "Quick" }).check();
  await page.getByRole("button", { name: "Start now" }).click();
  await page.getByRole("heading", { name: /^Running at 10/ }).waitFor();
  const { rollout } = await read("RolloutService/Get", { id: new URL(page.url()).searchParams.get("rollout") });
  assert.match(rollout.plan.progressDeadline, /^1h/);
  assert.equal(rollout.plan.onDeadline, "pause");

  await eventually("the candidate", () => Array.from({ length: 300 }, (_, user) => evaluate(user)).includes(true));
  await sendRequests(300, false);
  await page.getByRole("img", { name: /^requests: new 0\s%, stable 0\s%/ }).waitFor();
  assert.equal(await page.getByText(/\d+ of 100 requests/).count(), 1);
  assert.doesNotMatch(await page.getByRole("main").innerText(), /more users|earlier failure/i);

  await sendRequests(3000, true);
  await page
    .getByRole("region", { name: "Rolled back" })
    .getByText(/of requests with on failed \(\d+ of \d+\), against 0\s%/)
    .waitFor();
  await page.getByRole("img", { name: /^requests: new [1-9][\d.]*\s%, stable 0\s%/ }).waitFor();
});
