// The incident view: what changed in an environment since a point in time, for all users or for one, with kill and revert.
import { useEffect, useState } from "preact/hooks";
import { api, ApiError } from "../api";
import type { DiffRevertResponseJson } from "../api/hoist/v1/history_pb";
import { href, navigate, query } from "../address";
import { useLoaded } from "../loaded";
import { formatInstant, localZone, parseInstant } from "../local-time";
import { ActionButton } from "../parts/act";
import { Icon } from "../parts/basics";
import { onDemand } from "../parts/dialog";
import { ErrorMessage } from "../parts/fields";
import { LoadState } from "../parts/load-state";
import { TimeField } from "../parts/time-field";
import { currentEnv, environment } from "../store";
import { AllChanges } from "./incident-changes";
import { UserChanges } from "./incident-user";
import { confirmEnvironmentRevert } from "./revert";

const presets = { "15 min": 15, "1 h": 60, "6 h": 360, "24 h": 1440 };

/** minutesAgo returns an instant on a whole minute, so that it equals what the time field shows. */
const minutesAgo = (minutes: number) => parseInstant(new Date((Math.floor(Date.now() / 60_000) - minutes) * 60_000).toISOString());

/** The state of an environment at the start of the range. It has no plan if the history does not reach back that far. */
interface Baseline {
  plan?: DiffRevertResponseJson;
  gap?: string;
}

async function loadBaseline(env: string, since: string): Promise<Baseline> {
  try {
    return { plan: await api.read("HistoryService/DiffRevert", { environment: env, at: since }) };
  } catch (e) {
    if (!(e instanceof ApiError && e.code.endsWith("NOT_FOUND"))) {
      throw e;
    }
    const [, event, at] = /(was created|history begins) at (\S+) \(revision/.exec(e.message) ?? [];
    const start = parseInstant(at ?? null);
    if (start && event === "was created") {
      return { gap: `${env} was created later, on ${formatInstant(start)}.` };
    }
    return { gap: `${start ? `It begins on ${formatInstant(start)}.` : `${e.message}.`} Changes before that are missing from this list.` };
  }
}

function Changes({ env, since }: { env: string; since: string }) {
  const baseline = useLoaded(() => loadBaseline(env, since), `${env} ${since}`, environment.value?.declaredRevision);
  const { plan, gap } = baseline.data ?? {};
  const [opening, setOpening] = useState(false);
  const revert = () => {
    setOpening(true);
    onDemand(() => confirmEnvironmentRevert(env, since).finally(() => setOpening(false)));
  };
  return (
    <div class="stack">
      {gap && (
        <p class="note loud" role="alert">
          <Icon name="warn" />
          <span>
            The retained history does not reach back to {formatInstant(since)}. {gap} To revert the environment, choose a later time.
          </span>
        </p>
      )}
      <div class="head incident-views">
        <nav class="seg" aria-label="Users">
          <a href={href({ user: undefined, attributes: undefined })} aria-current={query.value.has("user") ? undefined : "true"}>
            All users
          </a>
          <a href={href({ user: query.value.get("user") ?? "" })} aria-current={query.value.has("user") ? "true" : undefined}>
            One user
          </a>
        </nav>
        {Boolean(plan?.changes?.length) && (
          <ActionButton verb="environment.revert" env={env} class="btn danger end" busy={opening} onClick={() => opening || revert()}>
            <Icon name="back" />
            Revert environment
          </ActionButton>
        )}
      </div>
      {baseline.error && <LoadState of={baseline} what="the earlier definitions" />}
      {query.value.has("user") ? <UserChanges env={env} since={since} plan={plan} /> : <AllChanges env={env} since={since} plan={plan} planPending={!baseline.data && !baseline.error} />}
    </div>
  );
}

export function Incident() {
  const env = currentEnv();
  const given = query.value.get("since");
  const since = parseInstant(given);
  const setSince = (instant: string | undefined) => navigate(href({ since: instant }), true);
  // The URL always has an absolute time, so that a shared link shows the same range later.
  useEffect(() => {
    if (given === null) {
      setSince(minutesAgo(60));
    }
  }, [given]);
  const error = given !== null && !since ? "The link has an invalid start time. Choose a time." : since && Date.parse(since) > Date.now() ? `That time is in the future. Times are in ${localZone()}.` : "";
  return (
    <>
      <div class="title">
        <div>
          <h1>What changed in {env}?</h1>
          {since && (
            <p>
              Between {formatInstant(since)} and now. Times are in {localZone()}.
            </p>
          )}
        </div>
      </div>
      <div class="incident-range">
        <TimeField id="since" label="Since" value={since} change={setSince} required />
        <div class="btns" role="group" aria-label="Recent ranges">
          {Object.entries(presets).map(([label, minutes]) => (
            <button key={label} class="btn" type="button" aria-label={`Last ${label}`} onClick={() => setSince(minutesAgo(minutes))}>
              {label}
            </button>
          ))}
        </div>
      </div>
      <ErrorMessage text={error} />
      {since && !error && <Changes env={env} since={since} />}
    </>
  );
}
