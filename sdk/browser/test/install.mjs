// Installs the packed SDK outside the checkout, and bundles the test pages with it.
import { execFile } from "node:child_process";
import { copyFileSync, mkdtempSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { build } from "esbuild";

export const repository = fileURLToPath(new URL("../../../", import.meta.url));
export const project = mkdtempSync(join(tmpdir(), "hoist-browser-"));
export const run = async (program, args, options) => (await promisify(execFile)(program, args, { cwd: project, ...options })).stdout.trim();

export const read = (path) => readFileSync(join(repository, path), "utf8");

/** Returns a bundle of a file in the project. */
export async function bundle(file, options) {
  const common = { absWorkingDir: project, bundle: true, format: "esm", jsx: "automatic", write: false };
  return (await build({ ...common, entryPoints: [file], ...options })).outputFiles[0].text;
}

/** Fills the project with the SDK, the example, the manual's snippets, the test pages, and what further arguments of `npm install` name. */
export async function install(...further) {
  const { devDependencies } = JSON.parse(read("sdk/browser/package.json"));
  const packed = join(repository, "bin/browser/hoistflags-browser.tgz");
  const names = ["@openfeature/core", "@openfeature/web-sdk", "@openfeature/react-sdk", "react", "react-dom"];
  const packages = [packed, ...names.map((name) => `${name}@${devDependencies[name]}`), ...further];
  await run("npm", ["install", "--prefix", project, "--no-audit", "--no-fund", "--prefer-offline", ...packages]);

  const snippets = [...read("docs/guides/sdk-browser.md").matchAll(/```jsx?\n(.*?)```/gs)].map((match) => match[1]);
  const first = snippets[0].replace("'https://flags.example.com'", "options.addr").replace("'hst_cli_...'", "options.token");
  writeFileSync(join(project, "first.js"), first);
  const root = snippets.find((snippet) => snippet.includes("hoistflags-browser/react"));
  writeFileSync(join(project, "root.jsx"), root);
  copyFileSync(join(repository, "examples/react-page/page.jsx"), join(project, "example.jsx"));
  const pages = join(repository, "sdk/browser/test/pages");
  for (const file of readdirSync(pages)) copyFileSync(join(pages, file), join(project, file));
}
