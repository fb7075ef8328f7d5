// Works out what a promotion between two environments would change.
import type { ChangedItemJson } from "../api/hoist/v1/change_pb";
import type { ProblemJson } from "../api/hoist/v1/common_pb";
import type { EnvironmentJson } from "../api/hoist/v1/environment_pb";
import type { SegmentJson } from "../api/hoist/v1/segment_pb";
import { counted } from "../shared/format";
import { objectOf } from "../server/problems";
import { sourcesOf, targetsOf } from "../shared/promotion-paths";
import { failedBefore } from "../shared/risk";

/** choosePair returns the environments to compare. An environment without a source is the source itself. */
export function choosePair(all: EnvironmentJson[], selected: string, from: string | null): { source: string; target: string } {
  const others = all.map((e) => e.key ?? "").filter((key) => key !== selected);
  const source = others.find((key) => key === from) ?? sourcesOf(all, selected)[0];
  return source ? { source, target: selected } : { source: selected, target: targetsOf(all, selected)[0] ?? others[0] ?? "" };
}

/** A flag or config that can be selected, with everything that promoting it can change: its own item first, then its segments. */
export interface Candidate {
  key: string;
  kind: string;
  items: ChangedItemJson[];
}

/** ownItem returns the item of the flag itself, or undefined if only its segments differ. */
export const ownItem = (c: Candidate): ChangedItemJson | undefined => c.items.find((item) => item.kind !== "segment");

/** isLeftOut reports whether only a forced promotion writes the item of a comparison. */
export const isLeftOut = (item: ChangedItemJson | undefined): boolean => Boolean(item?.kept && !item.merged);

/** asMerged returns the item of a comparison as a promotion that is not forced writes it. */
export const asMerged = (item: ChangedItemJson): ChangedItemJson => (item.merged ? { ...item, after: item.merged } : item);

/** The target has a segment with this item's key, and its definition differs. */
const isExistingSegment = (item: ChangedItemJson) => item.kind === "segment" && item.change === "modified";

/** differingSegments returns the segments of the picked flags that the target already has, with another definition. */
export const differingSegments = (picked: Candidate[]): ChangedItemJson[] => [
  ...new Set(picked.flatMap((c) => c.items).filter(isExistingSegment)),
];

/** describeMembers summarizes the keys, the attribute and the rules of a segment. It first names the keys that the other segment lacks. */
export function describeMembers({ include = [], exclude = [], rules = [], by }: SegmentJson, other: SegmentJson = {}): string {
  const shared = new Set(other.include);
  const named = [...include.filter((key) => !shared.has(key)), ...include.filter((key) => shared.has(key))].slice(0, 3);
  const attribute = by || "targetingKey";
  const more = include.length > 3 ? ` and ${(include.length - 3).toLocaleString("en")} more` : "";
  const parts = [
    include.length > 0 && `includes ${named.join(", ")}${more} (by ${attribute})`,
    exclude.length > 0 && `excludes ${counted(exclude.length, "key")}${include.length > 0 ? "" : ` (by ${attribute})`}`,
    rules.length > 0 && `has ${counted(rules.length, "rule")}`,
  ];
  return parts.filter(Boolean).join("; ") || "is empty";
}

/** laterTargets returns the environments that a promotion from source reaches only through target. */
export const laterTargets = (all: EnvironmentJson[], source: string, target: string): string[] =>
  targetsOf(all, target).filter((key) => key !== source && !targetsOf(all, source).includes(key));

/** promotedItems returns the items that a promotion of the picked flags writes. Even a forced one copies only the replaced segments. */
export function promotedItems(picked: Candidate[], replaced: string[], force = false): ChangedItemJson[] {
  return [...new Set(picked.flatMap((c) => c.items))].flatMap((item) => {
    if (isExistingSegment(item) ? replaced.includes(item.key ?? "") : force) {
      return [{ ...item, kept: undefined }];
    }
    return isLeftOut(item) || (force && isExistingSegment(item)) ? [] : [asMerged(item)];
  });
}

/**
 * groupItems assigns the items of a comparison to the source's flags. A flag is also a candidate if only one of its segments differs. The
 * rest is what no selection promotes: items that only the target has, and segments that no flag uses.
 */
export function groupItems(items: ChangedItemJson[]): { candidates: Candidate[]; rest: ChangedItemJson[] } {
  const promoted = items.filter((i) => i.change !== "removed");
  const candidates = new Map(
    promoted
      .filter((i) => i.kind !== "segment")
      .map((i): [string, Candidate] => [i.key ?? "", { key: i.key ?? "", kind: i.kind ?? "", items: [i] }]),
  );
  for (const segment of promoted) {
    segment.usedBy?.forEach((key) => candidates.set(key, { key, kind: "flag", items: [...(candidates.get(key)?.items ?? []), segment] }));
  }
  const assigned = new Set([...candidates.values()].flatMap((c) => c.items));
  return { candidates: [...candidates.values()].sort((a, b) => a.key.localeCompare(b.key)), rest: items.filter((i) => !assigned.has(i)) };
}

/**
 * findRepeatedFailures returns, by key, the warning for each candidate whose promotion would serve what has failed in the target. dryRun
 * returns the warnings of a promotion. The server names only the first few failures, so it is asked again about the other candidates.
 */
export async function findRepeatedFailures(
  candidates: Candidate[],
  dryRun: (picked: Candidate[]) => Promise<ProblemJson[]>,
): Promise<Map<string, ProblemJson>> {
  const failures = new Map<string, ProblemJson>();
  for (let picked = candidates; picked.length > 0;) {
    const warnings = failedBefore(await dryRun(picked));
    for (const warning of warnings) {
      const { kind, key } = objectOf(warning);
      const isNamed = (item: ChangedItemJson) => item.key === key && (item.kind === "segment") === (kind === "segment");
      picked.filter((c) => c.items.some(isNamed)).forEach((c) => failures.set(c.key, warning));
    }
    const others = picked.filter((c) => !failures.has(c.key));
    picked = warnings.some((w) => !w.object) && others.length < picked.length ? others : [];
  }
  return failures;
}
