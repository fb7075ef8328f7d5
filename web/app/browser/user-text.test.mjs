// User text is rendered as text on every screen, including markup, quotes, right-to-left marks and maximum lengths.
import assert from "node:assert/strict";
import { test } from "node:test";
import { browser, startDevServer, visit } from "./harness.mjs";

const markupText = (length, marks = "") => `<img src=x onerror=alert(1)>"'${marks}שלום`.padEnd(length, "W");

/** The server rejects these characters in names and reasons, but accepts them in values. */
const marks = "\u200f\u202e";

test("user text: never becomes markup, widens a screen or loads a resource", async (t) => {
  const [short, compared, long] = [markupText(100), markupText(1000, marks), markupText(10_000, marks)];
  const about = { name: short, description: markupText(1000), owner: short };
  const flag = {
    ...about,
    key: "k".repeat(100),
    type: "string",
    enabled: true,
    tags: [markupText(50)],
    variants: [
      { key: "a", value: long },
      { key: "b", value: "" },
    ],
    off: "a",
    default: { variant: "a" },
    rules: [
      { id: "r", description: markupText(400), if: [{ attribute: short, operator: "in", values: [compared] }], then: { variant: "b" } },
    ],
  };
  const hoist = await startDevServer({
    segments: [
      {
        key: "people",
        name: short,
        description: markupText(1000),
        include: [short],
        rules: [{ if: [{ attribute: short, operator: "in", values: [compared] }] }],
      },
    ],
    flags: [flag, { ...flag, key: "killed" }, { ...about, key: "config", kind: "config", type: "string", value: long }],
  });
  t.after(hoist.stop);
  const dev = { environment: "dev" };
  const { secret } = await hoist.call("TokenService/Create", { kind: "adm", role: "operator", owner: short, name: short });
  await hoist.call("TokenService/Create", { kind: "srv", environments: ["dev"], name: short });
  await hoist.call("FlagService/Kill", { ...dev, key: "killed", reason: markupText(400) }, secret);
  const plan = { name: "plan", flag: flag.key, target: { variant: "b" }, steps: [{ setWeight: 10 }, { hold: "1h" }], analysis: "none" };
  const { rollout } = await hoist.call("RolloutService/Start", { ...dev, plan: JSON.stringify(plan) }, secret);
  await hoist.call("RolloutService/Move", { ...dev, id: rollout.id, move: "pause", reason: markupText(400) }, secret);
  const { receipt } = await hoist.call("FlagService/Put", { environment: "production", flag, write: { changeTitle: short } }, secret);
  await hoist.call("ChangeService/Move", { id: receipt.changeId, move: "approve", comment: markupText(400) });
  await hoist.call(
    "PromotionService/Create",
    { sourceEnvironment: "dev", targetEnvironment: "staging", promotionType: "FULL", notes: markupText(400), validate: true },
    secret,
  );
  await hoist.call("RolloutService/Freeze", { ...dev, reason: markupText(400) }, secret);

  const { page } = await visit(t, browser, hoist.url, hoist.admin, "?env=dev");
  const wrong = [];
  page.on("request", (r) => r.url().startsWith(hoist.url) || wrong.push(`loads ${r.url()}`));
  page.on("console", (m) => /Content Security Policy|Trusted/.test(m.text()) && wrong.push(m.text()));
  const screens = [
    "",
    `flag=${flag.key}`,
    "flag=killed",
    "flag=config",
    "at=activity",
    "at=rollouts",
    `rollout=${rollout.id}`,
    "at=reviews",
    `review=${receipt.changeId}`,
    "at=pipeline",
    "at=segments",
    "at=segments&segment=people",
    "at=activity&view=events",
    "at=settings&environment=dev",
    "at=settings&section=members",
    "at=settings&section=tokens",
    "at=keys",
    "at=try",
  ];
  for (const screen of screens) {
    await page.goto(`${hoist.url}/ui/?env=dev&${screen}`);
    await page
      .getByRole("main")
      .getByText("<img src=x")
      .first()
      .waitFor({ state: "attached" })
      .catch(() => assert.fail(`${screen} does not show the text`));
    assert.equal(await page.locator("img").count(), 0, screen);
    for (const width of [375, 1024, 1440]) {
      await page.setViewportSize({ width, height: 800 });
      if (await page.evaluate("document.documentElement.scrollWidth > innerWidth")) {
        const culprit = await page.evaluate(
          `[...document.querySelectorAll("main *")]
            .find((e) => e.getBoundingClientRect().right > innerWidth && !e.closest(".scroll"))
            ?.outerHTML.slice(0, 80)`,
        );
        wrong.push(`${screen.slice(0, 30)} is wider than ${width}: ${culprit}`);
      }
    }
  }
  assert.deepEqual(wrong, []);
});
