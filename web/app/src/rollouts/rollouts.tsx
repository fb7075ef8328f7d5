// The rollout list: first the rollouts that need attention, then those in progress, guarded writes, and finished rollouts.
import { api } from "../server/api";
import type { RolloutJson } from "../api/hoist/v1/rollout_pb";
import { screen } from "../shared/address";
import { proposedRollout } from "../reviews/change-forms";
import { counted } from "../shared/format";
import { isOpenRollback } from "../reviews/inbox";
import { useLoaded } from "../server/loaded";
import { ActionButton } from "../parts/act";
import { actorName, Icon, Variant, When, Estimate } from "../parts/basics";
import { ErrorMessage } from "../parts/fields";
import { Ladder, Thumbnail } from "./ladder";
import { usePaged } from "../parts/paged";
import { allPlannedChanges, PlannedList } from "../flags/planned-labels";
import { ScreenTabs } from "../parts/screen-tabs";
import { usePolled } from "../server/polled";
import {
  audience,
  awaitsApproval,
  formatSeconds,
  isLive,
  nextStage,
  stageAt,
  stagesOf,
  stepTimes,
  undecidedRollbacks,
} from "../shared/rollout-steps";
import { candidateLabel, overallHealth, rolloutStatus } from "./rollout-text";
import { currentEnv, flags, reviews } from "../server/store";
import { GuardedChanges } from "./guards";
import { HealthLabel } from "./health";
import { cannotApprove, DismissRollback, mainMoves, MoveButton, moves } from "./rollout-actions";
import { RolloutSummary } from "./rollout-summary";

/** isStuck reports whether a live rollout waits for an operator. */
const isStuck = (r: RolloutJson) => isLive(r) && (Boolean(r.needsHuman || r.stalled) || r.reason === "manual" || r.reason === "unseen");

/** StoppedOutcome loads the rollout, because a list does not name the users who still get its candidate. */
function StoppedOutcome({ rollout: { environment = "", id, flag = "" } }: { rollout: RolloutJson }) {
  const changedAt = flags.value.get(environment)?.get(flag)?.changedAt;
  const { data, error } = useLoaded(() => api.read("RolloutService/Get", { environment, id }), `${environment}/${id}`, changedAt);
  return <>{error ? `Its outcome could not be loaded. ${error}` : data?.rollout?.outcome}</>;
}

function Case({ rollout: r }: { rollout: RolloutJson }) {
  const [first] = mainMoves(r);
  const shown = isLive(r)
    ? [...(first === "pause" ? (r.reason === "hold" ? (["promote"] as const) : []) : first ? [first] : []), "abort" as const]
    : mainMoves(r);
  return (
    <article class="case split" aria-label={`Rollout ${r.id}`}>
      <div class="stack">
        <div class="head">
          <span class={isLive(r) ? (awaitsApproval(r) ? "badge wait" : "badge") : "badge harm"}>
            <Icon name={isLive(r) ? (awaitsApproval(r) ? "review" : "pause") : "back"} />
            {awaitsApproval(r) ? "Needs approval" : rolloutStatus(r)}
          </span>
          <a href={screen({ rollout: r.id })}>{r.flag}</a>
          <span class="muted">
            {isLive(r) ? "since" : "at"} <When at={r.endedAt ?? r.waits?.[0]?.since ?? r.since} />
          </span>
          {isLive(r) && <HealthLabel health={overallHealth(r.metrics)} />}
        </div>
        <h2>
          <RolloutSummary text={r.summary} />
        </h2>
        <p>
          {actorName(r.by)} requested the rollout of <Variant name={candidateLabel(r)} />, which started at <When at={r.createdAt} />.{" "}
          {isLive(r) ? r.outcome : <StoppedOutcome rollout={r} />} {awaitsApproval(r) && cannotApprove(r)}
        </p>
        <Ladder steps={r.steps ?? []} rollout={r} low />
      </div>
      <div class="outs">
        {shown.map((move) => (
          <div class="stack" key={move}>
            <MoveButton rollout={r} move={move} named />
            <p class="small muted">{moves[move].text(r)}</p>
          </div>
        ))}
        <DismissRollback rollout={r} />
      </div>
    </article>
  );
}

function InProgress({ rollout: r }: { rollout: RolloutJson }) {
  const [now, next] = [Date.now(), nextStage(r)];
  const times = stepTimes(r, now);
  const [nextAt, allAt] = [times[next?.first ?? r.steps?.length ?? 0], times[stagesOf(r.steps).at(-1)?.first ?? 0]];
  return (
    <tr>
      <th scope="row">
        <a href={screen({ rollout: r.id })}>{r.flag}</a>
      </th>
      <td>
        <span class="progress">
          <Thumbnail steps={r.steps ?? []} rollout={r} />
          {audience(stageAt(r))}: {candidateLabel(r)}
        </span>
      </td>
      <td>
        <HealthLabel health={overallHealth(r.metrics)} />
      </td>
      <td>
        {nextAt === undefined ? (
          <RolloutSummary text={r.summary} />
        ) : (
          `${next ? audience(next) : "Completion"} ${nextAt > now ? `in ${formatSeconds((nextAt - now) / 1000)}` : "is due"}`
        )}
      </td>
      <td class="who">{allAt === undefined ? "–" : <Estimate at={allAt} />}</td>
      <td class="num">
        <MoveButton rollout={r} move="pause" quiet named />
      </td>
    </tr>
  );
}

function Finished({ rollouts }: { rollouts: RolloutJson[] }) {
  const { shown, showMore } = usePaged(rollouts, 10);
  return (
    <section class="stack" aria-labelledby="finished">
      <h2 id="finished">Finished</h2>
      <table class="table wraps rollout-table">
        <thead>
          <tr>
            <th scope="col">Flag</th>
            <th scope="col">Result</th>
            <th scope="col">Reason</th>
            <th scope="col" class="who">
              Ended
            </th>
          </tr>
        </thead>
        <tbody>
          {shown.map((r) => (
            <tr key={r.id}>
              <th scope="row">
                <a href={screen({ rollout: r.id })}>{r.flag}</a>
              </th>
              <td class={r.phase === "rolled_back" || r.phase === "aborted" ? "killed" : undefined}>{rolloutStatus(r)}</td>
              <td class="muted">
                <RolloutSummary text={r.summary} />
              </td>
              <td class="who">
                <When at={r.endedAt} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      {showMore}
    </section>
  );
}

/** useScheduled returns the planned requests that start a rollout. Only the details of a request show that. */
function useScheduled(env: string) {
  const plans = allPlannedChanges(env).filter((plan) => plan.review && plan.flags.length > 0);
  const versions = reviews.value.flatMap((c) => (plans.some((plan) => plan.review === c.id) ? `${c.id} ${c.revision}` : []));
  const load = () => Promise.all(plans.map(async ({ review: id }) => (await api.read("ChangeService/Get", { id })).change ?? {}));
  const { data: requests = [], error } = useLoaded(load, env, versions.join());
  return { scheduled: plans.filter((plan) => requests.some((c) => c.id === plan.review && proposedRollout(c))), error };
}

export function Rollouts() {
  const env = currentEnv();
  const { known: all, error } = usePolled(async () => (await api.read("RolloutService/List", { environment: env })).rollouts ?? [], env);
  const { scheduled, error: scheduledError } = useScheduled(env);
  const attention = all ? [...all.filter(isStuck), ...undecidedRollbacks(all, Date.now()).filter(isOpenRollback)] : [];
  const rest = all?.filter((r) => !attention.includes(r)) ?? [];
  const [running, finished] = [
    rest.filter(isLive),
    rest.filter((r) => !isLive(r)).sort((a, b) => Date.parse(b.endedAt ?? "") - Date.parse(a.endedAt ?? "")),
  ];
  const summary = () => {
    if (!all) {
      return error ? "" : "Loading…";
    }
    const needing = `${counted(attention.length, "rollout")} ${attention.length === 1 ? "needs" : "need"} attention`;
    return all.length > 0 && `${needing}, and ${running.length} ${running.length === 1 ? "is" : "are"} in progress.`;
  };
  return (
    <>
      <div class="title">
        <div>
          <h1>Rollouts</h1>
          <p>{summary()}</p>
        </div>
        <ActionButton verb="rollout.start" env={env} href={screen({ start: "" })}>
          <Icon name="plus" />
          New rollout
        </ActionButton>
      </div>
      <ScreenTabs />
      <ErrorMessage text={error && `Could not ${all ? "refresh" : "load"} the rollouts: ${error}`} />
      {attention.map((r) => (
        <Case key={r.id} rollout={r} />
      ))}
      <div class="stack wide rollout-lists">
        {all?.length === 0 && scheduled.length === 0 && (
          <div class="empty">
            <h2>No rollouts in {env}</h2>
            <p class="muted">A rollout releases a variant in steps, and rolls back automatically if its metrics fail.</p>
          </div>
        )}
        {running.length > 0 && (
          <section class="stack" aria-labelledby="running">
            <h2 id="running">In progress</h2>
            <table class="table wraps rollout-table">
              <thead>
                <tr>
                  <th scope="col">Flag</th>
                  <th scope="col">Progress</th>
                  <th scope="col">Health</th>
                  <th scope="col">Next step</th>
                  <th scope="col" class="who">
                    100&nbsp;% at
                  </th>
                  <td />
                </tr>
              </thead>
              <tbody>
                {running.map((r) => (
                  <InProgress key={r.id} rollout={r} />
                ))}
              </tbody>
            </table>
          </section>
        )}
        <ErrorMessage text={scheduledError && `Could not load the scheduled rollouts: ${scheduledError}`} />
        {scheduled.length > 0 && (
          <section class="stack" aria-labelledby="scheduled">
            <h2 id="scheduled">Scheduled</h2>
            <PlannedList changes={scheduled} />
          </section>
        )}
        <GuardedChanges env={env} />
        {finished.length > 0 && <Finished key={env} rollouts={finished} />}
      </div>
    </>
  );
}
