// All events of Activity: the audit log, with its export and verification.
import { useState } from "preact/hooks";
import { api } from "../server/api";
import type { AuditFilterJson } from "../api/hoist/v1/audit_pb";
import { href, query, setParameter } from "../shared/address";
import { exportCsv } from "./audit-export";
import { verbGroups } from "../shared/changes";
import { counted } from "../shared/format";
import { useLoaded } from "../server/loaded";
import { formatInstant } from "../shared/local-time";
import { errorText, toast } from "../parts/dialog";
import { LoadState } from "../parts/load-state";
import { missingRole } from "../shared/permissions";
import { latestRevision } from "../server/store";
import { loadEvents } from "../shared/versions";
import { EventList } from "./audit-event";

const pageSize = 100;

/** verify has the server verify its audit hash chain. */
async function verify(): Promise<void> {
  const { rows, findings } = await api.read("AuditService/Verify", {});
  toast.value = findings?.length
    ? { text: `Audit log verification failed: ${findings[0]?.why}. ${counted(findings.length, "finding")} in all.`, harm: true }
    : { text: `The hash chain of all ${Number(rows ?? 0).toLocaleString("en")} audit events on this server is intact.` };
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

/** loadTokenNames returns the names of tokens by ID. */
const loadTokenNames = async () =>
  new Map((await api.read("TokenService/List", { ended: true })).tokens?.map((t) => [t.id ?? "", t.name || t.owner || (t.id ?? "")]));

function Events({ filter }: { filter: AuditFilterJson }) {
  const everywhere = !filter.environment;
  const [limit, setLimit] = useState(pageSize);
  const events = useLoaded(
    () => loadEvents(filter, limit + 1, { evidence: true }),
    JSON.stringify(filter),
    `${limit} ${latestRevision.value}`,
  );
  const rows = events.data?.slice(0, limit) ?? [];
  const tokenEvent = missingRole("token.read") ? undefined : rows.find((r) => r.target?.startsWith("token/"));
  const tokens = useLoaded(async () => tokenEvent && loadTokenNames(), "", tokenEvent?.seq); // without names, the rows show IDs
  const oldest = useLoaded(async () => (await api.read("AuditService/List", { limit: 1 })).rows?.[0]?.at, "").data;
  return (
    <div class="stack">
      {oldest && filter.since && Date.parse(filter.since) < Date.parse(oldest) && (
        <p class="note">The retained audit log begins on {formatInstant(oldest)}. Earlier events are not available.</p>
      )}
      <LoadState of={events} what="the audit log" />
      <EventList events={rows} initially={Infinity} showTarget showEnvironment={everywhere} tokens={tokens.data} />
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

export function AllEvents({ env, since, until }: { env: string; since: string | undefined; until: string | undefined }) {
  const everywhere = query.value.has("everywhere");
  const [key = "", user = "", verb = ""] = ["of", "who", "action"].map((name) => (query.value.get(name) ?? "").trim());
  const filter = { environment: everywhere ? undefined : env, keyPattern: key && `*${key}*`, user, verb, since, until };
  if (missingRole("audit.read")) {
    return <p class="note">Only a token for all environments can read the audit log. Each flag and segment has its own history.</p>;
  }
  return (
    <>
      <div class="activity-filters">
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
      </div>
      <div class="head">
        <nav class="seg" aria-label="Scope">
          <a href={href({ everywhere: undefined })} aria-current={everywhere ? undefined : "true"}>
            {env}
          </a>
          <a href={href({ everywhere: "1" })} aria-current={everywhere ? "true" : undefined} title="All environments, sign-ins and tokens">
            Everywhere
          </a>
        </nav>
        <div class="btns">
          <TaskButton label="Check for tampering" task={verify} />
          <TaskButton label="Export CSV" task={() => exportCsv(filter)} />
        </div>
      </div>
      <Events filter={{ ...filter, omitWorkloadSignIns: !verb }} />
    </>
  );
}
