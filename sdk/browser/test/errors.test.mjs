// Tests which errors the packed SDK reports from production builds of real frameworks, and when it reports that it cannot see them.
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { after, before, describe, test } from "node:test";
import { bundlePages, collectReports, packages, prepareFlag, reaches, reports } from "./frameworks.mjs";
import { install, project } from "./install.mjs";
import { launchBrowser, listen, startHoist } from "./servers.mjs";

let browser, site, hoist, token, user, scripts;

/** Serves every host. The query parameter html is the body of a page, in which PORT stands for the port. */
function serve(request, response) {
  const { pathname, searchParams } = new URL(request.url, "http://shop.test");
  const script = scripts[pathname.slice(1)];
  response.writeHead(200, { "content-type": script ? "text/javascript" : "text/html", "access-control-allow-origin": "*" });
  response.end(script ?? `<base href="/"><div id="root"></div>${searchParams.get("html")?.replaceAll("PORT", site.port)}`);
}

function visit(html, settings, isDone = reaches("end")) {
  const query = new URLSearchParams({ html, addr: hoist.addr, token, user, flag: "checkout", ...settings });
  return collectReports(browser, `http://shop.test:${site.port}/?${query}`, isDone);
}

const own = (name) => `<script src="/${name}"></script>`;
const foreign = (host, name, attributes = "") => `<script src="http://${host}:PORT/${name}" ${attributes}></script>`;
/** Returns a script that runs code in the feature of the plain page. */
const inFeature = (code) => `<script>onFeature = () => { ${code} }</script>`;
const addScript = (host) => `document.body.appendChild(document.createElement("script")).src = "http://${host}:PORT/chunk"`;

describe("page errors", { concurrency: 3 }, () => {
  before(async () => {
    [site, hoist, browser] = await Promise.all([listen(serve), startHoist([]), launchBrowser(), install(...packages.pages)]);
    token = await hoist.cli(`token create --kind client --origin http://shop.test:${site.port}`);
    [{ user }, scripts] = await Promise.all([prepareFlag(hoist, token), bundlePages()]);
    scripts.chunk = "(window.reached ??= []).push('chunk')";
    // Simulates a release of React that has renamed the field.
    scripts["react-next"] = scripts.react.replace("this._reactInternals", "this._renamed");
    assert.notEqual(scripts["react-next"], scripts.react);
    scripts["vue-next"] = scripts["vue+no-console"].replace(/__VUE_INSTANCE_SETTERS__(?=")|data-v-app(?=")/g, "renamed");
  });
  after(async () => {
    await Promise.all([browser?.close(), hoist?.stop(), site?.stop()]);
    rmSync(project, { recursive: true, force: true });
  });

  const inEveryForm = (framework, faults) => ["", "+sentry", "+no-console"].map((form) => [framework + form, faults]);
  for (const [framework, faults] of [
    ["plain", ["handler", "promise"]],
    ["plain+no-console", ["handler"]],
    ...inEveryForm("react", ["root", "render", "click", "loader"]),
    ["react-18", ["render", "loader"]],
    ...inEveryForm("vue", ["root", "render", "click", "route"]),
    ["vue+sentry+no-console", ["root", "route"]],
    ["angular", ["render", "click", "route", "request"]],
    ["angular+sentry", ["render", "route", "request"]],
    ["angular+no-console", ["render", "route"]],
  ]) {
    test(`${framework}: a healthy feature reports no error`, async () => assert.deepEqual(await visit(own(framework)), ["exposed"]));
    for (const fault of faults) {
      test(`${framework}: reports an error in a ${fault}`, async () => {
        async function isDone(page, reported) {
          await reports("error")(page, reported);
          // Sentry still gets the error. It does not watch loaders.
          if (framework.includes("+sentry") && fault !== "loader") await reaches("sentry")(page);
        }
        assert.deepEqual(await visit(own(framework), { fault }, isDone), ["error", "exposed"]);
      });
    }
  }

  for (const page of ["react-next", "react-18+no-console", "vue-next"]) {
    test(`${page}: reports that its hook cannot be installed`, async () => assert.deepEqual(await visit(own(page)), ["exposed", "hook"]));
  }

  test("vue: reports an error after the page has replaced console.error", async () => {
    const silence = "<script>console.error = () => {}</script>";
    assert.deepEqual(await visit(own("vue") + silence, { fault: "render" }, reports("error")), ["error", "exposed"]);
  });

  for (const [name, html, expected, place] of [
    ["the application from a CDN", foreign("cdn.test", "plain"), ["own"]],
    ["the same with crossorigin", foreign("cdn.test", "plain", "crossorigin"), []],
    ["the same as a module", foreign("cdn.test", "plain", 'type="module"'), []],
    ["a third party's script", foreign("ads.test", "chunk") + own("plain"), []],
    ["a script that the feature adds", inFeature(addScript("ads.test")) + own("plain"), ["added"]],
    [
      "a late chunk",
      inFeature(`setTimeout(() => ${addScript("cdn.test")}, 50)`) + foreign("cdn.test", "plain", "crossorigin"),
      ["own"],
      "chunk",
    ],
  ]) {
    test(`muted scripts: ${name}`, async () =>
      assert.deepEqual(await visit(html, {}, reaches(place ?? "end")), [...expected, "exposed"].sort()));
  }

  const extension = "at run (chrome-extension://abc/content.js:1:1)";
  for (const [name, code, counts] of [
    ["a logged Error", 'console.error("failed", new Error("no total"))', true],
    ["a logged string", 'console.error("no total")', false],
    ["a request that axios cancels", 'Promise.reject(Object.assign(new Error("canceled"), { name: "CanceledError" }))', false],
    ["an extension", `Promise.reject(Object.assign(new Error("x"), { stack: "${extension}" }))`, false],
    ["the page below an extension", `const e = new Error("x"); e.stack = "${extension}" + e.stack; Promise.reject(e)`, true],
    ["a message in ignoreErrors", 'reportError(new Error("the chat widget failed"))', false],
    ["another error after that", 'reportError(new Error("the chat widget failed")); reportError(new Error("no total"))', true],
  ]) {
    test(`kinds: ${name} ${counts ? "counts" : "does not count"}`, async () => {
      // The URL of an inline script is on the stack, and would contain the ignored string.
      scripts[encodeURIComponent(name)] = `onFeature = () => { ${code} }`;
      const reported = await visit(own(encodeURIComponent(name)) + own("plain"), { ignore: "chat widget" });
      assert.deepEqual(reported, counts ? ["error", "exposed"] : ["exposed"]);
    });
  }
});
