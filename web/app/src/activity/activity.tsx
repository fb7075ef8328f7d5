// The Activity screen: what changed in an environment in a period and what comes next, with undo, revert and freeze.
import { useEffect, useState } from "preact/hooks";
import { api, isNotFound } from "../server/api";
import type { DiffRevertResponseJson } from "../api/hoist/v1/history_pb";
import { isBefore } from "./activity-range";
import { href, navigate, query, setParameter } from "../shared/address";
import { freezesOf } from "../shared/freezes";
import { useLoaded } from "../server/loaded";
import { formatInstant, localZone, parseInstant } from "../shared/local-time";
import { ActionButton } from "../parts/act";
import { Icon } from "../parts/basics";
import { onDemand } from "../parts/dialog";
import { ErrorMessage, TextField } from "../parts/fields";
import { LoadState } from "../parts/load-state";
import { TimeField } from "../parts/time-field";
import { missingRole } from "../shared/permissions";
import { currentEnv, environment } from "../server/store";
import { AllChanges } from "./activity-changes";
import { AllEvents } from "./activity-events";
import { Upcoming } from "./activity-upcoming";
import { UserChanges } from "./activity-user";
import { FreezeButton, Frozen } from "../settings/freeze";
import { confirmEnvironmentRevert } from "./revert";

/** The recent ranges, in minutes. */
const presets = { "Last 15 minutes": 15, "Last hour": 60, "Last 12 hours": 720, "Last 7 days": 10_080 };

/** minutesBefore returns an instant on a whole minute, so that it equals what the time field shows. The end defaults to now. */
const minutesBefore = (minutes: number, end?: string) =>
  parseInstant(new Date((Math.floor((end ? Date.parse(end) : Date.now()) / 60_000) - minutes) * 60_000).toISOString());

/** The state of an environment at the start of the range. It has no plan if the history does not reach back that far. */
interface Baseline {
  plan?: DiffRevertResponseJson;
  gap?: string;
  /** The environment was created within the range, so no change is missing. */
  created?: boolean;
}

async function loadBaseline(env: string, since: string): Promise<Baseline> {
  // The default environments have no creation event. Nothing is missing if the audit log still has its first event.
  const [first] = missingRole("audit.read") ? [] : ((await api.read("AuditService/List", { limit: 1 })).rows ?? []);
  const installedAt = first?.seq === "1" ? first.at : undefined;
  if (installedAt && Date.parse(installedAt) > Date.parse(since)) {
    const { rows } = await api.read("AuditService/List", { filter: { environment: env, verb: "environment.create" }, limit: 1 });
    if (!rows?.length) {
      return { gap: `The history of ${env} begins on ${formatInstant(installedAt)}.`, created: true };
    }
  }
  try {
    return { plan: await api.read("HistoryService/DiffRevert", { environment: env, at: since }) };
  } catch (e) {
    if (!isNotFound(e)) {
      throw e;
    }
    const start = e.detail?.at;
    if (start && e.detail.code === "before-creation") {
      return { gap: `${env} was created on ${formatInstant(start)}.`, created: true };
    }
    if (start && installedAt) {
      return { gap: `The history of ${env} begins on ${formatInstant(start)}.`, created: true };
    }
    return { gap: `${start ? `It begins on ${formatInstant(start)}. ` : ""}Earlier changes may be missing from this list.` };
  }
}

/** A revert returns to the start of the range, which would undo the changes after until too. A range with an end therefore offers none. */
function Changes({ env, since, until }: { env: string; since: string; until: string | undefined }) {
  const baseline = useLoaded(() => loadBaseline(env, since), `${env} ${since}`, environment.value?.declaredRevision);
  const { gap, created } = baseline.data ?? {};
  const plan = until ? undefined : baseline.data?.plan;
  const [opening, setOpening] = useState(false);
  const revert = () => {
    setOpening(true);
    onDemand(() => confirmEnvironmentRevert(env, since).finally(() => setOpening(false)));
  };
  return (
    <div class="split">
      <div class="panel stack">
        {gap && !created && (
          <p class="note loud" role="alert">
            <Icon name="warn" />
            <span>
              The retained history does not reach back to {formatInstant(since)}. {gap} To revert the environment, choose a later time.
            </span>
          </p>
        )}
        <div class="head">
          <h2>{query.value.has("user") ? "Changed results" : until ? "Changes" : "Recent changes"}</h2>
          {Boolean(plan?.changes?.length) && (
            <ActionButton verb="environment.revert" env={env} class="btn danger end" busy={opening} onClick={() => opening || revert()}>
              <Icon name="back" />
              Revert environment
            </ActionButton>
          )}
        </div>
        {baseline.error && <LoadState of={baseline} what="the earlier definitions" />}
        {query.value.has("user") ? (
          <UserChanges env={env} since={since} until={until} plan={plan} />
        ) : (
          <AllChanges env={env} since={since} until={until} plan={plan} planPending={!until && !baseline.data && !baseline.error} />
        )}
        {created && <p class="small muted">{gap} To revert it, choose a later time.</p>}
        {until && <p class="small muted">Statuses are the current ones. To revert a change, clear Until.</p>}
      </div>
      <Upcoming env={env} />
    </div>
  );
}

/** The URL parameters that belong to one view. */
const noView = { view: undefined, user: undefined, attributes: undefined, action: undefined, everywhere: undefined };

function describeRange(since: string | undefined, until: string | undefined): string {
  if (since && until) {
    return `From ${formatInstant(since)} until ${formatInstant(until)}. `;
  }
  return since ? `Since ${formatInstant(since)}. ` : until ? `Until ${formatInstant(until)}. ` : "";
}

/** rangeError returns why the range in the URL is invalid, or an empty string. */
function rangeError(since: string | undefined, until: string | undefined): string {
  if (query.value.has("since") && !since) {
    return "The link has an invalid start time. Choose a time.";
  }
  if (query.value.has("until") && !until) {
    return "The link has an invalid end time. Choose a time.";
  }
  if (since && Date.parse(since) > Date.now()) {
    return `That time is in the future. Times are in ${localZone()}.`;
  }
  return since && !isBefore(since, until) ? "The end of the time range must be after its start." : "";
}

export function Activity() {
  const env = currentEnv();
  const freezes = freezesOf(env);
  const view = query.value.get("view") === "events" ? "events" : query.value.has("user") ? "user" : "changes";
  const given = query.value.get("since");
  const since = parseInstant(given);
  const until = parseInstant(query.value.get("until"));
  const setSince = setParameter("since");
  const [preset, setPreset] = useState<{ minutes: number; since?: string }>();
  const range = given === null ? (until ? "until" : "all") : preset && preset.since === since && !until ? String(preset.minutes) : "custom";
  const chooseRange = (value: string) => {
    const minutes = Number(value);
    const start = value === "all" ? undefined : minutes ? minutesBefore(minutes) : (since ?? minutesBefore(presets["Last hour"], until));
    setPreset(minutes ? { minutes, since: start } : undefined);
    navigate(href({ since: start, until: value === "custom" ? until : undefined }), true);
  };
  // The URL always has an absolute time, so that a shared link shows the same range later. Only the list of all events needs no start.
  useEffect(() => {
    if (given === null && view !== "events") {
      const minutes = presets["Last 12 hours"];
      const start = minutesBefore(minutes, until && Date.parse(until) < Date.now() ? until : undefined);
      setPreset({ minutes, since: start });
      setSince(start);
    }
  }, [given, view]);
  const error = rangeError(since, until);
  // A phone shows only the range at first, unless the link has a filter or an invalid time.
  const [filtersOpen, setFiltersOpen] = useState(
    () => Boolean(error) || ["of", "who", "action", "until", "everywhere"].some((name) => query.value.get(name)),
  );
  const views = [
    { name: "changes", label: "Changes", parameters: {} },
    {
      name: "user",
      label: "One user",
      parameters: { user: query.value.get("user") ?? "", attributes: query.value.get("attributes") ?? undefined },
    },
    { name: "events", label: "All events", parameters: { view: "events" } },
  ];
  return (
    <>
      <div class="title">
        <div>
          <h1>Activity</h1>
          <p>
            {describeRange(since, until)}Times are in {localZone()}.
          </p>
        </div>
        <FreezeButton env={env} freezes={freezes} />
      </div>
      <nav class="tabs" aria-label="Tabs of Activity">
        {views.map(({ name, label, parameters }) => (
          <a key={name} href={href({ ...noView, ...parameters })} aria-current={name === view ? "page" : undefined}>
            {label}
          </a>
        ))}
      </nav>
      <div class={filtersOpen ? "stack" : "stack filters-collapsed"}>
        <Frozen env={env} freezes={freezes} />
        <div class="activity-filters">
          <div class="field range">
            <label for="range">Range</label>
            <select id="range" value={range} onChange={(e) => chooseRange(e.currentTarget.value)}>
              {view === "events" && <option value="all">All time</option>}
              {range === "until" && <option value="until">Until a date</option>}
              {Object.entries(presets).map(([label, minutes]) => (
                <option key={label} value={minutes}>
                  {label}
                </option>
              ))}
              <option value="custom">From a date</option>
            </select>
          </div>
          <button class="btn filters-toggle" type="button" aria-expanded={filtersOpen} onClick={() => setFiltersOpen(!filtersOpen)}>
            Filters
          </button>
          {range === "custom" && <TimeField id="since" label="Since" value={since} change={setSince} required />}
          <TimeField id="until" label="Until" value={until} change={setParameter("until")} />
          {view !== "user" && (
            <TextField id="filter" label="Flag or segment" value={query.value.get("of") ?? ""} change={setParameter("of")} />
          )}
          {view !== "user" && (
            <TextField id="actor" label="Actor (name or email)" value={query.value.get("who") ?? ""} change={setParameter("who")} />
          )}
        </div>
        <ErrorMessage text={error} />
        {!error &&
          (view === "events" ? (
            <AllEvents env={env} since={since} until={until} />
          ) : (
            since && <Changes env={env} since={since} until={until} />
          ))}
      </div>
    </>
  );
}
