// The usage of a flag: its evaluations over time, and the applications that use it.
import { useState } from "preact/hooks";
import { href, screen } from "../shared/address";
import { api } from "../server/api";
import type { FlagStateJson } from "../api/hoist/v1/flag_pb";
import type { BulkReaderJson, FlagUserJson, GetUsageResponseJson } from "../api/hoist/v1/usage_pb";
import { counted, duration } from "../shared/format";
import { Ago } from "../parts/basics";
import { ErrorMessage } from "../parts/fields";
import { Skeleton } from "../parts/skeleton";
import { usePolled } from "../server/polled";
import { environments } from "../server/store";
import { columnsOf, variantLabel } from "./usage-data";
import { loadChanges } from "./usage-changes";
import { Gaps } from "./usage-gaps";
import { UsageGraph } from "./usage-graph";

/** The first step of each period is its default. */
const periods = [
  { hours: 1, label: "hour", steps: ["1m", "5m", "15m"] },
  { hours: 6, label: "6 hours", steps: ["5m", "1m", "15m", "1h"] },
  { hours: 24, label: "24 hours", steps: ["30m", "5m", "15m", "1h"] },
  { hours: 7 * 24, label: "7 days", steps: ["3h", "1h", "24h"] },
  { hours: 30 * 24, label: "30 days", steps: ["24h", "3h", "12h"] },
] as const;

type Period = (typeof periods)[number];

interface Props {
  env: string;
  state: FlagStateJson;
}

const number = (count: string | undefined) => Number(count ?? 0).toLocaleString("en");

function ApplicationRow({ user, bulk }: { user: FlagUserJson | BulkReaderJson; bulk?: boolean }) {
  const { evaluations, variants = {}, through = [], uncounted, requests } = user as FlagUserJson & BulkReaderJson;
  const details = bulk
    ? [
        Number(requests ?? 0) > 0 ? `Requested all flags ${counted(Number(requests), "time")}` : "Receives all flags",
        "its use of this flag is unknown",
      ]
    : [
        ...Object.entries(variants).map(([v, n]) => `${variantLabel(v)} ${number(n)}`),
        through.length > 0 && `as a prerequisite of ${through.join(", ")}`,
        uncounted && "also without counts",
      ];
  return (
    <tr>
      <th scope="row">
        <bdi>{user.application}</bdi> {user.clientToken && <span class="tag">client-side</span>}
      </th>
      <td class="num who">{bulk || (uncounted && !evaluations) ? "–" : number(evaluations)}</td>
      <td class={bulk ? "muted" : undefined}>{details.filter(Boolean).join(", ")}</td>
      <td class="num">
        <Ago at={user.lastUsed} /> ago
      </td>
    </tr>
  );
}

function Applications({ usage }: { usage: GetUsageResponseJson }) {
  const users = usage.flag?.applications ?? [];
  const sameAs = (r: BulkReaderJson) => (u: FlagUserJson) => u.application === r.application && u.clientToken === r.clientToken;
  const readers = (usage.bulkReaders ?? []).filter((r) => !users.some(sameAs(r)));
  if (users.length + readers.length === 0) {
    return <p class="muted">No application has reported this flag in this period.</p>;
  }
  return (
    <div class="scroll" role="region" tabIndex={0} aria-label="Applications that use the flag">
      <table class="table client-table">
        <thead>
          <tr>
            <th scope="col">Application</th>
            <th scope="col" class="num who">
              Evaluations
            </th>
            <th scope="col">Variants and use</th>
            <th scope="col" class="num">
              Last used
            </th>
          </tr>
        </thead>
        <tbody>
          {users.map((user, i) => (
            <ApplicationRow key={i} user={user} />
          ))}
          {readers.map((reader, i) => (
            <ApplicationRow key={`bulk ${i}`} user={reader} bulk />
          ))}
        </tbody>
      </table>
    </div>
  );
}

function Graph({ env, state, usage, period }: Props & { usage: GetUsageResponseJson; period: Period }) {
  const { key, off, variants = [] } = state.flag ?? {};
  const version = Number(environments.value.find((e) => e.key === env)?.revision);
  const changes = usePolled(() => loadChanges(env, state, usage.coverage?.since ?? ""), `${env}/${key}/${period.hours}`, {
    intervalMs: 60_000,
    version,
  });
  const columns = columnsOf(usage, period.hours * 3_600_000);
  const names = [...new Set([...variants.map((v) => v.key ?? ""), ...columns.flatMap((c) => [...c.counts.keys()])])];
  return (
    <>
      <UsageGraph
        columns={columns}
        stepMs={Number(usage.stepSeconds) * 1000}
        variants={names}
        off={off}
        changes={changes.known?.list ?? []}
      />
      {changes.known?.missing && <p class="small muted">{changes.known.missing}</p>}
      <ErrorMessage text={changes.error && `Changes could not be loaded, so markers may be missing. ${changes.error}`} />
    </>
  );
}

const loadUsage = async (env: string, key: string, period: Period, step: string = period.steps[0]) => ({
  period,
  step,
  usage: await api.read("UsageService/Get", { environment: env, key, window: `${period.hours}h`, step }),
});

/** loadFitting returns the usage in the shortest of 30 days, 24 hours and one hour that contains all evaluations. */
async function loadFitting(env: string, key: string) {
  const month = await loadUsage(env, key, periods[4]);
  const total = Number(month.usage.flag?.evaluations ?? 0);
  let fitting = month;
  for (const period of [periods[2], periods[0]]) {
    const shorter = await loadUsage(env, key, period);
    if (Number(shorter.usage.flag?.evaluations ?? 0) < total) {
      break;
    }
    fitting = shorter;
  }
  return { ...fitting, month: month.usage };
}

function Sparkline({ usage, period }: { usage: GetUsageResponseJson; period: Period }) {
  const totals = columnsOf(usage, period.hours * 3_600_000).map((c) => c.total);
  const max = Math.max(1, ...totals);
  return (
    <svg class="sparkline" viewBox={`0 0 ${totals.length} 20`} preserveAspectRatio="none" aria-hidden="true">
      <path d={totals.map((n, i) => `M${i} 20v${-Math.max(1, (20 * n) / max)}h.8V20z`).join("")} />
    </svg>
  );
}

/** LastEvaluated covers the 30 days for which counts are kept. */
export function LastEvaluated({ env, state }: Props) {
  const key = state.flag?.key ?? "";
  const { known, error } = usePolled(() => loadFitting(env, key), `${env}/${key}`, { intervalMs: 10_000 });
  const at = known?.month.flag?.lastUsed;
  if (error || !known) {
    return error ? <span title={error}>Last evaluation unknown</span> : null;
  }
  if (at) {
    return (
      <a
        class="last-evaluated"
        href={href({ tab: "usage" })}
        title={`${counted(Number(known.usage.flag?.evaluations ?? 0), "evaluation")} in the last ${known.period.label}`}
      >
        <Sparkline {...known} />
        <span>
          Last evaluated <Ago at={at} /> ago
        </span>
      </a>
    );
  }
  if (Date.now() - Date.parse(state.updatedAt ?? "") < 30 * 86_400_000) {
    return <span title="Counts are kept for 30 days">No evaluations reported</span>; // the flag may be younger than that
  }
  return (
    <span>
      {known.month.coverage?.partial || known.month.bulkReaders?.length ? "No evaluation reported in 30 days" : "Not evaluated in 30 days"}
    </span>
  );
}

export function Usage({ env, state }: Props) {
  const key = state.flag?.key ?? "";
  const [chosen, select] = useState<{ period: Period; step: string }>();
  const { known, error } = usePolled(
    () => (chosen ? loadUsage(env, key, chosen.period, chosen.step) : loadFitting(env, key)),
    `${env}/${key}/${chosen?.period.hours}/${chosen?.step}`,
    { intervalMs: 5000 },
  );
  const { period, step } = chosen ?? known ?? { period: periods[0], step: periods[0].steps[0] };
  const flag = known?.usage.flag;
  const selectPeriod = (next: Period = period) => select({ period: next, step: next.steps[0] });
  return (
    <div class="stack wide usage">
      <section class="stack" aria-labelledby="evaluations">
        <div class="head">
          <h2 id="evaluations">Evaluations</h2>
          <p class="small muted">
            {flag &&
              `${number(flag.evaluations)} in this period` +
                (flag.indirectEvaluations ? `, and ${number(flag.indirectEvaluations)} of flags that depend on it` : "")}
          </p>
          <div class="inline end">
            <select aria-label="Period" value={period.hours} onChange={(e) => selectPeriod(periods[e.currentTarget.selectedIndex])}>
              {periods.map((p) => (
                <option key={p.hours} value={p.hours}>
                  Last {p.label}
                </option>
              ))}
            </select>
            <select aria-label="Interval" value={step} onChange={(e) => select({ period, step: e.currentTarget.value })}>
              {[...period.steps]
                .sort((a, b) => b.slice(-1).localeCompare(a.slice(-1)) || parseInt(a) - parseInt(b))
                .map((s) => (
                  <option key={s} value={s}>
                    per {duration(s)}
                  </option>
                ))}
            </select>
          </div>
        </div>
        <ErrorMessage text={error && `Usage could not be ${known ? "updated" : "loaded"}. ${error}`} />
        <Gaps coverage={known?.usage.coverage} />
        {known ? <Graph env={env} state={state} {...known} /> : !error && <Skeleton />}
      </section>
      <section class="stack" aria-labelledby="applications">
        <div class="head">
          <h2 id="applications">Applications</h2>
          <div class="btns">
            <a class="btn" href={screen({ connect: key })}>
              Connect an application
            </a>
          </div>
        </div>
        {known && <Applications usage={known.usage} />}
        <p class="small muted">SDKs report their counts about every 25 s. Evaluations in the web UI are not counted.</p>
      </section>
    </div>
  );
}
