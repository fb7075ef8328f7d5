// The panel that starts a rollout: now, at a later time, or through a change request.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { StartRolloutRequestJson } from "../api/hoist/v1/rollout_pb";
import { navigate, screen } from "../address";
import { proposalFor } from "../change-draft";
import type { EditedRequest } from "../draft";
import { formatInstant, fromLocalInput, localZone } from "../local-time";
import { ActionButton } from "../parts/act";
import { Fact } from "../parts/basics";
import { errorText, toast } from "../parts/dialog";
import { ErrorMessage, TextField } from "../parts/fields";
import { whenError, WhenField } from "../parts/when-field";
import type { Owned } from "../scope";
import { environment } from "../store";
import { showProposal, write } from "../write";
import { EditedRequestNote } from "./edited-request";

async function startNow(request: StartRolloutRequestJson, title: string, edited?: EditedRequest): Promise<void> {
  const { rollout, receipt, warnings = [] } = await write("RolloutService/Start", request, await proposalFor(edited, title, true));
  if (!showProposal(receipt, Boolean(edited))) {
    toast.value = {
      text: [
        rollout ? `The rollout of ${rollout.flag} has started.` : "No rollout started, because the flag already serves this.",
        ...warnings.map((w) => `Warning: ${w}`),
      ].join("\n"),
      harm: !rollout || warnings.length > 0,
    };
    navigate(screen(rollout ? { rollout: rollout.id } : { at: "rollouts" }));
  }
}

/** proposeStart opens or edits a change request with a start time, for which its last approval schedules it. */
async function proposeStart(request: StartRolloutRequestJson, title: string, startAt: string, edited?: EditedRequest): Promise<void> {
  const { receipt } = await write(
    "RolloutService/Start",
    { ...request, write: { ...request.write, startAt } },
    edited ? await proposalFor(edited, title, true) : { title, always: true },
  );
  toast.value = {
    text: `Change request ${edited ? "updated" : "opened"}. With its approvals, the rollout starts on ${formatInstant(startAt)}.`,
  };
  navigate(screen({ review: receipt?.changeId }));
}

/** scheduleStart opens a change request that needs no approval, and schedules it. Unlike a start time, that works in every cluster. */
async function scheduleStart(request: StartRolloutRequestJson, title: string, at: string): Promise<void> {
  const { receipt } = await write("RolloutService/Start", request, { title, always: true });
  const id = receipt?.changeId;
  try {
    await write("ChangeService/Move", { id, move: "schedule", scheduledAt: at, timezone: localZone() });
    toast.value = { text: `The rollout is scheduled for ${formatInstant(at)}.` };
  } catch (e) {
    toast.value = { text: `The change request was opened, but it is not scheduled. ${errorText(e)}`, harm: true };
  }
  navigate(screen({ review: id }));
}

interface Props {
  env: string;
  /** The flag, which must be in the caller's scope. */
  of?: Owned;
  /** The title of a change request. */
  title: string;
  /** Why the rollout cannot start; empty if it can. */
  blocker: string;
  /** Whether starting now opens a change request. */
  proposes: boolean;
  /** The change request that the form replaces. */
  edited?: EditedRequest;
  /** The typed start time, or undefined to start now. */
  later: string | undefined;
  setLater: (later: string | undefined) => void;
  /** The typed reason and its setter. */
  reason: [string, (text: string) => void];
  /** Called when the rollout has been started, scheduled or proposed. */
  submitted: () => void;
  /** Called for every submit, also a blocked one. */
  attempt?: () => void;
  request: () => Promise<StartRolloutRequestJson>;
  /** The server's effect of the start. A phone shows it in the fixed bar, above the button. */
  effect?: ComponentChildren;
  /** The estimate and the facts above the fields. */
  children?: ComponentChildren;
}

export function StartPanel({
  env,
  of,
  title,
  blocker: given,
  proposes,
  edited,
  later,
  setLater,
  reason: [comment, setComment],
  submitted,
  attempt,
  request,
  effect,
  children,
}: Props) {
  const [error, setError] = useState("");
  const [busy, setBusy] = useState(false);
  const at = fromLocalInput(later ?? "") ?? "";
  const blocker = given || whenError(later);
  const policy = environment.value?.policy;
  const reviewed = later !== undefined && Boolean(policy?.requiredApprovals);
  const submit = async (e: Event) => {
    e.preventDefault();
    attempt?.();
    if (busy || blocker) {
      return;
    }
    setBusy(true);
    setError("");
    try {
      const start = { ...(await request()), environment: env, write: { comment: comment.trim() } };
      if (later === undefined) {
        await startNow(edited?.startAt ? { ...start, write: { ...start.write, startAt: "none" } } : start, title, edited);
      } else {
        await (reviewed || edited || policy?.teamApproval ? proposeStart(start, title, at, edited) : scheduleStart(start, title, at));
      }
      submitted();
    } catch (err) {
      setError(errorText(err));
      setBusy(false);
    }
  };
  return (
    <form class="panel stack start-form" onSubmit={submit}>
      <h2 id="go">Start</h2>
      {children}
      {(reviewed || (proposes && later === undefined)) && (
        <ul class="facts">
          <Fact icon="lock">
            {reviewed
              ? `A later start is a change request, which needs approval in ${env}. The last approval schedules it.`
              : `This rollout needs approval in ${env}. It starts when the change request is applied, so all times shift.`}
          </Fact>
        </ul>
      )}
      <EditedRequestNote request={edited} />
      <TextField id="why" label="Reason" value={comment} change={setComment} />
      <WhenField id="start-time" later={later} change={setLater} />
      <ErrorMessage text={error} reveal />
      <div class="act">
        {effect}
        <ActionButton
          verb="rollout.start"
          env={env}
          of={of}
          class="btn primary"
          type="submit"
          busy={busy}
          disabled={Boolean(blocker)}
          describedBy={blocker ? "blocker" : undefined}
        >
          {reviewed ? "Propose" : later !== undefined ? "Schedule" : proposes || edited ? "Propose" : "Start now"}
        </ActionButton>
        {blocker && (
          <span class="small muted" id="blocker">
            {blocker}
          </span>
        )}
      </div>
    </form>
  );
}
