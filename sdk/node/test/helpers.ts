import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Clause, FlagDefinition } from "../src/evaluator/index.js";
import { Client, type ClientEvent, type EventKind, type Options } from "../src/index.js";

/** The part of a test context that the helpers use. */
export interface Scope {
  after(cleanUp: () => unknown): void;
}

/** All event kinds. */
export const KINDS = ["READY", "STALE", "CHANGED", "ERROR", "WARNING"] as const;

/** A logger for tests that do not look at the log. */
export const quiet = { warn: () => {} };

/** A folder that lasts as long as the process, so that clients and servers can write to it while they stop. */
export function scratch(): string {
  return mkdtempSync(join(root, "t"));
}
const root = mkdtempSync(join(tmpdir(), "hoist-node-"));
process.on("exit", () => rmSync(root, { recursive: true, force: true }));

/** Polls until a condition is true. The condition must stay true, because a poll can miss a transient state. */
export async function until(holds: () => unknown): Promise<void> {
  for (const end = Date.now() + 60_000; !(await holds()); await sleep(10)) assert.ok(Date.now() < end, `never true: ${String(holds)}`);
}

/** A boolean flag that is on where the clauses are true. */
export function flag(key: string, ...clauses: Clause[]): FlagDefinition {
  const variants = [
    { key: "on", value: true },
    { key: "off", value: false },
  ];
  const rules = [{ id: "r", if: clauses, then: { variant: "on" } }];
  return { key, type: "boolean", enabled: true, variants, off: "off", rules, default: { variant: "off" } };
}

/** Starts a client and records its events and log lines. */
export function watch(t: Scope, options: Options) {
  const log: string[] = [];
  const events: ClientEvent[] = [];
  const client = new Client({ startTimeoutMs: 60_000, logger: { warn: (line) => void log.push(line) }, ...options });
  t.after(() => client.close());
  for (const kind of KINDS) client.on(kind, (event) => events.push(event));
  let seen = 0;
  /** Waits for an event that is later than the last one that was waited for. */
  async function next(kind: EventKind): Promise<ClientEvent> {
    const find = () => events.findIndex((event, i) => i >= seen && event.kind === kind);
    await until(() => find() >= 0);
    seen = find() + 1;
    return events[seen - 1]!;
  }
  return { client, log, next, kinds: () => events.map((event) => event.kind) };
}
