// The timeline of Activity: one row for each flag and segment that changed in the range, newest first.
import { eventsFromState, foldBulkWrites, groupEvents, isBefore, type ObjectEvents, reversalOf } from "./activity-range";
import { href, query } from "../shared/address";
import { api } from "../server/api";
import type { AuditRowJson } from "../api/hoist/v1/audit_pb";
import type { DiffRevertResponseJson } from "../api/hoist/v1/history_pb";
import { effectLine } from "../shared/effect-text";
import { counted } from "../shared/format";
import { useLoaded } from "../server/loaded";
import { actorName, CodeText, Icon, When } from "../parts/basics";
import { Disclosure } from "../parts/disclosure";
import { LoadState } from "../parts/load-state";
import { usePaged } from "../parts/paged";
import { missingRole } from "../shared/permissions";
import { flags, latestRevision } from "../server/store";
import { loadEvents, loadVersions, type ObjectRef, parseTarget } from "../shared/versions";
import { ChangedObject, type DefinitionChange, definitionChange } from "./activity-row";
import { EventAuthor, EventList } from "./audit-event";
import { definitionKind } from "../reviews/differences";
import { EventLabel } from "./event-label";
import { RolloutSummary } from "../rollouts/rollout-summary";

const maxEvents = 3000;

/** Periodic reports, which change nothing that users get. */
const reportVerbs = new Set(["experiment.outcomes", "environment.budget-measured", "route.report"]);

/**
 * endOfEarlierRange returns the end of the range that has the events beyond maxEvents, or undefined if there are none. It skips the rest of
 * a write that fills the list by itself, because no range can split a write.
 */
function endOfEarlierRange(events: AuditRowJson[]): string | undefined {
  const at = events[maxEvents]?.at;
  return at && (at === events[0]?.at ? at : new Date(Date.parse(at) + 1).toISOString());
}

/** loadRange returns the events of a range, newest first, with the rollouts and guards that explain them and the flag of each. */
async function loadRange(env: string, since: string, until: string | undefined) {
  const environment = env;
  const [events, { rollouts = [] }, { guards = [] }, { experiments = [] }] = await Promise.all([
    missingRole("audit.read") ? [] : loadEvents({ environment, since, until }, maxEvents + 1),
    api.read("RolloutService/List", { environment }),
    api.read("GuardService/List", { environment }),
    api.read("ExperimentService/List", { environment }),
  ]);
  const owners = new Map<string, string>();
  rollouts.forEach((r) => owners.set(`rollout/${r.id}`, `flag/${r.flag}`));
  experiments.forEach((x) => owners.set(`experiment/${x.key}`, `flag/${x.flag}`));
  guards.forEach((g) => g.objectCount === 1 && owners.set(`guard/${g.id}`, g.objects?.[0] ?? ""));
  return {
    events: events.slice(0, maxEvents).filter((e) => !reportVerbs.has(e.verb ?? "")),
    earlierUntil: endOfEarlierRange(events),
    until,
    owners,
    rollouts,
    guards,
  };
}

type Range = Awaited<ReturnType<typeof loadRange>>;

const writesDefinition = (e: AuditRowJson) =>
  /^(flag|segment)\.(put|delete|enable|disable|archive|unarchive|restore|members)$/.test(e.verb ?? "");

/**
 * changeFromEvents derives the change of a definition from its events, newest first. It covers objects that a revert of the environment
 * skips.
 */
function changeFromEvents(events: AuditRowJson[]): DefinitionChange | undefined {
  const first = events.filter((e) => e.seq && writesDefinition(e)).at(-1);
  return first && { revision: String(Number(first.revision) - 1), created: !first.before };
}

/**
 * summaryOf returns the server's sentence about the rollout or guard behind an event. It describes the present, so it fits only their last
 * event.
 */
function summaryOf({ rollouts, guards, until }: Range, events: AuditRowJson[]): string | undefined {
  const latest = events.filter((e) => e.revision === events[0]?.revision);
  const rollout = rollouts.find((r) => isBefore(r.endedAt, until) && latest.some((e) => e.target === `rollout/${r.id}`));
  return (rollout ?? guards.find((g) => g.endRevision && g.endRevision === events[0]?.revision))?.summary;
}

/** VersionEffect shows what a write did to users. Without the effect, the row still has its diff. */
function VersionEffect({ object, revision }: { object: ObjectRef; revision: string }) {
  const version = useLoaded(async () => (await loadVersions(object, 1, revision))[0], JSON.stringify([object, revision])).data;
  return version?.revision === revision && version.effect ? <CodeText text={effectLine(version.effect)} /> : null;
}

interface RowProps {
  env: string;
  range: Range;
  plan?: DiffRevertResponseJson;
  planPending: boolean;
}

/** The versions of a segment contain all its keys, so only the first rows load one without a click. */
const maxSegmentEffects = 3;

function ObjectRow({ env, range, plan, planPending, target, events, index }: RowProps & ObjectEvents & { index: number }) {
  const { kind, key } = parseTarget(target);
  const object: ObjectRef = { kind: definitionKind(kind) ?? "flag", env, key };
  const skipped = plan?.notes?.find((n) => n.kind === "skipped" && n.object === kind && n.key === key);
  const change = definitionChange(plan, object) ?? (planPending || (plan && !skipped) ? undefined : changeFromEvents(events));
  const endRevision = range.until && events[0]?.revision;
  const reversal = reversalOf(events);
  const latest =
    reversal?.event ?? events.find((e) => e.revision === events[0]?.revision && !e.verb?.startsWith("guard.start")) ?? events[0];
  const summary = latest?.verb === "flag.kill" ? undefined : summaryOf(range, events);
  const effect = !summary && latest && writesDefinition(latest) && (kind === "flag" || index < maxSegmentEffects);
  const isPlainEdit = effect && !reversal && latest.before && latest.verb?.endsWith(".put");
  return (
    <ChangedObject
      object={object}
      at={latest?.at}
      change={change && { ...change, endRevision }}
      details={events.length > 0 && (() => <EventList events={events} />)}
      count={events.length}
      reversal={Boolean(reversal)}
      undoable={!range.until && !reversal && latest?.before && events.filter(writesDefinition).length > 1 ? latest : undefined}
    >
      {latest ? (
        <>
          <p>
            {!isPlainEdit && (
              <b class="event-name">
                {reversal && <Icon name={latest.verb === "flag.kill" ? "stop" : "back"} />}
                {reversal?.name ?? <EventLabel row={latest} />}
                {summary && reversal ? ":" : "."}
              </b>
            )}{" "}
            <RolloutSummary text={summary} /> {effect && <VersionEffect object={object} revision={latest.revision ?? "0"} />}
          </p>
          {(!summary || latest.actor?.kind !== "system") && (
            <p class="small muted">
              <EventAuthor row={latest} />
            </p>
          )}
        </>
      ) : (
        <p>The definition changed.</p>
      )}
    </ChangedObject>
  );
}

const describeCounts = (objects: ObjectEvents[]) =>
  ["flag", "segment"]
    .map((kind) => [objects.filter((o) => o.target.startsWith(`${kind}/`)).length, kind] as const)
    .filter(([n]) => n > 0)
    .map(([n, kind]) => counted(n, kind))
    .join(" and ");

function BulkRow({ objects, ...props }: RowProps & { objects: ObjectEvents[] }) {
  const event = objects[0]?.events[0] ?? {};
  const names = new Set(objects.map((o) => reversalOf(o.events)?.name));
  const [reversal] = names.size === 1 ? names : [];
  return (
    <li class={reversal ? "reversal" : undefined}>
      <When at={event.at} />
      <Disclosure
        summary={
          <b class="event-name">
            {describeCounts(objects)} {reversal?.toLowerCase() ?? "changed"} in one write
          </b>
        }
        note={<EventAuthor row={event} />}
        details={() => <Rows {...props} rows={objects.map((o) => [o])} />}
      />
    </li>
  );
}

function Rows({ rows, ...props }: RowProps & { rows: ObjectEvents[][] }) {
  const { shown, showMore } = usePaged(rows, 25);
  return (
    <ol class="timeline activity">
      {shown.map(
        ([first, ...rest], i) =>
          first &&
          (rest.length > 0 ? (
            <BulkRow key={`write ${first.events[0]?.revision}`} {...props} objects={[first, ...rest]} />
          ) : (
            <ObjectRow key={first.target} {...props} {...first} index={i} />
          )),
      )}
      {showMore && <li class="plain">{showMore}</li>}
    </ol>
  );
}

export function AllChanges({
  env,
  since,
  until,
  plan,
  planPending,
}: {
  env: string;
  since: string;
  until: string | undefined;
  plan?: DiffRevertResponseJson;
  planPending: boolean;
}) {
  const loaded = useLoaded(() => loadRange(env, since, until), `${env} ${since} ${until}`, latestRevision.value);
  const range = loaded.data;
  const readsAudit = !missingRole("audit.read");
  if (!range || (!readsAudit && !flags.value.has(env))) {
    return <LoadState of={{ ...loaded, data: undefined }} what="the changes" />;
  }
  const grouped = groupEvents(
    readsAudit ? range.events : eventsFromState([...(flags.value.get(env)?.values() ?? [])], range.rollouts, since, until),
    range.owners,
  );
  const known = new Set(grouped.objects.map((o) => o.target));
  const withoutEvents = (plan?.changes ?? [])
    .filter((c) => definitionKind(c.object))
    .map((c) => `${definitionKind(c.object)}/${c.key}`)
    .filter((target) => !known.has(target));
  const [key = "", actor = ""] = ["of", "who"].map((name) => (query.value.get(name) ?? "").trim().toLowerCase());
  const hasKey = (target = "") => parseTarget(target).key.toLowerCase().includes(key);
  const byActor = (e: AuditRowJson) =>
    [e.actor, ...(e.origin?.authors ?? [])].some(
      (by) => by && [actorName(by), by.email, by.owner].some((name) => name?.toLowerCase() === actor),
    );
  const objects = [...grouped.objects, ...withoutEvents.map((target) => ({ target, events: [] }))].filter(
    (o) => hasKey(o.target) && (!actor || o.events.some(byActor)),
  );
  const others = grouped.others.filter((e) => hasKey(e.target) && (!actor || byActor(e)));
  const describeEmptyList = () => {
    if (key || actor) {
      return "No changes match the filter.";
    }
    if (readsAudit && plan) {
      return "No flag or segment changed in this range.";
    }
    if (planPending) {
      return "Checking the history…";
    }
    return "No changes were found in the available history.";
  };
  const none = describeEmptyList();
  return (
    <>
      <LoadState of={loaded} what="the changes" />
      {!readsAudit && (
        <p class="note">
          Your token cannot read the audit log. This list has only the last change of each flag and rollout, and no schedules.
        </p>
      )}
      {range.earlierUntil && (
        <p class="note">
          <span>
            Only the newest {counted(maxEvents, "event")} are listed.{" "}
            <a href={href({ until: range.earlierUntil })}>Show the earlier changes</a>
          </span>
        </p>
      )}
      <p class="muted" aria-live="polite">
        {objects.length > 0 ? `${describeCounts(objects)} changed.` : none}
      </p>
      <Rows key={since} env={env} range={range} plan={plan} planPending={planPending} rows={foldBulkWrites(objects)} />
      {others.length > 0 && (
        <section class="stack" aria-labelledby="other-events">
          <h2 id="other-events">Other events</h2>
          <EventList events={others} showTarget />
        </section>
      )}
    </>
  );
}
