// The inbox, and the list of change requests and promotions.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { api } from "../api";
import type { ChangeJson } from "../api/hoist/v1/change_pb";
import type { ActorJson } from "../api/hoist/v1/common_pb";
import type { GuardJson } from "../api/hoist/v1/guard_pb";
import type { RolloutJson } from "../api/hoist/v1/rollout_pb";
import type { ScheduleJson } from "../api/hoist/v1/schedule_pb";
import { href, query, screen } from "../address";
import { inboxError, isMine, waitingGuards, waitingRequests, waitingRollouts, waitingSchedules } from "../inbox";
import { useLoaded } from "../loaded";
import { actorName, When } from "../parts/basics";
import { ErrorMessage } from "../parts/fields";
import { LoadState } from "../parts/load-state";
import { ScreenTabs } from "../parts/screen-tabs";
import { describeSchedule } from "../planned";
import {
  allows,
  failingAndLive,
  isBlocked,
  isRequestedReviewer,
  needsApproval,
  promotionAsChange,
  reviewStatus,
  validApprovals,
  withTitle,
} from "../review-status";
import { awaitsApproval } from "../rollout-steps";
import { rolloutStatus } from "../rollout-text";
import { latestRevision, reviews, self } from "../store";
import { guardOutcome, guardSubject, isCritical } from "./guards";

export function StatusBadge({ change }: { change: ChangeJson }) {
  const waits = waitingRequests.value.some((c) => c.id === change.id);
  const hasFailed = change.status === "FAILED" || reviewStatus(change) === failingAndLive;
  const kind =
    isBlocked(change) || hasFailed
      ? "harm"
      : waits || (change.notice && !change.executedAt)
        ? "wait"
        : allows(change, "apply")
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
}

const requestRow = (c: ChangeJson): Row => ({
  href: screen({ review: c.id, env: c.environment }),
  title: c.title || "Untitled change request",
  reason: c.notes === c.title ? undefined : c.notes,
  tag: needsApproval(c) && isRequestedReviewer(c, self.value) ? "Requested from you" : undefined,
  env: c.environment,
  author: c.author,
  at: c.createdAt,
  status: (
    <>
      <StatusBadge change={c} />{" "}
      {needsApproval(c) && (c.requiredApprovals ?? 0) > 1 && (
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
  env: s.environment,
  author: s.createdBy,
  at: s.start,
  status: <span class="badge wait">Suspended by a kill</span>,
});

const guardRow = (g: GuardJson): Row => ({
  href: screen({ guard: g.id, env: g.environment }),
  title: `Guarded write of ${guardSubject(g)}`,
  env: g.environment,
  author: g.author,
  at: g.endedAt,
  status: <span class={isCritical(g) ? "badge harm" : "badge wait"}>{guardOutcome(g)}</span>,
});

const pageSize = 20;

function Table({ rows, label }: { rows: Row[]; label: string }) {
  const [limit, setLimit] = useState(pageSize);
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
          {rows.slice(0, limit).map((row) => (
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
      {rows.length > limit && (
        <div class="btns">
          <button class="btn" type="button" onClick={() => setLimit(limit + 5 * pageSize)}>
            Show more ({rows.length - limit} not shown)
          </button>
        </div>
      )}
    </>
  );
}

export const ReviewTable = ({ list, label }: { list: ChangeJson[]; label: string }) => <Table rows={list.map(requestRow)} label={label} />;

async function loadClosed(): Promise<ChangeJson[]> {
  const [{ changes = [] }, { promotions = [] }] = await Promise.all([
    api.read("ChangeService/List", {}),
    api.read("PromotionService/List", { pageSize: 100 }),
  ]);
  const isClosed = (c: ChangeJson) => !allows(c, "cancel") && !allows(c, "approve");
  return [...changes.map(withTitle), ...promotions.map(promotionAsChange)]
    .filter(isClosed)
    .sort((a, b) => Date.parse(b.createdAt ?? "") - Date.parse(a.createdAt ?? ""));
}

function Closed() {
  const closed = useLoaded(loadClosed, "", latestRevision.value);
  return (
    <>
      <LoadState of={closed} what="closed reviews" />
      {closed.data &&
        (closed.data.length > 0 ? <ReviewTable list={closed.data} label="Closed" /> : <p class="muted">No closed reviews.</p>)}
    </>
  );
}

function Empty({ title }: { title: string }) {
  return (
    <div class="empty">
      <h2>{title}</h2>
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
  const sections = [
    { label: "Waiting for you", rows: waiting },
    { label: waiting.length > 0 ? "Other open requests" : "Open requests", rows: others },
  ].filter(({ rows }) => rows.length > 0);
  return (
    <div class="stack wide">
      <ErrorMessage text={inboxError.value && `This list may be incomplete: ${inboxError.value}`} />
      {sections.length === 0 && <Empty title="No open reviews" />}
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
  const list = reviews.value.filter(isMine);
  return list.length > 0 ? <ReviewTable list={list} label="Opened by me" /> : <Empty title="You have no open requests" />;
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
        <div class="filters">
          <nav class="seg" aria-label="Filter">
            {views.map((v) => (
              <a key={v.label} href={href({ show: v.name })} aria-current={v === view ? "true" : undefined}>
                {v.label}
              </a>
            ))}
          </nav>
        </div>
        <view.View />
      </div>
    </>
  );
}
