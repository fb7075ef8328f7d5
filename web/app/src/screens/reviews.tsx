// The list of change requests and promotions.
import { useState } from "preact/hooks";
import { api } from "../api";
import type { ChangeJson } from "../api/hoist/v1/change_pb";
import { href, query, screen } from "../address";
import { waitingForMe } from "../inbox";
import { useLoaded } from "../loaded";
import { actorName, When } from "../parts/basics";
import { LoadState } from "../parts/load-state";
import {
  allows,
  isBlocked,
  isRequestedReviewer,
  needsApproval,
  promotionAsChange,
  reviewStatus,
  samePerson,
  validApprovals,
} from "../review-status";
import { latestRevision, reviews, self } from "../store";

export function StatusBadge({ change }: { change: ChangeJson }) {
  const mine = waitingForMe.value.some((c) => c.id === change.id);
  const kind = isBlocked(change) || change.status === "FAILED" ? "harm" : mine ? "wait" : allows(change, "apply") ? "live" : "";
  return <span class={`badge ${kind}`}>{reviewStatus(change)}</span>;
}

const pageSize = 20;

export function ReviewTable({ list, label }: { list: ChangeJson[]; label: string }) {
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
            <th scope="col" class="who">
              Approvals
            </th>
            <th scope="col">Status</th>
          </tr>
        </thead>
        <tbody>
          {list.slice(0, limit).map((c) => (
            <tr key={c.id}>
              <th scope="row" class="why">
                <a href={screen({ review: c.id, env: c.environment })}>{c.title || "Untitled change request"}</a>{" "}
                {needsApproval(c) && isRequestedReviewer(c, self.value) && <span class="tag">Requested from you</span>}
                <span class="by muted">
                  {c.environment}, {actorName(c.author)}
                </span>
              </th>
              <td class="who why">{c.environment}</td>
              <td class="who why">
                {actorName(c.author)}{" "}
                <span class="muted">
                  <When at={c.createdAt} />
                </span>
              </td>
              <td class="who">
                {c.requiredApprovals ? `${validApprovals(c).length} of ${c.requiredApprovals}` : <span class="muted">Not required</span>}
              </td>
              <td>
                <StatusBadge change={c} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      {list.length > limit && (
        <div class="btns">
          <button class="btn" type="button" onClick={() => setLimit(limit + 5 * pageSize)}>
            Show more ({list.length - limit} not shown)
          </button>
        </div>
      )}
    </>
  );
}

async function loadClosed(): Promise<ChangeJson[]> {
  const [{ changes = [] }, { promotions = [] }] = await Promise.all([
    api.read("ChangeService/List", {}),
    api.read("PromotionService/List", { pageSize: 100 }),
  ]);
  const isClosed = (c: ChangeJson) => !allows(c, "cancel") && !allows(c, "approve");
  return [...changes, ...promotions.map(promotionAsChange)]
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

export function Reviews() {
  const open = reviews.value;
  const views = [
    { name: undefined, label: "Open", list: open, empty: "No open reviews" },
    { name: "waiting", label: "Waiting for me", list: waitingForMe.value, empty: "No reviews are waiting for you" },
    {
      name: "mine",
      label: "Opened by me",
      list: open.filter((c) => samePerson(c.author, self.value?.actor)),
      empty: "You have no open requests",
    },
    { name: "closed", label: "Closed" },
  ];
  const view = views.find((v) => v.name === query.value.get("show")) ?? views[0];
  const renderList = () => {
    if (!view?.list) {
      return <Closed />;
    }
    if (view.list.length > 0) {
      return <ReviewTable key={view.label} list={view.list} label={view.label} />;
    }
    return (
      <div class="empty">
        <h2>{view.empty}</h2>
        <p class="muted">
          Saving in a protected environment opens a change request. Approval policies are under{" "}
          <a href={screen({ at: "settings" })}>Settings</a>.
        </p>
      </div>
    );
  };
  return (
    <>
      <div class="title">
        <div>
          <h1>Reviews</h1>
          <p>Change requests and promotions in all environments.</p>
        </div>
      </div>
      <div class="stack">
        <div class="filters">
          <nav class="seg review-views" aria-label="Filter">
            {views.map((v) => (
              <a key={v.label} href={href({ show: v.name })} aria-current={v === view ? "true" : undefined}>
                {v.label} {v.list && <span class="muted">{v.list.length}</span>}
              </a>
            ))}
          </nav>
        </div>
        {renderList()}
      </div>
    </>
  );
}
