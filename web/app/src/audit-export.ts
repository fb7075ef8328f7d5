// Downloads the audit log as CSV. The server writes the file, so it equals that of `hoist audit export -o csv`.
import { api } from "./api";
import type { AuditFilterJson } from "./api/hoist/v1/audit_pb";
import { counted } from "./format";
import { toast } from "./parts/dialog";

/** exportCsv downloads all events that match the filter, not only those on the screen. */
export async function exportCsv(filter: AuditFilterJson): Promise<void> {
  const parts: Blob[] = []; // a browser keeps large blobs on disk
  let [events, warning, pageToken] = [0, "", ""];
  do {
    const part = await api.read("AuditService/Export", { filter: { ...filter, includeReleases: true }, pageToken });
    parts.push(new Blob([part.csv ?? ""]));
    events += part.events ?? 0;
    warning ||= part.warning ?? "";
    pageToken = part.nextPageToken ?? "";
  } while (pageToken);
  const link = Object.assign(document.createElement("a"), {
    href: URL.createObjectURL(new Blob(parts, { type: "text/csv" })),
    download: `hoist-audit-${filter.environment ?? "all"}.csv`,
  });
  link.click();
  URL.revokeObjectURL(link.href);
  toast.value = { text: `Exported ${counted(events, "event")}${warning && `, but ${warning}`}.`, harm: Boolean(warning) };
}
