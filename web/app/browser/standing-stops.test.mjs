// An abort, a pause and an older kill stand until the user lifts them knowingly.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { browser, startDevServer, visit } from "./harness.mjs";

let hoist;

before(async () => {
  const flag = (key, served) => ({ key, type: "boolean", enabled: true, default: served });
  const flags = [flag("cart", "off"), flag("search", "off"), flag("tidy", "off"), flag("wallet", "on"), flag("pay", "on")];
  hoist = await startDevServer({ flags });
});

after(() => hoist?.stop());

const open = async (t, address) => (await visit(t, browser, hoist.url, hoist.admin, `?env=dev&${address}`)).page;
const button = (scope, name) => scope.getByRole("button", { name, exact: true });

async function startAndStop(flag, move) {
  const { rollout } = await hoist.call("RolloutService/Start", { environment: "dev", fromTemplate: { flag, noAnalysis: true } });
  await hoist.call("RolloutService/Move", { environment: "dev", id: rollout.id, move, reason: "corrupts carts" });
}

test("start form: asks before it repeats an aborted rollout", async (t) => {
  await startAndStop("cart", "abort");
  const page = await open(t, "start=cart");
  await page.getByText("corrupts carts").waitFor();
  await button(page, "Start now").click();
  await page.getByRole("dialog").getByText("corrupts carts").waitFor();
  await assertAccessible(page, "start-after-abort");
  await button(page, "Release again").click();
  await page
    .getByRole("heading", { name: /at 10\s%/ })
    .first()
    .waitFor();
});

test("start form: the dry run for its applications passes while a rollout is paused", async (t) => {
  await startAndStop("search", "pause");
  const page = await open(t, "at=rollouts");
  const validation = page.waitForResponse((r) => r.url().endsWith("RolloutService/Start") && r.request().postData().includes("Validation"));
  await page.goto(`${hoist.url}/ui/?env=dev&start=search`);
  assert.equal((await validation).status(), 200);
});

test("bulk unkill: shows who made each kill and why", async (t) => {
  await hoist.call("FlagService/Kill", { environment: "dev", key: "wallet", reason: "charges twice" });
  await hoist.call("FlagService/Kill", { environment: "dev", key: "pay", reason: "vendor outage" });
  const page = await open(t, "at=flags");
  for (const key of ["wallet", "pay"]) {
    await page.getByRole("checkbox", { name: key }).check();
  }
  await button(page, "Unkill").click();
  const dialog = page.getByRole("dialog");
  await dialog.getByText(/wallet by .*charges twice/).waitFor();
  await dialog.getByText(/pay by .*vendor outage/).waitFor();
  await assertAccessible(page, "unkill-several-kills");
  await dialog.getByRole("button", { name: /^Unkill/ }).click();
  await page.getByText("2 flags are unkilled").waitFor();
  assert.equal(await hoist.evaluateVariant("wallet"), "on");
});

test("held rollout: the lists say so, and its page names the stop and resumes it", async (t) => {
  const rules = [{ id: "staff", if: [{ attribute: "plan", operator: "in", values: ["staff"] }], then: { variant: "on" } }];
  const { flag } = (await hoist.call("FlagService/Get", { environment: "dev", key: "tidy" })).state;
  await hoist.call("FlagService/Put", { environment: "dev", flag: { ...flag, rules } });
  const { rollout } = await hoist.call("RolloutService/Start", { environment: "dev", fromTemplate: { flag: "tidy", noAnalysis: true } });
  await hoist.call("FlagService/Put", { environment: "dev", flag: { ...flag, rules: [{ ...rules[0], disabled: true }] } });
  const page = await open(t, "at=flags");
  await page.getByRole("row", { name: /tidy/ }).getByText("held", { exact: true }).waitFor();
  await page.goto(`${hoist.url}/ui/?env=dev&at=rollouts`);
  await page.getByText(/^Held at 10\s%/).waitFor();
  await page.goto(`${hoist.url}/ui/?env=dev&rollout=${rollout.id}`);
  await page
    .getByText(/Held, because an edit of flag tidy/)
    .first()
    .waitFor();
  await button(page, "Resume").click();
  await button(page.getByRole("dialog"), "Resume").click();
  await page.getByRole("heading", { name: /Running at 10\s%/ }).waitFor();
});
