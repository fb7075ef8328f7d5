// Builds the UI into ../dist, and fails on an import cycle.
// The argument "test" runs the unit tests instead, and "watch" rebuilds on every change.
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import * as esbuild from "esbuild";

// With HOIST_UI_DIR, browser tests load this build instead of the one in the binary, which saves rebuilding the binary.
const dist = process.env.HOIST_UI_DIR ?? "../dist";

/**
 * esbuild makes a chunk for each set of entry points that share a file, which splits one screen into as many as 74 small scripts. This
 * plugin lets every dynamic import depend on the first screen and the flag screen, so that the code of each becomes a single chunk.
 */
const mergeChunks = {
  name: "merge-chunks",
  setup(build) {
    build.onResolve({ filter: /^\./ }, ({ kind, path, resolveDir }) =>
      kind === "dynamic-import" ? { namespace: "lazy", path: relative("src", join(resolveDir, path)) } : undefined,
    );
    build.onLoad({ filter: /./, namespace: "lazy" }, ({ path }) => ({
      contents: `import "./main"; import "./flags/flag"; export * from ${JSON.stringify(`./${path}`)};`,
      resolveDir: "src",
    }));
  },
};

const page = {
  entryPoints: { app: "src/main.tsx", style: "src/styles/index.css" },
  outdir: dist,
  bundle: true,
  splitting: true,
  minify: true,
  format: "esm",
  target: "es2022",
  jsx: "automatic",
  jsxImportSource: "preact",
  loader: { ".woff2": "file" },
  assetNames: "[name]",
  legalComments: "none",
  logLevel: "warning",
};

/** licenses returns the names and licences of the bundled libraries and the typeface. */
function licenses() {
  const { packages } = JSON.parse(readFileSync("package-lock.json", "utf8"));
  const names = Object.keys(packages)
    .filter((path) => path && !packages[path].dev)
    .map((path) => path.replace("node_modules/", ""));
  return names
    .map((name) => {
      const { version, license } = JSON.parse(readFileSync(`node_modules/${name}/package.json`, "utf8"));
      const file = readdirSync(`node_modules/${name}`).find((f) => /^licen[cs]e/i.test(f));
      return `${name} ${version} (${license})\n\n${file ? readFileSync(`node_modules/${name}/${file}`, "utf8").trim() : ""}\n`;
    })
    .join("\n----\n\n");
}

/** findCycle returns the files of an import cycle in src, or undefined. Dynamic imports count; imports of types do not. */
function findCycle(inputs) {
  const acyclic = new Set();
  const visit = (file, path) => {
    if (path.includes(file)) {
      return [...path.slice(path.indexOf(file)), file];
    }
    if (file.startsWith("src/") && !acyclic.has(file)) {
      for (const imported of inputs[file]?.imports ?? []) {
        const cycle = visit(imported.path, [...path, file]);
        if (cycle) {
          return cycle;
        }
      }
      acyclic.add(file);
    }
  };
  return visit(page.entryPoints.app, []);
}

if (process.argv[2] === "test") {
  // The test runner ignores files in node_modules, even those that it is given.
  const outdir = mkdtempSync(join(tmpdir(), "hoist-web-test-"));
  try {
    const entryPoints = readdirSync("src", { recursive: true })
      .filter((f) => f.endsWith(".test.ts"))
      .map((f) => join("src", f));
    await esbuild.build({
      entryPoints,
      entryNames: "[name]",
      outdir,
      bundle: true,
      format: "esm",
      platform: "node",
      outExtension: { ".js": ".mjs" },
      jsx: "automatic",
      jsxImportSource: "preact",
    });
    process.exitCode =
      spawnSync(process.execPath, ["--test", ...readdirSync(outdir).map((f) => join(outdir, f))], { stdio: "inherit" }).status ?? 1;
  } finally {
    rmSync(outdir, { recursive: true });
  }
} else {
  mkdirSync(dist, { recursive: true });
  for (const chunk of readdirSync(dist).filter((file) => /-[A-Z0-9]{8}\.js$/.test(file))) {
    rmSync(join(dist, chunk)); // the name contains a hash, so the build would not overwrite it
  }
  for (const file of ["index.html", "icon.svg"]) {
    cpSync(`src/${file}`, join(dist, file));
  }
  writeFileSync(join(dist, "licenses.txt"), licenses());
  if (process.argv[2] === "watch") {
    await (await esbuild.context(page)).watch();
  } else {
    const { metafile } = await esbuild.build({ ...page, metafile: true, write: false });
    await esbuild.build({ ...page, plugins: [mergeChunks] });
    const cycle = findCycle(metafile.inputs);
    if (cycle) {
      console.error(`import cycle: ${cycle.join(" → ")}\nMove what these files share to a file that imports none of them.`);
      process.exitCode = 1;
    }
  }
}
