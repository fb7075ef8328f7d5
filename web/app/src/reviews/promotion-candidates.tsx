// Lists the flags that a promotion can include, and decides which of them a selection of several flags leaves out.
import { useMemo } from "preact/hooks";
import type { EffectJson, ProblemJson } from "../api/hoist/v1/common_pb";
import type { FlagJson } from "../api/hoist/v1/flag_pb";
import { decodeRecord, summarizeDiff, withoutRanges } from "../shared/diff";
import { screen } from "../shared/address";
import { Disclosure } from "../parts/disclosure";
import { usePaged } from "../parts/paged";
import { describeWarning } from "../server/problems";
import { asMerged, type Candidate, isLeftOut, ownItem, promotedItems } from "./promotion-plan";
import { flags, rolloutsOf } from "../server/store";
import { ItemList, LastWrites } from "./differences";
import { rowSentence } from "../shared/effect-text";
import { CodeText } from "../parts/basics";

export const plansNotPromoted = "End dates are promoted, but repetitions and other changes for later are not.";

/** blockReason returns why a flag cannot be promoted now, or "" if it can. */
export const blockReason = (target: string, key: string) =>
  rolloutsOf(target, key).length > 0
    ? `Has a running rollout in ${target}`
    : flags.value.get(target)?.get(key)?.killed
      ? `Killed in ${target}`
      : "";

/** The warnings about the candidates that have failed in the target, by key. */
export type Failures = ReadonlyMap<string, ProblemJson>;

/** holdReason returns why a flag is promoted only if the user selects it individually, or undefined if it is ready. */
export function holdReason(c: Candidate, target: string, failures: Failures | undefined): "newer" | "segments" | undefined {
  if (blockReason(target, c.key) || failures?.has(c.key) || (isLeftOut(ownItem(c)) && promotedItems([c], []).length === 0)) {
    return "newer";
  }
  return promotedItems([c], []).length === 0 ? "segments" : undefined;
}

/** Summary names the changes of a row. */
function Summary({ candidate }: { candidate: Candidate }) {
  const changes = useMemo(() => {
    const compared = ownItem(candidate);
    // A flag that is left out is listed with its difference only if the promotion would change nothing else.
    const own = compared && !(isLeftOut(compared) && promotedItems([candidate], []).length > 0) ? asMerged(compared) : undefined;
    const segments = candidate.items
      .filter((i) => i !== compared)
      .map((i) => `Segment ${i.key} ${i.change === "added" ? "created" : "differs"}`);
    const created = own && !own.before ? decodeRecord<FlagJson>(own.after) : undefined;
    if (created && created.kind !== "config") {
      return [`Created, with targeting ${created.enabled ? "on" : "off"}`, ...segments];
    }
    return [...(own ? summarizeDiff("flag", decodeRecord<FlagJson>(own.before), withoutRanges(decodeRecord(own.after))) : []), ...segments];
  }, [candidate]);
  return <span>{changes.slice(0, 3).join("; ") + (changes.length > 3 ? `; ${changes.length - 3} more` : "")}</span>;
}

const EffectLines = ({ lines }: { lines: string[] }) => (
  <span class="effect">
    <CodeText text={lines.join("\n")} />
  </span>
);

/** CandidateEffect shows what a selected flag will serve. A flag without rows keeps the names of its changes. */
function CandidateEffect({ candidate, effect, isPending }: { candidate: Candidate; effect: EffectJson; isPending?: boolean }) {
  const lines = effect.rows?.filter((row) => row.flag === candidate.key).map((row) => rowSentence(row, false)) ?? [];
  return lines.length > 0 ? (
    <EffectLines lines={lines} />
  ) : (
    <>
      <Summary candidate={candidate} />
      {!effect.partial && !isPending && <EffectLines lines={["No user is affected."]} />}
    </>
  );
}

/** OtherEffects shows the part of an effect that no row of the list shows: that on other flags, and the notes. */
export function OtherEffects({ effect: { rows = [], notes = [] }, shown }: { effect: EffectJson; shown: Candidate[] }) {
  const others = rows.filter((row) => !row.folded && !shown.some((c) => c.key === row.flag));
  const lines = [...others.map((row) => rowSentence(row, true)), ...notes];
  return lines.length === 0 ? null : (
    <p class="note">
      <EffectLines lines={lines} />
    </p>
  );
}

const pageSize = 100;

interface CandidatesProps {
  of: Candidate[];
  source: string;
  target: string;
  /** The policy allows promotions between the two environments. */
  allowed: boolean;
  failures?: Failures;
  /** The effect of promoting the selection. While isPending is set, it is that of an earlier selection. */
  effect?: EffectJson;
  isPending?: boolean;
  selected: ReadonlySet<string>;
  select: (keys: string[], on: boolean) => void;
}

export function Candidates({ of: all, source, target, allowed, failures, effect, isPending, selected, select }: CandidatesProps) {
  const { shown, showMore } = usePaged(all, pageSize);
  return all.length === 0 ? null : (
    <>
      <ul class="timeline candidates">
        {shown.map((c) => {
          const [blocked, failure] = [blockReason(target, c.key), failures?.get(c.key)];
          const note = (
            <>
              {effect && selected.has(c.key) && !blocked ? (
                <CandidateEffect candidate={c} effect={effect} isPending={isPending} />
              ) : (
                <Summary candidate={c} />
              )}
              {failure ? (
                <span class="last-write undone">{describeWarning(failure)}</span>
              ) : (
                <LastWrites item={ownItem(c) ?? { lastWrite: c.items[0]?.lastWrite }} />
              )}
              {isLeftOut(ownItem(c)) && allowed && (
                <span class="last-write">
                  Instead of forcing it, you can <a href={screen({ env: target, flag: c.key })}>make the change in {target}</a>.
                </span>
              )}
            </>
          );
          return (
            <li key={c.key}>
              <input
                type="checkbox"
                aria-label={`Promote ${c.key}`}
                disabled={!allowed || Boolean(blocked)}
                checked={selected.has(c.key) && !blocked}
                onChange={(e) => select([c.key], e.currentTarget.checked)}
              />
              <Disclosure
                summary={<b>{c.key}</b>}
                note={note}
                actions={
                  blocked ? <span class="muted">{blocked}</span> : failure && <span class="badge wait">Failed before in {target}</span>
                }
                details={() => <ItemList items={c.items.map((item) => ({ ...asMerged(item), kept: undefined }))} env={source} compared />}
              />
            </li>
          );
        })}
      </ul>
      {showMore}
    </>
  );
}

/** HeldCandidates lists the candidates that are not ready, grouped by their reason. */
export function HeldCandidates({ of: all, heading: Heading, ...list }: CandidatesProps & { heading: "h2" | "h3" }) {
  const groups = [
    ["newer", `Newer in ${list.target}`, "They are left out, so that what happened there stays. Select one to promote it nevertheless."],
    ["segments", "Only segments differ", `To replace the members in ${list.target}, select the flag and then its segment.`],
  ];
  return groups.map(([reason, title, hint]) => {
    const held = all.filter((c) => holdReason(c, list.target, list.failures) === reason);
    return held.length === 0 ? null : (
      <div key={reason} class="stack held-candidates" role="group" aria-label={title}>
        <div class="head">
          <Heading>{title}</Heading>
          <span class="small muted">{hint}</span>
        </div>
        <Candidates of={held} {...list} />
      </div>
    );
  });
}
