// The status of a flag in each environment, and what overrides or is about to change it.
import { api } from "../server/api";
import type { FlagStateJson } from "../api/hoist/v1/flag_pb";
import { href, screen } from "../shared/address";
import { useLoaded } from "../server/loaded";
import { ActionButton } from "../parts/act";
import { actorName, Icon, When } from "../parts/basics";
import { LoadState } from "../parts/load-state";
import { StatusLabel } from "./status-label";
import { loadSubjects, mayWrite, subjectsOf, versionOf } from "../reviews/request-subjects";
import { rolloutStatus } from "../rollouts/rollout-text";
import { reviewStatus, stateOf } from "../shared/review-status";
import { ruleName } from "../shared/served";
import { environments, flags, reviews, rolloutsOf } from "../server/store";
import { KilledBy } from "./switch-actions";
import { removeFlags } from "./flag-removal";
import { type LoadedTimeline, ServedNow } from "./timeline";
import { KillDelivery } from "./delivery";
import { experimentOf } from "../shared/flag-rows";
import { RolloutSummary } from "../rollouts/rollout-summary";

/** EnvironmentSummaries shows who gets the flag in the environments other than env. */
export function EnvironmentSummaries({ env, flag }: { env: string; flag: string }) {
  const others = environments.value.map(({ key = "" }) => key).filter((key) => key !== env);
  const requestIn = (key: string) => reviews.value.find((c) => c.environment === key && c.writtenFlags?.includes(flag));
  const lacks = (key: string) => flags.value.get(key)?.has(flag) === false;
  const absent = others.filter((key) => lacks(key) && !requestIn(key));
  return (
    <dl class="envs">
      {others
        .filter((key) => !absent.includes(key))
        .map((key) => {
          const there = flags.value.get(key)?.get(flag);
          return (
            <div key={key}>
              <dt>
                <a href={href({ env: key })}>{key}</a>
              </dt>
              <dd>
                {there ? (
                  <StatusLabel state={there} />
                ) : lacks(key) ? (
                  <a href={screen({ env: key, review: requestIn(key)?.id })}>request open</a>
                ) : (
                  "loading…"
                )}
              </dd>
            </div>
          );
        })}
      {absent.length > 0 && (
        <div title={absent.join(", ")}>
          <dt>{absent.length > 3 ? `${absent.length} others` : absent.join(", ")}</dt>
          <dd>not defined</dd>
        </div>
      )}
    </dl>
  );
}

const rollbackNoticeMs = 7 * 86_400_000;

/** RecentRollback shows the flag's latest rollout for a week if it was rolled back. */
function RecentRollback({ env, flag }: { env: string; flag: string }) {
  const live = rolloutsOf(env, flag)
    .map((r) => r.id)
    .join();
  const loaded = useLoaded(
    async () => (await api.read("RolloutService/List", { environment: env, flag })).rollouts ?? [],
    `${env}/${flag}`,
    live,
  );
  const [latest] = [...(loaded.data ?? [])].sort((a, b) => Number(b.revision) - Number(a.revision));
  if (loaded.error) {
    return <LoadState of={loaded} what="the earlier rollouts" />;
  }
  return !live && latest?.phase === "rolled_back" && Date.now() - Date.parse(latest.endedAt ?? "") < rollbackNoticeMs ? (
    <p class="note harm">
      <Icon name="back" />
      <span>
        <b>{latest.remainingWeight ? `${rolloutStatus(latest)}.` : "Rolled back:"}</b> <RolloutSummary text={latest.summary} /> (
        <When at={latest.endedAt} />) <a href={screen({ rollout: latest.id })}>View rollout</a>
      </span>
    </p>
  ) : null;
}

/** Overrides shows why the flag serves something other than its rules: archival, a kill or a rollback. */
export function Overrides({ env, state, timeline }: { env: string; state: FlagStateJson; timeline: LoadedTimeline }) {
  const { key = "", archived } = state.flag ?? {};
  const killed = state.exposures?.find((e) => e.owner === "kill");
  if (archived) {
    return (
      <div class="note">
        <Icon name="minus" />
        <div>This flag is archived. Applications use the default in their code.</div>
        <ActionButton verb="flag.archive" env={env} of={state.flag} onClick={() => removeFlags("unarchive", env, [key])}>
          Unarchive
        </ActionButton>
      </div>
    );
  }
  return (
    <>
      {killed && (
        <div class="note harm kill-note">
          <Icon name="stop" />
          <div>
            <p role="status">
              <b>
                <KilledBy kill={killed} />
              </b>{" "}
              <ServedNow timeline={timeline} />
            </p>
            <KillDelivery env={env} state={state} />
          </div>
        </div>
      )}
      <RecentRollback env={env} flag={key} />
    </>
  );
}

/** targetRuleName returns the name of the rule that a rollout target such as "rule:beta" refers to. */
const targetRuleName = (state: FlagStateJson, target: string) =>
  ruleName(state.flag?.rules?.find((rule) => `rule:${rule.id}` === target) ?? { id: target.slice("rule:".length) });

/** Releases names the rollouts and the experiment of a flag on the tabs that have no cards to draw them in. */
export function Releases({ env, state }: { env: string; state: FlagStateJson }) {
  const experiment = experimentOf(state);
  return (
    <>
      {rolloutsOf(env, state.flag?.key).map((r) => (
        <p class="note" key={r.id}>
          <Icon name="rollout" />
          <span>
            <b>Rollout{r.seat?.startsWith("rule:") && ` in the rule ${targetRuleName(state, r.seat)}`}:</b> {rolloutStatus(r)}.{" "}
            {r.phase === "paused" && (
              <>
                <RolloutSummary text={r.summary} />{" "}
              </>
            )}
            <a href={screen({ rollout: r.id })}>View rollout</a>
          </span>
        </p>
      ))}
      {experiment && (
        <p class="note">
          <Icon name="experiment" />
          <span>
            An experiment is comparing the variants of this flag. <a href={screen({ experiment })}>View results</a>
          </span>
        </p>
      )}
    </>
  );
}

/** PendingChanges lists the open change requests and promotions that would change a flag, or that promote it from env. */
export function PendingChanges({ env, flag, besideTimeline }: { env: string; flag: string; besideTimeline?: boolean }) {
  const open = reviews.value.filter((c) => c.kind === "promotion" || (c.environment === env && c.kind !== "review" && mayWrite(c, flag)));
  const loaded = useLoaded(() => loadSubjects(open), env, open.map(versionOf).join());
  const pending = open.filter((c) => {
    const affected = subjectsOf(c);
    const isInTimeline = besideTimeline && c.environment === env && c.writtenFlags?.includes(flag) && stateOf(c) === "scheduled";
    return !isInTimeline && affected?.flags.includes(flag) && (c.environment === env || affected.source === env);
  });
  return (
    <>
      {loaded.error && <LoadState of={loaded} what="the pending change requests" />}
      {pending.length > 0 && (
        <ul class="note pending" aria-label="Pending change requests">
          {pending.map((c) => (
            <li key={c.id}>
              <Icon name="review" />
              <span>
                <b>{reviewStatus(c)}:</b>{" "}
                <a href={screen({ review: c.id })}>{c.environment === env ? c.title : `${c.title} to ${c.environment}`}</a>, by{" "}
                {actorName(c.author)}
                {c.scheduledAt && (
                  <>
                    , for <When at={c.scheduledAt} />
                  </>
                )}
              </span>
            </li>
          ))}
        </ul>
      )}
    </>
  );
}
