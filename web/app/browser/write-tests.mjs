// Runs a test of a write once for each mode, each time on a new server.
import { test } from "node:test";
import { serve, visit } from "./hoist.mjs";
import { modes } from "./modes.mjs";
import { refresh } from "./typing.mjs";

const environment = "dev";

/** helpers returns what a test needs to behave alike in every mode. The policy applies from the first visit, so write fixtures before. */
function helpers(t, browser, hoist, mode) {
  let token;
  /** visitAsAuthor signs in as ann. By default she is an operator, so a write that skipped the approval could pass as an emergency change. */
  const visitAsAuthor = async (address, { role = "operator", ...options } = {}) => visit(t, browser, hoist.url, (token ??= await mode.configure(hoist, { role })), `?env=${environment}&${address}`, options);

  /** applied waits for the UI to show done, or else to report a change request. It returns when the write has taken effect. */
  const applied = async (page, done) => {
    await page.getByText(mode.protected ? "Change request opened" : done).first().waitFor();
    await mode.settle(hoist);
    await refresh(page);
  };

  return {
    hoist,
    mode,
    applied,
    visit: visitAsAuthor,
    open: async (address, options) => (await visitAsAuthor(address, options)).page,
    stored: async (key) => (await hoist.call("FlagService/Get", { environment, key })).state.flag,

    /** save submits the draft of a flag or segment. */
    async save(page, key) {
      await page.getByRole("button", { name: mode.label("Save"), exact: true }).click();
      await applied(page, `Saved: ${key}`);
      await page.getByText("Not saved yet").waitFor({ state: "detached" });
    },

    /** writeAsColleague makes a write of another user take effect. */
    async writeAsColleague(procedure, request) {
      await hoist.call(procedure, { environment, ...request, write: mode.protected ? { changeTitle: "Concurrent edit" } : undefined });
      await mode.settle(hoist);
    },
  };
}

/** writeTests returns a function like test. start returns a new server, unless it is the definitions for one. */
export const writeTests = (start, getBrowser) => (name, run) => {
  for (const mode of modes) {
    test(`${name} (${mode.name})`, async (t) => {
      const hoist = await (typeof start === "function" ? start() : serve(start));
      t.after(hoist.stop);
      await run(t, helpers(t, getBrowser(), hoist, mode));
    });
  }
};
