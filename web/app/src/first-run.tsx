// Decides whether the first-run checklist is shown. It opens on a server without flags, and stays until it is complete or hidden.
import { useState } from "preact/hooks";
import { lazy } from "./parts/lazy";
import { environments, self } from "./store";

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

const Checklist = lazy(async () => (await import("./screens/first-run")).Checklist);

export function FirstRun() {
  const [shown] = useState(() => (checklistStatus() ?? (environments.value.some((e) => e.flags) ? "closed" : "open")) === "open");
  return shown ? <Checklist /> : null;
}
