// Runs the test files in one process, three at a time, so that they share a browser and load Playwright only once.
import { readdirSync } from "node:fs";
import { describe } from "node:test";
import "./harness.mjs"; // here, so that the browser outlives the file that would import it first

const files = readdirSync(new URL(".", import.meta.url)).filter((file) => file.endsWith(".test.mjs"));

describe("browser tests", { concurrency: 3 }, () => {
  for (const file of files) {
    describe(file, { concurrency: 1 }, () => import(`./${file}`));
  }
});
