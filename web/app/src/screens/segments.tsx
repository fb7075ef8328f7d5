// The segment list.
import { Fragment } from "preact";
import { href, navigate, query, screen } from "../address";
import { useLoaded } from "../loaded";
import { ActionButton } from "../parts/act";
import { Ago, Icon } from "../parts/basics";
import { LoadState } from "../parts/load-state";
import { environment, currentEnv } from "../store";
import { listSegments, newSegment } from "./segment-dialogs";

/** Referrers links to the flags and segments that use a segment. Names have the form "flag/checkout". */
export function Referrers({ names, limit = Infinity }: { names: string[]; limit?: number }) {
  return (
    <>
      {names.slice(0, limit).map((name, i) => {
        const [, kind, key = name] = /^(flag|segment)\/(.*)$/.exec(name) ?? [];
        return (
          <Fragment key={name}>
            {i > 0 && ", "}
            <a href={kind === "segment" ? screen({ at: "segments", segment: key }) : screen({ flag: key })}>{key}</a>
          </Fragment>
        );
      })}
      {names.length > limit && ` and ${names.length - limit} more`}
    </>
  );
}

export function Segments() {
  const env = currentEnv();
  const list = useLoaded(() => listSegments(env), env, environment.value?.revision);
  const text = query.value.get("find") ?? "";
  const shown = (list.data ?? []).filter(({ state }) => {
    const { key, name, description, owner } = state?.segment ?? {};
    return [key, name, description, owner].join(" ").toLowerCase().includes(text.trim().toLowerCase());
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
        <div class="filters">
          <div class="find">
            <Icon name="search" />
            <input
              id="filter"
              type="search"
              aria-label="Filter segments"
              placeholder="Key, name or owner"
              value={text}
              onInput={(e) => navigate(href({ find: e.currentTarget.value || undefined }), true)}
            />
          </div>
          {shown.length === 0 && <p class="muted">No segments match “{text}”.</p>}
        </div>
      )}
      {shown.length > 0 && (
        <table class="table wraps">
          <thead>
            <tr>
              <th scope="col">Segment</th>
              <th scope="col" class="num">
                Included
              </th>
              <th scope="col" class="num who">
                Excluded
              </th>
              <th scope="col" class="num who">
                Rules
              </th>
              <th scope="col">Used by</th>
              <th scope="col" class="who">
                Owner
              </th>
              <th scope="col" class="who">
                Changed
              </th>
            </tr>
          </thead>
          <tbody>
            {shown.map(({ state: { segment = {}, referrers, updatedAt } = {}, included = 0, excluded = 0 }) => (
              <tr key={segment.key}>
                <th scope="row">
                  <a href={screen({ at: "segments", segment: segment.key })}>{segment.key}</a>
                  <span class="muted small what">{segment.name || segment.description}</span>
                </th>
                <td class="num">{included.toLocaleString("en")}</td>
                <td class="num who">{excluded.toLocaleString("en")}</td>
                <td class="num who">{segment.rules?.length ?? 0}</td>
                <td>{referrers?.length ? <Referrers names={referrers} limit={3} /> : <span class="muted">unused</span>}</td>
                <td class="who">{segment.owner}</td>
                <td class="who">
                  <Ago at={updatedAt} />
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </>
  );
}
