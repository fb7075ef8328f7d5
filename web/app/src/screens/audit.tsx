// The audit log screen.
import { useState } from "preact/hooks";
import { api } from "../api";
import type { AuditFilterJson, AuditRowJson } from "../api/hoist/v1/audit_pb";
import { navigate, href, query } from "../address";
import { auditCsv } from "../audit-export";
import { verbGroups } from "../changes";
import { counted, reasonOf } from "../format";
import { useLoaded } from "../loaded";
import { formatInstant, localZone, parseInstant } from "../local-time";
import { actorName, When } from "../parts/basics";
import { errorText, toast } from "../parts/dialog";
import { ErrorMessage, TextField } from "../parts/fields";
import { LoadState } from "../parts/load-state";
import { TimeField } from "../parts/time-field";
import { missingRole } from "../permissions";
import { currentEnv, latestRevision } from "../store";
import { loadEvents } from "../versions";
import { EventDetails, Target } from "./audit-event";
import { EventLabel } from "./event-label";

const pageSize = 100;

/** An export is built in the browser's memory. */
const maxExported = 100_000;

const setParameter = (name: string) => (value: string | undefined) => navigate(href({ [name]: value || undefined }), true);

/** verify has the server verify its audit hash chain. */
async function verify(): Promise<void> {
  const { rows, findings } = await api.read("AuditService/Verify", {});
  toast.value = findings?.length
    ? { text: `Audit log verification failed: ${findings[0]?.why}. Run hoist audit verify to list all findings.`, harm: true }
    : { text: `The hash chain of all ${Number(rows ?? 0).toLocaleString("en")} audit events on this server is intact.` };
}

/** exportCsv downloads all events that match the filter, not only those on the screen. */
async function exportCsv(filter: AuditFilterJson): Promise<void> {
  const rows = await loadEvents(filter, maxExported + 1);
  if (rows.length > maxExported) {
    throw new Error(`More than ${counted(maxExported, "event")} match. Choose a shorter time range.`);
  }
  const link = Object.assign(document.createElement("a"), { href: URL.createObjectURL(new Blob([auditCsv(rows.reverse())], { type: "text/csv" })), download: `hoist-audit-${filter.environment ?? "all"}.csv` });
  link.click();
  URL.revokeObjectURL(link.href);
  toast.value = { text: `Exported ${counted(rows.length, "event")}.` };
}

function TaskButton({ label, task }: { label: string; task: () => Promise<void> }) {
  const [busy, setBusy] = useState(false);
  const run = async () => {
    setBusy(true);
    await task().catch((e: unknown) => (toast.value = { text: errorText(e), harm: true }));
    setBusy(false);
  };
  return (
    <button class="btn" type="button" aria-busy={busy} onClick={() => busy || void run()}>
      {label}
    </button>
  );
}

function EventRow({ row, everywhere, tokens }: { row: AuditRowJson; everywhere: boolean; tokens?: ReadonlyMap<string, string> }) {
  const [open, setOpen] = useState(false);
  return (
    <>
      <tr>
        <td>
          <When at={row.at} />
        </td>
        <td class={row.verb === "flag.kill" ? "killed" : undefined}>
          <button class="expander" type="button" aria-expanded={open} onClick={() => setOpen(!open)}>
            <EventLabel row={row} />
          </button>
          <span class="by muted">{actorName(row.actor)}</span>
        </td>
        <td>
          <Target row={row} tokens={tokens} />
        </td>
        {everywhere && <td class="who">{row.environment}</td>}
        <td class="who">{actorName(row.actor)}</td>
        <td class="who muted">{reasonOf(row)}</td>
      </tr>
      {open && (
        <tr class="event-details">
          <td colSpan={everywhere ? 6 : 5}>
            <div class="stack">
              <EventDetails row={row} />
            </div>
          </td>
        </tr>
      )}
    </>
  );
}

/** loadTokenNames returns the names of tokens by ID. */
const loadTokenNames = async () => new Map((await api.read("TokenService/List", { ended: true })).tokens?.map((t) => [t.id ?? "", t.name || t.owner || (t.id ?? "")]));

function Events({ filter }: { filter: AuditFilterJson }) {
  const everywhere = !filter.environment;
  const [limit, setLimit] = useState(pageSize);
  const events = useLoaded(() => loadEvents(filter, limit + 1), JSON.stringify(filter), `${limit} ${latestRevision.value}`);
  const rows = events.data?.slice(0, limit) ?? [];
  const tokenEvent = missingRole("token.read") ? undefined : rows.find((r) => r.target?.startsWith("token/"));
  const tokens = useLoaded(async () => tokenEvent && loadTokenNames(), "", tokenEvent?.seq); // without names, the rows show IDs
  const oldest = useLoaded(async () => (await api.read("AuditService/List", { limit: 1 })).rows?.[0]?.at, "").data;
  return (
    <div class="stack">
      {oldest && filter.since && Date.parse(filter.since) < Date.parse(oldest) && <p class="note">The retained audit log begins on {formatInstant(oldest)}. Earlier events are not available.</p>}
      <LoadState of={events} what="the audit log" />
      {rows.length > 0 && (
        <table class="table wraps audit-log" aria-label="Audit events">
          <thead>
            <tr>
              <th scope="col">Time</th>
              <th scope="col">Action</th>
              <th scope="col">Target</th>
              {everywhere && <th scope="col" class="who">Environment</th>}
              <th scope="col" class="who">Actor</th>
              <th scope="col" class="who">Reason</th>
            </tr>
          </thead>
          <tbody>
            {rows.map((row) => (
              <EventRow key={row.seq} row={row} everywhere={everywhere} tokens={tokens.data} />
            ))}
          </tbody>
        </table>
      )}
      {events.data?.length === 0 && <p class="muted">No audit events match the filter.</p>}
      {(events.data?.length ?? 0) > limit && (
        <div class="btns">
          <button class="btn" type="button" onClick={() => setLimit(limit * 2)}>
            Load older events
          </button>
        </div>
      )}
    </div>
  );
}

export function Audit() {
  const env = currentEnv();
  const everywhere = query.value.has("everywhere");
  const [key, user, verb] = ["of", "who", "action"].map((name) => query.value.get(name) ?? "") as [string, string, string];
  const [since, until] = [parseInstant(query.value.get("since")), parseInstant(query.value.get("until"))];
  const filter = { environment: everywhere ? undefined : env, keyPattern: key.trim() && `*${key.trim()}*`, user: user.trim(), verb, since, until };
  const unreadable = ["since", "until"].find((name) => query.value.has(name) && !parseInstant(query.value.get(name)));
  const error = unreadable ? `The link has an invalid time in “${unreadable}”. Choose the time range again.` : since && until && Date.parse(until) <= Date.parse(since) ? "The end of the time range must be after its start." : "";
  if (missingRole("audit.read")) {
    return (
      <div class="empty">
        <h1>Audit</h1>
        <p class="muted">Only a token for all environments can read the audit log. Each flag and segment has its own history.</p>
      </div>
    );
  }
  return (
    <>
      <div class="title">
        <div>
          <h1>Audit</h1>
          <p>
            All changes {everywhere ? "in any environment, including sign-ins and tokens" : `in ${env}`}, newest first. Times are in {localZone()}.
          </p>
        </div>
        <div class="btns">
          <TaskButton label="Check for tampering" task={verify} />
          {!error && <TaskButton label="Export CSV" task={() => exportCsv(filter)} />}
        </div>
      </div>
      <div class="filters">
        <nav class="seg" aria-label="Scope">
          <a href={href({ everywhere: undefined })} aria-current={everywhere ? undefined : "true"}>
            {env}
          </a>
          <a href={href({ everywhere: "1" })} aria-current={everywhere ? "true" : undefined}>
            Everywhere
          </a>
        </nav>
      </div>
      <div class="filter-fields">
        <TextField id="filter" label="Flag, segment or rollout" value={key} change={setParameter("of")} />
        <TextField id="actor" label="Actor (exact name)" value={user} change={setParameter("who")} />
        <div class="field">
          <label for="action">Action</label>
          <select id="action" value={verb} onChange={(e) => setParameter("action")(e.currentTarget.value)}>
            <option value="">All actions</option>
            {verb && !verbGroups.some((g) => g.verbs.some(([name]) => name === verb)) && <option>{verb}</option>}
            {verbGroups.map((group) => (
              <optgroup key={group.label} label={group.label}>
                {group.verbs.map(([name, label]) => (
                  <option key={name} value={name}>
                    {label} ({name})
                  </option>
                ))}
              </optgroup>
            ))}
          </select>
        </div>
        <TimeField id="since" label="From" value={since} change={setParameter("since")} />
        <TimeField id="until" label="Until" value={until} change={setParameter("until")} />
      </div>
      {error ? <ErrorMessage text={error} /> : <Events filter={filter} />}
    </>
  );
}
