// The buttons of an experiment and their confirmations.
import { signal, type Signal } from "@preact/signals";
import type { ExperimentJson } from "../api/hoist/v1/experiment_pb";
import { navigate, screen } from "../shared/address";
import { ActionButton } from "../parts/act";
import { Fact, Variant } from "../parts/basics";
import { openDialog, toast } from "../parts/dialog";
import { needsEnabling } from "../rollouts/plan";
import { blockersOf, control, csv, displayName, treatments } from "./results";
import { shownExperiment } from "../shared/shown-objects";
import { currentEnv, flags } from "../server/store";
import { dryRun, isProtected, launchesNeedApproval, showProposal, write } from "../server/write";
import { MoveEffect } from "../parts/effect";
import { ActionMenu } from "../parts/action-bar";
import { KillSwitch } from "../flags/kill";

type Move = "start" | "pause" | "resume" | "ship" | "keep" | "archive";

/** The actions that change the flag permanently. In a protected environment they need a change request. */
const finalMoves = new Set<Move>(["ship", "keep"]);

/** questionName returns the name for a title that ends in a question mark, as the name itself may. */
const questionName = (x: ExperimentJson) => displayName(x).replace(/\?+$/, "");

/** ShipChoice selects among several treatments, and shows why the chosen one is not safe to ship. */
function ShipChoice({ x, chosen }: { x: ExperimentJson; chosen: Signal<string> }) {
  const reasons = blockersOf(x, chosen.value);
  return (
    <>
      {treatments(x).length > 1 && (
        <div class="field">
          <label for="winner">Winning variant</label>
          <select id="winner" required value={chosen.value} onChange={(e) => (chosen.value = e.currentTarget.value)}>
            <option value="" disabled>
              Choose a variant
            </option>
            {treatments(x).map((v) => (
              <option key={v}>{v}</option>
            ))}
          </select>
        </div>
      )}
      {reasons.length > 0 && (
        <ul class="facts">
          <Fact icon="warn">
            <Variant name={chosen.value} /> is not safe to ship: {reasons.join("; ")}
          </Fact>
        </ul>
      )}
    </>
  );
}

export function confirmMove(x: ExperimentJson, name: Move, then?: (x: ExperimentJson | undefined) => void): void {
  const env = x.environment || currentEnv();
  const shown = shownExperiment(env, x);
  const several = name === "ship" && treatments(x).length > 1;
  // For any other verdict, results.variant is the worse variant.
  const proven = x.results?.verdict === "better" ? x.results.variant : undefined;
  const best = signal((several ? proven : treatments(x)[0]) ?? "");
  const ends = isProtected(env)
    ? "This opens a change request. The experiment ends when the request is approved and applied."
    : "This ends the experiment.";
  const questions: Record<Move, { action: string; text: string; done: string; reason?: boolean }> = {
    start: { action: "Start", text: "Each user keeps their variant. You can pause at any time.", done: "Started." },
    pause: { action: "Pause", text: "The results so far are kept, and the experiment can be resumed.", done: "Paused.", reason: true },
    resume: { action: "Resume", text: "The experiment continues with its earlier assignments.", done: "Resumed." },
    ship: { action: several ? "Ship variant" : `Ship ${best.value}`, text: ends, done: "Shipped.", reason: true },
    keep: { action: `Keep ${control(x)}`, text: ends, done: "Ended.", reason: true },
    archive: { action: "Archive", text: "The experiment moves to the archive. Its results are kept.", done: "Archived." },
  };
  const q = questions[name];
  const approvalNote = launchesNeedApproval(env) && name === "resume" ? " If this needs approval, a change request is opened instead." : "";
  const flag = flags.value.get(env)?.get(x.flag ?? "")?.flag;
  const enable = name === "start" && flag !== undefined && needsEnabling(flag);
  const proposes = (name === "start" && launchesNeedApproval(env)) || ((enable || finalMoves.has(name)) && isProtected(env));
  const request = () => ({ environment: env, key: x.key, move: name, enable, ...(name === "ship" ? { variant: best.value } : {}) });
  const text =
    name === "start" && proposes
      ? "This opens a change request. The experiment starts when it is approved and applied."
      : `${q.text}${approvalNote}`;
  openDialog({
    title: `${q.action}: ${questionName(x)}?`,
    effect: () =>
      (name !== "ship" || best.value) && <MoveEffect dryRun={() => dryRun("ExperimentService/Move", request())} inputs={[best.value]} />,
    text: enable ? `${text} Targeting is turned on with the start.` : text,
    field: q.reason ? { label: "Reason" } : undefined,
    more: name === "ship" ? () => <ShipChoice x={shown.value} chosen={best} /> : undefined,
    action: proposes ? "Propose" : q.action,
    shows: name === "pause" ? "stop" : [shown],
    act: async (reason) => {
      // The dialog shows a failed guardrail.
      const confirmed = shown.value.results?.blockers?.some((b) => b.variant === best.value && b.code === "guardrail_worse");
      // A start that turns targeting on writes two objects, which have no common revision.
      const expectedRevision = name === "pause" || enable ? undefined : shown.revision;
      const moved = await write(
        "ExperimentService/Move",
        { ...request(), reason, write: { comment: reason, confirmed, expectedRevision } },
        `${q.action}: ${displayName(x)}`,
      );
      if (!showProposal(moved.receipt)) {
        then?.(moved.experiment);
        toast.value = { text: `${displayName(x)}: ${q.done}` };
      }
    },
  });
}

function confirmDelete(x: ExperimentJson): void {
  const environment = x.environment || currentEnv();
  const shown = shownExperiment(environment, x);
  openDialog({
    title: `Delete ${questionName(x)}?`,
    text: "The experiment has not started, so no users are affected.",
    action: "Delete",
    danger: true,
    shows: [shown],
    act: async () => {
      await write("ExperimentService/Delete", { environment, key: x.key, write: { expectedRevision: shown.revision } });
      toast.value = { text: `Deleted: ${displayName(x)}` };
      navigate(screen({ at: "experiments" }));
    },
  });
}

function downloadCsv(x: ExperimentJson): void {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([csv(x)], { type: "text/csv" }));
  link.download = `${x.key}.csv`;
  link.click();
  URL.revokeObjectURL(link.href);
}

const buttons: [Move, string][] = [
  ["archive", "Archive"],
  ["pause", "Pause"],
  ["resume", "Resume"],
  ["keep", "Keep"],
  ["ship", "Ship"],
  ["start", "Start"],
];

export function Actions({ x, then }: { x: ExperimentJson; then: (x: ExperimentJson | undefined) => void }) {
  const env = x.environment || currentEnv();
  const untrusted = x.results?.verdict === "untrusted";
  const [only, ...others] = treatments(x);
  const about = { keep: ` ${control(x)}`, ship: others.length === 0 ? ` ${only}` : " …" } as Partial<Record<Move, string>>;
  const possible = buttons.filter(([name]) => x.moves?.includes(name));
  const hasCounts = x.results?.metrics?.some((m) => m.arms?.some((a) => a.people));
  if (possible.length === 0 && !hasCounts) {
    return null;
  }
  return (
    <div class="btns thumb">
      {x.state === "DRAFT" && (
        <>
          <ActionButton verb="experiment.delete" env={env} onClick={() => confirmDelete(x)}>
            Delete
          </ActionButton>
          <ActionButton verb="experiment.put" env={env} href={screen({ compare: x.flag, draft: x.key })}>
            Edit
          </ActionButton>
        </>
      )}
      {possible.map(([name, words]) => {
        const off = name === "ship" && untrusted;
        return (
          <ActionButton
            key={name}
            verb={`experiment.${name}`}
            env={env}
            class={name === "start" || (name === "ship" && x.results?.safeToShip) ? "btn primary" : "btn"}
            disabled={off}
            onClick={() =>
              off
                ? (toast.value = { harm: true, text: "The sample ratio check failed, so the results cannot show which variant is better." })
                : confirmMove(x, name, then)
            }
          >
            {words}
            {about[name] && <span class="variant">{about[name]}</span>}
          </ActionButton>
        );
      })}
      {(x.state === "RUNNING" || x.state === "PAUSED") && <KillSwitch env={env} flag={x.flag ?? ""} />}
      {hasCounts && (
        <ActionMenu>
          <button class="btn quiet" type="button" onClick={() => downloadCsv(x)}>
            Save as CSV
          </button>
        </ActionMenu>
      )}
    </div>
  );
}
