// The flag screen and the New flag dialog, from creation to deletion.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { browser, chooseAction, chooseLater, startDevServer, visit, waitForMerge } from "./harness.mjs";
import { pasteInto, waitForPolls, typeInto } from "./typing.mjs";
import { createWriteTest } from "./write-tests.mjs";

const boolean = {
  type: "boolean",
  enabled: true,
  variants: [
    { key: "on", value: true },
    { key: "off", value: false },
  ],
  off: "off",
  default: { variant: "on" },
};
const blocked = { id: "blocked", if: [{ attribute: "country", operator: "in", values: ["XX"] }], then: { variant: "off" } };
const schema = { type: "object", properties: { retries: { type: "integer", maximum: 5 } } };
const definitions = {
  flags: [
    { ...boolean, key: "payments" },
    { ...boolean, key: "wallet", prerequisites: [{ flag: "payments", variants: ["on"] }] },
    { ...boolean, key: "search", rules: [blocked] },
    ...["shipping", "shared", "unused"].map((key) => ({ ...boolean, key, default: { variant: "off" } })),
    {
      key: "limits",
      type: "object",
      enabled: true,
      schema,
      variants: [1, 2, 3].map((n) => ({ key: `v${n}`, value: { retries: n } })),
      off: "v1",
      default: {
        split: {
          weights: [
            { variant: "v1", weight: 70_000 },
            { variant: "v2", weight: 30_000 },
          ],
        },
      },
    },
  ],
};
let hoist;

before(async () => {
  hoist = await startDevServer(definitions);
});

after(() => hoist?.stop());

const testInEachMode = createWriteTest(definitions);
const open = async (t, address, token = hoist.admin) => (await visit(t, browser, hoist.url, token, `?env=dev&${address}`)).page;
const button = (scope, name) => scope.getByRole("button", { name, exact: true });
const field = (page, label) => page.getByLabel(label, { exact: true });
const openTab = (page, name) => page.getByRole("navigation", { name: "Flag" }).getByRole("link", { name }).click();
const openAdvanced = (page) => page.getByText("Advanced", { exact: true }).click();
const confirmDialog = (page, action) => button(page.getByRole("dialog"), action).click();
const storedFlag = async (key, environment = "dev") =>
  (await hoist.call("FlagService/List", { environment, includeArchived: true })).flags?.find((f) => f.flag.key === key)?.flag;
const openChanges = async (title) =>
  ((await hoist.call("ChangeService/List", { open: true })).changes ?? []).filter((c) => c.title === title);

test("new flag: is created in all environments, retries a failure, and is archived and deleted everywhere", async (t) => {
  const page = await open(t, "");
  await button(page, "New flag").click();
  await typeInto(field(page, "Name"), "Search");
  await confirmDialog(page, "Create");
  await page.getByRole("alert").getByText("Flag search already exists in dev").first().waitFor();
  await typeInto(field(page, "Name"), "Café Menu");
  await field(page, "Type").selectOption("number");
  await typeInto(field(page, "Value of variant 1"), "0");
  await typeInto(field(page, "Value of variant 2"), "2");
  await openAdvanced(page);
  await typeInto(field(page, "Add to Tags"), "a, b");
  await button(page, "Split at commas").click();
  await field(page, "Available to client-side SDKs").check();
  await field(page, "Temporary").check();
  await field(page, "production").check();
  await page.route(/FlagService\/Put$/, (route) =>
    route.request().postDataJSON().environment === "staging"
      ? route.fulfill({ status: 500, json: { message: "disk is full" } })
      : route.continue(),
  );
  await confirmDialog(page, "Create");
  await page.getByText("Failed in staging.").waitFor();
  assert.match(
    await page.getByRole("group", { name: "Create in" }).innerText(),
    /dev\s+Created\s+staging\s+Disk is full\. The change may still take effect\.\s+production\s+Change request opened/,
  );
  await assertAccessible(page);
  await page.unrouteAll();
  await confirmDialog(page, "Retry");
  await page.getByText("Created cafe-menu in dev, staging. Change request opened in production.").waitFor();
  const { expires, ...flag } = await storedFlag("cafe-menu", "staging");
  const variants = [
    { key: "control", value: 0 },
    { key: "treatment", value: 2 },
  ];
  assert.deepEqual(flag, {
    key: "cafe-menu",
    type: "number",
    name: "Café Menu",
    owner: "admin",
    tags: ["a", "b"],
    temporary: true,
    clientVisible: true,
    variants,
    off: "control",
    default: { variant: "control" },
  });
  assert.ok(new Date(expires) > new Date());
  const [change, ...duplicates] = await openChanges("New flag cafe-menu");
  assert.deepEqual(duplicates, []);

  await page.goto(`${hoist.url}/ui/?env=production&flag=cafe-menu`);
  await page.getByRole("list", { name: "Pending change requests" }).getByRole("link", { name: "New flag cafe-menu" }).waitFor();
  const { secret } = await hoist.call("TokenService/Create", { kind: "adm", role: "approver", owner: "approver", name: "approver" });
  await hoist.call("ChangeService/Move", { id: change.id, move: "approve" }, secret);
  await page.getByRole("switch", { name: "Targeting" }).click();
  await chooseLater(page, "2040-12-31T18:05");
  await page.getByLabel("Repeat").selectOption("Every day");
  await button(page, "Propose").click();
  await page.getByRole("list", { name: "Pending change requests" }).getByText("Turn on targeting for cafe-menu on a schedule").waitFor();

  await hoist.evaluateVariant("cafe-menu");
  await page.goto(`${hoist.url}/ui/?env=dev&flag=cafe-menu&tab=settings`);
  await page.locator(".envs").getByText("loading…").first().waitFor({ state: "detached" });
  await chooseAction(page, "Archive");
  await page
    .getByRole("list", { name: "Usage" })
    .getByText(/^dev: Flag cafe-menu is evaluated by .*code\.$/)
    .waitFor();
  await field(page, "All environments").check();
  await page.getByRole("dialog").locator(".effect", { hasText: "Everyone gets the caller's default" }).nth(2).waitFor();
  await confirmDialog(page, "Archive and propose");
  await page.getByText("Archived cafe-menu in dev, staging. Change request opened in production.").waitFor();
  assert.deepEqual(
    [(await storedFlag("cafe-menu", "staging")).archived, (await storedFlag("cafe-menu", "production")).archived],
    [true, undefined],
  );
  await button(page, "Delete").click();
  await typeInto(page.getByLabel("to confirm"), "cafe-menu");
  await confirmDialog(page, "Delete");
  await page.getByRole("heading", { level: 1, name: "Flags" }).waitFor();
  assert.deepEqual([await storedFlag("cafe-menu"), (await storedFlag("cafe-menu", "staging")).key], [undefined, "cafe-menu"]);

  await t.test("a config, by keyboard", async () => {
    await button(page, "New flag").press("Enter");
    await typeInto(field(page, "Key"), "pool.size");
    await openAdvanced(page);
    await field(page, "Kind").selectOption("config");
    await typeInto(field(page, "Value"), "true");
    await page.keyboard.press("Enter");
    await page.getByText("Created pool.size in dev, staging.", { exact: true }).waitFor();
    assert.deepEqual(await storedFlag("pool.size"), { key: "pool.size", kind: "config", type: "boolean", owner: "admin", value: true });
  });
});

testInEachMode(
  "targeting toggle: starts a draft with the effect on dependent flags too, and Try names the prerequisite",
  async (_, { hoist, mode, open, waitUntilApplied }) => {
    await hoist.evaluateVariant("payments");
    const page = await open("flag=payments");
    await page.getByRole("switch", { name: "Targeting", checked: true }).press("Space");
    const bar = page.locator(".draft-bar");
    await bar.locator(".effect", { hasText: /^Everyone gets off.*Also affects wallet, which requires payments/s }).waitFor();
    assert.equal(await hoist.evaluateVariant("payments"), "on");
    await bar.getByRole("button", { name: "Show changes" }).click();
    await bar.getByRole("cell", { name: "on → off" }).waitFor();
    await assertAccessible(page);
    await typeInto(field(page, "Reason for the change"), "outage");
    await page.keyboard.press("Enter");
    await waitUntilApplied(page, "Saved: payments");
    await page.getByRole("switch", { name: "Targeting", checked: false }).waitFor();
    assert.equal(await hoist.evaluateVariant("payments"), "off");
    assert.match(JSON.stringify((await hoist.call("AuditService/List", { newest: true, limit: mode.protected ? 20 : 2 })).rows), /outage/);

    await page.getByRole("link", { name: "wallet" }).click();
    await button(page, "Paste JSON").click();
    await pasteInto(field(page, "Context as JSON"), '{"context": {"targetingKey": "ann"}}');
    await page.getByText("because the prerequisite payments is not met: the flag is not enabled").waitFor();
    await assertAccessible(page);
  },
);

testInEachMode(
  "targeting: individual targets precede the rules, and a rule can be defined fully",
  async (_, { hoist, open, storedFlag, save }) => {
    await hoist.evaluateVariant("search", { country: "NZ" });
    const page = await open("flag=search", { role: "admin" }); // only admins see the values of recent contexts
    await page.getByRole("button", { name: "Add targets" }).click();
    await typeInto(field(page, "Add to Targets of on"), "acme");
    await button(page, "Serve off by default").click();
    await button(page, "Add a rule").click();
    await typeInto(page.getByLabel("Add to Values"), "de, fr");
    await button(page, "Split at commas").click();
    await typeInto(field(page, "Attribute"), "country");
    await page.locator('datalist option[value="country"][label^="string, sent by"]').first().waitFor({ state: "attached" });
    await page.locator('datalist option[value="NZ"]').waitFor({ state: "attached" });
    await field(page, "Ignore case").check();
    await openAdvanced(page);
    await typeInto(field(page, "Rule name"), "eu");
    await typeInto(field(page, "Rule description"), "Pilot");
    await field(page, "Variant to serve").selectOption("a percentage split");
    await typeInto(field(page, "Percentage of on"), "25");
    await typeInto(field(page, "Bucket by"), "shop");
    await assertAccessible(page);
    await save(page, "search");
    const flag = await storedFlag("search");
    const { then, ...rule } = flag.rules[2];
    assert.deepEqual(rule, {
      id: "eu",
      description: "Pilot",
      if: [{ attribute: "country", operator: "in", values: ["de", "fr"], ignoreCase: true }],
    });
    assert.deepEqual([then.split.by, then.split.weights[0], flag.default], ["shop", { variant: "on", weight: 25_000 }, { variant: "off" }]);
    assert.equal(await hoist.evaluateVariant("search", { targetingKey: "acme", country: "XX" }), "on");

    await button(page, "Add a prerequisite").click();
    await typeInto(field(page, "Flag key"), "shipping");
    await page.keyboard.press("Enter");
    await save(page, "search");
    assert.equal(await hoist.evaluateVariant("search", { targetingKey: "acme" }), "off");
  },
);

testInEachMode(
  "variants: values are validated against the schema, and renaming keeps the buckets",
  async (_, { open, storedFlag, save }) => {
    const was = await storedFlag("limits");
    const page = await open("flag=limits&tab=variants");
    const assertFieldRejected = async (label, text) => {
      await confirmDialog(page, "Done");
      await page
        .locator(".field", { has: field(page, label) })
        .getByText(text)
        .waitFor();
    };
    await button(page, "Edit the variant v2").click();
    await typeInto(field(page, "Key"), "patient");
    await pasteInto(field(page, "Value"), '{"retries": 9}');
    await assertFieldRejected("Value", /^retries: must be at most 5, got 9/);
    await assertAccessible(page);
    await pasteInto(field(page, "Value"), '{"retries": 5}');
    await confirmDialog(page, "Done");
    await button(page, "Edit the schema").click();
    await pasteInto(field(page, "JSON Schema"), '{"properties": {"retries": {"maximum": 4}}}');
    await assertFieldRejected("JSON Schema", /^Variant patient does not match: retries: must be at most 4/);
    await pasteInto(field(page, "JSON Schema"), '{"required": ["retries"]}');
    await confirmDialog(page, "Done");
    await button(page, "Remove the variant v3").click();
    assert.equal(await button(page, "Remove the variant patient").getAttribute("aria-disabled"), "true");
    await openTab(page, "Settings");
    await page.getByLabel("Off variant").selectOption("patient");
    await save(page, "limits");
    const is = await storedFlag("limits");
    assert.deepEqual(
      [is.variants.map((v) => [v.key, v.value.retries]), is.off, is.schema],
      [
        [
          ["v1", 1],
          ["patient", 5],
        ],
        "patient",
        { required: ["retries"] },
      ],
    );
    assert.equal(JSON.stringify(is.default), JSON.stringify(was.default).replaceAll("v2", "patient"));
  },
);

testInEachMode(
  "settings: keep a concurrent save, and are read-only outside the token's scope",
  async (t, { hoist, mode, storedFlag, save, writeAsColleague }) => {
    const { secret } = await hoist.call("TokenService/Create", {
      kind: "adm",
      role: "editor",
      owner: "editor",
      name: "editor",
      scope: ["key:shared"],
    });
    await mode.configure(hoist);
    const { page } = await visit(t, browser, hoist.url, secret, "?env=dev&flag=shared&tab=settings");
    await typeInto(field(page, "Owner"), "web team");
    await field(page, "Available to client-side SDKs").check();
    await writeAsColleague("FlagService/Put", { flag: { ...(await storedFlag("shared")), description: "theirs" } });
    await waitForPolls(page);
    await waitForMerge(page);
    await save(page, "shared");
    const { owner, description, clientVisible } = await storedFlag("shared");
    assert.deepEqual([owner, description, clientVisible], ["web team", "theirs", true]);

    await page.goto(`${hoist.url}/ui/?env=dev&flag=unused`);
    await page.getByRole("switch").waitFor();
    for (const name of ["Targeting", "Variants", "Settings"]) {
      await openTab(page, name);
      await page
        .getByRole("link", { name, exact: true })
        .and(page.getByRole("navigation", { name: "Flag", exact: true }).locator("[aria-current]"))
        .waitFor();
      const enabled = await page
        .locator(".flag-body > div :is(button, input, select, textarea):visible:enabled:not([aria-disabled=true], .hide)")
        .evaluateAll((all) => all.map((e) => e.outerHTML));
      assert.deepEqual(enabled, [], name);
    }
  },
);
