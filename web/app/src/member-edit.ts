// Computes the effect of adding, removing or replacing the keys of a segment.
import type { SegmentJson } from "./api/hoist/v1/segment_pb";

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
  return {
    segment: { ...segment, [list]: kept.concat(added), ...moved },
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
