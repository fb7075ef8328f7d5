// Screenshots for the README and the manual. `make screenshots` writes them to docs/pictures; a plain test run uses a temporary directory.
import assert from "node:assert/strict";
import { join, resolve } from "node:path";
import { after, before, test } from "node:test";
import { Client } from "../../../sdk/node/dist/src/index.js";
import { eventually, launchBrowser, makeTempDir, startDevServer, visit } from "./harness.mjs";
import { typeInto } from "./typing.mjs";

const folder = process.env.PICTURES ? resolve(process.env.PICTURES) : makeTempDir();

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

/** In the published picture, the canary is healthy for long enough to draw a plot. */
const firstHold = process.env.PICTURES ? "40s" : "1s";

let hoist, browser, shop, rollout;

/** runCanary rolls new-checkout out with the check of requests. The new checkout begins to fail at the second step. */
async function runCanary() {
  const production = { environment: "production" };
  const { secret } = await hoist.call("TokenService/Create", { kind: "srv", environments: ["production"] });
  shop = new Client({ addr: hoist.url, token: secret, application: "shop" });
  await shop.ready();
  let user = 0;
  const sendRequests = async (isBroken) => {
    for (let i = 0; i < 100; i++) {
      await shop.countRequest(() => {
        const isNew = shop.boolean("new-checkout", false, { targetingKey: `user-${++user}` });
        return user % (isNew && isBroken ? 8 : 250) === 0 && shop.failRequest();
      });
    }
  };
  await sendRequests(false);
  await eventually("the shop", async () =>
    (await hoist.call("DeliveryService/ListClients", production)).clients?.some((c) => c.countsRequests),
  );
  const plan = {
    name: "new-checkout",
    flag: "new-checkout",
    target: { variant: "on" },
    steps: [10, 25, 50, 100].flatMap((setWeight) => [{ setWeight }, { hold: setWeight === 10 ? firstHold : "5m" }]),
    analysis: { background: { startingStep: 1, metrics: [{ name: "requests", requests: {} }] } },
  };
  ({ rollout } = await hoist.call("RolloutService/Start", { ...production, plan: JSON.stringify(plan) }));
  await eventually("the rollback", async () => {
    await sendRequests(!process.env.PICTURES || rollout.weight > 10);
    ({ rollout } = await hoist.call("RolloutService/Get", { ...production, id: rollout.id }));
    return rollout.phase === "rolled_back";
  });
}

before(async () => {
  hoist = await startDevServer({ flags: flagsOf(0) });
  browser = await launchBrowser({ lowCpu: false });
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
  await runCanary();
  await setProtected("production", true);
  await hoist.call("FlagService/Kill", { environment: "production", key: "product-videos", reason: "videos do not load" });
});

after(async () => {
  await browser?.close();
  await shop?.close();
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

test("screenshot: a canary that the check of requests has rolled back", (t) =>
  takeScreenshot(
    t,
    "rollout",
    `?env=production&rollout=${rollout.id}`,
    async (page) => {
      await page
        .getByRole("region", { name: "Rolled back" })
        .getByText(/of requests with on failed/)
        .waitFor();
      await page.getByRole("row", { name: /^Failed failing/ }).waitFor();
    },
    { viewport: { width: 1280, height: 930 } },
  ));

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
