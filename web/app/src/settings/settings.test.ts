import assert from "node:assert/strict";
import { test } from "node:test";
import { ApiError } from "../server/api";
import { fieldSaver, sameValue } from "../shared/field-save";
import { compactDuration, type Policy, policyForm, policyOf } from "./policy";

/** createPolicyStore is a server that holds one policy. beforeWrite runs between a saver's read and its write. */
function createPolicyStore(opened: Policy) {
  const server = { value: opened, revision: 1, written: [] as string[][], beforeWrite: () => {} };
  const change = (changes: Policy) => Object.assign(server, { value: { ...server.value, ...changes }, revision: server.revision + 1 });
  const save = fieldSaver<Policy, string>({
    opened,
    describe: (field) => field,
    read: () => Promise.resolve({ value: server.value, version: String(server.revision) }),
    write: (merged, edited, revision) => {
      server.beforeWrite();
      if (revision !== String(server.revision)) {
        return Promise.reject(new ApiError("outdated", "CONFLICT"));
      }
      server.written.push(edited);
      return Promise.resolve(change(merged));
    },
  });
  return { server, change, save };
}

test("fieldSaver: writes only edited fields, and keeps concurrent changes of the others", async () => {
  const { server, change, save } = createPolicyStore({ requiredApprovals: 1 });
  await save({ requiredApprovals: 1, approvers: [], protected: false });
  change({ protected: true });
  await save({ requiredApprovals: 2, approvers: [], protected: false });
  assert.deepEqual([server.value, server.written], [{ requiredApprovals: 2, protected: true }, [["requiredApprovals"]]]);
});

test("fieldSaver: reports each concurrent change of an edited field once, even between read and write", async () => {
  const { server, change, save } = createPolicyStore({ requiredApprovals: 1 });
  server.beforeWrite = () => server.revision === 1 && change({ requiredApprovals: 3 });
  await assert.rejects(save({ requiredApprovals: 2 }), /another user changed requiredApprovals/);
  change({ requiredApprovals: 4 });
  await assert.rejects(save({ requiredApprovals: 2 }), /another user changed requiredApprovals/);
  assert.equal(server.value.requiredApprovals, 4);
  await save({ requiredApprovals: 2 });
  assert.equal(server.value.requiredApprovals, 2);
});

test("fieldSaver: gives up if the revision never settles", async () => {
  const { server, change, save } = createPolicyStore({});
  server.beforeWrite = () => change({});
  await assert.rejects(save({ protected: true }), /outdated/);
});

test("policyOf: an untouched form equals the policy", () => {
  const full: Policy = {
    requiredApprovals: 2,
    approvers: ["b ", "constructor", "a"],
    approverScopes: { a: { terms: ["key:a.*"] }, "b ": { terms: ["owner:b"] } },
    guard: "24h0m0s",
    maxStep: 12.345,
    rollouts: "later",
  };
  for (const policy of [full, { maxStep: 100, guard: "off" }]) {
    const saved = policyOf(policyForm(policy), policy);
    assert.deepEqual(
      (Object.keys(saved) as (keyof Policy)[]).filter((field) => !sameValue(saved[field], policy[field])),
      [],
    );
  }
  assert.equal(policyOf({ ...policyForm(full), guard: "" }, full).guard, "off");
});

test("policyOf: names the field of invalid input", () => {
  const form = policyForm({});
  const group = { name: "a", scope: [] };
  for (const [changes, message] of [
    [{ approvals: "" }, /Required approvals/],
    [{ approvals: "1.5" }, /Required approvals/],
    [{ maxStep: "0" }, /Maximum step/],
    [{ groups: [group, group] }, /Approver groups/],
  ] as [object, RegExp][]) {
    assert.throws(() => policyOf({ ...form, ...changes }, {}), message);
  }
});

test("compactDuration: drops only zero units", () => {
  assert.deepEqual(["720h0m0s", "36h0m0s", "1h30m0s", "10m0s", "1m30s", "30s", "24h0m5s"].map(compactDuration), [
    "30d",
    "36h",
    "1h30m",
    "10m",
    "1m30s",
    "30s",
    "24h0m5s",
  ]);
});
