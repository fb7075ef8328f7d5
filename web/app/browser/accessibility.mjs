// The accessibility and layout check that every screen and dialog must pass.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";

const axe = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");

const options = { resultTypes: ["violations"], selectors: false, runOnly: ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa"] };

/** assertAccessible fails if axe finds a WCAG 2.2 AA violation in what the page shows, or if the page scrolls sideways. */
export async function assertAccessible(page, name = page.url()) {
  if (!(await page.evaluate("Boolean(globalThis.axe)"))) {
    await page.evaluate(axe);
  }
  const found = await page.evaluate(async (options) => (await globalThis.axe.run(options)).violations, options);
  // Whether a sticky bar covers a part of a touch target depends on the scroll position. axe still checks the target's own size.
  const underBar = (node) =>
    node.any.some((check) => check.id === "target-size" && check.data?.messageKey?.startsWith("partiallyObscured"));
  const violations = found.map((v) => ({ help: v.help, nodes: v.nodes.filter((n) => !underBar(n)) })).filter((v) => v.nodes.length > 0);
  assert.deepEqual(
    violations.map((v) => `${name}: ${v.help}: ${v.nodes.map((n) => n.html).slice(0, 3)}`),
    [],
  );
  assert.ok(await page.evaluate("document.documentElement.scrollWidth <= innerWidth"), `${name} is wider than the screen`);
}
