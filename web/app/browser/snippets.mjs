// Copies the commands and code of the Connect screen, and runs them against the SDKs of this checkout. `make checkweb` builds the SDKs.
import assert from "node:assert/strict";
import { exec, spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import * as esbuild from "esbuild";

const root = fileURLToPath(new URL("../../..", import.meta.url)).replace(/\/$/, "");
const pythonTools = join(root, "bin/sdk-python3/bin");

/** The Makefile builds the Java SDK only where Maven is installed. */
export const hasJava = !spawnSync("which", ["mvn"]).status;

/** copyByButton presses a Copy button and returns the clipboard's text. The context needs the clipboard permissions. */
async function copyByButton(page, label) {
  const button = page.getByRole("button", { name: `Copy ${label}` });
  await button.press("Enter");
  await button.locator("..").getByText("Copied").waitFor();
  return page.evaluate("navigator.clipboard.readText()");
}

/** copySnippet returns everything that the screen offers for the selected SDK. */
export async function copySnippet(page) {
  const snippet = { code: await copyByButton(page, "the code") };
  for (const name of ["install", "run"]) {
    if (await page.getByRole("button", { name: `Copy the ${name} command` }).count()) {
      snippet[name] = await copyByButton(page, `the ${name} command`);
    }
  }
  snippet.file = /Save this as (\S+\w)/.exec(await page.locator("main").innerText())?.[1];
  return snippet;
}

async function runShell(command, cwd, env = {}) {
  const { stdout } = await promisify(exec)(command.replaceAll("path/to/hoist", root), {
    cwd,
    env: { ...process.env, ...env },
    timeout: 300_000,
  });
  return stdout.trim();
}

/** withoutMake returns the install commands without the first line, whose make target is a prerequisite of the test. */
function withoutMake({ install }) {
  const [make, ...commands] = install.split("\n");
  assert.match(readFileSync(join(root, "Makefile"), "utf8"), new RegExp(`^checkweb:.* ${make.split(" ").at(-1)}\\b`, "m"));
  return commands.join(" && ");
}

function npmInstall(snippet, dir) {
  writeFileSync(join(dir, "package.json"), "{}");
  return runShell(withoutMake(snippet), dir, { npm_config_prefer_offline: "true", npm_config_audit: "false", npm_config_fund: "false" });
}

/** runInPage bundles the code, loads it from another origin than hoist's, and returns the first line that it logs. */
async function runInPage(browser, entry) {
  const { outputFiles } = await esbuild.build({ entryPoints: [entry], bundle: true, format: "esm", write: false });
  const site = createServer((request, response) => {
    const script = request.url === "/flags.js";
    response
      .writeHead(200, { "Content-Type": script ? "text/javascript" : "text/html" })
      .end(script ? outputFiles[0].text : '<script type="module" src="/flags.js"></script>');
  });
  await new Promise((listening) => site.listen(0, "127.0.0.1", listening));
  const page = await browser.newPage();
  try {
    const logged = new Promise((resolve, reject) =>
      page.on("console", (line) => line.type() === "log" && resolve(line.text())).on("pageerror", reject),
    );
    return (await Promise.all([logged, page.goto(`http://localhost:${site.address().port}/`)]))[0];
  } finally {
    await page.close();
    site.close();
  }
}

// Python gets the SDK from the checkout instead of its install command, which would rebuild it.
const runners = {
  Go: (snippet, dir) => runShell(`go mod init example.com/app && ${withoutMake(snippet)} && ${snippet.run}`, dir),
  Node: async (snippet, dir) => (await npmInstall(snippet, dir), runShell(snippet.run, dir)),
  Python: (snippet, dir) => {
    const project = join(root, /^pip install path\/to\/hoist(\S+)$/.exec(snippet.install)[1]);
    assert.ok(existsSync(pythonTools), "the Python environment is missing; run make bin/sdk-python3");
    return runShell(snippet.run, dir, {
      PATH: pythonTools + delimiter + process.env.PATH,
      PYTHONPATH: join(project, "src"),
      PYTHONDONTWRITEBYTECODE: "1",
    });
  },
  Java: (snippet, dir) => runShell(snippet.run, dir, { JAVA_TOOL_OPTIONS: "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC" }),
  Browser: async (snippet, dir, browser) => (await npmInstall(snippet, dir), runInPage(browser, join(dir, snippet.file))),
  curl: (snippet, dir) => runShell(snippet.code, dir),
};

/** runSnippet runs a copied snippet in an empty directory, and returns its output. */
export async function runSnippet(sdk, snippet, browser) {
  const dir = mkdtempSync(join(tmpdir(), "hoist-snippet-"));
  try {
    if (snippet.file) {
      writeFileSync(join(dir, snippet.file), snippet.code);
    }
    return await runners[sdk](snippet, dir, browser);
  } finally {
    rmSync(dir, { recursive: true });
  }
}
