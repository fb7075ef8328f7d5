// The timeline of a flag: everything that is planned, in order, with what users get afterwards.
import type { UpcomingChangeJson } from "../api/hoist/v1/flag_pb";
import { screen } from "../shared/address";
import type { FlagEditor } from "./flag-editor";
import { capitalized } from "../shared/format";
import { formatInstant } from "../shared/local-time";
import { CodeText } from "../parts/basics";
import { ErrorMessage } from "../parts/fields";
import { Outlook, plannedChangesOf } from "./planned-labels";
import type { PlannedChange } from "./planned";
import { PlannedActions } from "./planned-actions";
import { Cause, type LoadedTimeline, ServedNow } from "./timeline";

/** An entry has a result if it changes what users get, and a plan if it is the first entry of a planned change. */
interface Entry {
  at?: string;
  result?: UpcomingChangeJson;
  plan?: PlannedChange;
}

/** entriesOf joins the server's results with the planned changes. The server omits a change that will not run, or that a kill hides. */
function entriesOf(upcoming: UpcomingChangeJson[], planned: PlannedChange[]): Entry[] {
  const planOf = ({ cause = "", key, at }: UpcomingChangeJson) =>
    planned.find((plan) => (cause === `until/flag/${key}` ? plan.target && plan.at === at : plan.causes.includes(cause)));
  const results = upcoming.filter(
    (u, i) => !(u.at && planOf(u) && upcoming.slice(i + 1).some((next) => next.at === u.at && planOf(next) === planOf(u))),
  );
  const entries = results.map((result): Entry => {
    const plan = results.find((u) => planOf(u) === planOf(result)) === result ? planOf(result) : undefined;
    return { at: result.at ?? plan?.at, result, plan };
  });
  const others = planned.filter((plan) => !entries.some((entry) => entry.plan === plan)).map((plan): Entry => ({ at: plan.at, plan }));
  const order = ({ at, result }: Entry) => (result?.cause === "kill" ? 0 : Date.parse(at ?? "") || Number.MAX_VALUE);
  return [...entries, ...others].sort((a, b) => order(a) - order(b));
}

/** describeTime returns when a change happens, and its condition. The time of a rollout's step is an estimate, so it has no seconds. */
function describeTime({ at, result: { cause = "", causeFlag, condition } = {}, plan }: Entry): string {
  if (cause === "kill") {
    return `After the unkill${causeFlag ? ` of ${causeFlag}` : ""}`;
  }
  const time = at && (cause.startsWith("rollout/") ? `about ${formatInstant(`${at.slice(0, 16)}Z`)}` : formatInstant(at));
  return capitalized([time, condition].filter(Boolean).join(", ")) || (plan?.obstacle ? "Recurring" : "In effect");
}

/** A longer sentence lists the flag's rules, which the cards beside the timeline show better. */
const maxSentenceLength = 200;

function TimelineEntry({ editor, entry, isComplete }: { editor: FlagEditor; entry: Entry; isComplete: boolean }) {
  const { result, plan } = entry;
  const { serves = "", cause = "", causeFlag } = result ?? {};
  const blocker = plan?.schedules?.find((s) => s.blocker)?.blocker;
  const namesCause = result && !plan && cause !== "kill" && (causeFlag || !cause.startsWith("schedule/"));
  const hasNoEffect = isComplete && !result && plan?.at && plan.schedules?.length && !plan.obstacle && !blocker;
  return (
    <li>
      <p class="small muted">
        <b>{describeTime(entry)}</b>{" "}
        {namesCause && (
          <>
            · <Cause of={result} />
          </>
        )}
        {plan && (plan.notice || plan.isFrozen || (plan.obstacle && !(result && plan.review))) && <Outlook of={plan} />}
      </p>
      {plan?.heldBy && <p class="small">It is held, because {plan.heldBy}.</p>}
      {serves && !(plan && serves.length > maxSentenceLength) && (
        <p>
          <CodeText text={serves} />
        </p>
      )}
      {plan && (
        <>
          <p class={serves ? "small muted" : undefined}>
            {plan.review ? <a href={screen({ review: plan.review })}>{plan.what}</a> : <CodeText text={plan.what} />}
          </p>
          <ErrorMessage text={blocker && `The next run will be skipped: ${blocker}`} />
          {plan.notice && <p class="small">{capitalized(plan.notice)}.</p>}
          {hasNoEffect ? <p class="small">No effect: it does not change what any user gets.</p> : null}
          <PlannedActions editor={editor} change={plan} />
        </>
      )}
    </li>
  );
}

/** The number of entries that are shown without a click. */
const maxEntries = 5;

/** Timeline appears only if a change is planned. The cards of a flag already show its rollouts, and what follows an unkill. */
export function Timeline({ editor, timeline }: { editor: FlagEditor; timeline: LoadedTimeline }) {
  const { env, state, flag } = editor;
  const { upcoming = [], partial, serves = "" } = timeline.data ?? {};
  const entries = entriesOf(upcoming, plannedChangesOf(env, flag.key ?? ""));
  const isInCards = ({ result: { cause = "", causeFlag } = {} }: Entry) => !causeFlag && (cause === "kill" || cause.startsWith("rollout/"));
  if (entries.every((entry) => flag.kind !== "config" && isInCards(entry))) {
    return null;
  }
  const isComplete = Boolean(timeline.data) && !partial && !state.killed;
  const items = entries.map((entry, i) => (
    <TimelineEntry key={entry.plan?.causes[0] ?? i} editor={editor} entry={entry} isComplete={isComplete} />
  ));
  return (
    <section class="panel stack" aria-labelledby="flag-timeline">
      <h2 id="flag-timeline">Timeline</h2>
      <ol class="flag-timeline">
        {!state.killed && (
          <li class="now">
            <p class="small muted">
              <b>Now</b>
            </p>
            <p>{serves.length > maxSentenceLength ? state.serves : <ServedNow timeline={timeline} />}</p>
          </li>
        )}
        {items.slice(0, maxEntries)}
      </ol>
      {items.length > maxEntries && (
        <details>
          <summary>Show {items.length - maxEntries} more</summary>
          <ol class="flag-timeline">{items.slice(maxEntries)}</ol>
        </details>
      )}
      {partial && <p class="small muted">Further changes may follow.</p>}
    </section>
  );
}
