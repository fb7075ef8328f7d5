// A promotion into an environment that has its own edits.
import assert from "node:assert/strict";
import { test } from "node:test";
import { browser, startDevServer, visit } from "./harness.mjs";

const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const flag = (key, more) => ({ key, type: "boolean", enabled: true, variants, off: "off", default: { variant: "on" }, ...more });

test("promotions: the target keeps its disable, and the approver sees that a forced promotion overwrites it", async (t) => {
  const hoist = await startDevServer({ flags: [flag("pay"), flag("tax")] });
  t.after(hoist.stop);
  const staging = { environment: "staging" };
  const setApprovals = (requiredApprovals) =>
    hoist.call("EnvironmentService/SetPolicy", { ...staging, policy: { requiredApprovals }, fields: ["requiredApprovals"] });
  await setApprovals(0);
  const request = { sourceEnvironment: "dev", targetEnvironment: "staging", promotionType: "FULL", validate: true };
  await hoist.call("PromotionService/Move", { id: (await hoist.call("PromotionService/Create", request)).promotion.id, move: "execute" });
  for (const key of ["pay", "tax"]) {
    await hoist.call("FlagService/Put", { ...staging, flag: flag(key, { enabled: false }), write: { comment: "double charges" } });
  }
  await hoist.call("FlagService/Put", { environment: "dev", flag: flag("pay", { description: "Payments" }) });

  const { page } = await visit(t, browser, hoist.url, hoist.admin, "?env=staging&at=pipeline");
  await page.getByLabel("Select all 1").check();
  await page.getByText(/flag pay keeps its own values in staging: .*double charges/).waitFor();
  await page.getByText("No user is affected.").waitFor();
  await page.getByRole("button", { name: "Promote", exact: true }).click();
  await page.getByText("pay promoted to staging.").waitFor();
  const { description, enabled = false } = (await hoist.call("FlagService/Get", { ...staging, key: "pay" })).state.flag;
  assert.deepEqual([description, enabled], ["Payments", false]);

  await setApprovals(1);
  await page.getByRole("group", { name: "Newer in staging" }).getByLabel("Promote tax").check();
  await page.getByRole("button", { name: "Propose", exact: true }).click();
  await page.getByRole("alert").getByText("Deselect it and make the change in staging, or force an equal copy").waitFor();
  await page.getByLabel("Force an equal copy").check();
  await page.getByRole("button", { name: "Propose", exact: true }).click();
  await page.getByRole("table", { name: "Recent promotions" }).getByRole("link", { name: /tax/ }).first().click();
  await page.getByText("This promotion is forced.").waitFor();
  await page.getByText(/Undoes a newer edit in staging/).waitFor();
});
