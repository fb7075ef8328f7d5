// The dialogs that add and remove single keys of a segment, and set their end dates.
import type { SegmentJson, SegmentStateJson } from "../api/hoist/v1/segment_pb";
import { localZone, toLocalInput } from "../local-time";
import { editMembers, listNames, type MemberList, otherList, withEnds } from "../member-edit";
import { formState, SelectField } from "../parts/choices";
import { DateTimeInput } from "../parts/date-time";
import { openDialog } from "../parts/dialog";
import { ListField } from "../parts/fields";
import { futureInstant, tomorrowMorning } from "../parts/when-field";
import { dryRun, isProtected, reportWrite, write } from "../write";
import { WriteEffect } from "./effect";

type EditDraft = (edit: (segment: SegmentJson) => SegmentJson) => void;

const lists = Object.entries({ include: "Included keys", exclude: "Excluded keys" });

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
          <label for="key-end">Ends at ({localZone()})</label>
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
    act: () =>
      Promise.resolve(form.value.end)
        .then(endOf)
        .then((at) => editDraft((segment) => withEnds(segment, [member], at))),
  });
}

/** addToDraft asks for keys, and adds them to a list of the draft. */
export function addToDraft(draft: SegmentJson, editDraft: EditDraft): void {
  const form = formState<{ keys: string[]; list: MemberList; end?: string }>({ keys: [], list: "include" });
  const add = (segment: SegmentJson) => editMembers(segment, form.value.list, "add", form.value.keys, true);
  const submit = () => {
    const [{ keys }, at] = [form.value, endOf(form.value.end)];
    if (keys.length === 0) {
      throw new Error("Enter at least one key.");
    }
    // A key that moves to the other list loses its date, which would otherwise mean the opposite.
    editDraft((segment) => withEnds(add(segment).segment, at ? keys : add(segment).overlap, at));
  };
  openDialog({
    title: `Add keys to ${draft.key}`,
    text: `Keys are compared with ${draft.by || "the targeting key"}.`,
    more: () => {
      const [{ keys, list }, { overlap }] = [form.value, add(draft)];
      return (
        <>
          <ListField id="key-lines" label="Keys, one per line" rows={4} items={keys} change={(keys) => form.set({ keys })} />
          <SelectField id="key-list" label="List" value={list} options={lists} change={(name) => form.set({ list: name as MemberList })} />
          <EndField end={form.value.end} change={(end) => form.set({ end })} />
          {overlap.length > 0 && (
            <p class="field-warning">
              No longer {listNames[otherList(list)]}: {overlap.join(", ")}
            </p>
          )}
        </>
      );
    },
    action: "Add",
    act: () => Promise.resolve().then(submit),
  });
}

/** confirmRemoval removes a key of a large segment. */
export function confirmRemoval(
  env: string,
  state: SegmentStateJson,
  list: MemberList,
  member: string,
  reload: () => Promise<unknown>,
): void {
  const { segment = {}, revision } = state;
  const edit = { environment: env, key: segment.key, remove: [member] };
  const put = () => ({
    environment: env,
    segment: { ...segment, exclude: segment.exclude?.filter((key) => key !== member) },
    write: { expectedRevision: revision },
  });
  openDialog({
    title: `Remove ${member}?`,
    effect: () => (
      <WriteEffect dryRun={() => (list === "include" ? dryRun("SegmentService/EditMembers", edit) : dryRun("SegmentService/Put", put()))} />
    ),
    text: `The key is removed from the ${listNames[list]} keys of ${segment.key} in ${env}.`,
    action: isProtected(env) ? "Propose" : "Remove",
    act: async () => {
      const title = `Remove ${member} from segment ${segment.key}`;
      const { receipt } = await (list === "include"
        ? write("SegmentService/EditMembers", edit, title)
        : write("SegmentService/Put", put(), title));
      reportWrite(receipt, `Removed: ${member}`);
      await reload();
    },
  });
}
