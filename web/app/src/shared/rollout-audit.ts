// Labels the audit events of rollouts. An audit event has only a verb, so the audience comes from the rollout's event at the same revision.
import type { AuditRowJson } from "../api/hoist/v1/audit_pb";
import type { RolloutJson } from "../api/hoist/v1/rollout_pb";
import { describeEvent } from "./changes";
import { audience, stageAt } from "./rollout-steps";

/** isStepEvent reports whether the label of an audit event depends on the rollout's steps. */
export const isStepEvent = (row: AuditRowJson) =>
  Boolean(row.target?.startsWith("rollout/")) && /^rollout\.(start|retry|advance|promote|skip|approve)(\.override)?$/.test(row.verb ?? "");

/** describeStepEvent returns the label of an audit event, and whether the event is known to have kept the audience. */
export function describeStepEvent(row: AuditRowJson, r: RolloutJson | undefined): { label: string; sameAudience?: boolean } {
  const e = r?.events?.filter((e) => e.revision === row.revision).at(-1);
  if (!r || !e || !isStepEvent(row)) {
    return { label: describeEvent(row) };
  }
  const [from, to] = [stageAt(r, e.from ?? 0), stageAt(r, e.step ?? 0)];
  const action = describeEvent({ ...row, verb: row.verb?.replace(/\.override$/, "") });
  const override = e.override ? " (override)" : "";
  if (e.kind === "completed") {
    return { label: `Rollout completed${override}` };
  }
  if (e.move === "start" || e.move === "retry") {
    return { label: `${action} at ${audience(to)}${override}` };
  }
  if (from?.first !== to?.first) {
    return { label: `${e.move === "advance" ? "Rollout" : `${action},`} advanced from ${audience(from)} to ${audience(to)}${override}` };
  }
  const state = e.kind === "paused" || e.kind === "holding" ? "Rollout waiting" : "Rollout continued";
  return { label: `${e.move === "advance" ? state : action} at ${audience(to)}${override}`, sameAudience: true };
}
