// TLS against the real hoist binary. The contract tests in sdk/contract cover what all SDKs have in common.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { Agent } from "node:https";
import { join } from "node:path";
import { test } from "node:test";
import { watch } from "./helpers.js";
import { startHoist } from "./hoist.js";

test("TLS: trusts the agent's CA and rejects unknown CAs", async (t) => {
  const hoist = await startHoist(t);
  await hoist.run("certificate create 127.0.0.1");
  const file = (name: string) => join(hoist.home, "certificates", name);
  const { addr } = await hoist.edge("--tls-cert-file", file("127.0.0.1.pem"), "--tls-key-file", file("127.0.0.1.key"));
  await watch(t, { ...hoist.options, addr, agent: new Agent({ ca: readFileSync(file("ca.pem")) }) }).client.ready();
  for (const [wrong, advice] of [
    [addr, /failed: .*certificate.*the option agent/],
    [addr.replace("https:", "http:"), /failed: .*https:\/\//],
    [hoist.addr.replace("http:", "https:"), /failed: .*write http:\/\//],
  ] as const) {
    assert.match(String((await watch(t, { ...hoist.options, addr: wrong }).next("ERROR")).error), advice);
  }
});
