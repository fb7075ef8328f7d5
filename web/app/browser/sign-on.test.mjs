// Single sign-on (SSO) with a real browser and a real OpenID Connect issuer.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { after, before, test } from "node:test";
import { binary, browser, eventually, listen, makeTempDir, newContext, startServer } from "./harness.mjs";
import { startIssuer } from "./oidc-issuers.mjs";

let issuer, server, url;

// The issuer and hoist must both know hoist's URL before they start, so the URL is that of a relay.
const relay = createServer((client) => pipeline(client, connect(new URL(server.url).port, "127.0.0.1"), client, () => {}));

before(async () => {
  url = `http://127.0.0.1:${await listen(relay)}`;
  issuer = await startIssuer(`${url}/ui/callback`);
  const folder = makeTempDir();
  writeFileSync(join(folder, "secret"), "a secret\n");
  writeFileSync(
    join(folder, "oidc.yaml"),
    `issuer: ${issuer.url}
client_id: hoist
client_secret_file: ${join(folder, "secret")}
url: ${url}
name: Example Inc.
roles:
  - {group: staff, role: viewer}
  - {group: operators, role: operator, environments: [production]}
`,
  );
  server = await startServer(["--bootstrap-expect", "1", "--data-dir", join(folder, "data"), "--oidc-file", join(folder, "oidc.yaml")]);
  await eventually("a ready server", async () => (await fetch(`${url}/readyz`)).ok);
});

after(async () => {
  relay.close();
  await server?.stop();
  issuer?.stop();
});

/** signIn starts at the UI and completes the issuer's login forms. */
async function signIn(t, who, address = "") {
  const page = await open(t, `${url}/ui/${address}`);
  await page.getByRole("link", { name: "Sign in with Example Inc." }).click();
  return logInAtIssuer(page, who);
}

/** open opens a URL in a fresh browser context. */
async function open(t, address) {
  const context = await newContext(browser);
  t.after(() => context.close());
  const page = await context.newPage();
  await page.goto(address);
  return page;
}

/** logInAtIssuer fills in the issuer's own forms. */
async function logInAtIssuer(page, who) {
  await issuer.logIn(page, who);
  return page;
}

test("SSO: groups map to roles per environment", async (t) => {
  const page = await signIn(t, "ann", "?at=rollouts&env=staging");
  await page.locator("nav.nav").waitFor();
  assert.equal(new URL(page.url()).search, "?at=rollouts&env=staging");
  await page.reload();
  await page.locator("nav.nav").waitFor();
  const self = await page.evaluate(
    `fetch("../hoist.v1.TokenService/Self", { method: "POST", headers: { "Content-Type": "application/json" }, body: "{}" })
      .then((r) => r.json())`,
  );
  assert.equal(self.actor.id, "ann@example.com");
  const may = Object.fromEntries(self.environments.map((e) => [e.environment, e.verbs.includes("flag.kill")]));
  assert.deepEqual(may, { dev: false, staging: false, production: true });
});

test("SSO: a user without a mapped group sees an error", async (t) => {
  const page = await signIn(t, "zed");
  await page.getByText("no group of theirs has a role here").waitFor();
});

/** startCli runs a CLI command with the given home directory. */
function startCli(home, ...args) {
  const child = spawn(binary, [...args, "--addr", url], { env: { PATH: process.env.PATH, HOME: home }, stdio: ["pipe", "pipe", "pipe"] });
  const run = { child, output: "" };
  child.stdout.on("data", (text) => (run.output += text));
  child.stderr.on("data", (text) => (run.output += text));
  run.code = new Promise((resolve) => child.on("close", resolve));
  run.waitForOutput = async (pattern) => {
    while (!pattern.test(run.output)) {
      await Promise.race([once(child.stderr, "data"), run.code.then(() => assert.match(run.output, pattern))]);
    }
    return pattern.exec(run.output);
  };
  return run;
}

const toOpen = /^ {2}(http\S+)$/m;

/** confirmLoginCode opens the link that hoist login printed, checks that the codes match, and confirms. */
async function confirmLoginCode(t, login, address) {
  const page = await open(t, address ?? (await login.waitForOutput(toOpen))[1]);
  await page.getByText((await login.waitForOutput(/the code (\w{4}-\w{4})/))[1]).waitFor();
  await page.getByRole("button", { name: "My terminal shows this code" }).click();
  return page;
}

test("hoist login: asks for consent even if the browser is signed in at the issuer", async (t) => {
  const page = await signIn(t, "ann");
  await page.locator("nav.nav").waitFor();
  const login = startCli(makeTempDir(), "login", "--no-browser");
  t.after(() => login.child.kill());
  await page.goto((await login.waitForOutput(toOpen))[1]);
  await page.getByRole("link", { name: "Cancel" }).click();
  await page.locator("nav.nav").waitFor();
  assert.equal(login.child.exitCode, null, login.output);
});

test("hoist login: signs in, acts as the user, and signs out", async (t) => {
  const home = makeTempDir();
  const login = startCli(home, "login", "--no-browser");
  const page = await logInAtIssuer(await confirmLoginCode(t, login), "ann");
  await page.getByText("You are signed in").waitFor();
  assert.equal(await login.code, 0, login.output);
  assert.match(login.output, /signed in to \S+ as ann@example\.com/);
  const folder = join(home, ".config/hoist/tokens");
  const [file] = readdirSync(folder);
  assert.equal(statSync(join(folder, file)).mode & 0o777, 0o600);

  const freeze = startCli(home, "env", "freeze", "production", "--reason", "tried");
  assert.equal(await freeze.code, 0, freeze.output);
  const refused = startCli(home, "env", "freeze", "dev", "--reason", "tried");
  assert.equal(await refused.code, 4, refused.output);
  const onThePage = await signIn(t, "ann");
  await onThePage.locator("nav.nav").waitFor();
  const secret = readFileSync(join(folder, file), "utf8").trim();
  const list = await fetch(`${url}/hoist.v1.SessionService/List`, {
    method: "POST",
    headers: { "Content-Type": "application/json", Authorization: `Bearer ${secret}` },
    body: "{}",
  });
  const names = (await list.json()).sessions.map((s) => s.name);
  assert.ok(
    names.some((n) => n.startsWith("hoist/")) && names.some((n) => n.startsWith("Mozilla/")),
    `${names}: both are keys to one token, so approvals count once`,
  );

  const code = new URL(page.url()).searchParams.get("code");
  const used = await fetch(`${url}/hoist.v1.SessionService/Open`, {
    method: "POST",
    headers: { "Content-Type": "application/json", Authorization: `Bearer ${code}` },
    body: "{}",
  });
  assert.equal(used.status, 401, "the code in the address works once");

  assert.equal(await startCli(home, "logout").code, 0);
  assert.deepEqual(readdirSync(folder), []);
  const over = startCli(home, "flag", "list", "--token", secret);
  assert.equal(await over.code, 4, over.output);
});

test("hoist login: accepts a pasted callback URL from a browser on another machine", async (t) => {
  const login = startCli(makeTempDir(), "login", "--no-browser");
  const elsewhere = new URL((await login.waitForOutput(toOpen))[1]);
  const unreachable = createServer((socket) => socket.resetAndDestroy()); // as the terminal is for a browser on another machine
  t.after(() => unreachable.close());
  elsewhere.searchParams.set("terminal", await listen(unreachable));
  const page = await confirmLoginCode(t, login, elsewhere.href);
  const failed = page.waitForEvent("requestfailed", (r) => r.url().includes("code="));
  await logInAtIssuer(page, "vic");
  const ended = (await failed).url();
  const code = new URL(ended).searchParams.get("code");
  for (const verifier of [undefined, "made-up"]) {
    const taken = await fetch(`${url}/ui/session`, {
      method: "POST",
      headers: { Authorization: `Bearer ${code}` },
      body: JSON.stringify({ noCookies: true, verifier }),
    });
    assert.equal(taken.status, 403, "the code is of use only to the terminal that asked for it");
  }
  login.child.stdin.write("what?\n" + ended + "\n");
  assert.equal(await login.code, 0, login.output);
  assert.match(login.output, /invalid URL: expected one that begins with[^]*signed in to \S+ as vic@example\.com/);
});

test("hoist login: reports why a sign-in was rejected", async (t) => {
  const login = startCli(makeTempDir(), "login", "--no-browser");
  const page = await logInAtIssuer(await confirmLoginCode(t, login), "zed");
  await page.getByText("You are not signed in").waitFor();
  assert.equal(await login.code, 4);
  assert.match(login.output, /no group of theirs has a role here/);
});
