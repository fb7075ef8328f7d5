// The browser's storage cannot hold the keys of a large segment, so its draft is stored with only the added and the removed keys.
import type { SegmentJson, SegmentStateJson } from "../api/hoist/v1/segment_pb";
import { type SegmentDraft, without } from "./draft";

const maxStoredKeys = 10_000;

export const withoutKeys = (segment: SegmentJson): SegmentJson => ({ ...segment, include: undefined, exclude: undefined });

/** compactDraft returns the form in which a draft is stored. */
export function compactDraft(draft: SegmentDraft): SegmentDraft {
  const [saved, edited] = [draft.base.segment ?? {}, draft.segment];
  if ([saved, edited].every(({ include = [], exclude = [] }) => include.length + exclude.length <= maxStoredKeys)) {
    return draft;
  }
  const compare = (before?: string[], after?: string[]) =>
    before === after ? { add: [], remove: [] } : { add: without(after, before), remove: without(before, after) };
  const keyEdits = { include: compare(saved.include, edited.include), exclude: compare(saved.exclude, edited.exclude) };
  return { ...draft, segment: withoutKeys(edited), base: { ...draft.base, segment: withoutKeys(saved) }, keyEdits };
}

/** expandDraft applies the key edits of a compact draft to the loaded segment. It returns undefined for such a draft until that is loaded. */
export function expandDraft(draft: SegmentDraft | undefined, loaded: SegmentStateJson | undefined): SegmentDraft | undefined {
  if (!draft?.keyEdits) {
    return draft;
  }
  if (!loaded?.segment) {
    return undefined;
  }
  const { keyEdits, segment, base, ...rest } = draft;
  const { include, exclude } = loaded.segment;
  const apply = (keys: string[] | undefined, { add, remove }: typeof keyEdits.include) =>
    add.length + remove.length === 0 ? keys : without(keys, remove).concat(without(add, keys));
  // The base mixes two versions. With the older revision, a put cannot overwrite an edit that either lacks.
  const revision = Number(loaded.revision) < Number(base.revision) ? loaded.revision : base.revision;
  return {
    ...rest,
    segment: { ...segment, include: apply(include, keyEdits.include), exclude: apply(exclude, keyEdits.exclude) },
    base: { ...base, revision, segment: { ...base.segment, include, exclude } },
  };
}
