// The flag list, with what each flag serves in each environment. It is virtualized to handle thousands of flags.
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type { FlagStateJson } from "../api/hoist/v1/flag_pb";
import { navigate, href, query, screen } from "../address";
import type { ServedSummary } from "../served";
import { ActionButton } from "../parts/act";
import { Ago, Icon, ServedLabel } from "../parts/basics";
import { onDemand } from "../parts/dialog";
import { kill, unkill } from "../switch";
import { environments, flags, summarizeIn, currentEnv, rollouts } from "../store";
import { ArchiveButton, choose, chosen, stale, useStale } from "./stale";

interface Row {
  key: string;
  /** The flag's state in the selected environment, or else in the first environment that has it. */
  state: FlagStateJson;
  inEnvironments: { env: string; gets?: ServedSummary; differs: boolean }[];
  /** The searchable text, in lower case. */
  text: string;
}

/** columnsOf returns the environments to show: all if there are at most four, otherwise three that include the selected one. */
function columnsOf() {
  const all = environments.value;
  const first = Math.max(0, all.findIndex((e) => e.key === currentEnv()) - 2);
  return all.length <= 4 ? all : all.slice(first, first + 3);
}

function rowsOf(): Row[] {
  const columns = new Set(columnsOf().map((e) => e.key));
  const names = environments.value.map((e) => e.key ?? "");
  const keys = new Set(names.flatMap((env) => [...(flags.value.get(env)?.keys() ?? [])]));
  return [...keys].sort().flatMap((key) => {
    const state = [currentEnv(), ...names].map((env) => flags.value.get(env)?.get(key)).find((s) => s !== undefined);
    if (!state || state.flag?.archived) {
      return [];
    }
    let before: string | undefined;
    const inEnvironments = names.map((env) => {
      const there = flags.value.get(env)?.get(key);
      const served = there && summarizeIn(env, there);
      const differs = before !== undefined && served !== undefined && served.text !== before;
      before = served?.text ?? before;
      return { env, gets: served, differs };
    }).filter((e) => columns.has(e.env));
    const { name, description } = state.flag ?? {};
    return [{ key, state, inEnvironments, text: `${key} ${name ?? ""} ${description ?? ""}`.toLowerCase() }];
  });
}

const current = (row: Row) => row.inEnvironments.find((e) => e.env === currentEnv());

/** Progress links to the flag's running rollout, and is highlighted if the rollout needs an operator. */
function Progress({ flag }: { flag: string }) {
  const r = rollouts.value.get(currentEnv())?.find((x) => x.flag === flag);
  return r ? (
    <a class={r.needsHuman ? "badge wait" : "badge live"} href={screen({ rollout: r.id })}>
      <Icon name={r.phase === "paused" ? "pause" : "rollout"} />
      {r.phase === "paused" ? "paused" : "rollout"}
    </a>
  ) : null;
}

const filters: Record<string, { words: string; fits: (row: Row) => boolean }> = {
  rolling: { words: "Rolling out", fits: (r) => rollouts.value.get(currentEnv())?.some((x) => x.flag === r.key) ?? false },
  killed: { words: "Killed", fits: (r) => current(r)?.gets?.shape === "killed" },
  stale: { words: "Stale", fits: (r) => stale.value.has(r.key) && current(r)?.gets !== undefined },
  differs: { words: "Differs", fits: (r) => current(r)?.differs ?? false },
};

/** matcher returns a filter that requires every search term to match. Terms can have the prefix owner: or tag:. */
function matcher(text: string): (row: Row) => boolean {
  const words = text.toLowerCase().split(/\s+/).filter(Boolean);
  const tests = words.map((word): ((row: Row) => boolean) => {
    const [, kind, value = ""] = /^(owner|tag):(.*)$/.exec(word) ?? [];
    switch (kind) {
      case "owner":
        return (row) => (row.state.flag?.owner ?? "").toLowerCase().includes(value);
      case "tag":
        return (row) => (row.state.flag?.tags ?? []).some((t) => t.toLowerCase().includes(value));
      default:
        return (row) => row.text.includes(word);
    }
  });
  return (row) => tests.every((test) => test(row));
}

type Line = { group: string; count: number } | Row;

/** The size and maximum age of the "Recently changed" group. */
const recent = { most: 5, days: 7 };

function linesOf(rows: Row[], filtered: boolean): Line[] {
  if (filtered) {
    return rows;
  }
  const since = Date.now() - recent.days * 86_400_000;
  const changed = rows
    .filter((r) => Date.parse(r.state.updatedAt ?? "") > since)
    .sort((a, b) => Date.parse(b.state.updatedAt ?? "") - Date.parse(a.state.updatedAt ?? ""))
    .slice(0, recent.most);
  return rows.length <= 2 * recent.most || changed.length === 0
    ? rows
    : [{ group: "Recently changed", count: changed.length }, ...changed, { group: "By key", count: rows.length }, ...rows];
}

/** useVisible virtualizes the list: only visible lines are rendered, and spacer rows replace the others. */
function useVisible(lines: Line[]) {
  const body = useRef<HTMLTableSectionElement>(null);
  const [at, setAt] = useState({ first: 0, count: 60, height: 36 });
  const measure = () => {
    const top = body.current?.getBoundingClientRect().top ?? 0;
    const height = body.current?.querySelector("tr.flag")?.getBoundingClientRect().height ?? 36;
    setAt({ first: Math.max(0, Math.floor(-top / height) - 10), count: Math.ceil(innerHeight / height) + 20, height });
  };
  useLayoutEffect(measure, [lines.length]);
  useEffect(() => {
    addEventListener("scroll", measure, { passive: true });
    addEventListener("resize", measure);
    return () => {
      removeEventListener("scroll", measure);
      removeEventListener("resize", measure);
    };
  }, []);
  const first = Math.min(at.first, Math.max(0, lines.length - at.count));
  return { body, first, shown: lines.slice(first, first + at.count), above: first * at.height, below: Math.max(0, lines.length - first - at.count) * at.height };
}

// Avoid colspan: narrow screens hide some columns, and a cell that spans them would take width from the key column.
const Gap = ({ height }: { height: number }) =>
  height > 0 ? (
    <tr class="gap" aria-hidden="true">
      <td>
        <svg width="1" height={height} />
      </td>
    </tr>
  ) : null;

function FlagRow({ row, pick }: { row: Row; pick: boolean }) {
  const { flag, killed, updatedAt } = row.state;
  return (
    <tr class="flag">
      <th scope="row">
        <div class="flag-name">
          {pick && <input type="checkbox" aria-label={`Select ${row.key}`} checked={chosen.value.has(row.key)} onChange={(e) => choose([row.key], e.currentTarget.checked)} />}
          <a href={screen({ flag: row.key })} title={row.key}>
            {row.key}
          </a>
          <span class="muted" title={pick ? stale.value.get(row.key) : undefined}>
            {pick ? stale.value.get(row.key) : flag?.name || flag?.description}
          </span>
        </div>
      </th>
      {row.inEnvironments.map((e) => (
        <td key={e.env} class={e.env === currentEnv() ? "env here" : "env"}>
          <span class="gets">
            <span class="differs">
              {e.differs && <span aria-hidden="true">≠</span>}
              {e.differs && <span class="hide">differs: </span>}
            </span>
            {e.gets ? <ServedLabel gets={e.gets} /> : <span class="muted">{flags.value.has(e.env) ? "not defined" : "…"}</span>}
            {e.env === currentEnv() && <Progress flag={row.key} />}
          </span>
        </td>
      ))}
      <td class="owner" title={flag?.owner}>
        {flag?.owner}
      </td>
      <td class="last">
        <div class="when">
          <Ago at={updatedAt} />
        </div>
      </td>
      <td class="num">
        {!current(row)?.gets ? null : killed ? (
          <ActionButton verb="flag.unkill" env={currentEnv()} class="btn quiet" label={`Unkill ${row.key}`} onClick={() => unkill(currentEnv(), row.key)}>
            Unkill
          </ActionButton>
        ) : (
          flag?.kind !== "config" && (
            <ActionButton verb="flag.kill" env={currentEnv()} class="btn quiet row-kill" label={`Kill ${row.key}`} onClick={() => kill(currentEnv(), row.key, flag?.off)}>
              Kill
            </ActionButton>
          )
        )}
      </td>
    </tr>
  );
}

export function Flags() {
  const all = useMemo(rowsOf, [flags.value, rollouts.value, environments.value, currentEnv()]);
  const text = query.value.get("find") ?? "";
  const only = filters[query.value.get("only") ?? ""];
  const pick = only === filters.stale;
  useStale(currentEnv());
  const fits = matcher(text);
  const rows = all.filter((r) => fits(r) && (!only || only.fits(r)));
  const counts = useMemo(() => Object.values(filters).map((f) => all.filter(f.fits).length), [all, stale.value]);
  const picked = pick ? rows.map((r) => r.key).filter((key) => chosen.value.has(key)) : [];
  const lines = linesOf(rows, text !== "" || only !== undefined);
  const { body, shown, first, above, below } = useVisible(lines);
  const columns = columnsOf();
  return (
    <>
      <div class="title">
        <h1>Flags</h1>
        <ActionButton verb="flag.put" env={currentEnv()} class="btn primary" onClick={() => onDemand(async () => (await import("./new-flag")).newFlag(currentEnv()))}>
          <Icon name="plus" />
          New flag
        </ActionButton>
      </div>
      <div class="filters">
        <form class="find" role="search" aria-label="Flags" onSubmit={(e) => e.preventDefault()}>
          <Icon name="search" />
          <input
            id="filter"
            type="search"
            aria-label="Filter flags"
            placeholder="Key, name, owner: tag:"
            value={text}
            onInput={(e) => navigate(href({ find: e.currentTarget.value || undefined }), true)}
          />
          <kbd>/</kbd>
        </form>
        <nav class="seg" aria-label="Filters">
          <a href={href({ only: undefined })} aria-current={only ? undefined : "true"}>
            All <span class="muted">{all.length.toLocaleString("en")}</span>
          </a>
          {Object.entries(filters).map(([name, f], i) => (
            <a key={name} href={href({ only: name })} aria-current={f === only ? "true" : undefined}>
              {f.words} <span class="muted">{counts[i]?.toLocaleString("en")}</span>
            </a>
          ))}
        </nav>
        {picked.length > 0 && <ArchiveButton env={currentEnv()} keys={picked} />}
      </div>
      {rows.length === 0 ? (
        <div class="empty">
          <h3>{all.length === 0 ? "No flags yet" : `No flags match ${text ? `“${text}”` : "this filter"}`}</h3>
          <p class="muted">{all.length === 0 ? "A flag controls which users get a feature." : "Try another environment or fewer search terms."}</p>
          {all.length === 0 ? (
            <code class="small">hoist flag create new-checkout</code>
          ) : (
            <a class="btn" href={href({ find: undefined, only: undefined })}>
              Show all flags
            </a>
          )}
        </div>
      ) : (
        <table class="table flags">
          <caption class="hide">Flags and what they serve in each environment</caption>
          <colgroup>
            <col />
            {columns.map((e) => (
              <col key={e.key} class={e.key === currentEnv() ? "c-here" : "c-env"} />
            ))}
            <col class="c-owner" />
            <col class="c-ago" />
            <col class="c-act" />
          </colgroup>
          <thead>
            <tr>
              <th scope="col">
                {pick ? (
                  <label class="inline">
                    <input type="checkbox" checked={picked.length === rows.length} onChange={(e) => choose(rows.map((r) => r.key), e.currentTarget.checked)} />
                    Select all {rows.length.toLocaleString("en")}
                  </label>
                ) : (
                  "Flag"
                )}
              </th>
              {columns.map((e) => (
                <th key={e.key} scope="col" class={e.key === currentEnv() ? "env here" : "env"} aria-current={e.key === currentEnv() ? "true" : undefined}>
                  <span class="col">{e.key}</span>
                </th>
              ))}
              <th scope="col" class="owner">
                Owner
              </th>
              <th scope="col" class="last">
                Changed
              </th>
              <th scope="col">
                <span class="hide">Kill</span>
              </th>
            </tr>
          </thead>
          <tbody ref={body}>
            <Gap height={above} />
            {shown.map((line, i) =>
              "group" in line ? (
                <tr class="group" key={`group ${line.group}`}>
                  <th scope="rowgroup">
                    <b>{line.group}</b> {line.count.toLocaleString("en")}
                  </th>
                </tr>
              ) : (
                <FlagRow key={first + i} row={line} pick={pick} />
              ),
            )}
            <Gap height={below} />
          </tbody>
        </table>
      )}
    </>
  );
}
