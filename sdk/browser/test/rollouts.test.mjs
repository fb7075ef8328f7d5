// Rolls out a broken and a healthy feature of production builds that have the guide's lines. It waits for real windows of two minutes.
/* global window */
import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { bundle, install, project, read } from "./install.mjs";
import { launchBrowser, listen, startHoist, until } from "./servers.mjs";

const guide = read("docs/guides/sdk-browser.md");
const lineFor = (page) => new RegExp(`^\\| ${page} \\| \`(.*?)\``, "m").exec(guide)[1];

// Each page reads the flag `flag` for the user `user`, and calls `feature`. Both frameworks catch what that throws.
const sources = {
  react: `import { useBooleanFlagValue } from "@openfeature/react-sdk";
    import { Flags } from "hoistflags-browser/react";
    import { Component } from "react";
    import { createRoot } from "react-dom/client";
    class Boundary extends Component {
      state = {};
      static getDerivedStateFromError = () => ({ failed: true });
      render() { return this.state.failed ? "sorry" : this.props.children; }
    }
    const Checkout = () => (useBooleanFlagValue(flag, false) ? feature() : "old");
    const element = document.getElementById("root");
    ${lineFor("React 19")}.render(
      <Flags addr={addr} token={token} context={{ targetingKey: user }} reportErrors><Boundary><Checkout /></Boundary></Flags>);`,
  vue: `import { OpenFeature, ProviderEvents } from "@openfeature/web-sdk";
    import { HoistProvider } from "hoistflags-browser";
    import { createApp, h, ref } from "vue";
    OpenFeature.setProvider(new HoistProvider({ addr, token, reportErrors: true }), { targetingKey: user });
    const flags = OpenFeature.getClient(), isNew = ref(false);
    const render = () => (isNew.value = flags.getBooleanValue(flag, false));
    for (const event of Object.values(ProviderEvents)) flags.addHandler(event, ${lineFor("Plain")});
    const app = createApp({ render: () => h("p", isNew.value ? feature() : "old") });
    ${lineFor("Vue 3")}
    app.mount("#root");`,
};

/** A script of another origin, which fails for one user in twenty. */
const thirdParty = `if (user.split("-")[2] % 20 === 0) setInterval(() => { throw new Error("advertisement"); }, 20);`;

const scripts = { "third-party": thirdParty };
let browser, site, hoist, edge, token;

function servePage(request, response) {
  const { pathname, searchParams } = new URL(request.url, "http://shop.test");
  const script = scripts[pathname.slice(1)];
  const { framework, flag, ...settings } = Object.fromEntries(searchParams);
  const feature = flag?.endsWith("broken") ? "() => null.total" : '() => "new"';
  response.setHeader("content-type", script ? "text/javascript" : "text/html");
  response.end(
    script ??
      `<div id="root"></div><script>Object.assign(window, ${JSON.stringify({ flag, token, ...settings })}, { feature: ${feature} })</script>
      <script src="http://ads.test:${site.port}/third-party"></script><script type="module" src="/${framework}"></script>`,
  );
}

/** Opens the page for each user, until it has had time to fail, and has sent its events. */
async function visit(settings, users) {
  const profile = await browser.newContext();
  const page = await profile.newPage();
  for (const user of users) {
    const loaded = page.waitForResponse(/evaluate\/flags/);
    await page.goto(`http://shop.test:${site.port}/?${new URLSearchParams({ ...settings, user })}`);
    await (await loaded).finished();
    await page.evaluate(() => new Promise((resolve) => window.setTimeout(resolve, 100)));
  }
  await page.goto("about:blank");
  return profile;
}

async function rollOut(t, framework, health) {
  const flag = `${framework}-${health}`;
  const settings = { framework, flag, addr: framework === "vue" ? edge.addr : hoist.addr };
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

describe("rollouts of pages", { concurrency: 4, timeout: 30 * 60_000 }, () => {
  before(async () => {
    [site, hoist, browser] = await Promise.all([listen(servePage), startHoist([]), launchBrowser(), install("vue")]);
    token = await hoist.cli(`token create --kind client --origin http://shop.test:${site.port}`);
    edge = await hoist.startEdge();
    for (const [framework, source] of Object.entries(sources)) {
      writeFileSync(join(project, `${framework}-page.jsx`), source);
      scripts[framework] = await bundle(`${framework}-page.jsx`, { minify: true, define: { "process.env.NODE_ENV": '"production"' } });
    }
  });
  after(async () => {
    await Promise.all([browser?.close(), edge?.stop(), hoist?.stop(), site?.stop()]);
    rmSync(project, { recursive: true, force: true });
  });

  for (const framework of Object.keys(sources)) {
    test(`${framework}: a feature that throws rolls back`, async (t) => {
      const { cause } = await rollOut(t, framework, "broken");
      assert.match(cause, /100 % of users with on had a page error/);
    });

    test(`${framework}: a healthy feature completes beside a failing script`, async (t) => {
      const { verdict } = await rollOut(t, framework, "healthy");
      assert.equal(verdict, "completed");
      assert.match(await hoist.cli(`rollout explain ${framework}-healthy`), /With a page error .*\([1-9]/);
    });
  }
});
