// Editing a change request as a draft of its flag or segment.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { assertAccessible } from "./accessibility.mjs";
import { launch, serve, visit } from "./hoist.mjs";
import { typeInto } from "./typing.mjs";

const variants = [{ key: "on", value: true }, { key: "off", value: false }];
const flag = (key, more) => ({ key, type: "boolean", enabled: true, variants, off: "off", default: { variant: "off" }, ...more });
const pilot = (...values) => ({ rules: [{ id: "pilot", if: [{ attribute: "plan", operator: "in", values }], then: { variant: "on" } }] });
let hoist, browser, ann, bob;

const tokenOf = async (owner, role) => (await hoist.call("TokenService/Create", { kind: "adm", role, owner })).secret;
const button = (scope, name) => scope.getByRole("button", { name, exact: true });
const propose = async (procedure, request) => (await hoist.call(procedure, { ...request, write: { changeTitle: "Pilot" } }, ann)).receipt.changeId;
const open = async (t, id, token = ann) => (await visit(t, browser, hoist.url, token, `?env=dev&review=${id}`)).page;

async function apply(id) {
  await hoist.call("ChangeService/Move", { id, move: "approve" }, bob);
  await hoist.call("ChangeService/Move", { id, move: "apply" }, bob);
}

async function update(page, id) {
  await button(page, "Propose").click();
  await page.getByText("Change request updated").waitFor();
  assert.equal(new URL(page.url()).searchParams.get("review"), id);
}

before(async () => {
  hoist = await serve({ flags: ["returned", "conflict", "rejected", "first", "second"].map((key) => flag(key)), segments: [{ key: "vip", include: ["a"] }] });
  [ann, bob] = [await tokenOf("ann", "editor"), await tokenOf("bob", "approver")];
  await hoist.call("EnvironmentService/SetPolicy", { environment: "dev", policy: { protected: true, requiredApprovals: 1 }, fields: ["protected", "requiredApprovals"] });
  browser = await launch();
});

after(async () => {
  await browser?.close();
  hoist?.stop();
});

test("edit: merges a returned request with a later write, and keeps the discussion", async (t) => {
  const id = await propose("FlagService/Put", { flag: flag("returned", pilot("pro")) });
  await hoist.call("ChangeService/Move", { id, move: "request-changes", comment: "Add team" }, bob);
  await apply(await propose("FlagService/Put", { flag: flag("returned", { description: "Later" }) }));
  const page = await open(t, id);
  await page.getByText("The flag returned was changed after this request was made.").waitFor();
  await assertAccessible(page);
  await button(page, "Edit").click();
  await button(page, "Edit rule 1").click();
  await typeInto(page.getByLabel("Add to Values of plan"), "team");
  await assertAccessible(page);
  await update(page, id);
  await page.getByText("bob requested changes: “Add team”").waitFor();
  await apply(id);
  assert.deepEqual([await hoist.served("returned", { plan: "pro" }), await hoist.served("returned", { plan: "team" })], ["on", "on"]);
  assert.equal((await hoist.call("FlagService/Get", { key: "returned" })).state.flag.description, "Later");
});

test("edit: lets the author resolve a conflict, and excludes every editor from approving", async (t) => {
  const id = await propose("FlagService/Put", { flag: flag("conflict", { description: "Mine" }) });
  const cid = await tokenOf("cid", "approver");
  await hoist.call("FlagService/Put", { flag: flag("conflict", { description: "Mine too" }), write: { changeId: id } }, cid);
  await apply(await propose("FlagService/Put", { flag: flag("conflict", { description: "Theirs" }) }));
  const page = await open(t, id);
  await button(page, "Edit").click();
  await page.getByLabel(/^Yours/).check();
  await button(page, "Merge").click();
  await update(page, id);
  await (await open(t, id, cid)).getByText("You cannot approve a request that you opened or edited.").waitFor();
  await assert.rejects(hoist.call("ChangeService/Move", { id, move: "approve" }, cid), /cannot approve/);
  await apply(id);
  assert.equal((await hoist.call("FlagService/Get", { key: "conflict" })).state.flag.description, "Mine too");
});

test("edit: merges the keys of a segment", async (t) => {
  const id = await propose("SegmentService/Put", { segment: { key: "vip", include: ["a", "b"] } });
  await apply(await propose("SegmentService/EditMembers", { key: "vip", add: ["c"] }));
  const page = await open(t, id);
  await button(page, "Edit").click();
  await update(page, id);
  await apply(id);
  assert.deepEqual((await hoist.call("SegmentService/Get", { key: "vip" })).state.segment.include.sort(), ["a", "b", "c"]);
});

test("edit: keeps the other items of a request", async (t) => {
  const id = await propose("FlagService/Put", { flag: flag("first", pilot("pro")) });
  await hoist.call("FlagService/Put", { flag: flag("second", pilot("pro")), write: { changeId: id } }, ann);
  const page = await open(t, id);
  await button(page, "Edit first").click();
  await update(page, id);
  await apply(id);
  assert.deepEqual([await hoist.served("first", { plan: "pro" }), await hoist.served("second", { plan: "pro" })], ["on", "on"]);
});

test("edit: proposes a rejected request again", async (t) => {
  const id = await propose("FlagService/Put", { flag: flag("rejected", pilot("pro")) });
  await hoist.call("ChangeService/Move", { id, move: "reject", comment: "Not yet" }, bob);
  const page = await open(t, id);
  await button(page, "Edit as a new draft").click();
  await button(page, "Propose").click();
  await page.getByText("Change request opened").waitFor();
  await apply((await hoist.call("ChangeService/List", { open: true })).changes[0].id);
  assert.equal(await hoist.served("rejected", { plan: "pro" }), "on");
});
