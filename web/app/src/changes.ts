// Human-readable descriptions of audit verbs, and of the differences between two versions of a flag or segment.
import type { FlagJson } from "./api/hoist/v1/flag_pb";
import type { SegmentJson } from "./api/hoist/v1/segment_pb";
import { same, without } from "./draft";
import { percent, ruleName, shares } from "./served";

/** decodeFlag decodes the base64 JSON record of a flag version. It returns undefined for an empty record. */
export const decodeFlag = (record: string | undefined): FlagJson | undefined =>
  record ? (JSON.parse(new TextDecoder().decode(Uint8Array.from(atob(record), (c) => c.charCodeAt(0)))) as FlagJson) : undefined;

function describeDefaultChange(before: FlagJson, after: FlagJson): string {
  if (before.default?.variant && after.default?.variant && before.default.variant !== after.default.variant) {
    return `Default: ${after.default.variant} instead of ${before.default.variant}`;
  }
  const was = new Map(shares(before.default).map((s) => [s.variant, s.percent]));
  const is = new Map(shares(after.default).map((s) => [s.variant, s.percent]));
  const moved = [...new Set([...was.keys(), ...is.keys()])].filter((v) => was.get(v) !== is.get(v));
  return `Default: ${moved.map((v) => `${v} from ${+(was.get(v) ?? 0).toFixed(3)} to ${percent(is.get(v) ?? 0)}`).join(", ") || "split changed"}`;
}

const details: [keyof FlagJson, string][] = [
  ["variants", "Variants"],
  ["value", "Value"],
  ["schema", "Schema"],
  ["off", "Off variant"],
  ["prerequisites", "Prerequisites"],
  ["name", "Name"],
  ["description", "Description"],
  ["owner", "Owner"],
  ["tags", "Tags"],
  ["expires", "Expiry"],
];

/** difference describes the changes from before to after, one line each. A missing version means that the flag was created or deleted. */
export function difference(before: FlagJson | undefined, after: FlagJson | undefined): string[] {
  if (!after) {
    return ["Deleted"];
  }
  if (!before) {
    return ["Created"];
  }
  const found: string[] = [];
  if (Boolean(before.enabled) !== Boolean(after.enabled)) {
    found.push(after.enabled ? "Turned on" : "Turned off");
  }
  if (Boolean(before.archived) !== Boolean(after.archived)) {
    found.push(after.archived ? "Archived" : "Unarchived");
  }
  if (!same(before.default, after.default)) {
    found.push(describeDefaultChange(before, after));
  }
  const was = new Map((before.rules ?? []).map((r) => [r.id, r]));
  const is = new Map((after.rules ?? []).map((r) => [r.id, r]));
  for (const [id, rule] of is) {
    if (!was.has(id)) {
      found.push(`New rule: ${ruleName(rule)}`);
    } else if (!same(was.get(id), rule)) {
      found.push(`Rule changed: ${ruleName(rule)}`);
    }
  }
  for (const [id, rule] of was) {
    if (!is.has(id)) {
      found.push(`Rule removed: ${ruleName(rule)}`);
    }
  }
  if (found.length === 0 && !same([...was.keys()], [...is.keys()])) {
    found.push("Rules reordered");
  }
  found.push(...details.filter(([name]) => !same(before[name], after[name])).map(([, words]) => `${words} changed`));
  return found.length > 0 ? found : ["Details changed"];
}

export function segmentDifference(before: SegmentJson, after: SegmentJson): string[] {
  const say = (members: string[], words: string) => (members.length === 0 ? [] : [`${members.slice(0, 5).join(", ")}${members.length > 5 ? ` and ${members.length - 5} more` : ""} ${words}`]);
  const found = [
    ...say(without(after.include, before.include), "added"),
    ...say(without(before.include, after.include), "removed"),
    ...say(without(after.exclude, before.exclude), "excluded"),
    ...say(without(before.exclude, after.exclude), "no longer excluded"),
    ...(same(before.rules, after.rules) ? [] : ["rules changed"]),
  ];
  return found.length > 0 ? found : ["details changed"];
}

const verbs: Record<string, string> = {
  "flag.put": "Changed",
  "flag.delete": "Deleted",
  "flag.enable": "Turned on",
  "flag.disable": "Turned off",
  "flag.archive": "Archived",
  "flag.unarchive": "Unarchived",
  "flag.kill": "Killed",
  "flag.unkill": "Unkilled",
  "flag.restore": "Earlier version restored",
  "segment.put": "Changed",
  "segment.delete": "Deleted",
  "segment.members": "Members changed",
  "segment.restore": "Earlier version restored",
  "environment.create": "Created",
  "environment.delete": "Deleted",
  "environment.revert": "Environment reverted",
  "environment.policy": "Policy changed",
  "environment.freeze": "Frozen",
  "environment.unfreeze": "Unfrozen",
  "flag.freeze": "Frozen",
  "flag.unfreeze": "Unfrozen",
  "environment.order": "Environment order changed",
  "environment.budget": "Error budget changed",
  "environment.budget-measured": "Error budget measured",
  "environment.break-glass": "Break-glass change",
  "tenant.create": "Created",
  "tenant.delete": "Deleted",
  "tenant.freeze": "All environments frozen",
  "tenant.unfreeze": "All environments unfrozen",
  "cluster.freeze": "Cluster frozen",
  "cluster.unfreeze": "Cluster unfrozen",
  "batch.apply": "Batch applied",
  "change.open": "Change request opened",
  "change.edit": "Change request edited",
  "change.stage": "Write added to a change request",
  "change.approve": "Change request approved",
  "change.reject": "Change request rejected",
  "change.request-changes": "Changes requested",
  "change.validate": "Change request validated",
  "change.schedule": "Change request scheduled",
  "change.apply": "Change request applied",
  "change.commit": "Changed",
  "change.cancel": "Change request cancelled",
  "change.rollback": "Change reverted",
  "change.override": "Changed without approval",
  "promotion.open": "Promotion proposed",
  "promotion.validate": "Promotion validated",
  "promotion.approve": "Promotion approved",
  "promotion.reject": "Promotion rejected",
  "promotion.execute": "Promoted",
  "promotion.cancel": "Promotion cancelled",
  "promotion.rollback": "Promotion reverted",
  "promotion.rollback-requested": "Promotion revert requested",
  "route.put": "Route changed",
  "route.delete": "Route deleted",
  "route.report": "Proxy status reported",
  "metric.put": "Metric changed",
  "metric.delete": "Metric deleted",
  "experiment.put": "Experiment changed",
  "experiment.delete": "Experiment deleted",
  "experiment.start": "Experiment started",
  "experiment.pause": "Experiment paused",
  "experiment.resume": "Experiment resumed",
  "experiment.ship": "Experiment ended: variant shipped",
  "experiment.keep": "Experiment ended: control kept",
  "experiment.archive": "Experiment archived",
  "experiment.outcomes": "Experiment results recorded",
  "schedule.move": "Schedule ran",
  "schedule.put": "Schedule saved",
  "schedule.drop": "Schedule deleted",
  "schedule.pause": "Schedule paused",
  "schedule.resume": "Schedule resumed",
  "token.create": "Token created",
  "token.revoke": "Token revoked",
  "member.offboard": "User offboarded",
  "token.bootstrap": "Bootstrap token created",
  "session.open": "Signed in",
  "person.sign-in": "Signed in",
  "session.close": "Signed out",
  "rollout.start": "Rollout started",
  "rollout.advance": "Rollout advanced",
  "rollout.gates": "Rollout gates changed",
  "rollout.pause": "Rollout paused",
  "rollout.resume": "Rollout resumed",
  "rollout.promote": "Rollout advanced",
  "rollout.complete": "Rollout completed",
  "rollout.approve": "Rollout step approved",
  "rollout.skip": "Rollout step skipped",
  "rollout.promote-full": "Rollout promoted to all users",
  "rollout.kill-all": "All rollouts aborted",
  "rollout.dismiss": "Rollout dismissed",
  "rollout.abort": "Rollout aborted",
  "rollout.rollback": "Rollout rolled back",
  "rollout.retry": "Rollout retried",
  "template.put": "Plan template saved",
  "template.delete": "Plan template deleted",
  "notification.create": "Notification target created",
  "notification.update": "Notification target changed",
  "notification.delete": "Notification target deleted",
  "notification.test": "Notification target tested",
  "notification.reencrypt": "Notification target re-encrypted",
  "trigger.fire": "Trigger fired",
  "guard.start": "Guard started",
  "guard.pass": "Guard passed",
  "guard.revert": "Reverted by a guard",
  "guard.conflict": "Guard failed, not reverted",
  "guard.no-data": "Guard ended without data",
  "guard.inconclusive": "Guard inconclusive",
  "guard.cancel": "Guard cancelled",
};

/** describeVerb returns the label of an audit verb. */
export const describeVerb = (verb: string | undefined) => verbs[verb ?? ""] ?? (verb ?? "").replace(/[.-]/g, " ");
