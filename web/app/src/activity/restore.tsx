// The dialog that restores an earlier version of a flag or segment, now or later, after showing the diff. A restore is not a
// draft, because the server must know it as an undo: guards treat it as a mitigation, and it also brings back a deleted item.
import { signal } from "@preact/signals";
import type { ProblemJson } from "../api/hoist/v1/common_pb";
import type { FlagJson, FlagReceiptJson, VersionJson } from "../api/hoist/v1/flag_pb";
import type { SegmentJson } from "../api/hoist/v1/segment_pb";
import { without } from "../flags/draft";
import { targetKeys, targetRules, withTargets } from "../shared/flag-edits";
import { listNames } from "../shared/format";
import { decodeRecord } from "../shared/diff";
import { formatInstant, zoneOf } from "../shared/local-time";
import { Fact } from "../parts/basics";
import { onDemand, openDialog, toast } from "../parts/dialog";
import { Diff } from "../parts/diff";
import { type Later, startOf, WhenField } from "../parts/when-field";
import { describeWarning, warningsOf } from "../server/problems";
import { actionLabel, riskOf } from "../shared/risk";
import { Shown } from "../shared/shown";
import { shownFlags } from "../shared/shown-objects";
import { cacheFlag, flags, rolloutsOf } from "../server/store";
import { loadEvents, loadVersions, type ObjectRef } from "../shared/versions";
import { dryRunAt, isProtected, reportWriteAt, writeAt, type Written } from "../server/write";
import { WriteEffect } from "../parts/effect";
import type { AuditRowJson } from "../api/hoist/v1/audit_pb";
import { ActionButton } from "../parts/act";
import { useLoaded } from "../server/loaded";
import { missingRole } from "../shared/permissions";

/** The server rejects a restore or a revert with one of these warnings, unless its author has confirmed it. */
export const confirmedCodes = ["weakened-kill", "ends-stop", "in-use", "possibly-in-use", "usage-unknown"];

/** withoutKeys returns a flag without some of its individual targets, or a segment without some of its keys. */
function withoutKeys(definition: FlagJson & SegmentJson, keys: string[]): FlagJson & SegmentJson {
  const { include, exclude, until = {} } = definition;
  const kept = targetRules(definition).reduce<FlagJson>(
    (flag, list) => withTargets(flag, list.then?.variant ?? "", without(targetKeys(list), keys), list),
    definition,
  );
  return {
    ...kept,
    include: include && without(include, keys),
    exclude: exclude && without(exclude, keys),
    until: Object.fromEntries(Object.entries(until).filter(([key]) => !keys.includes(key))),
  };
}

/** confirmRestore shows the diff from the current version to an earlier one. */
export function confirmRestore(
  { kind, env, key }: ObjectRef,
  current: VersionJson,
  earlier: VersionJson,
  verb: "Restore" | "Undo" = "Restore",
): void {
  const shown = new Shown(current, {
    name: `${kind} ${key}`,
    read: async () => (await loadVersions({ kind, env, key }, 1))[0] ?? current,
    essence: (version) => version.revision,
    events: () => [{ environment: env, target: `${kind === "segment" ? kind : "flag"}/${key}` }],
    revision: (version) => version.revision,
  });
  const proposes = signal(isProtected(env));
  const later = signal<Later>(undefined);
  const procedure = kind === "segment" ? "SegmentService/Restore" : "FlagService/Restore";
  const saved = formatInstant(earlier.at ?? "");
  const describeOverride = () => {
    if (kind === "segment") {
      return "";
    }
    if (flags.value.get(env)?.get(key)?.killed) {
      return " The flag stays killed.";
    }
    return rolloutsOf(env, key).length > 0 ? " Its rollout continues." : "";
  };
  const version = { environment: env, key, revision: earlier.revision };
  const warnings = signal<ProblemJson[]>([]);
  const preview = async () => {
    const written = await dryRunAt(startOf(later.value), procedure, version);
    proposes.value = written.proposed;
    warnings.value = warningsOf(written.receipt);
    return written;
  };
  const restored = kind === "segment" ? undefined : decodeRecord<FlagJson>(earlier.record);
  const definition = decodeRecord<FlagJson & SegmentJson>(earlier.record) ?? {};
  const ended = Object.entries(definition.until ?? {}).flatMap(([member, at]) => (Date.parse(at) <= Date.now() ? member : []));
  const target = ended.length > 0 ? withoutKeys(definition, ended) : definition;
  const toConfirm = () => warnings.value.filter((w) => confirmedCodes.includes(w.code ?? ""));
  const risk = () => {
    const state = flags.value.get(env)?.get(key);
    const from = state && state.status !== "archived" ? state : { status: "off" }; // no user gets a deleted or archived flag
    return riskOf(from, restored && !restored.archived ? restored : {}, warnings.value);
  };
  openDialog({
    title: verb === "Undo" ? `Undo the last edit of ${key}?` : `Restore this version of ${key}?`,
    effect: () => <WriteEffect dryRun={preview} inputs={[later.value]} />,
    get text() {
      return `${proposes.value ? "This opens a change request to restore" : "This restores"} the version of ${saved} in ${env}.${describeOverride()}`;
    },
    wide: true,
    field: { label: "Reason" },
    more: () => (
      <>
        {toConfirm().length > 0 && (
          <ul class="facts" aria-label="Risks">
            {toConfirm().map((w) => (
              <Fact key={w.message} icon="warn">
                {describeWarning(w)}
              </Fact>
            ))}
          </ul>
        )}
        <Diff kind={kind} before={decodeRecord(shown.value.record)} after={target} />
        {ended.length > 0 && <p class="small muted">Not restored, because their end dates have passed: {listNames(ended)}.</p>}
        <WhenField id="restore-at" later={later.value} change={(time) => (later.value = time)} />
      </>
    ),
    get action() {
      return actionLabel(later.value === undefined ? verb : "Schedule", risk(), proposes.value);
    },
    get risky() {
      return Boolean(risk()) || toConfirm().length > 0;
    },
    shows: [shown, ...(kind === "segment" ? [] : [shownFlags(env, [key])])],
    act: async (comment) => {
      const request = {
        ...version,
        write: {
          expectedRevision: shown.value.record ? shown.revision : "0",
          comment,
          confirmed: toConfirm().length > 0,
          startZone: later.value && zoneOf(later.value),
        },
      };
      const title = verb === "Undo" ? `Undo the last edit of ${key}` : `${key}: restore an earlier version`;
      const startAt = startOf(later.value);
      const response: FlagReceiptJson & Written = await writeAt(startAt, procedure, request, title);
      cacheFlag(env, response.state);
      reportWriteAt(
        startAt,
        response,
        response.receipt?.changed ? `${key} is restored.` : `Nothing was restored, because ${key} is already like that.`,
      );
    },
  });
}

/** isOrdinaryEdit excludes kills, reverts, rollbacks and expiries, because undoing one would release what was withdrawn. */
async function isOrdinaryEdit(environment: string, { verb = "", actor, revision, at }: AuditRowJson): Promise<boolean> {
  const isByUser = actor?.kind === "user" || actor?.kind === "anonymous";
  if (!isByUser || !/^(flag|segment)\.(put|enable|disable|members)$/.test(verb) || missingRole("audit.read")) {
    return false;
  }
  // The revert of an environment writes its items with the ordinary verbs, so only the audit log tells them apart.
  const reverts = await loadEvents({ environment, verb: "environment.revert", since: at }, 1000);
  return !reverts.some((e) => e.revision === revision);
}

/** UndoButton restores the version before the latest event of a flag or segment, if that event is an ordinary edit. */
export function UndoButton({ object, event }: { object: ObjectRef; event: AuditRowJson }) {
  const state = object.kind === "flag" ? flags.value.get(object.env)?.get(object.key) : undefined;
  const canUndo = useLoaded(() => isOrdinaryEdit(object.env, event), `${object.env} ${event.revision}`).data;
  const undo = async () => {
    const [current, earlier] = await loadVersions(object, 2);
    if (!current || current.revision !== event.revision) {
      toast.value = { harm: true, text: `Nothing was undone, because ${object.key} has changed again.` };
    } else if (earlier?.record) {
      confirmRestore(object, current, earlier, "Undo");
    } else {
      toast.value = { harm: true, text: `Nothing was undone, because the earlier version of ${object.key} is no longer retained.` };
    }
  };
  return canUndo && !state?.killed ? (
    <ActionButton
      verb={`${object.kind}.restore`}
      env={object.env}
      of={state?.flag}
      class="btn quiet"
      label={`Undo the last edit of ${object.key}`}
      onClick={() => onDemand(undo)}
    >
      Undo
    </ActionButton>
  ) : null;
}
