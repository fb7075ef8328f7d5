// The actions on a rollout, each with its confirmation.
import { signal } from "@preact/signals";
import type { RolloutJson } from "../api/hoist/v1/rollout_pb";
import { policyOf } from "../reviews/inbox";
import { dismissFromInbox, openRollbacks, rollbackId } from "../reviews/inbox";
import { ActionButton } from "../parts/act";
import { Icon, type IconName } from "../parts/basics";
import { openDialog, toast } from "../parts/dialog";
import { audience, awaitsApproval, isLive, isResumable, nextStage, stageAt } from "../shared/rollout-steps";
import { rolloutStatus } from "./rollout-text";
import { percent } from "../shared/served";
import { shownRollout } from "../shared/shown-objects";
import { currentEnv, flags, self } from "../server/store";
import { dryRun, isProtected, launchesNeedApproval, showProposal, write } from "../server/write";
import { canKeepUsers, describeKept, KeptField, keptPercent } from "./abort-to";
import { MoveEffect } from "../parts/effect";

type Move = "pause" | "resume" | "promote" | "approve" | "abort" | "retry" | "skip" | "promote-full" | "dismiss";

/** afterStep says what follows the current step. */
function afterStep(r: RolloutJson, step = (r.step ?? 0) + 1): string {
  const next = nextStage(r);
  return next?.first === step
    ? `moves to ${audience(next)}`
    : step >= (r.steps?.length ?? 0)
      ? "completes"
      : `starts its next step at ${audience(stageAt(r))}`;
}

export const moves: Record<Move, { action: string; icon: IconName; text: (r: RolloutJson) => string; reason?: "optional" | "required" }> = {
  pause: {
    action: "Pause",
    icon: "pause",
    text: (r) => `The rollout stays at ${audience(stageAt(r))} until it is resumed.`,
    reason: "optional",
  },
  resume: { action: "Resume", icon: "skip", text: () => "The rollout continues with its current step." },
  promote: {
    action: "Next step",
    icon: "skip",
    text: (r) => {
      const manner = r.gates?.length
        ? "regardless of its gates. This is recorded as an override"
        : "without waiting for its time, approvals or metrics";
      return `The rollout ${afterStep(r, r.stepAfterPromote)} now, ${manner}.`;
    },
  },
  approve: {
    action: "Approve",
    icon: "check",
    text: (r) => `The rollout ${afterStep(r)} when it has enough approvals${r.gates?.length ? " and every gate is open" : ""}.`,
  },
  retry: { action: "Retry", icon: "rollout", text: () => "The rollout restarts at its first step.", reason: "optional" },
  abort: {
    action: "Abort",
    icon: "back",
    text: (r) => {
      const split = r.initialWeight ? ` The earlier split returns, so ${percent(Number(r.initialWeight))} keep “${r.candidate}”.` : "";
      return `The rollout ends immediately, and the flag's rules stay in effect.${split} It can be retried later.`;
    },
    reason: "optional",
  },
  skip: {
    action: "Skip a step",
    icon: "skip",
    text: () => "The rollout ends its current step and omits the next one. This is recorded as an override.",
    reason: "required",
  },
  "promote-full": {
    action: "Complete now",
    icon: "check",
    text: () => "The rollout completes without its remaining steps and metrics. It cannot be aborted afterwards.",
    reason: "required",
  },
  dismiss: { action: "End the preview", icon: "back", text: () => "The rollout no longer serves its preview audience." },
};

type Then = (r: RolloutJson | undefined) => void;

/** confirmMove opens the dialog of an action. With lowers, it is an abort that requires the percentage that keeps the candidate. */
export function confirmMove(r: RolloutJson, name: Move, then?: Then, lowers = false): void {
  const m = moves[name];
  const env = r.environment || currentEnv();
  const mayNeedApproval = launchesNeedApproval(env) && ["resume", "promote", "retry", "skip", "promote-full"].includes(name);
  const isRetry = name === "retry";
  const proposes = signal(isRetry && (policyOf(env)?.rollouts === "approval" || (isProtected(env) && r.plan?.analysis === "none")));
  const isStop = ["pause", "abort", "dismiss"].includes(name);
  const shown = shownRollout(env, r);
  const kept = signal("");
  const keeps = () => lowers || kept.value.trim() !== "";
  const request = () => ({ environment: env, id: r.id, move: name, ...(keeps() && { move: "abort-to", to: keptPercent(r, kept.value) }) });
  const preview = async () => {
    const written = await dryRun("RolloutService/Move", { ...request(), reason: "Dry run" });
    if (!isRetry) {
      return written;
    }
    proposes.value = written.proposed; // a rollout from a list has no plan
    // The screen behind the dialog already shows that the candidate has failed.
    return { ...written, receipt: { ...written.receipt, warningDetails: undefined } };
  };
  openDialog({
    title: lowers ? `Lower ${r.flag}, and end its rollout?` : `${m.action}: ${r.flag}?`,
    effect: () => (!lowers || kept.value) && <MoveEffect dryRun={preview} inputs={[kept.value]} />,
    more: name === "abort" && canKeepUsers(r) ? () => <KeptField rollout={r} value={kept} required={lowers} /> : undefined,
    get text() {
      if (keeps()) {
        return describeKept(env);
      }
      const note = mayNeedApproval ? " If this needs approval, a change request is opened instead." : "";
      return m.text(shown.value) + (proposes.value ? " This opens a change request." : note);
    },
    field: m.reason && { label: "Reason", required: m.reason === "required" },
    get action() {
      return proposes.value ? "Propose" : lowers ? "Lower" : m.action;
    },
    danger: name === "abort",
    shows: isStop ? "stop" : [shown],
    act: async (why) => {
      const moved = await write(
        "RolloutService/Move",
        { ...request(), reason: why, write: { comment: why, expectedRevision: isStop ? undefined : shown.revision } },
        `${m.action}: rollout of ${r.flag}`,
      );
      if (!showProposal(moved.receipt)) {
        then?.(moved.rollout);
        toast.value = { text: `${r.flag}: ${moved.rollout ? rolloutStatus(moved.rollout) : "done"}.` };
      }
    },
  });
}

/** cannotApprove returns why the signed-in user cannot approve the current step, or "". */
export function cannotApprove(r: RolloutJson): string {
  const me = self.value?.actor?.id;
  if (!me) {
    return "";
  }
  if (r.by?.id === me) {
    return "You requested this rollout, so another approver must approve it.";
  }
  return r.approvals?.some((a) => a.id === me) ? "You have approved this step." : "";
}

/** mainMoves returns the actions that apply to the rollout now, the most likely one first. */
export function mainMoves(r: RolloutJson): Move[] {
  if (!isLive(r)) {
    return r.phase === "aborted" || r.phase === "rolled_back"
      ? [...(r.replacedBy ? [] : (["retry"] as const)), ...(r.rings?.length ? (["dismiss"] as const) : [])]
      : [];
  }
  return [
    ...(awaitsApproval(r) && !cannotApprove(r) ? (["approve"] as const) : []),
    isResumable(r) ? "resume" : "pause",
    "promote",
    "abort",
  ];
}

/** MoveButton names the flag in its accessible name if named is set, for screens with several rollouts. */
export function MoveButton({
  rollout: r,
  move,
  then,
  quiet,
  named,
}: {
  rollout: RolloutJson;
  move: Move;
  then?: Then;
  quiet?: boolean;
  named?: boolean;
}) {
  const { icon } = moves[move];
  const action = move === "pause" && r.reason === "no-data" && !quiet ? "Keep paused" : moves[move].action;
  const env = r.environment || currentEnv();
  const kind = quiet ? "btn quiet" : move === "approve" ? "btn primary" : "btn";
  return (
    <ActionButton
      verb={`rollout.${move}`}
      env={env}
      of={flags.value.get(env)?.get(r.flag ?? "")?.flag}
      class={kind}
      label={named ? `${action} ${r.flag}` : undefined}
      onClick={() => confirmMove(r, move, then)}
    >
      {!quiet && <Icon name={icon} />}
      {action}
    </ActionButton>
  );
}

/** DismissRollback removes a rollback from the lists of what needs attention, in this browser. */
export function DismissRollback({ rollout }: { rollout: RolloutJson }) {
  const id = rollbackId(rollout);
  const dismiss = () => {
    dismissFromInbox(id);
    toast.value = { text: `${rollout.flag} stays rolled back, and no longer waits for you.` };
  };
  return openRollbacks.value.some((r) => rollbackId(r) === id) ? (
    <button class="btn" type="button" onClick={dismiss}>
      {rollout.remainingWeight ? `Leave it at ${percent(Number(rollout.remainingWeight))}` : "Leave it rolled back"}
    </button>
  ) : null;
}
