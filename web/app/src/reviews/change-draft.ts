// Opens a flag or segment of a change request as a draft, and proposes that draft in the same request.
import { navigate, screen } from "../shared/address";
import { api } from "../server/api";
import type { ChangedItemJson, ChangeJson } from "../api/hoist/v1/change_pb";
import type { FlagJson } from "../api/hoist/v1/flag_pb";
import type { SegmentJson } from "../api/hoist/v1/segment_pb";
import { routeOf, scheduleOf } from "./change-forms";
import { decodeRecord } from "../shared/diff";
import { type Draft, draftOf, type EditedRequest, keepDraft, keepSegment, segmentDraftOf } from "../flags/draft";
import { toLocalInput } from "../shared/local-time";
import { mergeFlag, mergeSegment } from "./merge";
import { toast } from "../parts/dialog";
import { allows, isRevert } from "../shared/review-status";
import { cacheFlag } from "../server/store";
import type { Proposal } from "../server/write";
import { describesEdit } from "../flags/titles";

/** isEditable reports whether a request can be edited. For a request that was not applied and has ended, the edit is a new proposal. */
export const isEditable = (change: ChangeJson): boolean =>
  change.kind === "edit" &&
  !isRevert(change) &&
  (allows(change, "edit") || ["REJECTED", "FAILED", "CANCELLED"].includes(change.status ?? ""));

/** requestOf returns the request that an edit updates, or undefined if the edit is a new proposal. */
export function requestOf(change: ChangeJson, whole: boolean): EditedRequest | undefined {
  const { id = "", title = "", diffHash, timezone } = change;
  const startAt = change.scheduledAt ?? change.startAt; // a postponement changes only the former
  return allows(change, "edit")
    ? { id, title, diffHash, startAt, timezone, whole, needsApproval: Boolean(change.requiredApprovals) }
    : undefined;
}

/** isOneDraft reports whether a single draft can hold the whole request. */
const isOneDraft = (change: ChangeJson) => change.items?.length === 1;

/** editableItems returns the items that can be edited on their own: an existing flag or segment as a draft, and the others in a dialog. */
export function editableItems(change: ChangeJson): ChangedItemJson[] {
  const items = change.items ?? [];
  // A draft would drop the other items if it opens a new request, or replaces the whole content to resolve a conflict.
  const keepsOtherItems = isOneDraft(change) || (allows(change, "edit") && !change.blockers?.some((b) => b.code === "CONFLICT"));
  if (!isEditable(change) || !keepsOtherItems) {
    return [];
  }
  const isDefinition = (item: ChangedItemJson) =>
    ["flag", "config", "segment"].includes(item.kind ?? "") && (item.before || item.change === "added") && item.after;
  return items.filter(
    (item) =>
      // An edited schedule would be added to the other items, and not replace the proposed one.
      (isDefinition(item) || routeOf(item) || (items.length === 1 && scheduleOf(item))) &&
      !items.some((other) => other !== item && other.key === item.key && other.kind === item.kind),
  );
}

function reportExistingDraft(key: string, isSameChange: boolean): void {
  toast.value = isSameChange ? undefined : { harm: true, text: `${key} has unsaved edits. Save or discard them first.` };
}

/** openDraft goes to a flag with the draft of a planned change, unless the flag already has a draft. */
export function openDraft(env: string, draft: Draft): void {
  const { key = "" } = draft.flag;
  const existing = draftOf(env, key);
  if (existing) {
    reportExistingDraft(key, Boolean(draft.request) && existing.request?.id === draft.request?.id);
  } else {
    keepDraft(env, key, draft);
  }
  navigate(screen({ env, flag: key }));
}

/** editItem merges an item with the current version, and goes to the draft. If they conflict, the draft's merge notice shows both sides. */
export async function editItem(change: ChangeJson, { kind, key = "", ...item }: ChangedItemJson): Promise<void> {
  const { id = "", environment: env = "", baseRevision } = change;
  const request = requestOf(change, isOneDraft(change));
  const existing = kind === "segment" ? segmentDraftOf(env, key) : draftOf(env, key);
  if (existing) {
    reportExistingDraft(key, existing.request?.id === id);
  } else if (kind === "segment") {
    const { state = {} } = await api.read("SegmentService/Get", { environment: env, key });
    const [before = {}, after = {}] = [item.before, item.after].map((record) => decodeRecord<SegmentJson>(record));
    const { merged, conflicts } = await mergeSegment(env, before, after, state.segment ?? {});
    keepSegment(env, key, {
      ...(conflicts.length === 0
        ? { segment: merged, base: state }
        : { segment: after, base: { segment: before, revision: baseRevision } }),
      request: request && { ...request, until: after.until },
      later: request?.startAt && toLocalInput(request.startAt, request.timezone),
    });
  } else {
    const { state = {} } = await api.read("FlagService/Get", { environment: env, key });
    const [before = {}, after = {}] = [item.before, item.after].map((record) => decodeRecord<FlagJson>(record));
    const { merged, conflicts } = await mergeFlag(env, before, after, state.flag ?? {});
    cacheFlag(env, state);
    keepDraft(env, key, {
      ...(conflicts.length === 0 ? { flag: merged, base: state } : { flag: after, base: { flag: before, revision: baseRevision } }),
      problems: [],
      request: request && {
        ...request,
        until: after.until,
        hasGeneratedTitle: request.whole && describesEdit(request.title, key),
      },
      later: request?.startAt && toLocalInput(request.startAt, request.timezone),
    });
  }
  navigate(screen(kind === "segment" ? { env, at: "segments", segment: key } : { env, flag: key }));
}

/**
 * proposalFor returns how a draft is proposed. It fails if the draft's request has changed, so that no other edit is overwritten.
 * Set rename if the title repeats values that the edit can change. A typed title takes precedence.
 */
export async function proposalFor(request: EditedRequest | undefined, title: string, rename = false): Promise<Proposal> {
  if (!request) {
    return title;
  }
  const { change = {} } = await api.read("ChangeService/Get", { id: request.id });
  if (change.diffHash !== request.diffHash || !allows(change, "edit")) {
    throw new Error(
      "Nothing was proposed: the request was edited or closed after you opened this draft. Discard the draft, and open the request again.",
    );
  }
  return { replaces: request.id, whole: request.whole, title: request.newTitle?.trim() || (rename ? title : undefined) };
}
