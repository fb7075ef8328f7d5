// An action on the selected flags is one write, and its confirmation covers only the flags that it has named.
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

const numbered = (count) => Array.from({ length: count }, (_, i) => flag(`f${String(i + 1).padStart(3, "0")}`));
const storedFlags = async (hoist, environment) =>
  (await hoist.call("FlagService/List", { environment, includeArchived: true, pageSize: 1000 })).flags ?? [];
const archivedKeys = async (hoist) => (await storedFlags(hoist)).flatMap((state) => (state.flag.archived ? state.flag.key : []));

async function use(hoist, key) {
  await hoist.evaluateVariant(key);
  await eventually("the count", async () => (await hoist.call("UsageService/Get", { key })).flag.applications?.[0]);
}

/** openOnAll selects all flags of dev, and opens the dialog of an action. */
async function openOnAll(t, hoist, action, token = hoist.admin) {
  const { page } = await visit(t, browser, hoist.url, token, "?env=dev");
  await page.getByRole("checkbox", { name: /^Select all/ }).check();
  await page.getByRole("group", { name: "Selected flags" }).getByRole("button", { name: action }).click();
  return { page, dialog: page.getByRole("dialog") };
}

test("bulk archive: names a flag in use among 500, and takes a few requests", async (t) => {
  const hoist = await start(t, numbered(500));
  await use(hoist, "f424");
  const { page, dialog } = await openOnAll(t, hoist, /^Archive/);
  await dialog.getByText("May be in use in dev: f424", { exact: true }).waitFor();
  const requests = [];
  page.on("request", (request) => request.url().includes("FlagService/") && requests.push(request.url()));
  await button(dialog, "Archive").click();
  await page.getByText("Archived 500 flags in dev.").waitFor();
  assert.ok(requests.length < 10, requests.join("\n"));
  const states = await storedFlags(hoist);
  assert.deepEqual([states.every((s) => s.flag.archived), new Set(states.map((s) => s.revision)).size], [true, 1]);
});

test("bulk archive: a confirmation does not cover a flag that came into use behind the dialog", async (t) => {
  const hoist = await start(t, numbered(25));
  await use(hoist, "f001");
  const { page, dialog } = await openOnAll(t, hoist, /^Archive/);
  await dialog.getByText("May be in use in dev: f001", { exact: true }).waitFor();
  await use(hoist, "f023");
  await button(dialog, "Archive").click();
  await dialog.getByText(/^Nothing was done/).waitFor();
  await dialog.getByText("May be in use in dev: f001, f023", { exact: true }).waitFor();

  // The server rejects the write if a flag comes into use after the last dry run.
  await page.route("**/hoist.v1.FlagService/SetArchived", async (route) => {
    if (!route.request().postDataJSON().write.dryRun) {
      await use(hoist, "f024");
    }
    await route.continue();
  });
  await button(dialog, "Archive").click();
  await dialog.getByText(/flag f024 is evaluated/).waitFor();
  assert.deepEqual(await archivedKeys(hoist), []);
  assert.equal(await hoist.evaluateVariant("f024"), "on");
});

test("bulk archive: archives nothing if another flag requires a selected one", async (t) => {
  const hoist = await start(t, [...numbered(3), flag("widget", { prerequisites: [{ flag: "f003", variants: ["on"] }] })]);
  const { page } = await visit(t, browser, hoist.url, hoist.admin, "?env=dev&find=f00");
  await page.getByRole("checkbox", { name: /^Select all/ }).check();
  await button(page, "Archive 3 flags").click();
  const dialog = page.getByRole("dialog");
  await dialog.getByText(/f003.*widget/).waitFor();
  await button(dialog, "Archive").click();
  await dialog.getByText("Failed in dev.").waitFor();
  assert.deepEqual(await archivedKeys(hoist), []);
});

test("bulk owner: is one write in each environment, and says which it has changed", async (t) => {
  const hoist = await start(t, numbered(3));
  await hoist.call("FlagService/Put", { environment: "staging", flag: flag("f001") });
  const { page, dialog } = await openOnAll(t, hoist, "Change owner");
  await page.route("**/hoist.v1.FlagService/SetOwner", (route) =>
    route.request().postDataJSON().environment === "staging" ? route.fulfill({ status: 400, json: { message: "no" } }) : route.continue(),
  );
  await pasteInto(dialog.getByLabel("New owner"), "payments");
  await dialog.getByLabel("staging").check();
  await button(dialog, "Save").click();
  await dialog.getByText("Failed in staging. Done in dev.").waitFor();
  assert.equal(new Set((await storedFlags(hoist)).map((s) => `${s.flag.owner} ${s.revision}`)).size, 1);
});

test("bulk kill: skips and names the flags that it cannot kill", async (t) => {
  const own = { owner: "payments" };
  const config = { key: "limit", kind: "config", type: "number", value: 1, ...own };
  const hoist = await start(t, [flag("cart", own), flag("gone", own), flag("search", { owner: "search" }), config]);
  const token = await createToken(hoist, "ann", "operator", { scope: ["owner:payments"] });
  const { page, dialog } = await openOnAll(t, hoist, "Kill", token);
  await dialog.getByText("Not killed: limit (a config has no off variant); search (outside your scope).").waitFor();
  await hoist.call("FlagService/Delete", { key: "gone", write: { confirmed: true } });
  await button(dialog, "Kill now").click();
  await page.locator(".toast", { hasText: "Not killed: gone (not defined in dev); limit" }).waitFor();
  assert.deepEqual([await hoist.evaluateVariant("cart"), await hoist.evaluateVariant("search")], ["off", "on"]);
});

test("bulk unkill: names the held plans", async (t) => {
  const hoist = await start(t, [flag("cart", { default: { variant: "off" } }), flag("search")]);
  const write = { startAt: "2099-03-01T06:00:00Z", scheduledTitle: "Launch the cart" };
  const { changeId: id } = (await hoist.call("FlagService/Put", { flag: flag("cart"), write })).receipt;
  await hoist.call("FlagService/Kill", { all: true });
  await eventually("the hold", async () => (await hoist.call("ChangeService/Get", { id })).change.hold);
  const { dialog } = await openOnAll(t, hoist, "Unkill");
  await dialog.getByRole("list", { name: "Planned changes" }).getByText("Launch the cart").waitFor();
});

test("selection: outlasts Back, and counts the flags that a status view leaves out", async (t) => {
  const hoist = await start(t, numbered(3));
  await hoist.call("FlagService/Kill", { key: "f001" });
  const { page } = await visit(t, browser, hoist.url, hoist.admin, "?env=dev");
  await page.getByRole("checkbox", { name: /^Select all/ }).check();
  await page.getByRole("link", { name: "f002", exact: true }).click();
  await page.getByRole("switch", { name: "Targeting" }).waitFor();
  await page.goBack();
  await page.getByText("3 selected").waitFor();
  await page.getByLabel("Filter by status").selectOption("killed");
  await page.getByText("1 selected, 2 more outside this status").waitFor();
});
