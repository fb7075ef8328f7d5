// How a planned change looks in the flag list, the timeline and the unkill dialog.
import { screen } from "../shared/address";
import { freezesOf } from "../shared/freezes";
import { formatInstant, formatLocalDay } from "../shared/local-time";
import { notApproved, type PlannedChange, plannedChanges, byTime } from "./planned";
import { flags, reviews, schedulesOf, schedules } from "../server/store";
import { CodeText, Icon } from "../parts/basics";

export const plannedChangesOf = (env: string, key: string): PlannedChange[] =>
  plannedChanges(
    flags.value.get(env)?.get(key)?.flag,
    schedulesOf(env, key),
    reviews.value.filter((c) => c.environment === env && c.writtenFlags?.includes(key)),
    freezesOf(env),
  );

/** allPlannedChanges returns the planned changes of an environment, the earliest first. */
export function allPlannedChanges(env: string): PlannedChange[] {
  const keys = new Set(schedules.value.get(env)?.map((s) => s.flag ?? ""));
  const requests = reviews.value.filter((c) => c.environment === env);
  return [
    ...[...keys].flatMap((key) => plannedChanges(flags.value.get(env)?.get(key)?.flag, schedulesOf(env, key), [], freezesOf(env))),
    ...plannedChanges(undefined, [], requests),
  ].sort(byTime);
}

function outlook({ obstacle, heldBy, notice, isFrozen }: PlannedChange): string {
  if (heldBy) {
    return `Held, because ${heldBy}`;
  }
  if (obstacle) {
    return obstacle === notApproved ? "Waiting for approval" : `Will not run: ${obstacle}`;
  }
  if (isFrozen) {
    return "Waits for the unfreeze";
  }
  return notice ? `Weakened: ${notice}` : "Will run";
}

export const needsAttention = (change: PlannedChange) => Boolean(change.obstacle || change.notice || change.isFrozen);

/** Outlook reports whether a planned change will happen as planned. */
export const Outlook = ({ of }: { of: PlannedChange }) => (
  <span class={needsAttention(of) ? "badge wait" : "badge"} title={of.heldBy ? outlook(of) : of.notice}>
    {of.heldBy ? "Held" : of.notice && !of.obstacle && !of.isFrozen ? "Weakened" : outlook(of)}
  </span>
);

/** PlannedList shows the time of each change, what it does, and by default whether it will happen. */
export function PlannedList({
  changes,
  withOutlook = true,
  withFlags,
}: {
  changes: PlannedChange[];
  withOutlook?: boolean;
  withFlags?: boolean;
}) {
  return changes.length === 0 ? null : (
    <ul class="planned" aria-label="Planned changes">
      {changes.map((change) => (
        <li key={change.causes[0]}>
          <p class="small">
            <b>{change.at ? formatInstant(change.at) : "Recurring"}</b> {(withOutlook || change.notice) && <Outlook of={change} />}
          </p>
          <p>
            {change.review ? (
              <a href={screen({ review: change.review })}>{change.what}</a>
            ) : (
              <CodeText text={withFlags ? `\`${change.flags.join()}\`: ${change.what}` : change.what} />
            )}
          </p>
        </li>
      ))}
    </ul>
  );
}

/** PlannedMark shows the day of a flag's next planned change. A change that will not run takes precedence, because it needs attention. */
export function PlannedMark({ env, flag }: { env: string; flag: string }) {
  const changes = plannedChangesOf(env, flag);
  const change = changes.find((c) => c.heldBy) ?? changes.find(needsAttention) ?? changes.find((c) => c.at);
  const launch = flags.value.get(env)?.get(flag)?.servesFrom;
  // The status label beside the mark already has the day of a launch.
  const repeatsStatus = launch && change?.at && !needsAttention(change) && formatLocalDay(launch) === formatLocalDay(change.at);
  return change && !repeatsStatus ? (
    <span
      class={needsAttention(change) ? "planned-mark badge wait" : "planned-mark badge"}
      title={`${change.what.replaceAll("`", "")}. ${outlook(change)}.`}
    >
      <Icon name={needsAttention(change) ? "warn" : "clock"} />
      {change.heldBy ? "held" : change.at ? formatLocalDay(change.at) : "Recurring"}
      <span class="hide">: planned change. {outlook(change)}.</span>
    </span>
  ) : null;
}
