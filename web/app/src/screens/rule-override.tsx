// A rollout or an experiment, drawn in the card of the rule or default that it controls.
import type { ComponentChildren } from "preact";
import { api } from "../api";
import type { ExperimentJson } from "../api/hoist/v1/experiment_pb";
import type { FlagStateJson } from "../api/hoist/v1/flag_pb";
import type { RolloutJson } from "../api/hoist/v1/rollout_pb";
import { screen } from "../address";
import { useLoaded } from "../loaded";
import { Icon } from "../parts/basics";
import { Thumbnail } from "../parts/ladder";
import { rolloutStatus } from "../rollout-text";
import { percent } from "../served";
import { rolloutsOf } from "../store";
import { experimentOf } from "./flag-status";
import { Shares } from "./rules";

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
      {r.phase === "paused" && <p class="small">{r.summary}</p>}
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

/** useOverrides returns a function that finds what controls a part of the flag: "default", or "rule:" and an ID. */
export function useOverrides(env: string, state: FlagStateJson) {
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
    return experiment && (experiment.controls || "default") === part
      ? { lock: "An experiment controls this. End it first.", view: <ExperimentArms experiment={experiment} off={state.flag?.off} /> }
      : undefined;
  };
  return { loaded, overrideOf };
}
