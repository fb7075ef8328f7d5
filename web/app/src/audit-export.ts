// Formats audit events as CSV.
import type { AuditRowJson } from "./api/hoist/v1/audit_pb";

const columns: Record<string, (row: AuditRowJson) => string | undefined> = {
  seq: (r) => r.seq,
  time: (r) => r.at,
  environment: (r) => r.environment,
  action: (r) => r.verb,
  target: (r) => r.target,
  actor: (r) => r.actor?.id || r.actor?.owner,
  actor_kind: (r) => r.actor?.kind,
  actor_email: (r) => r.actor?.email,
  token_id: (r) => r.actor?.tokenId,
  reason: (r) => r.reason,
  approvers: (r) => r.approvals,
  revision: (r) => r.revision,
  request_id: (r) => r.requestId,
  correlation_id: (r) => r.correlationId,
  before_digest: (r) => r.before,
  after_digest: (r) => r.after,
  hash: (r) => r.hash,
};

/**
 * Matches the positions at which a spreadsheet could start a formula: the start of a cell, and what follows a semicolon, tab or line break,
 * because spreadsheets in some locales split a line there.
 */
const formulaStart = /(?<=^|[;\t\r\n])(?=[\s"]*[=+\-@＝＋－＠])/g;

const cell = (text = "") => `"${text.replace(formulaStart, "'").replaceAll('"', '""')}"`;

/** auditCsv starts with a byte order mark, without which Excel does not read UTF-8. */
export function auditCsv(rows: AuditRowJson[]): string {
  const table = [Object.keys(columns), ...rows.map((row) => Object.values(columns).map((column) => column(row)))];
  const lines = table.map((cells) => `${cells.map((text) => cell(text)).join(",")}\r\n`);
  return `\ufeff${lines.join("")}`;
}
