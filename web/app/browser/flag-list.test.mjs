// What the flag list shows of the sample flags in an incident.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after, before, test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { binary, browser, startDevServer, visit } from "./harness.mjs";

let hoist;

before(async () => {
  hoist = await startDevServer({ flags: [{ key: "exports", type: "boolean", enabled: true, default: "off" }] });
  const env = { ...process.env, HOIST_ADDR: hoist.url, HOIST_TOKEN: hoist.admin };
  for (const environment of ["dev", "staging"]) {
    execFileSync(binary, ["apply", "../../examples/shop", "--keep-drift", "-e", environment], { env });
  }
});

after(() => hoist?.stop());

test("flag list: Last change follows kills, unkills and rollout steps without a reload", async (t) => {
  const { page } = await visit(t, browser, hoist.url, hoist.admin, "?env=dev&sort=-changed");
  await page.locator("tr.flag").first().waitFor();
  const assertMovesToTop = async (key, owner, procedure, request = { key }) => {
    const { secret } = await hoist.call("TokenService/Create", { kind: "adm", role: "operator", owner });
    const response = await hoist.call(procedure, { environment: "dev", ...request }, secret);
    await page.locator("tr.flag").first().filter({ hasText: key }).locator(".when", { hasText: owner }).waitFor();
    return response;
  };
  const fromTemplate = { flag: "exports", noAnalysis: true };
  const { rollout } = await assertMovesToTop("exports", "ann", "RolloutService/Start", { fromTemplate });
  await assertMovesToTop("payments-v2", "bob", "FlagService/Kill");
  await assertMovesToTop("exports", "eve", "RolloutService/Move", { id: rollout.id, move: "promote" });
  await assertMovesToTop("payments-v2", "pat", "FlagService/Unkill");
});

test("flag list: no status is cut off, and all rows have one height", async (t) => {
  const { page } = await visit(t, browser, hoist.url, hoist.admin, "?env=dev");
  await page.getByText("3-way split").nth(1).waitFor();
  await page.evaluate("document.fonts.ready");
  for (const width of [1280, 375]) {
    await page.setViewportSize({ width, height: 800 });
    await assertAccessible(page, "list");
    const cut = await page
      .locator(".status-label, .flag-key > a")
      .evaluateAll((all) => all.filter((e) => e.scrollWidth > e.clientWidth || e.scrollHeight > e.clientHeight).map((e) => e.title));
    assert.deepEqual(cut, [], `${width} px`);
    const heights = await page.locator("tr.flag:not(:has(.planned-mark))").evaluateAll((rows) => rows.map((row) => row.offsetHeight));
    assert.ok(Math.max(...heights) - Math.min(...heights) <= 1, `${width} px: ${heights}`);
  }
});

test("kill dialog: reports that a slow kill has not taken effect yet", async (t) => {
  const { page } = await visit(t, browser, hoist.url, hoist.admin, "?env=dev");
  await page.getByRole("button", { name: "Kill banner-text" }).click();
  await page.locator(".dialog .effect").waitFor();
  const notice = page.getByText("Not killed yet");
  await page.route("**/*FlagService/Kill", (route) => notice.waitFor().then(() => route.fallback()));
  await page.getByRole("button", { name: "Kill now" }).click();
  await page.getByRole("row", { name: "banner-text" }).getByText("Killed").waitFor();
});
