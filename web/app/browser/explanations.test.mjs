// Previews, searches and errors that must describe what is really the case.
import assert from "node:assert/strict";
import { test } from "node:test";
import { browser, eventually, startDevServer, visit } from "./harness.mjs";
import { pasteInto } from "./typing.mjs";

const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const flag = (key, more) => ({ key, type: "boolean", enabled: true, variants, off: "off", default: { variant: "on" }, ...more });
const button = (scope, name) => scope.getByRole("button", { name, exact: true });
const createToken = async (hoist, owner, role, more) =>
  (await hoist.call("TokenService/Create", { kind: "adm", role, owner, ...more })).secret;

async function start(t, flags, segments) {
  const hoist = await startDevServer({ flags, segments });
  t.after(hoist.stop);
  return hoist;
}

const dark = { default: { variant: "off" } };
const rule = (id, attribute, operator, values, then = { variant: "on" }) => ({ id, if: [{ attribute, operator, values }], then });
const forBeta = { ...dark, rules: [rule("beta", undefined, "segment", ["beta"])] };
const open = async (t, hoist, address) => (await visit(t, browser, hoist.url, hoist.admin, `?${address}`)).page;

/** promote promotes a flag from dev to staging, and returns the ID of the promotion. */
async function promote(hoist, key) {
  await hoist.call("EnvironmentService/SetPolicy", {
    environment: "staging",
    policy: { requiredApprovals: 0 },
    fields: ["requiredApprovals"],
  });
  const request = { sourceEnvironment: "dev", targetEnvironment: "staging", promotionType: "SELECTIVE", flagIds: [key], validate: true };
  const { id } = (await hoist.call("PromotionService/Create", request)).promotion;
  await hoist.call("PromotionService/Move", { id, move: "execute" });
  return id;
}

test("segment: removing a key after an incremental edit claims no release", async (t) => {
  const include = Array.from({ length: 2000 }, (_, i) => `customer-${String(i).padStart(4, "0")}`);
  const hoist = await start(t, [flag("chat", forBeta)], [{ key: "beta", include }]);
  await hoist.call("SegmentService/EditMembers", { key: "beta", remove: ["customer-1999"] });
  const page = await open(t, hoist, "env=dev&at=segments&segment=beta");
  await page.getByRole("button", { name: /^Remove.*customer-0000/ }).click();
  const effect = page.locator(".draft-bar .effect");
  await effect.getByText("customer-0000").waitFor();
  assert.doesNotMatch(await effect.innerText(), /now in segment/);
});

test("segment: names the planned change that will use it", async (t) => {
  const hoist = await start(t, [flag("chat", dark)], [{ key: "beta", include: ["acme"] }]);
  await hoist.call("FlagService/Put", {
    flag: flag("chat", forBeta),
    write: { startAt: "2040-03-01T06:00:00Z", scheduledTitle: "Open the beta" },
  });
  const page = await open(t, hoist, "env=dev&at=segments");
  await page.getByRole("cell", { name: "planned" }).waitFor();
  await page.getByRole("link", { name: "beta", exact: true }).click();
  await page.getByRole("complementary", { name: "Used by" }).getByRole("link", { name: "Open the beta" }).waitFor();
});

test("search: finds members, also in another case, and shows that it is pending", async (t) => {
  const hoist = await start(t, [flag("chat", forBeta)], [{ key: "beta", include: ["Acme"] }, { key: "staff" }]);
  const page = await open(t, hoist, "env=dev&at=segments&find=acme");
  await page.getByRole("link", { name: "beta", exact: true }).waitFor();
  assert.equal(await page.getByRole("link", { name: "staff" }).count(), 0);
  const { promise: isReleased, resolve: release } = Promise.withResolvers();
  await page.route("**/hoist.v1.FlagService/List", (route) => isReleased.then(() => route.continue()));
  await pasteInto(page.getByRole("combobox", { name: "Search" }), "acme");
  await page.getByText("Searching targets and segments…").waitFor();
  release();
  await page.getByRole("option", { name: "chat flag that lists acme in another case in dev" }).waitFor();
});

test("view as user: trims attributes, names the bucket, and explains an archived flag", async (t) => {
  const few = {
    split: {
      weights: [
        { variant: "on", weight: 1 },
        { variant: "off", weight: 99_999 },
      ],
    },
  };
  const rules = [rule("staff", "email", "in", ["user9@example.com"]), rule("pro", "plan", "in", ["pro"], few)];
  const hoist = await start(t, [flag("chat", { ...dark, rules })]);
  const page = await open(t, hoist, "env=dev&flag=chat&user.targetingKey=u1&user.email=user9@example.com%20");
  await page.locator(".answer", { hasText: "by the rule staff" }).waitFor();
  await page.goto(`${hoist.url}/ui/?env=dev&flag=chat&user.targetingKey=u1&user.plan=pro`);
  await page.locator(".answer", { hasText: /The bucket of u1 is at [\d.]+\s%/ }).waitFor();
  await hoist.call("FlagService/SetArchived", { key: "chat", archived: true, write: { confirmed: true } });
  await page.locator(".answer", { hasText: "The flag is archived" }).waitFor();
});

test("view as user: keeps the value of a config short", async (t) => {
  const value = { retries: 3, timeoutMs: 2500, regions: ["eu-west-1", "us-east-1", "ap-south-1"], fallback: "cache" };
  const hoist = await start(t, [{ key: "limits", kind: "config", type: "object", value }]);
  const page = await open(t, hoist, "env=dev&at=try&user.targetingKey=u1");
  const { height } = await page.locator(".results-by-flag tbody tr").boundingBox();
  assert.ok(height < 50, `the row is ${height} pixels high`);
});

test("restore: does not promise a target whose end date has passed", async (t) => {
  const hoist = await start(t, [flag("chat", dark)]);
  const trial = { ...dark, rules: [rule("targets-on", "targetingKey", "in", ["acme"])] };
  await eventually("a target that ends soon", async () => {
    const until = { acme: new Date(Date.now() + 2000).toISOString() };
    const { state } = await hoist.call("FlagService/Put", { flag: flag("chat", { ...trial, until }) });
    return state.flag.until?.acme; // a slow machine may miss the time, and the write then leaves the target out
  });
  await eventually("the end date", async () => (await hoist.evaluateVariant("chat", { targetingKey: "acme" })) === "off");
  const page = await open(t, hoist, "env=dev&flag=chat&tab=history");
  await button(page, "Restore").first().click();
  const dialog = page.getByRole("dialog");
  await dialog.getByText("Not restored, because their end dates have passed: acme.").waitFor();
  await dialog.getByText("Nothing changes.").first().waitFor();
  assert.equal(await dialog.getByText("acme").count(), 1);
  await button(dialog, "Restore").click();
  await page.getByText("Nothing was restored").waitFor();
});

test("promotion: a row lists only what the promotion writes", async (t) => {
  const hoist = await start(t, [flag("chat", dark)]);
  await promote(hoist, "chat");
  const rules = ["a", "b", "c"].map((id) => rule(id, "plan", "in", [id]));
  await hoist.call("FlagService/Put", { environment: "staging", flag: flag("chat", { ...dark, rules }) });
  await hoist.call("FlagService/Put", { flag: flag("chat", { ...dark, description: "Live chat" }) });
  const row = (await open(t, hoist, "env=staging&at=pipeline")).locator(".candidates li");
  await row.getByText(/description/i).waitFor();
  assert.doesNotMatch(await row.innerText(), /removed|more/i);
});

test("promotion: after its revert, the change can be made without a forced copy", async (t) => {
  const hoist = await start(t, [flag("chat", dark)]);
  await promote(hoist, "chat");
  await hoist.call("FlagService/Put", { flag: flag("chat") });
  await hoist.call("PromotionService/Move", { id: await promote(hoist, "chat"), move: "rollback" });
  const page = await open(t, hoist, "env=staging&at=pipeline");
  await page.getByRole("link", { name: "make the change in staging" }).click();
  await button(page, "Serve on by default").waitFor();
});

test("promotion: another default of a string flag is no release, and the audit log names the flag", async (t) => {
  const colours = ["none", "red", "blue"].map((key) => ({ key, value: key }));
  const theme = (variant) => ({ key: "theme", type: "string", enabled: true, variants: colours, off: "none", default: { variant } });
  const hoist = await start(t, [theme("red")]);
  await promote(hoist, "theme");
  await hoist.call("FlagService/Put", { flag: theme("blue") });
  const request = { sourceEnvironment: "dev", targetEnvironment: "staging", promotionType: "FULL", validate: true };
  const page = await open(t, hoist, `env=staging&review=${(await hoist.call("PromotionService/Create", request)).promotion.id}`);
  await page.locator(".effect", { hasText: "blue" }).waitFor();
  assert.equal(await page.getByText(/will release/).count(), 0);
  await page.goto(`${hoist.url}/ui/?env=staging&at=activity&view=events`);
  await page.getByRole("link", { name: "Promote theme to staging" }).first().waitFor();
});

test("errors: a taken name, an invalid key and a revoked token are explained", async (t) => {
  const hoist = await start(t, []);
  await hoist.call("NotificationService/Create", { key: "ops", url: "http://127.0.0.1:1", settings: { format: "slack" } });
  const page = await open(t, hoist, "env=dev&at=settings&section=integrations");
  const dialog = page.getByRole("dialog");
  await button(page, "Add integration").click();
  await pasteInto(dialog.getByLabel("Name"), "ops");
  await pasteInto(dialog.getByLabel("Webhook URL"), "http://127.0.0.1:1");
  await button(dialog, "Add").click();
  await dialog.getByText("An integration named ops already exists.").waitFor();

  await page.goto(`${hoist.url}/ui/?env=dev&at=settings`);
  await button(page, "New environment").click();
  await pasteInto(dialog.getByLabel("Key, such as"), "my env");
  await button(dialog, "Create").click();
  await dialog.getByText("Invalid key “my env”: use 1 to 128 letters").waitFor();
  await button(dialog, "Cancel").click();

  const secret = await createToken(hoist, "ann", "editor");
  await hoist.call("MemberService/Offboard", { user: "ann" });
  await button(page, "Sign out").click();
  await pasteInto(page.getByLabel("Token"), secret);
  await page.keyboard.press("Enter");
  await page.getByText(/^(The|This) token.* revoked/).waitFor();
});
