// Save can always be reached, and no control claims to stop a write that was sent.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { addSegmentKeys, browser, eventually, startDevServer, visit } from "./harness.mjs";
import { typeInto } from "./typing.mjs";

const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const flag = (key) => ({ key, type: "boolean", enabled: true, variants, off: "off", default: { variant: "off" } });
let hoist;

before(async () => {
  hoist = await startDevServer({ flags: ["held", "undone", "lost", "zoomed"].map(flag), segments: [{ key: "vip", include: ["a"] }] });
});
after(() => hoist?.stop());

const open = async (t, address) => (await visit(t, browser, hoist.url, hoist.admin, `?env=dev&${address}`)).page;
const button = (page, name) => page.getByRole("button", { name, exact: true });
const isDryRun = (route) => route.request().postDataJSON().write?.dryRun;

/** holdWrite calls submit, and returns once its write is in flight. The returned function lets the write reach the server. */
async function holdWrite(page, procedure, submit) {
  let hold;
  const held = new Promise((resolve) => (hold = resolve));
  await page.route(`**/hoist.v1.${procedure}`, (route) => (isDryRun(route) ? route.fallback() : hold(route)));
  await submit();
  const route = await held;
  return () => route.fallback();
}

async function assertCannotStop(page, name) {
  await button(page, name).click({ force: true }); // otherwise Playwright waits for the button to be enabled
  await page.getByText("A change is still being sent, and cannot be stopped.").waitFor();
}

async function releaseToEveryone(page) {
  await button(page, "Serve on by default").click();
  await page.getByRole("button", { name: /^Release/ }).click();
}

test("Discard: keeps a flag's draft during its save, also after leaving the screen, as does Sign out", async (t) => {
  const page = await open(t, "flag=held");
  const deliver = await holdWrite(page, "FlagService/Put", () => releaseToEveryone(page));
  await assertCannotStop(page, "Discard");
  await page.getByRole("link", { name: "Segments" }).click();
  await assertCannotStop(page, "Sign out");
  await page.goBack();
  await assertCannotStop(page, "Discard");
  await deliver();
  await page.getByText("Saved: held").waitFor();
  await page.locator(".draft-bar").waitFor({ state: "detached" });
});

test("Discard: keeps a segment's draft during its save", async (t) => {
  const page = await open(t, "at=segments&segment=vip");
  await addSegmentKeys(page, "b");
  const deliver = await holdWrite(page, "SegmentService/Put", () => button(page, "Save").click());
  await assertCannotStop(page, "Discard");
  await deliver();
  await page.getByText("Saved: vip").waitFor();
  await page.locator(".draft-bar").waitFor({ state: "detached" });
});

test("Cancel: keeps a template's form during its save", async (t) => {
  const page = await open(t, "template=");
  await typeInto(page.getByLabel("Key", { exact: true }), "careful");
  const deliver = await holdWrite(page, "TemplateService/Put", () => button(page, "Save").click());
  await assertCannotStop(page, "Cancel");
  await deliver();
  await page.getByText("Saved: template careful").waitFor();
});

test("draft: an edit that is undone during its save becomes a draft that reverts the save", async (t) => {
  const page = await open(t, "flag=undone");
  const deliver = await holdWrite(page, "FlagService/Put", () => releaseToEveryone(page));
  await button(page, "Serve off by default").click();
  await deliver();
  await page.getByText("Saved: undone").waitFor();
  await page.locator(".draft-bar", { hasText: /Everyone gets off/ }).waitFor();
  assert.equal(await hoist.evaluateVariant("undone"), "on");
});

test("Discard: warns of a save that got no response, also after a reload", async (t) => {
  const page = await open(t, "flag=lost");
  await page.route("**/hoist.v1.FlagService/Put", (route) => (isDryRun(route) ? route.fallback() : route.fulfill({ status: 504 })));
  await releaseToEveryone(page);
  await page.getByRole("alert").getByText("The change may still take effect.").waitFor();
  await page.reload();
  await button(page, "Discard").click();
  await page.getByText("Its save got no response, so it may still take effect.").waitFor();
  assert.equal(await page.locator(".draft-bar").count(), 0);
});

test("Save: can be reached while typing at 200 % and 400 % zoom, and the bars leave a third of the window", async (t) => {
  const page = await open(t, "flag=zoomed");
  await button(page, "Add a rule").click();
  await typeInto(page.getByLabel("Attribute", { exact: true }), "country");
  await typeInto(page.getByLabel("Add to Values"), "DE");
  for (const [width, height] of [
    [640, 360],
    [960, 470],
    [320, 256],
  ]) {
    await page.setViewportSize({ width, height });
    await page.getByLabel("Add to Values").focus();
    await button(page, "Save").click({ trial: true });
    const covered = await page
      .locator(".top, .nav, .thumb, .draft-bar")
      .evaluateAll((bars) =>
        bars.filter((bar) => /fixed|sticky/.test(bar.computedStyleMap().get("position"))).reduce((sum, bar) => sum + bar.offsetHeight, 0),
      );
    assert.ok(covered <= (2 * height) / 3, `the bars cover ${covered} of ${height} pixels`);
  }
});

test("draft: the bar does not cover the field whose edit has opened it", async (t) => {
  const split = { weights: ["on", "off"].map((variant) => ({ variant, weight: 50_000 })) };
  await hoist.call("FlagService/Put", { environment: "dev", flag: { ...flag("halved"), default: { split } } });
  const page = await open(t, "flag=halved");
  await page.getByRole("button", { name: "Edit the percentages" }).click();
  const percentage = page.getByLabel("Percentage of on", { exact: true });
  const { y, height } = await percentage.boundingBox();
  await page.setViewportSize({ width: 1280, height: Math.ceil(y + height) + 40 });
  await typeInto(percentage, "30");
  await page.locator(".draft-bar .effect").waitFor();
  await eventually("the field is above the bar", async () => {
    const [field, bar] = [await percentage.boundingBox(), await page.locator(".draft-bar").boundingBox()];
    return field.y + field.height <= bar.y;
  });
});
