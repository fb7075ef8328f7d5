// Decides whether a write is dangerous. Its bar or dialog is then loud, and its button names the result.
import type { ProblemJson } from "../api/hoist/v1/common_pb";
import type { FlagJson, FlagStateJson } from "../api/hoist/v1/flag_pb";
import type { ScheduleJson } from "../api/hoist/v1/schedule_pb";
import { isFeature } from "./served";

/** failedBefore returns the warnings that a write would serve a result that has failed a guard or a rollout. */
export const failedBefore = (warnings: ProblemJson[] = []): ProblemJson[] => warnings.filter((w) => w.code === "failed-before");

const valueOf = (flag: FlagJson, variant: string | undefined) => JSON.stringify(flag.variants?.find((v) => v.key === variant)?.value);

/** releasesDefault reports whether a flag gives its feature to all users who match no rule, and the saved flag does not. */
function releasesDefault({ status, flag: saved = {} }: FlagStateJson, flag: FlagJson): boolean {
  const [was, is] = [saved.default?.variant, flag.default?.variant];
  // Users who had another variant of the feature get nothing new, and neither do those whose variant is only renamed.
  const isNew = status === "off" || (status === "on" && !isFeature(saved, was) && valueOf(saved, was) !== valueOf(flag, is));
  return Boolean(flag.enabled) && isFeature(flag, is) && isNew;
}

/** riskOf names the dangerous result of replacing a saved flag, as the label of a button. It returns undefined for a harmless edit. */
export function riskOf(state: FlagStateJson, flag: FlagJson, warnings?: ProblemJson[]): string | undefined {
  if (failedBefore(warnings).length > 0) {
    return "Serve again after a rollback";
  }
  if (!releasesDefault(state, flag)) {
    return undefined;
  }
  const hasExceptions = flag.prerequisites?.length || flag.rules?.some((r) => !r.disabled && r.then?.variant !== flag.default?.variant);
  return hasExceptions ? "Release to all other users" : "Release to everyone";
}

/** endsStop reports whether a warning names a stop whose end the author must confirm. */
export const endsStop = ({ code }: ProblemJson): boolean => code === "ends-stop";

/** scheduleRisk is riskOf for the edit that schedules make to a flag together. */
export function scheduleRisk(flag: FlagJson, ...schedules: ScheduleJson[]): string | undefined {
  const enabled = flag.enabled || schedules.some((s) => s.action === "ENABLE");
  const defaults = schedules.filter((s) => s.action === "SET_VALUE" && !s.rule).map((s) => ({ variant: s.targetValue as string }));
  return (defaults.length > 0 ? defaults : [flag.default])
    .map((serve) => riskOf({ flag, status: flag.enabled ? "on" : "off" }, { ...flag, enabled, default: serve }))
    .find(Boolean);
}

/** actionLabel returns the label of the button that applies or proposes a write. harmless is its label if there is no risk. */
export function actionLabel(harmless: string, risk: string | undefined, proposes: boolean): string {
  if (proposes) {
    return risk ? `Propose to ${risk.toLowerCase()}` : "Propose";
  }
  return risk && harmless === "Schedule" ? `Schedule to ${risk.toLowerCase()}` : (risk ?? harmless);
}
