// Decides whether the first-run checklist is shown. Once it has opened, it stays until it is complete or hidden.
import { useState } from "preact/hooks";
import { checklistStatus } from "./checklist-status";
import { lazy } from "../parts/lazy";
import { missingRole } from "../shared/permissions";
import { environments } from "../server/store";

const Checklist = lazy(async () => (await import("./first-run")).Checklist);

/** isNew reports whether there are no flags. For an admin, the setup lasts until a flag has reached a protected environment. */
function isNew(): boolean {
  const guarded = environments.value.filter((e) => e.policy?.protected);
  return !(guarded.length > 0 && !missingRole("token.read") ? guarded : environments.value).some((e) => e.flags);
}

export function FirstRun() {
  const [shown] = useState(() => (checklistStatus() ?? (isNew() ? "open" : "closed")) === "open");
  return shown ? <Checklist /> : null;
}
