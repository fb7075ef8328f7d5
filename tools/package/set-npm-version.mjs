// Replaces the placeholder version in a copy of a built npm package, and removes what only a checkout needs from its package.json.
// Run it in that copy: node set-npm-version.mjs VERSION
import { readFileSync, readdirSync, writeFileSync } from "node:fs";

const manifest = JSON.parse(readFileSync("package.json", "utf8"));
const [placeholder, version] = [manifest.version, process.argv[2]];
for (const field of ["scripts", "prettier", "devDependencies"]) delete manifest[field];
writeFileSync("package.json", JSON.stringify({ ...manifest, version }, null, 2) + "\n");

for (const name of readdirSync("dist", { recursive: true, encoding: "utf8" }).filter((name) => /\.(js|ts)$/.test(name))) {
  writeFileSync(`dist/${name}`, readFileSync(`dist/${name}`, "utf8").replaceAll(`"${placeholder}"`, `"${version}"`));
}
