// The order of a diff that is too long to be shown at once.
import type { ChangedItemJson } from "../api/hoist/v1/change_pb";

function rankItem({ kind = "", change }: ChangedItemJson): number {
  if (change !== "added" && change !== "removed") {
    return 0;
  }
  if (!["flag", "config", "segment"].includes(kind)) {
    return 1;
  }
  return change === "removed" ? 2 : 3;
}

/** sortExistingFirst returns the items with removed and then added definitions last, so that a limit cuts those first. */
export const sortExistingFirst = (items: ChangedItemJson[]): ChangedItemJson[] => [...items].sort((a, b) => rankItem(a) - rankItem(b));
