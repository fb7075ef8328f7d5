// The field and the dialog that set the end dates of a segment's keys.
import type { SegmentJson } from "../api/hoist/v1/segment_pb";
import { toLocalInput } from "../shared/local-time";
import { withEnds } from "./member-edit";
import { formState } from "../parts/choices";
import { DateTimeInput } from "../parts/date-time";
import { openDialog } from "../parts/dialog";
import { futureInstant, tomorrowMorning } from "../parts/when-field";

export type EditDraft = (edit: (segment: SegmentJson) => SegmentJson) => void;

/** EndField edits an optional end date, as a local time. */
export function EndField({ end, change }: { end: string | undefined; change: (end: string | undefined) => void }) {
  return (
    <div class="stack">
      <label class="inline">
        <input type="checkbox" checked={end !== undefined} onChange={() => change(end === undefined ? tomorrowMorning() : undefined)} />
        Remove automatically on an end date
      </label>
      {end !== undefined && (
        <div class="field">
          <label for="key-end">Ends at</label>
          <DateTimeInput id="key-end" value={end} change={change} />
        </div>
      )}
    </div>
  );
}

/** endOf returns the instant of an EndField, or undefined if it has no date. It throws if the typed time cannot be used. */
export function endOf(end: string | undefined): string | undefined {
  const at = futureInstant(end ?? "");
  if (end !== undefined && !at) {
    throw new Error("Enter an end date in the future.");
  }
  return at;
}

/** editEnd sets or removes the end date of a key in the draft. */
export function editEnd(member: string, current: string | undefined, editDraft: EditDraft): void {
  const form = formState<{ end?: string }>({ end: toLocalInput(current) || tomorrowMorning() });
  openDialog({
    title: `End date of ${member}`,
    more: () => <EndField end={form.value.end} change={(end) => form.set({ end })} />,
    action: "Done",
    shows: [],
    act: () =>
      Promise.resolve(form.value.end)
        .then(endOf)
        .then((at) => editDraft((segment) => withEnds(segment, [member], at))),
  });
}
