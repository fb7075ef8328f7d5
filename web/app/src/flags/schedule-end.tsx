// The dialog that moves the end of a window or a repetition while it is in effect.
import { signal } from "@preact/signals";
import { api } from "../server/api";
import type { ScheduleJson } from "../api/hoist/v1/schedule_pb";
import { formatInstant, toLocalInput } from "../shared/local-time";
import { DateTimeInput } from "../parts/date-time";
import { openDialog } from "../parts/dialog";
import { shownSchedules } from "../shared/shown-objects";
import { dryRun, isProtected, reportWrite, write } from "../server/write";
import { weekAfter } from "./draft-timing";
import { withControls } from "../shared/schedule-controls";
import { WriteEffect } from "../parts/effect";
import { endOf } from "../segments/segment-end-date";

/** editScheduleEnd replaces the schedules of a change with copies that have another end. The server continues them without a gap. */
export async function editScheduleEnd(environment: string, [first = {}]: ScheduleJson[]): Promise<void> {
  const { id, flag, end, timezone, metadata: { group } = {} } = first;
  // The timeline omits a daily end that has no run left, but a later end gives it further runs.
  const { schedules: all = [] } = await api.read("ScheduleService/List", { environment, flag });
  const schedules = all
    .filter((s) => (group ? s.metadata?.group === group : s.id === id))
    .sort((a, b) => (a.id ?? "").localeCompare(b.id ?? "", "en", { numeric: true }));
  const shown = shownSchedules(environment, schedules);
  const typed = signal(toLocalInput(end, timezone) || weekAfter(""));
  const request = () => ({
    schedules: shown.value.map((s) => ({ ...withControls(s), end: endOf(typed.value) })),
    replaces: schedules.map((s) => s.id ?? ""),
  });
  openDialog({
    title: `Change the end for ${flag}`,
    effect: () =>
      typed.value === toLocalInput(end, timezone) ? (
        <p class="previewed muted">Choose another end to see the effect.</p>
      ) : (
        <WriteEffect dryRun={async () => dryRun("ScheduleService/Create", request())} inputs={[typed.value]} />
      ),
    text: "This change is in effect, and continues without interruption. To edit anything else, wait for this period to end, or end it now.",
    wide: true,
    more: () => (
      <div class="field">
        <label for="schedule-end">Ends at</label>
        <DateTimeInput id="schedule-end" value={typed.value} change={(time) => (typed.value = time)} />
      </div>
    ),
    action: isProtected(environment) ? "Propose" : "Save",
    shows: [shown],
    act: async () => {
      const time = formatInstant(endOf(typed.value) ?? "");
      const { receipt } = await write("ScheduleService/Create", request(), `End the change of ${flag} on ${time}`);
      reportWrite(receipt, `The change ends on ${time}.`);
    },
  });
}
