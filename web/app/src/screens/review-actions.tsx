// The panel in which a change request or promotion is approved, applied, scheduled or rejected.
import { signal } from "@preact/signals";
import { useState } from "preact/hooks";
import { screen } from "../address";
import { ApiError } from "../api";
import type { ChangeJson } from "../api/hoist/v1/change_pb";
import type { PromotionJson } from "../api/hoist/v1/promotion_pb";
import { counted } from "../format";
import { policyOf } from "../inbox";
import { formatInstant, fromLocalInput, localZone, toLocalInput } from "../local-time";
import { ActionButton } from "../parts/act";
import { actorName, Fact, When } from "../parts/basics";
import { errorText, onDemand, openDialog, toast } from "../parts/dialog";
import { ErrorMessage, TextField } from "../parts/fields";
import { missingRole } from "../permissions";
import { policyValue } from "../policy";
import {
  allows,
  approvalObstacle,
  describeBlocker,
  hasApproved,
  isBlocked,
  missingApprovals,
  needsApproval,
  reviewStatus,
  validApprovals,
} from "../review-status";
import { self } from "../store";
import { write } from "../write";
import { guardStatus } from "./guards";
import { confirmPromotionRevert } from "./revert";
import { Remedies } from "./review-remedies";

const results = {
  approve: "Approved",
  "request-changes": "Changes requested",
  reject: "Rejected",
  apply: "Applied",
  cancel: "Cancelled",
  validate: "Validated",
};

type Action = keyof typeof results;

/** send includes the hash of the displayed diff, so that the server rejects the action if the diff has changed. */
async function send(change: ChangeJson, move: Action, comment: string): Promise<ChangeJson | undefined> {
  if (move === "validate") {
    await write("PromotionService/Move", { id: change.id, move });
    return undefined;
  }
  return (await write("ChangeService/Move", { id: change.id, move, comment, diffHash: change.diffHash })).change;
}

/** approveAndApply returns the text of the toast. If applying fails, the approval stays, and the error says so. */
async function approveAndApply(change: ChangeJson, comment: string): Promise<string> {
  const approved = await send(change, "approve", comment);
  if (approved && needsApproval(approved)) {
    return `Approved: ${change.title}. It needs another approval before it can be applied.`;
  }
  await send(change, "apply", "").catch((e: unknown) => {
    throw new Error(`Your approval is recorded, but the change was not applied: ${errorText(e)}`);
  });
  return `Approved and applied: ${change.title}`;
}

function confirmSchedule(change: ChangeJson, done: () => void): void {
  const planned = change.scheduledAt ?? change.startAt;
  const time = signal(planned ? toLocalInput(planned) : "");
  openDialog({
    title: "Schedule this change",
    text:
      `It is applied to ${change.environment} automatically, unless something blocks it by then.` +
      (change.startAt && change.requiredApprovals ? ` A time before ${formatInstant(change.startAt)} needs new approvals.` : ""),
    more: () => (
      <div class="field">
        <label for="apply-at">Apply at ({localZone()})</label>
        <input
          id="apply-at"
          type="datetime-local"
          required
          autofocus
          value={time.value}
          onInput={(e) => (time.value = e.currentTarget.value)}
        />
      </div>
    ),
    action: "Schedule",
    act: async () => {
      const scheduledAt = fromLocalInput(time.value);
      if (!scheduledAt) {
        throw new Error(`That time does not exist in ${localZone()}. Choose another one.`);
      }
      if (Date.parse(scheduledAt) <= Date.now()) {
        throw new Error("Enter a time in the future.");
      }
      const move = { id: change.id, move: "schedule", scheduledAt, timezone: localZone(), diffHash: change.diffHash };
      const { change: moved } = await write("ChangeService/Move", move);
      toast.value = {
        text: `${moved?.status === "PENDING" ? "Proposed" : "Scheduled"} for ${formatInstant(scheduledAt)}: ${change.title}`,
      };
      done();
    },
  });
}

function confirmReviewers(change: ChangeJson, done: () => void): void {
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

const startsLater = (change: ChangeJson): boolean => Date.parse(change.startAt ?? "") > Date.now();

function Approvals({ change, promotion, obstacle }: { change: ChangeJson; promotion?: PromotionJson; obstacle: string }) {
  const missing = missingApprovals(change);
  const groups = policyOf(change.environment)?.approvers ?? [];
  const { guard } = change;
  const defaultGuard = policyValue("guard", policyOf(change.environment) ?? {});
  const approvers = groups.length > 0 ? `members of ${groups.join(", ")}` : "any approver";
  return (
    <ul class="facts">
      {change.approvals?.map((a, i) => (
        <Fact key={i} icon={a.lapsed ? "warn" : "check"}>
          <b>{actorName(a.by)}</b> approved at <When at={a.at} />
          {a.lapsed && ". This approval no longer counts: the token was revoked or has expired, or the policy has changed."}
        </Fact>
      ))}
      {needsApproval(change) && (
        <Fact icon="clock">
          {missing > 0
            ? `Needs ${counted(missing, validApprovals(change).length > 0 ? "more approval" : "approval")} from ${approvers}.`
            : !change.missingTeams && "Needs the approval of another team or approver group."}{" "}
          {change.missingTeams && `Teams that must still approve: ${change.missingTeams.join(", ")}. `}
          {obstacle}
        </Fact>
      )}
      {needsApproval(change) && change.reviewers && <Fact icon="person">Requested reviewers: {change.reviewers.join("; ")}</Fact>}
      {change.status === "SCHEDULED" && change.scheduledAt && (
        <Fact icon="clock">Scheduled for {formatInstant(change.scheduledAt, change.timezone)}.</Fact>
      )}
      {change.startAt && change.status !== "SCHEDULED" && allows(change, "cancel") && (
        <Fact icon="clock">
          {startsLater(change)
            ? `Starts on ${formatInstant(change.startAt, change.timezone)}, once it is approved.`
            : `Its start time, ${formatInstant(change.startAt, change.timezone)}, has passed. It does not start by itself.`}
        </Fact>
      )}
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
      {guard?.id && (
        <Fact icon={guard.status === "RUNNING" ? "clock" : guard.status === "PASSED" ? "check" : "warn"}>
          Guard: {guardStatus(guard)}. <a href={screen({ guard: guard.id })}>View its metrics</a>
        </Fact>
      )}
      {promotion?.rollbackChangeId && (
        <Fact icon="back">
          A revert is requested, and the effect shown is that of the revert.{" "}
          <a href={screen({ review: promotion.rollbackChangeId })}>Review the revert</a>
        </Fact>
      )}
      {change.status === "COMPLETED" && !promotion?.rollbackChangeId && Boolean(promotion?.rollbackRequests?.length) && (
        <Fact icon="back">
          Revert requested by {promotion?.rollbackRequests?.map((r) => actorName(r.by)).join(", ")}. It runs when enough approvers have
          requested it too.
        </Fact>
      )}
      {change.cause && <Fact icon="warn">{describeBlocker(change.cause)}</Fact>}
    </ul>
  );
}

interface Props {
  change: ChangeJson;
  promotion?: PromotionJson;
  /** Set if the diff has changed since the screen was opened. Approving and applying are not offered until it is called. */
  acknowledge?: () => void;
  done: () => void;
}

export function ReviewActions({ change, promotion, acknowledge, done }: Props) {
  const [comment, setComment] = useState("");
  const [error, setError] = useState("");
  const [busy, setBusy] = useState("");
  const env = change.environment ?? "";
  const obstacle = approvalObstacle(change, self.value, policyOf(env));
  const run = async (label: string, action: Action, perform: () => Promise<string>) => {
    if (busy) {
      return;
    }
    if ((action === "reject" || action === "request-changes") && !comment.trim()) {
      setError("Enter a comment that explains your decision to the author.");
      return;
    }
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
  const button = (
    action: Action,
    label: string,
    primary = false,
    perform = () => send(change, action, comment).then(() => `${results[action]}: ${change.title}`),
  ) => (
    <ActionButton
      key={label}
      verb={`change.${action}`}
      env={env}
      class={primary ? "btn primary" : "btn"}
      busy={busy === label}
      onClick={() => void run(label, action, perform)}
    >
      {label}
    </ActionButton>
  );
  const confirmCancel = () =>
    openDialog({
      title: "Cancel this request?",
      text: `“${change.title}” by ${actorName(change.author)} will not be applied, and cannot be reopened.`,
      action: "Cancel request",
      danger: true,
      dismiss: "Keep it",
      act: () => run("Cancel request", "cancel", () => send(change, "cancel", comment).then(() => `${results.cancel}: ${change.title}`)),
    });
  const canApprove = allows(change, "approve") && !obstacle && !hasApproved(change, self.value) && !isBlocked(change) && !acknowledge;
  const canApply = allows(change, "apply") && !startsLater(change) && !acknowledge;
  const isLastApproval = canApprove && missingApprovals(change) === 1 && change.kind !== "review" && change.status !== "SCHEDULED";
  const appliesAtOnce = isLastApproval && !change.startAt;
  const mustValidate = allows(change, "validate") && (promotion?.stale || !promotion?.validation?.valid);
  return (
    <form class="panel stack" aria-labelledby="decide" onSubmit={(e) => e.preventDefault()}>
      <div class="head">
        <h2 id="decide">{canApprove && needsApproval(change) ? "Your review" : reviewStatus(change)}</h2>
        {Boolean(change.requiredApprovals) && (
          <span class="end small muted">
            {validApprovals(change).length} of {change.requiredApprovals} approved
          </span>
        )}
      </div>
      <Approvals change={change} promotion={promotion} obstacle={obstacle} />
      {isBlocked(change) &&
        [...new Set(change.blockers?.map((b) => describeBlocker(b.message)))].map((text) => <ErrorMessage key={text} text={text} />)}
      {acknowledge && <ErrorMessage text="The diff has changed since you opened this screen. Read it again before you continue." reveal />}
      {(allows(change, "cancel") || allows(change, "approve")) && (
        <div class="field">
          <label for="comment">Comment</label>
          <textarea id="comment" rows={3} value={comment} onInput={(e) => setComment(e.currentTarget.value)} />
        </div>
      )}
      <ErrorMessage text={error} reveal />
      {(canApprove || canApply || mustValidate || acknowledge) && (
        <div class="btns pair thumb">
          {acknowledge && (
            <button key="acknowledge" class="btn" type="button" onClick={acknowledge}>
              I have read the new diff
            </button>
          )}
          {mustValidate && button("validate", "Revalidate", true)}
          {canApprove &&
            button("approve", isLastApproval && startsLater(change) ? "Approve and schedule" : "Approve", !appliesAtOnce && !canApply)}
          {appliesAtOnce && button("approve", "Approve and apply", true, () => approveAndApply(change, comment))}
          {canApply && button("apply", "Apply", true)}
        </div>
      )}
      <div class="btns pair">
        <Remedies change={change} done={done} />
        {needsApproval(change) && !missingRole("change.request-review", env) && (
          <button class="btn" type="button" onClick={() => confirmReviewers(change, done)}>
            Choose reviewers
          </button>
        )}
        {allows(change, "schedule") && !acknowledge && (
          <ActionButton verb="change.schedule" env={env} onClick={() => confirmSchedule(change, done)}>
            {change.status === "SCHEDULED" || change.startAt ? "Reschedule" : "Schedule"}
          </ActionButton>
        )}
        {allows(change, "request-changes") && !obstacle && button("request-changes", "Request changes")}
        {allows(change, "reject") && !obstacle && button("reject", "Reject")}
        {allows(change, "cancel") && (
          <ActionButton verb="change.cancel" env={env} onClick={confirmCancel}>
            Cancel request
          </ActionButton>
        )}
        {promotion && allows(change, "rollback") && (
          <ActionButton verb="change.rollback" env={env} onClick={() => onDemand(() => confirmPromotionRevert(promotion.id ?? "", done))}>
            Revert
          </ActionButton>
        )}
      </div>
    </form>
  );
}
