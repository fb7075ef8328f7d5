// Unsaved edits of flags and segments. A draft survives navigation, reloads and concurrent saves by other users.
import { signal } from "@preact/signals";
import type { FlagJson, FlagStateJson, RuleJson } from "../api/hoist/v1/flag_pb";
import type { ProblemJson } from "../api/hoist/v1/common_pb";
import type { SegmentJson, SegmentStateJson } from "../api/hoist/v1/segment_pb";

/** The change request that a draft updates. It carries over to the next version of the draft. */
export interface EditedRequest {
  id: string;
  title: string;
  diffHash?: string;
  startAt?: string;
  /** The time zone in which startAt was chosen. */
  timezone?: string;
  /** The draft is the request's only item. */
  whole: boolean;
  needsApproval: boolean;
  /** The end dates that the request proposes. */
  until?: FlagJson["until"];
  /** The title describes the earlier edits, so it is replaced. */
  hasGeneratedTitle?: boolean;
  /** The title that the user has typed. Unless it is blank, it replaces the title. */
  newTitle?: string;
}

export const withTitle = (request: EditedRequest | undefined, newTitle: string | undefined) => request && { ...request, newTitle };

/** When a draft takes effect. The times are local, as they are typed. */
export interface Timing {
  /** The start, or undefined for "Now". */
  later?: string;
  /** When the saved flag applies again, or undefined for a permanent change. */
  until?: string;
  /** The days on which the change repeats, as in a cron expression. */
  weekdays?: string;
  /** The time of day at which each repetition ends. */
  dailyEnd?: string;
}

/** The optional fields of a draft, except error, carry over to its next version. */
export interface Draft extends Timing {
  flag: FlagJson;
  /** The version that the draft started from. Its revision is the expected revision of the save. */
  base: FlagStateJson;
  /** The validation problems of the last save. The next edit clears them. */
  problems: ProblemJson[];
  /** Why the last save failed. The next edit clears it. */
  error?: string;
  /** The audit comment. */
  comment?: string;
  /** The duration of the edit's guard, or "off". Without it, the environment's default applies. */
  guard?: string;
  request?: EditedRequest;
  /** The new position of the targeting switch. It can equal the saved definition, if a schedule holds the switch in the other position. */
  switched?: boolean;
  /** The author has confirmed that the default serves the off variant. See pilot.ts. */
  hasChosenDefault?: boolean;
  /** Whether plans continue although the draft removes or narrows a rule. It is undefined until the author has chosen. */
  keepPlans?: boolean;
  /** The draft's enable also resumes the plans that the disable holds. */
  resumes?: boolean;
  /** The IDs of the schedules that the draft replaces. */
  replaces?: string[];
  /** Describes the last concurrent edit that was merged into the draft. */
  mergeNote?: string;
  /** A save was sent, and has had no definite response. */
  unconfirmed?: boolean;
}

/** A rule keeps its ID while it is in a draft, because merges and the editor identify it by that ID. newId replaces the ID on saving. */
export type DraftRule = RuleJson & { newId?: string };

export interface SegmentDraft {
  segment: SegmentJson;
  base: SegmentStateJson;
  /** The typed start time, or undefined for now. */
  later?: string;
  request?: EditedRequest;
  /** Whether plans continue although a flag loses its last user. It is undefined until the author has chosen. */
  keepPlans?: boolean;
  /** A save was sent, and has had no definite response. */
  unconfirmed?: boolean;
  /** Set in a large draft from the browser's storage, whose segment and base have no keys. See compact-draft.ts. */
  keyEdits?: Record<"include" | "exclude", { add: string[]; remove: string[] }>;
}

/** Keyed by "environment/flag". */
export const drafts = signal<ReadonlyMap<string, Draft>>(new Map());

const draftKey = (env: string, key: string) => `${env}/${key}`;

export const draftOf = (env: string, key: string) => drafts.value.get(draftKey(env, key));

/** saveSubject identifies the save of a draft among the pending writes. */
export const saveSubject = (kind: "flag" | "segment", env: string, key: string) => `${kind}/${draftKey(env, key)}`;

/**
 * isUnconfirmed reports whether the next version of a draft has a save without a result. Such a draft stays even if its edits are undone,
 * because that does not stop the save. The mark ends when the draft is based on a newer revision.
 */
const isUnconfirmed = (next: Draft | SegmentDraft, earlier: Draft | SegmentDraft | undefined): boolean =>
  next.base.revision === earlier?.base.revision && Boolean(next.unconfirmed ?? earlier?.unconfirmed);

export function keepDraft(env: string, key: string, draft: Draft | undefined): void {
  const all = new Map(drafts.value);
  const earlier = all.get(draftKey(env, key));
  const next = draft && { ...earlier, error: undefined, ...draft, unconfirmed: isUnconfirmed(draft, earlier) };
  if (next && (next.unconfirmed || next.request || next.replaces || next.switched !== undefined || !same(next.flag, next.base.flag))) {
    all.set(draftKey(env, key), next);
  } else {
    all.delete(draftKey(env, key));
  }
  drafts.value = all;
}

export const segmentDrafts = signal<ReadonlyMap<string, SegmentDraft>>(new Map());

export const segmentDraftOf = (env: string, key: string): SegmentDraft | undefined => segmentDrafts.value.get(draftKey(env, key));

/** keepSegment stores the draft of a segment, or drops it if it changes nothing and belongs to no request. */
export function keepSegment(env: string, key: string, draft: SegmentDraft | undefined): void {
  // The identity check avoids serializing a million unchanged keys on every keystroke.
  const edited = (["include", "exclude", "rules", "until"] as const).some((field) => {
    const [mine, saved] = [draft?.segment[field], draft?.base.segment?.[field]];
    return mine !== saved && !same(mine ?? [], saved ?? []);
  });
  const all = new Map(segmentDrafts.value);
  const earlier = all.get(draftKey(env, key));
  const request = draft?.request ?? earlier?.request;
  const unconfirmed = draft && isUnconfirmed(draft, earlier);
  if (draft && (request || edited || unconfirmed)) {
    all.set(draftKey(env, key), { later: earlier?.later, ...draft, request, unconfirmed });
  } else {
    all.delete(draftKey(env, key));
  }
  segmentDrafts.value = all;
}

export const same = (a: unknown, b: unknown) => JSON.stringify(a) === JSON.stringify(b);

/** without returns the items of list that are not in others. */
export function without(list: string[] = [], others: string[] = []): string[] {
  const known = new Set(others);
  return list.filter((member) => !known.has(member));
}
