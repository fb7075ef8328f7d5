// The built-in metric of page errors in the start form and on the rollout screen.
import assert from "node:assert/strict";
import { test } from "node:test";
import { browser, startDevServer, visit } from "./harness.mjs";

test("start form: selects page errors for a flag whose pages report them", async (t) => {
  const hoist = await startDevServer({
    flags: [{ key: "banner", type: "boolean", enabled: true, clientVisible: true, default: { variant: "off" } }],
  });
  t.after(hoist.stop);
  const response = await fetch(`${hoist.url}/ofrep/v1/usage`, {
    method: "POST",
    headers: { Authorization: `Bearer ${hoist.backend}`, "Content-Type": "application/json" },
    body: JSON.stringify({ reads: [{ flag: "banner", variant: "off" }], errors: true }),
  });
  assert.ok(response.ok);

  const { page } = await visit(t, browser, hoist.url, hoist.admin, "?env=dev&start=banner");
  await page.getByText("the page check needs about").waitFor();
  await page.getByRole("button", { name: "Start now", exact: true }).click();
  await page.getByText("No users are counted yet").first().waitFor();
  await page.getByRole("row", { name: "With a page error" }).waitFor();
});
