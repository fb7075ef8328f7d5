// Computes the effect of adding, removing or replacing the keys of a segment.
import type { EditMembersRequestJson, SegmentJson } from "../api/hoist/v1/segment_pb";
import { same, without } from "../flags/draft";

export type MemberList = "include" | "exclude";

export type MemberAction = "add" | "remove" | "replace";

export const listNames: Record<MemberList, string> = { include: "included", exclude: "excluded" };

export const otherList = (list: MemberList): MemberList => (list === "include" ? "exclude" : "include");

export interface MemberEdit {
  /** The segment after the edit. */
  segment: SegmentJson;
  /** The given keys, without those that were skipped. */
  keys: string[];
  added: number;
  removed: number;
  /** The given keys that are in the other list. A key cannot be in both, so they are either moved or skipped. */
  overlap: string[];
}

/** editMembers applies an action with unique keys to one list. Keys that stay keep their position. */
export function editMembers(
  segment: SegmentJson,
  list: MemberList,
  action: MemberAction,
  given: string[],
  moveOverlap: boolean,
): MemberEdit {
  const before = segment[list] ?? [];
  const other = segment[otherList(list)] ?? [];
  const [inList, inOther] = [new Set(before), new Set(action === "remove" ? [] : other)];
  const keys = moveOverlap ? given : given.filter((key) => !inOther.has(key));
  const named = new Set(keys);
  const kept = action === "add" ? before : before.filter((key) => named.has(key) === (action === "replace"));
  const added = action === "remove" ? [] : keys.filter((key) => !inList.has(key));
  const overlap = given.filter((key) => inOther.has(key));
  const moved = moveOverlap && overlap.length > 0 ? { [otherList(list)]: other.filter((key) => !named.has(key)) } : {};
  // A key that moves to the other list loses its end date too, which would otherwise mean the opposite.
  const undated = segment.until ? without(before, kept).concat(moveOverlap ? overlap : []) : [];
  const edited = { ...segment, [list]: kept.concat(added), ...moved };
  return {
    segment: undated.length > 0 ? withEnds(edited, undated, undefined) : edited,
    keys,
    added: added.length,
    removed: before.length - kept.length,
    overlap,
  };
}

/** withEnds sets the end date of keys, or removes it if at is undefined. */
export function withEnds(segment: SegmentJson, keys: string[], at: string | undefined): SegmentJson {
  const ends = new Map(Object.entries(segment.until ?? {}));
  keys.forEach((key) => (at ? ends.set(key, at) : ends.delete(key)));
  return { ...segment, until: ends.size > 0 ? Object.fromEntries(ends) : undefined };
}

/** incrementalEdit returns the EditMembers request that turns a segment into its draft, or undefined if only a put can do that. */
export function incrementalEdit(saved: SegmentJson, draft: SegmentJson): EditMembersRequestJson | undefined {
  const otherFields = ({ include, until, ...others }: SegmentJson) => others;
  const [before, after] = [new Map(Object.entries(saved.until ?? {})), new Map(Object.entries(draft.until ?? {}))];
  const hasNewEnd = (key: string) => before.get(key) !== after.get(key);
  if (!same(otherFields(saved), otherFields(draft)) || draft.exclude?.some(hasNewEnd)) {
    return undefined;
  }
  const known = new Set(saved.include);
  const add = (draft.include ?? []).filter((key) => !known.has(key) || hasNewEnd(key));
  const [until, ...otherEnds] = new Set(add.map((key) => after.get(key) ?? (before.has(key) ? "none" : undefined)));
  return otherEnds.length > 0 ? undefined : { key: draft.key, add, remove: without(saved.include, draft.include), until };
}
