// Installs the packed file outside the checkout, and runs the example with it: node dist/test/packed.js FILE
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { test } from "node:test";
import { scratch, until } from "./helpers.js";
import { repository, serve, startHoist } from "./hoist.js";

test("package: works outside the checkout", async (t) => {
  const cwd = scratch();
  const hoist = await startHoist(t);
  const env = { ...process.env, HOIST_ADDR: hoist.addr, HOIST_TOKEN: hoist.token("server"), HOIST_CACHE: join(cwd, "flags"), PORT: "0" };
  const run = (program: string, ...args: string[]) =>
    execFileSync(program, args, { cwd, env, stdio: "pipe", encoding: "utf8", timeout: 180_000 });
  const install = (...names: string[]) => run("npm", "install", "--prefix", cwd, "--no-audit", "--no-fund", "--prefer-offline", ...names);

  // Without OpenFeature. The process has to end by itself once the client is closed.
  install(resolve(process.argv[2]!));
  const script = `
    import { Client } from "hoistflags";
    import { Environment } from "hoistflags/evaluator";
    import { Flags } from "hoistflags/hoisttest";
    const flags = await Client.open({ addr: process.env.HOIST_ADDR, token: process.env.HOIST_TOKEN });
    console.log([flags.number("cart.max-items", 0), new Flags({ a: 1 }).number("a", 0), new Environment().evaluate("a").reason].join());
    await flags.close();`;
  assert.equal(run(process.execPath, "--input-type=module", "-e", script), "99,1,ERROR\n");

  // As in Jest and in Node before 20.19, require cannot load ES modules. Both kinds of import must yield the same classes.
  const mixed = `
    const { Client } = require("hoistflags");
    const { Environment } = require("hoistflags/evaluator");
    Promise.all([import("hoistflags/hoisttest"), import("hoistflags/evaluator")]).then(([{ Flags }, evaluator]) =>
      console.log([new Flags() instanceof Client, evaluator.Environment === Environment, Object.keys(evaluator)].join()));`;
  const withoutRequireEsm = ["--no-experimental-require-module"].filter((option) => process.allowedNodeEnvironmentFlags.has(option));
  assert.equal(run(process.execPath, ...withoutRequireEsm, "-e", mixed), "true,true,Environment\n");

  install("@openfeature/server-sdk@1.23.0", "@openfeature/core@1.12.0", "@types/node@20.19.43");

  // The guide's examples run as printed, apart from the timeout of the start.
  const guide = readFileSync(join(repository, "docs/guides/sdk-node.md"), "utf8");
  const runExample = (heading: string, ending: string, edit = (code: string) => code.replace("3000", "120_000")) => {
    const code = new RegExp(`## ${heading}\n.*?\`\`\`js\n(.*?)\`\`\``, "s").exec(guide)![1]!;
    assert.doesNotMatch(code, /:\/\//);
    return run(process.execPath, "--input-type=module", "-e", edit(code) + ending);
  };
  await hoist.run("segment add beta-testers user-1");
  await hoist.run(`export --format sdk -f ${join(cwd, "flags.json")}`);
  const withoutFlags = (code: string) => code.replace("process.env.HOIST_TOKEN", "'rejected'");
  assert.equal(runExample("Evaluating a flag", "await flags.close();", withoutFlags), "10 results per page\n");
  assert.equal(runExample("Evaluating a flag", "await flags.close();"), "the new checkout\n20 results per page\n");
  assert.equal(runExample("OpenFeature", "console.log(String(on)); await OpenFeature.close();"), "true\n");
  assert.equal(runExample("Testing", "console.log(String(flags.boolean('new-checkout', true)));"), "false\n");
  for (const [heading, ending, output] of [
    ["Evaluating a flag", "", "the new checkout\n20 results per page\n"],
    ["OpenFeature", "console.log(String(on));", "true\n"],
  ] as const) {
    const runWith = (variables: object) => runExample(heading, ending, (code) => `process.env = ${JSON.stringify(variables)};${code}`);
    assert.equal(runWith({ FLAGS_FILE: "flags.json" }), output);
    assert.throws(() => runWith({}), /addr is required.*set offlineFile/);
    assert.throws(() => runWith({ FLAGS_FILE: "flags.json", HOIST_ADDR: hoist.addr }), /cannot be combined/);
  }

  const example = join(cwd, "server.mjs");
  copyFileSync(join(repository, "examples/node-service/server.mjs"), example);
  const commonjs = join(cwd, "provider.cts");
  writeFileSync(commonjs, 'import { HoistProvider } from "hoistflags/openfeature"; new HoistProvider({ addr: process.env.HOIST_ADDR });');
  const options = "--noEmit --checkJs --strict --skipLibCheck --module node16 --types node";
  run(resolve("node_modules/.bin/tsc"), ...options.split(" "), example, commonjs);
  const service = await serve(t, [example], env, process.execPath);
  const page = async () => (await fetch(`http://${service.addr}`)).text();
  assert.match(await page(), /new checkout is true/);
  await hoist.run("flag kill new-checkout");
  await until(async () => (await page()).includes("new checkout is false"));
  assert.deepEqual(await service.stop("SIGTERM"), [0, null]);
});
