// What a flag serves now and later, as the server computes it.
import { api } from "../api";
import type { FlagStateJson, FlagTimelineJson, UpcomingChangeJson } from "../api/hoist/v1/flag_pb";
import { screen } from "../address";
import { type Loaded, useLoaded } from "../loaded";
import { formatInstant } from "../local-time";
import { CodeText } from "../parts/basics";
import { Outlook, plannedChangesOf, PlannedList } from "../parts/planned";
import { asSentence } from "../problems";
import { environments, reviews } from "../store";

export type LoadedTimeline = Loaded<FlagTimelineJson | undefined>;

export function useTimeline(env: string, state: FlagStateJson): LoadedTimeline {
  const key = state.flag?.key ?? "";
  // Scheduling a change request does not advance the environment's revision.
  const scheduled = reviews.value.filter((c) => c.environment === env && c.scheduledAt).map((c) => `${c.id}@${c.revision}`);
  return useLoaded(
    async () => (await api.read("FlagService/Get", { environment: env, key })).timeline,
    `${env} ${key} ${state.status}`, // the sentence of another status must not be shown while the new one loads
    [environments.value.find((e) => e.key === env)?.revision, state.revision, ...scheduled].join(" "),
  );
}

/** ServedNow shows the server's sentence about what a flag serves now. */
export function ServedNow({ timeline: { data, error } }: { timeline: LoadedTimeline }) {
  return error ? <>The status could not be loaded: {error}</> : <CodeText text={data?.serves ?? "\u00a0"} />;
}

/** Cause names the source of an upcoming change, with a link if it has a screen. */
export function Cause({ of: { cause = "", causeFlag, cron } }: { of: UpcomingChangeJson }) {
  const [kind, id] = cause.split("/");
  const suffix = causeFlag ? ` of ${causeFlag}` : "";
  switch (kind) {
    case "change":
    case "promotion":
      return <a href={screen({ review: id })}>{kind === "change" ? "change request" : kind}</a>;
    case "rollout":
      return <a href={screen({ rollout: id })}>rollout{suffix}</a>;
    case "kill":
      return <>end of the kill{suffix}</>;
    default:
      return <>{`${cron ? "recurring " : ""}${kind}${suffix}`}</>;
  }
}

/** describeTime returns when a change happens, or its condition. The time of a rollout's step is an estimate, so it has no seconds. */
function describeTime({ at, cause = "", condition = "" }: UpcomingChangeJson, plannedAt?: string): string {
  if (!at) {
    return plannedAt ? `${formatInstant(plannedAt)}, ${condition}` : asSentence(condition).slice(0, -1);
  }
  return cause.startsWith("rollout/") ? `About ${formatInstant(`${at.slice(0, 16)}Z`)}` : formatInstant(at);
}

function Upcoming({ change, plannedAt }: { change: UpcomingChangeJson; plannedAt?: string }) {
  return (
    <li>
      <p class="small muted">
        <b>{describeTime(change, plannedAt)}</b> · <Cause of={change} /> {change.at && !change.cause?.startsWith("rollout/") && <Outlook />}
      </p>
      <p>
        <CodeText text={change.serves ?? ""} />
      </p>
    </li>
  );
}

/** The number of upcoming changes that are shown without a click. */
const maxUpcoming = 2;

/** Timeline appears only if a change is planned. With rolloutsDrawn, the steps of the flag's own rollouts do not count as planned. */
export function Timeline({
  env,
  flag,
  timeline,
  rolloutsDrawn,
}: {
  env: string;
  flag: string;
  timeline: LoadedTimeline;
  rolloutsDrawn: boolean;
}) {
  const { upcoming = [], partial, onlyVariant } = timeline.data ?? {};
  const planned = plannedChangesOf(env, flag);
  // The server gives a conditional change no time. The first one of each cause has the time of its plan.
  const plannedAt = (change: UpcomingChangeJson) =>
    !change.cron && upcoming.find((u) => u.cause === change.cause) === change
      ? planned.find((c) => c.cause === change.cause)?.at
      : undefined;
  // The server lists only what changes a result, so it omits a change that will not run, or that a kill hides.
  const others = timeline.data && !partial ? planned.filter((c) => !upcoming.some((u) => u.cause === c.cause)) : [];
  if (others.length === 0 && upcoming.every(({ cause, causeFlag }) => rolloutsDrawn && cause?.startsWith("rollout/") && !causeFlag)) {
    return null;
  }
  const [first, later] = [upcoming.slice(0, maxUpcoming), upcoming.slice(maxUpcoming)];
  return (
    <section class="panel stack" aria-labelledby="flag-timeline">
      <h2 id="flag-timeline">Timeline</h2>
      <ol class="flag-timeline">
        <li class="now">
          <p class="small muted">
            <b>Now</b>
          </p>
          {onlyVariant && (
            <p>
              <ServedNow timeline={timeline} />
            </p>
          )}
        </li>
        {first.map((change, i) => (
          <Upcoming key={i} change={change} plannedAt={plannedAt(change)} />
        ))}
      </ol>
      {later.length > 0 && (
        <details>
          <summary>Show {later.length} more</summary>
          <ol class="flag-timeline">
            {later.map((change, i) => (
              <Upcoming key={i} change={change} plannedAt={plannedAt(change)} />
            ))}
          </ol>
        </details>
      )}
      <PlannedList changes={others} />
      {partial && <p class="small muted">Further changes may follow.</p>}
    </section>
  );
}
