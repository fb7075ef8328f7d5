// Titles that name an edit. Only the server's effect states what users get, so these make no claim about results. They count
// users' keys instead of naming them, because chat channels show titles.
import type { FlagJson } from "../api/hoist/v1/flag_pb";
import type { SegmentJson } from "../api/hoist/v1/segment_pb";
import { type Definition, diffDefinitions } from "../shared/diff";
import { without } from "./draft";
import { isEnabledTargetList } from "../shared/flag-edits";
import { capitalized, counted, listNames } from "../shared/format";

/** The placeholder of the flag or segment in a phrase. The first one becomes the key, and the others "it". */
const subject = "\0";

const limitOf = ({ until = {} }: Definition, keys: string[]) =>
  keys.every((key) => Object.hasOwn(until, key)) ? " for a limited time" : "";

/** endPhrases describes the edited end dates of the keys that both versions list. */
function endPhrases({ until: was = {} }: Definition, { until: is = {} }: Definition, addedOrRemoved: string[]): string[] {
  const edited = without(Object.keys({ ...was, ...is }), addedOrRemoved).filter((key) => was[key] !== is[key]);
  const verb = edited.every((key) => !is[key]) ? "remove the" : edited.every((key) => !was[key]) ? "set an" : "change the";
  return edited.length > 0 ? [`${verb} end date for ${counted(edited.length, "key")} in ${subject}`] : [];
}

function joinPhrases(key: string, phrases: string[]): string {
  const shown = phrases.length > 3 ? [...phrases.slice(0, 2), `make ${phrases.length - 2} more changes`] : phrases;
  return capitalized(
    listNames(shown)
      .replace(subject, () => key)
      .replaceAll(subject, "it"),
  );
}

function fieldPhrase(labels: string[]): string {
  const names = labels.map((label) => label.charAt(0).toLowerCase() + label.slice(1));
  return names.length > 0 ? `change the ${listNames(names)} of ${subject}` : `edit ${subject}`;
}

/** flagTitle names an edit for which the server has no title, because it changes no result. */
export function flagTitle(before: FlagJson, after: FlagJson): string {
  const labelsOf = (edited: FlagJson) => diffDefinitions("flag", before, edited).map((d) => d.label);
  const kept = after.rules?.filter((rule) => isEnabledTargetList(rule) || before.rules?.some(({ id }) => id === rule.id)) ?? [];
  const addsRule = after.rules?.length === kept.length + 1 && labelsOf({ ...after, rules: kept }).length === 0;
  const others = addsRule ? [] : labelsOf({ ...after, enabled: before.enabled });
  const phrases = [
    ...(addsRule ? [`add a rule to ${subject}`] : []),
    ...(!before.enabled === !after.enabled ? [] : [`turn ${after.enabled ? "on" : "off"} targeting for ${subject}`]),
  ];
  return joinPhrases(after.key ?? "", phrases.length === 0 || others.length > 0 ? [...phrases, fieldPhrase(others)] : phrases);
}

/** describesEdit reports whether a title names its flag, as every generated title does. An edit can make such a title false. */
export const describesEdit = (title: string, key = ""): boolean => title.split(/[\s:,]+/).includes(key);

/** segmentTitle describes an edit of a segment, such as "Add 2 keys to beta-testers". */
export function segmentTitle(before: SegmentJson, after: SegmentJson): string {
  const phrase = (verb: string, keys: string[], preposition: string) =>
    keys.length > 0 ? [`${verb} ${counted(keys.length, "key")} ${preposition} ${subject}`] : [];
  const [added, removed] = [without(after.include, before.include), without(before.include, after.include)];
  const others = diffDefinitions("segment", { ...before, include: [], exclude: [] }, { ...after, include: [], exclude: [] });
  const phrases = [
    ...phrase("add", added, "to").map((text) => text + limitOf(after, added)),
    ...endPhrases(before, after, [...added, ...removed]),
    ...phrase("remove", removed, "from"),
    ...phrase("exclude", without(after.exclude, before.exclude), "from"),
    ...phrase("stop excluding", without(before.exclude, after.exclude), "from"),
  ];
  const needsFields = phrases.length === 0 || others.some((d) => d.label === "Rules");
  return joinPhrases(after.key ?? "", needsFields ? [...phrases, fieldPhrase(others.map((d) => d.label))] : phrases);
}
