// A new server leads to its first token.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { binary, browser, eventually, newContext, startServer } from "./harness.mjs";

test("a server without tokens: the sign-in page and hoist ui name hoist token bootstrap", async (t) => {
  const dir = mkdtempSync(join(tmpdir(), "hoist-new-"));
  const { url, stop } = await startServer(["--bootstrap-expect=1", `--data-dir=${join(dir, "data")}`]);
  t.after(async () => {
    await stop();
    rmSync(dir, { recursive: true });
  });
  const hoist = (...args) => spawnSync(binary, [...args, "--addr", new URL(url).host], { encoding: "utf8", env: { HOME: dir } });
  await eventually("the advice of hoist ui", () => hoist("ui", "--print").stderr.includes("hoist token bootstrap"));
  const page = await (await newContext(browser)).newPage();
  t.after(() => page.context().close());
  await page.goto(`${url}/ui/`);
  await page.getByText("This server is new. Run hoist token bootstrap").waitFor();
  await assertAccessible(page);

  assert.equal(hoist("token", "bootstrap").status, 0);
  assert.deepEqual(await (await fetch(`${url}/ui/session`)).json(), {});
  assert.doesNotMatch(hoist("ui", "--print").stderr, /no token yet/);
});
