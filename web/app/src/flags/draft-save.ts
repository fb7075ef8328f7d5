// Saves the draft of a flag: as an edit for now or later, or as schedules if it ends or repeats.
import { query } from "../shared/address";
import { ApiError, isUnauthenticated, mayHaveApplied } from "../server/api";
import type { WriteOptionsJson } from "../api/hoist/v1/common_pb";
import type { FlagStateJson } from "../api/hoist/v1/flag_pb";
import { proposalFor } from "../reviews/change-draft";
import { diffDefinitions } from "../shared/diff";
import { type Draft, draftOf, keepDraft, same } from "./draft";
import { draftProblems, finalizeDraft, withRemovedEnds, withSavedRuleIds } from "./draft-edits";
import { definitionOf, endError, needsSchedules, planSchedules } from "./draft-schedules";
import { zoneOf } from "../shared/local-time";
import { describeProblems, rejectMistakes } from "./mistakes";
import { errorText, toast } from "../parts/dialog";
import { startOf, whenError } from "../parts/when-field";
import { needsDefaultChoice } from "./pilot";
import { describeRecurrence, isReturn } from "./planned";
import { withControls } from "../shared/schedule-controls";
import { requireUnchanged } from "../shared/shown";
import { shownFlags } from "../shared/shown-objects";
import { activeSchedulesOf, cacheFlag, currentEnv, flags, refresh, reviews, schedulesOf } from "../server/store";
import { flagTitle } from "./titles";
import { dryRun, isProtected, type Proposal, reportWriteAt, showProposal, write, writeAt, type Written } from "../server/write";

/** onlySwitches reports whether a draft is saved with SetEnabled. Unlike a put, that ends a schedule which holds the switch. */
const onlySwitches = (draft: Draft): boolean =>
  draft.switched !== undefined &&
  !draft.request &&
  diffDefinitions("flag", { ...draft.base.flag, enabled: draft.switched }, finalizeDraft(draft)).length === 0;

/** onlyEnablesNow reports whether a draft ends a disable, and so can resume plans. */
export const onlyEnablesNow = (draft: Draft): boolean => onlySwitches(draft) && draft.switched === true && draft.later === undefined;

/** awaitsDefaultChoice is needsDefaultChoice with the policy and the plans of an environment. */
export function awaitsDefaultChoice(env: string, draft: Draft): boolean {
  const { key = "" } = draft.flag;
  const hasRequest = reviews.value.some((c) => c.environment === env && c.writtenFlags?.includes(key));
  const hasPlans = hasRequest || Boolean(draft.base.servesFrom) || schedulesOf(env, key).length > 0;
  return needsDefaultChoice(draft, { needsApproval: isProtected(env), hasPlans });
}

/** timingProblem returns why a draft cannot take effect at the time that it names, or "". */
export function timingProblem(env: string, draft: Draft): string {
  if (activeSchedulesOf(env, draft.flag.key).some((s) => draft.replaces?.includes(s.id ?? "") && !isReturn(s))) {
    return "The planned change has begun, and this edit would interrupt it. Discard the draft, and use the timeline.";
  }
  if (awaitsDefaultChoice(env, draft)) {
    return "Choose what all other users get when targeting is on.";
  }
  if (whenError(draft.later) || needsSchedules(draft)) {
    return whenError(draft.later) || (planSchedules(draft).problem ?? "");
  }
  if (draft.later !== undefined && endError(draft)) {
    return endError(draft);
  }
  const start = draft.later ? Date.parse(startOf(draft.later) ?? "") : Date.now();
  const early = Object.entries(definitionOf(draft).until ?? {}).find(
    ([key, at]) => at !== draft.base.flag?.until?.[key] && Date.parse(at) <= start,
  );
  if (early) {
    return `The target ${early[0]} would end before this change starts. Choose a later end date.`;
  }
  const isHeld = activeSchedulesOf(env, draft.flag.key).some((s) => s.action === (draft.switched ? "DISABLE" : "ENABLE"));
  return isHeld && draft.switched !== undefined && draft.later === undefined && !onlySwitches(draft)
    ? `A schedule keeps targeting ${draft.switched ? "off" : "on"}. Save the switch without other edits, or cancel the schedule in the timeline.`
    : "";
}

function writeEdit(environment: string, draft: Draft, given: WriteOptionsJson, proposal: Proposal) {
  const [startAt, startZone] = [startOf(draft.later), draft.later && zoneOf(draft.later)];
  const options = { ...given, guard: needsSchedules(draft) ? undefined : draft.guard, keepPlans: draft.keepPlans, startZone };
  const resume = (onlyEnablesNow(draft) && draft.resumes) || undefined;
  return onlySwitches(draft)
    ? writeAt(
        startAt,
        "FlagService/SetEnabled",
        { environment, key: draft.flag.key, enabled: draft.switched, resume, write: options },
        proposal,
      )
    : writeAt(
        startAt,
        "FlagService/Put",
        {
          environment,
          flag: withRemovedEnds(definitionOf(draft), draft.base.flag, draft.request),
          keepAnonymousTarget: true,
          write: options,
        },
        proposal,
      );
}

/** writeSchedules creates the schedules of a draft as one group, and deletes those that they replace, in one atomic write. */
function writeSchedules(environment: string, draft: Draft, options: WriteOptionsJson, proposal: Proposal) {
  const group = crypto.getRandomValues(new Uint32Array(2)).join("-");
  const planned = planSchedules(draft).schedules.map(withControls);
  const schedules = planned.map((s) => ({ ...s, environment, metadata: planned.length > 1 ? { ...s.metadata, group } : undefined }));
  const replaces = draft.replaces?.filter((id) => schedulesOf(environment, draft.flag.key).some((s) => s.id === id));
  return write("ScheduleService/Create", { schedules, replaces, write: options }, proposal);
}

const periodText = ({ weekdays, until }: Draft): string => (weekdays ? " on a schedule" : until ? " for a limited time" : "");

/** dryRunDraft checks a draft as save would send it. */
export async function dryRunDraft(environment: string, draft: Draft): Promise<Written> {
  const { request } = draft;
  if (!needsSchedules(draft) && request?.startAt && request.whole) {
    // As a separate write, the draft would be compared with the planned change that it replaces.
    const written = await writeEdit(environment, draft, { dryRun: true }, { replaces: request.id, whole: true });
    return { ...written, proposed: request.needsApproval };
  }
  if (!needsSchedules(draft)) {
    return writeEdit(environment, draft, { dryRun: true }, "Dry run");
  }
  const checked = await writeSchedules(environment, draft, { dryRun: true }, "Dry run");
  if (!draft.weekdays && !draft.replaces) {
    return checked;
  }
  // The server describes single runs, and the difference from a replaced plan. The bar shows the edit together with its whole period.
  const { schedules } = planSchedules(draft);
  const { receipt } = await writeEdit(environment, { ...draft, later: undefined }, { dryRun: true }, "Dry run");
  const period = { start: schedules[0]?.start, end: schedules[0]?.end, event: describeRecurrence(schedules) };
  const rows = receipt?.effect?.rows?.filter((row) => !row.start).map((row) => ({ ...row, ...period }));
  const title = receipt?.effect?.title?.replace(/( for a limited time)?$/, periodText(draft));
  const effect = rows?.length ? { flags: receipt?.effect?.flags, rows, title } : checked.receipt?.effect;
  return { proposed: checked.proposed, receipt: { ...receipt, changed: true, effect } };
}

/** cancelsRequest reports whether schedules replace a request with a start time, in which they would be created only at that time. */
export const cancelsRequest = (draft: Draft): boolean => Boolean(draft.request?.startAt) && needsSchedules(draft);

/** titleOf returns the server's title for the effect of a draft, or else names the edit. The write itself reports a failed dry run. */
async function titleOf(env: string, draft: Draft): Promise<string> {
  const { base, switched } = draft;
  const effect = (await dryRunDraft(env, draft).catch(() => undefined))?.receipt?.effect;
  const saved = { ...base.flag, enabled: switched === undefined ? base.flag?.enabled : !switched };
  // The server's title also calls an edit limited if another plan follows it, as the next step of a ramp does.
  const hasOwnEnd = draft.until !== undefined || !same(definitionOf(draft).until, base.flag?.until);
  const title = hasOwnEnd ? effect?.title : effect?.title?.replace(/ for a limited time$/, "");
  return title || flagTitle(saved, definitionOf(draft)) + periodText(draft);
}

async function sendDraft(env: string, draft: Draft, endsStop: boolean): Promise<Written & { state?: FlagStateJson }> {
  const { base, request } = draft;
  const comment = draft.comment?.trim() ?? "";
  const shown = shownFlags(env, [draft.flag.key ?? ""]);
  const title = await titleOf(env, draft);
  const proposal = await proposalFor(request, title, request?.hasGeneratedTitle);
  if (!needsSchedules(draft)) {
    const isDisable = onlySwitches(draft) && !draft.switched && draft.later === undefined; // it always runs
    const confirmed = endsStop || undefined;
    return writeEdit(env, draft, { expectedRevision: isDisable ? undefined : base.revision, comment, confirmed }, proposal);
  }
  await requireUnchanged([shown]); // a new schedule has no revision to expect
  if (request && cancelsRequest(draft)) {
    // The request has no end, so it is cancelled first: if the second write is lost, nothing is released and the draft remains.
    await writeSchedules(env, draft, { dryRun: true }, "Dry run");
    await write("ChangeService/Move", { id: request.id, move: "cancel", comment: `Replaced by: ${title}` });
    const { key = "" } = draft.flag;
    keepDraft(env, key, { ...(draftOf(env, key) ?? draft), request: undefined });
    return writeSchedules(env, draft, { comment, confirmed: endsStop || undefined }, title).catch((e: unknown) => {
      throw new Error(`“${request.title}” was cancelled, but the new plan was not saved. Submit it again. ${errorText(e)}`, { cause: e });
    });
  }
  return writeSchedules(env, draft, { comment, confirmed: endsStop || undefined }, proposal);
}

/**
 * save writes the draft, or proposes it if it needs approval. A failure is stored in the draft. Edits made during the request are kept.
 * endsStop confirms that warning, which the bar must show.
 */
export async function save(env: string, key: string, endsStop: boolean): Promise<void> {
  const draft = draftOf(env, key);
  if (!draft || draftProblems(draft.flag, draft.base.flag).length > 0 || timingProblem(env, draft)) {
    return;
  }
  const flag = finalizeDraft(draft);
  keepDraft(env, key, { ...draft, problems: [], error: undefined, unconfirmed: true });
  try {
    await rejectMistakes(() => dryRun("FlagService/Put", { environment: env, flag }), flag.rules, draft.base.flag?.rules);
    const startAt = startOf(draft.later);
    const { state, receipt, proposed } = await sendDraft(env, draft, endsStop);
    const current = draftOf(env, key);
    if (!current || current.flag === draft.flag) {
      keepDraft(env, key, undefined);
    } else if (state?.flag && !receipt?.changeId) {
      // The edits that were made while the request was in flight stay in the draft.
      keepDraft(env, key, {
        flag: withSavedRuleIds(draft, current.flag),
        switched: undefined,
        base: state,
        problems: [],
        unconfirmed: false,
      });
    } else {
      keepDraft(env, key, { ...current, unconfirmed: false });
    }
    cacheFlag(env, state);
    const needsReview = draft.request && (draft.request.needsApproval || !startAt || needsSchedules(draft));
    if (!(needsReview && showProposal(receipt, !cancelsRequest(draft)))) {
      reportWriteAt(startAt, { receipt, proposed: proposed && !draft.request }, `Saved: ${key}`);
    }
  } catch (e) {
    const failed = draftOf(env, key);
    keepDraft(env, key, failed && { ...failed, unconfirmed: Boolean(draft.unconfirmed) || mayHaveApplied(e) });
    if (query.value.get("flag") !== key || currentEnv() !== env) {
      toast.value = { harm: true, text: `Saving ${key} failed. ${errorText(e)}` };
    }
    if (e instanceof ApiError && e.code === "CONFLICT") {
      await refresh(env, key).catch(() => undefined); // if this fails, the conflict is reported below
      if (flags.value.get(env)?.get(key)?.revision !== draft.base.revision) {
        return; // the merge notice takes over
      }
    }
    const current = draftOf(env, key);
    const problems = e instanceof ApiError ? e.problems : [];
    const error = isUnauthenticated(e) ? undefined : describeProblems(problems, flag.rules) || errorText(e); // sign-in reports that
    keepDraft(env, key, current && { ...current, problems: current.flag === draft.flag ? problems : [], error });
  }
}
