// The dialogs that add and remove single keys of a segment.
import type { SegmentJson, SegmentStateJson } from "../api/hoist/v1/segment_pb";
import { editMembers, listNames, type MemberList, otherList } from "../member-edit";
import { formState, SelectField } from "../parts/choices";
import { openDialog } from "../parts/dialog";
import { ListField } from "../parts/fields";
import { dryRun, isProtected, reportWrite, write } from "../write";
import { WriteEffect } from "./effect";

type EditDraft = (edit: (segment: SegmentJson) => SegmentJson) => void;

const lists = Object.entries({ include: "Included keys", exclude: "Excluded keys" });

/** addToDraft asks for keys, and adds them to a list of the draft. */
export function addToDraft(draft: SegmentJson, editDraft: EditDraft): void {
  const form = formState<{ keys: string[]; list: MemberList }>({ keys: [], list: "include" });
  const add = (segment: SegmentJson) => editMembers(segment, form.value.list, "add", form.value.keys, true);
  openDialog({
    title: `Add keys to ${draft.key}`,
    text: `Keys are compared with ${draft.by || "the targeting key"}.`,
    more: () => {
      const [{ keys, list }, { overlap }] = [form.value, add(draft)];
      return (
        <>
          <ListField id="key-lines" label="Keys, one per line" rows={4} items={keys} change={(keys) => form.set({ keys })} />
          <SelectField id="key-list" label="List" value={list} options={lists} change={(name) => form.set({ list: name as MemberList })} />
          {overlap.length > 0 && (
            <p class="field-warning">
              No longer {listNames[otherList(list)]}: {overlap.join(", ")}
            </p>
          )}
        </>
      );
    },
    action: "Add",
    act: () =>
      form.value.keys.length > 0
        ? Promise.resolve(editDraft((segment) => add(segment).segment))
        : Promise.reject(new Error("Enter at least one key.")),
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
      const title = `Remove a key: segment ${segment.key}`;
      const { receipt } = await (list === "include"
        ? write("SegmentService/EditMembers", edit, title)
        : write("SegmentService/Put", put(), title));
      reportWrite(receipt, `Removed: ${member}`);
      await reload();
    },
  });
}
