// Every write of a segment: directly, in a protected environment, and under team approval.
import assert from "node:assert/strict";
import { test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { addSegmentKeys, browser, startDevServer, visit } from "./harness.mjs";
import { modes, teamApproval } from "./write-modes.mjs";
import { waitForPolls, typeInto } from "./typing.mjs";

const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const rules = [{ id: "members", if: [{ operator: "segment", values: ["vip", "large"] }], then: { variant: "on" } }];
const definitions = {
  flags: [{ key: "rank", owner: "search", type: "boolean", enabled: true, variants, off: "off", default: { variant: "off" }, rules }],
  segments: [
    { key: "vip", owner: "payments", include: ["ann"] },
    { key: "large", owner: "payments", include: Array.from({ length: 5010 }, (_, i) => `k${i}`) },
  ],
};

const button = (scope, name) => scope.getByRole("button", { name, exact: true });

for (const mode of [...modes, teamApproval]) {
  test(`segment writes: ${mode.name}`, async (t) => {
    const hoist = await startDevServer(definitions);
    t.after(hoist.stop);
    const { page } = await visit(t, browser, hoist.url, await mode.configure(hoist), "?env=dev&at=segments&segment=vip");
    const dialog = page.getByRole("dialog");
    const show = (address) =>
      page.evaluate(`history.pushState(null, "", "?env=dev&at=segments${address}"); dispatchEvent(new PopStateEvent("popstate"))`);
    const evaluateVariant = (targetingKey, more) => hoist.evaluateVariant("rank", { targetingKey, ...more });
    const labelOf = (name) => (mode === teamApproval ? "Propose" : mode.label(name));
    const submit = async (scope, name, options) => {
      await button(scope, name).click();
      await page.locator(".toast").waitFor();
      await button(page, "Hide").click();
      await mode.applyIfProposed(hoist, options);
      await waitForPolls(page);
    };

    // A draft of keys and rules.
    await addSegmentKeys(page, "bob");
    await button(page, "Remove ann").click();
    await page.locator(".effect", { hasText: /bob.*ann|ann.*bob/ }).waitFor();
    await button(page, "Add a rule").click();
    await page.locator("#mend", { hasText: "Enter an attribute to complete rule 1." }).waitFor();
    assert.deepEqual([await button(page, mode.label("Save")).isDisabled(), await page.locator(".effect").count()], [true, 0]);
    await typeInto(page.getByLabel("Attribute", { exact: true }), "plan");
    await page.keyboard.press("Tab");
    await typeInto(page.getByLabel("Add to Values of plan"), "pro");
    await page.locator("[aria-busy=false] .effect tr", { hasText: /plan is pro.*on$/ }).waitFor();
    await page.locator(".draft-bar .effect", { hasText: "plan is pro" }).waitFor();
    await assertAccessible(page);
    await submit(page, labelOf("Save"));
    assert.deepEqual(
      [await evaluateVariant("ann"), await evaluateVariant("bob"), await evaluateVariant("cid", { plan: "pro" })],
      ["off", "on", "on"],
    );

    // A restore.
    await page.getByRole("button", { name: /bob added/ }).waitFor();
    await button(page, "Restore").click();
    await dialog.locator(".effect tr", { hasText: /plan is pro.*off$/ }).waitFor();
    await submit(dialog, labelOf("Restore"));
    assert.deepEqual([await evaluateVariant("ann"), await evaluateVariant("bob")], ["on", "off"]);

    // An upload.
    await page.getByRole("button", { name: /ann added; bob removed/ }).waitFor();
    await button(page, "Upload CSV").click();
    await dialog.getByLabel("CSV file").setInputFiles({ name: "keys.csv", mimeType: "text/csv", buffer: Buffer.from("dan\n") });
    await dialog.getByText("to add, 0 to remove").waitFor();
    await assertAccessible(page, "segment-upload");
    await button(dialog, "Add keys").click();
    await page.locator(".draft-bar .effect", { hasText: /rank.*dan|dan.*rank/ }).waitFor();
    assert.equal(await evaluateVariant("dan"), "off");
    await submit(page, labelOf("Save"));
    assert.equal(await evaluateVariant("dan"), "on");

    // The details.
    await button(page, "Edit details").click();
    await typeInto(dialog.getByLabel("Description"), "Top");
    await submit(dialog, mode.label("Save"), { affectsOtherTeam: false });
    await page.locator(".title").getByText("Top").waitFor();

    // The keys of a large segment.
    await show("&segment=large");
    await button(page, "Remove k0").click();
    await page.locator(".draft-bar .effect", { hasText: "k0" }).waitFor();
    await assertAccessible(page, "segment-large");
    await submit(page, labelOf("Save"));
    await button(page, "Remove k0").waitFor({ state: "detached" });
    assert.deepEqual([await evaluateVariant("k0"), await evaluateVariant("k1")], ["off", "on"]);
    await button(page, "Add or remove keys").click();
    await typeInto(dialog.getByLabel("Keys, one per line"), "eve");
    await dialog.getByLabel("Action").selectOption("replace");
    await button(dialog, "Replace all keys").click();
    await page.locator("[aria-busy=false] .effect", { hasText: "no longer in segment" }).waitFor();
    await submit(page, labelOf("Save"));
    assert.deepEqual([await evaluateVariant("k1"), await evaluateVariant("eve")], ["off", "on"]);

    // A creation and a deletion.
    const exists = async () =>
      (await hoist.call("SegmentService/List", { environment: "dev" })).segments.some((s) => s.state.segment.key === "new");
    await show("");
    await button(page, "New segment").click();
    await typeInto(dialog.getByLabel("Name"), "New");
    await dialog.getByRole("checkbox", { name: "dev" }).check();
    await dialog.getByText("Advanced").click();
    await typeInto(dialog.getByLabel("Owner"), "payments");
    await submit(dialog, /^Create/, { affectsOtherTeam: false });
    assert.equal(await exists(), true);
    await show("&segment=new");
    await button(page, "Delete").click();
    await submit(dialog, "Delete", { affectsOtherTeam: false });
    assert.equal(await exists(), false);
  });
}
