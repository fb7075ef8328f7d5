// The dialog that edits a promotion of everything, or of the keys that match patterns.
import { signal } from "@preact/signals";
import type { CreatePromotionRequestJson, PromotionJson } from "../api/hoist/v1/promotion_pb";
import { openDialog, toast } from "../parts/dialog";
import { ListField, TextField } from "../parts/fields";
import { TimeField } from "../parts/time-field";
import { write } from "../server/write";
import { WriteEffect } from "../parts/effect";
import { confirmCreated, keptOptions } from "./promote";

export function editPromotion(edited: PromotionJson): void {
  const { sourceEnvironment, targetEnvironment, promotionType, keyPatterns = [], keepSegments = false, replaceSegments, notes } = edited;
  const options = keptOptions(edited);
  const form = signal({ promotionType, keyPatterns, keepSegments, force: edited.force ?? false, startAt: options.startAt });
  const reason = signal(notes ?? "");
  const change = (fields: Partial<typeof form.value>) => (form.value = { ...form.value, ...fields });
  const create = (dryRun: boolean) => {
    const { startAt, ...selection } = form.value;
    const request: CreatePromotionRequestJson = {
      ...selection,
      sourceEnvironment,
      targetEnvironment,
      keyPatterns: selection.promotionType === "PATTERN" ? selection.keyPatterns : undefined,
      replaceSegments,
      overwriteSegments: edited.overwriteSegments && !selection.keepSegments,
      notes: reason.value.trim(),
      validate: true,
    };
    return write("PromotionService/Create", { ...request, write: { ...options, startAt, dryRun } });
  };
  openDialog({
    title: `Promote from ${sourceEnvironment} to ${targetEnvironment}`,
    effect: () => <WriteEffect dryRun={() => create(true)} inputs={[form.value]} />,
    text: edited.allowed?.includes("cancel") && edited.status !== "CANCELLED" && "This replaces the edited promotion and its approvals.",
    wide: true,
    more: () => (
      <>
        <div class="field">
          <label for="promotion-type">What to promote</label>
          <select id="promotion-type" value={form.value.promotionType} onChange={(e) => change({ promotionType: e.currentTarget.value })}>
            <option value="FULL">Everything, and archive what {sourceEnvironment} has removed</option>
            <option value="PATTERN">Keys that match a pattern</option>
          </select>
        </div>
        {form.value.promotionType === "PATTERN" && (
          <ListField
            id="patterns"
            label="Patterns (one per line; * matches any text)"
            rows={2}
            items={form.value.keyPatterns}
            change={(items) => change({ keyPatterns: items })}
          />
        )}
        <label class="inline">
          <input type="checkbox" checked={form.value.keepSegments} onChange={(e) => change({ keepSegments: e.currentTarget.checked })} />{" "}
          Leave the segments in {targetEnvironment} as they are
          {replaceSegments && `, except ${replaceSegments.join(", ")}`}
        </label>
        <label class="inline">
          <input type="checkbox" checked={form.value.force} onChange={(e) => change({ force: e.currentTarget.checked })} /> Force an equal
          copy, and overwrite the edits in {targetEnvironment}
        </label>
        <TimeField
          id="promotion-start"
          label="Start time (optional)"
          value={form.value.startAt}
          change={(startAt) => change({ startAt })}
        />
        <TextField id="promotion-reason" label="Reason for the change" value={reason.value} change={(text) => (reason.value = text)} />
      </>
    ),
    action: "Propose",
    shows: [],
    act: async () => {
      const { promotion = {} } = await create(false);
      await confirmCreated(promotion, edited);
      toast.value = { text: "Promotion proposed." };
    },
  });
}
