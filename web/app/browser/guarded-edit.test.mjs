// Guarding one edit from the save bar.
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { test } from "node:test";
import { browser, listen, startDevServer, visit } from "./harness.mjs";

const chat = { key: "chat", type: "boolean", enabled: true, default: "off" };

test("the save bar announces and chooses a guard, whose screen shows the edit", async (t) => {
  let data = { resultType: "scalar", result: [0, "0"] }; // the metric expects a vector
  const prometheus = createServer((_, response) => response.end(JSON.stringify({ status: "success", data })));
  const address = `http://127.0.0.1:${await listen(prometheus)}`;
  const hoist = await startDevServer({ flags: [chat] });
  t.after(async () => {
    await hoist.stop();
    prometheus.close();
  });
  const metrics = [{ name: "errors", scope: "global", failureCondition: "result[0] > 0.05", prometheus: { address, query: "errors" } }];
  const plan = JSON.stringify({ steps: [{ setWeight: 100 }, { hold: "1h" }], analysis: { background: { metrics } } });
  await hoist.call("TemplateService/Put", { key: "standard", plan });
  const policy = { guard: "1h", guardTemplate: "standard" };
  await hoist.call("EnvironmentService/SetPolicy", { environment: "dev", policy, fields: Object.keys(policy) });

  const { page } = await visit(t, browser, hoist.url, hoist.admin, "?env=dev&flag=chat");
  await page.getByRole("button", { name: "Serve on by default" }).click();
  const notice = page.getByText("A guard reverts this edit");
  await notice.filter({ hasText: /within 1\sh\./ }).waitFor();
  await page.getByRole("button", { name: /^Show changes/ }).click();
  await page.getByLabel("Guard", { exact: true }).selectOption("No guard");
  await notice.waitFor({ state: "detached" });
  await page.getByLabel("Guard", { exact: true }).selectOption("5 minutes");
  await page.getByRole("alert").getByText('metric errors of template "standard" cannot be measured').waitFor();
  data = { resultType: "vector", result: [{ metric: {}, value: [0, "0"] }] };
  await page.getByLabel("Guard", { exact: true }).selectOption("15 minutes");
  await notice.filter({ hasText: /within 15\smin\./ }).waitFor();
  await page.getByRole("button", { name: "Release to everyone" }).click();
  await page.getByText("Saved: chat").waitFor();

  const [guard] = (await hoist.call("GuardService/List", { environment: "dev" })).guards;
  assert.equal(Date.parse(guard.until) - Date.parse(guard.startedAt), 15 * 60_000);
  await page.goto(`${hoist.url}/ui/?env=dev&guard=${guard.id}`);
  await page.getByRole("region", { name: "Changed objects" }).getByText("Default").first().waitFor();

  await page.goto(`${hoist.url}/ui/?env=dev&at=templates&template=standard`);
  await page.getByRole("button", { name: "Delete", exact: true }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Delete" }).click();
  await page.getByText("The guards of dev use this template. First choose another guard template, or turn the default guard off").waitFor();
});
