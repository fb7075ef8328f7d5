// The screen of one guarded write.
import { api } from "../server/api";
import { query, screen } from "../shared/address";
import { actorName, When } from "../parts/basics";
import { ErrorMessage } from "../parts/fields";
import { Skeleton } from "../parts/skeleton";
import { usePolled } from "../server/polled";
import { VersionDiff } from "../activity/audit-event";
import { definitionKind } from "../reviews/differences";
import { CancelGuard, guardOutcome, guardSubject, isCritical, NextStep, ResolveGuard } from "./guards";
import { Metric } from "./metric";
import { joinMeasurements } from "./rollout-series";

/** The number of objects whose edits are shown. */
const maxDiffs = 5;

/** ChangedObject names an object of the write. With the write's revision, it also shows the edit. */
function ChangedObject({ env, name, revision }: { env: string; name: string; revision?: string }) {
  const [kind = "", key = ""] = name.split("/");
  const definition = definitionKind(kind);
  const to = kind === "segment" ? { at: "segments", segment: key } : kind === "flag" || kind === "config" ? { flag: key } : undefined;
  return (
    <li>
      {kind} {to ? <a href={screen({ env, ...to })}>{key}</a> : key}
      {definition && revision && <VersionDiff object={{ kind: definition, env, key }} row={{ revision }} />}
    </li>
  );
}

export function Guard() {
  const id = query.value.get("guard") ?? "";
  const { known, error } = usePolled(() => api.read("GuardService/Get", { id, series: true }), id);
  const { guard: g, series = [] } = known ?? {};
  if (!g) {
    return error ? (
      <div class="empty">
        <h1>Could not load the guard</h1>
        <p class="muted">{error}</p>
        <a class="btn" href={screen({ at: "rollouts" })}>
          All guarded writes
        </a>
      </div>
    ) : (
      <Skeleton what="the guard" />
    );
  }
  const { environment: env = "", objects = [], objectCount = 0 } = g;
  const measurements = joinMeasurements(g.metrics ?? [], series);
  const isComplete = series.some((s) => s.points);
  return (
    <>
      <div class="title">
        <div>
          <h1>Guarded write of {guardSubject(g)}</h1>
          <p>
            Made by {actorName(g.author)} in {env} and guarded from <When at={g.startedAt} />
            {g.comment ? `: “${g.comment}”.` : "."} The metrics come from the template{" "}
            <a href={screen({ env, template: g.template })}>{g.template}</a>
            {g.byPolicy ? ", because the environment guards all changes" : ""}.{" "}
            {g.changeId && <a href={screen({ env, review: g.changeId })}>View the change request</a>}
          </p>
        </div>
        <CancelGuard guard={g} />
      </div>
      <ErrorMessage text={error && `This guard could not be refreshed, so it may be out of date. ${error}`} />
      <div class="stack wide">
        <section class="status" aria-labelledby="result">
          <div>
            <h2 id="result" class="big">
              <span class={isCritical(g) ? "killed" : undefined}>{guardOutcome(g)}</span>
            </h2>
            <p>{g.summary}</p>
            <NextStep guard={g} />
          </div>
          <ResolveGuard guard={g} onOwnScreen />
        </section>
        <section class="stack" aria-labelledby="metrics">
          <h2 id="metrics">Metrics</h2>
          <div class="plots">
            {g.metrics?.map((m) => (
              <Metric
                key={m.name}
                metric={m}
                cohort="all users"
                measurements={measurements.get(m.name ?? "") ?? []}
                isComplete={isComplete}
              />
            ))}
          </div>
        </section>
        <section class="stack" aria-labelledby="objects">
          <h2 id="objects">Changed objects</h2>
          <ul class="stack">
            {objects.map((name, i) => (
              <ChangedObject key={name} env={env} name={name} revision={i < maxDiffs ? g.writeRevision : undefined} />
            ))}
            {objectCount > objects.length && <li class="muted">and {objectCount - objects.length} more</li>}
          </ul>
        </section>
      </div>
    </>
  );
}
