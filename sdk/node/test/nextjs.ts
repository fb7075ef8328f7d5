// Builds examples/nextjs-app with the packed SDKs and the routes of test/nextjs-cases, and runs it: node dist/test/nextjs.js
import assert from "node:assert/strict";
import { execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { get as httpGet, type IncomingMessage } from "node:http";
import { connect, createServer, type AddressInfo } from "node:net";
import { basename, join, resolve } from "node:path";
import { pipeline } from "node:stream";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { scratch, until, type Scope } from "./helpers.js";
import { repository, startHoist } from "./hoist.js";

const EXAMPLE = "examples/nextjs-app";
const NEXT = "node_modules/next/dist/bin/next";
/** The routes that call getClient. */
const ROUTES = ["/", "/api/checkout", "/account", "/isr", "/isr-handler", "/proxy", "/some-paths-dynamic/1"];
const PLAIN_ROUTES = ["/plain-dynamic", "/pages-router"];
const HEADERS = { cookie: "user=user-7" };

const root = scratch();
const cwd = join(root, EXAMPLE);

/** Runs a program in the copy of the example, and returns its output. */
function run(program: string, args: string[], env = process.env): Promise<string> {
  return new Promise((resolve, reject) => {
    execFile(program, args, { cwd, env, timeout: 600_000 }, (error, stdout, stderr) =>
      error ? reject(new Error(`${error.message}\n${stdout}`)) : resolve(stdout + stderr),
    );
  });
}

async function install(): Promise<void> {
  const filter = (path: string) => !["node_modules", ".next"].includes(basename(path));
  for (const path of [EXAMPLE, "bin/hoistflags.tgz", "bin/browser/hoistflags-browser.tgz"]) {
    cpSync(join(repository, path), join(root, path), { recursive: true, filter });
  }
  cpSync("test/nextjs-cases", cwd, { recursive: true });
  const env = { ...process.env, npm_config_audit: "false", npm_config_fund: "false", npm_config_prefer_offline: "true" };
  await run("npm", ["ci"], env);
  await run("npm", ["run", "install-sdks"], env);
}

/** Starts a link to a server, which drops all connections until it is opened. */
async function startLink(t: Scope, addr: string) {
  let open = false;
  const server = createServer((socket) =>
    open ? pipeline(socket, connect(Number(addr.split(":").at(-1)), "127.0.0.1"), socket, () => {}) : socket.destroy(),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  return { addr: `127.0.0.1:${(server.address() as AddressInfo).port}`, open: () => (open = true) };
}

/** Returns the status of a response, and the checkout in its HTML or text. */
const summarize = (status: number | undefined, body: string) => `${status} ${/(?:^|<h1>)(\w+ checkout)/.exec(body)?.[1]}`;

/** Starts nginx as a cache that follows Cache-Control and, like many CDNs, stores responses without it. Returns a function like `get`. */
async function startCache(t: Scope, origin: string) {
  const folder = scratch();
  const socketPath = join(folder, "socket");
  const temporaryPaths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path tmp;`).join(" ");
  writeFileSync(
    join(folder, "nginx.conf"),
    `daemon off; master_process off; pid nginx.pid; events {}
    http {
      access_log off; ${temporaryPaths} proxy_cache_path cache keys_zone=pages:1m;
      server { listen unix:${socketPath}; location / { proxy_pass ${origin}; proxy_cache pages; proxy_cache_valid 200 1h; } }
    }`,
  );
  const child = spawn("nginx", ["-p", folder, "-c", "nginx.conf", "-e", "stderr"], { stdio: ["ignore", "ignore", "inherit"] });
  const exited = once(child, "exit");
  t.after(() => (child.kill("SIGKILL"), exited));
  await until(() => existsSync(join(folder, "nginx.pid")) || child.exitCode !== null); // nginx writes it after it listens
  return async (path: string) => {
    const [response] = (await once(httpGet({ socketPath, path, headers: HEADERS }), "response")) as [IncomingMessage];
    return summarize(response.statusCode, await text(response));
  };
}

async function startNext(t: Scope, env: NodeJS.ProcessEnv) {
  const child = spawn(process.execPath, [NEXT, "start", "--hostname", "127.0.0.1", "--port", "0"], { cwd, env });
  const exited = once(child, "exit");
  t.after(() => (child.kill("SIGKILL"), exited));
  let log = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk) => (log += chunk));
  await until(() => log.includes("Ready") || child.exitCode !== null);
  const origin = /http:\/\/127\.0\.0\.1:\d+/.exec(log)?.[0] ?? assert.fail(log);
  async function get(path: string): Promise<string> {
    const response = await fetch(origin + path, { headers: HEADERS });
    return summarize(response.status, await response.text());
  }
  return { origin, get, log: () => log, stop: () => (child.kill("SIGTERM"), exited) };
}

test("Next.js: the guide's code is the example's code", () => {
  const guide = readFileSync(join(repository, "docs/guides/sdk-nextjs.md"), "utf8");
  const blocks = [...guide.matchAll(/```[jt]sx?\n(.*?)\n(.*?)```/gs)];
  assert.ok(blocks.length > 0);
  for (const [, heading, code] of blocks) assert.equal(code, readFileSync(join(repository, EXAMPLE, heading!.replace("// ", "")), "utf8"));
});

test("Next.js: the example", async (t) => {
  const [hoist] = await Promise.all([startHoist(t), install()]);
  const env = {
    ...process.env,
    NEXT_TELEMETRY_DISABLED: "1",
    HOIST_APPLICATION: "shop",
    HOIST_ADDR: hoist.addr,
    HOIST_TOKEN: hoist.token("server"),
    HOIST_PUBLIC_ADDR: "/flags",
    HOIST_CLIENT_TOKEN: await hoist.run("token create --kind client --origin http://127.0.0.1:8085"),
  };
  const listClients = () => hoist.run("clients");
  const countShopClients = async () => (await listClients()).match(/^shop /gm)?.length ?? 0;

  const build = await run(process.execPath, [NEXT, "build"], env); // it checks the types too
  await t.test("build: prerenders a flag's value only with a plain client, and warns about it", () => {
    const { routes } = JSON.parse(readFileSync(join(cwd, ".next/prerender-manifest.json"), "utf8")) as { routes: object };
    const prerendered = Object.keys(routes).filter((route) => !route.startsWith("/_"));
    assert.deepEqual(prerendered.sort(), ["/no-bootstrap", "/plain-static", "/proxy-rewrite", "/some-paths/listed", "/static-new"]);
    assert.match(readFileSync(join(cwd, ".next/server/app/no-bootstrap.html"), "utf8"), /<h1>old checkout/);
    assert.match(build, /hoist: a client was created during next build/);
    assert.match(build, /hoist: flag "new-checkout" was evaluated during next build/);
  });

  const flagsFile = join(root, "flags.json");
  await hoist.run(`export --format sdk -f ${flagsFile}`);

  await t.test("build: leaves no client behind", async () => {
    await hoist.run("flag kill banner-text --wait-for clients");
    assert.doesNotMatch(await listClients(), /^(shop|plain) /m);
  });

  const link = await startLink(t, hoist.addr);
  const next = await startNext(t, { ...env, HOIST_ADDR: link.addr, START_TIMEOUT_MS: "100" });
  async function assertServed(routes: string[], checkout: string, get = next.get) {
    for (const route of routes) assert.equal(`${route} ${await get(route)}`, `${route} 200 ${checkout}`, next.log());
  }

  await t.test("outage: serves the defaults, and recovers", async () => {
    await assertServed([...ROUTES, ...PLAIN_ROUTES], "old checkout");
    assert.match(next.log(), /hoist: your defaults are served until flags arrive: subscription to/);
    link.open();
    for (const route of ["/", ...PLAIN_ROUTES]) await until(async () => (await next.get(route)) === "200 new checkout");
    await assertServed(ROUTES, "new checkout");
  });

  await t.test("all bundles of the process share one client", async () => {
    await until(countShopClients);
    assert.equal(await countShopClients(), 1);
  });

  await t.test("a route that would cache a flag fails, and the log names the cause", async () => {
    for (const route of ["/force-static/1", "/use-cache", "/some-paths/1"]) assert.doesNotMatch(await next.get(route), /checkout/);
    await until(() => /hoist: a route with dynamic = "force-static"/.test(next.log()));
    await until(() => /connection\(\).*use cache/.test(next.log()));
    await until(() => next.log().includes("DYNAMIC_SERVER_USAGE"));
  });

  await t.test("a closed client is replaced", async () => {
    await next.get("/close");
    assert.equal(await countShopClients(), 0);
    await until(async () => (await next.get("/")) === "200 new checkout");
  });

  const getCached = spawnSync("nginx", ["-v"]).error ? undefined : await startCache(t, next.origin);
  if (!getCached) console.log("skip the tests of Next.js behind a cache: they need nginx");

  await t.test("cache: serves the feature before the kill", { skip: !getCached }, async () => {
    await assertServed([...ROUTES, ...PLAIN_ROUTES, "/proxy-rewrite"], "new checkout", getCached);
    assert.match(await getCached!("/redirect"), /^(200|307) undefined$/);
  });

  await t.test("a confirmed kill is in the next response of every route", async () => {
    await hoist.run("flag kill new-checkout --wait-for clients --timeout 60s");
    await assertServed([...ROUTES, ...PLAIN_ROUTES], "old checkout");
  });

  await t.test("cache: passes the kill on, except for a static page that a proxy chose", { skip: !getCached }, async () => {
    await assertServed([...ROUTES, ...PLAIN_ROUTES, "/redirect"], "old checkout", getCached);
    await assertServed(["/proxy-rewrite"], "old checkout");
    await assertServed(["/proxy-rewrite"], "new checkout", getCached);
  });

  await t.test("cache: passes an unkill on", { skip: !getCached }, async () => {
    await hoist.run("flag unkill new-checkout --wait-for clients --timeout 60s");
    await assertServed(ROUTES, "new checkout", getCached);
  });

  await t.test("SIGTERM: the client closes before the server exits", async () => {
    assert.deepEqual(await next.stop(), [143, null]);
    assert.equal(await countShopClients(), 0);
  });

  await t.test("FLAGS_FILE: the application runs without a server", async (t) => {
    const offline = await startNext(t, { ...env, HOIST_ADDR: undefined, HOIST_TOKEN: undefined, FLAGS_FILE: flagsFile });
    await assertServed(["/", "/api/checkout"], "new checkout", offline.get);
  });

  await t.test("passes the linters", async () => {
    await run(resolve("node_modules/.bin/eslint"), [
      "-c",
      resolve("eslint.config.mjs"),
      "app",
      "pages",
      "flags.ts",
      "instrumentation.ts",
      "plain.ts",
      "proxy.ts",
    ]);
    await run(resolve("node_modules/.bin/prettier"), [
      "--check",
      ...["flags.ts", "instrumentation.ts", "app"].map((path) => join(repository, EXAMPLE, path)),
    ]);
  });
});
