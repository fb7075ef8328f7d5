// Keyboard shortcuts that apply on every screen.
import { onDemand } from "../parts/dialog";
import { singleKeys } from "../shared/preferences";

/** singleKey returns the pressed key if it may act as a shortcut, and "" while the user types or a dialog is open. */
export function singleKey(e: KeyboardEvent): string {
  const typing = (e.target as Element).matches("input:not([type=checkbox], [type=radio]), textarea, select, .json-editor");
  return singleKeys.value && !typing && !e.ctrlKey && !e.metaKey && !e.altKey && !document.querySelector("dialog[open]") ? e.key : "";
}

export const showHelp = () => onDemand(async () => (await import("./help")).openHelp());

/** moveThroughRows focuses the first link of the next or previous table row. */
function moveThroughRows(step: 1 | -1): void {
  const links = [...document.querySelectorAll("main tbody tr")].flatMap((row) => row.querySelector<HTMLElement>("a[href]") ?? []);
  const row = document.activeElement?.closest("tr");
  const current = links.findIndex((link) => link.closest("tr") === row);
  links[current < 0 ? 0 : current + step]?.focus();
}

/** focusDraftBar moves the focus to the reason of the draft. A phone hides that field, so the heading of the bar is the fallback. */
export const focusDraftBar = (): void => ["unsaved", "why"].forEach((id) => document.getElementById(id)?.focus());

export function handleShortcut(e: KeyboardEvent): void {
  if (e.key === "Enter" && (e.ctrlKey || e.metaKey) && !(e.target as Element).closest("a, dialog")) {
    e.preventDefault();
    setTimeout(focusDraftBar); // the same key may have added a value, and thereby started the draft
  }
  if (e.defaultPrevented) {
    return;
  }
  const key = singleKey(e);
  const field = document.getElementById(key === "/" ? "filter" : e.key === "k" && (e.ctrlKey || e.metaKey) ? "go-to" : "");
  if (field instanceof HTMLInputElement) {
    e.preventDefault();
    field.focus();
    field.select();
  } else if (key === "?") {
    showHelp();
  } else if (key === "j" || key === "k") {
    moveThroughRows(key === "j" ? 1 : -1);
  }
}
