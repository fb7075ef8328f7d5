// The effect of an action on a rollout or an experiment.
import type { Written } from "../server/write";
import { ConfirmedEffect, effectOf } from "../parts/effect";

/** moveEffectOf returns the effect of a dry run. An action that edits no flag and no override, such as the pause of a rollout, has none. */
export function moveEffectOf(written: Written) {
  const { changed, effect, items } = written.receipt ?? {};
  return changed && !effect && !items && !written.proposed
    ? { effect: { summary: "What users get does not change now." } }
    : effectOf(written);
}

/** MoveEffect shows the effect that a dry run reports. The confirm button never waits for it. */
export function MoveEffect({ dryRun, inputs = [] }: { dryRun: () => Promise<Written>; inputs?: unknown[] }) {
  return <ConfirmedEffect load={async () => moveEffectOf(await dryRun())} inputs={inputs} />;
}
