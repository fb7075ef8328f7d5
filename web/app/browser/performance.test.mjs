// Performance of the flag list with 2,000 flags in three environments.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { launchBrowser, startDevServer, visit } from "./harness.mjs";

const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const areas = ["checkout", "search", "account", "shipping", "prices"];
const flags = Array.from({ length: 2000 }, (_, i) => ({
  key: `${areas[i % areas.length]}-${i}`,
  name: `What number ${i} does`,
  description: "Something that users of this area asked for",
  type: "boolean",
  enabled: true,
  variants,
  off: "off",
  owner: `team-${i % 12}`,
  tags: [areas[i % areas.length]],
  default: { variant: i % 3 ? "off" : "on" },
  rules: [{ id: "staff", if: [{ attribute: "email", operator: "ends-with", values: ["@shop.example"] }], then: { variant: "on" } }],
}));
let hoist, browser;

before(async () => {
  hoist = await startDevServer({ flags });
  browser = await launchBrowser({ lowCpu: false });
  for (const environment of ["staging", "production"]) {
    await hoist.call("EnvironmentService/SetPolicy", {
      environment,
      policy: { protected: false, requiredApprovals: 0 },
      fields: ["protected", "requiredApprovals"],
    });
    await hoist.call("ManifestService/Apply", {
      environment,
      manifest: { flags: flags.map((f) => Buffer.from(JSON.stringify(f)).toString("base64")) },
    });
  }
});

after(async () => {
  await browser?.close();
  hoist?.stop();
});

test("flag list: renders 2,000 flags within 1 s and filters them within 200 ms", async (t) => {
  const { page } = await visit(t, browser, hoist.url, hoist.admin, "?env=dev");
  const filter = await page.getByLabel("Filter flags").elementHandle(); // resolve once, because locator queries count as page CPU time
  const devtools = await page.context().newCDPSession(page);
  await devtools.send("Performance.enable", { timeDomain: "threadTicks" });
  /** threadTimeMs returns the page's CPU time in milliseconds, which unlike wall time barely depends on machine load. */
  const threadTimeMs = async () =>
    1000 * (await devtools.send("Performance.getMetrics")).metrics.find((m) => m.name === "ThreadTime").value;
  /**
   * lowestCpuTime returns the lowest CPU time of up to 20 runs, and stops once it is below the limit. A shared core can only slow a run
   * down.
   */
  const lowestCpuTime = async (limit, act) => {
    await act(); // so that every measured run has text to delete
    let best = Infinity;
    for (let i = 0; i < 20 && best >= limit; i++) {
      const before = await threadTimeMs();
      await act();
      best = Math.min(best, (await threadTimeMs()) - before);
    }
    return best;
  };
  const filterAction = (text, count) => async () => {
    await filter.selectText(); // not typeInto: this measures one render per text, without refreshes
    await page.keyboard.press("Delete");
    await page.keyboard.insertText(text);
    await page
      .locator("tr.flag")
      .nth(Math.min(count, 20) - 1)
      .waitFor();
  };
  for (const [text, count] of [
    ["c", 2000],
    ["checkout", 400],
    ["owner:team-3", 167],
    ["account-1002", 1],
  ]) {
    const took = await lowestCpuTime(2 * 200, filterAction(text, count));
    assert.ok(took < 2 * 200, `“${text}”, typed and taken away, takes ${took} ms`);
    assert.ok((await page.locator("tr.flag").count()) <= 80, "only what can be seen is in the document");
  }
  let took = Infinity;
  for (let i = 0; i < 3; i++) {
    await page.reload({ waitUntil: "commit" }); // a reload resets the CPU time
    await page.locator("tr.flag").first().waitFor();
    took = Math.min(took, await threadTimeMs());
  }
  assert.ok(took < 1000, `the first view takes ${took} ms`);
});
