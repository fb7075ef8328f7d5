// The experiment screen: the verdict, followed by the results that support it.
import { api } from "../server/api";
import type { ExperimentJson } from "../api/hoist/v1/experiment_pb";
import { query, screen } from "../shared/address";
import { actorName, Fact, Variant, When } from "../parts/basics";
import { ErrorMessage } from "../parts/fields";
import { Skeleton } from "../parts/skeleton";
import { usePolled } from "../server/polled";
import { blockersOf, describeWeights, displayName, sampleRatio, splitRule, splitVerdict, treatments } from "./results";
import { currentEnv, flags } from "../server/store";
import { Actions } from "./experiment-actions";
import { Breakdown, hasIntakeProblem, Intake, Setup } from "./experiment-details";
import { Numbers, SampleRatio } from "./experiment-results";
import { Tracking } from "./experiment-tracking";
import { OverTime } from "./over-time";

/** Shipping shows whether a treatment is safe to ship, with the server's reasons if it is not. */
function Shipping({ x, variant }: { x: ExperimentJson; variant: string }) {
  const reasons = blockersOf(x, variant);
  const harmed = x.results?.blockers?.some((b) => b.variant === variant && b.code === "guardrail_worse");
  const isEarly = x.state === "RUNNING" && x.results?.verdict === "undecided" && !harmed;
  return reasons.length === 0 ? (
    <Fact icon="check">
      <Variant name={variant} /> is safe to ship
    </Fact>
  ) : (
    <Fact icon={harmed || variant === x.results?.variant ? "warn" : "minus"}>
      {isEarly && "Too early to ship "}
      <Variant name={variant} />
      {!isEarly && " is not safe to ship"}: {reasons.join("; ")}
    </Fact>
  );
}

const states: Record<string, { words: string; kind: string }> = {
  DRAFT: { words: "Not started", kind: "badge" },
  RUNNING: { words: "Running", kind: "badge live" },
  PAUSED: { words: "Paused", kind: "badge wait" },
  COMPLETED: { words: "Completed", kind: "badge" },
  ARCHIVED: { words: "Archived", kind: "badge" },
};

export function State({ x }: { x: ExperimentJson }) {
  const s = states[x.state ?? ""];
  return <span class={s?.kind ?? "badge"}>{s?.words ?? x.state}</span>;
}

export function Experiment() {
  const key = query.value.get("experiment") ?? "";
  const env = currentEnv();
  const {
    known: x,
    error,
    missing,
    put,
  } = usePolled(async () => (await api.read("ExperimentService/Get", { environment: env, key })).experiment, `${env}/${key}`);
  if (!x) {
    return error ? (
      <div class="empty">
        <h1>
          Experiment {key} {missing ? "not found" : "could not be loaded"} in {env}
        </h1>
        <p class="muted">{error}</p>
        <a class="btn" href={screen({ at: "experiments" })}>
          All experiments
        </a>
      </div>
    ) : (
      <Skeleton what="the experiment" />
    );
  }
  const { says, why } = splitVerdict(x);
  const untrusted = x.results?.verdict === "untrusted";
  const counts = x.results?.metrics?.some((m) => m.arms?.some((a) => a.people));
  const live = x.state === "RUNNING" || x.state === "PAUSED";
  const notes = x.results?.notes ?? [];
  return (
    <>
      <div class="title">
        <div>
          <h1>{displayName(x)}</h1>
          <p>
            <State x={x} /> {x.state === "DRAFT" ? "Will split" : live ? "Splits" : "Split"}{" "}
            {splitRule(x, flags.value.get(env)?.get(x.flag ?? "")?.flag)} of <a href={screen({ flag: x.flag })}>{x.flag}</a>:{" "}
            {describeWeights(x)}. Created by {actorName(x.createdBy)}
            {x.startedAt && ", started"} at <When at={x.startedAt ?? x.createdAt} />
          </p>
        </div>
        <Actions x={x} then={(now) => now && put({ ...x, ...now })} />
      </div>
      <div class="stack wide">
        <ErrorMessage text={error && `These results may be out of date: ${error}`} />
        <section aria-labelledby="verdict">
          <div class="status">
            <div>
              <h2 id="verdict" class="big">
                {says}
              </h2>
              <p>{why}</p>
              {x.state === "PAUSED" && x.reason && <p>Paused: {x.reason}</p>}
              {x.winner && (
                <p>
                  The experiment ended with <Variant name={x.winner} />.
                </p>
              )}
              {x.hypothesis && <p class="muted">Hypothesis: {x.hypothesis}</p>}
            </div>
            {counts && !untrusted && (
              <ul class="facts" aria-label="Checks">
                {x.results?.safeToShip !== undefined && treatments(x).map((v) => <Shipping key={v} x={x} variant={v} />)}
                {sampleRatio(x)?.people?.some(Boolean) ? (
                  <Fact icon="check">Sample ratio check (SRM) passed</Fact>
                ) : (
                  <Fact icon="minus">Sample ratio not checked: no users were counted</Fact>
                )}
              </ul>
            )}
          </div>
        </section>
        {notes.length > 0 && (
          <ul class="facts" aria-label="Notes">
            {notes.map((note) => (
              <Fact key={note} icon="warn">
                {note}
              </Fact>
            ))}
          </ul>
        )}
        {counts && !untrusted && <Numbers x={x} />}
        {counts && !untrusted && <OverTime x={x} />}
        {counts && !untrusted && <Breakdown x={x} />}
        <Tracking x={x} />
        <details open={!counts || untrusted || hasIntakeProblem(x)}>
          <summary>Events, sample ratio and settings</summary>
          <div class="halves">
            <SampleRatio x={x} />
            <Intake x={x} />
            <Setup x={x} />
          </div>
        </details>
      </div>
    </>
  );
}
