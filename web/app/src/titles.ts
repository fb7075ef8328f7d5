// Generates the titles of change requests. A title is stored, so it has no time, which would be in the author's zone.
import type { FlagJson, RuleJson, ServeJson } from "./api/hoist/v1/flag_pb";
import type { SegmentJson } from "./api/hoist/v1/segment_pb";
import { type Definition, diffDefinitions } from "./diff";
import { without } from "./draft";
import { isEnabledTargetList, targetKeys, targetRules } from "./flag-edits";
import { capitalized, listNames } from "./format";
import { conditionText, isFeature, percent, shares, valueText } from "./served";

/** usersOf names the users of a rule by its condition, such as "users whose plan is pro". */
function usersOf(rule: RuleJson): string {
  const [first, ...rest] = rule.if ?? [];
  const listsUsers = first?.operator === "segment" || (first?.attribute === "targetingKey" && first.operator === "in");
  if (listsUsers && !first.negate && rest.length === 0) {
    return listNames(targetKeys(rule));
  }
  const condition = conditionText(rule);
  return first ? `users ${first.attribute && condition.startsWith(first.attribute) ? "whose" : "if"} ${condition}` : "everyone";
}

/** The placeholder of the flag in a phrase. The first one becomes the key, and the others "it". */
const subject = "\0";

function servePhrase(flag: FlagJson, serve: ServeJson | undefined, users: string): string {
  const parts = shares(serve).filter(({ variant }) => !serve?.split || isFeature(flag, variant));
  const [{ variant, percent: size } = { variant: flag.off, percent: 100 }] = parts;
  if (parts.length > 1) {
    return `split ${subject} between ${listNames(parts.map((p) => p.variant))} for ${users}`;
  }
  const audience = size === 100 ? users : `${percent(size)} of ${users.replace(/^everyone$/, "users")}`;
  if (flag.type !== "boolean") {
    return `set ${subject} to ${variant} for ${audience}`;
  }
  return isFeature(flag, variant) ? `release ${subject} to ${audience}` : `turn ${subject} off for ${audience}`;
}

const differs = (before: FlagJson, after: FlagJson) => diffDefinitions("flag", before, after).length > 0;

const keysOf = (flag: FlagJson, variant?: string) =>
  targetRules(flag).flatMap((r) => (!variant || r.then?.variant === variant ? targetKeys(r) : []));

const limitOf = ({ until = {} }: Definition, keys: string[]) =>
  keys.every((key) => Object.hasOwn(until, key)) ? " for a limited time" : "";

/** endPhrases describes the edited end dates of the keys that both versions list. */
function endPhrases({ until: was = {} }: Definition, { until: is = {} }: Definition, addedOrRemoved: string[]): string[] {
  const edited = without(Object.keys({ ...was, ...is }), addedOrRemoved).filter((key) => was[key] !== is[key]);
  const verb = edited.every((key) => !is[key]) ? "remove the" : edited.every((key) => !was[key]) ? "set an" : "change the";
  return edited.length > 0 ? [`${verb} end date for ${listNames(edited)} in ${subject}`] : [];
}

function targetPhrases(before: FlagJson, after: FlagJson): string[] {
  const removed = without(keysOf(before), keysOf(after));
  const additions = (after.variants ?? []).flatMap(({ key: variant }) => {
    const added = without(keysOf(after, variant), keysOf(before, variant));
    return added.length > 0 ? servePhrase(after, { variant }, listNames(added) + limitOf(after, added)) : [];
  });
  const ends = endPhrases(before, after, [...removed, ...without(keysOf(after), keysOf(before))]);
  return [...additions, ...ends, ...(removed.length > 0 ? [`remove ${listNames(removed)} from ${subject}`] : [])];
}

function rulePhrases(before: FlagJson, after: FlagJson): string[] {
  const [was = [], is = []] = [before, after].map(({ rules }) => rules?.filter((r) => !isEnabledTargetList(r)));
  const edits = is.flatMap((rule) => {
    const old = was.find(({ id }) => id === rule.id);
    if (rule.disabled) {
      return old && !old.disabled ? `disable the rule for ${usersOf(rule)} in ${subject}` : [];
    }
    const isEdited = !old || differs({ rules: [{ ...old, description: rule.description }] }, { rules: [rule] });
    return isEdited ? servePhrase(after, rule.then, usersOf(rule)) : [];
  });
  const removed = was.filter((old) => !is.some(({ id }) => id === old.id));
  return [...edits, ...removed.map((rule) => `remove the rule for ${usersOf(rule)} from ${subject}`)];
}

/** audiencePhrases describes who gets what. The default comes first, so that a shortened title keeps the widest change. */
function audiencePhrases(before: FlagJson, after: FlagJson): string[] {
  const hasExceptions = after.rules?.some((r) => !r.disabled && r.then?.variant !== after.default?.variant);
  const isDefaultEdited = differs({ default: before.default }, { default: after.default });
  return [
    ...(isDefaultEdited ? [servePhrase(after, after.default, hasExceptions ? "all other users" : "everyone")] : []),
    ...targetPhrases(before, after),
    ...rulePhrases(before, after),
  ];
}

function flagPhrases(before: FlagJson, after: FlagJson): string[] {
  if (before.enabled && !after.enabled) {
    return [`turn ${subject} off`];
  }
  if (after.enabled && !before.enabled) {
    const launched = audiencePhrases({ default: { variant: after.off } }, after);
    return launched.length > 0 ? launched : [`turn on targeting for ${subject}`];
  }
  if (differs({ value: before.value }, { value: after.value }) && typeof after.value !== "object") {
    return [`set ${subject} to ${valueText(after.value)}`];
  }
  const phrases = audiencePhrases(before, after);
  return after.enabled ? phrases : phrases.map((phrase, i) => (i === 0 ? `prepare to ${phrase}` : phrase));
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

/** flagTitle describes an edit of a flag, such as "Release new-checkout to acme". */
export function flagTitle(before: FlagJson, after: FlagJson): string {
  const phrases = flagPhrases(before, after);
  return joinPhrases(
    after.key ?? "",
    phrases.length > 0 ? phrases : [fieldPhrase(diffDefinitions("flag", before, after).map((d) => d.label))],
  );
}

/** isGeneratedTitle reports whether a title describes an edit. It may be shortened, or have the format "KEY: changes" of earlier releases. */
export function isGeneratedTitle(title: string, before: FlagJson, after: FlagJson): boolean {
  const generated = flagTitle(before, after);
  return (
    title.startsWith(`${after.key}: `) || (title.endsWith("…") ? generated.startsWith(title.slice(0, -1)) : title.startsWith(generated))
  );
}

/** segmentTitle describes an edit of a segment, such as "Add acme to beta-testers". */
export function segmentTitle(before: SegmentJson, after: SegmentJson): string {
  const phrase = (verb: string, keys: string[], preposition: string) =>
    keys.length > 0 ? [`${verb} ${listNames(keys)} ${preposition} ${subject}`] : [];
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
