// An operator's revert of a promotion in a protected environment, which opens a review or a change request.
import { after, before, test } from "node:test";
import { browser, startDevServer, visit } from "./harness.mjs";

const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const flag = (key, variant) => ({ key, type: "boolean", enabled: true, variants, off: "off", default: { variant } });
const button = (scope, name) => scope.getByRole("button", { name, exact: true });
const promotions = {};
let hoist, operator, approver;

const setPolicy = (policy) => hoist.call("EnvironmentService/SetPolicy", { environment: "staging", policy, fields: Object.keys(policy) });
const open = async (t, token, address) => (await visit(t, browser, hoist.url, token, `?env=staging&${address}`)).page;

before(async () => {
  hoist = await startDevServer({ flags: [flag("released", "on"), flag("withdrawn", "off")] });
  const createToken = async (owner, role) => (await hoist.call("TokenService/Create", { kind: "adm", role, owner })).secret;
  [operator, approver] = [await createToken("otto", "operator"), await createToken("bob", "approver")];
  await setPolicy({ requiredApprovals: 0 });
  for (const earlier of [flag("released", "off"), flag("withdrawn", "on")]) {
    await hoist.call("FlagService/Put", { environment: "staging", flag: earlier });
    const request = { sourceEnvironment: "dev", targetEnvironment: "staging", promotionType: "SELECTIVE", flagIds: [earlier.key] };
    const { id } = (await hoist.call("PromotionService/Create", request)).promotion;
    await hoist.call("PromotionService/Move", { id, move: "validate" });
    await hoist.call("PromotionService/Move", { id, move: "execute" });
    promotions[earlier.key] = id;
  }
  await setPolicy({ requiredApprovals: 1, protected: true, rollouts: "approval" });
});

after(() => hoist?.stop());

test("promotion revert: an operator ends a release, and an approver finds the review", async (t) => {
  const page = await open(t, operator, `review=${promotions.released}`);
  await button(page, "Revert").click();
  await page
    .getByRole("dialog")
    .getByText(/emergency change/i)
    .waitFor();
  await button(page.getByRole("dialog"), "Revert").click();
  await page.getByText("The promotion to staging is reverted.").waitFor();

  const reviewer = await open(t, approver, "at=reviews");
  await reviewer
    .getByRole("table", { name: "Waiting for you" })
    .getByRole("link", { name: /rollback of the selective promotion/i })
    .click();
  await reviewer.locator(".effect", { hasText: /gets off instead of on/ }).waitFor();
});

test("promotion revert: an operator must propose a revert that turns a flag on", async (t) => {
  const page = await open(t, operator, `review=${promotions.withdrawn}`);
  await button(page, "Revert").click();
  await page
    .getByRole("dialog")
    .getByText(/can move users of withdrawn away from its off variant/)
    .waitFor();
  await button(page.getByRole("dialog"), "Propose").click();
  await page.getByText("A revert cannot be edited.").waitFor();
});
