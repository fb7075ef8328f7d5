// A rollout, an experiment or a schedule, drawn in the card of the rule or default that it controls.
import type { ComponentChildren } from "preact";
import { api } from "../server/api";
import type { ExperimentJson } from "../api/hoist/v1/experiment_pb";
import type { ScheduleJson } from "../api/hoist/v1/schedule_pb";
import type { RolloutJson } from "../api/hoist/v1/rollout_pb";
import { screen } from "../shared/address";
import { useLoaded } from "../server/loaded";
import { Icon, Variant } from "../parts/basics";
import { Thumbnail } from "../rollouts/ladder";
import { rolloutStatus } from "../rollouts/rollout-text";
import { percent, valueText } from "../shared/served";
import { activeSchedulesOf, rolloutsOf, schedulesOf } from "../server/store";
import { experimentOf } from "../shared/flag-rows";
import { Shares } from "./rules";
import { draftOf } from "./draft";
import type { FlagEditor } from "./flag-editor";
import { formatInstant } from "../shared/local-time";
import { ActionButton } from "../parts/act";
import { plannedChangesOf } from "./planned-labels";
import { isReturn } from "./planned";
import { confirmScheduleAction } from "./planned-actions";
import { RolloutSummary } from "../rollouts/rollout-summary";

export interface Override {
  /** Why the result cannot be edited. */
  lock: string;
  view: ComponentChildren;
}

const splitOf = (arms: { variant?: string; weight?: number | string }[]) => ({
  split: { weights: arms.map(({ variant, weight = 0 }) => ({ variant, weight: Number(weight) * 1000 })) },
});

function RolloutProgress({ rollout: r, off }: { rollout: RolloutJson; off?: string }) {
  const arms = [
    { variant: r.candidate, weight: r.weight },
    { variant: r.stable, weight: 100 - Number(r.weight ?? 0) },
  ];
  return (
    <div class="override">
      <div class="head">
        <Thumbnail steps={r.steps ?? []} rollout={r} />
        <b>Rollout: {rolloutStatus(r)}</b>
        <a class="end" href={screen({ rollout: r.id })}>
          View rollout
        </a>
      </div>
      {r.phase === "paused" && (
        <p class="small">
          <RolloutSummary text={r.summary} />
        </p>
      )}
      {r.stable && <Shares serve={splitOf(arms)} off={off} />}
    </div>
  );
}

function ExperimentArms({ experiment: x, off }: { experiment: ExperimentJson; off?: string }) {
  const share = Number(x.groupShare || 100);
  return (
    <div class="override">
      <div class="head">
        <Icon name="experiment" />
        <b>
          {x.state === "PAUSED" ? "Paused experiment" : "Experiment"}
          {share < 100 && ` with ${percent(share)} of these users`}
        </b>
        <a class="end" href={screen({ experiment: x.key })}>
          View results
        </a>
      </div>
      {x.state !== "PAUSED" && <Shares serve={splitOf(x.arms ?? [])} off={off} />}
    </div>
  );
}

/** isPausedWindow reports whether a window was paused after its start. It keeps serving, and does not end. */
const isPausedWindow = (s: ScheduleJson) => s.status === "paused" && !s.cron && Boolean(s.runs?.some((run) => !run.skipped));

/** windowsOf returns the schedules that override a flag now. A draft for later shows the flag as it will be, so it has none. */
const windowsOf = ({ env, flag: { key = "" } }: FlagEditor): ScheduleJson[] =>
  draftOf(env, key)?.later === undefined ? [...activeSchedulesOf(env, key), ...schedulesOf(env, key).filter(isPausedWindow)] : [];

const setsResult = (s: ScheduleJson) => s.action === "SET_VALUE" || s.action === "SET_PERCENTAGE";

/** windowOf returns the schedule that sets the result of a part of the flag now. The value of a config is its default. */
export const windowOf = (editor: FlagEditor, part: string): ScheduleJson | undefined =>
  windowsOf(editor).find((s) => setsResult(s) && (s.rule ? `rule:${s.rule}` : "default") === part);

/** ScheduleWindow shows what a schedule serves, which is children, and until when. */
export function ScheduleWindow({ editor, of: s, children }: { editor: FlagEditor; of: ScheduleJson; children: ComponentChildren }) {
  const plan = plannedChangesOf(editor.env, s.flag ?? "").find((p) => p.schedules?.includes(s));
  const end = plan?.schedules?.find((other) => isReturn(other) !== isReturn(s))?.next ?? s.end;
  return (
    <div class="override">
      <div class="head">
        <Icon name="clock" />
        <b>
          Schedule: {children} {isPausedWindow(s) ? "while it is paused" : end ? `until ${formatInstant(end)}` : "with no end date"}
        </b>
        {plan && !isReturn(s) && (
          <ActionButton
            verb="schedule.drop"
            env={editor.env}
            of={editor.state.flag}
            class="btn end"
            onClick={() => confirmScheduleAction("Delete", editor, plan)}
          >
            End now
          </ActionButton>
        )}
      </div>
    </div>
  );
}

/** SwitchWindow shows the schedule that holds the targeting switch, unless a card shows the same planned change. */
export function SwitchWindow({ editor }: { editor: FlagEditor }) {
  const windows = windowsOf(editor);
  const held = windows.find((s) => s.action === "ENABLE" || s.action === "DISABLE");
  const group = held?.metadata?.group;
  return !held || windows.some((s) => group && setsResult(s) && s.metadata?.group === group) ? null : (
    <ScheduleWindow editor={editor} of={held}>
      targeting is {held.action === "ENABLE" ? "on" : "off"}
    </ScheduleWindow>
  );
}

/** useOverrides returns a function that finds what controls a part of the flag: "default", or "rule:" and an ID. */
export function useOverrides(editor: FlagEditor) {
  const { env, state } = editor;
  const key = experimentOf(state);
  const loaded = useLoaded(async () => (key ? api.read("ExperimentService/Get", { environment: env, key }) : undefined), `${env}/${key}`);
  const overrideOf = (part: string): Override | undefined => {
    const rollout = rolloutsOf(env, state.flag?.key).find((r) => r.seat === part);
    const experiment = loaded.data?.experiment;
    if (rollout) {
      return {
        lock: "A rollout controls this. Complete or abort it first.",
        view: <RolloutProgress rollout={rollout} off={state.flag?.off} />,
      };
    }
    const schedule = windowOf(editor, part);
    if (schedule) {
      return {
        lock: "A schedule controls this. End it first.",
        view: (
          <ScheduleWindow editor={editor} of={schedule}>
            {schedule.targetValue === undefined ? "the feature" : <Variant name={valueText(schedule.targetValue)} />}
            {schedule.action === "SET_PERCENTAGE" && ` for ${percent(Number(schedule.targetPercentage ?? 0))}`}
          </ScheduleWindow>
        ),
      };
    }
    return experiment && (experiment.controls || "default") === part
      ? { lock: "An experiment controls this. End it first.", view: <ExperimentArms experiment={experiment} off={state.flag?.off} /> }
      : undefined;
  };
  return { loaded, overrideOf };
}
