// The actions that lead out of a request's status or blockers.
import { navigate, screen } from "../shared/address";
import { objectOf } from "../server/problems";
import type { ChangeJson } from "../api/hoist/v1/change_pb";
import type { PromotionJson } from "../api/hoist/v1/promotion_pb";
import { editableItems, editItem, isEditable, openDraft, requestOf } from "./change-draft";
import { proposedFlag, proposedRollout, proposedSchedules, proposedTemplate } from "./change-forms";
import { isReturnedPromotion } from "./inbox";
import type { BarAction } from "../parts/action-bar";
import { onDemand } from "../parts/dialog";
import type { Verb } from "../shared/permissions";
import { allows, isRevert } from "../shared/review-status";
import { canProposeAgain, proposeAgain } from "./propose-again";
import { flags } from "../server/store";
import { describesEdit } from "../flags/titles";
import { draftOfSchedules } from "../flags/draft-schedules";

/** RequestAction is offered only to users who have the permission verb, if it has one. */
export interface RequestAction extends BarAction {
  verb?: Verb;
}

const putVerbs: Record<string, Verb> = { segment: "segment.put", schedule: "schedule.put", route: "route.put" };

/** formOf returns the action that opens the form of a request with its values, if the request has such a form. */
function formOf(change: ChangeJson, done: () => void): { verb: Verb; open: () => void } | undefined {
  const [env, request] = [change.environment ?? "", requestOf(change, true)];
  const [rollout, schedules, flag] = [proposedRollout(change), proposedSchedules(change), proposedFlag(change)];
  if (rollout) {
    return { verb: "rollout.start", open: () => navigate(screen({ env, start: rollout.flag, request: change.id })) };
  }
  if (proposedTemplate(change)) {
    return { verb: "template.put", open: () => navigate(screen({ env, template: "", request: change.id })) };
  }
  const base = flags.value.get(env)?.get(schedules[0]?.flag ?? "");
  const draft = base?.flag && draftOfSchedules(base.flag, schedules);
  if (draft) {
    const hasGeneratedTitle = describesEdit(change.title ?? "", draft.flag.key);
    return {
      verb: "schedule.put",
      open: () => openDraft(env, { ...draft, base, request: request && { ...request, hasGeneratedTitle }, problems: [] }),
    };
  }
  return (
    flag && {
      verb: "flag.put",
      open: () => onDemand(async () => (await import("../flags/new-flag")).editNewFlag(env, flag, request, done)),
    }
  );
}

/** editActions returns the ways to edit a request. They are the next step if it was returned or has a conflict. */
export function editActions(change: ChangeJson, promotion: PromotionJson | undefined, done: () => void): RequestAction[] {
  const { environment: env, blockers = [] } = change;
  const needsEdit = change.status === "CHANGES_REQUESTED" || blockers.some((b) => b.code === "CONFLICT");
  if (promotion) {
    const label = allows(change, "cancel") && change.status !== "CANCELLED" ? "Edit" : "Edit as a new draft";
    const target =
      promotion.promotionType === "SELECTIVE"
        ? { href: screen({ env, at: "pipeline", from: promotion.sourceEnvironment, request: promotion.id }) }
        : { run: () => onDemand(async () => (await import("./promotion-edit")).editPromotion(promotion)) };
    return promotion.executedAt ? [] : [{ verb: "promotion.open", label, isNextStep: isReturnedPromotion(change), ...target }];
  }
  const asNew = allows(change, "edit") ? "" : " as a new draft";
  const form = isEditable(change) ? formOf(change, done) : undefined;
  if (form) {
    return [{ verb: form.verb, label: `Edit${asNew}`, isNextStep: needsEdit, run: form.open }];
  }
  const items = editableItems(change);
  if (items.length > 0) {
    return items.map((item) => ({
      verb: putVerbs[item.kind ?? ""] ?? "flag.put",
      label: `Edit${change.items?.length === 1 ? "" : ` ${item.key}`}${asNew}`,
      isNextStep: needsEdit,
      run: () =>
        onDemand(async () => (item.before ? editItem(change, item) : (await import("./new-item")).editNewItem(change, item, done))),
    }));
  }
  const offersProposal = allows(change, "edit") ? needsEdit : isEditable(change) && (change.items?.length ?? 0) > 1;
  const experiments = needsEdit ? (change.items ?? []).filter((item) => item.kind === "experiment") : [];
  const proposal: RequestAction = {
    verb: "change.edit",
    label: "Propose again",
    isNextStep: needsEdit,
    run: () => onDemand(() => proposeAgain(change, done)),
  };
  return [
    ...(offersProposal && canProposeAgain(change) ? [proposal] : []),
    ...experiments.map(({ key }) => ({ label: `Open ${key}`, isNextStep: true, href: screen({ env, experiment: key }) })),
  ];
}

/** editAlternative explains how to correct a request for which editActions is empty. It returns "" if there is nothing to correct. */
export function editAlternative(change: ChangeJson): string {
  const isOpen = allows(change, "cancel") && change.status !== "CANCELLED";
  if (change.kind !== "edit" || !(isOpen || change.status === "REJECTED" || change.status === "FAILED")) {
    return "";
  }
  const first = isOpen ? "cancel this request, and " : "";
  if (change.revertedPromotionId) {
    return `A revert cannot be edited. To restore only a part, ${first}edit the flags themselves. To propose it again, open the promotion.`;
  }
  if (isRevert(change)) {
    return `A revert cannot be edited. To restore another state, ${first}choose a time under Activity.`;
  }
  const isProceeding = change.status === "PENDING" || change.status === "APPROVED";
  return isProceeding ? "" : `This request cannot be edited here. To correct it, ${first}propose the change again.`;
}

/** unblockActions returns links to the screens where the cause of a blocker is removed, unless a single edit removes it. */
export function unblockActions(change: ChangeJson, edits: RequestAction[]): RequestAction[] {
  const { environment: env, progress: { obstacles: blockers = [] } = {} } = change;
  const isSolvedByEdit = edits.length === 1 && edits[0]?.isNextStep && change.items?.length === 1;
  const blocking = isSolvedByEdit
    ? []
    : blockers.map((b) => objectOf(b.code === "FROZEN" ? {} : b.detail)).flatMap(({ kind, key }) => (kind === "flag" ? key : []));
  return [
    ...[...new Set(blocking)].map((flag) => ({ label: `Open ${flag}`, href: screen({ env, flag }) })),
    ...(blockers.some((b) => b.code === "FROZEN") ? [{ label: "Show the freeze", href: screen({ env, at: "activity" }) }] : []),
  ];
}
