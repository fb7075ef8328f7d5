// Groups audit events into the rows of the Activity timeline.
import type { AuditRowJson } from "../api/hoist/v1/audit_pb";
import type { FlagStateJson } from "../api/hoist/v1/flag_pb";
import type { RolloutJson } from "../api/hoist/v1/rollout_pb";

/** isBefore reports whether an instant precedes the end of a range, which is exclusive. Every instant precedes a missing end. */
export const isBefore = (at: string | undefined, until: string | undefined) => !until || Date.parse(at ?? "") < Date.parse(until);

/** A flag or segment with its events, newest first. */
export interface ObjectEvents {
  target: string;
  events: AuditRowJson[];
}

/** groupEvents groups events, given newest first, by flag and segment. owners maps other targets, such as a rollout, to their flag. */
export function groupEvents(
  events: AuditRowJson[],
  owners: ReadonlyMap<string, string>,
): { objects: ObjectEvents[]; others: AuditRowJson[] } {
  const groups = new Map<string, AuditRowJson[]>();
  const others: AuditRowJson[] = [];
  for (const event of events) {
    const target = (owners.get(event.target ?? "") ?? event.target ?? "").replace(/^config\//, "flag/");
    if (/^(flag|segment)\//.test(target)) {
      groups
        .set(target, groups.get(target) ?? [])
        .get(target)
        ?.push(event);
    } else {
      others.push(event);
    }
  }
  return { objects: [...groups].map(([target, own]) => ({ target, events: own })), others };
}

/** A write that is the latest change of this many objects gets one row. */
const minBulk = 4;

/** foldBulkWrites returns the rows of the timeline. A row has one object, or all objects whose latest change is the same bulk write. */
export function foldBulkWrites(objects: ObjectEvents[]): ObjectEvents[][] {
  const writes = new Map<string, ObjectEvents[]>();
  for (const object of objects) {
    const write = object.events[0]?.revision ?? object.target;
    writes
      .set(write, writes.get(write) ?? [])
      .get(write)
      ?.push(object);
  }
  return [...writes.values()].flatMap((written) => (written.length >= minBulk ? [written] : written.map((object) => [object])));
}

const reversals: Record<string, string> = {
  "flag.kill": "Killed",
  "rollout.rollback": "Rolled back",
  "rollout.abort": "Aborted",
  "rollout.kill-all": "Aborted",
  "guard.revert": "Reverted by a guard",
  "change.rollback": "Reverted",
  "promotion.rollback": "Reverted",
  "environment.revert": "Reverted",
  "flag.restore": "Reverted",
  "segment.restore": "Reverted",
};

/** reversalOf returns the name and the event of a kill, rollback, abort or revert in the newest write. A kill outranks what it ends. */
export function reversalOf(events: AuditRowJson[]): { name: string; event: AuditRowJson } | undefined {
  const newest = events.filter((e) => e.revision === events[0]?.revision);
  return Object.entries(reversals).flatMap(([verb, name]) => newest.filter((e) => e.verb === verb).map((event) => ({ name, event })))[0];
}

const rolloutVerbs: Record<string, string> = {
  paused: "pause",
  rolled_back: "rollback",
  aborted: "abort",
  completed: "land",
  superseded: "supersede",
};

/**
 * eventsFromState stands in for the audit log if the token cannot read it. It covers the last write of each flag, its kill or experiment,
 * and the last transition of each rollout. Schedules are left out, because the override of one that has ended may still be stored.
 */
export function eventsFromState(states: FlagStateJson[], rollouts: RolloutJson[], since: string, until?: string): AuditRowJson[] {
  const ofFlags = states.flatMap(({ flag, revision, createdRevision, updatedAt, updatedBy, origin, exposures = [] }): AuditRowJson[] => {
    const target = `flag/${flag?.key}`;
    const overrides = exposures.flatMap(({ owner = "", at, by, reason, revision: written }) => {
      const verb = owner === "kill" ? "flag.kill" : owner.startsWith("experiment/") ? "experiment.put" : "";
      return verb ? [{ target, verb, at, actor: by, reason, revision: written }] : [];
    });
    return [
      {
        target,
        verb: "flag.put",
        at: updatedAt,
        actor: updatedBy,
        origin,
        revision,
        ...(revision === createdRevision ? { after: "created" } : { before: "changed" }),
      },
      ...overrides,
    ];
  });
  const ofRollouts = rollouts.map((r): AuditRowJson => ({
    target: `rollout/${r.id}`,
    environment: r.environment,
    verb: `rollout.${rolloutVerbs[r.phase ?? ""] ?? "advance"}`,
    at: r.endedAt ?? r.since,
    revision: r.revision,
  }));
  return [...ofRollouts, ...ofFlags]
    .filter((e) => Date.parse(e.at ?? "") >= Date.parse(since) && isBefore(e.at, until))
    .sort((a, b) => Number(b.revision) - Number(a.revision));
}
