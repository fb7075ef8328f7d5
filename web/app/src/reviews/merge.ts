// Asks the server to merge a draft with a version that another user saved in the meantime.
import { api } from "../server/api";
import type { FlagJson, MergeConflictJson } from "../api/hoist/v1/flag_pb";
import type { SegmentJson } from "../api/hoist/v1/segment_pb";
import type { DraftRule } from "../flags/draft";

export interface MergeResult<T> {
  /** Holds the draft's side of every conflict whose path is not in keepStored. */
  merged: T;
  conflicts: MergeConflictJson[];
}

/** Merge applies the edits from base to edited to the stored version. */
export type Merge<T> = (environment: string, base: T, edited: T, stored: T, keepStored?: string[]) => Promise<MergeResult<T>>;

export const mergeFlag: Merge<FlagJson> = async (environment, base, draft, stored, keepStored) => {
  const draftRules: DraftRule[] = draft.rules ?? [];
  const edited = { ...draft, rules: draftRules.map(({ newId, ...rule }) => rule) };
  const { flag = {}, conflicts = [] } = await api.read("FlagService/Merge", { environment, base, edited, stored, keepStored });
  const rules = flag.rules?.map((rule): DraftRule => {
    const newId = draftRules.find((r) => r.id === rule.id)?.newId;
    return newId === undefined ? rule : { ...rule, newId };
  });
  return { merged: rules ? { ...flag, rules } : flag, conflicts };
};

export const mergeSegment: Merge<SegmentJson> = async (environment, base, edited, stored, keepStored) => {
  const { segment = {}, conflicts = [] } = await api.read("SegmentService/Merge", { environment, base, edited, stored, keepStored });
  return { merged: segment, conflicts };
};

/** conflictName names the value that both sides changed, such as "Default". */
export const conflictName = ({ label = "" }: MergeConflictJson): string =>
  label.replace(/^the (field )?/, "").replace(/^./, (first) => first.toUpperCase());
