// The history of a flag or segment, newest first. A version expands to its diff, and can be restored.
import { useState } from "preact/hooks";
import { api } from "../server/api";
import type { AuditRowJson } from "../api/hoist/v1/audit_pb";
import type { VersionJson } from "../api/hoist/v1/flag_pb";
import type { RolloutJson } from "../api/hoist/v1/rollout_pb";
import { screen } from "../shared/address";
import { describeEvent, describeVerb } from "../shared/changes";
import { type Definition, decodeRecord, summarizeDiff } from "../shared/diff";
import { reasonOf } from "../shared/format";
import { useLoaded } from "../server/loaded";
import { ActionButton } from "../parts/act";
import { Attribution } from "../parts/attribution";
import { When } from "../parts/basics";
import { Diff } from "../parts/diff";
import { Disclosure } from "../parts/disclosure";
import { LoadState } from "../parts/load-state";
import { missingRole } from "../shared/permissions";
import { withoutAdvice } from "../rollouts/request-findings";
import { flags, rolloutsOf } from "../server/store";
import { loadEvents, loadVersions, type ObjectRef, parseTarget } from "../shared/versions";
import { confirmRestore, UndoButton } from "./restore";

interface Entry {
  /** The audit event, or the corresponding fields of the version. */
  event: AuditRowJson;
  summary: string;
  version?: VersionJson;
  /** The rollout, experiment or segment of an event that is not the object's own. */
  related?: { kind: string; key: string };
  /** Absent if the event created no version, or if the previous version is no longer retained. */
  sides?: { before: Definition | undefined; after: Definition | undefined };
}

interface Page {
  entries: Entry[];
  hasAllEvents: boolean;
  current?: VersionJson;
  /** The revision at which the next page starts, if there are older versions. */
  next?: string;
}

/** The number of audit events that one page reads. */
const maxEvents = 1000;

/** isListed omits a rollout's automatic steps. Its own screen has them. */
const isListed = (row: AuditRowJson) =>
  !row.target?.startsWith("rollout/") || row.actor?.kind !== "system" || /^rollout\.(start|land|rollback|abort)$/.test(row.verb ?? "");

/** eventEntry describes an event that created no version. */
function eventEntry(event: AuditRowJson, rollouts: RolloutJson[], isOwn: boolean): Entry {
  const { kind, key } = parseTarget(event.target);
  if (kind === "segment" && !isOwn) {
    const changes = event.evidence?.changes?.join("; ") || describeEvent(event);
    return { event, summary: `Segment ${key}: ${changes}`, related: { kind, key } };
  }
  const ended = rollouts.find((r) => r.id === key && r.phase === "rolled_back" && r.endEvent?.revision === event.revision);
  const summary = ended
    ? `Rolled back: ${withoutAdvice(ended.summary)}`
    : describeEvent(event) + (reasonOf(event) && `: ${reasonOf(event)}`);
  return { event, summary, related: isOwn ? undefined : { kind, key } };
}

/** loadPage merges the versions up to a revision with the audit events that created no version, such as kills and segment edits. */
async function loadPage(ref: ObjectRef, size: number, upTo: string | undefined): Promise<Page> {
  const [isFlag, target] = [ref.kind === "flag", `${ref.kind}/${ref.key}`];
  const [versions, listed] = await Promise.all([
    loadVersions(ref, size + 1, upTo),
    isFlag ? api.read("RolloutService/List", { environment: ref.env, flag: ref.key }) : undefined,
  ]);
  const until = upTo && versions[0]?.at && new Date(Date.parse(versions[0].at) + 1).toISOString();
  const filter = { environment: ref.env, target, includeReleases: true, includeSegments: true, since: versions[size]?.at, until };
  const rows = await loadEvents(filter, maxEvents, { evidence: true });
  const definitions = versions.map((v) => decodeRecord(v.record));
  const entries = versions.slice(0, size).map((version, i): Entry => {
    const row = rows.filter((r) => r.target === target && r.revision === version.revision).at(-1);
    const event = { ...row, revision: version.revision, at: version.at, actor: version.actor, origin: version.origin, verb: version.verb };
    if (i === versions.length - 1 && (!row || row.before)) {
      return { event, version, summary: version.verb === `${ref.kind}.put` ? "Oldest retained version" : describeVerb(version.verb) };
    }
    const sides = { before: definitions[i + 1], after: definitions[i] };
    return { event, version, sides, summary: summarizeDiff(ref.kind, sides.before, sides.after).join("; ") || describeVerb(version.verb) };
  });
  const [oldest, newest] = [Number(versions[size]?.revision ?? 0), Number(upTo ?? Infinity)];
  const isVersion = (r: AuditRowJson) =>
    r.target === target && !/^flag\.(un)?kill$/.test(r.verb ?? "") && versions.some((v) => v.revision === r.revision);
  const others = rows.filter((r) => Number(r.revision) > oldest && Number(r.revision) <= newest && !isVersion(r) && isListed(r));
  const [related, own] = [others.filter((r) => r.target !== target), others.filter((r) => r.target === target)];
  const describe = (event: AuditRowJson) => eventEntry(event, listed?.rollouts ?? [], event.target === target);
  return {
    entries: [...related.map(describe), ...entries, ...own.map(describe)].sort(
      (a, b) => Number(b.event.revision) - Number(a.event.revision),
    ),
    hasAllEvents: rows.length < maxEvents,
    current: versions[0],
    next: versions[size]?.revision,
  };
}

/** describeReason returns the reason of a version, unless the title of its change request already states it. */
function describeReason(event: AuditRowJson): string {
  const { origin } = event;
  if (origin) {
    return origin.reason && origin.reason !== origin.title ? ` (${origin.reason})` : "";
  }
  return reasonOf(event) && `: ${reasonOf(event)}`;
}

interface PageProps {
  object: ObjectRef;
  /** Changes whenever there may be a new entry. */
  revision: string;
  upTo?: string;
  /** The newest version, if this is not the first page. */
  current?: VersionJson;
}

function HistoryPage({ object, revision, upTo, current }: PageProps) {
  const size = object.kind === "segment" ? 5 : 20; // a version of a segment can have a million keys
  const page = useLoaded(() => loadPage(object, size, upTo), JSON.stringify([object, upTo]), upTo ? "" : revision);
  const [showOlder, setShowOlder] = useState(false);
  const newest = current ?? page.data?.current;
  return (
    <>
      {page.data?.entries.map(({ event, summary, version, related, sides }, i) => (
        <li key={`${event.revision} ${event.seq}`}>
          <When at={event.at} />
          <Disclosure
            summary={<span class={event.verb === "flag.kill" || event.verb === "rollout.rollback" ? "killed" : undefined}>{summary}</span>}
            note={
              <>
                <Attribution write={event} />
                {version && describeReason(event)}
                {related && (
                  <>
                    {" "}
                    · <a href={screen({ [related.kind]: related.key })}>View {related.kind}</a>
                  </>
                )}
              </>
            }
            actions={
              i === 0 && !upTo && sides?.before ? (
                <UndoButton object={object} event={event} />
              ) : (
                version?.record &&
                newest &&
                version.record !== newest.record && (
                  <ActionButton
                    verb={`${object.kind}.restore`}
                    env={object.env}
                    of={object.kind === "flag" ? flags.value.get(object.env)?.get(object.key)?.flag : undefined}
                    class="btn quiet"
                    onClick={() => confirmRestore(object, newest, version)}
                  >
                    Restore
                  </ActionButton>
                )
              )
            }
            details={sides && (() => <Diff kind={object.kind} {...sides} />)}
          />
        </li>
      ))}
      {page.data?.hasAllEvents === false && (
        <li class="plain muted">Earlier kills, schedules, rollouts and segment edits of this period are only in the audit log.</li>
      )}
      {(!page.data || page.error) && (
        <li class="plain">
          <LoadState of={page} what="the history" />
        </li>
      )}
      {page.data?.next &&
        (showOlder ? (
          <HistoryPage object={object} revision={revision} upTo={page.data.next} current={newest} />
        ) : (
          <li class="plain">
            <button class="btn" type="button" onClick={() => setShowOlder(true)}>
              Load older versions
            </button>
          </li>
        ))}
    </>
  );
}

function ObjectHistory({ object, revision }: { object: ObjectRef; revision: string }) {
  return (
    <section class="stack" aria-labelledby="history">
      <div class="head">
        <h2 id="history">History</h2>
        {!missingRole("audit.read") && (
          <a class="end small" href={screen({ at: "activity", view: "events", of: object.key })}>
            Open in the audit log
          </a>
        )}
      </div>
      <ol class="timeline">
        <HistoryPage object={object} revision={revision} />
      </ol>
    </section>
  );
}

export function History({ env, flag, revision }: { env: string; flag: string; revision?: string }) {
  const overrides = flags.value
    .get(env)
    ?.get(flag)
    ?.exposures?.map((e) => e.revision);
  const running = rolloutsOf(env, flag).map((r) => r.id);
  return <ObjectHistory object={{ kind: "flag", env, key: flag }} revision={`${revision} ${overrides?.join()} ${running.join()}`} />;
}

export const SegmentHistory = ({ env, segment, revision = "" }: { env: string; segment: string; revision?: string }) => (
  <ObjectHistory object={{ kind: "segment", env, key: segment }} revision={revision} />
);
