// Runs a test of a write once for each mode, each time on a new server.
import { test } from "node:test";
import { browser, startDevServer, visit } from "./harness.mjs";
import { modes } from "./write-modes.mjs";
import { waitForPolls } from "./typing.mjs";

const environment = "dev";

/**
 * createModeHelpers returns what a test needs to behave alike in every mode. The policy applies from the first visit, so write fixtures
 * before.
 */
function createModeHelpers(t, hoist, mode) {
  let token;
  /**
   * visitAsAuthor signs in as ann. By default she is an operator, so a write that skipped the approval could pass as an emergency change.
   */
  const visitAsAuthor = async (address, { role = "operator", ...options } = {}) =>
    visit(t, browser, hoist.url, (token ??= await mode.configure(hoist, { role })), `?env=${environment}&${address}`, options);

  /** waitUntilApplied waits for the UI to show done, or else to report a change request. It returns when the write has taken effect. */
  const waitUntilApplied = async (page, done) => {
    await page
      .getByText(mode.protected ? "Change request opened" : done)
      .first()
      .waitFor();
    await mode.applyIfProposed(hoist);
    await waitForPolls(page);
  };

  return {
    hoist,
    mode,
    waitUntilApplied,
    visit: visitAsAuthor,
    open: async (address, options) => (await visitAsAuthor(address, options)).page,
    storedFlag: async (key) => (await hoist.call("FlagService/Get", { environment, key })).state.flag,

    /** save submits the draft of a flag or segment. */
    async save(page, key) {
      await page.getByRole("button", { name: mode.label("Save"), exact: true }).click();
      await waitUntilApplied(page, `Saved: ${key}`);
      await page.getByText("Not saved yet").waitFor({ state: "detached" });
    },

    /** writeAsColleague makes a write of another user take effect. */
    async writeAsColleague(procedure, request) {
      await hoist.call(procedure, { environment, ...request, write: mode.protected ? { changeTitle: "Concurrent edit" } : undefined });
      await mode.applyIfProposed(hoist);
    },
  };
}

/** createWriteTest returns a function like test. start returns a new server, unless it is the definitions for one. */
export const createWriteTest = (start) => (name, run) => {
  for (const mode of modes) {
    test(`${name} (${mode.name})`, async (t) => {
      const hoist = await (typeof start === "function" ? start() : startDevServer(start));
      t.after(hoist.stop);
      await run(t, createModeHelpers(t, hoist, mode));
    });
  }
};
