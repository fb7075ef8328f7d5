// Pasted keys, long values, and selections that outlast a filter.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { browser, eventually, startDevServer, visit } from "./harness.mjs";
import { pasteInto } from "./typing.mjs";

const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const flag = (key, more) => ({ key, type: "boolean", enabled: true, variants, off: "off", default: { variant: "off" }, ...more });
const rules = [{ id: "ann", if: [{ attribute: "targetingKey", operator: "in", values: ["ann"] }], then: { variant: "on" } }];
const layout = { key: "layout", kind: "config", type: "object", value: { columns: Array.from({ length: 300 }, (_, i) => `column-${i}`) } };
const hoist = await startDevServer({
  flags: [flag("chat", { rules }), flag("maps"), flag("search"), flag("wallet"), flag("old"), layout],
  segments: [{ key: "beta" }],
});
after(hoist.stop);

const open = async (t, address) => (await visit(t, browser, hoist.url, hoist.admin, `?env=dev&${address}`)).page;
const button = (scope, name) => scope.getByRole("button", { name, exact: true });

test("view as user: trims a pasted key, and abbreviates a JSON value", async (t) => {
  const page = await open(t, "at=try");
  await pasteInto(page.getByLabel("Targeting key"), "ann ");
  await page.getByRole("row", { name: /^chat on/ }).waitFor();
  assert.ok((await page.getByRole("row", { name: /^layout/ }).innerText()).length < 200);
});

test("flag list: kills the selected flags that the filter hides", async (t) => {
  const page = await open(t, "at=flags");
  assert.doesNotMatch(await page.getByRole("row", { name: /layout/ }).innerText(), /column-9/);
  for (const key of ["maps", "search"]) {
    await pasteInto(page.getByLabel("Filter flags"), key);
    await page.getByRole("checkbox", { name: `Select ${key}` }).check();
  }
  await page.getByText("2 selected, 1 hidden by the filter").waitFor();
  await button(page.getByRole("group", { name: "Selected flags" }), "Kill").click();
  await button(page, "Kill now").click();
  const killed = async () => (await hoist.call("FlagService/List", { killed: true })).flags?.map((state) => state.flag.key);
  assert.deepEqual(await eventually("the kill", killed), ["maps", "search"]);
});

test("segment keys: offers to split a line at its commas", async (t) => {
  const page = await open(t, "segment=beta");
  await button(page, "Add or remove keys").click();
  const dialog = page.getByRole("dialog");
  await pasteInto(dialog.getByLabel("Keys, one per line"), Array.from({ length: 500 }, (_, i) => `u${i}@example.com`).join(", "));
  assert.ok((await dialog.evaluate((e) => e.scrollHeight)) < 1000);
  await button(dialog, "Split at commas").click();
  assert.equal((await dialog.getByLabel("Keys, one per line").inputValue()).split("\n").length, 500);
});

test("abort: accepts a percentage with its sign", async (t) => {
  const plan = { name: "w", flag: "wallet", target: { variant: "on" }, steps: [{ setWeight: 50 }, { hold: "1h" }], analysis: "none" };
  const { id } = (await hoist.call("RolloutService/Start", { plan: JSON.stringify(plan) })).rollout;
  const page = await open(t, `rollout=${id}`);
  await button(page, "Abort").click();
  await pasteInto(page.getByLabel("Percentage that keeps it"), "30 %");
  await button(page.getByRole("dialog"), "Abort").click();
  await eventually("the abort", async () => (await hoist.call("RolloutService/Get", { id })).rollout.remainingWeight === 30);
});

test("deleted flag: its address names who deleted it", async (t) => {
  await hoist.call("FlagService/Delete", { key: "old", write: { confirmed: true } });
  await (await open(t, "flag=old")).getByText(/^It was deleted by \w+ on /).waitFor();
});

test("sign-in: explains a malformed token", async (t) => {
  const page = await open(t, "at=flags");
  await button(page, "Sign out").click();
  await pasteInto(page.getByLabel("Token"), "secret");
  await page.keyboard.press("Enter");
  await page.getByText("This is not a complete hoist token.").waitFor();
});
