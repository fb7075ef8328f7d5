// How browser tests enter text: key by key, with refreshes in between, as a user does. Playwright's fill() sets the whole value at
// once, which hides every field that a refresh overwrites.
import assert from "node:assert/strict";

/** installPollControl runs in the page. It lets a test run the UI's one-second polls at once instead of waiting for them. */
export function installPollControl() {
  const { setTimeout, clearTimeout, fetch } = globalThis;
  const pending = new Map();
  let polls = 0;
  globalThis.setTimeout = (callback, delay, ...rest) => {
    if (delay !== 1000) {
      return setTimeout(callback, delay, ...rest);
    }
    const id = setTimeout(() => pending.delete(id) && callback(), delay);
    pending.set(id, callback);
    return id;
  };
  globalThis.clearTimeout = (id) => {
    pending.delete(id);
    clearTimeout(id);
  };
  globalThis.fetch = (url, options) => fetch(url, options).finally(() => String(url).endsWith("EnvironmentService/List") && polls++);
  globalThis.runPolls = async (count) => {
    const target = polls + count;
    // The sign-in screen does not poll.
    while (polls < target && globalThis.document.querySelector("nav.nav")) {
      const due = [...pending];
      due.forEach(([id]) => globalThis.clearTimeout(id));
      await Promise.all(due.map(([, callback]) => callback()));
      await new Promise((rendered) => setTimeout(rendered));
    }
  };
}

/** waitForPolls returns when the UI has polled the server count times and rendered the results. */
export const waitForPolls = (page, count = 2) => page.evaluate((n) => globalThis.runPolls(n), count);

/** replaceText replaces the text of a field by running write. It fails unless the field has the text and the focus two refreshes later. */
async function replaceText(field, text, write) {
  const page = field.page();
  await field.waitFor();
  const element = await field.elementHandle(); // a label may change with the text, and a replaced element has lost the user's keys
  const state = await element.evaluate((e) => (e.focus(), e.select?.(), { type: e.type, value: e.value, isEditor: e.isContentEditable }));
  if (state.isEditor) {
    await page.keyboard.press("ControlOrMeta+a");
    await page.keyboard.press("Delete");
  }
  await write(page, state);
  await waitForPolls(page);
  assert.deepEqual(
    await element.evaluate((e) => ({
      text: e.value ?? [...e.children].map((line) => line.textContent).join("\n"),
      focused: e === e.getRootNode().activeElement,
    })),
    { text, focused: true },
    `${field} lost input`,
  );
}

/** dateKeys returns the keys for a date such as 2030-12-31, in the browser's en-US layout. */
function dateKeys(text) {
  const [year, month, day] = text.split("-");
  return [...month, ...day, ...year];
}

/** typeInto replaces the text of a field key by key, with a refresh halfway. In a date field, 2030-12-31T18:00 also fills the time. */
export async function typeInto(field, text) {
  const [, day, time] = /^([\d-]{10})T(\d\d:\d\d)$/.exec(text) ?? [];
  await typeKeys(field, day ?? text);
  if (time) {
    await typeKeys(field.locator("..").getByLabel("Time of day"), time);
  }
}

const typeKeys = (field, text) =>
  replaceText(field, text, async (page, { type, value }) => {
    const date = type === "date";
    const keys = date ? dateKeys(text) : [...text];
    if (value && !date) {
      await page.keyboard.press("Delete");
    }
    const half = Math.ceil(keys.length / 2);
    await page.keyboard.type(keys.slice(0, half).join(""));
    if (half < keys.length) {
      await waitForPolls(page, 1);
      await page.keyboard.type(keys.slice(half).join(""));
    }
  });

/** pasteInto replaces the text of a field at once. Use it only for text that users paste, such as a token or the rows of a table. */
export const pasteInto = (field, text) => replaceText(field, text, (page) => page.keyboard.insertText(text));
