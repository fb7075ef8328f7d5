// Reads the stored versions of flags and segments.
import { api } from "./api";
import type { VersionJson } from "./api/hoist/v1/flag_pb";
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
  const { versions } = await api.read(kind === "segment" ? "SegmentService/History" : "FlagService/History", { environment: env, key, limit, before });
  return versions ?? [];
}

/** parseTarget splits the target of an audit event, such as flag/checkout. */
export function parseTarget(target: string | undefined): { kind: string; key: string } {
  const [, kind = target ?? "", key = ""] = /^([^/]*)\/(.*)$/s.exec(target ?? "") ?? [];
  return { kind, key };
}
