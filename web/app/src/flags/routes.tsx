// The routes of a flag, and whether each proxy has applied them.
import { api } from "../server/api";
import type { RouteJson, RouteShareJson } from "../api/hoist/v1/route_pb";
import { percent } from "../shared/served";
import { Fact } from "../parts/basics";
import { usePolled } from "../server/polled";

const formatSplit = (shares: RouteShareJson[] | undefined) =>
  (shares ?? []).map((s) => `${s.target} ${percent(Number(s.percent ?? 0))}`).join(", ");

function Route({ route }: { route: RouteJson }) {
  return (
    <ul class="facts">
      <Fact icon={route.problem ? "warn" : "pipeline"}>
        <b>{route.key}</b>: {route.problem || formatSplit(route.wanted)}
      </Fact>
      {route.anonymousTarget && (
        <Fact icon="link">
          Requests without {route.user} go to <code>{route.anonymousTarget}</code>.
        </Fact>
      )}
      {route.matches?.map((m) => (
        <Fact key={`${m.on} ${m.value}`} icon="link">
          Requests with {m.on} <code>{m.value}</code> get <code>{m.variant}</code>.
        </Fact>
      ))}
      {route.outputs?.map((o) => {
        const behind = Number(o.revision ?? 0) < Number(route.wantedSince ?? 0);
        return (
          <Fact key={o.name} icon={o.problem ? "warn" : behind ? "clock" : "check"}>
            {o.name}{" "}
            {o.problem ? (
              <b>failed to apply the route: {o.problem}</b>
            ) : behind ? (
              `has not applied the latest split yet, and sends ${formatSplit(o.applied)}`
            ) : (
              "is in sync"
            )}
            {o.note && `; ${o.note}`}
          </Fact>
        );
      })}
      {!route.outputs?.length && <Fact icon="clock">No proxy has reported yet.</Fact>}
    </ul>
  );
}

export function Routes({ env, flag }: { env: string; flag: string }) {
  // Poll, because proxy reports do not change a revision. Errors hide the section.
  const { known } = usePolled(async () => (await api.read("RouteService/List", { environment: env })).routes, env);
  const routes = known?.filter((r) => r.flag === flag) ?? [];
  return routes.length > 0 ? (
    <section class="stack" aria-labelledby="routes">
      <h2 id="routes">Routes</h2>
      {routes.map((r) => (
        <Route key={r.key} route={r} />
      ))}
    </section>
  ) : null;
}
