// Common tasks, in a real browser against a real server. A number in a title is the maximum number of steps for the task.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { after, before, test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { addSegmentKeys, binary, browser, newContext, signInByForm, startDevServer, visit } from "./harness.mjs";
import { pasteInto, typeInto } from "./typing.mjs";
import { createWriteTest } from "./write-tests.mjs";

const markup = `<img src=x onerror=document.title=1> "it's" שלום`;
const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const flags = {
  segments: [{ key: "testers", include: ["user-1"] }],
  flags: [
    {
      key: "for-testers",
      type: "boolean",
      enabled: true,
      variants,
      off: "off",
      default: { variant: "off" },
      rules: [{ id: "testers", if: [{ operator: "segment", values: ["testers"] }], then: { variant: "on" } }],
    },
    ...["at-night", "undone", "a2", "a3"].map((key) => ({
      key,
      type: "boolean",
      enabled: true,
      variants,
      off: "off",
      default: { variant: "on" },
    })),
    {
      key: "checkout",
      type: "boolean",
      enabled: true,
      variants,
      off: "off",
      description: "The new checkout",
      owner: "payments",
      tags: ["shop"],
      default: { variant: "off" },
      rules: [{ id: "staff", if: [{ attribute: "email", operator: "ends-with", values: ["@shop.example"] }], then: { variant: "on" } }],
    },
    { key: "search", type: "boolean", enabled: true, variants, off: "off", default: { variant: "off" } },
    {
      key: "ordered",
      type: "boolean",
      enabled: true,
      variants,
      off: "off",
      default: { variant: "off" },
      rules: ["first", "second"].map((id) => ({
        id,
        if: [{ attribute: "email", operator: "ends-with", values: [`@${id}.example`] }],
        then: { variant: "on" },
      })),
    },
    ...["rolled", "rolled-before"].map((key) => ({
      key,
      type: "boolean",
      enabled: true,
      variants,
      off: "off",
      default: { variant: "off" },
    })),
    { key: "banner", type: "boolean", enabled: true, variants, off: "off", default: { variant: "on" } },
    {
      key: "odd",
      type: "string",
      enabled: true,
      name: markup,
      owner: markup,
      tags: [markup],
      variants: [{ key: "a", value: markup }],
      default: { variant: "a" },
    },
  ],
};

let hoist, url, admin, backend, call, evaluateVariant;

before(async () => {
  hoist = await startDevServer(flags);
  ({ url, admin, backend, call, evaluateVariant } = hoist);
});

after(() => hoist?.stop());

const testInEachMode = createWriteTest(flags);
const open = (t, address, options) => visit(t, browser, url, options?.token ?? admin, address, options);

test("sign-in: the link that hoist dev prints works", async (t) => {
  const context = await newContext(browser);
  t.after(() => context.close());
  const page = await context.newPage();
  await page.goto(await hoist.link);
  await page.locator("nav.nav").waitFor();
});

test("sign-in: rejects invalid and non-admin tokens at the field", async (t) => {
  const context = await newContext(browser);
  t.after(() => context.close());
  const page = await context.newPage();
  await page.goto(`${url}/`, { waitUntil: "load" });
  assert.equal(new URL(page.url()).pathname, "/ui/");
  await pasteInto(page.getByLabel("Token"), "hst_adm_wrong");
  await page.keyboard.press("Enter");
  await page.getByRole("alert").waitFor();
  assert.equal(await page.getByLabel("Token").inputValue(), "hst_adm_wrong");
  await pasteInto(page.getByLabel("Token"), backend);
  await page.keyboard.press("Enter");
  await page.getByRole("alert").getByText("is an application token").waitFor();
});

test("sign-in: the link of hoist ui works only once", async (t) => {
  const address = execFileSync(binary, ["ui", "--print", "--addr", url], {
    encoding: "utf8",
    env: { ...process.env, HOIST_TOKEN: admin },
  }).trim();
  const context = await newContext(browser);
  t.after(() => context.close());
  const page = await context.newPage();
  await page.goto(address);
  await page.locator("nav.nav").waitFor();
  assert.equal(new URL(page.url()).hash, "");
  const other = await newContext(browser);
  t.after(() => other.close());
  const again = await other.newPage();
  await again.goto(address);
  await again.getByText("This link was already used").waitFor();
});

test("session: survives a reload until sign-out", async (t) => {
  const page = await signInByForm(t, browser, url, admin, "?env=dev");
  const [cookie] = await page.context().cookies();
  assert.ok(cookie.httpOnly && cookie.secure && cookie.sameSite === "Strict", JSON.stringify(cookie));
  await page.reload();
  await page.locator("nav.nav").waitFor();
  const second = await page.context().newPage(); // opens a shared link in a new tab
  await second.goto(`${url}/ui/?flag=checkout`);
  await second.getByRole("heading", { name: "checkout", level: 1 }).waitFor();
  const stored = await page.evaluate("JSON.stringify([localStorage, sessionStorage]) + document.cookie");
  assert.equal(stored, '[{"hoist-checklist/default":"closed"},{}]'); // the harness sets that entry
  await page.getByRole("button", { name: "Sign out" }).click();
  await page.getByLabel("Token").waitFor();
  await page.reload();
  await page.getByLabel("Token").waitFor();
  await second.getByLabel("Token").waitFor();
});

test("flag list: find a flag in 2 steps", async (t) => {
  const { page, click, fill, steps } = await open(t);
  await page.locator("th.here").getByText("dev").waitFor(); // the only environment with flags
  await fill(page.getByLabel("Filter flags"), "new check");
  await click(page.getByRole("link", { name: "checkout" }));
  await page.getByRole("heading", { name: "checkout", level: 1 }).waitFor();
  assert.ok(steps() <= 2);
  await page.goBack();
  assert.equal(await page.getByLabel("Filter flags").inputValue(), "new check");
});

test("Try: explain a result in 1 step", async (t) => {
  const { page, fill, steps } = await open(t, "?env=dev&flag=checkout");
  await fill(page.getByLabel("Targeting key"), "user-1");
  await page.getByText("Does not match: email is missing").waitFor();
  assert.equal(await page.locator("output").innerText(), "off");
  assert.ok(steps() <= 1);
  await typeInto(page.getByLabel("email"), "ann@shop.example");
  await page.locator("output", { hasText: "on" }).waitFor();
  assert.match(await page.locator(".decides").innerText(), /email ends with @shop.example/);
});

testInEachMode("split editor: serve 10 % in 2 steps", async (_, { hoist, visit, waitUntilApplied }) => {
  const { page, click, fill, steps } = await visit("flag=checkout");
  await click(page.getByRole("button", { name: "Edit the percentages" }));
  await fill(page.getByLabel("Percentage of on"), "10");
  await page.keyboard.press("Enter");
  await waitUntilApplied(page, "Saved: checkout");
  assert.ok(steps() <= 2);
  let on = 0;
  for (let i = 0; i < 300; i++) {
    on += (await hoist.evaluateVariant("checkout", { targetingKey: `user-${i}` })) === "on";
  }
  assert.ok(on > 5 && on < 70, `${on} of 300`);
});

testInEachMode("individual targets: target one user in 3 steps", async (_, { hoist, mode, visit, waitUntilApplied }) => {
  const { page, click, fill, steps } = await visit("flag=search");
  await click(page.getByRole("button", { name: "Add targets" }));
  await fill(page.getByLabel("Add to Targets of on"), "acme");
  await click(page.getByRole("button", { name: mode.label("Save") }));
  await waitUntilApplied(page, "Saved: search");
  assert.ok(steps() <= 3);
  assert.deepEqual([await hoist.evaluateVariant("search", { targetingKey: "acme" }), await hoist.evaluateVariant("search")], ["on", "off"]);
});

testInEachMode("schedules: schedule a temporary change in 6 steps", async (_, { hoist, mode, visit, waitUntilApplied }) => {
  const { page, click, fill, steps } = await visit("flag=search");
  const friday = new Date();
  friday.setDate(friday.getDate() + 1 + ((11 - friday.getDay()) % 7));
  await click(page.getByRole("button", { name: "Serve on by default" }));
  await click(page.getByRole("radio", { name: "Later" }));
  await fill(page.getByLabel("Start time"), `${friday.toLocaleDateString("sv")}T18:00`);
  await click(page.getByRole("checkbox", { name: "Until" }));
  await fill(page.getByLabel("End time"), `${friday.toLocaleDateString("sv")}T22:00`);
  await click(page.getByRole("button", { name: /(Schedule|Propose) to release/ }));
  await waitUntilApplied(page, "Scheduled for");
  await page.getByRole("region", { name: "Timeline" }).getByText("The default serves on").waitFor();
  assert.ok(steps() <= 6);
  const { schedules } = await hoist.call("ScheduleService/List", { environment: "dev", flag: "search" });
  assert.equal(new Date(schedules[0].start).getHours(), 18);
  await page.getByRole("button", { name: "Cancel", exact: true }).click();
  await page
    .getByRole("dialog")
    .getByRole("button", { name: mode.label("Cancel the change"), exact: true })
    .click();
  if (mode.protected) {
    await waitUntilApplied(page);
  }
  await page.getByRole("region", { name: "Timeline" }).getByText("The default serves on").waitFor({ state: "detached" });
});

testInEachMode("rule editor: reorders by keyboard and merges a concurrent save", async (_, { hoist, visit, save, writeAsColleague }) => {
  const { page } = await visit("flag=ordered");
  await page.getByRole("button", { name: "Move rule 2" }).press("Alt+ArrowUp");
  await page.locator(".rule").first().getByText("second.example").waitFor();
  await writeAsColleague("FlagService/SetEnabled", { key: "ordered", enabled: false });
  await page.getByText(/admin.* changed this flag while you were editing: Turned off/).waitFor();
  await save(page, "ordered");
  const { state } = await hoist.call("FlagService/Get", { environment: "dev", key: "ordered" });
  assert.deepEqual(
    state.flag.rules.map((r) => r.id),
    ["second", "first"],
  );
  assert.equal(state.flag.enabled ?? false, false);
});

test("rule editor: shows a validation problem at its field", async (t) => {
  const { page } = await open(t, "?env=dev&flag=ordered");
  await page.getByRole("button", { name: "Edit rule 1" }).click();
  await page.getByLabel("Operator", { exact: true }).selectOption("is at least version");
  await page.getByRole("button", { name: "Save" }).click();
  await page.locator(".rule.open").getByText("not a semantic version").waitFor();
});

testInEachMode(
  "rollout: start with a guard in 4 steps, then pause, resume, advance, abort and retry",
  async (t, { hoist, mode, visit }) => {
    const numbers = createServer((_, answer) => answer.end('{"errorRate": 0.01}'));
    await new Promise((done) => numbers.listen(0, "127.0.0.1", done));
    t.after(() => numbers.close());
    const web = { url: `http://127.0.0.1:${numbers.address().port}/?variant={{args.cohort}}`, jsonPath: "$.errorRate" };
    const analysis = {
      background: { startingStep: 1, metrics: [{ name: "error-rate", interval: "1s", failureCondition: "result > 0.05", web }] },
    };
    const before = {
      kind: "RolloutPlan",
      name: "before",
      flag: "rolled-before",
      target: { variant: "on" },
      steps: [{ setWeight: 5 }, { hold: "1h" }, { setWeight: 100 }, { hold: "1h" }],
      analysis,
    };
    await hoist.call("RolloutService/Start", { environment: "dev", plan: JSON.stringify(before) });

    const { page, click, steps } = await visit("flag=rolled");
    /** applyRequestAndReturn applies the change request that the UI shows, if any, and goes to the rollout. */
    const applyRequestAndReturn = async () => {
      if (page.url().includes("review=")) {
        await mode.applyIfProposed(hoist);
        const [{ id }] = (await hoist.call("RolloutService/List", { environment: "dev", flag: "rolled" })).rollouts;
        await page.goto(`${hoist.url}/ui/?env=dev&rollout=${id}`);
      }
    };
    await click(page.getByRole("link", { name: "Roll out" }));
    await click(page.getByLabel("Quick"));
    await click(page.getByRole("checkbox", { name: "Watch error-rate" }));
    await click(page.getByRole("button", { name: mode.label("Start now") }));
    await page.waitForURL(/rollout=|review=/);
    await applyRequestAndReturn();
    await page.getByRole("heading", { name: "Running at 10 %" }).waitFor();
    assert.ok(steps() <= 4);
    await page.getByRole("img", { name: "error-rate: new 0.01, limit 0.05" }).waitFor();
    for (const [button, state] of [
      ["Pause", "Paused at 10 %"],
      ["Resume", "Running at 10 %"],
      ["Next step", "Running at 25 %"],
      ["Abort", "Aborted"],
      ["Retry", "Running at 10 %"],
    ]) {
      await page.getByRole("main").getByRole("button", { name: button }).click();
      await page
        .getByRole("dialog")
        .getByRole("button", { name: button === "Retry" ? mode.label(button) : button })
        .click();
      await page.getByRole("dialog").waitFor({ state: "detached" });
      assert.equal(page.url().includes("review="), mode.protected && ["Next step", "Retry"].includes(button), button);
      await applyRequestAndReturn();
      await page.getByRole("heading", { name: state, exact: true }).waitFor();
    }
  },
);

testInEachMode("flag list: kill in 2 steps, then unkill", async (_, { hoist, visit, waitUntilApplied }) => {
  const { page, click, steps } = await visit("");
  assert.equal(await hoist.evaluateVariant("banner"), "on");
  await click(page.getByRole("button", { name: "Kill banner", exact: true }).last());
  await page.keyboard.press("Enter");
  await page.getByText("killed by ann").last().waitFor();
  assert.equal(await hoist.evaluateVariant("banner"), "off");
  assert.ok(steps() <= 2);
  await page.getByRole("button", { name: "Unkill banner" }).last().click();
  await page.keyboard.press("Enter");
  await waitUntilApplied(page, "banner is unkilled");
  await page.getByRole("button", { name: "Kill banner", exact: true }).last().waitFor();
  assert.equal(await hoist.evaluateVariant("banner"), "on");
});

test("flag list: compare environments in 1 step", async (t) => {
  const { page, select, steps } = await open(t, "?env=staging");
  await call("FlagService/Put", { environment: "staging", flag: flags.flags.find((f) => f.key === "banner") });
  await call("FlagService/Put", {
    environment: "staging",
    flag: { ...flags.flags.find((f) => f.key === "search"), default: { variant: "on" } },
  });
  await select(page.getByLabel("Filter by status"), "Differs (1)");
  await page.getByText("differs between staging and dev").waitFor();
  await page.getByRole("row", { name: "search" }).waitFor();
  assert.equal(await page.locator("tr.flag").count(), 1);
  assert.ok(steps() <= 1);
  for (const key of ["banner", "search"]) {
    await call("FlagService/Delete", { environment: "staging", key, write: { confirmed: true } });
  }
});

test("flag list: archive ten stale flags in 4 steps", async (t) => {
  const old = Array.from({ length: 10 }, (_, i) => ({
    key: `old-${i}`,
    type: "boolean",
    enabled: true,
    variants,
    off: "off",
    temporary: true,
    expires: "2020-01-01",
    default: { variant: "on" },
  }));
  for (const flag of old) {
    await call("FlagService/Put", { environment: "dev", flag });
  }
  const { page, click, select, steps } = await open(t, "?env=dev");
  await select(page.getByLabel("Filter by status"), "Stale (10)");
  await page.getByText("expired on 2020-01-01").first().waitFor();
  await click(page.getByLabel("Select all 10"));
  await click(page.getByRole("button", { name: "Archive 10 flags" }));
  await click(page.getByRole("dialog").getByRole("button", { name: "Archive" }));
  await page.getByText("Archived 10 flags in dev.").waitFor();
  assert.ok(steps() <= 4);
  const { flags: left } = await call("FlagService/List", { environment: "dev", query: "old-" });
  assert.deepEqual(left ?? [], []);

  const setStagingProtected = (guarded) =>
    call("EnvironmentService/SetPolicy", { environment: "staging", policy: { protected: guarded }, fields: ["protected"] });
  for (const flag of old.slice(0, 2)) {
    await call("FlagService/Put", { environment: "staging", flag });
  }
  await setStagingProtected(true);
  await page.reload(); // otherwise the page learns of the policy only at its next poll
  await page.getByRole("navigation", { name: "Environment" }).getByRole("link", { name: "staging" }).click();
  await page.getByLabel("Select all 2").check();
  await page.getByRole("button", { name: "Archive 2 flags" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Archive" }).click();
  await page.getByRole("status").getByText("Change request opened in staging").waitFor();
  const { changes } = await call("ChangeService/List", { environment: "staging", open: true });
  assert.equal(changes.length, 1);
  await call("ChangeService/Move", { id: changes[0].id, move: "cancel" });
  await setStagingProtected(false);
  for (const { key } of old.slice(0, 2)) {
    await call("FlagService/Delete", { environment: "staging", key, write: { confirmed: true } });
  }
});

testInEachMode("history: revert a change in 3 steps", async (_, { hoist, mode, visit, waitUntilApplied }) => {
  await hoist.call("FlagService/SetEnabled", { environment: "dev", key: "undone", enabled: false });
  assert.equal(await hoist.evaluateVariant("undone"), "off");
  const { page, click, steps } = await visit("flag=undone&tab=history");
  await click(page.getByRole("button", { name: "Restore" }).first());
  await page.locator(".dialog .risky .effect").waitFor();
  await click(page.getByRole("dialog").getByRole("button", { name: mode.releaseLabel }));
  await waitUntilApplied(page, "undone is restored");
  assert.ok(steps() <= 3);
  assert.equal(await hoist.evaluateVariant("undone"), "on");
});

test("dialog: opens before the next key event", async (t) => {
  const { page } = await open(t);
  const button = page.getByRole("button", { name: "Kill banner", exact: true }).last();
  const asks = await button.evaluate(async (b) => {
    b.click();
    await Promise.resolve().then(() => {}); // flush microtasks without waiting for a frame
    return b.ownerDocument.querySelector("dialog")?.open && b.ownerDocument.activeElement.id;
  });
  assert.equal(asks, "answer");
});

test("polling: shows another user's change, with markup as text", async (t) => {
  const { page } = await open(t);
  await call("FlagService/Kill", { environment: "dev", key: "odd", reason: markup });
  await page.getByText("killed by admin").waitFor();
  await page.getByRole("link", { name: "odd" }).click();
  await page.getByText(`: “${markup}”`).first().waitFor();
  assert.equal(await page.locator("img").count(), 0);
  assert.match(await page.title(), /hoist/);
});

test("review: approve a change request in 3 steps", async (t) => {
  const { secret } = await call("TokenService/Create", { kind: "adm", role: "editor", owner: "ann", name: "ann" });
  const flag = { key: "gift-cards", type: "boolean", enabled: true, variants, off: "off", default: { variant: "on" } };
  await call("FlagService/Put", { environment: "production", flag, write: { changeTitle: "Gift cards for all users" } }, secret);
  const { page, click, steps } = await open(t, "?env=production");
  await click(page.getByRole("navigation", { name: "Screens" }).getByRole("link", { name: "Reviews" }));
  await click(page.getByRole("link", { name: "Gift cards for all users" }));
  await page.getByText("ann proposes to change gift-cards in production").waitFor();
  await click(page.getByRole("button", { name: "Approve and apply" }));
  await page.getByText("1 of 1 approved").waitFor();
  assert.ok(steps() <= 3);
  await page.locator(".badge", { hasText: /^Applied$/ }).waitFor();
  await page.getByRole("link", { name: "gift-cards" }).click();
  await page.getByRole("button", { name: "Serve on by default", pressed: true }).waitFor();
});

test("promotions: promote ten flags in 4 steps, then revert", async (t) => {
  await call("EnvironmentService/SetPolicy", { environment: "staging", policy: { requiredApprovals: 0 }, fields: ["requiredApprovals"] });
  const { page, click, steps } = await open(t, "?env=staging");
  await click(page.getByRole("navigation", { name: "Screens" }).getByRole("link", { name: "Reviews" }));
  await click(page.getByRole("link", { name: "Promotions", exact: true }));
  await click(page.getByLabel(/^Select all \d\d/));
  // An earlier test has deleted flags in staging, and Select all does not undo that.
  for (const deleted of await page.getByRole("group", { name: "Newer in staging" }).getByRole("checkbox").all()) {
    await deleted.check();
    await page.getByLabel("Force an equal copy").check();
  }
  await click(page.getByRole("button", { name: "Promote", exact: true }));
  await page.getByText("staging is up to date with dev").waitFor();
  assert.ok(steps() <= 4);
  const countStagingFlags = async () => (await call("FlagService/List", { environment: "staging" })).flags?.length ?? 0;
  assert.ok((await countStagingFlags()) >= 10);
  await page.getByRole("table", { name: "Recent promotions" }).getByRole("link").click();
  await page.getByRole("button", { name: "Revert" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Revert" }).click();
  await page.locator(".badge", { hasText: "Reverted" }).waitFor();
  assert.equal(await countStagingFlags(), 0);
});

test("segments: find the referrers in 2 steps, then edit the members", async (t) => {
  const { page, click, steps } = await open(t, "?env=dev");
  await click(page.getByRole("navigation", { name: "Screens" }).getByRole("link", { name: "Segments" }));
  await click(page.getByRole("link", { name: "testers", exact: true }));
  await page.getByRole("link", { name: "for-testers" }).waitFor();
  assert.ok(steps() <= 2);
  await addSegmentKeys(page, "user-1\nuser-7");
  await page.getByRole("button", { name: "Save" }).click();
  await page.getByText("Saved: testers").waitFor();
  assert.deepEqual(
    [await evaluateVariant("for-testers", { targetingKey: "user-7" }), await evaluateVariant("for-testers", { targetingKey: "user-8" })],
    ["on", "off"],
  );
});

test("Activity: kill and freeze on a phone", async (t) => {
  for (const enabled of [false, true]) {
    await call("FlagService/SetEnabled", { environment: "dev", key: "at-night", enabled });
  }
  const { page } = await open(t, "?env=dev&at=activity", { viewport: { width: 375, height: 720 }, hasTouch: true });
  await page.getByRole("link", { name: "at-night" }).tap();
  await page.getByRole("button", { name: "Kill", exact: true }).tap();
  await page.getByRole("button", { name: "Kill now" }).tap();
  await page.getByText("Killed by admin").waitFor();
  await page.goBack();
  await page.getByRole("button", { name: "Unkill at-night" }).waitFor();
  assert.equal(await evaluateVariant("at-night"), "off");
  await page.getByRole("button", { name: "Freeze dev" }).tap();
  await page.getByRole("button", { name: "Freeze", exact: true }).tap();
  await page.getByText("dev is frozen.").first().waitFor();
  await page.getByRole("button", { name: "Unfreeze dev" }).tap();
  await page.getByRole("button", { name: "Unfreeze", exact: true }).tap();
  await page.getByRole("button", { name: "Freeze dev", exact: true }).waitFor();
});

test("permissions: a viewer learns which role can list members", async (t) => {
  const { secret } = await call("TokenService/Create", { kind: "adm", role: "viewer", owner: "vera", name: "vera" });
  const { page } = await open(t, "?env=dev&at=settings", { token: secret });
  await page.getByRole("link", { name: "Members" }).click();
  await page.getByText("Listing members requires the admin role").waitFor();
});

test("permissions: the UI's role table matches the server's", async () => {
  const source = readFileSync(new URL("../src/shared/permissions.ts", import.meta.url), "utf8");
  const named = Object.fromEntries([...source.matchAll(/^ {2}"([a-z.-]+)": "([a-z]+)",$/gm)].map(([, verb, role]) => [verb, role]));
  const least = {};
  for (const role of ["viewer", "editor", "approver", "operator", "admin"]) {
    const { secret } = await call("TokenService/Create", { kind: "adm", role, owner: role, name: role });
    const rights = await call("TokenService/Self", {}, secret);
    for (const verb of [...rights.environments[0].verbs, ...rights.verbs]) {
      least[verb] ??= role;
    }
  }
  assert.ok(Object.keys(named).length > 20);
  assert.deepEqual(named, Object.fromEntries(Object.keys(named).map((verb) => [verb, least[verb]])));
});

test("empty states: every list has one", async (t) => {
  const empty = await startDevServer({ flags: [] });
  t.after(() => empty.stop());
  const { page } = await visit(t, browser, empty.url, empty.admin);
  for (const [screen, words] of Object.entries({
    Flags: "No flags",
    Rollouts: "No rollouts in dev",
    Experiments: "No experiments in dev",
    Segments: "No segments in dev",
    Reviews: "No open reviews",
  })) {
    await page.getByRole("navigation", { name: "Screens" }).getByRole("link", { name: screen }).click();
    await page.getByText(words).first().waitFor();
  }
  await page.getByRole("navigation", { name: "Tabs of Reviews" }).getByRole("link", { name: "Promotions" }).click();
  await page.getByText("staging is up to date with dev").first().waitFor();
});

test("audit log: shows sign-ins and tokens, with markup as text", async (t) => {
  await call("TokenService/Create", { kind: "adm", role: "viewer", owner: markup, name: markup });
  await call("FlagService/SetEnabled", { environment: "dev", key: "odd", enabled: false, write: { comment: markup } });
  const { page } = await open(t, "?env=dev&at=activity&view=events");
  await page.getByText(markup).first().waitFor();
  await page.getByRole("link", { name: "Everywhere" }).click();
  await page.getByRole("button", { name: "Signed in" }).first().waitFor();
  await page.getByRole("button", { name: "Token created" }).first().waitFor();
  await page.getByRole("navigation", { name: "Screens" }).getByRole("link", { name: "Settings" }).click();
  await page.getByRole("link", { name: "Members" }).click();
  await page.getByRole("button", { name: `Offboard ${markup}` }).waitFor();
  assert.equal(await page.locator("img").count(), 0);
});

for (const [name, options] of Object.entries({
  "on a desk": {},
  "in the dark": { colorScheme: "dark" },
  "on a phone": { viewport: { width: 375, height: 720 } },
})) {
  test(`accessibility: every screen passes axe ${name}`, async (t) => {
    const { page } = await open(t, "?env=dev", options);
    const check = (address) => assertAccessible(page, address);
    const show = (address) =>
      page.evaluate(`history.pushState(null, "", ${JSON.stringify(address)}); dispatchEvent(new PopStateEvent("popstate"))`);
    await check("flags");
    for (const [address, heading] of Object.entries({
      "?env=dev&at=activity": "Activity",
      "?env=dev&at=rollouts": "Rollouts",
      "?env=dev&at=reviews": "Reviews",
      "?env=staging&at=pipeline": "Promotions",
      "?env=dev&at=segments": "Segments",
      "?env=dev&at=segments&segment=testers": "testers",
      "?env=dev&at=experiments": "Experiments",
      "?env=dev&compare=checkout": "Create experiment",
      "?env=dev&at=templates": "Templates",
      "?env=dev&at=clients": "Applications",
      "?env=dev&at=keys": "SDK keys",
      "?env=dev&at=activity&user=ann": "Activity",
      "?env=dev&at=try": "View as user",
      "?env=dev&flag=odd": "odd",
      "?env=dev&at=activity&view=events": "Activity",
      "?env=dev&at=activity&view=events&everywhere=1": "Activity",
      "?env=dev&at=settings&section=servers": "Settings",
      "?env=dev&at=settings": "Settings",
      "?env=dev&at=more": "More",
      "?env=dev&start=for-testers": "Roll out for-testers",
      "?env=dev&flag=checkout": "checkout",
    })) {
      await show(address);
      await page.getByRole("heading", { level: 1, name: heading, exact: true }).waitFor();
      await check(address);
    }
    await page.getByRole("button", { name: "Add a rule" }).click();
    await page.getByRole("button", { name: "Edit the percentages" }).click();
    await check("editing");
    await page.getByRole("button", { name: "Kill" }).click();
    await check("the question before a kill");
  });
}
