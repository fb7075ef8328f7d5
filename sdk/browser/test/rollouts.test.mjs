// Rolls out a broken and a healthy feature of production builds that follow the guide. It waits for real windows of two minutes.
/* global window */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { bundlePages, packages, startNext } from "./frameworks.mjs";
import { install, project } from "./install.mjs";
import { launchBrowser, listen, startHoist, until } from "./servers.mjs";

/** A script of another origin, which fails for one user in twenty. */
const thirdParty = `if (/user=[\\w-]*[02468]0(&|$)/.test(location.search)) setInterval(() => { throw new Error("advertisement"); }, 20);`;

let browser, site, next, hoist, edge, token, scripts;

function servePage(request, response) {
  const { pathname, searchParams } = new URL(request.url, "http://shop.test");
  const script = scripts[pathname.slice(1)];
  response.setHeader("content-type", script ? "text/javascript" : "text/html");
  response.end(
    script ??
      `<base href="/"><div id="root"></div>
      <script src="http://ads.test:${site.port}/third-party"></script><script src="/${searchParams.get("framework")}"></script>`,
  );
}

const urlOf = ({ framework, ...settings }) =>
  framework === "nextjs"
    ? `http://shop.test:${next.port}${next.pathOf(settings)}`
    : `http://shop.test:${site.port}/?${new URLSearchParams({ framework, ...settings })}`;

/** Opens the page for each user, until it has had time to fail, and has sent its events. */
async function visit(settings, users) {
  const profile = await browser.newContext();
  const page = await profile.newPage();
  for (const user of users) {
    const loaded = page.waitForResponse(/evaluate\/flags/);
    await page.goto(urlOf({ ...settings, user }));
    await (await loaded).finished();
    await page.evaluate(() => new Promise((resolve) => window.setTimeout(resolve, 100)));
  }
  await page.goto("about:blank");
  return profile;
}

async function rollOut(t, framework, health) {
  const flag = `${framework}-${health}`;
  const settings = {
    framework,
    flag,
    token,
    fault: health === "broken" ? "render" : "",
    addr: framework === "vue" ? edge.addr : hoist.addr,
  };
  await hoist.cli(`flag create ${flag} --default off --enabled --client-visible`);
  const start = `rollout start ${flag} --steps 50,100 --hold 10s -o json`;
  await until(async () => {
    await (await visit(settings, ["first"])).close();
    return (await hoist.cli(`${start} --dry-run`).catch(({ stderr }) => stderr)).includes("page-errors;") || void (await sleep(3000));
  });
  await hoist.cli(start);
  // How many users a verdict needs depends on which variant the noisy ones get, so new users arrive until the rollout ends.
  for (let batch = 0; !t.signal.aborted; batch++) {
    const users = Array.from({ length: 20 }, (_, i) => `${flag}-${20 * batch + i}`); // a user's errors count for all rollouts
    await (await visit(settings, users)).close();
    const stdout = await hoist.cli(`rollout status ${flag} --wait --timeout 10s`).catch((error) => error.stdout);
    const record = JSON.parse(stdout || "{}");
    if (["completed", "rolled_back"].includes(record.verdict)) return record;
  }
}

describe("rollouts of pages", { concurrency: 8, timeout: 30 * 60_000 }, () => {
  before(async () => {
    [site, hoist, browser] = await Promise.all([
      listen(servePage),
      startHoist([]),
      launchBrowser(),
      install(...packages.pages, ...packages.next),
    ]);
    [edge, next] = await Promise.all([hoist.startEdge(), startNext()]);
    scripts = { ...(await bundlePages()), "third-party": thirdParty };
    token = await hoist.cli(`token create --kind client --origin http://shop.test:${site.port} --origin http://shop.test:${next.port}`);
  });
  after(async () => {
    await Promise.all([browser?.close(), edge?.stop(), hoist?.stop(), site?.stop(), next?.stop()]);
    rmSync(project, { recursive: true, force: true });
  });

  for (const framework of ["react", "nextjs", "vue", "angular"]) {
    test(`${framework}: a feature that throws rolls back`, async (t) => {
      const { cause } = await rollOut(t, framework, "broken");
      assert.match(cause, /100 % of users with on had a page error/);
    });

    test(`${framework}: a healthy feature completes${framework === "nextjs" ? "" : " beside a failing script"}`, async (t) => {
      const { verdict } = await rollOut(t, framework, "healthy");
      assert.equal(verdict, "completed");
      if (framework !== "nextjs") assert.match(await hoist.cli(`rollout explain ${framework}-healthy`), /With a page error .*\([1-9]/);
    });
  }
});
