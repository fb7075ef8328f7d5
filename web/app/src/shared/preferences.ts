// Preferences that are stored in the browser.
import { signal } from "@preact/signals";

const storageKey = "hoist.singleKeyShortcuts";

/** Browsers that block site data throw on any access to localStorage. The choice then lasts until the page is reloaded. */
export function withStorage<T>(use: (storage: Storage) => T): T | undefined {
  try {
    return use(localStorage);
  } catch {
    return undefined;
  }
}

/** Single-key shortcuts can be turned off, because speech input triggers them by accident. */
export const singleKeys = signal(withStorage((s) => s.getItem(storageKey)) !== "off");

export function setSingleKeys(on: boolean): void {
  singleKeys.value = on;
  withStorage((s) => (on ? s.removeItem(storageKey) : s.setItem(storageKey, "off")));
}
