// Creating, cloning and duplicating never change what exists.
import assert from "node:assert/strict";
import { test } from "node:test";
import { browser, chooseAction, startDevServer, visit } from "./harness.mjs";
import { pasteInto, waitForPolls } from "./typing.mjs";

const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const flag = (key) => ({ key, type: "boolean", variants, off: "off", default: { variant: "off" } });
const button = (scope, name) => scope.getByRole("button", { name, exact: true });

const cases = {
  "clone an environment": {
    address: "at=settings&environment=dev",
    open: "Clone",
    field: ["Key of the new environment", "production"],
    tick: "Copy the policy too",
    error: "Environment production already exists. Choose another key, or copy flags into it with a promotion.",
  },
  "create an environment": {
    address: "at=settings",
    open: "New environment",
    field: ["Key, such as staging", "staging"],
    error: "Environment staging already exists.",
  },
  "duplicate a flag": {
    address: "flag=chat&tab=settings",
    open: "Duplicate",
    isInMenu: true,
    field: ["Key", "search"],
    error: "Flag search already exists in staging. Choose another key, or deselect that environment.",
  },
};

for (const [name, { address, open, isInMenu, field, tick, error }] of Object.entries(cases)) {
  test(`creation: a taken key writes nothing: ${name}`, async (t) => {
    const hoist = await startDevServer({ flags: [flag("chat")] });
    t.after(hoist.stop);
    for (const key of ["chat", "search"]) {
      await hoist.call("FlagService/Put", { environment: "staging", flag: flag(key) });
    }
    const { page } = await visit(t, browser, hoist.url, hoist.admin, `?env=dev&${address}`);
    await waitForPolls(page); // all environments are loaded
    const lastEvent = async () => (await hoist.call("AuditService/List", { limit: 1 })).headSeq;
    const before = await lastEvent();
    await (isInMenu ? chooseAction(page, open) : button(page, open).click());
    const dialog = page.getByRole("dialog");
    await pasteInto(dialog.getByLabel(field[0], { exact: true }), field[1]);
    if (tick) {
      await dialog.getByLabel(tick).check();
    }
    await dialog.locator(".btn.primary").click();
    await dialog.getByText(error).waitFor();
    assert.equal(await lastEvent(), before);
  });
}
