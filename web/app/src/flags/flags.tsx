// The flag list: its filters, its selection and its bulk actions. It is the first screen, so its dialogs load on demand.
import { signal } from "@preact/signals";
import { useMemo, useState } from "preact/hooks";
import { api } from "../server/api";
import { navigate, href, query, screen } from "../shared/address";
import { FirstRun } from "../frame/first-run-loader";
import { columnsOf, countValues, matcher, type Row, rowsOf, sortRows, statusOf } from "../shared/flag-rows";
import { counted } from "../shared/format";
import { useLoaded } from "../server/loaded";
import { ActionButton } from "../parts/act";
import { Icon } from "../parts/basics";
import { onDemand } from "../parts/dialog";
import { LoadState } from "../parts/load-state";
import { Skeleton } from "../parts/skeleton";
import { withStorage } from "../shared/preferences";
import { targetsOf } from "../shared/promotion-paths";
import { stateOf } from "../shared/review-status";
import { environment, environments, flags, currentEnv, reviews, rollouts } from "../server/store";
import { isKillable, kill, unkill, unkillVerb } from "./switch-actions";
import { differsBetween, FlagTable } from "./flag-table";
import { usePreview } from "../parts/effect";

const columnsKey = "hoist.flagColumns";

/** The environments that the user chose as columns, or undefined for the default. The browser remembers them. */
const chosenColumns = signal(withStorage((s) => s.getItem(columnsKey))?.split(" "));

function chooseColumns(envs: string[] | undefined): void {
  chosenColumns.value = envs;
  withStorage((s) => (envs ? s.setItem(columnsKey, envs.join(" ")) : s.removeItem(columnsKey)));
}

/** A selection belongs to one environment. It outlasts filters and visits to other screens, so that flags can be collected one by one. */
const selection = signal({ env: "", keys: new Set<string>() });

const verdictLabels: Record<string, string> = { unused: "Unused", constant: "Constant" };

/** loadStale returns the verdict and the reasons of each stale flag by key, and why unused flags may be missing. */
async function loadStale(env: string): Promise<{ notes: ReadonlyMap<string, string>; warnings: string[] }> {
  const { flags: stale = [], warnings = [] } = await api.read("FlagService/Stale", { environment: env });
  return {
    notes: new Map(stale.map((f) => [f.key ?? "", `${verdictLabels[f.verdict ?? ""] ?? "Review"}: ${(f.reasons ?? []).join("; ")}`])),
    warnings,
  };
}

async function flagsMentioning(env: string, key: string, signal: AbortSignal): Promise<{ keys: ReadonlySet<string>; otherCase?: true }> {
  const found = key ? await (await import("./mentions")).findMentions(env, key, signal) : undefined;
  return { keys: new Set(found?.flags), otherCase: found?.otherCase };
}

/** attentionNotes returns, by flag key, why the owner of a flag should look at it. */
function attentionNotes(env: string): ReadonlyMap<string, string> {
  const notes = new Map<string, string>();
  const add = (key = "", note = "") => notes.set(key, notes.has(key) ? `${notes.get(key)}; ${note}` : note);
  for (const [key, state] of flags.value.get(env) ?? []) {
    const { kind, text } = statusOf(state);
    if (kind === "killed" || kind === "rolled-back") {
      add(key, text);
    }
  }
  rollouts.value.get(env)?.forEach((r) => r.needsHuman && add(r.flag, "Rollout waits for an operator"));
  reviews.value
    .filter((c) => c.environment === env && stateOf(c) !== "scheduled")
    .forEach((c) => c.writtenFlags?.forEach((key) => add(key, `Open request: ${c.title}`)));
  return notes;
}

/** A view filters the list by status. Its rows are undefined until the data that it needs is loaded. */
interface View {
  name?: string;
  label: string;
  rows: Row[] | undefined;
  /** Why each flag is in the view, by key. */
  notes?: ReadonlyMap<string, string>;
}

/** viewsOf sorts the rows into views. neighbor is the environment that the view Differs compares with. */
function viewsOf(all: Row[], env: string, neighbor: string | undefined, stale: ReadonlyMap<string, string> | undefined): View[] {
  const here = flags.value.get(env);
  const active = all.filter((r) => here?.has(r.key) && !r.state.flag?.archived);
  const running = rollouts.value.get(env);
  const attention = attentionNotes(env);
  return [
    { label: "All flags", rows: here && active },
    { name: "attention", label: "Needs attention", rows: here && running && active.filter((r) => attention.has(r.key)), notes: attention },
    { name: "rolling", label: "Rolling out", rows: here && running && active.filter((r) => running.some((x) => x.flag === r.key)) },
    { name: "killed", label: "Killed", rows: here && active.filter((r) => here.get(r.key)?.killed) },
    { name: "stale", label: "Stale", rows: here && stale && active.filter((r) => stale.has(r.key)), notes: stale },
    {
      name: "differs",
      label: "Differs",
      rows: here && (!neighbor || flags.value.has(neighbor)) ? active.filter((r) => differsBetween(r.key, env, neighbor)) : undefined,
    },
    { name: "archived", label: "Archived", rows: here && all.filter((r) => here.has(r.key) && r.state.flag?.archived) },
    { name: "elsewhere", label: `Not in ${env}`, rows: here && all.filter((r) => !here.has(r.key) && !r.state.flag?.archived) },
  ];
}

function sortBy(rows: Row[], sort: string): Row[] {
  const column = sort.replace(/^-/, "");
  const env = column.replace(/^env:/, "");
  const served = (row: Row) => {
    const state = flags.value.get(env)?.get(row.key);
    return state && statusOf(state).text;
  };
  if (column === "key") {
    return sort === column ? rows : [...rows].reverse();
  }
  return sortRows(
    rows,
    column === "changed" ? (row) => row.changedAt : column === "owner" ? (row) => row.state.flag?.owner : served,
    sort !== column,
  );
}

/** Picker filters by one exact value, which it keeps in the URL parameter name. It is hidden unless some flag has a value. */
function Picker({ name, options, isUsed }: { name: "tag" | "owner"; options: [string, number][]; isUsed: boolean }) {
  const value = query.value.get(name) ?? "";
  return !isUsed && !value ? null : (
    <select
      aria-label={`Filter by ${name}`}
      value={value}
      onChange={(e) => navigate(href({ [name]: e.currentTarget.value || undefined }), true)}
    >
      <option value="">All {name}s</option>
      {value && !options.some(([option]) => option === value) && <option value={value}>{value} (0)</option>}
      {options.map(([option, count]) => (
        <option key={option} value={option}>
          {option} ({count.toLocaleString("en")})
        </option>
      ))}
    </select>
  );
}

function BulkActions({
  env,
  keys,
  hidden,
  omitted,
  archived,
  clear,
}: {
  env: string;
  keys: string[];
  hidden: number;
  /** The number of selected flags that the actions leave out, because the view does not have them. */
  omitted: number;
  archived: boolean;
  clear: () => void;
}) {
  const bulk = () => import("./flag-bulk");
  const states = flags.value.get(env);
  const killed = keys.filter((key) => states?.get(key)?.killed);
  return (
    <div class="bulk-actions" role="group" aria-label="Selected flags">
      <b role="status">
        {keys.length.toLocaleString("en")} selected{hidden > 0 && `, ${hidden.toLocaleString("en")} hidden by the filter`}
        {omitted > 0 && `, ${omitted.toLocaleString("en")} more outside this status`}
      </b>
      {keys.length > 0 && (
        <>
          {keys.some((key) => isKillable(states?.get(key)?.flag)) && (
            <ActionButton verb="flag.kill" env={env} class="btn danger" onClick={() => kill(env, keys, clear)}>
              Kill
            </ActionButton>
          )}
          {killed.length > 0 && (
            <ActionButton verb={unkillVerb(env)} env={env} onClick={() => unkill(env, killed, clear)}>
              Unkill
            </ActionButton>
          )}
          {!archived &&
            [true, false].map((on) => (
              <ActionButton
                key={String(on)}
                verb={on ? "flag.enable" : "flag.disable"}
                env={env}
                onClick={() => onDemand(async () => (await bulk()).switchFlags(env, keys, on, clear))}
              >
                Turn {on ? "on" : "off"}
              </ActionButton>
            ))}
          <ActionButton verb="flag.put" env={env} onClick={() => onDemand(async () => (await bulk()).editTags(env, keys, clear))}>
            Edit tags
          </ActionButton>
          <ActionButton verb="flag.put" env={env} onClick={() => onDemand(async () => (await bulk()).changeOwner(env, keys, clear))}>
            Change owner
          </ActionButton>
          {!archived && targetsOf(environments.value, env).length > 0 && (
            <button class="btn" type="button" onClick={() => onDemand(async () => (await bulk()).promoteFlags(env, keys, clear))}>
              Promote
            </button>
          )}
          <ActionButton
            verb="flag.archive"
            env={env}
            onClick={() =>
              onDemand(async () => (await import("./flag-removal")).removeFlags(archived ? "unarchive" : "archive", env, keys, clear))
            }
          >
            {archived ? "Unarchive" : "Archive"} {counted(keys.length, "flag")}
          </ActionButton>
          {archived && (
            <ActionButton
              verb="flag.delete"
              env={env}
              onClick={() => onDemand(async () => (await import("./flag-removal")).removeFlags("delete", env, keys, clear))}
            >
              Delete
            </ActionButton>
          )}
        </>
      )}
      <button class="btn quiet" type="button" onClick={clear}>
        Clear
      </button>
    </div>
  );
}

function NoFlags({ none, elsewhere }: { none: boolean; elsewhere: number }) {
  if (elsewhere > 0) {
    return (
      <div class="empty">
        <h3>
          No {["find", "tag", "owner"].some((name) => query.value.has(name)) && "matching "}flags in {currentEnv()}
        </h3>
        <a class="btn" href={href({ only: "elsewhere" })}>
          Show {counted(elsewhere, "flag")} of other environments
        </a>
      </div>
    );
  }
  return (
    <div class="empty">
      <Icon name={none ? "flag" : "search"} />
      <h3>{none ? "No flags yet" : `No flags match ${query.value.has("find") ? `“${query.value.get("find")}”` : "this filter"}`}</h3>
      <p class="muted">{none ? "A flag controls which users get a feature." : "Try another environment or fewer filters."}</p>
      {!none && (
        <a class="btn" href={href({ find: undefined, only: undefined, tag: undefined, owner: undefined })}>
          Show all flags
        </a>
      )}
    </div>
  );
}

export function Flags() {
  const env = currentEnv();
  const names = environments.value.map((e) => e.key ?? "");
  const columns = columnsOf(names, env, chosenColumns.value);
  const compared = columns.length > 1 ? columns : names;
  const neighbor = compared[compared.indexOf(env) - 1] ?? compared[1];
  const revision = environment.value?.revision;
  // The verdicts cost the server a pass over all flags. Other views show only their count, which follows the writes once a minute.
  const countedRevision = useMemo(() => revision, [env, Math.floor(Date.now() / 60_000)]);
  const stale = useLoaded(() => loadStale(env), env, query.value.get("only") === "stale" ? revision : countedRevision);
  const all = useMemo(() => rowsOf(flags.value, [env, ...names]), [flags.value, env, names.join()]);
  const views = useMemo(() => viewsOf(all, env, neighbor, stale.data?.notes), [all, neighbor, rollouts.value, reviews.value, stale.data]);

  const [text = "", tag, owner, only, sort = "key"] = ["find", "tag", "owner", "only", "sort"].map(
    (name) => query.value.get(name) || undefined,
  );
  const [filtersOpen, setFiltersOpen] = useState(Boolean(tag || owner || only)); // only a phone folds them
  const view = views.find((v) => v.name === only) ?? views[0];
  const mentions = usePreview((abort) => flagsMentioning(env, text.trim(), abort), [env, text.trim()]);
  const mentioning = mentions.pending || !mentions.data?.keys.size ? undefined : mentions.data.keys;
  // Each filter counts the rows that pass all the other filters.
  const { keys, lines, tags, owners, viewCounts } = useMemo(() => {
    const matches = matcher(text);
    const fitsText = (row: Row) => matches(row) || mentioning?.has(row.key);
    const fitsTag = (row: Row) => !tag || row.state.flag?.tags?.includes(tag);
    const fitsOwner = (row: Row) => !owner || row.state.flag?.owner === owner;
    const fitsAll = (row: Row) => fitsOwner(row) && fitsTag(row) && fitsText(row);
    const found = view?.rows?.filter(fitsText) ?? [];
    const rows = sortBy(found.filter(fitsAll), sort);
    return {
      keys: rows.map((r) => r.key),
      lines: rows,
      tags: countValues(found.filter(fitsOwner), (f) => f.tags ?? []),
      owners: countValues(found.filter(fitsTag), (f) => (f.owner ? [f.owner] : [])),
      viewCounts: new Map(views.map((v) => [v.name, v.rows?.filter(fitsAll).length])),
    };
  }, [view, text, tag, owner, sort, mentioning]);

  const selected = selection.value.env === env ? selection.value.keys : new Set<string>();
  const select = (changed: string[], on: boolean) => {
    const next = new Set(selected);
    changed.forEach((key) => (on ? next.add(key) : next.delete(key)));
    selection.value = { env, keys: next };
  };
  const visible = keys.filter((key) => selected.has(key));
  const picked = [...new Set([...visible, ...(view?.rows ?? []).flatMap(({ key }) => (selected.has(key) ? key : []))])];
  const loading = !view?.rows || (keys.length === 0 && ((text && mentions.pending) || names.some((name) => !flags.value.has(name))));
  const openOnlyMatch = (e: Event) => {
    e.preventDefault();
    if (keys.length === 1) {
      navigate(screen({ flag: keys[0] }));
    }
  };
  const renderList = () => {
    if (loading) {
      return !(view?.name === "stale" && stale.error) && <Skeleton what="flags" />;
    }
    if (keys.length === 0) {
      return <NoFlags none={all.length === 0} elsewhere={view?.name ? 0 : (viewCounts.get("elsewhere") ?? 0)} />;
    }
    return <FlagTable lines={lines} keys={keys} columns={columns} sort={sort} selected={selected} select={select} notes={view?.notes} />;
  };
  return (
    <>
      <div class="title">
        <h1>Flags</h1>
        <div class="btns">
          <a class="btn" href={screen({ at: "try" })}>
            View as user
          </a>
          <ActionButton
            verb="flag.put"
            env={env}
            class="btn primary"
            onClick={() => onDemand(async () => (await import("./new-flag")).newFlag(env))}
          >
            <Icon name="plus" />
            New flag
          </ActionButton>
        </div>
      </div>
      <FirstRun />
      <div class="panel flag-list">
        <div class={filtersOpen ? "filters flag-filters" : "filters flag-filters filters-collapsed"} hidden={all.length === 0}>
          <form class="find" role="search" aria-label="Flags" onSubmit={openOnlyMatch}>
            <Icon name="search" />
            <input
              id="filter"
              type="search"
              aria-label="Filter flags"
              placeholder="Key, name, tag or customer"
              value={text}
              onInput={(e) => navigate(href({ find: e.currentTarget.value || undefined }), true)}
            />
            <kbd>/</kbd>
          </form>
          <button class="btn filters-toggle" type="button" aria-expanded={filtersOpen} onClick={() => setFiltersOpen(!filtersOpen)}>
            Filters
          </button>
          <select
            aria-label="Filter by status"
            value={view?.name ?? ""}
            onChange={(e) => navigate(href({ only: e.currentTarget.value || undefined }))}
          >
            {views
              .filter((v) => v.name !== "elsewhere" || v === view || v.rows?.length)
              .map((v) => (
                <option key={v.label} value={v.name ?? ""}>
                  {v.label}
                  {v.rows && ` (${viewCounts.get(v.name)?.toLocaleString("en")})`}
                </option>
              ))}
          </select>
          <Picker name="tag" options={tags} isUsed={all.some((r) => r.state.flag?.tags?.length)} />
          <Picker name="owner" options={owners} isUsed={all.some((r) => r.state.flag?.owner)} />
          {names.length > 1 && (
            <button
              class="btn square choose-columns"
              type="button"
              aria-label={`Columns ${columns.length} of ${names.length}`}
              title={`Columns: ${columns.length} of ${names.length} environments`}
              onClick={() => onDemand(async () => (await import("./flag-columns")).openColumns(columns, chooseColumns))}
            >
              <Icon name="columns" />
            </button>
          )}
        </div>
        {view?.name === "differs" && neighbor && (
          <p class="muted small">
            Flags whose targeting or status differs between {env} and {neighbor}. A flag can also differ through its segments:{" "}
            <a
              href={screen({
                at: "pipeline",
                ...(names.indexOf(neighbor) < names.indexOf(env) ? { from: neighbor, env } : { from: env, env: neighbor }),
              })}
            >
              compare flags and segments
            </a>
            .
          </p>
        )}
        {selected.size > 0 && (
          <BulkActions
            env={env}
            keys={picked}
            omitted={selected.size - picked.length}
            hidden={picked.length - visible.length}
            archived={view?.name === "archived"}
            clear={() => (selection.value = { env, keys: new Set() })}
          />
        )}
        {view?.name === "stale" && stale.error && <LoadState of={stale} what="stale flags" />}
        {view?.name === "stale" &&
          stale.data?.warnings.map((warning) => (
            <p key={warning} class="small muted">
              Note: {warning}.
            </p>
          ))}
        {mentioning && keys.some((key) => mentioning.has(key)) && (
          <p class="small muted">
            Includes the flags whose targets, rules or segments list “{text.trim()}” in {env}
            {mentions.data?.otherCase && ", but only in another case"}.
          </p>
        )}
        {mentions.error && <p class="small muted">Targets and rules could not be searched: {mentions.error}</p>}
        {renderList()}
      </div>
    </>
  );
}
