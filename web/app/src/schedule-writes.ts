// Writes the schedules of one planned change. The API takes one schedule at a time; writes that need approval share one change request.
import type { ScheduleJson } from "./api/hoist/v1/schedule_pb";
import { errorText } from "./parts/dialog";
import { type Proposal, write, type Written } from "./write";

export type ScheduleMethod = "Pause" | "Resume" | "Delete";

/** following returns the proposal of a write that belongs to the same change as an earlier write. */
const following = (first: Written | undefined, proposal: Proposal): Proposal =>
  first?.receipt?.changeId ? { replaces: first.receipt.changeId } : proposal;

/** changeSchedules pauses, resumes or deletes schedules, and returns the first response. */
export async function changeSchedules(
  method: ScheduleMethod,
  environment: string,
  ids: string[],
  proposal: Proposal,
): Promise<Written | undefined> {
  let first: Written | undefined;
  for (const id of ids) {
    const written = await write(`ScheduleService/${method}`, { environment, id }, following(first, proposal));
    first ??= written;
  }
  return first;
}

/**
 * createSchedules creates schedules as one group, and then deletes those that they replace. If a write fails, it deletes the new schedules
 * or cancels their request, so that no part of the change runs alone.
 */
export async function createSchedules(
  environment: string,
  schedules: ScheduleJson[],
  replaced: string[],
  comment: string,
  proposal: Proposal,
): Promise<Written> {
  const group = crypto.getRandomValues(new Uint32Array(2)).join("-");
  const created: (Written & { schedule?: ScheduleJson })[] = [];
  try {
    for (const s of schedules) {
      const schedule = { ...s, environment, metadata: schedules.length > 1 ? { ...s.metadata, group } : undefined };
      created.push(await write("ScheduleService/Create", { schedule, write: { comment } }, following(created[0], proposal)));
    }
    await changeSchedules("Delete", environment, replaced, following(created[0], proposal));
  } catch (e) {
    const id = created[0]?.receipt?.changeId;
    const ids = created.flatMap(({ schedule }) => schedule?.id ?? []).reverse();
    await (id ? write("ChangeService/Move", { id, move: "cancel" }) : changeSchedules("Delete", environment, ids, proposal)).catch(() => {
      throw new Error(`Only a part of this change was ${id ? "proposed" : "scheduled"}. Cancel that part, and try again. ${errorText(e)}`);
    });
    throw e;
  }
  return created[0] ?? { proposed: false };
}
