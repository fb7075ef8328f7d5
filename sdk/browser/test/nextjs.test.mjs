// Tests which errors the packed SDK reports from a production build of Next.js.
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { after, before, describe, test } from "node:test";
import { collectReports, packages, prepareFlag, startNext } from "./frameworks.mjs";
import { install, project } from "./install.mjs";
import { launchBrowser, startHoist, until } from "./servers.mjs";

let browser, next, quietNext, hoist, token, user, bootstrap;

describe("page errors in Next.js", () => {
  before(async () => {
    [hoist, browser] = await Promise.all([startHoist([]), launchBrowser(), install(...packages.next)]);
    next = await startNext();
    quietNext = await startNext({ removeConsole: true });
    token = await hoist.cli(
      `token create --kind client --origin http://shop.test:${next.port} --origin http://shop.test:${quietNext.port}`,
    );
    ({ user, bootstrap } = await prepareFlag(hoist, token));
  });
  after(async () => {
    await Promise.all([browser?.close(), hoist?.stop(), next?.stop(), quietNext?.stop()]);
    rmSync(project, { recursive: true, force: true });
  });

  for (const [fault, heading, expected] of [
    ["", "new", ["exposed"]],
    ["render", "sorry", ["error", "exposed"]],
    ["redirect", "moved", ["exposed"]],
    ["notFound", "404", ["exposed"]],
  ]) {
    // A server would redirect, or send its page for 404, before the page reads a flag.
    for (const form of ["plain", "sentry", "no-console", ...(["", "render"].includes(fault) ? ["bootstrap"] : [])]) {
      test(`${fault || "healthy"}, ${form}`, async () => {
        const { port, pathOf } = form === "no-console" ? quietNext : next;
        const path = pathOf({ addr: hoist.addr, token, user, flag: "checkout", fault, ...(form === "bootstrap" && { bootstrap }) });
        async function isDone(page, reported) {
          await page.getByRole("heading", { name: heading }).waitFor();
          await until(() => reported.has("exposed"));
        }
        assert.deepEqual(await collectReports(browser, `http://shop.test:${port}${path}&${form}`, isDone), expected);
      });
    }
  }
});
