// Real OpenID Connect issuers with the same users and client: oidc-provider, or Keycloak if KEYCLOAK is set to its directory.
import { spawn } from "node:child_process";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { Provider } from "oidc-provider";
import { listen } from "./harness.mjs";

const groups = { ann: ["operators", "staff"], vic: ["staff"], zed: ["guests"] };
const password = "only for tests";

async function startOidcProvider(callback) {
  const server = createServer();
  const url = `http://127.0.0.1:${await listen(server)}`;
  const provider = new Provider(url, {
    clients: [{ client_id: "hoist", client_secret: "a secret", redirect_uris: [callback] }],
    findAccount: (_, id) => groups[id] && { accountId: id, claims: () => ({ sub: id, email: `${id}@example.com`, groups: groups[id] }) },
    claims: { openid: ["sub", "groups"], email: ["email"], profile: [] },
    conformIdTokenClaims: false,
    cookies: { keys: ["only for tests"] },
  });
  server.on("request", provider.callback());
  const logIn = async (page, who) => {
    await submitLoginForm(page, "login", who);
    await page.getByRole("button", { name: "Continue" }).click();
  };
  return { url, logIn, stop: () => server.close().closeAllConnections() };
}

/** startKeycloak starts Keycloak, configured as described in docs/operations/sign-in.md. */
async function startKeycloak(callback) {
  const home = process.env.KEYCLOAK ?? "";
  const mapper = {
    name: "groups",
    protocol: "openid-connect",
    protocolMapper: "oidc-group-membership-mapper",
    config: { "claim.name": "groups", "full.path": "false", "id.token.claim": "true" },
  };
  const realm = join(home, "data/import/hoist-test.json");
  mkdirSync(join(home, "data/import"), { recursive: true });
  writeFileSync(
    realm,
    JSON.stringify({
      realm: "hoist",
      enabled: true,
      groups: [{ name: "operators" }, { name: "staff" }, { name: "guests" }],
      clients: [{ clientId: "hoist", secret: "a secret", redirectUris: [callback], protocolMappers: [mapper] }],
      users: Object.entries(groups).map(([name, groups]) => ({
        username: name,
        enabled: true,
        email: `${name}@example.com`,
        emailVerified: true,
        firstName: name,
        lastName: name,
        credentials: [{ type: "password", value: password }],
        groups,
      })),
    }),
  );
  const server = spawn(
    join(home, "bin/kc.sh"),
    [
      "start-dev",
      "--db=dev-mem",
      "--import-realm",
      "--http-host=127.0.0.1",
      "--http-port=0",
      "--spi-storage--sssd--enabled=false",
      "--log-level=error,io.quarkus:info",
    ],
    {
      stdio: ["ignore", "pipe", "inherit"],
      env: { ...process.env, JAVA_OPTS_APPEND: "-XX:TieredStopAtLevel=1" }, // faster startup
    },
  );
  const url = await new Promise((resolve, reject) => {
    createInterface({ input: server.stdout }).on("line", (line) => {
      const address = /Listening on: (http:\/\/127\.0\.0\.1:\d+)/.exec(line)?.[1];
      if (address) {
        resolve(`${address}/realms/hoist`);
      }
    });
    server.on("exit", () => reject(new Error("Keycloak did not start")));
  });
  rmSync(realm);
  return { url, logIn: (page, who) => submitLoginForm(page, "username", who), stop: () => server.kill() };
}

async function submitLoginForm(page, field, who) {
  await page.locator(`input[name=${field}]`).fill(who);
  await page.locator("input[name=password]").fill(password);
  await page.keyboard.press("Enter");
}

/** startIssuer returns the issuer's URL, a function that completes its login forms, and a function that stops it. */
export const startIssuer = process.env.KEYCLOAK ? startKeycloak : startOidcProvider;
