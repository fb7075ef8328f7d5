// Stores whether the first-run checklist is open or closed, for each tenant.
import { self } from "../server/store";

const storageKey = () => `hoist-checklist/${self.value?.tenant ?? ""}`;

/** The status for browsers that deny access to their storage. */
let statusInMemory: string | null = null;

export function checklistStatus(): string | null {
  try {
    return localStorage.getItem(storageKey());
  } catch {
    return statusInMemory;
  }
}

export function setChecklistStatus(status: "open" | "closed"): void {
  try {
    localStorage.setItem(storageKey(), status);
  } catch {
    statusInMemory = status;
  }
}
