// The percentage that keeps the candidate after the abort of a rollout.
import type { Signal } from "@preact/signals";
import type { RolloutJson } from "../api/hoist/v1/rollout_pb";
import { TextField } from "../parts/fields";
import { percent } from "../shared/served";
import { parsePercent } from "../shared/values";
import { isProtected, launchesNeedApproval } from "../server/write";

const servedPercent = (r: RolloutJson) => Math.max(Number(r.weight ?? 0), Number(r.initialWeight ?? 0));

/** canKeepUsers reports whether the abort of a rollout offers a percentage. The server has the last word. */
export const canKeepUsers = (r: RolloutJson): boolean =>
  servedPercent(r) > 0 && r.value === undefined && !r.rings?.length && r.reason !== "failed";

/** keptPercent returns the percentage that was entered, and throws if the rollout cannot end there. */
export function keptPercent(r: RolloutJson, text: string): number {
  const value = parsePercent(text.replace(/\s*%\s*$/, "")); // the hint of the field writes the sign too
  if (!(value <= servedPercent(r) && value < 100)) {
    throw new Error(`Enter a percentage ${servedPercent(r) < 100 ? `of at most ${percent(servedPercent(r))}` : "below 100"}.`);
  }
  return value;
}

export function describeKept(env: string): string {
  const approval = launchesNeedApproval(env)
    ? " This opens a change request."
    : isProtected(env)
      ? " This opens a change request, unless an operator gives a reason, which makes it an emergency change."
      : "";
  return `The rollout ends, and no metric watches the flag any more. A later rollout continues with the same users.${approval}`;
}

export function KeptField({ rollout: r, value, required }: { rollout: RolloutJson; value: Signal<string>; required: boolean }) {
  return (
    <TextField
      id="kept-percentage"
      label={`Percentage that keeps it${required ? "" : " (optional)"}`}
      required={required}
      hint={`${percent(servedPercent(r))} get “${r.candidate}” now. Enter that to end the rollout where it is, or less to lower it.`}
      value={value.value}
      change={(text) => (value.value = text)}
    />
  );
}
