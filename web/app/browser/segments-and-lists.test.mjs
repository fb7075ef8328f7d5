// Large segments, the experiment form and the flag list.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after, before, test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { browser, startDevServer, visit, waitForMerge } from "./harness.mjs";
import { waitForPolls, typeInto } from "./typing.mjs";
import { createWriteTest } from "./write-tests.mjs";

const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const flag = (key, more) => ({ key, type: "boolean", enabled: true, variants, off: "off", default: { variant: "off" }, ...more });
const rules = [{ if: [{ attribute: "plan", operator: "in", values: ["team"] }] }];
const definitions = {
  segments: [{ key: "customers", owner: "sales", exclude: ["000007"], rules }],
  flags: [
    flag("invoices", {
      owner: "pay ments",
      tags: ["billing"],
      rules: [{ id: "customers", if: [{ operator: "segment", values: ["customers"] }], then: { variant: "on" } }],
    }),
    flag("refunds", { owner: "pay", tags: ["billing", "q3"] }),
    flag("banner", {
      default: {
        split: {
          weights: [
            { variant: "on", weight: 30_000 },
            { variant: "off", weight: 70_000 },
          ],
        },
      },
    }),
  ],
};
let hoist;

before(async () => {
  hoist = await startDevServer(definitions);
});

after(() => hoist?.stop());

const testInEachMode = createWriteTest(definitions);
const open = async (t, address) => (await visit(t, browser, hoist.url, hoist.admin, address)).page;

const button = (scope, name) => scope.getByRole("button", { name, exact: true });

const storedSegment = async (key, environment = "dev") => (await hoist.call("SegmentService/Get", { environment, key })).state.segment;

async function uploadKeyFile(page, text) {
  await button(page, "Upload CSV").click();
  await page.getByLabel("CSV file").setInputFiles({ name: "keys.csv", mimeType: "text/csv", buffer: Buffer.from(text) });
  return page.getByRole("dialog");
}

test("segment: uploads, searches, edits and replaces 100,000 keys", async (t) => {
  const page = await open(t, "?env=dev&segment=customers");
  const save = async () => {
    await button(page, "Save").click();
    await page.getByText("Not saved yet").waitFor({ state: "detached" });
  };
  const addAsColleague = (key) => hoist.call("SegmentService/EditMembers", { environment: "dev", key: "customers", add: [key] });
  const rows = Array.from({ length: 100_001 }, (_, i) => `"Shop; ${i}";${String(i).padStart(6, "0")}`);
  const dialog = await uploadKeyFile(page, ["\ufeffName;Number", ...rows, "", "Again;000001"].join("\r\n"));
  await button(dialog, "Add keys").click();
  await dialog.getByText("Choose the column with the keys.").waitFor();
  await dialog.getByLabel("Column with the keys").selectOption("Number");
  assert.match(
    await dialog.getByRole("list", { name: "Summary" }).innerText(),
    /100,001 keys read[^]*without a key skipped: row 100003[^]*1 duplicate skipped: row 100004[^]*100,000 to add/,
  );
  await dialog.getByLabel("Also move 1 excluded key (000007)").waitFor();
  await assertAccessible(page);
  await button(dialog, "Add keys").click();
  await page.getByText("1 to 20 of 100,001 keys").waitFor();
  await save();
  await page.reload();
  assert.deepEqual(
    [
      await hoist.evaluateVariant("invoices", { targetingKey: "099999" }),
      await hoist.evaluateVariant("invoices", { targetingKey: "000007" }),
    ],
    ["on", "off"],
  );

  await typeInto(page.getByLabel("Find a key"), "0999");
  await page.getByText("0999 is in neither list.").waitFor();
  await button(page, "Last").click();
  await button(page, "Remove 099999").click();
  await page.reload();
  await page.getByText("99,999 keys included").waitFor();
  await addAsColleague("concurrent");
  await save();
  await page.getByText("100,000 keys included").waitFor();
  assert.equal(await hoist.evaluateVariant("invoices", { targetingKey: "099999" }), "off");
  await typeInto(page.getByLabel("Find a key"), "000007");
  await page.getByText("000007 is not in the segment. It is excluded").waitFor();
  await assertAccessible(page);

  await button(page, "Add or remove keys").click();
  await typeInto(dialog.getByLabel("Keys, one per line"), "a, b\nc");
  await dialog.getByLabel("Action").selectOption("Replace all keys");
  await dialog.getByText("2 to add, 100,000 to remove.").waitFor();
  await button(dialog, "Replace all keys").click();
  await page.getByText("2 keys included, 1 excluded").waitFor();
  await addAsColleague("theirs");
  await button(page, "Save").click();
  await page.getByText("Another user changed customers").waitFor();
  await waitForMerge(page);
  await save();
  assert.deepEqual(await storedSegment("customers"), {
    key: "customers",
    owner: "sales",
    include: ["theirs", "a, b", "c"],
    exclude: ["000007"],
    rules,
  });
});

test("segment: proposes an upload in a protected environment, edits the owner, and deletes in all environments", async (t) => {
  const setProductionProtected = (on) =>
    hoist.call("EnvironmentService/SetPolicy", { environment: "production", policy: { protected: on }, fields: ["protected"] });
  await setProductionProtected(false);
  for (const environment of ["dev", "staging", "production"]) {
    await hoist.call("SegmentService/Put", { environment, segment: { key: "trial", include: ["u1"] } });
  }
  await setProductionProtected(true);
  const page = await open(t, "?env=production&segment=trial");
  const dialog = await uploadKeyFile(page, "Company\n42\n");
  await dialog.getByText("Row 1 could be a header or a key.").waitFor();
  await dialog.getByLabel("Header row").selectOption("Row 1: Company");
  await dialog.getByText("1 to add").waitFor();
  await button(dialog, "Add keys").click();
  await button(page, "Propose").click();
  await page.getByText("Change request opened.").waitFor();
  assert.deepEqual((await storedSegment("trial", "production")).include, ["u1"]);

  await page.goto(`${hoist.url}/ui/?env=dev&segment=trial`);
  await button(page, "Edit details").click();
  await typeInto(dialog.getByLabel("Owner"), "growth");
  await hoist.call("SegmentService/EditMembers", { environment: "dev", key: "trial", add: ["theirs"] });
  await button(dialog, "Save").click();
  await dialog.waitFor({ state: "detached" });
  assert.deepEqual(await storedSegment("trial"), { key: "trial", owner: "growth", include: ["u1", "theirs"] });

  await button(page, "Delete").click();
  await dialog.getByLabel("All environments").check();
  await assertAccessible(page);
  await button(dialog, "Delete").click();
  await page.getByText("Deleted trial in dev, staging. Change request opened in production").waitFor();
  assert.equal((await hoist.call("SegmentService/List", { environment: "staging" })).segments, undefined);
});

testInEachMode(
  "experiment form: replaces a split, plans the size, saves every option, and shows a working track snippet",
  async (_, { hoist, mode, open, waitUntilApplied }) => {
    await hoist.call("ExperimentService/PutMetric", {
      environment: "dev",
      metric: { key: "orders", event: "purchase", kind: "rate", good: "up", window: "24h" },
    });
    const page = await open("compare=banner");
    await button(page, "Choose the control").click();
    await button(page.getByRole("dialog"), mode.label("Replace split")).click();
    await page.getByRole("dialog").waitFor({ state: "detached" });
    await mode.applyIfProposed(hoist);
    await waitForPolls(page);
    await typeInto(page.getByLabel("Percentage of off"), "80");
    await page.getByRole("alert").getByText("add up to 130").waitFor();
    await page.getByText("Advanced").click();
    await button(page, "Sample size calculator").click();
    const fields = {
      "Percentage of on": "20",
      "Traffic, in": "40",
      "Mutual exclusion": "cart",
      "Randomization unit": "org",
      "Covariate (": "spend",
      "Breakdown attributes": "os, plan",
      "Experiment key": "b2",
      "Baseline rate": "4",
      "Minimum detectable": "10",
    };
    for (const [label, text] of Object.entries(fields)) {
      await typeInto(page.getByLabel(label), text);
    }
    await page.keyboard.press("Enter");
    await button(page, "Use: With a final test").click();
    await assertAccessible(page);
    await button(page, "Review and start").click();
    await button(page.getByRole("dialog"), mode.label("Start")).click();
    await waitUntilApplied(page, "No users counted yet");
    await (mode.protected && page.getByRole("link", { name: "View experiment" }).click());
    await page.getByRole("heading", { name: "No users counted yet" }).waitFor();
    const { experiment: x } = await hoist.call("ExperimentService/Get", { environment: "dev", key: "b2" });
    const { plannedEnd } = await hoist.call("ExperimentService/Plan", {
      environment: "dev",
      rate: 4,
      change: 10,
      treatments: 1,
      weights: [80, 20],
    });
    assert.deepEqual(
      [x.state, x.arms, x.group, x.groupShare, x.splitBy, x.covariate, x.breakdown, x.plannedUsers, x.plannedEnd],
      [
        "RUNNING",
        [
          { variant: "off", weight: 80 },
          { variant: "on", weight: 20 },
        ],
        "cart",
        40,
        "org",
        "spend",
        ["os", "plan"],
        plannedEnd.users,
        true,
      ],
    );

    await page.getByLabel("SDK", { exact: true }).selectOption("curl");
    await waitForPolls(page);
    const snippet = await page.getByRole("region", { name: "Track events" }).locator("pre").innerText();
    const response = execFileSync("sh", ["-c", snippet], {
      env: { ...process.env, HOIST_TOKEN: hoist.backend },
      encoding: "utf8",
      stdio: "pipe",
    });
    assert.match(response, /"result":\s*"counted",\s*"events":\s*1\b/);
    await assertAccessible(page);
  },
);

const rowKeys = (page) => page.locator("tr.flag th a").allInnerTexts();

testInEachMode(
  "flag list: filters, sorts, and tags, promotes, archives and unarchives a selection",
  async (_, { hoist, mode, open, waitUntilApplied }) => {
    await hoist.call("EnvironmentService/SetPolicy", {
      environment: "staging",
      policy: { requiredApprovals: 0 },
      fields: ["requiredApprovals"],
    });
    const page = await open("");
    const dialog = page.getByRole("dialog");
    const flagsIn = async (environment) => ((await hoist.call("FlagService/List", { environment })).flags ?? []).map((f) => f.flag);
    await button(page, "Owner").click();
    await page.locator("th[aria-sort=ascending]", { hasText: "Owner" }).waitFor();
    assert.deepEqual(await rowKeys(page), ["refunds", "invoices", "banner"]);
    await page.keyboard.press("j");
    await page.keyboard.press("j");
    assert.equal(await page.locator(":focus").innerText(), "invoices");
    await page.getByLabel("Select all 3").check();
    await page.getByLabel("Filter by tag").selectOption("billing");
    await page.getByText("3 selected, 1 hidden by the filter").waitFor();
    await button(page, "Clear").click();
    await page.getByLabel("Select all 2").check();
    await page.getByText("2 selected").waitFor();
    await assertAccessible(page);

    await button(page, "Edit tags").click();
    await typeInto(dialog.getByLabel("Tags to add"), "q4");
    await dialog.getByLabel("q3").check();
    await button(dialog, "Save").click();
    await waitUntilApplied(page, "Tags saved in dev.");
    assert.deepEqual(
      (await flagsIn("dev")).map((f) => f.tags),
      [undefined, ["billing", "q4"], ["billing", "q4"]],
    );
    assert.equal(
      await page
        .locator(".when span", { hasText: /^ann/ })
        .first()
        .evaluate((span) => span.scrollWidth <= span.clientWidth),
      true,
      "the author is cut",
    );

    await page.getByLabel("Filter by owner").selectOption("pay");
    await page.getByLabel("Select all 1").check();
    await button(page, "Promote").click();
    await dialog.locator("[aria-busy=false] .effect").waitFor();
    await assertAccessible(page);
    await button(dialog, "Promote").click();
    await page.getByText("refunds promoted to staging.").waitFor();
    assert.deepEqual(
      (await flagsIn("staging")).map((f) => f.key),
      ["refunds"],
    );

    await page.getByLabel("Select refunds").check();
    await button(page, "Archive 1 flag").click();
    await button(dialog, mode.protected ? "Propose to archive" : "Archive").click();
    await waitUntilApplied(page, "Archived refunds in dev.");
    await page.getByLabel("Filter by status").selectOption("Archived (1)");
    await page.getByLabel("Select refunds").check();
    await button(page, "Unarchive 1 flag").click();
    await button(dialog, mode.protected ? "Propose to unarchive" : "Unarchive").click();
    await waitUntilApplied(page, "Unarchived refunds in dev.");
    await page.getByLabel("Filter by status").selectOption("Archived (0)");
    assert.equal((await flagsIn("dev")).length, 3);
  },
);

test("flag list: remembers 12 environment columns, and does not count what it could not load", async (t) => {
  for (let i = 4; i <= 12; i++) {
    await hoist.call("EnvironmentService/Create", { key: `region-${i}` });
  }
  const page = await open(t, "?env=dev");
  await button(page, "Columns 3 of 12").click();
  await page.getByLabel("All environments").check();
  await button(page, "Apply").click();
  await button(page, "Columns 12 of 12").waitFor();
  await page.route("**/hoist.v1.FlagService/Stale", (r) => r.fulfill({ status: 500, json: { message: "disk failure" } }));
  await page.reload();
  await page.getByRole("columnheader", { name: "region-12" }).waitFor();
  await assertAccessible(page);
  await page.getByLabel("Filter by status").selectOption({ label: "Stale" });
  await page.getByRole("alert").getByText("Could not load stale flags: disk failure").waitFor();
});
