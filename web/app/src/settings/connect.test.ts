import assert from "node:assert/strict";
import { test } from "node:test";
import { summarizeDelivery } from "../flags/delivery-status";
import { isApplicationName, parseServerUrl } from "./snippets";
import { axisTop, columnsOf } from "../flags/usage-data";

test("summarizeDelivery claims only what clients have confirmed", () => {
  const summary = (response: Parameters<typeof summarizeDelivery>[0]) => {
    const { state, headline } = summarizeDelivery(response);
    return `${state}: ${headline}`;
  };
  assert.equal(summary({ confirmed: true, counts: { current: 2, unconfirmed: 1 } }), "confirmed: All servers and 2 clients have the kill.");
  assert.equal(summary({ counts: { current: 2, lagging: 1 } }), "waiting: Delivery is not confirmed yet: it has reached 2 of 3 clients.");
  assert.equal(
    summary({ confirmed: true, counts: { current: 2, silent: 1 } }),
    "waiting: Delivery is not confirmed yet: it has reached 2 of 3 clients.",
  );
  assert.equal(
    summary({ counts: { current: 2 }, partial: ["server b is unreachable"] }),
    "waiting: Delivery is not confirmed yet: it has reached 2 of 2 clients that are known.",
  );
  assert.equal(summary({ confirmed: true }), "confirmed: All servers have the kill.");
  assert.equal(summary({ confirmed: true, counts: { unconfirmed: 4 } }), "confirmed: All servers have the kill.");
  const silent = { confirmed: true, counts: { silent: 1 } };
  assert.match(summary({ ...silent, clients: [{ state: "silent" }] }), /^confirmed/, "a placeholder is no client");
  assert.match(summary({ ...silent, clients: [{ state: "silent", protocol: "sync" }] }), /^waiting/);
  assert.equal(summary({}), "waiting: Delivery is not confirmed.");
});

test("columnsOf fills the steps without evaluations, and includes the current step", () => {
  const intervals: { start: string; variants: Record<string, string> }[] = [
    { start: "2030-01-01T10:15:00Z", variants: { on: "2", "": "1" } },
    { start: "2030-01-01T11:00:00Z", variants: { off: "7" } },
  ];
  const totals = (list: typeof intervals) =>
    columnsOf({ intervals: list, stepSeconds: "900", coverage: { since: "2030-01-01T10:00:00Z" } }, 3_600_000).map((c) => c.total);
  assert.deepEqual(totals(intervals), [0, 3, 0, 0, 7]);
  assert.deepEqual(totals([]), [0, 0, 0, 0, 0]);
});

test("axisTop covers the maximum with an even number", () => {
  assert.deepEqual([0, 1, 3, 10, 11, 850, 1000, 4001].map(axisTop), [2, 2, 4, 20, 20, 1000, 2000, 6000]);
});

test("parseServerUrl accepts one HTTP URL with an optional path", () => {
  assert.equal(parseServerUrl(" https://flags.example.com/hoist/ "), "https://flags.example.com/hoist");
  assert.equal(parseServerUrl('http://[::1]:7700/a"b'), "http://[::1]:7700/a%22b");
  for (const text of ["", "flags.example.com", "ftp://a", "http://a,http://b", "http://user@a", "http://a/?x", "http://a:port"]) {
    assert.equal(parseServerUrl(text), undefined, text);
  }
});

test("isApplicationName rejects names that the server would change", () => {
  assert.deepEqual(["shop-v2.1", "", "(other)", "a [client token]", "a".repeat(129)].map(isApplicationName), [
    true,
    false,
    false,
    false,
    false,
  ]);
});
