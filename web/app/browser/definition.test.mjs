// Creating flags and segments, and editing their definitions.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { addSegmentKeys, browser, startDevServer, visit } from "./harness.mjs";
import { typeInto } from "./typing.mjs";
import { createWriteTest } from "./write-tests.mjs";

const boolean = {
  type: "boolean",
  enabled: true,
  variants: [
    { key: "on", value: true },
    { key: "off", value: false },
  ],
  off: "off",
};
const byShop = {
  by: "shop_id",
  missing: "off",
  salt: "shops",
  weights: [
    { variant: "on", weight: 5000 },
    { variant: "off", weight: 95_000 },
  ],
};
const definitions = {
  segments: [{ key: "testers", include: ["user-1", "user-2"] }],
  flags: [
    { ...boolean, key: "by-shop", default: { split: byShop } },
    { ...boolean, key: "by-salt", default: { split: { salt: "shared", weights: byShop.weights } } },
    {
      ...boolean,
      key: "needs",
      default: { variant: "on" },
      rules: [
        { id: "r", if: [{ attribute: "by-shop", operator: "prerequisite", negate: true, ifMissing: true }], then: { variant: "off" } },
      ],
    },
    { ...boolean, key: "old", archived: true, default: { variant: "on" } },
    { key: "max-items", kind: "config", type: "number", value: 99, tags: ["a, b"], annotations: { from: "file" } },
  ],
};
let hoist;

before(async () => {
  hoist = await startDevServer(definitions);
});

after(() => hoist?.stop());

const testInEachMode = createWriteTest(definitions);
const open = (t, address) => visit(t, browser, hoist.url, hoist.admin, address);

testInEachMode("config: editing the value and owner keeps the other fields", async (_, { visit, storedFlag, save }) => {
  const was = await storedFlag("max-items");
  const { page } = await visit("flag=max-items");
  await page.getByRole("button", { name: "Edit the value" }).click();
  await typeInto(page.getByLabel("Value", { exact: true }), "20 items");
  await page.getByRole("button", { name: "Done" }).click();
  await page.getByRole("alert").getByText("Invalid number").waitFor();
  await typeInto(page.getByLabel("Value", { exact: true }), "0");
  await page.getByRole("button", { name: "Done" }).click();
  await page.getByRole("navigation", { name: "Flag" }).getByRole("link", { name: "Settings" }).click();
  await typeInto(page.getByLabel("Owner", { exact: true }), "growth");
  await save(page, "max-items");
  assert.deepEqual(await storedFlag("max-items"), { ...was, value: 0, owner: "growth" });
});

testInEachMode(
  "split editor: keeps the bucketing settings when a percentage is cleared and retyped",
  async (_, { visit, storedFlag, save }) => {
    for (const key of ["by-shop", "by-salt"]) {
      const was = (await storedFlag(key)).default.split;
      const { page } = await visit(`flag=${key}`);
      await page.getByRole("button", { name: "Edit the percentages" }).click();
      await typeInto(page.getByLabel("Percentage of on"), "");
      await typeInto(page.getByLabel("Percentage of on"), "20");
      await save(page, key);
      const is = (await storedFlag(key)).default.split;
      assert.deepEqual([is.by, is.missing, is.salt, is.weights[0].weight], [was.by, was.missing, was.salt, 20_000]);
    }
  },
);

testInEachMode("save: accepts an imported clause without values", async (_, { visit, storedFlag, save }) => {
  const was = await storedFlag("needs");
  const { page } = await visit("flag=needs");
  await page.getByRole("button", { name: "Edit the percentages" }).click();
  await typeInto(page.getByLabel("Percentage of on"), "0");
  await save(page, "needs");
  assert.deepEqual(await storedFlag("needs"), { ...was, default: { variant: "off" } });
});

test("default environment: skips environments added after the protected one", async (t) => {
  await hoist.call("EnvironmentService/Create", { key: "sandbox" });
  for (const environment of ["production", "sandbox"]) {
    const policy = (guarded) =>
      hoist.call("EnvironmentService/SetPolicy", { environment, policy: { protected: guarded }, fields: ["protected"] });
    await policy(false);
    await hoist.call("FlagService/Put", { environment, flag: { ...boolean, key: "one", default: { variant: "on" } } });
    await policy(environment === "production");
  }
  const { page } = await open(t, "");
  assert.equal(await page.locator("th.here").innerText(), "production");
});

testInEachMode("archived flag: can be unarchived", async (_, { hoist, visit, waitUntilApplied }) => {
  const { page } = await visit("flag=old");
  await page.getByRole("button", { name: "Unarchive" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Unarchive" }).click();
  await waitUntilApplied(page, "Unarchived old in dev.");
  assert.equal(await hoist.evaluateVariant("old"), "on");
});

test("new segment: derives its key, is created or proposed in every environment, and opens its editor", async (t) => {
  const { page } = await open(t, "?env=dev&at=segments");
  const segmentKeysIn = async (environment) =>
    ((await hoist.call("SegmentService/List", { environment })).segments ?? []).map((s) => s.state.segment.key);
  await page.getByRole("button", { name: "New segment" }).click();
  await typeInto(page.locator("dialog input:focus"), "Testers");
  await page.keyboard.press("Enter");
  await page.getByText("Segment testers already exists in dev.").waitFor();
  assert.ok(!(await segmentKeysIn("staging")).includes("testers"));
  await page.getByLabel("All environments").check();
  await typeInto(page.getByLabel("Name", { exact: true }), "Shop staff");
  await page.keyboard.press("Enter");
  await page.getByRole("heading", { level: 1, name: "shop-staff" }).waitFor();
  await page
    .getByRole("status")
    .getByText(/Created shop-staff in dev.*Change request opened in .*production/)
    .waitFor();
  assert.deepEqual([(await segmentKeysIn("dev")).includes("shop-staff"), await segmentKeysIn("production")], [true, []]);
});

test("segment editor: Discard resets the fields", async (t) => {
  const { page } = await open(t, "?env=dev&at=segments&segment=testers");
  await addSegmentKeys(page, "user-9", "Excluded keys");
  await page.getByRole("button", { name: "Discard" }).click();
  await page.getByText("0 excluded").waitFor();
  assert.equal(await page.getByRole("row", { name: "user-9" }).count(), 0);
});

test("segment editor: merges concurrent edits of the member list", async (t) => {
  const { page } = await open(t, "?env=dev&at=segments&segment=testers");
  await addSegmentKeys(page, "mine");
  await page.getByRole("button", { name: "Remove user-2" }).click();
  await hoist.call("SegmentService/EditMembers", { environment: "dev", key: "testers", add: ["theirs"] });
  await page.getByRole("button", { name: "Save" }).click();
  await page.getByText("admin changed testers while you were editing: theirs added").waitFor();
  await page.getByRole("button", { name: "Save" }).click();
  await page.getByText("Saved: testers").waitFor();
  assert.deepEqual((await hoist.call("SegmentService/Get", { environment: "dev", key: "testers" })).state.segment.include.sort(), [
    "mine",
    "theirs",
    "user-1",
  ]);
});
