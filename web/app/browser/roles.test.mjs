// What each role sees in a protected environment.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { browser, eventually, startDevServer, visit } from "./harness.mjs";

const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const flag = (key, more) => ({ key, type: "boolean", enabled: true, variants, off: "off", default: { variant: "off" }, ...more });
const rule = (id, attribute, value) => ({ id, if: [{ attribute, operator: "in", values: [value] }], then: { variant: "on" } });
const until = { acme: "2099-03-01T09:00:00Z" };
const tokens = {};
let hoist, rollout;

before(async () => {
  hoist = await startDevServer({
    flags: [
      flag("cart"),
      flag("checkout", {
        tags: ["shop"],
        prerequisites: [{ flag: "cart", variants: ["on"] }],
        rules: [
          rule("targets-on", "targetingKey", "acme"),
          rule("german", "country", "DE"),
          { id: "beta", if: [{ operator: "segment", values: ["beta"] }], then: { variant: "on" } },
        ],
        until,
      }),
    ],
    segments: [{ key: "beta", include: ["acme", "globex"], until, rules: [{ if: rule("", "plan", "pro").if }] }],
  });
  const fromTemplate = { flag: "cart", steps: [25, 100], hold: "1h", noAnalysis: true };
  ({ rollout } = await hoist.call("RolloutService/Start", { environment: "dev", fromTemplate }));
  const policy = { protected: true, requiredApprovals: 1 };
  await hoist.call("EnvironmentService/SetPolicy", { environment: "dev", policy, fields: Object.keys(policy) });
  for (const role of ["viewer", "editor", "admin"]) {
    tokens[role] = (await hoist.call("TokenService/Create", { kind: "adm", role, owner: role })).secret;
  }
});
after(() => hoist?.stop());

const open = async (t, role, address, options) => (await visit(t, browser, hoist.url, tokens[role], `?env=dev&${address}`, options)).page;

test("viewer: sees Read only once, the whole content, and no control that edits", async (t) => {
  const page = await open(t, "viewer", "");
  const contentByAddress = {
    "flag=checkout": /Only if\s+cart\s+serves\s+on.*acme ends on 1 March 2099.*country.*DE.*All other users.*off/is,
    "flag=checkout&tab=variants": /Used by/,
    "flag=checkout&tab=settings": /Tags\s+shop.*Off variant\s+off/s,
    "at=segments&segment=beta": /acme\s+1 March 2099.*plan.*pro/s,
    [`rollout=${rollout.id}`]: /Running at 25/,
    "at=settings": /Protected/,
  };
  for (const [address, content] of Object.entries(contentByAddress)) {
    await page.goto(`${hoist.url}/ui/?env=dev&${address}`);
    await page.getByText("Read only").waitFor();
    await eventually(`the content of ${address}`, async () => content.test(await page.locator("main").innerText()));
    assert.equal(await page.getByText("Read only").count(), 1);
    assert.deepEqual(await page.locator("main :is(:disabled, [aria-disabled=true], .chips input)").allInnerTexts(), [], address);
    assert.deepEqual(await page.getByRole("button", { name: /^(Add|Edit|Remove|Delete|More actions)/ }).allInnerTexts(), [], address);
    await assertAccessible(page);
  }
});

test("editor: learns who can kill, also on a phone", async (t) => {
  const page = await open(t, "editor", "flag=checkout");
  await page.setViewportSize({ width: 375, height: 720 });
  const kill = page.getByRole("button", { name: "Kill needs operator" });
  assert.equal(await kill.getAttribute("aria-disabled"), "true");
  await kill.click({ force: true }); // otherwise Playwright waits for the button to be enabled
  await page.getByRole("status").getByText("Requires the operator role in dev.").waitFor();
  assert.equal(await page.getByRole("dialog").count(), 0);
  assert.ok(await page.evaluate("document.documentElement.scrollWidth <= innerWidth"), "the page is wider than a phone");
  assert.doesNotMatch(await page.getByRole("banner").innerText(), /Read only|approval|kill/);
});

test("Settings: only an administrator can let editors kill", async (t) => {
  const editor = await open(t, "editor", "at=settings");
  await editor.getByRole("button", { name: "Let editors kill needs admin" }).waitFor();

  const page = await open(t, "admin", "at=settings");
  const button = page.getByRole("button", { name: "Let editors kill" });
  await button.click();
  await page.getByRole("dialog").getByRole("button", { name: "Save" }).click();
  await button.waitFor({ state: "detached" });
});

test("segment list: counts members and referrers, and links only to the segment", async (t) => {
  const page = await open(t, "viewer", "at=segments");
  const row = page.getByRole("row", { name: /^beta 2\skeys, 1\srule 1\sflag/ });
  await row.waitFor();
  assert.deepEqual(await row.getByRole("link").allInnerTexts(), ["beta"]);
  await assertAccessible(page);
});
