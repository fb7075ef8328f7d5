// What a flag serves now and later, as the server computes it.
import { api } from "../server/api";
import type { FlagStateJson, FlagTimelineJson, UpcomingChangeJson } from "../api/hoist/v1/flag_pb";
import { screen } from "../shared/address";
import { type Loaded, useLoaded } from "../server/loaded";
import { CodeText } from "../parts/basics";
import { environments, reviews } from "../server/store";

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
  const [kind, id, key] = cause.split("/");
  const suffix = causeFlag ? ` of ${causeFlag}` : "";
  switch (kind) {
    case "change":
    case "promotion":
      return <a href={screen({ review: id })}>{kind === "change" ? "change request" : kind}</a>;
    case "rollout":
      return <a href={screen({ rollout: id })}>rollout{suffix}</a>;
    case "until":
      return id === "segment" ? <a href={screen({ segment: key })}>end date in {key}</a> : <>end date{suffix}</>;
    case "kill":
      return <>end of the kill{suffix}</>;
    default:
      return <>{`${cron ? "recurring " : ""}${kind}${suffix}`}</>;
  }
}
