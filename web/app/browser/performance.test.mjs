// Performance of the flag list and of View as user with 5,000 flags in three environments.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { launchBrowser, startDevServer, visit } from "./harness.mjs";

const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const areas = ["checkout", "search", "account", "shipping", "prices"];
const flags = Array.from({ length: 5000 }, (_, i) => ({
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

/** meterCpuTime returns functions that measure the page's CPU time in milliseconds, which unlike wall time barely depends on machine load. */
async function meterCpuTime(t, page) {
  const devtools = await page.context().newCDPSession(page);
  await devtools.send("Performance.enable", { timeDomain: "threadTicks" });
  const threadTimeMs = async () =>
    1000 * (await devtools.send("Performance.getMetrics")).metrics.find((m) => m.name === "ThreadTime").value;
  /** assertFast checks the lowest time of 3 to 20 runs, because a shared core can only slow a run down. prepare is not measured. */
  const assertFast = async (what, limit, prepare, act) => {
    const times = [];
    while (times.length < 3 || (times.length < 20 && Math.min(...times) >= limit)) {
      await prepare();
      await nextFrame(page);
      const before = await threadTimeMs();
      await act();
      await nextFrame(page);
      times.push(Math.round((await threadTimeMs()) - before));
    }
    t.diagnostic(`${what}: ${times.join(", ")} ms of CPU time`);
    assert.ok(Math.min(...times) < limit, `${what} takes ${Math.min(...times)} ms`);
  };
  return { threadTimeMs, assertFast };
}

const nextFrame = (page) => page.evaluate("new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)))");

const maxKeystrokeMs = 200;

/** assertFastFilter measures one render per text. It does not use typeInto, which adds refreshes. */
async function assertFastFilter(page, assertFast, label) {
  const filter = await page.getByLabel("Filter flags").elementHandle(); // resolve once, because locator queries count as page CPU time
  const counts = await page.getByLabel(label).elementHandle();
  const waitForCount = (count) => page.waitForFunction(([select, text]) => select.options[0].text.endsWith(text), [counts, `(${count})`]);
  for (const [text, count] of [
    ["c", "4,000"],
    ["checkout", "1,000"],
    ["owner:team-3", "417"],
    ["account-1002", "1"],
  ]) {
    const clear = async () => {
      await filter.selectText();
      await page.keyboard.press("Delete");
      await waitForCount("5,000");
    };
    await assertFast(`filter “${text}”`, maxKeystrokeMs, clear, () => page.keyboard.insertText(text).then(() => waitForCount(count)));
    assert.ok((await page.locator("tbody tr").count()) <= 80, "the document has only the first rows");
  }
}

test("flag list: renders 5,000 flags within 1 s and filters them within 200 ms", async (t) => {
  const { page } = await visit(t, browser, hoist.url, hoist.admin, "?env=dev");
  const { threadTimeMs, assertFast } = await meterCpuTime(t, page);
  await assertFastFilter(page, assertFast, "Filter by status");
  let took = Infinity;
  for (let i = 0; i < 3; i++) {
    await page.reload({ waitUntil: "commit" }); // a reload resets the CPU time
    await page.locator("tr.flag").first().waitFor();
    took = Math.min(took, await threadTimeMs());
  }
  t.diagnostic(`first view: ${Math.round(took)} ms of CPU time`);
  assert.ok(took < 1000, `the first view takes ${took} ms`);
});

test("View as user: responds to typing within 200 ms with 5,000 flags", async (t) => {
  const { page } = await visit(t, browser, hoist.url, hoist.admin, "?env=dev&at=try&user.targetingKey=ann");
  const { assertFast } = await meterCpuTime(t, page);
  const email = await page.getByLabel("email").elementHandle();
  const counts = await page.getByLabel("Filter by result").elementHandle();
  const waitForOn = (count) => page.waitForFunction(([select, text]) => select.options[1].text === text, [counts, `On (${count})`]);
  const typeAllButLast = async () => {
    await email.selectText();
    await page.keyboard.insertText("ann@shop.exampl");
    await waitForOn("1,667");
  };
  await assertFast("keystroke in the context", maxKeystrokeMs, typeAllButLast, () => page.keyboard.insertText("x"));
  await assertFast("keystroke and new results", maxKeystrokeMs, typeAllButLast, () =>
    page.keyboard.insertText("e").then(() => waitForOn("5,000")),
  );
  await assertFastFilter(page, assertFast, "Filter by result");
});
