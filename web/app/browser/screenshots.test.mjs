// Screenshots for the README and the manual. `make screenshots` writes them to docs/pictures; a plain test run uses a temporary directory.
import assert from "node:assert/strict";
import { mkdtempSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { after, before, test } from "node:test";
import { launchBrowser, startDevServer, visit } from "./harness.mjs";
import { typeInto } from "./typing.mjs";

const folder = process.env.PICTURES ? resolve(process.env.PICTURES) : mkdtempSync(join(tmpdir(), "hoist-pictures-"));

const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const split = (on) => ({
  split: {
    weights: [
      { variant: "on", weight: on * 1000 },
      { variant: "off", weight: 100_000 - on * 1000 },
    ],
  },
});
const staff = [{ id: "staff", if: [{ attribute: "email", operator: "ends-with", values: ["@shop.example"] }], then: { variant: "on" } }];
/** Name, owner, and what dev, staging and production serve: a percentage, "staff", or undefined if the flag does not exist there. */
const table = {
  "express-delivery": ["Next-day shipping", "shipping", 100, 100, 10],
  "gift-cards": ["Pay with a gift card", "payments", 100, "staff", undefined],
  "new-checkout": ["One-page checkout", "payments", 100, 100, 0],
  "order-history": ["Ten-year history", "accounts", 100, 100, 100],
  "price-alerts": ["Price drop emails", "search", 100, 0, undefined],
  "product-videos": ["Video gallery", "search", 100, 100, 100],
  "saved-carts": ["30-day cart retention", "payments", 100, 100, "staff"],
  "search-by-photo": ["Image search", "search", "staff", "staff", undefined],
  "size-advice": ["Size suggestions", "search", 50, 50, 25],
};
const flagsOf = (column) =>
  Object.entries(table).flatMap(([key, [name, owner, ...gets]]) => {
    const share = gets[column];
    return share === undefined
      ? []
      : [
          {
            key,
            name,
            owner,
            type: "boolean",
            enabled: true,
            variants,
            off: "off",
            rules: share === "staff" ? staff : [],
            default: share === 100 ? { variant: "on" } : share === "staff" || share === 0 ? { variant: "off" } : split(share),
          },
        ];
  });

/** In the published picture, the first step is long enough for its label. */
const firstHold = process.env.PICTURES ? "20s" : "3s";

let hoist, browser, numbers;

before(async () => {
  hoist = await startDevServer({ flags: flagsOf(0) });
  browser = await launchBrowser();
  const setProtected = (environment, guarded) =>
    hoist.call("EnvironmentService/SetPolicy", { environment, policy: { protected: guarded }, fields: ["protected"] });
  await setProtected("production", false);
  for (const [column, environment] of [
    [1, "staging"],
    [2, "production"],
  ]) {
    await hoist.call("ManifestService/Apply", {
      oneTime: true,
      environment,
      manifest: { flags: flagsOf(column).map((f) => Buffer.from(JSON.stringify(f)).toString("base64")) },
    });
  }
  await setProtected("production", true);
  let asked = 0;
  numbers = createServer((question, answer) =>
    answer.end(JSON.stringify({ rate: (question.url.endsWith("=off") ? 0.008 : 0.013) + 0.003 * Math.sin(asked++ / 12) })),
  );
  await new Promise((done) => numbers.listen(0, "127.0.0.1", done));
  const web = { url: `http://127.0.0.1:${numbers.address().port}/?variant={{args.cohort}}`, jsonPath: "$.rate" };
  const conditions = { "failed-payments": "result > 0.03", "slow-requests": "result > 4 * stable" };
  const metrics = Object.entries(conditions).map(([name, failureCondition]) => ({
    name,
    interval: "1s",
    failureCondition,
    failureLimit: 3,
    unit: "ratio",
    guardStable: true,
    web,
  }));
  const plan = {
    kind: "RolloutPlan",
    name: "new-checkout",
    flag: "new-checkout",
    target: { variant: "on" },
    steps: [1, 5, 25, 50, 100].flatMap((setWeight) => [{ setWeight }, { hold: setWeight === 1 ? firstHold : "30m" }]),
    analysis: { background: { startingStep: 1, metrics } },
  };
  await hoist.call("RolloutService/Start", { environment: "production", plan: JSON.stringify(plan) });
  await hoist.call("FlagService/Kill", { environment: "production", key: "product-videos", reason: "videos do not load" });
});

after(async () => {
  await browser?.close();
  numbers?.close();
  hoist?.stop();
});

/** takeScreenshot opens a URL, waits for ready, and saves a screenshot. */
async function takeScreenshot(t, name, address, ready, options = { viewport: { width: 1280, height: 840 } }) {
  const { page } = await visit(t, browser, hoist.url, hoist.admin, address, { ...options, deviceScaleFactor: 1 });
  await ready(page);
  const image = await page.screenshot({ path: join(folder, `${name}.png`), animations: "disabled" });
  assert.ok(image.length > 10_000, `${name} is empty`);
}

test("screenshot: flag list", (t) =>
  takeScreenshot(
    t,
    "flags",
    "?env=production",
    async (page) => {
      await page.getByText("killed by admin").first().waitFor();
      await page.getByRole("row", { name: "size-advice" }).locator(".status-label.is-on").first().waitFor();
      await page.getByText("The server is healthy").first().waitFor();
    },
    { viewport: { width: 1280, height: 700 } },
  ));

test("screenshot: flag editor", async (t) => {
  for (let i = 0; i < 300; i++) {
    await hoist.evaluateVariant("saved-carts", { targetingKey: `user-${i}`, email: `user-${i}@${i % 7 ? "mail" : "shop"}.example` });
  }
  await takeScreenshot(t, "edit", "?env=dev&flag=search-by-photo", async (page) => {
    await page.getByRole("button", { name: "Edit the percentages" }).click();
    await typeInto(page.getByLabel("Percentage of on"), "20");
    await page
      .getByText(/20\s%\sof .*\(before: 0\s%\)/)
      .first()
      .waitFor();
    await page.getByText(/^Affects [\d,]+ of [\d,]+ recent users$/).waitFor();
  });
});

test("screenshot: rollout", async (t) => {
  const { rollouts } = await hoist.call("RolloutService/List", { environment: "production" });
  const wanted = process.env.PICTURES ? 25 : 2; // enough measurements for a visible plot
  await takeScreenshot(t, "rollout", `?env=production&rollout=${rollouts[0].id}`, async (page) => {
    await page.getByRole("heading", { name: "Running at 5 %" }).waitFor();
    // The rollout has been measuring since the first test, so the count may be anywhere by now.
    const enough = new RegExp(`^(?!(${[...Array(wanted).keys()].join("|")}) )\\d+ measurements passed`);
    await page.getByText(enough).first().waitFor();
    await page.getByRole("region", { name: "failed-payments" }).getByRole("img", { name: "limit 3 %" }).waitFor();
    await page
      .getByRole("region", { name: "slow-requests" })
      .getByText(/stable [\d.]+\s%/)
      .waitFor();
  });
});

test("screenshot: Activity on a phone in dark mode", (t) =>
  takeScreenshot(
    t,
    "phone",
    "?env=production&at=activity",
    async (page) => {
      await page.getByText("killed by admin").first().waitFor();
      await page
        .getByRole("heading", { name: "Recent changes" })
        .evaluate((heading) => globalThis.scrollBy(0, heading.getBoundingClientRect().top - 96));
    },
    { viewport: { width: 375, height: 720 }, colorScheme: "dark" },
  ));
