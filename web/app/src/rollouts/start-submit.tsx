// The panel that starts a rollout: now, at a later time, or through a change request.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { StartRolloutRequestJson } from "../api/hoist/v1/rollout_pb";
import { navigate, screen } from "../shared/address";
import { isUnconfirmed } from "../server/api";
import { proposalFor } from "../reviews/change-draft";
import type { EditedRequest } from "../flags/draft";
import { formatInstant, fromLocalInput, zoneOf } from "../shared/local-time";
import { ActionButton } from "../parts/act";
import { Fact } from "../parts/basics";
import { errorText, openDialog, toast } from "../parts/dialog";
import { ErrorMessage, TextField } from "../parts/fields";
import { whenError, WhenField } from "../parts/when-field";
import { describeFailure } from "../server/problems";
import type { Owned } from "../shared/scope";
import { actOnShown } from "../shared/shown";
import { shownFlags } from "../shared/shown-objects";
import { canApplyOnApproval, showProposal, write, writeAt } from "../server/write";
import { EditedRequestFields } from "../reviews/edited-request";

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

async function startLater(request: StartRolloutRequestJson, title: string, startAt: string, edited?: EditedRequest): Promise<void> {
  const { receipt, proposed } = await writeAt(startAt, "RolloutService/Start", request, await proposalFor(edited, title, true));
  const time = formatInstant(startAt);
  toast.value = {
    text:
      (edited?.needsApproval ?? proposed)
        ? `Change request ${edited ? "updated" : "opened"}. With its approvals, the rollout starts on ${time}.`
        : `The rollout is scheduled for ${time}.`,
  };
  navigate(screen({ review: receipt?.changeId }));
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
  /** Stores the typed title of that request. */
  rename?: (title: string) => void;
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
  rename,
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
  const reviewed = later !== undefined && (proposes || edited?.needsApproval);
  const shownFlag = () => shownFlags(env, of?.key ? [of.key] : []);
  const send = async (confirmed: boolean) => {
    const start = {
      ...(await request()),
      environment: env,
      write: { comment: comment.trim(), confirmed, startZone: later && zoneOf(later) },
    };
    if (later === undefined) {
      await startNow(edited?.startAt ? { ...start, write: { ...start.write, startAt: "none" } } : start, title, edited);
    } else {
      await startLater(start, title, at, edited);
    }
    submitted();
  };
  const submit = async (e: Event) => {
    e.preventDefault();
    attempt?.();
    if (busy || blocker) {
      return;
    }
    setBusy(true);
    setError("");
    try {
      await actOnShown([shownFlag()], () => send(false));
    } catch (err) {
      if (isUnconfirmed(err)) {
        const text = describeFailure(err.detail ?? {});
        openDialog({
          title: "Release an aborted candidate again?",
          text,
          action: "Release again",
          risky: true,
          shows: [shownFlag()],
          act: () => send(true),
        });
      } else {
        setError(errorText(err));
      }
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
              ? `This rollout needs approval in ${env}. The last approval schedules it.`
              : `This rollout needs approval in ${env}. It starts when the change request is applied, so all times shift.`}
          </Fact>
        </ul>
      )}
      <EditedRequestFields request={edited} rename={(text) => rename?.(text)} generatesTitle />
      <TextField id="why" label="Reason" value={comment} change={setComment} />
      <WhenField id="start-time" later={later} change={setLater} offersAutoApply={proposes && !edited && canApplyOnApproval(env)} />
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
