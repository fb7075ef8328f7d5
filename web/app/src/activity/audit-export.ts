// Downloads the audit log as CSV. The server writes the file, so it equals that of `hoist audit export -o csv`.
import { api } from "../server/api";
import type { AuditFilterJson } from "../api/hoist/v1/audit_pb";
import { counted } from "../shared/format";
import { readAllPages } from "../server/pages";
import { toast } from "../parts/dialog";

/** exportCsv downloads all events that match the filter, not only those on the screen. */
export async function exportCsv(filter: AuditFilterJson): Promise<void> {
  const parts = await readAllPages(async (pageToken) => {
    const { csv = "", ...part } = await api.read("AuditService/Export", { filter: { ...filter, includeReleases: true }, pageToken });
    return { ...part, blob: new Blob([csv]) }; // a browser keeps large blobs on disk
  });
  const [events, warning] = [parts.reduce((sum, part) => sum + (part.events ?? 0), 0), parts[0]?.warning ?? ""];
  const blobs = parts.map((part) => part.blob);
  const link = Object.assign(document.createElement("a"), {
    href: URL.createObjectURL(new Blob(blobs, { type: "text/csv" })),
    download: `hoist-audit-${filter.environment ?? "all"}.csv`,
  });
  link.click();
  URL.revokeObjectURL(link.href);
  toast.value = { text: `Exported ${counted(events, "event")}${warning && `, but ${warning}`}.`, harm: Boolean(warning) };
}
