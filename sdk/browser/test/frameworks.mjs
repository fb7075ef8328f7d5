// Builds the pages of the folder frameworks for production, with the packed SDK and the guide's snippets, and visits them.
/* global window */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { bundle, project, read, repository, run } from "./install.mjs";
import { until } from "./servers.mjs";

const folder = "sdk/browser/test/frameworks";
const packageOf = (path) => JSON.parse(read(`${path}/package.json`));
const specifiersOf = (dependencies) => Object.entries(dependencies).map(([name, version]) => `${name}@${version}`);

/** The arguments of `install` for bundlePages and startNext. react-dom 18 would reject React 19 as its peer. */
export const packages = {
  pages: ["--legacy-peer-deps", ...specifiersOf(packageOf(folder).dependencies)],
  next: specifiersOf({ next: packageOf("examples/nextjs-app").dependencies.next, ...packageOf(folder).devDependencies }),
};

/** Returns classic scripts by the name of their framework, to which the other forms add `+sentry` or `+no-console`. */
export async function bundlePages() {
  cpSync(join(repository, folder), join(project, "frameworks"), { recursive: true });
  const snippets = [...read("docs/guides/sdk-browser.md").matchAll(/```[jt]s\n(.*?)```/gs)].map((match) => match[1]);
  for (const [file, module] of Object.entries({ "guide-vue.js": "'vue'", "guide-angular.ts": "'@angular/core'" })) {
    const snippet = snippets.find((text) => text.includes(module));
    writeFileSync(join(project, "frameworks", file), snippet);
  }
  const production = (name) => ({
    format: "iife",
    minify: true,
    define: { "process.env.NODE_ENV": '"production"', WITH_SENTRY: String(name.includes("+sentry")) },
    drop: name.includes("+no-console") ? ["console"] : [],
    tsconfigRaw: { compilerOptions: { experimentalDecorators: true } },
  });
  // React Router 8 needs React 19.
  const react18 = { alias: { react: "react-18", "react-dom": "react-dom-18", "react-router": "react-router-7" } };
  const pages = [
    ...["plain", "plain+no-console"].map((name) => [name, "plain.js"]),
    ...["react-18", "react-18+no-console"].map((name) => [name, "react.jsx", react18]),
    ...["", "+sentry", "+no-console"].flatMap((form) => [
      [`react${form}`, "react.jsx"],
      [`vue${form}`, "vue.js"],
      [`angular${form}`, "angular.ts"],
    ]),
    ["vue+sentry+no-console", "vue.js"],
  ];
  const build = async ([name, file, options]) => [name, await bundle(`frameworks/${file}`, { ...production(name), ...options })];
  return Object.fromEntries(await Promise.all(pages.map(build)));
}

/** Builds and starts the Next.js application. `pathOf` returns the path and query of a visit. */
export async function startNext({ removeConsole = false } = {}) {
  cpSync(join(repository, folder, "nextjs"), project, { recursive: true });
  const next = join(project, "node_modules/next/dist/bin/next");
  const env = { ...process.env, NEXT_TELEMETRY_DISABLED: "1", REMOVE_CONSOLE: removeConsole ? "1" : "" };
  await run(process.execPath, [next, "build"], { env });
  const child = spawn(process.execPath, [next, "start", "--hostname", "127.0.0.1", "--port", "0"], { cwd: project, env });
  const exited = once(child, "exit");
  let log = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk) => (log += chunk));
  const [, port] = await until(() => log.includes("Ready") && /127\.0\.0\.1:(\d+)/.exec(log));
  const pathOf = ({ flag, fault = "", ...settings }) =>
    `/${Buffer.from(JSON.stringify(settings)).toString("base64url")}?${new URLSearchParams({ flag, fault })}`;
  return { port, pathOf, stop: () => (child.kill("SIGKILL"), exited) };
}

/** Creates the flag checkout with an experiment, so that pages report exposures. Returns a user of its variant on, and that user's flags. */
export async function prepareFlag(hoist, token) {
  await hoist.cli("flag create checkout --default off --enabled --client-visible");
  await hoist.cli("metric put sales --event purchase --kind count");
  await hoist.cli("experiment create checkout --flag checkout --split off,on --metric sales");
  await hoist.cli("experiment start checkout");
  const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
  for (let i = 0; ; i++) {
    const body = JSON.stringify({ context: { targetingKey: `user-${i}` } });
    const { flags } = await (await fetch(`${hoist.addr}/ofrep/v1/evaluate/flags`, { method: "POST", headers, body })).json();
    if (flags[0].value) return { user: `user-${i}`, bootstrap: { flags } };
  }
}

/** Opens a page until `isDone` resolves. Returns what it has reported: "exposed", "error", and the values of hoist.muted. */
export async function collectReports(browser, url, isDone) {
  const page = await browser.newPage();
  const reports = new Set();
  page.on("request", (request) => {
    const { exposures = [], outcomes = [] } = (request.url().endsWith("/api/v1/events") && request.postDataJSON()) || {};
    for (const { attributes } of exposures) reports.add(attributes["hoist.muted"] ?? "exposed");
    if (outcomes.some(({ event }) => event === "hoist.error")) reports.add("error");
  });
  try {
    await page.goto(url);
    await isDone(page, reports);
    await page.evaluate(async () => {
      for (let task = 0; task < 3; task++) await new Promise((resolve) => setTimeout(resolve)); // rejections are announced in later tasks
      await window.OpenFeature.close();
    });
    await until(() => reports.has("exposed"));
    return [...reports].sort();
  } finally {
    await page.close();
  }
}

/** Returns an `isDone` for collectReports. */
export const reaches = (place) => (page) => until(() => page.evaluate((place) => window.reached?.includes(place), place));

/** Returns an `isDone` for collectReports. */
export const reports = (kind) => (_, reported) => until(() => reported.has(kind));
