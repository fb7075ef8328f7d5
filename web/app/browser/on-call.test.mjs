// On-call tasks: the UI shows what is really served, and the kill switch is within reach.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { OFREPProvider } from "@openfeature/ofrep-provider";
import { OpenFeature } from "@openfeature/server-sdk";
import { browser, chooseAction, startDevServer, visit } from "./harness.mjs";
import { typeInto } from "./typing.mjs";
import { createWriteTest } from "./write-tests.mjs";

const flag = (key, more) => ({
  key,
  type: "boolean",
  enabled: true,
  variants: [
    { key: "on", value: true },
    { key: "off", value: false },
  ],
  off: "off",
  default: { variant: "off" },
  ...more,
});
const on = { default: { variant: "on" } };
const phone = { viewport: { width: 375, height: 720 }, hasTouch: true };
const rulesForCountries = (values) => ({
  rules: [{ id: "countries", if: [{ attribute: "country", operator: "in", values }], then: { variant: "on" } }],
});
const definitions = {
  segments: [{ key: "large", rules: [{ if: [{ attribute: "/account/seats", operator: "gte", values: [50] }] }] }],
  flags: [
    ...["rolled", "compared", "night-sale", "routed"].map((key) => flag(key)),
    ...["first", "second", "missed", "plain-http", "by-keys", "payments", "vault", "with-a-rather-long-key"].map((key) => flag(key, on)),
    flag("checkout", { ...on, prerequisites: [{ flag: "payments", variants: ["on"] }] }),
    flag("reports", { rules: [{ id: "large", if: [{ operator: "segment", values: ["large"] }], then: { variant: "on" } }] }),
    flag("delivery", rulesForCountries(["DE", "AT", "NL", "BE", "FR", "IT"])),
  ],
};
let hoist;

before(async () => {
  hoist = await startDevServer(definitions);
});

after(() => hoist?.stop());

const testInEachMode = createWriteTest(definitions);
const open = (t, address, options) => visit(t, browser, hoist.url, options?.token ?? hoist.admin, address, options);
const createToken = async (owner, role, more) => (await hoist.call("TokenService/Create", { kind: "adm", role, owner, ...more })).secret;
const row = (page, key) => page.getByRole("row", { name: key }).last();

testInEachMode("rollout screen: a kill takes 2 steps and reaches a stock OpenFeature client", async (t, { hoist, visit }) => {
  const plan = {
    name: "rolled",
    flag: "rolled",
    target: { variant: "on" },
    steps: [{ setWeight: 100 }, { hold: "1h30m" }],
    analysis: "none",
  };
  const { rollout } = await hoist.call("RolloutService/Start", { environment: "dev", plan: JSON.stringify(plan) });
  await OpenFeature.setProviderAndWait(new OFREPProvider({ baseUrl: hoist.url, headers: [["Authorization", `Bearer ${hoist.backend}`]] }));
  t.after(() => OpenFeature.close());
  const evaluateWithSdk = async () =>
    (await OpenFeature.getClient().getBooleanDetails("rolled", false, { targetingKey: "user-1" })).variant;
  const { page, click, steps } = await visit(`rollout=${rollout.id}`);
  await page.getByRole("list", { name: "Steps" }).getByText("1 h 30 min").waitFor();
  assert.equal(await evaluateWithSdk(), "on");
  await click(page.getByRole("button", { name: "Kill rolled" }));
  await click(page.getByRole("button", { name: "Kill now" }));
  await page.getByText("rolled is killed in dev.").waitFor();
  assert.equal(await evaluateWithSdk(), "off");
  assert.ok(steps() <= 2);
});

testInEachMode("experiment screen: can kill the flag", async (_, { hoist, visit }) => {
  await hoist.call("ExperimentService/PutMetric", {
    environment: "dev",
    metric: { key: "orders", event: "purchase", kind: "rate", good: "up", window: "1h" },
  });
  await hoist.call("ExperimentService/Put", {
    environment: "dev",
    experiment: { key: "x", flag: "compared", arms: ["off", "on"].map((variant) => ({ variant, weight: 50 })), metric: "orders" },
  });
  await hoist.call("ExperimentService/Move", { environment: "dev", key: "x", move: "start" });
  const { page } = await visit("experiment=x");
  await page.getByRole("button", { name: "Kill compared" }).click();
  await page.keyboard.press("Enter");
  await page.getByText("compared is killed in dev.").waitFor();
});

test("kill: works without the crypto APIs that plain HTTP lacks", async (t) => {
  const { page } = await open(t, "?env=dev&flag=plain-http");
  await page.evaluate("delete Crypto.prototype.randomUUID; delete Crypto.prototype.subtle");
  await page.getByRole("button", { name: "Kill" }).click();
  await page.keyboard.press("Enter");
  await page.getByText("Killed by admin").waitFor();
});

test("kill: works with the keyboard alone", async (t) => {
  const { page } = await open(t, "?env=dev");
  await page.keyboard.press("/");
  await typeInto(page.locator(":focus"), "by-keys");
  await page.locator("tr.flag").nth(1).waitFor({ state: "detached" });
  for (let i = 0; i < 30 && (await page.evaluate("document.activeElement.ariaLabel")) !== "Kill by-keys"; i++) {
    await page.keyboard.press("Tab");
  }
  await page.keyboard.press("Enter");
  await page.keyboard.press("Enter");
  await page.getByText("by-keys is killed in dev.").waitFor();
});

/** runBetweenPolls runs act while the UI's next poll is held back. */
async function runBetweenPolls(page, act) {
  await new Promise((done, failed) => {
    void page.route(
      "**/hoist.v1.EnvironmentService/List",
      (r) =>
        act()
          .then(() => r.continue())
          .then(done, failed),
      { times: 1 },
    );
  });
}

test("polling: shows two kills between polls", async (t) => {
  const { page } = await open(t, "?env=dev");
  await runBetweenPolls(page, async () => {
    for (const key of ["first", "second"]) {
      await hoist.call("FlagService/Kill", { environment: "dev", key });
    }
  });
  await row(page, "first").getByText("killed by admin").waitFor();
  await row(page, "second").getByText("killed by admin").waitFor();
});

test("polling: shows a change after its first fetch failed", async (t) => {
  const { page } = await open(t, "?env=dev");
  await page.route("**/hoist.v1.FlagService/Get", (r) => r.abort(), { times: 1 });
  await runBetweenPolls(page, () => hoist.call("FlagService/Kill", { environment: "dev", key: "missed" }));
  await row(page, "missed").getByText("killed by admin").waitFor();
});

test("killed flag: shows the reason, and is marked on dependent flags", async (t) => {
  await hoist.call("FlagService/Kill", { environment: "dev", key: "payments", reason: "cards fail" });
  const { page } = await open(t, "?env=dev");
  await row(page, "checkout").getByText("Nobody (needs payments)").waitFor();
  await page.getByRole("link", { name: "payments" }).last().click();
  await page.locator(".note", { hasText: /^Killed by admin.*cards fail.*Everyone gets off/ }).waitFor();
  await typeInto(page.getByLabel("Targeting key"), "user-1");
  await page.getByText("because the flag is killed").waitFor();
});

test("flag screen: shows what an active schedule serves", async (t) => {
  const timeFromNow = (ms) => new Date(Date.now() + ms).toISOString();
  /** The server rejects a start time in the past, so retry with a longer lead on a slow machine. */
  const createSchedule = (lead) =>
    hoist
      .call("ScheduleService/Create", {
        schedule: {
          environment: "dev",
          flag: "night-sale",
          action: "SET_VALUE",
          targetValue: "on",
          start: timeFromNow(lead),
          end: timeFromNow(3_600_000),
        },
      })
      .catch((e) => (lead < 30_000 ? createSchedule(2 * lead) : Promise.reject(e)));
  await createSchedule(250);
  const { page } = await open(t, "?env=dev&flag=night-sale");
  await page.locator(".flag-title").getByText("Everyone", { exact: true }).waitFor();
  await page.getByRole("region", { name: "Timeline" }).getByRole("listitem").first().getByText("Everyone gets on.").waitFor();
  await page.locator(".rule.default").getByText("Schedule: on until").waitFor();
  assert.equal(await page.getByRole("group", { name: "Default", exact: true }).count(), 0);
  assert.equal(await hoist.evaluateVariant("night-sale"), "on");
});

test("View as user: asks for the attributes of segments, and keeps the context for all flags", async (t) => {
  const { page } = await open(t, "?env=dev&flag=reports");
  await typeInto(page.getByLabel("Targeting key"), "user-1");
  await typeInto(page.getByLabel("/account/seats"), "80");
  await page.getByText("by the rule large").waitFor();
  await page.getByRole("link", { name: "All flags for this user" }).click();
  await page.getByRole("row", { name: "reports on by the rule large" }).waitFor();
});

test("routes: show the split and proxies that failed to apply it, and keep requests without a user", async (t) => {
  const targets = [
    { variant: "on", target: "v2" },
    { variant: "off", target: "v1" },
  ];
  await hoist.call("RouteService/Put", { environment: "dev", route: { key: "shop", flag: "routed", user: "X-User", targets } });
  const edge = (await hoist.call("TokenService/Create", { kind: "edg", environments: ["dev"] })).secret;
  await hoist.call(
    "RouteService/Report",
    { environment: "dev", reports: [{ route: "shop", output: { name: "front", kind: "haproxy", problem: "no backend v2" } }] },
    edge,
  );
  const { page } = await open(t, "?env=dev&flag=routed");
  const routes = page.getByRole("region", { name: "Routes", exact: true });
  await routes.getByText("shop: v1 100 %").waitFor();
  await routes.getByText("failed to apply the route: no backend v2").waitFor();

  await page.getByRole("button", { name: "Edit the percentages" }).click();
  await typeInto(page.getByLabel("Percentage of on"), "1");
  await page.getByRole("button", { name: "Save", exact: true }).click();
  await routes.getByText("shop: v1 99 %, v2 1 %").waitFor();
  await routes.getByText("Requests without X-User go to v1.").waitFor();
});

test("Activity: names the flags that a segment change affects", async (t) => {
  await hoist.call("SegmentService/EditMembers", { environment: "dev", key: "large", add: ["user-5"] });
  const { page } = await open(t, "?env=dev&at=activity");
  await page
    .getByRole("article", { name: "segment large" })
    .getByText(/reports.*user-5/)
    .waitFor();
});

test("Activity: lists changes for a token that cannot read the audit log", async (t) => {
  await hoist.call("FlagService/Kill", { environment: "dev", key: "vault", reason: "asks twice" });
  const { page } = await open(t, "?env=dev&at=activity", { token: await createToken("olga", "operator", { environments: ["dev"] }) });
  await page.locator("article", { hasText: /vault.*Killed by admin.*asks twice/ }).waitFor();
  await page.getByText("Your token cannot read the audit log").waitFor();
  await page.goto(`${hoist.url}/ui/?env=dev&flag=vault&tab=history`);
  await page.getByText("Killed: asks twice").waitFor();
});

test("health: is visible without a click, also without access to the cluster status", async (t) => {
  const { page, steps } = await open(t, "?env=dev", { token: await createToken("vera", "viewer") });
  await page.getByRole("link", { name: "Up to date", exact: true }).waitFor();
  assert.equal(steps(), 0);
  await page.route("**/hoist.v1.EnvironmentService/List", async (r) => {
    const json = await hoist.call("EnvironmentService/List", {});
    await r.fulfill({ json: { ...json, position: { ...json.position, ageMs: "12000" } } }); // the response of a partitioned server
  });
  await page.getByText("The data shown is 12 s old.").waitFor();
  await page.getByRole("link", { name: "Not up to date" }).waitFor();
  await page.unrouteAll({ behavior: "wait" });
});

test("flag screen: the second tap on the bar of a draft does not reach Kill", async (t) => {
  const { page } = await open(t, "?env=dev&flag=checkout", phone);
  await page.getByRole("button", { name: "Add a rule" }).tap();
  await page.evaluate("document.activeElement.blur()");
  const { x, y, width, height } = await page.locator(".draft-bar .primary").boundingBox();
  const tapped = await page.evaluate(`new Promise((resolve) => {
    const classAtButton = () => document.elementFromPoint(${x + width - 10}, ${y + height / 2}).className;
      const observer = new MutationObserver(() => document.querySelector(".draft-bar") || resolve(classAtButton()));
      observer.observe(document.body, { childList: true, subtree: true });
    document.querySelector(".draft-bar .btn").click();
  })`);
  assert.match(tapped, /thumb/);
  await page.locator(".thumb .danger").tap();
  await page.getByRole("dialog").getByText("Kill checkout?").waitFor();
});

test("flag list: does not truncate keys on a phone", async (t) => {
  const { page } = await open(t, "?env=dev", phone);
  await page.locator("tr.flag").first().waitFor();
  assert.ok(
    await page
      .getByRole("link", { name: "checkout" })
      .last()
      .evaluate((a) => a.scrollWidth <= a.clientWidth),
    "the key is cut",
  );
});

test("review: shows the changed values of a rule, with Approve in reach on a phone", async (t) => {
  const changed = flag("delivery", rulesForCountries(["DE", "AT", "NL", "BE", "FR", "PL"]));
  const { receipt } = await hoist.call(
    "FlagService/Put",
    { environment: "dev", flag: changed, write: { changeTitle: "Poland" } },
    await createToken("tom", "editor"),
  );
  const { page } = await open(t, `?env=dev&review=${receipt.changeId}`, phone);
  await page.getByText("If country is one of DE AT NL BE FR PL").waitFor();
  assert.deepEqual([await page.locator("del").allInnerTexts(), await page.locator("ins").allInnerTexts()], [["IT"], ["PL"]]);
  const { y } = await page
    .getByRole("button", { name: /^(Approve|Apply)/ })
    .first()
    .boundingBox();
  assert.ok(y > 360 && y < 720, `Approve is at ${y}`);
});

test("review: shows the comment of a request for changes", async (t) => {
  const { receipt } = await hoist.call(
    "FlagService/Put",
    { environment: "production", flag: flag("new"), write: { changeTitle: "New" } },
    await createToken("tom", "editor"),
  );
  await hoist.call("ChangeService/Move", { id: receipt.changeId, move: "request-changes", comment: "Staff first, please" });
  const { page } = await open(t, `?env=production&review=${receipt.changeId}`);
  await page.getByText(/admin requested changes.*Staff first, please/).waitFor();
});

test("review: a pending promotion is listed, approved and applied", async (t) => {
  const request = {
    sourceEnvironment: "dev",
    targetEnvironment: "staging",
    promotionType: "SELECTIVE",
    flagIds: ["delivery"],
    notes: "Delivery for staging",
    validate: true,
  };
  await hoist.call("PromotionService/Create", request, await createToken("tom", "editor"));
  const { page } = await open(t, "?env=staging&at=reviews");
  await page.getByRole("row", { name: "Promote delivery from dev Delivery for staging" }).getByRole("link").click();
  await page.locator(".badge", { hasText: "Awaiting approval" }).waitFor();
  await chooseAction(page, "Approve only");
  await page.getByRole("button", { name: "Apply", exact: true }).click();
  await page.locator(".badge", { hasText: /^Applied$/ }).waitFor();
  assert.equal((await hoist.call("FlagService/Get", { environment: "staging", key: "delivery" })).state.flag.key, "delivery");
  const id = new URL(page.url()).searchParams.get("review");
  await page.route("**/hoist.v1.ChangeService/Get", (route) =>
    route.fulfill({ status: 404, json: { code: "not_found", message: "not found" } }),
  );
  await page.getByRole("link", { name: "Activity" }).click();
  await page
    .getByRole("link", { name: `promotion ${id}` })
    .first()
    .waitFor();
});

test("audit log: filters by URL and actor, and verifies the hash chain", async (t) => {
  await hoist.call(
    "FlagService/SetEnabled",
    { environment: "dev", key: "with-a-rather-long-key", enabled: false },
    await createToken("lea", "editor"),
  );
  await hoist.call("FlagService/SetEnabled", { environment: "dev", key: "with-a-rather-long-key", enabled: true });
  const { page } = await open(t, "?env=dev&at=activity&view=events&of=rather");
  await page.getByRole("button", { name: "Turned on" }).waitFor();
  assert.equal(await page.getByRole("list", { name: "Events" }).getByRole("listitem").count(), 3);
  await typeInto(page.getByLabel("Actor (name or email)"), "lea");
  await page.getByRole("button", { name: "Turned on" }).waitFor({ state: "detached" });
  await page.getByRole("button", { name: "Turned off" }).waitFor();
  await page.getByRole("button", { name: "Check for tampering" }).click();
  await page.getByText("on this server is intact").waitFor();
  const listed = page.waitForRequest((r) => r.url().endsWith("AuditService/List") && r.postDataJSON().filter?.omitWorkloadSignIns);
  await page.getByRole("link", { name: "Everywhere" }).click();
  await listed; // the sign-ins of pipelines would fill the page
  await page.getByText("on this server is intact").waitFor({ state: "detached" }); // the next click hides the toast
});

test("abort: works although its effect cannot be computed, and Activity highlights it", async (t) => {
  const variants = [
    { key: "on", value: true },
    { key: "off", value: false },
  ];
  const flag = { key: "risky", type: "boolean", enabled: true, variants, off: "off", default: { variant: "off" } };
  await hoist.call("FlagService/Put", { environment: "dev", flag });
  const plan = { kind: "RolloutPlan", name: "risky", flag: "risky", target: { variant: "on" }, analysis: "none" };
  const { rollout } = await hoist.call("RolloutService/Start", {
    environment: "dev",
    plan: JSON.stringify({ ...plan, steps: [{ setWeight: 100 }, { hold: "1h" }] }),
  });
  const { page } = await open(t, `?env=dev&rollout=${rollout.id}`);
  await page.route("**/hoist.v1.RolloutService/Move", (r) => (r.request().postDataJSON().write?.dryRun ? r.abort() : r.continue()));
  await page.getByRole("button", { name: "Abort" }).click();
  await page.getByRole("dialog").getByText("The effect cannot be computed").waitFor();
  await page.getByRole("dialog").getByRole("button", { name: "Abort" }).click();
  await page.getByRole("dialog").waitFor({ state: "detached" });
  assert.equal(await hoist.evaluateVariant("risky"), "off");
  await page.getByRole("link", { name: "Activity" }).click();
  await page.locator(".reversal", { hasText: "risky" }).getByText("Aborted:").waitFor();
});

test("flag list: has only the flags of the selected environment, and links to the others", async (t) => {
  const { page } = await open(t, "?env=staging&find=vault");
  await page.getByRole("link", { name: "Show 1 flag of other environments" }).click();
  await row(page, "vault").waitFor();
  assert.equal(await page.locator("tr.flag").count(), 1);
});
