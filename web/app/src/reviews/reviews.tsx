// The inbox, and the list of change requests and promotions.
import type { ComponentChildren } from "preact";
import { useMemo } from "preact/hooks";
import { api } from "../server/api";
import type { ChangeJson } from "../api/hoist/v1/change_pb";
import type { ActorJson } from "../api/hoist/v1/common_pb";
import type { GuardJson } from "../api/hoist/v1/guard_pb";
import type { RolloutJson } from "../api/hoist/v1/rollout_pb";
import type { ScheduleJson } from "../api/hoist/v1/schedule_pb";
import { href, query, screen, setParameter } from "../shared/address";
import { countValues, rowsOf } from "../shared/flag-rows";
import { isMine, waitingGuards, waitingRequests, waitingRollouts, waitingSchedules } from "./inbox";
import { useLoaded } from "../server/loaded";
import { readAllPages } from "../server/pages";
import { actorName, When } from "../parts/basics";
import { LoadState } from "../parts/load-state";
import { usePaged } from "../parts/paged";
import { ScreenTabs } from "../parts/screen-tabs";
import { describeSchedule } from "../flags/planned";
import { loadSubjects, subjectsOf, versionOf } from "./request-subjects";
import {
  allows,
  failingAndLive,
  isRequestedReviewer,
  promotionAsChange,
  reviewStatus,
  stateOf,
  validApprovals,
  withTitle,
} from "../shared/review-status";
import { awaitsApproval } from "../shared/rollout-steps";
import { rolloutStatus } from "../rollouts/rollout-text";
import { flags, latestRevision, reviews, self } from "../server/store";
import { guardOutcome, guardSubject, isCritical } from "../rollouts/guards";

export function StatusBadge({ change }: { change: ChangeJson }) {
  const waits = waitingRequests.value.some((c) => c.id === change.id);
  const hasFailed = change.status === "FAILED" || reviewStatus(change) === failingAndLive;
  const kind =
    stateOf(change) === "blocked" || hasFailed
      ? "harm"
      : waits || (change.notice && !change.executedAt)
        ? "wait"
        : stateOf(change) === "ready"
          ? "live"
          : "";
  return <span class={`badge ${kind}`}>{reviewStatus(change)}</span>;
}

/** Row is a request, a rollout, a schedule or a guard in a list. */
interface Row {
  href: string;
  title: string;
  reason?: string;
  tag?: string;
  env?: string;
  author?: ActorJson;
  at?: string;
  status: ComponentChildren;
  request?: ChangeJson;
  /** The flags that the row is about, unless it is a request. */
  flags?: string[];
}

const requestRow = (c: ChangeJson): Row => ({
  href: screen({ review: c.id, env: c.environment }),
  title: c.title || "Untitled change request",
  reason: c.notes === c.title ? undefined : c.notes,
  tag: c.progress?.needsApproval && isRequestedReviewer(c, self.value) ? "Requested from you" : undefined,
  request: c,
  env: c.environment,
  author: c.author,
  at: c.createdAt,
  status: (
    <>
      <StatusBadge change={c} />{" "}
      {c.progress?.needsApproval && (c.requiredApprovals ?? 0) > 1 && (
        <span class="small muted">
          {validApprovals(c).length} of {c.requiredApprovals}
        </span>
      )}
    </>
  ),
});

const rolloutRow = (r: RolloutJson): Row => ({
  href: screen({ rollout: r.id, env: r.environment }),
  title: `Rollout of ${r.flag}`,
  flags: [r.flag ?? ""],
  env: r.environment,
  author: r.by,
  at: r.endedAt ?? r.since,
  status:
    r.phase === "rolled_back" ? (
      <span class="badge harm">{rolloutStatus(r)}</span>
    ) : (
      <span class="badge wait">{awaitsApproval(r) ? "Awaiting approval" : "Paused"}</span>
    ),
});

const scheduleRow = (s: ScheduleJson): Row => ({
  href: screen({ flag: s.flag, env: s.environment }),
  title: `Schedule of ${s.flag}: ${describeSchedule(s)}`,
  flags: [s.flag ?? ""],
  env: s.environment,
  author: s.createdBy,
  at: s.start,
  status: <span class="badge wait">Held</span>,
});

const guardRow = (g: GuardJson): Row => ({
  href: screen({ guard: g.id, env: g.environment }),
  title: `Guarded write of ${guardSubject(g)}`,
  flags: g.objects?.flatMap((object) => /^(?:flag|config)\/(.*)/.exec(object)?.[1] ?? []),
  env: g.environment,
  author: g.author,
  at: g.endedAt,
  status: <span class={isCritical(g) ? "badge harm" : "badge wait"}>{guardOutcome(g)}</span>,
});

/** belongsTo reports whether an owner has a flag or segment that a row is about. A transfer belongs to both of its owners. */
function belongsTo(owner: string, row: Row): boolean {
  const subjects = row.request && subjectsOf(row.request);
  const states = flags.value.get(row.env ?? "");
  return Boolean(subjects?.owners.includes(owner) || (subjects ?? row).flags?.some((key) => states?.get(key)?.flag?.owner === owner));
}

/** useOwnerFilter returns the filter for the chosen owner. Until isReady, the filter may drop requests whose items are not loaded. */
function useOwnerFilter(rows: Row[]) {
  const owner = query.value.get("owner");
  const requests = owner ? rows.flatMap((row) => row.request ?? []) : [];
  const loaded = useLoaded(() => loadSubjects(requests), "", requests.map(versionOf).join());
  const isReady = requests.every(subjectsOf) && (!owner || rows.every((row) => flags.value.has(row.env ?? "") || row.request));
  return {
    isReady,
    filter: (list: Row[]) => (owner ? list.filter((row) => belongsTo(owner, row)) : list),
    loadState: !isReady && <LoadState of={{ ...loaded, data: undefined }} what="the owners" />,
  };
}

const forOwner = () => (query.value.get("owner") ? ` for ${query.value.get("owner")}` : "");

function OwnerPicker() {
  const owner = query.value.get("owner") ?? "";
  const owners = useMemo(() => {
    const rows = [...flags.value.keys()].flatMap((env) => rowsOf(flags.value, [env]));
    return countValues(rows, (flag) => (flag.owner ? [flag.owner] : [])).map(([name]) => name);
  }, [flags.value]);
  return owners.length === 0 && !owner ? null : (
    <select aria-label="Filter by owner" value={owner} onChange={(e) => setParameter("owner")(e.currentTarget.value)}>
      <option value="">All owners</option>
      {[...new Set([...owners, owner])].filter(Boolean).map((name) => (
        <option key={name}>{name}</option>
      ))}
    </select>
  );
}

function Table({ rows, label }: { rows: Row[]; label: string }) {
  const { shown, showMore } = usePaged(rows, 20);
  return (
    <>
      <table class="table review-list" aria-label={label}>
        <thead>
          <tr>
            <th scope="col">Change</th>
            <th scope="col" class="who">
              Environment
            </th>
            <th scope="col" class="who">
              Author
            </th>
            <th scope="col">Status</th>
          </tr>
        </thead>
        <tbody>
          {shown.map((row) => (
            <tr key={`${row.href} ${row.title} ${row.at}`}>
              <th scope="row" class="why">
                <a href={row.href}>{row.title}</a> {row.tag && <span class="tag">{row.tag}</span>}
                {row.reason && <span class="review-reason muted">{row.reason}</span>}
                <span class="by muted">
                  {row.env}, {actorName(row.author)}
                </span>
              </th>
              <td class="who why">{row.env}</td>
              <td class="who why">
                {actorName(row.author)}{" "}
                <span class="muted">
                  <When at={row.at} />
                </span>
              </td>
              <td>{row.status}</td>
            </tr>
          ))}
        </tbody>
      </table>
      {showMore}
    </>
  );
}

export const ReviewTable = ({ list, label }: { list: ChangeJson[]; label: string }) => <Table rows={list.map(requestRow)} label={label} />;

async function loadClosed(): Promise<ChangeJson[]> {
  const [{ changes = [] }, pages] = await Promise.all([
    api.read("ChangeService/List", {}),
    readAllPages((pageToken) => api.read("PromotionService/List", { pageSize: 1000, pageToken })),
  ]);
  const promotions = pages.flatMap((page) => page.promotions ?? []);
  const isClosed = (c: ChangeJson) => !allows(c, "cancel") && !allows(c, "approve");
  return [...changes.map(withTitle), ...promotions.map(promotionAsChange)]
    .filter(isClosed)
    .sort((a, b) => Date.parse(b.createdAt ?? "") - Date.parse(a.createdAt ?? ""));
}

/** OwnedRequests lists the requests of the chosen owner, or all requests if none is chosen. */
function OwnedRequests({ list, label, empty }: { list: ChangeJson[]; label: string; empty: ComponentChildren }) {
  const all = list.map(requestRow);
  const { isReady, filter, loadState } = useOwnerFilter(all);
  const rows = filter(all);
  return (
    <>
      {loadState}
      {rows.length > 0 ? <Table rows={rows} label={label} /> : isReady && empty}
    </>
  );
}

function Closed() {
  const closed = useLoaded(loadClosed, "", latestRevision.value);
  return (
    <>
      <LoadState of={closed} what="closed reviews" />
      {closed.data && <OwnedRequests list={closed.data} label="Closed" empty={<p class="muted">No closed reviews{forOwner()}.</p>} />}
    </>
  );
}

function Empty({ title }: { title: string }) {
  return (
    <div class="empty">
      <h2>
        {title}
        {forOwner()}
      </h2>
      <p class="muted">Saving in a protected environment opens a change request. It appears here for its approvers.</p>
    </div>
  );
}

function Open() {
  const waiting = [
    ...waitingRequests.value.map(requestRow),
    ...waitingRollouts.value.map(rolloutRow),
    ...waitingSchedules.value.map(scheduleRow),
    ...waitingGuards.value.map(guardRow),
  ];
  const others = reviews.value.filter((c) => !waitingRequests.value.includes(c)).map(requestRow);
  const { isReady, filter, loadState } = useOwnerFilter([...waiting, ...others]);
  const ownWaiting = filter(waiting);
  const sections = [
    { label: "Waiting for you", rows: ownWaiting },
    { label: ownWaiting.length > 0 ? "Other open requests" : "Open requests", rows: filter(others) },
  ].filter(({ rows }) => rows.length > 0);
  return (
    <div class="stack wide">
      {loadState}
      {isReady && sections.length === 0 && <Empty title="No open reviews" />}
      {sections.map(({ label, rows }) => (
        <section key={label} class="stack">
          <h2>
            {label} <span class="muted">{rows.length}</span>
          </h2>
          <Table rows={rows} label={label} />
        </section>
      ))}
    </div>
  );
}

function Mine() {
  return <OwnedRequests list={reviews.value.filter(isMine)} label="Opened by me" empty={<Empty title="You have no open requests" />} />;
}

const views = [
  { name: undefined, label: "Open", View: Open },
  { name: "mine", label: "Opened by me", View: Mine },
  { name: "closed", label: "Closed", View: Closed },
] as const;

export function Reviews() {
  const view = views.find((v) => v.name === query.value.get("show")) ?? views[0];
  return (
    <>
      <div class="title">
        <div>
          <h1>Reviews</h1>
          <p>Requests, stopped rollouts and unverified changes in all environments.</p>
        </div>
      </div>
      <ScreenTabs />
      <div class="stack">
        <div class="filters review-filters">
          <nav class="seg" aria-label="Filter">
            {views.map((v) => (
              <a key={v.label} href={href({ show: v.name })} aria-current={v === view ? "true" : undefined}>
                {v.label}
              </a>
            ))}
          </nav>
          <OwnerPicker />
        </div>
        <view.View />
      </div>
    </>
  );
}
