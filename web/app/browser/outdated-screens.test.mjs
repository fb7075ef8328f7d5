// A screen states only what it knows.
import assert from "node:assert/strict";
import { test } from "node:test";
import { browser, eventually, startDevServer, visit } from "./harness.mjs";
import { pasteInto } from "./typing.mjs";

const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const chat = { key: "chat", type: "boolean", enabled: true, variants, off: "off", default: { variant: "off" } };
const button = (scope, name) => scope.getByRole("button", { name, exact: true });

async function start(t) {
  const hoist = await startDevServer({ flags: [chat] });
  t.after(hoist.stop);
  return hoist;
}

const createToken = (hoist, owner) => hoist.call("TokenService/Create", { kind: "adm", role: "editor", owner });

test("frozen server: the screen reports that it is not up to date, and recovers", async (t) => {
  const hoist = await start(t);
  const { page } = await visit(t, browser, hoist.url, hoist.admin, "?env=dev&at=settings&section=servers");
  const healthy = page.getByRole("cell", { name: "healthy" });
  await healthy.waitFor();
  hoist.signal("SIGSTOP");
  try {
    await page.getByText("This screen is not up to date. The server is not responding.").waitFor();
    await page.getByRole("link", { name: "Not up to date" }).waitFor();
    assert.equal(await healthy.count(), 0);
  } finally {
    hoist.signal("SIGCONT");
  }
  await healthy.waitFor();
  await page.getByText("This screen is not up to date.").waitFor({ state: "detached" });
});

test("sign-out: reports that the user is still signed in, or that the session stays valid", async (t) => {
  const hoist = await start(t);
  const { page } = await visit(t, browser, hoist.url, (await createToken(hoist, "ann")).secret, "?env=dev&flag=chat");
  await button(page, "Serve on by default").click();
  await page.route("**/ui/session", (route) => route.abort());
  await button(page, "Sign out").click();
  await page.getByText("You are still signed in, because the server has not responded.").waitFor();
  assert.ok(await page.locator(".draft-bar").isVisible());

  await page.route("**/ui/session", (route) => route.fulfill({ status: 503, json: { code: "NO_QUORUM" } }));
  await page.getByText("the server could not end the session").waitFor();
  await page.getByText("You are still signed in").waitFor({ state: "detached" });
});

test("draft: stays with its user when another user signs in to the tab", async (t) => {
  const hoist = await start(t);
  const [ann, bob] = [await createToken(hoist, "ann"), await createToken(hoist, "bob")];
  const { page } = await visit(t, browser, hoist.url, ann.secret, "?env=dev&flag=chat");
  const switchUser = async (from, to) => {
    await hoist.call("TokenService/Revoke", { id: from.token.id });
    await pasteInto(page.getByLabel("Token"), to.secret);
    await page.keyboard.press("Enter");
    await page.getByRole("switch", { name: "Targeting" }).waitFor();
  };
  await button(page, "Serve on by default").click();
  await page.locator(".draft-bar").waitFor();
  await switchUser(ann, bob);
  assert.equal(await page.locator(".draft-bar").count(), 0);
  await switchUser(bob, await createToken(hoist, "ann"));
  await page.locator(".draft-bar").waitFor();
});

test("delete: names the applications that still evaluate an archived flag", async (t) => {
  const hoist = await start(t);
  await hoist.call("FlagService/SetArchived", { key: "chat", archived: true, write: { confirmed: true } });
  await hoist.evaluateVariant("chat");
  const usage = await eventually("the count", async () => (await hoist.call("UsageService/Get", { key: "chat" })).flag.applications?.[0]);
  const { page } = await visit(t, browser, hoist.url, hoist.admin, "?env=dev&flag=chat&tab=settings");
  await button(page, "Delete").click();
  await page
    .getByRole("dialog")
    .getByText(new RegExp(`chat .*${usage.application}.*1 evaluation`))
    .waitFor();
  assert.equal(await page.getByText("No use was reported").count(), 0);
});
