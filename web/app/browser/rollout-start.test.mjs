// Rollouts of flags that are already partly released, or that a protected environment lacks.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { browser, startDevServer, visit } from "./harness.mjs";

const excluded = { id: "excluded", if: [{ attribute: "company", operator: "in", values: ["acme"] }], then: "off" };
const boolean = { type: "boolean", enabled: true, rules: [excluded] };
let hoist;

before(async () => {
  const colours = { type: "string", variants: { off: "grey", red: "red", blue: "blue" }, off: "off" };
  hoist = await startDevServer({
    flags: [
      { ...boolean, key: "exports", default: { split: { on: "10%", off: "90%" } } },
      { ...boolean, key: "full", default: { split: { on: "100%", off: "0%" } } },
      { ...boolean, key: "released", default: "on" },
      { ...boolean, ...colours, key: "colour", default: { split: { off: "50%", red: "25%", blue: "25%" } } },
    ],
  });
});

after(() => hoist?.stop());

const open = async (t, address) => (await visit(t, browser, hoist.url, hoist.admin, `?${address}`)).page;
const button = (scope, name) => scope.getByRole("button", { name, exact: true });
const audience = (page) => page.getByRole("combobox", { name: "Audience" });

async function abort(page) {
  await button(page.getByRole("dialog"), "Abort").click();
  await page.getByRole("heading", { name: /^(Aborted|Stopped: 10\s% still get on)$/ }).waitFor();
}

test("start form: continues a split, whose users keep the candidate until a kill", async (t) => {
  const served = () => Promise.all(Array.from({ length: 100 }, (_, i) => hoist.evaluateVariant("exports", { targetingKey: `user-${i}` })));
  const initial = await served();
  assert.ok(initial.includes("on"));
  const page = await open(t, "env=dev&start=exports");
  await page.getByText("The 10 % who get on keep it").waitFor();
  assert.equal(await audience(page).inputValue(), "default");
  assert.match(await page.getByRole("complementary").innerText(), /Steps: 10\s%.*Metrics: .*Applications: /s);
  assert.match(await page.getByRole("list", { name: "Planned steps" }).innerText(), /^10\s%/);
  await assertAccessible(page, "start-split");
  await button(page, "Start now").click();
  await page.getByRole("heading", { name: "Running at 10 %" }).waitFor();
  assert.deepEqual(await served(), initial);

  await button(page, "Abort").click();
  await page.getByText("The earlier split returns, so 10 % keep “on”.").waitFor();
  await assertAccessible(page, "abort");
  await abort(page);
  await page.locator(".note", { hasText: /still get/ }).waitFor();
  assert.deepEqual(await served(), initial);
  await assertAccessible(page, "stopped");
  await button(page, "Kill exports").click();
  await button(page, "Kill now").click();
  await page.locator(".note", { hasText: /still get/ }).waitFor({ state: "detached" });
  assert.ok(!(await served()).includes("on"));
});

test("start form: never chooses a rule or the off variant for the user", async (t) => {
  const page = await open(t, "env=dev&start=colour");
  await page.getByRole("alert").getByText("The split serves both").waitFor();
  assert.deepEqual([await audience(page).inputValue(), await button(page, "Start now").isDisabled()], ["default", true]);
  await assertAccessible(page, "start-rejected");
  await audience(page).selectOption("rule:excluded");
  await page.locator(".effect", { hasText: "acme" }).waitFor();
  assert.equal(await button(page, "Start now").isDisabled(), false);

  await page.goto(`${hoist.url}/ui/?env=dev&start=released`);
  await page.getByText("These users already get on.").waitFor();
  assert.deepEqual([await audience(page).inputValue(), await button(page, "Start now").isDisabled()], ["default", true]);

  const protect = (on) =>
    hoist.call("EnvironmentService/SetPolicy", { environment: "dev", policy: { protected: on }, fields: ["protected"] });
  await protect(true);
  t.after(() => protect(false));
  await page.goto(`${hoist.url}/ui/?env=dev&start=full`);
  await page.getByRole("alert").getByText("The split already serves").waitFor();
  assert.equal(await button(page, "Propose").isDisabled(), true);

  await page.goto(`${hoist.url}/ui/?env=dev&compare=colour`);
  assert.deepEqual([await audience(page).inputValue(), await button(page, "Review and start").isDisabled()], ["default", true]);
});

test("protected environment: a missing flag is created for no user, and its timed rollout and retry are proposed", async (t) => {
  const production = { environment: "production" };
  const { secret } = await hoist.call("TokenService/Create", { kind: "adm", role: "approver", owner: "bob" });
  const running = async () => (await hoist.call("RolloutService/List", { ...production, live: true })).rollouts ?? [];
  await hoist.call("EnvironmentService/SetPolicy", { ...production, policy: { rollouts: "direct" }, fields: ["rollouts"] });
  const page = await open(t, "env=production&flag=released");
  const proposeAndApply = async () => {
    await button(page, "Propose").click();
    await page.waitForURL(/review=/);
    assert.deepEqual(await running(), []);
    const id = new URL(page.url()).searchParams.get("review");
    await hoist.call("ChangeService/Move", { id, move: "approve" }, secret);
  };
  await button(page, "Create turned off").click();
  await page.getByLabel("Prepare for a rollout in production").check();
  await page.locator("[aria-busy=false] > .effect").waitFor();
  await assertAccessible(page, "create");
  await proposeAndApply();
  const { state } = await hoist.call("FlagService/Get", { ...production, key: "released" });
  assert.deepEqual([state.status, state.serves, state.flag.rules], ["on", "Nobody", undefined]);

  await page.goto(`${hoist.url}/ui/?env=production&start=released`);
  await page.getByText("Steps:").waitFor();
  await assertAccessible(page, "start-timed");
  await proposeAndApply();
  const [{ id }] = await running();
  await page.goto(`${hoist.url}/ui/?env=production&rollout=${id}`);
  await button(page, "Abort").click();
  await abort(page);
  assert.equal(await button(page, "Kill released").count(), 0, "no user gets the candidate");
  await button(page, "Retry").click();
  await page.getByText("This opens a change request.").waitFor();
  await assertAccessible(page, "retry");
  await proposeAndApply();
  assert.equal((await running())[0].attempt, 2);

  await page.goto(`${hoist.url}/ui/?env=staging&flag=colour`);
  await button(page, "Create turned off").click();
  await button(page, "Create").click();
  await page.getByRole("heading", { name: "Targeting is off" }).waitFor();
  const variantsIn = async (environment) => (await hoist.call("FlagService/Get", { environment, key: "colour" })).state.flag.variants;
  assert.deepEqual(await variantsIn("staging"), await variantsIn("dev"));
});

test("rollout screen: one Next step leaves the weight of the split", async (t) => {
  const { state } = await hoist.call("FlagService/Get", { environment: "dev", key: "exports" });
  await hoist.call("FlagService/Put", { environment: "dev", flag: { ...state.flag, key: "merged" } });
  const page = await open(t, "env=dev&start=merged");
  await page.getByLabel("Gradual").check();
  await page.getByText(/10\s% for 20\smin/).waitFor();
  assert.match(await page.getByRole("list", { name: "Planned steps" }).getByRole("listitem").first().innerText(), /20\smin/);
  await button(page, "Start now").click();
  await page.getByText(/^Next: 25\s% after a wait of 20\smin\./).waitFor();
  await button(page, "Next step").click();
  await page.getByText("The rollout moves to 25 % now").waitFor();
  await button(page.getByRole("dialog"), "Next step").click();
  await page.getByRole("heading", { name: "Running at 25 %" }).waitFor();

  await button(page, "Abort").click();
  await abort(page);
  await page.goto(`${hoist.url}/ui/?env=dev&start=merged`);
  await page.getByText(/which was aborted by admin at /).waitFor();
});
