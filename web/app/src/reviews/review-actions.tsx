// The panel in which a change request or promotion is approved, applied, scheduled or rejected.
import { signal } from "@preact/signals";
import { useState } from "preact/hooks";
import { screen } from "../shared/address";
import { ApiError } from "../server/api";
import type { ChangeJson } from "../api/hoist/v1/change_pb";
import type { PromotionJson } from "../api/hoist/v1/promotion_pb";
import { counted } from "../shared/format";
import { dismissFromInbox, isMine, isReturnedPromotion, policyOf } from "./inbox";
import { formatInstant, fromLocalInput, zoneOf, toLocalInput } from "../shared/local-time";
import { ActionBar } from "../parts/action-bar";
import { actorName, Fact, When } from "../parts/basics";
import { CheckField } from "../parts/choices";
import { errorText, onDemand, openDialog, toast } from "../parts/dialog";
import { ErrorMessage, TextField } from "../parts/fields";
import { missingRole, roles } from "../shared/permissions";
import { policyValue } from "../settings/policy";
import { describeFailure, describeWarning } from "../server/problems";
import { allows, startsLater, validApprovals } from "../shared/review-status";
import { endsStop } from "../shared/risk";
import { shownChange } from "../shared/shown-objects";
import { dryRun, isProtected, reportWrite, write } from "../server/write";
import { WriteEffect, Effect } from "../parts/effect";
import { GuardResult } from "../rollouts/guards";
import { confirmPromotionRevert } from "../activity/revert";
import { editActions, editAlternative, type RequestAction, unblockActions } from "./review-remedies";
import { DateTimeInput } from "../parts/date-time";

const results = {
  approve: "Approved",
  "request-changes": "Changes requested",
  reject: "Rejected",
  apply: "Applied",
  cancel: "Cancelled",
  validate: "Validated",
  comment: "Comment added",
};

type Action = keyof typeof results;

/** confirmationOf confirms the end of a stop if the page of the request shows that warning. */
const confirmationOf = (change: ChangeJson) => (change.warningDetails?.some(endsStop) ? { confirmed: true } : undefined);

/** send includes the hash of the displayed diff, so that the server rejects the action if the diff has changed. */
async function send(change: ChangeJson, move: Action, comment: string, keepPlans = false): Promise<ChangeJson | undefined> {
  if (move === "validate") {
    await write("PromotionService/Move", { id: change.id, move });
    return undefined;
  }
  const options = move === "approve" && keepPlans ? { keepPlans } : confirmationOf(change);
  return (await write("ChangeService/Move", { id: change.id, move, comment, diffHash: change.diffHash, write: options })).change;
}

/** describeApproval states whether a request is in effect after an approval. */
function describeApproval(title: string, approved: ChangeJson | undefined): string {
  if (approved?.executedAt) {
    return `Approved and applied: ${title}`;
  }
  if (approved?.status === "SCHEDULED" && approved.scheduledAt) {
    return `Approved: ${title}. It is scheduled for ${formatInstant(approved.scheduledAt)}.`;
  }
  return !approved || approved.kind === "review" ? `Approved: ${title}` : `Approved: ${title}. It is not in effect yet.`;
}

/** approveAndApply returns the text of the toast. If applying fails, the approval stays, and the error says so. */
async function approveAndApply(change: ChangeJson, comment: string, keepPlans: boolean): Promise<string> {
  await send(change, "approve", comment, keepPlans);
  await send(change, "apply", "").catch((e: unknown) => {
    throw new Error(`Your approval is recorded, but the change was not applied: ${errorText(e)}`);
  });
  return `Approved and applied: ${change.title}`;
}

/** EditedEffect shows the effect of a request that was edited behind a dialog, which covers the new diff. */
const EditedEffect = ({ opened, current }: { opened: ChangeJson; current: ChangeJson }) =>
  current.diffHash !== opened.diffHash && current.effect ? <Effect effect={current.effect} /> : null;

function confirmSchedule(change: ChangeJson, done: () => void): void {
  const shown = shownChange(change);
  const planned = change.scheduledAt ?? change.startAt;
  const time = signal(toLocalInput(planned, change.timezone));
  openDialog({
    title: "Schedule this change",
    effect: () => <EditedEffect opened={change} current={shown.value} />,
    text:
      (change.hold
        ? "It stays held, and runs at the new time only if it is resumed."
        : `It is applied to ${change.environment} automatically, unless something blocks it by then.`) +
      (change.startAt && change.requiredApprovals ? ` A time before ${formatInstant(change.startAt)} needs new approvals.` : ""),
    more: () => (
      <div class="field">
        <label for="apply-at">Apply at</label>
        <DateTimeInput id="apply-at" focus value={time.value} change={(typed) => (time.value = typed)} />
      </div>
    ),
    action: "Schedule",
    shows: [shown],
    act: async () => {
      const scheduledAt = fromLocalInput(time.value);
      if (!scheduledAt) {
        throw new Error(`Enter a complete date and time that exists in ${zoneOf(time.value)}.`);
      }
      if (Date.parse(scheduledAt) <= Date.now()) {
        throw new Error("Enter a time in the future.");
      }
      const move = { id: change.id, move: "schedule", scheduledAt, timezone: zoneOf(time.value), diffHash: shown.value.diffHash };
      const { change: moved } = await write("ChangeService/Move", { ...move, write: confirmationOf(change) });
      const result = moved?.hold ? "Still held, and planned" : moved?.status === "PENDING" ? "Proposed" : "Scheduled";
      toast.value = { text: `${result} for ${formatInstant(scheduledAt)}: ${change.title}` };
      done();
    },
  });
}

function confirmResume(change: ChangeJson, done: () => void): void {
  const env = change.environment ?? "";
  const request = { environment: env, ids: [change.id ?? ""] };
  const preview = () => dryRun("ScheduleService/Resume", request);
  openDialog({
    title: "Resume this request?",
    effect: () => <WriteEffect dryRun={preview} />,
    text: `It is held, because ${change.hold?.reason}.${isProtected(env) ? ` Resuming it needs approval in ${env}.` : ""}`,
    action: isProtected(env) ? "Propose" : "Resume",
    dismiss: "Back",
    shows: [shownChange(change)],
    act: async () => {
      const { receipt } = await write("ScheduleService/Resume", request, `Resume: ${change.title}`).finally(done);
      reportWrite(receipt, `Resumed: ${change.title}`);
    },
  });
}

function confirmReviewers(change: ChangeJson, done: () => void): void {
  const shown = shownChange(change);
  const names = signal((change.reviewers ?? []).join("\n"));
  openDialog({
    title: "Request a review",
    text: "Reviewers who can approve are notified. Other approvers can still approve.",
    more: () => (
      <TextField
        id="reviewers"
        label="Reviewers"
        hint="One user name, email address or approver group per line."
        rows={3}
        focus
        spellcheck={false}
        value={names.value}
        change={(text) => (names.value = text)}
      />
    ),
    action: "Request review",
    shows: [shown],
    act: async () => {
      const reviewers = names.value
        .split("\n")
        .map((name) => name.trim())
        .filter(Boolean);
      await write("ChangeService/Move", { id: change.id, move: "request-review", reviewers });
      toast.value = { text: reviewers.length > 0 ? `Review requested from ${reviewers.join(", ")}.` : "No reviewers are requested." };
      done();
    },
  });
}

/** confirmObjection calls sent once the comment is stored, and done after every attempt. */
function confirmObjection(
  change: ChangeJson,
  move: "request-changes" | "reject",
  comment: string,
  sent: () => void,
  done: () => void,
): void {
  const shown = shownChange(change);
  const author = actorName(change.author);
  openDialog({
    title: move === "reject" ? "Reject this request?" : "Request changes",
    effect: () => <EditedEffect opened={change} current={shown.value} />,
    text:
      move === "reject"
        ? `The request is closed, and ${author} can open a new one.`
        : `The request goes back to ${author}, who can edit it.`,
    field: { label: `Comment for ${author}`, value: comment, required: true },
    action: move === "reject" ? "Reject" : "Request changes",
    danger: move === "reject",
    shows: [shown],
    act: async (text) => {
      await send(shown.value, move, text).finally(done);
      sent();
      toast.value = { text: `${results[move]}: ${change.title}` };
    },
  });
}

export function confirmCancel(change: ChangeJson, done: () => void): void {
  const shown = shownChange(change);
  const preview = () => dryRun("ChangeService/Move", { id: change.id, move: "cancel" });
  openDialog({
    title: "Cancel this request?",
    effect: () =>
      shown.value.status === "SCHEDULED" ? <WriteEffect dryRun={preview} /> : <EditedEffect opened={change} current={shown.value} />,
    text: `“${change.title}” by ${actorName(change.author)} will not be applied, and cannot be reopened.`,
    field: { label: "Reason" },
    action: "Cancel request",
    danger: true,
    dismiss: "Keep it",
    shows: [shown],
    act: async (reason) => {
      await send(shown.value, "cancel", reason).finally(done);
      toast.value = { text: `${results.cancel}: ${change.title}` };
    },
  });
}

function dismiss(change: ChangeJson): void {
  dismissFromInbox(change.id ?? "");
  toast.value = { text: "Removed from your inbox." };
}

function Approvals({ change, promotion, obstacle }: { change: ChangeJson; promotion?: PromotionJson; obstacle: string }) {
  const { needsApproval, missingApprovals: missing = 0 } = change.progress ?? {};
  const groups = policyOf(change.environment)?.approvers ?? [];
  const { guard } = change;
  const defaultGuard = policyValue("guard", policyOf(change.environment) ?? {});
  const approvers = groups.length > 0 ? `members of ${groups.join(", ")}` : "any approver";
  return (
    <ul class="facts">
      {change.hold && <Fact icon="warn">It is held, because {change.hold.reason}. It does not run until someone resumes it.</Fact>}
      {change.approvals?.map((a, i) => (
        <Fact key={i} icon={a.lapsed ? "warn" : "check"}>
          <b>{actorName(a.by)}</b> approved at <When at={a.at} />
          {a.lapsed && ". This approval no longer counts: the token was revoked or has expired, or the policy has changed."}
        </Fact>
      ))}
      {needsApproval && (
        <Fact icon="clock">
          {missing > 0
            ? `Needs ${counted(missing, validApprovals(change).length > 0 ? "more approval" : "approval")} from ${approvers}.`
            : !change.missingTeams &&
              !change.needsOperator &&
              describeFailure(change.blockers?.[0]?.detail ?? { message: "needs another approval" })}{" "}
          {change.missingTeams && `Teams that must still approve: ${change.missingTeams.join(", ")}. `}
          {change.needsOperator && "An operator must approve this unkill. "}
          {obstacle}
        </Fact>
      )}
      {needsApproval && change.reviewers && <Fact icon="person">Requested reviewers: {change.reviewers.join("; ")}</Fact>}
      {change.executedAt && <Fact icon="check">Applied on {formatInstant(change.executedAt)}.</Fact>}
      {guard?.duration && !guard.id && (
        <Fact icon="warn">
          {guard.duration === "off"
            ? "The author has turned off the guard for this change."
            : `Guarded for ${guard.duration} after it is applied.`}
        </Fact>
      )}
      {!guard && defaultGuard !== "Off" && change.kind !== "review" && allows(change, "cancel") && (
        <Fact icon="clock">
          By default, {change.environment} guards a change for {defaultGuard} after it is applied. Rollouts, and changes that only turn
          flags off, are exempt.
        </Fact>
      )}
      {guard?.id && <GuardResult id={guard.id} />}
      {promotion?.rollbackChangeId && <Fact icon="back">A revert is requested, and the effect shown is that of the revert.</Fact>}
      {change.status === "COMPLETED" && !promotion?.rollbackChangeId && Boolean(promotion?.rollbackRequests?.length) && (
        <Fact icon="back">
          Revert requested by {promotion?.rollbackRequests?.map((r) => actorName(r.by)).join(", ")}. It runs when enough approvers have
          requested it too.
        </Fact>
      )}
      {change.status === "FAILED" && change.cause && (
        <Fact icon="warn">{describeFailure(change.causeDetail ?? { message: change.cause })}</Fact>
      )}
      {(change.status === "CHANGES_REQUESTED" || change.status === "REJECTED") && change.cause && (
        <Fact icon="review">
          {change.status === "REJECTED" ? "Rejected" : `Returned to ${isMine(change) ? "you" : actorName(change.author)}`}: “{change.cause}”
        </Fact>
      )}
    </ul>
  );
}

interface Props {
  change: ChangeJson;
  promotion?: PromotionJson;
  /** Set if the caller may not have read the current diff. Approving and applying are not offered until it is called. */
  acknowledge?: () => void;
  /** The diff has changed since the screen was opened. */
  edited: boolean;
  done: () => void;
}

export function ReviewActions({ change, promotion, acknowledge, edited, done }: Props) {
  const [comment, setComment] = useState("");
  const [error, setError] = useState("");
  const [busy, setBusy] = useState("");
  const [keepsPlans, setKeepsPlans] = useState(false);
  const planChoice = change.warningDetails?.find((w) => w.code === "holds-plans");
  const env = change.environment ?? "";
  const { needsApproval, obstacles } = change.progress ?? {};
  const { allowed, approved, denial, completes, needsOtherExecutor } = change.reviewPermission ?? {};
  const obstacle = denial ? describeFailure(denial) : "";
  const step = (
    move: Action,
    label: string,
    perform = async () => {
      const moved = await send(change, move, comment, keepsPlans);
      return move === "approve" ? describeApproval(change.title ?? "", moved) : `${results[move]}: ${change.title}`;
    },
  ): RequestAction => {
    const run = async () => {
      setBusy(label);
      setError("");
      try {
        toast.value = { text: await perform() };
        setComment((current) => (current === comment ? "" : current));
      } catch (e) {
        setError(e instanceof ApiError && e.code === "CONFLICT" ? `${errorText(e)} The screen now shows the current state.` : errorText(e));
      }
      setBusy("");
      done();
    };
    return { verb: `change.${move}`, label, isNextStep: true, run: () => busy || void run() };
  };
  const objection = (move: "request-changes" | "reject", label: string) =>
    allows(change, move) &&
    !obstacle && { verb: `change.${move}` as const, label, run: () => confirmObjection(change, move, comment, () => setComment(""), done) };
  // A further approval can schedule a request that would otherwise stop an earlier one.
  const approvalHelps = needsApproval || !obstacles || (change.status === "APPROVED" && startsLater(change));
  const mayApprove = allowed && !approved && approvalHelps && !acknowledge;
  const canApprove = mayApprove && needsApproval;
  const isLastApproval = canApprove && completes && change.kind !== "review" && change.status !== "SCHEDULED" && !change.hold;
  const mayExecute = !acknowledge && !needsOtherExecutor;
  const appliesAtOnce = isLastApproval && mayExecute && !change.startAt && !change.autoApply;
  const startingApproval = change.autoApply ? "Approve and apply" : startsLater(change) && "Approve and schedule";
  const mustValidate = allows(change, "validate") && (promotion?.stale || !promotion?.validation?.valid);
  const edits = editActions(change, promotion, done);
  const [returning, rejection] = [objection("request-changes", "Request changes"), objection("reject", "Reject")];
  const scheduling = allows(change, "schedule") &&
    mayExecute && {
      verb: "change.schedule" as const,
      label: change.status === "SCHEDULED" || change.startAt ? "Reschedule" : "Schedule",
      run: () => confirmSchedule(change, done),
    };
  const candidates: (RequestAction | false | undefined | "")[] = [
    acknowledge && { label: "I have read the new diff", isNextStep: true, run: acknowledge },
    change.hold && { verb: "change.resume", label: "Resume", isNextStep: true, run: () => confirmResume(change, done) },
    mustValidate && step("validate", "Revalidate"),
    appliesAtOnce
      ? step("approve", "Approve and apply", () => approveAndApply(change, comment, keepsPlans))
      : canApprove && step("approve", (isLastApproval && mayExecute && startingApproval) || "Approve"),
    allows(change, "apply") && !obstacles && !startsLater(change) && mayExecute && step("apply", "Apply"),
    ...edits.filter((edit) => edit.isNextStep),
    ...unblockActions(change, edits),
    isReturnedPromotion(change) && { label: "Dismiss", run: () => dismiss(change) },
    !needsApproval && scheduling,
    returning || rejection,
    appliesAtOnce && step("approve", "Approve only"),
    ...edits.filter((edit) => !edit.isNextStep),
    needsApproval && { verb: "change.request-review", label: "Choose reviewers", run: () => confirmReviewers(change, done) },
    needsApproval && scheduling,
    mayApprove && !canApprove && { ...step("approve", "Add my approval"), isNextStep: false },
    returning && rejection,
    allows(change, "cancel") && { verb: "change.cancel", label: "Cancel request", run: () => confirmCancel(change, done) },
    promotion?.rollbackChangeId && { label: "Review the revert", isNextStep: true, href: screen({ review: promotion.rollbackChangeId }) },
    promotion &&
      allows(change, "rollback") && {
        verb: "change.rollback",
        label: "Revert",
        run: () => onDemand(() => confirmPromotionRevert(promotion.id ?? "", done)),
      },
  ];
  const possible = candidates.filter((action) => typeof action === "object");
  const isPermitted = ({ verb }: RequestAction) => !verb || !missingRole(verb, env);
  const forOthers = needsApproval ? undefined : possible.find((action) => action.isNextStep && !isPermitted(action))?.verb;
  const alternative = edits.length === 0 && isMine(change) && editAlternative(change);
  const roleObstacle = missingRole("change.approve", env) ? `You cannot approve: that needs the approver role in ${env}.` : "";
  const mayComment =
    (allows(change, "cancel") || allows(change, "approve") || Boolean(change.executedRevision)) && !missingRole("change.comment", env);
  const commenting = step("comment", canApprove ? "Comment only" : "Comment");
  return (
    <form class="panel stack" aria-labelledby="decide" onSubmit={(e) => e.preventDefault()}>
      <div class="head">
        <h2 id="decide">{canApprove ? "Your review" : "Status"}</h2>
        {Boolean(change.requiredApprovals) && (
          <span class="end small muted">
            {validApprovals(change).length} of {change.requiredApprovals} approved
          </span>
        )}
      </div>
      <Approvals change={change} promotion={promotion} obstacle={roleObstacle || obstacle} />
      {[...new Set(obstacles?.map((b) => describeFailure(b.detail ?? b)))].map((text) => (
        <ErrorMessage key={text} text={text} />
      ))}
      {change.notice && <p class="note">Weakened: {change.notice}.</p>}
      {needsOtherExecutor && (
        <p>
          Because it was revalidated, {actorName(change.author)} or another user who has not approved it must apply it, unless it gets an
          additional approval.
        </p>
      )}
      {forOthers && (
        <p class="small muted">
          An {roles[forOthers]} of {env} can take the next step.
        </p>
      )}
      {alternative && <p class="small muted">{alternative}</p>}
      {edited && <ErrorMessage text="The diff has changed since you opened this screen. Read it again before you continue." reveal />}
      {canApprove && planChoice && (
        <CheckField
          id="keep-plans"
          label="Keep the plans running"
          hint={describeWarning(planChoice)}
          value={keepsPlans}
          change={setKeepsPlans}
        />
      )}
      {(canApprove || mayComment) && <TextField id="comment" label="Add a comment" rows={2} value={comment} change={setComment} />}
      {mayComment && comment.trim() && (
        <button class="btn" type="button" aria-busy={busy === commenting.label} onClick={commenting.run}>
          {commenting.label}
        </button>
      )}
      <ErrorMessage text={error} reveal />
      <ActionBar actions={possible.filter(isPermitted)} busy={busy} />
    </form>
  );
}
