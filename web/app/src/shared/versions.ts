// Reads the past: the versions of flags and segments, and audit events.
import { api } from "../server/api";
import type { AuditFilterJson, AuditRowJson } from "../api/hoist/v1/audit_pb";
import type { VersionJson } from "../api/hoist/v1/flag_pb";
import type { DefinitionKind } from "./diff";

/** Identifies a flag, config or segment. */
export interface ObjectRef {
  kind: DefinitionKind;
  env: string;
  key: string;
}

/** loadVersions returns versions newest first. With upTo, it starts at the version that was current at that revision. */
export async function loadVersions({ kind, env, key }: ObjectRef, limit: number, upTo?: string): Promise<VersionJson[]> {
  const before = upTo === undefined ? undefined : String(BigInt(upTo) + 1n);
  const { versions } = await api.read(kind === "segment" ? "SegmentService/History" : "FlagService/History", {
    environment: env,
    key,
    limit,
    before,
  });
  return versions ?? [];
}

/** parseTarget splits the target of an audit event, such as flag/checkout. */
export function parseTarget(target: string | undefined): { kind: string; key: string } {
  const [, kind = target ?? "", key = ""] = /^([^/]*)\/(.*)$/s.exec(target ?? "") ?? [];
  return { kind, key };
}

/** loadEvents returns the newest audit events that match a filter, newest first. Their evidence takes longer to read. */
export async function loadEvents(filter: AuditFilterJson, limit: number, { evidence = false } = {}): Promise<AuditRowJson[]> {
  const events: AuditRowJson[] = [];
  for (;;) {
    const size = Math.min(1000, limit - events.length);
    const { rows = [] } = await api.read("AuditService/List", {
      newest: events.length === 0,
      before: events.at(-1)?.seq,
      limit: size,
      filter,
      evidence,
    });
    events.push(...rows.reverse());
    if (rows.length < size || events.length >= limit) {
      return events;
    }
  }
}
