// The stages of a rollout or plan, each drawn as a bar whose height is its percentage.
import type { RolloutJson, RolloutStepJson } from "../api/hoist/v1/rollout_pb";
import { formatInstant } from "../shared/local-time";
import { describeWaits, isLive, isSkipped, type Stage, stageAt, stagesOf, type Times } from "../shared/rollout-steps";
import { percent } from "../shared/served";

/** barHeight keeps a ring visible, although its share of all users is unknown. */
const barHeight = (stage: Stage) => Math.max(stage.weight, stage.ring ? 12 : stage.weight && 1);

interface Props {
  steps: RolloutStepJson[];
  times?: Times;
  /** The rollout that runs these steps. Without it, all stages are drawn as planned. */
  rollout?: RolloutJson;
  low?: boolean;
  /** Omits the bars, where a thumbnail already draws them. */
  labelsOnly?: boolean;
}

/** stageState returns the class and the label of a stage. */
function stageState(stage: Stage, r: RolloutJson | undefined): [string, string] {
  if (!r) {
    return ["", ""];
  }
  const current = stageAt(r)?.first ?? 0;
  if (r.phase === "completed" || stage.first < current) {
    return isSkipped(r, stage) ? ["gone", "skipped"] : ["done", "done"];
  }
  if (stage.first > current) {
    return isLive(r) ? ["", "planned"] : ["gone", "not reached"];
  }
  return isLive(r) ? ["at", r.phase === "paused" ? "paused" : "since"] : ["at stopped", (r.phase ?? "").replace("_", " ")];
}

/** StageTime is short enough for six stages on a phone. Its tooltip has the year and the time zone. */
function StageTime({ at }: { at: number }) {
  const time = new Date(at);
  const day = time.toLocaleDateString("en-GB", { day: "numeric", month: "short" }).replace(" ", "\u00a0");
  return (
    <time dateTime={time.toISOString()} title={formatInstant(time.toISOString())}>
      {time.toDateString() !== new Date().toDateString() && `${day} `}
      {time.toTimeString().slice(0, 5)}
    </time>
  );
}

export function Ladder({ steps, times = [], rollout, low, labelsOnly }: Props) {
  const stages = stagesOf(steps);
  const label = rollout ? "Steps" : "Planned steps";
  return (
    <div
      class="scroll"
      role="group"
      aria-label={`Timeline${rollout ? ` of ${rollout.id}` : ""}`}
      tabIndex={stages.length > 6 ? 0 : undefined}
    >
      <ol class={low ? "ladder low" : "ladder"} aria-label={label}>
        {stages.map((stage) => {
          const [kind, state] = stageState(stage, rollout);
          const at = kind === "at stopped" && rollout?.endedAt ? Date.parse(rollout.endedAt) : times[stage.first];
          return (
            <li key={stage.first} class={kind} aria-current={kind.startsWith("at") ? "step" : undefined}>
              {!labelsOnly && (
                <svg aria-hidden="true">
                  <rect y={`${100 - barHeight(stage)}%`} width="100%" height={`${barHeight(stage)}%`} />
                </svg>
              )}
              <b title={stage.ring}>{stage.ring ?? (stage.weight >= 100 ? "All" : percent(stage.weight))}</b>
              <span class="stage-time">
                {state && <span class="state">{state}</span>} {at !== undefined && <StageTime at={at} />}
              </span>
              <span class="muted long">{describeWaits(stage)}</span>
            </li>
          );
        })}
      </ol>
    </div>
  );
}

/** Thumbnail draws the stages without labels. With a rollout, those that it has not reached are faint. */
export function Thumbnail({ steps, rollout }: Pick<Props, "steps" | "rollout">) {
  const stages = stagesOf(steps);
  return (
    <svg class="thumbnail" aria-hidden="true">
      {stages.map((stage, i) => {
        const height = Math.max(barHeight(stage), 6);
        return (
          <rect
            key={i}
            class={rollout && (stageState(stage, rollout)[0] || "gone")}
            x={`${(100 * i) / stages.length}%`}
            width={`${90 / stages.length}%`}
            y={`${100 - height}%`}
            height={`${height}%`}
          />
        );
      })}
    </svg>
  );
}
