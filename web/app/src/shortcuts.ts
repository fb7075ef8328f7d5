// Keyboard shortcuts that apply on every screen.
import { signal } from "@preact/signals";
import { onDemand } from "./parts/dialog";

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

/** singleKey returns the pressed key if it may act as a shortcut, and "" while the user types or a dialog is open. */
export function singleKey(e: KeyboardEvent): string {
  const typing = (e.target as Element).matches("input:not([type=checkbox], [type=radio]), textarea, select");
  return singleKeys.value && !typing && !e.ctrlKey && !e.metaKey && !e.altKey && !document.querySelector("dialog[open]") ? e.key : "";
}

export const showHelp = () => onDemand(async () => (await import("./screens/help")).openHelp());

/** moveThroughRows focuses the first link of the next or previous table row. */
function moveThroughRows(step: 1 | -1): void {
  const links = [...document.querySelectorAll("main tbody tr")].flatMap((row) => row.querySelector<HTMLElement>("a[href]") ?? []);
  const row = document.activeElement?.closest("tr");
  const current = links.findIndex((link) => link.closest("tr") === row);
  links[current < 0 ? 0 : current + step]?.focus();
}

export function handleShortcut(e: KeyboardEvent): void {
  if (e.defaultPrevented) {
    return;
  }
  const key = singleKey(e);
  const field = document.getElementById(key === "/" ? "filter" : e.key === "k" && (e.ctrlKey || e.metaKey) ? "go-to" : "");
  if (field) {
    e.preventDefault();
    field.focus();
  } else if (key === "?") {
    showHelp();
  } else if (key === "j" || key === "k") {
    moveThroughRows(key === "j" ? 1 : -1);
  }
}
