// The label of an audit event, with the audience if the event is a rollout step.
import { api } from "../server/api";
import type { AuditRowJson } from "../api/hoist/v1/audit_pb";
import type { RolloutJson } from "../api/hoist/v1/rollout_pb";
import { useLoaded } from "../server/loaded";
import { describeStepEvent, isStepEvent } from "../shared/rollout-audit";

const pending = new Map<string, Promise<unknown>>();

/** sharedRead lets the rows of a list share one request for the same object. */
export function sharedRead<T>(key: string, read: () => Promise<T>): Promise<T> {
  const request = (pending.get(key) as Promise<T> | undefined) ?? read().finally(() => pending.delete(key));
  pending.set(key, request);
  return request;
}

/** loadRolloutOf returns the rollout of a step event, and undefined for other events. */
export async function loadRolloutOf(row: AuditRowJson): Promise<RolloutJson | undefined> {
  const request = { environment: row.environment, id: row.target?.slice("rollout/".length) };
  return isStepEvent(row)
    ? (await sharedRead(`${row.environment} ${row.target}`, () => api.read("RolloutService/Get", request))).rollout
    : undefined;
}

/** EventLabel falls back to the label of the verb if the rollout cannot be read, for example because it is no longer retained. */
export function EventLabel({ row }: { row: AuditRowJson }) {
  const rollout = useLoaded(() => loadRolloutOf(row), `${row.target} ${row.revision}`);
  return <>{describeStepEvent(row, rollout.data).label}</>;
}
