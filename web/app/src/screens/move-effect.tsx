// The effect of an action on a rollout or an experiment.
import type { Written } from "../write";
import { effectOf, PreviewedEffect, usePreview } from "./effect";

/**
 * MoveEffect shows the effect that a dry run reports. An action that edits no flag and no override, such as the pause of a rollout, has
 * none. The confirm button never waits for it.
 */
export function MoveEffect({ dryRun, inputs = [], narrow }: { dryRun: () => Promise<Written>; inputs?: unknown[]; narrow?: boolean }) {
  const load = async () => {
    const written = await dryRun();
    const { changed, effect, items } = written.receipt ?? {};
    return changed && !effect && !items && !written.proposed
      ? { effect: { summary: "What users get does not change now." } }
      : effectOf(written);
  };
  return <PreviewedEffect of={usePreview(load, inputs)} narrow={narrow} />;
}
