// The changes that are marked in a flag's usage graph.
import { api } from "../server/api";
import type { FlagStateJson, VersionJson } from "../api/hoist/v1/flag_pb";
import { describeVerb } from "../shared/changes";
import { decodeRecord, summarizeDiff } from "../shared/diff";
import type { Write } from "../parts/attribution";
import { missingRole } from "../shared/permissions";
import { describeStepEvent } from "../shared/rollout-audit";
import { loadRolloutOf } from "../activity/event-label";

export interface Change {
  at: string;
  what: string;
  who: Write;
  kill: boolean;
}

export interface Changes {
  /** Oldest first. */
  list: Change[];
  /** Why changes may be missing, or "". */
  missing: string;
}

/** For each of the flag, its rollouts and its experiments. */
const maxEvents = 200;

/** Events of rollouts and experiments that do not change what the flag serves. */
const ignoredVerbs = new Set([
  "rollout.gates",
  "rollout.approve",
  "rollout.dismiss",
  "experiment.put",
  "experiment.outcomes",
  "experiment.archive",
  "experiment.delete",
]);

const toChange = (at: string | undefined, verb: string | undefined, who: Write): Change => ({
  at: at ?? "",
  what: describeVerb(verb),
  who,
  kill: verb === "flag.kill",
});

const byTime = (list: Change[]) => list.sort((a, b) => Date.parse(a.at) - Date.parse(b.at));

/** loadEdits returns what each kept version of a flag changed, by its revision. */
async function loadEdits(environment: string, key: string | undefined) {
  const { versions = [] } = await api.read("FlagService/History", { environment, key, limit: maxEvents });
  const describe = (v: VersionJson, earlier: VersionJson | undefined) =>
    v.verb === "flag.put" && earlier?.record ? summarizeDiff("flag", decodeRecord(earlier.record), decodeRecord(v.record)) : [];
  return { versions, edits: new Map(versions.map((v, i) => [v.revision, describe(v, versions[i + 1])])) };
}

/** withEdits adds the first edits of a version to its label, such as "Changed: targeting on". */
const withEdits = (label: string, edits: string[] = []) =>
  edits.length === 0 ? label : `${label}: ${edits.slice(0, 2).join("; ")}${edits.length > 2 ? "; …" : ""}`;

/** loadVersions is the fallback for callers who cannot read the audit log. */
async function loadVersions(environment: string, state: FlagStateJson): Promise<Changes> {
  const { versions, edits } = await loadEdits(environment, state.flag?.key);
  const describe = (v: VersionJson) => ({ ...toChange(v.at, v.verb, v), what: withEdits(describeVerb(v.verb), edits.get(v.revision)) });
  const kills = state.exposures?.filter((e) => e.owner === "kill").map((e) => toChange(e.at, "flag.kill", { actor: e.by })) ?? [];
  return {
    list: byTime([...versions.reverse().map(describe), ...kills]),
    missing: "Rollouts, experiments, schedules and earlier kills are not marked, because your token cannot read the audit log.",
  };
}

/** loadChanges returns the edits, kills, rollout steps and experiment transitions of a flag since a time. */
export async function loadChanges(environment: string, state: FlagStateJson, since: string): Promise<Changes> {
  if (missingRole("audit.read")) {
    return loadVersions(environment, state);
  }
  const flag = state.flag?.key;
  const [{ rollouts = [] }, { experiments = [] }, { edits }] = await Promise.all([
    api.read("RolloutService/List", { environment, flag }),
    api.read("ExperimentService/List", { environment }),
    loadEdits(environment, flag),
  ]);
  const targets = [
    `flag/${flag}`,
    ...rollouts.filter((r) => !r.endedAt || Date.parse(r.endedAt) >= Date.parse(since)).map((r) => `rollout/${r.id}`),
    ...experiments.filter((e) => e.flag === flag).map((e) => `experiment/${e.key}`),
  ];
  const pages = await Promise.all(
    targets.map(
      async (target) =>
        (await api.read("AuditService/List", { newest: true, limit: maxEvents, filter: { environment, target, since } })).rows ?? [],
    ),
  );
  const rows = pages.flat().filter((row) => !ignoredVerbs.has(row.verb ?? ""));
  const rolloutRevisions = new Set(rows.filter((row) => row.target?.startsWith("rollout/")).map((row) => row.revision));
  const changes = await Promise.all(
    rows.map(async (row) => {
      const { label, sameAudience } = describeStepEvent(row, await loadRolloutOf(row));
      const duplicate = row.verb === "rollout.land" && row.target === `flag/${flag}` && rolloutRevisions.has(row.revision);
      return sameAudience || duplicate
        ? []
        : [{ ...toChange(row.at, row.verb, row), what: withEdits(label, row.verb === "flag.put" ? edits.get(row.revision) : []) }];
    }),
  );
  return {
    list: byTime(changes.flat()),
    missing: pages.some((rows) => rows.length >= maxEvents) ? "Only the latest changes are marked. Choose a shorter period." : "",
  };
}
