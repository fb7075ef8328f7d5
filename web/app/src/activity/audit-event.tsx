// Audit events: their list, and the target, author and details of each.
import { api } from "../server/api";
import type { AuditRowJson } from "../api/hoist/v1/audit_pb";
import { screen } from "../shared/address";
import { decodeRecord } from "../shared/diff";
import { reasonOf } from "../shared/format";
import { useLoaded } from "../server/loaded";
import { formatInstant } from "../shared/local-time";
import { Attribution } from "../parts/attribution";
import { When } from "../parts/basics";
import { Diff } from "../parts/diff";
import { Disclosure } from "../parts/disclosure";
import { LoadState } from "../parts/load-state";
import { usePaged } from "../parts/paged";
import { reviews } from "../server/store";
import { withTitle } from "../shared/review-status";
import { loadVersions, type ObjectRef, parseTarget } from "../shared/versions";
import { definitionKind, ItemList } from "../reviews/differences";
import { EventLabel, sharedRead } from "./event-label";

/** RequestTitle falls back to the kind and ID of the request if it cannot be read, for example because it has expired. */
function RequestTitle({ id, fallback }: { id: string; fallback: string }) {
  const open = reviews.value.find((c) => c.id === id);
  const stored = useLoaded(
    async () => (open ? undefined : (await sharedRead(`change/${id}`, () => api.read("ChangeService/Get", { id }))).change),
    id,
    open ? "open" : "closed",
  );
  const change = open ?? (stored.data && withTitle(stored.data));
  return <>{change?.title || change?.items?.[0]?.key || (change || stored.error ? `${fallback} ${id}` : "loading…")}</>;
}

/** Target shows the object of an audit event, as a link if it has a screen. tokens maps token IDs to names. */
export function Target({ row, tokens }: { row: AuditRowJson; tokens?: ReadonlyMap<string, string> }) {
  const { kind, key } = parseTarget(row.target);
  const env = row.environment || undefined;
  if (kind === "change") {
    return (
      <a href={screen({ env, review: key })}>
        <RequestTitle id={key} fallback={row.verb?.startsWith("promotion.") ? "promotion" : "change request"} />
      </a>
    );
  }
  if (["flag", "segment", "rollout", "experiment"].includes(kind)) {
    return <a href={screen({ env, [kind]: key })}>{key}</a>;
  }
  return <>{kind === "token" ? `token ${tokens?.get(key) ?? key}` : `${kind} ${key}`}</>;
}

/** VersionDiff shows the version of a flag or segment that an event wrote, compared with the version before it. */
export function VersionDiff({ object, row }: { object: ObjectRef; row: AuditRowJson }) {
  const versions = useLoaded(
    async () => (await loadVersions(object, 2, row.revision)).map((v) => ({ revision: v.revision, definition: decodeRecord(v.record) })),
    `${object.kind}/${object.key}@${row.revision}`,
  );
  const [written, previous] = versions.data ?? [];
  if (!versions.data) {
    return <LoadState of={versions} what="the diff" />;
  }
  if (written && written.revision !== row.revision) {
    return <p class="muted">This event did not change the definition.</p>;
  }
  if (!written || (!previous && row.before)) {
    return <p class="muted">No diff is available: the {written ? "previous " : ""}version is no longer retained.</p>;
  }
  return <Diff kind={object.kind} before={previous?.definition} after={written.definition} />;
}

function RequestDiff({ id }: { id: string }) {
  const request = useLoaded(async () => (await api.read("ChangeService/Get", { id })).change ?? {}, id);
  return request.data ? (
    <>
      <p class="muted">The request as it is now:</p>
      <ItemList items={request.data.items ?? []} env={request.data.environment} />
    </>
  ) : (
    <LoadState of={request} what="the request" />
  );
}

function EventDetails({ row }: { row: AuditRowJson }) {
  const target = parseTarget(row.target);
  const kind = definitionKind(target.kind);
  const facts = {
    Time: formatInstant(row.at ?? ""),
    Environment: row.environment,
    Request: row.origin && <Attribution write={row} />,
    Reason: reasonOf(row) || row.origin?.reason || row.evidence?.reason,
    Review: row.evidence?.review,
    "Approved by": row.approvals,
    Email: row.actor?.email,
    "Action name": row.verb,
    Revision: row.revision,
    "Correlation ID": row.correlationId,
  };
  return (
    <>
      {kind && row.environment && <VersionDiff object={{ kind, env: row.environment, key: target.key }} row={row} />}
      {target.kind === "change" && <RequestDiff id={target.key} />}
      <dl class="pairs">
        {Object.entries(facts).map(([name, value]) => value && [<dt key={name}>{name}</dt>, <dd key={`${name} value`}>{value}</dd>])}
      </dl>
    </>
  );
}

/** EditSummary shows the first change that an event made to a flag or segment. Its details have all of them. */
function EditSummary({ row }: { row: AuditRowJson }) {
  const [first, ...others] = row.evidence?.changes ?? [];
  const isEdit = definitionKind(parseTarget(row.target).kind) && row.before && row.after && row.before !== row.after;
  return isEdit && first ? (
    <>
      {" "}
      (<bdi>{first}</bdi>
      {others.length > 0 && `, and ${others.length} more`})
    </>
  ) : null;
}

export function EventAuthor({ row }: { row: AuditRowJson }) {
  return (
    <>
      {row.actor && <Attribution write={row} />}
      {reasonOf(row) && (
        <>
          : <bdi>{reasonOf(row)}</bdi>
        </>
      )}
    </>
  );
}

interface ListProps {
  events: AuditRowJson[];
  /** The number of events that are shown before a click. */
  initially?: number;
  showTarget?: boolean;
  showEnvironment?: boolean;
  tokens?: ReadonlyMap<string, string>;
}

export function EventList({ events, initially = 5, showTarget, showEnvironment, tokens }: ListProps) {
  const { shown, showMore } = usePaged(events, initially);
  return (
    <ol class="timeline" aria-label="Events">
      {shown.map((e, i) => (
        <li key={e.seq ?? i}>
          <When at={e.at} />
          <Disclosure
            summary={
              <span class={e.verb === "flag.kill" ? "killed" : undefined}>
                <EventLabel row={e} />
              </span>
            }
            note={
              <>
                {showTarget && (
                  <>
                    <Target row={e} tokens={tokens} />
                    {showEnvironment && e.environment && ` in ${e.environment}`}
                    <EditSummary row={e} />,{" "}
                  </>
                )}
                <EventAuthor row={e} />
              </>
            }
            details={Boolean(e.seq) && (() => <EventDetails row={e} />)}
          />
        </li>
      ))}
      {showMore && <li class="plain">{showMore}</li>}
    </ol>
  );
}
