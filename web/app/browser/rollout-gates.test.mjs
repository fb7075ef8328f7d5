// The gates of a rollout on its screen.
import assert from "node:assert/strict";
import { test } from "node:test";
import { browser, startDevServer, visit } from "./harness.mjs";

test("gates: all are listed, and an approval opens only its own gate", async (t) => {
  const flag = {
    type: "boolean",
    enabled: true,
    variants: [
      { key: "on", value: true },
      { key: "off", value: false },
    ],
    off: "off",
    default: { variant: "off" },
  };
  const hoist = await startDevServer({
    flags: [
      { ...flag, key: "checkout" },
      { ...flag, key: "api" },
    ],
  });
  t.after(hoist.stop);
  const gates = [
    { name: "sign-off", approval: { of: ["bob"] } },
    { name: "backend", rollout: { flag: "api" } },
    { name: "rules", policy: {} },
  ];
  const plan = {
    name: "checkout",
    flag: "checkout",
    target: { variant: "on" },
    steps: [{ gates }, { setWeight: 50 }, { hold: "1h" }],
    analysis: "none",
  };
  const { rollout } = await hoist.call("RolloutService/Start", { environment: "dev", plan: JSON.stringify(plan) });
  const { secret } = await hoist.call("TokenService/Create", { kind: "adm", role: "approver", owner: "bob", name: "bob" });
  const { page } = await visit(t, browser, hoist.url, secret, `?env=dev&rollout=${rollout.id}`);
  const listed = page.getByRole("region", { name: "Gates" }).getByRole("listitem");
  await listed.getByText("sign-off is closed").waitFor();
  await page.getByRole("button", { name: "Approve" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Approve" }).click();
  await listed.getByText("sign-off is open").waitFor();
  assert.deepEqual(await listed.allInnerTexts(), [
    "sign-off is open: approved by bob",
    'backend is closed: flag "api" in dev has no rollout yet',
    "rules is open: the environment requires no approval",
  ]);
  assert.equal(await page.getByRole("button", { name: "Resume" }).count(), 0);
});
