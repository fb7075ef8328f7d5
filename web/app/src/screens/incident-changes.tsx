// The incident view for all users: the audit events of a time range, grouped by flag and segment.
import { useState } from "preact/hooks";
import { api } from "../api";
import type { AuditRowJson } from "../api/hoist/v1/audit_pb";
import type { DiffRevertResponseJson } from "../api/hoist/v1/history_pb";
import { counted, reasonOf } from "../format";
import { useLoaded } from "../loaded";
import { actorName, When } from "../parts/basics";
import { Disclosure } from "../parts/disclosure";
import { LoadState } from "../parts/load-state";
import { missingRole } from "../permissions";
import { flags, latestRevision } from "../store";
import { loadEvents, type ObjectRef, parseTarget } from "../versions";
import { EventDetails, Target } from "./audit-event";
import { definitionKind } from "./differences";
import { ChangedObject, type DefinitionChange, definitionChange } from "./incident-object";
import { EventLabel } from "./event-label";

const maxEvents = 3000;

/** Periodic reports, which change nothing that users get. */
const reportVerbs = new Set(["experiment.outcomes", "environment.budget-measured", "route.report"]);

/** loadRange returns the events since a time, newest first, and the flag of each rollout and experiment that they name. */
async function loadRange(env: string, since: string): Promise<{ events: AuditRowJson[]; truncated: boolean; owners: Map<string, string> }> {
  const events = missingRole("audit.read") ? [] : await loadEvents({ environment: env, since }, maxEvents + 1);
  const names = (kind: string) => events.some((e) => parseTarget(e.target).kind === kind);
  const [rollouts, experiments] = await Promise.all([names("rollout") ? api.read("RolloutService/List", { environment: env }) : undefined, names("experiment") ? api.read("ExperimentService/List", { environment: env }) : undefined]);
  const owners = new Map<string, string>();
  rollouts?.rollouts?.forEach((r) => owners.set(`rollout/${r.id}`, `flag/${r.flag}`));
  experiments?.experiments?.forEach((x) => owners.set(`experiment/${x.key}`, `flag/${x.flag}`));
  return { events: events.slice(0, maxEvents).filter((e) => !reportVerbs.has(e.verb ?? "")), truncated: events.length > maxEvents, owners };
}

/** overrideEvents stands in for the audit log if the token cannot read it. It covers only the overrides that are still in effect. */
const overrideEvents = (env: string, since: string): AuditRowJson[] =>
  [...(flags.value.get(env) ?? [])]
    .flatMap(([key, state]) => (state.exposures ?? []).map(({ owner = "", at, by, reason, revision }) => ({ target: `flag/${key}`, verb: owner === "kill" ? "flag.kill" : `${parseTarget(owner).kind} in effect`, at, actor: by, reason, revision })))
    .filter((e) => Date.parse(e.at ?? "") >= Date.parse(since))
    .sort((a, b) => Number(b.revision) - Number(a.revision));

/** changeFromEvents derives the change of a definition from its events, newest first. It covers objects that a revert of the environment skips. */
function changeFromEvents(events: AuditRowJson[]): DefinitionChange | undefined {
  const first = events.filter((e) => /^(flag|segment)\.(put|delete|enable|disable|archive|unarchive|restore|members)$/.test(e.verb ?? "")).at(-1);
  return first && { revision: String(Number(first.revision) - 1), created: !first.before };
}

function EventList({ events, showTarget }: { events: AuditRowJson[]; showTarget?: boolean }) {
  const [limit, setLimit] = useState(5);
  return (
    <ol class="timeline">
      {events.slice(0, limit).map((e, i) => (
        <li key={e.seq ?? i}>
          <When at={e.at} />
          <Disclosure
            summary={<span class={e.verb === "flag.kill" ? "killed" : undefined}><EventLabel row={e} /></span>}
            note={
              <>
                {showTarget && [<Target key="target" row={e} />, ", "]}
                {actorName(e.actor)}
                {reasonOf(e) && `: ${reasonOf(e)}`}
              </>
            }
            details={Boolean(e.seq) && (() => <EventDetails row={e} />)}
          />
        </li>
      ))}
      {events.length > limit && (
        <li class="plain">
          <button class="link" type="button" onClick={() => setLimit(limit * 10)}>
            Show {counted(events.length - limit, "earlier event")}
          </button>
        </li>
      )}
    </ol>
  );
}

export function AllChanges({ env, since, plan, planPending }: { env: string; since: string; plan?: DiffRevertResponseJson; planPending: boolean }) {
  const range = useLoaded(() => loadRange(env, since), `${env} ${since}`, latestRevision.value);
  const [limit, setLimit] = useState(25);
  const readsAudit = !missingRole("audit.read");
  if (!range.data || (!readsAudit && planPending)) {
    return <LoadState of={{ ...range, data: undefined }} what="the changes" />;
  }
  const groups = new Map<string, AuditRowJson[]>();
  const others: AuditRowJson[] = [];
  for (const event of readsAudit ? range.data.events : overrideEvents(env, since)) {
    const target = range.data.owners.get(event.target ?? "") ?? event.target ?? "";
    if (definitionKind(parseTarget(target).kind)) {
      groups.set(target, groups.get(target) ?? []).get(target)?.push(event);
    } else {
      others.push(event);
    }
  }
  for (const { object, key } of plan?.changes?.filter((c) => definitionKind(c.object)) ?? []) {
    groups.set(`${object}/${key}`, groups.get(`${object}/${key}`) ?? []);
  }
  const count = (kind: string) => [...groups.keys()].filter((target) => target.startsWith(`${kind}/`)).length;
  const complete = Boolean(plan) && readsAudit;
  return (
    <>
      <LoadState of={range} what="the changes" />
      {!readsAudit && <p class="note">Your token cannot read the audit log. This list has the changed definitions and the overrides that are still in effect, but not who changed what and when.</p>}
      {range.data.truncated && <p class="note">Only the newest {counted(maxEvents, "event")} are listed. Choose a later time to see a complete list.</p>}
      <p class="muted" aria-live="polite">
        {groups.size > 0 ? `${counted(count("flag"), "flag")} and ${counted(count("segment"), "segment")} changed.` : complete ? "No flag or segment changed in this range." : planPending ? "Checking the history…" : "No changes were found in the available history."}
      </p>
      {[...groups].slice(0, limit).map(([target, events], i) => {
        const { kind, key } = parseTarget(target);
        const object: ObjectRef = { kind: definitionKind(kind) ?? "flag", env, key };
        const skipped = plan?.notes?.find((n) => n.kind === "skipped" && n.object === kind && n.key === key);
        return (
          <ChangedObject key={`${since} ${target}`} object={object} change={definitionChange(plan, object) ?? (planPending || (plan && !skipped) ? undefined : changeFromEvents(events))} expanded={i < 3}>
            <EventList events={events} />
          </ChangedObject>
        );
      })}
      {groups.size > limit && (
        <button class="btn" type="button" onClick={() => setLimit(limit * 4)}>
          Show more ({(groups.size - limit).toLocaleString("en")} not shown)
        </button>
      )}
      {others.length > 0 && (
        <section class="stack" aria-labelledby="other-events">
          <h2 id="other-events">Other events</h2>
          <EventList events={others} showTarget />
        </section>
      )}
    </>
  );
}
