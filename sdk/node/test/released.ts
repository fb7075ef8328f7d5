// The application that conformance/released/sdk_test.go runs against the previous release: released.js ADDR TOKEN GATE USER...
import { setTimeout } from "node:timers/promises";
import { Client } from "../src/index.js";

const [addr = "", token = "", gate = "", ...users] = process.argv.slice(2);
const flags = await Client.open({ addr, token, startTimeoutMs: 60_000 });

function printValues(): void {
  const valuesOf = (targetingKey: string): string[] => ["button", "audience"].map((key) => flags.string(key, "", { targetingKey }));
  console.log(JSON.stringify(Object.fromEntries(users.map((user) => [user, valuesOf(user)]))));
}

printValues();
for (const targetingKey of users) flags.track("purchase", { targetingKey }, 1);
await flags.flush();
while (flags.boolean(gate, true)) await setTimeout(10);
printValues();
await flags.close();
