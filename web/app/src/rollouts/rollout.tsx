// The screen of one rollout.
import { api } from "../server/api";
import type { MetricSeriesJson, RolloutGateJson, RolloutJson, RolloutMetricJson } from "../api/hoist/v1/rollout_pb";
import { query, screen } from "../shared/address";
import { actorName, Fact, Icon, Variant, When, Estimate } from "../parts/basics";
import { Ladder } from "./ladder";
import { Skeleton } from "../parts/skeleton";
import { usePolled } from "../server/polled";
import { awaitsApproval, isLive, stagesOf, stepTimes } from "../shared/rollout-steps";
import { candidateLabel, overallHealth, rolloutStatus } from "./rollout-text";
import { percent, ruleName } from "../shared/served";
import { currentEnv, flags } from "../server/store";
import { Frozen } from "../settings/freeze";
import { healthIcon } from "./health";
import { KillSwitch } from "../flags/kill";
import { Metric } from "./metric";
import { ActionButton } from "../parts/act";
import { canKeepUsers } from "./abort-to";
import { cannotApprove, confirmMove, DismissRollback, mainMoves, MoveButton } from "./rollout-actions";
import { type Measurements, stepMarks, useMeasurements } from "./rollout-series";
import { Routes } from "../flags/routes";
import { ActionMenu } from "../parts/action-bar";
import { isReadOnly } from "../shared/permissions";
import { RolloutAdvice } from "./rollout-advice";
import { InlineCode, RolloutSummary } from "./rollout-summary";

const gateIcons: Record<string, "check" | "pause" | undefined> = { open: "check", closed: "pause" };

/** Gate keeps the response of a queried server out of the sentence. */
function Gate({ gate: g }: { gate: RolloutGateJson }) {
  const queried = g.kind === "web" || g.kind === "prometheus";
  const describeReason = () => {
    if (g.state === "pending") {
      return "it has not been checked yet";
    }
    if (!queried) {
      return g.why;
    }
    return g.state === "open" ? "its query passes" : "its query does not pass";
  };
  const why = describeReason();
  return (
    <Fact icon={gateIcons[g.state ?? ""] ?? "clock"}>
      {g.state === "open" ? `${g.name} is open` : <b>{`${g.name} is ${g.state}`}</b>}: {why}
      {queried && g.state === "closed" && (
        <details>
          <summary>Latest result</summary>
          <code>{g.why}</code>
        </details>
      )}
    </Fact>
  );
}

/** latestMetrics returns each metric as of the newest run that measured it since the given time. */
function latestMetrics(r: RolloutJson, since: number): RolloutMetricJson[] {
  const runs = (r.runs ?? []).filter((run) => Date.parse(run.started ?? "") >= since);
  return [...new Map(runs.flatMap((run) => run.metrics ?? []).map((m) => [m.name, m])).values()];
}

const eventLabels: Record<string, string | undefined> = { warn: "Warning: ", alarm: "Alarm: " };

/** logEntries returns the events and the first of each series of failed measurements, newest first. */
function logEntries(r: RolloutJson, seen: Measurements): { at: string; text: string }[] {
  const events = r.events ?? [];
  const failures = latestMetrics(r, 0).flatMap((m) =>
    (seen.get(m.name ?? "") ?? [])
      .filter((x, i, all) => x.verdict === "Failed" && all[i - 1]?.verdict !== "Failed")
      .map((x) => ({ at: x.at ?? "", text: x.summary ?? "" })),
  );
  // A completion records two events.
  const transitions = events
    .filter((_, i) => events[i + 1]?.kind !== "completed")
    .map((e) => ({ at: e.at ?? "", text: (eventLabels[e.move ?? ""] ?? "") + (e.summary ?? "") }));
  const isRepeated = (failure: { at: string; text: string }) =>
    transitions.some((e) => e.text.includes(failure.text) && Math.abs(Date.parse(e.at) - Date.parse(failure.at)) < 5000);
  return [...failures.filter((failure) => !isRepeated(failure)), ...transitions]
    .filter((entry) => entry.text)
    .reverse()
    .sort((a, b) => Date.parse(b.at) - Date.parse(a.at));
}

function Status({ rollout: r }: { rollout: RolloutJson }) {
  const times = stepTimes(r, Date.now());
  const [health, last] = [overallHealth(r.metrics), stagesOf(r.steps).at(-1)?.first ?? 0];
  // The summary of a wait for data ends with a quotation of the provider, which is written for engineers.
  const [, summary = r.summary, diagnosis] = (r.reason === "no-data" && /^(.*?\.) “(.*)”$/.exec(r.summary ?? "")) || [];
  const variants = [r.candidate, r.stable];
  const outcome = <InlineCode text={r.outcome} variants={variants} />;
  const isStillServed = Boolean(r.killCommand || r.editCommand);
  const goal = times[last > (r.step ?? 0) ? last : (r.steps?.length ?? 0)];
  return (
    <section aria-labelledby="where">
      <div class="status">
        <div>
          <h2 id="where" class="big">
            {rolloutStatus(r)}
          </h2>
          <p>
            <RolloutSummary text={summary} variants={variants} /> {!isStillServed && outcome} {awaitsApproval(r) && cannotApprove(r)}
          </p>
          {diagnosis && (
            <details class="small">
              <summary>Technical details</summary>
              {diagnosis}
            </details>
          )}
        </div>
        {isLive(r) && (
          <ul class="facts">
            <Fact icon={healthIcon(health)}>{health.level === "harm" ? <span class="killed">{health.label}</span> : health.label}</Fact>
            {goal !== undefined && (
              <Fact icon="clock">
                {last > (r.step ?? 0) ? "100\u00a0%" : "Completes"} at <Estimate at={goal} /> at the earliest
              </Fact>
            )}
          </ul>
        )}
      </div>
      {isStillServed && (
        <p class="note loud">
          <Icon name="warn" />
          <span>{outcome}</span>
        </p>
      )}
      <RolloutAdvice rollout={r} />
      <Ladder steps={r.steps ?? []} times={times} rollout={r} low={!isLive(r) && r.phase !== "completed"} />
    </section>
  );
}

interface DetailsProps {
  rollout: RolloutJson;
  series: MetricSeriesJson[];
  error: string;
  put: (r: RolloutJson) => void;
}

function Details({ rollout: r, series, error, put }: DetailsProps) {
  const [env, live, seen] = [r.environment ?? "", isLive(r), useMeasurements(r, series)];
  const then = (now: RolloutJson | undefined) => now && put(now);
  const since = Date.parse(r.events?.filter((e) => e.move === "retry").at(-1)?.at ?? "") || 0;
  const metrics = latestMetrics(r, since);
  const steps = stepMarks(r, series);
  const compared = metrics.some((m) => !m.table && m.measurements?.some((x) => x.stable));
  return (
    <>
      <div class="title rollout-title">
        <div>
          <h1>
            <a href={screen({ flag: r.flag })}>{r.flag}</a>:{" "}
            {r.value === undefined ? (
              <>
                from <Variant name={r.stable} /> to
              </>
            ) : (
              "to the value"
            )}{" "}
            <Variant name={candidateLabel(r) || '""'} />
          </h1>
          <p>
            Requested by {actorName(r.by)}, started at <When at={r.createdAt} />
            {r.template && (
              <>
                {" "}
                from the template <a href={screen({ template: r.template })}>{r.template}</a>
              </>
            )}
            .{Boolean(r.initialWeight) && ` It began with a split at ${percent(Number(r.initialWeight))}.`}
            {r.seat?.startsWith("rule:") && ` It applies to the users who match rule ${seatName(env, r)}.`}{" "}
            {r.replacedBy && <a href={screen({ rollout: r.replacedBy })}>A later rollout has taken its place.</a>}
          </p>
        </div>
        {(mainMoves(r).length > 0 || r.killCommand) && (
          <div class="btns thumb">
            {r.killCommand && <KillSwitch env={env} flag={r.flag ?? ""} />}
            {r.editCommand && !isReadOnly(env) && (
              <a class="btn" href={screen({ flag: r.flag })}>
                Edit the flag
              </a>
            )}
            <DismissRollback rollout={r} />
            {mainMoves(r).map((move, i, all) => (
              // Pause and Resume share a key, so that the focus returns to the button after its dialog.
              <MoveButton key={all.length - i} rollout={r} move={move} then={then} />
            ))}
            {live && <KillSwitch env={env} flag={r.flag ?? ""} />}
            {live && !isReadOnly(env) && (
              <ActionMenu>
                {canKeepUsers(r) && (
                  <ActionButton verb="rollout.abort" env={env} class="btn quiet" onClick={() => confirmMove(r, "abort", then, true)}>
                    Lower the percentage
                  </ActionButton>
                )}
                <MoveButton rollout={r} move="skip" then={then} quiet />
                <MoveButton rollout={r} move="promote-full" then={then} quiet />
              </ActionMenu>
            )}
          </div>
        )}
      </div>
      {error && (
        <p class="note harm" role="alert">
          <Icon name="warn" />
          <span>This rollout could not be refreshed, so it may be out of date. {error}</span>
        </p>
      )}
      {live && r.freeze && <Frozen env={env} freezes={[r.freeze]} />}
      {live && r.proxies && (
        <p class="note">
          <Icon name="warn" />
          <span>
            <b>Waiting for proxies.</b> The rollout does not advance until they have applied the current split. See Routes below.
          </span>
        </p>
      )}
      <div class="stack wide">
        <Status rollout={r} />
        {r.gates && (
          <section class="stack" aria-labelledby="gates">
            <div class="head">
              <h2 id="gates">Gates</h2>
              <span class="muted small">The rollout advances when all gates are open at the same time.</span>
            </div>
            <ul class="facts">
              {r.gates.map((g) => (
                <Gate key={g.name} gate={g} />
              ))}
            </ul>
          </section>
        )}
        {metrics.length > 0 && (
          <section class="stack" aria-labelledby="metrics">
            <div class="head">
              <h2 id="metrics">Metrics</h2>
              <span class="muted small">
                {compared && (
                  <>
                    The new cohort gets <Variant name={candidateLabel(r)} />, and the stable cohort gets{" "}
                    {r.value === undefined ? <Variant name={r.stable} /> : "the stored value"}.{" "}
                  </>
                )}
                If a metric fails{metrics.some((m) => !m.table || m.failureLimit) && " more often than tolerated"}, the rollout{" "}
                {r.plan?.onFailure === "pause" ? "pauses" : "rolls back"}.
              </span>
            </div>
            <div class="plots">
              {metrics.map((m) => (
                <Metric
                  key={m.name}
                  metric={m}
                  cohort={m.global ? "all users" : "new"}
                  measurements={(seen.get(m.name ?? "") ?? []).filter((x) => Date.parse(x.at ?? "") >= since)}
                  steps={steps}
                  end={Date.parse(r.endedAt ?? "") / 1000 || undefined}
                  summary={r.summary}
                  isComplete={series.length > 0}
                />
              ))}
            </div>
          </section>
        )}
        <Routes env={env} flag={r.flag ?? ""} />
        <section class="stack" aria-labelledby="events">
          <h2 id="events">Events</h2>
          <ol class="log" reversed>
            {logEntries(r, seen).map(({ at, text }) => (
              <li key={at + text}>
                <When at={at} />
                <span>
                  <RolloutSummary text={text} />
                </span>
              </li>
            ))}
          </ol>
          <p class="small muted">
            ID for the CLI: <code>{r.id}</code>
          </p>
        </section>
      </div>
    </>
  );
}

export function Rollout() {
  const [env, id] = [currentEnv(), query.value.get("rollout") ?? ""];
  const { known, error, put } = usePolled(() => api.read("RolloutService/Get", { environment: env, id, series: true }), `${env}/${id}`);
  if (known?.rollout?.id === id) {
    return (
      <Details key={id} rollout={known.rollout} series={known.series ?? []} error={error} put={(rollout) => put({ ...known, rollout })} />
    );
  }
  return error ? (
    <div class="empty">
      <h1>Could not load the rollout</h1>
      <p class="muted">{error}</p>
      <a class="btn" href={screen({ at: "rollouts" })}>
        All rollouts
      </a>
    </div>
  ) : (
    <Skeleton what="the rollout" />
  );
}

/** seatName names the rule of a rollout. A rule that no longer exists has only its ID. */
function seatName(env: string, { flag = "", seat = "" }: RolloutJson): string {
  const id = seat.slice("rule:".length);
  const rule = flags.value
    .get(env)
    ?.get(flag)
    ?.flag?.rules?.find((r) => r.id === id);
  return rule ? ruleName(rule) : id;
}
