// Finding flags, reviews and changes among hundreds.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { browser, eventually, startDevServer, visit } from "./harness.mjs";
import { typeInto } from "./typing.mjs";
import { createWriteTest } from "./write-tests.mjs";

const flag = (key, more) => ({ key, type: "boolean", enabled: true, default: "off", ...more });
const rule = (clause, then) => ({ rules: [{ id: "pilot", if: [clause], then }] });
const longKey = "checkout-payment-method-recommendations2";
const definitions = {
  segments: [{ key: "partners", include: ["acme"] }],
  flags: [
    ...Array.from({ length: 260 }, (_, i) => flag(`feature-${100 + i}`, { owner: "platform", tags: ["core"] })),
    flag(longKey, { owner: "payments", name: "Recommends a payment method at the checkout", tags: ["web", "eu", "q3", "beta"] }),
    flag("ranking-legacy-fallback", { owner: "search", default: "on", tags: ["core"] }),
    flag("warehouse-pilot", { owner: "payments", ...rule({ attribute: "targetingKey", operator: "in", values: ["acme"] }, "on") }),
    flag("wishlist", { owner: "search", default: "on", ...rule({ operator: "segment", values: ["partners"] }, "off") }),
  ],
};
let hoist;

before(async () => {
  hoist = await startDevServer(definitions);
});

after(() => hoist?.stop());

const open = async (t, address, options) => (await visit(t, browser, hoist.url, hoist.admin, `?env=dev&${address}`, options)).page;
const button = (page, name) => page.getByRole("button", { name, exact: true });
const storedFlag = async (key) => (await hoist.call("FlagService/Get", { environment: "dev", key })).state.flag;
const optionsOf = (page, label) => page.getByLabel(label).locator("option").allTextContents();

/** waitForTexts returns when the elements have exactly this content. */
const waitForTexts = (locator, texts) => eventually(texts.join(), async () => (await locator.allTextContents()).join() === texts.join());

test("View as user: lists targeted flags first, filters by result, and reaches every flag", async (t) => {
  const page = await open(t, "at=try&user.targetingKey=acme");
  const keys = page.locator(".results-by-flag tbody th");
  await keys.first().waitFor();
  assert.deepEqual((await keys.allTextContents()).slice(0, 3), ["warehouse-pilot", "wishlist", longKey]);
  await button(page, "Show more (214 not shown)").click();
  await button(page, "Show more (64 not shown)").click();
  await keys.nth(263).waitFor();
  await page.getByLabel("Filter by result").selectOption("On (2)");
  await waitForTexts(keys, ["warehouse-pilot", "ranking-legacy-fallback"]);
  await assertAccessible(page);
  await typeInto(page.getByLabel("Filter flags"), "owner:search");
  await waitForTexts(keys, ["ranking-legacy-fallback"]);
  assert.deepEqual(await optionsOf(page, "Filter by result"), ["All results (2)", "On (1)", "Off (1)", "By a target or rule (1)"]);
  await typeInto(page.getByLabel("Targeting key"), "globex");
  await waitForTexts(keys, ["ranking-legacy-fallback", "wishlist"]);
});

test("flag list: each count follows the other filters", async (t) => {
  await hoist.call("FlagService/Kill", { environment: "dev", key: "feature-100" });
  await hoist.call("FlagService/Kill", { environment: "dev", key: "feature-201" });
  const page = await open(t, "owner=search");
  await page.locator("tr.flag").first().waitFor();
  const statuses = await optionsOf(page, "Filter by status");
  assert.ok(statuses.includes("All flags (2)") && statuses.includes("Killed (0)"), statuses.join());
  assert.deepEqual(await optionsOf(page, "Filter by tag"), ["All tags", "core (1)"]);
  await page.getByLabel("Filter by tag").selectOption("core");
  await waitForTexts(page.getByLabel("Filter by owner").locator("option"), ["All owners", "platform (260)", "search (1)"]);
  await page.getByLabel("Filter by owner").selectOption("platform");
  await typeInto(page.getByLabel("Filter flags"), "feature-1");
  await page.getByLabel("Filter by status").selectOption("Needs attention (1)");
  await waitForTexts(page.locator(".flag-key > a"), ["feature-100"]);
});

test("flag list: a key of 40 characters is whole at 1280 pixels, and hidden tags are counted", async (t) => {
  const page = await open(t, "owner=payments&find=checkout", { viewport: { width: 1280, height: 800 } });
  const key = page.getByRole("link", { name: longKey });
  await key.waitFor();
  await page.evaluate("document.fonts.ready");
  const isCut = (e) => [e, ...e.children].some((part) => part.scrollWidth > part.clientWidth || part.scrollHeight > part.clientHeight);
  assert.equal(longKey.length, 40);
  assert.equal(await key.evaluate(isCut), false);
  assert.equal(await page.locator(".flag-note").evaluate((e) => e.scrollWidth > e.clientWidth), false);
  assert.deepEqual(await page.locator(".row-tags .tag").allTextContents(), ["beta", "eu", "+2"]);
  assert.equal(await page.locator(".flag-filters kbd").isVisible(), false, "the shortcut would cover the clear button");
});

test("flag list: Differs links to the comparison that includes segments", async (t) => {
  const page = await open(t, "only=differs");
  await page.getByRole("link", { name: "compare flags and segments" }).click();
  await page.getByRole("heading", { name: "Promotions", level: 1 }).waitFor();
  assert.deepEqual([await page.getByLabel("Source").inputValue(), await page.getByLabel("Target").inputValue()], ["dev", "staging"]);
});

test("search: matches as the flag list does, and reaches every result", async (t) => {
  const page = await open(t, "at=segments");
  const search = page.getByRole("combobox", { name: "Search" });
  const flags = page.getByRole("listbox").getByRole("option", { name: / flag$/ });
  await typeInto(search, "ranking legacy");
  await waitForTexts(flags, ["ranking-legacy-fallback flag"]);
  await typeInto(search, "owner:payments tag:eu");
  await waitForTexts(flags, [`${longKey} flag`]);
  await typeInto(search, "feature-10");
  await page.getByRole("option", { name: "Show more (4 not shown)" }).click();
  await flags.nth(9).waitFor();
  await page.keyboard.press("Enter");
  await page.getByRole("heading", { name: "feature-106", level: 1 }).waitFor();
});

test("Reviews: filters open and closed requests by owner", async (t) => {
  const propose = async (changeTitle, edited) =>
    (await hoist.call("FlagService/Put", { environment: "dev", flag: edited, write: { changeTitle } })).receipt.changeId;
  await propose("Describe the wishlist", { ...(await storedFlag("wishlist")), description: "Saved items" });
  await propose("Create refunds", { ...(await storedFlag("feature-101")), key: "refunds", owner: "payments" });
  const id = await propose("Describe the pilot", { ...(await storedFlag("warehouse-pilot")), description: "One customer" });
  await hoist.call("ChangeService/Move", { id, move: "cancel" });
  const page = await open(t, "at=reviews");
  const titles = page.locator(".review-list tbody a");
  await titles.nth(1).waitFor();
  await page.getByLabel("Filter by owner").selectOption("payments");
  await waitForTexts(titles, ["Create refunds"]);
  await assertAccessible(page);
  await page.getByRole("link", { name: "Closed" }).click();
  await waitForTexts(titles, ["Describe the pilot"]);
  await page.getByLabel("Filter by owner").selectOption("search");
  await page.getByText("No closed reviews for search.").waitFor();
});

test("Activity: every tab keeps both ends of the range", async (t) => {
  /** nextInstant returns a millisecond that is later than all writes so far, and earlier than the next. */
  const nextInstant = async () => {
    const instant = Date.now() + 1;
    await eventually("the next millisecond", () => Date.now() > instant);
    return new Date(instant).toISOString();
  };
  const edit = async (key, more) => hoist.call("FlagService/Put", { environment: "dev", flag: { ...(await storedFlag(key)), ...more } });
  const since = await nextInstant();
  await edit("feature-300", { description: "within", default: { variant: "on" } });
  const until = await nextInstant();
  await edit("feature-300", { description: "afterwards" });
  await edit("feature-301", { default: { variant: "on" } });
  const page = await open(t, `at=activity&view=events&since=${since}&until=${until}`);
  await page.getByText(/^From .* until /).waitFor();
  await page.getByRole("link", { name: "Changes", exact: true }).click();
  await page.getByText("1 flag changed.").waitFor();
  await button(page, "1 event and diff").click();
  await page.getByRole("article").getByText("within").waitFor();
  assert.equal(await page.getByText("afterwards").count(), 0);
  assert.equal(await page.getByRole("button", { name: /^Revert/ }).count(), 0, "a revert would undo the later changes too");
  await page.getByRole("link", { name: "One user" }).click();
  await typeInto(page.getByLabel("Targeting key"), "acme");
  await button(page, "Show changes").click();
  await page.getByText("1 flag changed for this user.").waitFor();
  await page.getByLabel("Range").selectOption("Last hour");
  assert.equal(await page.getByLabel("Until").inputValue(), "");
});

createWriteTest({ flags: [flag("cart", { owner: "shop", tags: ["web"] }), flag("pay"), flag("search", { owner: "shop" })] })(
  "flag list: changes the owner of the selected flags, and retries after a failure",
  async (_, { open, storedFlag, waitUntilApplied }) => {
    const cart = await storedFlag("cart");
    const page = await open("");
    await page.getByLabel("Select cart").check();
    await page.getByLabel("Select pay").check();
    await button(page, "Change owner").click();
    await typeInto(page.getByLabel("New owner"), "payments ");
    await assertAccessible(page);
    const reject = (route) => route.fulfill({ status: 400, json: { code: "invalid_argument", message: "rejected" } });
    await page.route("**/*FlagService/SetOwner", reject, { times: 1 });
    await button(page, "Save").click();
    await page.getByText(/^Failed in /).waitFor();
    await page.getByLabel("New owner").press("Enter");
    await page.getByRole("dialog").waitFor({ state: "detached" });
    await waitUntilApplied(page, "Owner changed in dev.");
    assert.deepEqual(await storedFlag("cart"), { ...cart, owner: "payments" });
    assert.deepEqual([(await storedFlag("pay")).owner, (await storedFlag("search")).owner], ["payments", "shop"]);
  },
);

const vendorFlags = ["pay", "refund", "search"].map((key) => flag(key, { default: "on" }));
createWriteTest({ flags: [...vendorFlags, { key: "limit", kind: "config", type: "number", value: 5 }] })(
  "flag list: kills and unkills the selected flags, and names what it skips",
  async (_, { hoist, mode, open, waitUntilApplied }) => {
    const served = async () =>
      (await hoist.call("FlagService/List", { environment: "dev" })).flags.filter((f) => !f.killed).map((f) => f.flag.key);
    const page = await open("");
    const selectAndChoose = async (action) => {
      for (const key of ["pay", "refund", "limit"]) {
        await page.getByLabel(`Select ${key}`).check();
      }
      await page.getByRole("group", { name: "Selected flags" }).getByRole("button", { name: action, exact: true }).click();
    };
    await selectAndChoose("Kill");
    await page.getByRole("dialog").getByText("Not killed: limit (a config has no off variant).").waitFor();
    await typeInto(page.getByLabel("Reason"), "vendor outage");
    await assertAccessible(page);
    await button(page, "Kill now").click();
    await button(page, "Unkill refund").waitFor();
    assert.deepEqual(await served(), ["limit", "search"]);

    await selectAndChoose("Unkill");
    await page
      .getByRole("dialog")
      .getByRole("button", { name: mode.label("Unkill"), exact: true })
      .click();
    await waitUntilApplied(page, "2 flags are unkilled in dev.");
    assert.deepEqual(await served(), ["limit", "pay", "refund", "search"]);
  },
);
