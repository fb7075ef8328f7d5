// The segment list.
import { href, navigate, query, screen } from "../shared/address";
import { segmentDraftOf } from "../flags/draft";
import { counted } from "../shared/format";
import { useLoaded } from "../server/loaded";
import { ActionButton } from "../parts/act";
import { Ago, Icon } from "../parts/basics";
import { LoadState } from "../parts/load-state";
import { usePreview } from "../parts/effect";
import { listSegments as listMentioningSegments } from "../flags/mentions";
import { environment, currentEnv } from "../server/store";
import { listSegments, newSegment, requestsUsing } from "./segment-dialogs";

type ListedSegment = Awaited<ReturnType<typeof listSegments>>[number];

/** joinCounts lists the counts that are not zero, such as "2 keys, 1 rule". */
const joinCounts = (...counts: [number, string][]) =>
  counts
    .filter(([count]) => count > 0)
    .map(([count, noun]) => counted(count, noun).replace(" ", "\u00a0"))
    .join(", ");

function SegmentRow({ state: { segment = {}, referrers = [], updatedAt } = {}, included = 0, excluded = 0 }: ListedSegment) {
  const { key = "", name, description, owner, rules = [] } = segment;
  const note = name && name.toLowerCase().replaceAll(" ", "-") !== key ? name : description;
  const segmentCount = referrers.filter((referrer) => referrer.startsWith("segment/")).length;
  return (
    <tr class="flag">
      <th scope="row">
        <div class="flag-name">
          <div class="flag-key">
            <a href={screen({ at: "segments", segment: key })}>{key}</a>
            {segmentDraftOf(currentEnv(), key) && <span class="badge wait">unsaved</span>}
          </div>
          {note && (
            <span class="muted" title={note}>
              {note}
            </span>
          )}
        </div>
      </th>
      <td>{joinCounts([included, "key"], [rules.length, "rule"], [excluded, "exclusion"]) || <span class="muted">none</span>}</td>
      <td>
        {joinCounts([referrers.length - segmentCount, "flag"], [segmentCount, "segment"]) || (
          <span class="muted">{requestsUsing(currentEnv(), key).length > 0 ? "planned" : "unused"}</span>
        )}
      </td>
      <td class="owner" title={owner}>
        {owner}
      </td>
      <td class="last">
        <Ago at={updatedAt} /> {updatedAt && "ago"}
      </td>
    </tr>
  );
}

function SegmentTable({ segments }: { segments: ListedSegment[] }) {
  return (
    <div>
      <table class="table flags segments">
        <caption class="hide">Segments</caption>
        <colgroup>
          <col />
          <col class="c-members" />
          <col class="c-used" />
          <col class="c-owner" />
          <col class="c-when" />
        </colgroup>
        <thead>
          <tr>
            <th scope="col">Segment</th>
            <th scope="col">Members</th>
            <th scope="col">Used by</th>
            <th scope="col" class="owner">
              Owner
            </th>
            <th scope="col" class="last">
              Last change
            </th>
          </tr>
        </thead>
        <tbody>
          {segments.map((listed) => (
            <SegmentRow key={listed.state?.segment?.key} {...listed} />
          ))}
        </tbody>
      </table>
    </div>
  );
}

export function Segments() {
  const env = currentEnv();
  const list = useLoaded(() => listSegments(env), env, environment.value?.revision);
  const text = query.value.get("find") ?? "";
  const members = usePreview(
    async (signal) => (text.trim() ? (await listMentioningSegments(env, text.trim(), signal, true)).map((s) => s.key) : []),
    [env, text.trim(), environment.value?.revision],
  );
  const shown = (list.data ?? []).filter(({ state }) => {
    const { key, name, description, owner } = state?.segment ?? {};
    return members.data?.includes(key) || [key, name, description, owner].join(" ").toLowerCase().includes(text.trim().toLowerCase());
  });
  return (
    <>
      <div class="title">
        <div>
          <h1>Segments</h1>
          <p>Reusable sets of users that rules can refer to.</p>
        </div>
        <ActionButton verb="segment.put" env={env} class="btn primary" onClick={() => newSegment(env)}>
          <Icon name="plus" />
          New segment
        </ActionButton>
      </div>
      <LoadState of={list} what="segments" />
      {list.data?.length === 0 && (
        <div class="empty">
          <h3>No segments in {env}</h3>
          <p class="muted">Define a set of users once, from keys, a CSV file or rules, and target it from any flag.</p>
        </div>
      )}
      {Boolean(list.data?.length) && (
        <div class="panel flag-list">
          <div class="filters">
            <div class="find">
              <Icon name="search" />
              <input
                id="filter"
                type="search"
                aria-label="Filter segments"
                placeholder="Key, name, owner or member"
                value={text}
                onInput={(e) => navigate(href({ find: e.currentTarget.value || undefined }), true)}
              />
            </div>
            {shown.length === 0 && (
              <p class="muted">{members.pending ? "Searching…" : (members.error ?? `No segments match “${text}”.`)}</p>
            )}
          </div>
          {shown.length > 0 && <SegmentTable segments={shown} />}
        </div>
      )}
    </>
  );
}
