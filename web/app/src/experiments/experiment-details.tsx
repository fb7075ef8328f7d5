// The sections of the experiment screen that are not part of the verdict: incoming events, settings and breakdowns.
import type { ExperimentBreakdownJson, ExperimentJson, RejectedEventsJson } from "../api/hoist/v1/experiment_pb";
import { duration } from "../shared/format";
import { Fact } from "../parts/basics";
import { percent } from "../shared/served";
import { displayName, unit, formatValue, differenceText } from "./results";

const count = (n: number | undefined) => (n ?? 0).toLocaleString("en");

/** rejectionHints explain the results of EventService.Record. */
const rejectionHints: Record<string, string> = {
  bad_attribute: "an attribute is invalid; the exposure counts without it",
  bad_time: "the time cannot be read",
  bad_value: "the value is out of range",
  before_exposure: "dated before the user's first exposure",
  in_future: "dated in the future",
  no_unit: "the ID that the experiment splits by is missing",
  outside: "dated after the user's window",
  too_old: "arrived after the grace period",
  unknown_event: "no metric has this event",
  unknown_variant: "not a variant of this experiment",
  wrong_variant: "the split does not assign this variant to the user",
};

function rejection({ reason = "", events, event, nearest }: RejectedEventsJson): string {
  const hint = event ? `“${event}” is nearest to “${nearest}”` : rejectionHints[reason];
  return `${count(events)} rejected as ${reason}${hint ? `: ${hint}` : ""}`;
}

/** hasIntakeProblem reports whether Intake shows a warning, which must not be folded away. */
export function hasIntakeProblem({ results }: ExperimentJson): boolean {
  const { twoVariants, rejected, metrics = [] } = results?.intake ?? {};
  return Boolean(twoVariants || rejected) || metrics.some((m) => m.unmatched && !m.matched && !m.belowThreshold);
}

/** Intake shows the events that have arrived, long before any user is counted. */
export function Intake({ x }: { x: ExperimentJson }) {
  const intake = x.results?.intake;
  if (!intake && x.state !== "RUNNING") {
    return null;
  }
  return (
    <section class="stack" aria-labelledby="intake">
      <div class="head">
        <h2 id="intake">Incoming events</h2>
        <span class="muted small">Approximate. Includes users whose window is still open</span>
      </div>
      {intake ? (
        <ul class="facts">
          <Fact icon={intake.exposed?.some(Boolean) ? "check" : "warn"}>
            Exposed users: {(x.arms ?? []).map((a, i) => `${a.variant} ${count(intake.exposed?.[i])}`).join(", ")}
          </Fact>
          {Boolean(intake.twoVariants) && <Fact icon="warn">Users seen in two variants: {count(intake.twoVariants)}</Fact>}
          {(intake.metrics ?? []).map((m) => (
            <Fact key={m.metric} icon={m.matched || m.belowThreshold ? "check" : m.unmatched ? "warn" : "minus"}>
              Outcomes of {m.metric}: {count(m.matched)} matched, {count(m.unmatched)} without an exposure
              {m.belowThreshold ? `, ${count(m.belowThreshold)} below the limit` : ""}
            </Fact>
          ))}
          {(intake.rejected ?? []).map((r) => (
            <Fact key={r.reason} icon="warn">
              {rejection(r)}
            </Fact>
          ))}
        </ul>
      ) : (
        <p class="muted">Waiting for the first counts. They arrive about ten seconds after the start.</p>
      )}
    </section>
  );
}

/** Setup lists the settings of an experiment that its title does not show. */
export function Setup({ x }: { x: ExperimentJson }) {
  const settings = Object.entries({
    Key: x.key,
    "Primary metric": x.metric,
    "Guardrail metrics": x.guardrails?.length && `${x.guardrails.join(", ")}${x.pauseOnGuardrail ? "; pauses if one is proven worse" : ""}`,
    Traffic: x.group ? `${percent(Number(x.groupShare ?? 0))} of the group ${x.group}` : percent(100),
    "Randomization unit": x.splitBy || "targetingKey",
    "Planned users": x.plannedUsers && `${count(x.plannedUsers)}${x.plannedEnd ? ", with a final test" : ""}`,
    "Minimum duration": x.minDuration && duration(x.minDuration),
    Covariate: x.covariate,
    Breakdown: x.breakdown?.join(", "),
  }).filter(([, value]) => value);
  return (
    <section class="stack" aria-labelledby="setup">
      <h2 id="setup">Settings</h2>
      <dl class="pairs">{settings.flatMap(([name, value]) => [<dt key={name}>{name}</dt>, <dd key={`${name} value`}>{value}</dd>])}</dl>
    </section>
  );
}

const groupName = (b: ExperimentBreakdownJson) => `${b.attribute}: ${b.other ? "(other values)" : b.value || "(missing)"}`;

/** Breakdown shows each metric by the values of the declared attributes. It has no verdicts. */
export function Breakdown({ x }: { x: ExperimentJson }) {
  const metrics = (x.results?.metrics ?? []).filter((m) => m.breakdown?.length);
  if (metrics.length === 0) {
    return null;
  }
  return (
    <section class="stack" aria-labelledby="breakdown">
      <div class="head">
        <h2 id="breakdown">Breakdown (exploratory)</h2>
        <span class="muted small">The intervals are not corrected for the number of groups. Confirm a finding with a new experiment</span>
      </div>
      {metrics.map((m) => (
        <details key={m.metric?.key} open={m === metrics[0]}>
          <summary>{displayName(m.metric)}</summary>
          <table class="table">
            <thead>
              <tr>
                <th scope="col">Group</th>
                {(m.arms ?? []).map((arm) => (
                  <th scope="col" class="num" key={arm.variant}>
                    {arm.variant}
                  </th>
                ))}
              </tr>
            </thead>
            <tbody>
              {(m.breakdown ?? []).map((group, row) => (
                <tr key={row}>
                  <th scope="row">{groupName(group)}</th>
                  {(group.arms ?? []).map((arm) => (
                    <td class="num" key={arm.variant}>
                      {formatValue(m.metric, arm)}
                      <span class="muted small counted">
                        <span>
                          {count(arm.people)} {unit(m.metric)}
                        </span>
                        {arm.difference && <span>{differenceText(arm.difference)}</span>}
                      </span>
                    </td>
                  ))}
                </tr>
              ))}
            </tbody>
          </table>
        </details>
      ))}
    </section>
  );
}
