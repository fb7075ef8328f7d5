// One item of a change request, a promotion or a revert: the diff of a flag or segment, or the description of another object.
import { useMemo } from "preact/hooks";
import type { ChangedItemJson, ItemWriteJson } from "../api/hoist/v1/change_pb";
import { screen } from "../shared/address";
import { decodeRecord, type Definition, type DefinitionKind, withoutRanges } from "../shared/diff";
import { isResume } from "./change-forms";
import { sortExistingFirst } from "./item-order";
import { formatInstant, withLocalTimes } from "../shared/local-time";
import { actorName, CodeText, When } from "../parts/basics";
import { Diff } from "../parts/diff";
import { Ladder } from "../rollouts/ladder";
import { usePaged } from "../parts/paged";
import { describeDetail, describePlanTarget } from "../rollouts/plan-lines";
import { describeStoredSchedule } from "./schedule-text";
import { flags, reviews } from "../server/store";
import { KilledBy } from "../flags/switch-actions";
import { ExperimentVerdict } from "../experiments/experiment-verdict";

/** definitionKind returns how an item is compared, or undefined if it is not a definition. */
export const definitionKind = (kind: string | undefined): DefinitionKind | undefined =>
  kind === "segment" ? kind : kind === "flag" || kind === "config" ? "flag" : undefined;

const capitalize = (text: string) => text.charAt(0).toUpperCase() + text.slice(1);

/** Description shows an item that has no two versions to compare, such as a kill, a schedule or the plan of a rollout. */
function Description({ item }: { item: ChangedItemJson }) {
  const record = definitionKind(item.kind) ? undefined : decodeRecord<unknown>(item.after);
  const details =
    item.kind === "schedule" && record
      ? describeStoredSchedule(record).map((message) => ({ code: "", message }))
      : (item.details ?? item.lines?.map((line) => ({ code: "", message: withLocalTimes(line, item.times) })) ?? []).filter(
          (d) => d.code !== "steps",
        );
  return (
    <>
      {item.steps && <Ladder steps={item.steps} low />}
      <ul>
        {item.change === "removed" && <li>Deleted</li>}
        {details.map((detail, i) => {
          const [text = "", ...more] = describeDetail(item, detail).split("\n");
          const target = detail.code === "target" && describePlanTarget(item);
          return (
            <li key={i}>
              {target ? <CodeText text={target} /> : capitalize(text)}
              {more.length > 0 && <p class="small muted">{more.join("\n")}</p>}
            </li>
          );
        })}
      </ul>
      {record !== undefined && (
        <details>
          <summary>Complete {item.kind === "schedule" || item.kind === "route" ? item.kind : "plan"}</summary>
          <pre tabIndex={0} role="region" aria-label={`Plan of ${item.key}`}>
            {JSON.stringify(record, null, 2)}
          </pre>
        </details>
      )}
    </>
  );
}

/** LastWrites states which environment changed the item of a promotion last, and what the promotion undoes or keeps in the target. */
export function LastWrites({ item: { lastWrite: last, undoneWrite: undone, kept } }: { item: ChangedItemJson }) {
  const describe = ({ environment, by, at, reason }: ItemWriteJson) => (
    <>
      in {environment} by {actorName(by)}, <When at={at} />
      {reason && (
        <>
          : “<bdi>{reason}</bdi>”
        </>
      )}
    </>
  );
  return (
    <>
      {last && last.environment !== undone?.environment && <span class="last-write">Changed last {describe(last)}</span>}
      {kept && <span class="last-write">Unless forced, {kept}.</span>}
      {undone && (
        <span class="last-write undone">
          Undoes {undone.rollback ? "a rollback" : last?.environment === undone.environment ? "a newer edit" : "an edit"} {describe(undone)}
        </span>
      )}
    </>
  );
}

interface Options {
  env: string | undefined;
  /** Links each key to its screen. Turn it off in a dialog. */
  linked?: boolean;
  /** The two sides are from different environments. */
  compared?: boolean;
}

function Differences({ item, env, linked = true, compared }: Options & { item: ChangedItemJson }) {
  // Kill and unkill do not change the definition, so their items have none. Do not show them as deletions.
  const kind = item.after || (item.change === "removed" && item.before) ? definitionKind(item.kind) : undefined;
  const [from, to] = item.afterStart ? [item.beforeStart, item.afterStart] : [item.before, item.after];
  const [before, after] = useMemo(
    (): (Definition | undefined)[] =>
      kind ? [decodeRecord(from), compared && kind === "flag" ? withoutRanges(decodeRecord(to)) : decodeRecord(to)] : [],
    [kind, from, to],
  );
  const kill =
    item.verb === "flag.unkill" &&
    flags.value
      .get(env ?? "")
      ?.get(item.key ?? "")
      ?.exposures?.find((e) => e.owner === "kill");
  const link = item.kind === "segment" ? { at: "segments", segment: item.key } : definitionKind(item.kind) && { flag: item.key };
  return (
    <article class="change" aria-label={`${item.kind} ${item.key}`}>
      <header>
        <h3>{link && linked ? <a href={screen({ env, ...link })}>{item.key}</a> : item.key}</h3>
        <span class="tag">{item.kind}</span>
        {kind && !after && <span class="muted small">Deleted</span>}
      </header>
      {item.kind === "experiment" && linked && <ExperimentVerdict env={env} experiment={item.key ?? ""} />}
      {kill && (
        <p>
          <KilledBy kill={kill} />
        </p>
      )}
      {(item.undoneWrite || item.kept) && (
        <p>
          <LastWrites item={item} />
        </p>
      )}
      {from && from === to && (item.verb === "flag.enable" || item.verb === "flag.disable") ? (
        <p>Targeting is turned {item.verb === "flag.enable" ? "on" : "off"}, even if a schedule has set the switch.</p>
      ) : kind ? (
        <Diff kind={kind} before={before} after={after} />
      ) : (
        <Description item={item} />
      )}
    </article>
  );
}

/** ResumedRequest shows the item that resumes another request. Only an open request is cached with its title and its time. */
function ResumedRequest({ item, env, linked = true }: Options & { item: ChangedItemJson }) {
  const request = reviews.value.find((change) => change.id === item.key);
  const title = request?.title || "Change request";
  const start = request?.scheduledAt ?? request?.startAt;
  return (
    <article class="change" aria-label={`Resume of ${title}`}>
      <header>
        <h3>{linked ? <a href={screen({ env, review: item.key })}>{title}</a> : title}</h3>
        <span class="tag">request</span>
      </header>
      <p>It is resumed{start && `, so it can run from ${formatInstant(start)}`}.</p>
    </article>
  );
}

const pageSize = 50;

/** ItemList shows the items in pages, because a promotion can have thousands. */
export function ItemList({ items, ...options }: Options & { items: ChangedItemJson[] }) {
  const { shown, showMore } = usePaged(items.length > pageSize ? sortExistingFirst(items) : items, pageSize);
  return (
    <>
      {shown.map((item, i) => {
        const Item = isResume(item) ? ResumedRequest : Differences;
        return <Item key={`${i} ${item.kind} ${item.key}`} item={item} {...options} />;
      })}
      {showMore}
    </>
  );
}
