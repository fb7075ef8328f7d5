// The form that promotes the selected flags to one environment, or to several that share a source.
import { signal } from "@preact/signals";
import { useMemo, useState } from "preact/hooks";
import { navigate, screen } from "../shared/address";
import { api, isUnconfirmed } from "../server/api";
import type { ChangedItemJson } from "../api/hoist/v1/change_pb";
import type { CreatePromotionRequestJson, PromotionJson } from "../api/hoist/v1/promotion_pb";
import type { SegmentJson } from "../api/hoist/v1/segment_pb";
import { decodeRecord } from "../shared/diff";
import { counted } from "../shared/format";
import { dismissFromInbox, policyOf } from "./inbox";
import { useLoaded } from "../server/loaded";
import { formatInstant } from "../shared/local-time";
import { ActionButton } from "../parts/act";
import { errorText, openDialog, toast } from "../parts/dialog";
import { ErrorMessage } from "../parts/fields";
import { LoadState } from "../parts/load-state";
import { missingRole } from "../shared/permissions";
import { warningsOf } from "../server/problems";
import { targetsOf } from "../shared/promotion-paths";
import {
  type Candidate,
  describeMembers,
  differingSegments,
  findRepeatedFailures,
  groupItems,
  isLeftOut,
  ownItem,
  promotedItems,
} from "./promotion-plan";
import { requireUnchanged, Shown } from "../shared/shown";
import { environments } from "../server/store";
import { write } from "../server/write";
import { ItemList, LastWrites } from "./differences";
import { effectOf, namingFlags, PreviewedEffect, usePreview } from "../parts/effect";
import { blockReason, type Failures, holdReason } from "./promotion-candidates";

export interface Comparison extends ReturnType<typeof groupItems> {
  source: string;
  target: string;
  sourceRevision?: string;
  targetRevision?: string;
}

export async function loadComparison(source: string, target: string): Promise<Comparison> {
  const {
    items = [],
    sourceRevision,
    targetRevision,
  } = await api.read("PromotionService/Compare", { sourceEnvironment: source, targetEnvironment: target });
  return { source, target, sourceRevision, targetRevision, ...groupItems(items) };
}

/** Selection is what a promotion carries: the changes of the picked flags and their segments. The segments in replaced are copied. */
export interface Selection {
  comparison: Comparison;
  picked: Candidate[];
  replaced: string[];
  /** The flags become equal to those of the source. */
  force?: boolean;
}

function createPromotion({ comparison, picked, replaced, force }: Selection, more: CreatePromotionRequestJson = {}) {
  const keys = (kind: string) => picked.filter((c) => c.kind === kind).map((c) => c.key);
  const segments = differingSegments(picked).map((item) => item.key ?? "");
  const replaceSegments = segments.filter((key) => replaced.includes(key));
  const mergesSegment = (item: ChangedItemJson) => !isLeftOut(item) && !replaced.includes(item.key ?? "");
  return write("PromotionService/Create", {
    sourceEnvironment: comparison.source,
    targetEnvironment: comparison.target,
    promotionType: "SELECTIVE",
    flagIds: keys("flag"),
    configIds: keys("config"),
    keepSegments: force || !differingSegments(picked).some(mergesSegment),
    replaceSegments,
    force,
    validate: true,
    ...more,
  });
}

/** loadFailures runs findRepeatedFailures. It finds none for a caller who cannot promote, because that needs a dry run. */
export function loadFailures(comparison: Comparison, candidates: Candidate[]): Promise<Failures> {
  const { target } = comparison;
  const promotable = candidates.filter((c) => !blockReason(target, c.key) && promotedItems([c], []).length > 0);
  return findRepeatedFailures(missingRole("promotion.open", target) ? [] : promotable, async (picked) =>
    warningsOf((await createPromotion({ comparison, picked, replaced: [] }, { write: { dryRun: true } })).receipt),
  );
}

/** CheckedFlags holds the candidates among some flags, with what holdReason needs to know about them. */
export interface CheckedFlags {
  comparison: Comparison;
  candidates: Candidate[];
  failures: Failures;
}

export async function checkFlags(source: string, target: string, keys: string[]): Promise<CheckedFlags> {
  const [comparison, wanted] = [await loadComparison(source, target), new Set(keys)];
  const candidates = comparison.candidates.filter((c) => wanted.has(c.key));
  return { comparison, candidates, failures: await loadFailures(comparison, candidates) };
}

/** usePromotionEffect returns the dry run of a selection. It returns undefined if nothing is picked, or if the caller cannot promote. */
export function usePromotionEffect(of: Selection | undefined) {
  const { comparison, picked = [], replaced = [] } = of ?? {};
  const inputs = [
    comparison?.target,
    picked.map((c) => c.key).join(),
    replaced.join(),
    of?.force,
    comparison?.sourceRevision,
    comparison?.targetRevision,
  ];
  const canPreview = of && picked.length > 0 && !missingRole("promotion.open", of.comparison.target);
  const preview = usePreview(async () => {
    const written = canPreview && (await createPromotion(of, { write: { dryRun: true } }));
    return written ? effectOf(picked.length > 1 ? namingFlags(written) : written) : undefined;
  }, inputs);
  return canPreview ? preview : undefined;
}

/** PromotionEffect shows what a promotion does to the users of the target. */
export function PromotionEffect({ of }: { of: Selection }) {
  const preview = usePromotionEffect(of);
  return preview ? <PreviewedEffect of={preview} /> : null;
}

/** SegmentMembers summarizes a segment in both environments. */
function SegmentMembers({ item, source, target }: { item: ChangedItemJson; source?: string; target?: string }) {
  const [inTarget, inSource] = useMemo(() => {
    const [before = {}, after = {}] = [item.before, item.after].map((record) => decodeRecord<SegmentJson>(record));
    return [describeMembers(before, after), describeMembers(after, before)];
  }, [item]);
  return (
    <div class="small segment-sides">
      <p>
        In {target}, <b>{item.key}</b> {inTarget}.
      </p>
      <p class="muted">{inSource === inTarget ? `In ${source}, its details differ.` : `In ${source}, it ${inSource}.`}</p>
      <LastWrites item={{ lastWrite: item.lastWrite }} />
    </div>
  );
}

/** KeptSegments lists the segments that an open promotion leaves as they are, although its flags use them and they differ. */
export function KeptSegments({ promotion }: { promotion: PromotionJson }) {
  const { sourceEnvironment: source = "", targetEnvironment: target = "", items = [], replaceSegments = [] } = promotion;
  const revisions = environments.value.flatMap((e) => (e.key === source || e.key === target ? (e.declaredRevision ?? []) : [])).join();
  const comparison = useLoaded(() => loadComparison(source, target), "", revisions);
  const promoted = new Set(items.filter((item) => item.kind !== "segment").map((item) => item.key));
  const picked = comparison.data?.candidates.filter((c) => promoted.has(c.key)) ?? [];
  const kept = differingSegments(picked).filter((item) => !replaceSegments.includes(item.key ?? ""));
  if (comparison.error) {
    return <LoadState of={comparison} what="the segments" />;
  }
  return kept.length === 0 ? null : (
    <section class="panel stack segment-choice" aria-labelledby="kept">
      <h3 id="kept">Segments that differ and are not promoted</h3>
      {kept.map((item) => (
        <SegmentMembers key={item.key} item={item} source={source} target={target} />
      ))}
    </section>
  );
}

/** SegmentChoice offers the segments whose members differ between the two environments. */
export function SegmentChoice({ of, change }: { of: Selection; change: (replaced: string[]) => void }) {
  const { comparison, picked, replaced, force } = of;
  const segments = differingSegments(picked).map((item) => ({ key: item.key ?? "", item }));
  return segments.length === 0 ? null : (
    <fieldset class="stack segment-choice">
      <legend class="label">Segments that differ</legend>
      <p class="small muted">
        They keep their own members in {comparison.target}, unless you replace them with those of {comparison.source}.
      </p>
      {segments.map(({ key, item }) => (
        <div key={key}>
          <label class="inline">
            <input
              type="checkbox"
              checked={replaced.includes(key)}
              onChange={(e) => change(e.currentTarget.checked ? [...replaced, key] : replaced.filter((other) => other !== key))}
            />{" "}
            Replace {key}
          </label>
          <SegmentMembers item={item} source={comparison.source} target={comparison.target} />
          {!force && !isLeftOut(item) && !replaced.includes(key) && (
            <p class="small">It gets what {comparison.source} has changed since its last promotion.</p>
          )}
        </div>
      ))}
    </fieldset>
  );
}

/** ForceChoice offers an equal copy if the target has its own edits of the picked flags. */
export function ForceChoice({ of: { picked, force }, change }: { of: Selection; change: (force: boolean) => void }) {
  return force || picked.some((c) => ownItem(c)?.kept) ? (
    <label class="inline">
      <input type="checkbox" checked={Boolean(force)} onChange={(e) => change(e.currentTarget.checked)} /> Force an equal copy
    </label>
  ) : null;
}

/** keptStartTime returns the start time that the replacement of a promotion takes over, unless it has passed. */
const keptStartTime = (edited: PromotionJson | undefined) =>
  [edited?.scheduledAt ?? edited?.startAt].find((at) => Date.parse(at ?? "") > Date.now());

/** keptOptions returns the start time and the guard that the replacement of a promotion takes over. */
export const keptOptions = (edited: PromotionJson | undefined) => ({
  startAt: keptStartTime(edited),
  startZone: edited?.timezone,
  guard: edited?.guard?.duration,
  guardTemplate: edited?.guard?.template,
});

/** abandon cancels a promotion that was just created, and throws the reason. */
async function abandon({ id, targetEnvironment }: PromotionJson, reason: string): Promise<never> {
  await write("PromotionService/Move", { id, move: "cancel" });
  throw new Error(`Not promoted to ${targetEnvironment}: ${reason}`);
}

/**
 * confirmCreated abandons a new promotion if it is invalid. The content of a promotion is fixed, so an edit is a new promotion: if edited
 * is set, confirmCreated cancels it and goes to its replacement.
 */
export async function confirmCreated(created: PromotionJson, edited?: PromotionJson): Promise<void> {
  const errors = created.validation?.findings?.filter((f) => f.severity === "error") ?? [];
  if (errors.length > 0) {
    await abandon(created, errors.map((f) => f.message).join(" "));
  }
  if (edited?.allowed?.includes("cancel")) {
    await write("PromotionService/Move", { id: edited.id, move: "cancel", comment: "Replaced by an edited promotion" }).catch(
      (e: unknown) => abandon(created, `the edited promotion could not be cancelled. ${errorText(e)}`),
    );
  }
  if (edited) {
    dismissFromInbox(edited.id ?? "");
    navigate(screen({ review: created.id }));
  }
}

/** reloadSelection compares the environments again, and picks the same keys. */
async function reloadSelection(selection: Selection): Promise<Selection> {
  const comparison = await loadComparison(selection.comparison.source, selection.comparison.target);
  const current = new Map(comparison.candidates.map((c) => [`${c.kind}/${c.key}`, c]));
  return { ...selection, comparison, picked: selection.picked.flatMap((c) => current.get(`${c.kind}/${c.key}`) ?? []) };
}

const shownSelection = (selection: Selection) =>
  new Shown(selection, {
    name: "the diff",
    read: () => reloadSelection(selection),
    essence: ({ picked, replaced, force }) => promotedItems(picked, replaced, force).map((item) => [item.key, item.before, item.after]),
    events: ({ comparison: { source, target }, picked }) =>
      picked.flatMap(({ key }) => [source, target].map((environment) => ({ environment, target: `flag/${key}` }))),
    revision: ({ comparison: c }) => String(Math.max(Number(c.sourceRevision ?? 0), Number(c.targetRevision ?? 0))),
  });

/** promote creates a promotion and returns the outcome. It executes it if it needs no approval and both environments are as compared. */
export async function promote(selection: Selection, notes: string, edited?: PromotionJson): Promise<string> {
  const { comparison, picked, replaced, force } = selection;
  const { source, target } = comparison;
  const leftOut = force ? undefined : picked.find((c) => isLeftOut(ownItem(c)) && promotedItems([c], replaced).length === 0);
  if (leftOut) {
    throw new Error(`Not promoted: ${ownItem(leftOut)?.kept}. Deselect it and make the change in ${target}, or force an equal copy.`);
  }
  if (promotedItems(picked, replaced, force).length === 0) {
    throw new Error(`Nothing would change in ${target}: only segments differ. Select a segment to replace its members.`);
  }
  const shown = shownSelection(selection);
  await requireUnchanged([shown]);
  const { sourceRevision, targetRevision } = shown.value.comparison;
  const options = keptOptions(edited);
  const { startAt } = options;
  const { promotion = {} } = await createPromotion(selection, { notes, write: options });
  const { id, validation, requiredApprovals } = promotion;
  if (!requiredApprovals && (validation?.sourceRevision !== sourceRevision || validation?.targetRevision !== targetRevision)) {
    await abandon(promotion, `${source} or ${target} has changed since the comparison. Check the new diff, and promote again.`);
  }
  await confirmCreated(promotion, edited);
  if (requiredApprovals) {
    return `Promotion proposed. It can be applied to ${target} after approval.`;
  }
  if (startAt) {
    return `Promotion scheduled for ${formatInstant(startAt)}.`;
  }
  try {
    await write("PromotionService/Move", { id, move: "execute" });
  } catch (e) {
    if (!isUnconfirmed(e)) {
      throw e;
    }
    navigate(screen({ review: id }));
    return `Not promoted to ${target} yet. Read the warnings of the promotion, and apply it.`;
  }
  return `${picked.length === 1 ? picked[0]?.key : counted(picked.length, "flag")} promoted to ${target}.`;
}

/** confirmTargets shows the diff of each target, because the list shows only one. Each target gets its own promotion. */
function confirmTargets(first: Selection, others: CheckedFlags[], notes: string, done: () => void): void {
  const further = others.map(({ comparison, candidates, failures }) => {
    const isNewer = (c: Candidate) => holdReason(c, comparison.target, failures) === "newer";
    return { comparison, picked: candidates.filter((c) => !isNewer(c)), replaced: [], newer: candidates.filter(isNewer) };
  });
  const leftOut = new Map(further.map(({ comparison, newer }) => [comparison.target, newer.map((c) => c.key).join(", ")]));
  const plans = [first, ...further].map((selection) => ({
    target: selection.comparison.target,
    selection: signal<Selection>(selection),
    outcome: "",
  }));
  const itemsOf = ({ picked, replaced, force }: Selection) => promotedItems(picked, replaced, force);
  const needsApproval = (env: string) => Boolean(policyOf(env)?.requiredApprovals);
  openDialog({
    title: `Promote to ${counted(plans.length, "environment")}?`,
    text: "Each environment gets its own promotion, which is approved, applied and reverted separately.",
    wide: true,
    more: () =>
      plans.map(({ target, selection }) => (
        <section key={target} class="stack" aria-label={target}>
          <h3>
            {target} {needsApproval(target) && <span class="badge">Needs approval</span>}
          </h3>
          {leftOut.get(target) ? (
            <p class="last-write undone">
              Left out, because {target} has newer changes: {leftOut.get(target)}. To overwrite them, promote to {target} alone.
            </p>
          ) : (
            selection.value.picked.length === 0 && <p class="muted">Already up to date.</p>
          )}
          <PromotionEffect of={selection.value} />
          <SegmentChoice of={selection.value} change={(replaced) => (selection.value = { ...selection.value, replaced })} />
          <ItemList items={itemsOf(selection.value)} env={target} linked={false} compared />
        </section>
      )),
    action: plans.every((p) => needsApproval(p.target)) ? "Propose" : "Promote",
    shows: [],
    act: async () => {
      const outcomes = () => plans.map((p) => p.outcome).filter(Boolean);
      const pending = plans.filter((p) => itemsOf(p.selection.value).length > 0 && !p.outcome);
      try {
        await requireUnchanged(pending.map((p) => shownSelection(p.selection.value))); // before any target is written
        for (const plan of pending) {
          plan.outcome = await promote(plan.selection.value, notes);
        }
      } catch (e) {
        const left = pending.filter((p) => !p.outcome);
        for (const { selection } of left) {
          selection.value = await reloadSelection(selection.value).catch(() => selection.value); // e is reported instead
        }
        throw new Error([...outcomes(), `Stopped at ${left[0]?.target}. ${errorText(e)}`].join(" "), { cause: e });
      }
      toast.value = { text: outcomes().join("\n") || "Nothing was promoted: only segments differ." };
      done();
    },
  });
}

interface Props {
  selection: Selection;
  setReplaced: (segments: string[]) => void;
  setForce: (force: boolean) => void;
  /** The promotion that the form replaces. */
  edited?: PromotionJson;
  done: () => void;
}

export function PromoteForm({ selection, setReplaced, setForce, edited, done }: Props) {
  const { comparison, picked } = selection;
  const { source, target } = comparison;
  const [reason, setReason] = useState(edited?.notes ?? "");
  const startAt = keptStartTime(edited);
  const [alsoTo, setAlsoTo] = useState<string[]>([]);
  const [error, setError] = useState("");
  const [busy, setBusy] = useState(false);
  const siblings = targetsOf(environments.value, source).filter((env) => !edited && env !== target && !missingRole("promotion.open", env));
  const finish = () => {
    setReason("");
    setReplaced([]);
    setForce(false);
    done();
  };
  const submit = async (e: Event) => {
    e.preventDefault();
    if (busy || picked.length === 0) {
      return;
    }
    setBusy(true);
    setError("");
    try {
      if (alsoTo.length > 0) {
        const keys = picked.map((c) => c.key);
        confirmTargets(selection, await Promise.all(alsoTo.map((env) => checkFlags(source, env, keys))), reason.trim(), finish);
      } else {
        toast.value = { text: await promote(selection, reason.trim(), edited) };
        finish();
      }
    } catch (failure) {
      setError(errorText(failure));
    }
    setBusy(false);
  };
  const heading =
    picked.length === 0
      ? "Select flags to promote"
      : `${counted(picked.length, "flag")} to ${alsoTo.length > 0 ? counted(alsoTo.length + 1, "environment") : target}`;
  return (
    <form class="panel stack promote-form" onSubmit={submit}>
      <h2>{heading}</h2>
      <SegmentChoice of={selection} change={setReplaced} />
      <ForceChoice of={selection} change={setForce} />
      {edited?.allowed?.includes("cancel") && (
        <p class="small muted">
          This replaces <a href={screen({ review: edited.id })}>the edited promotion</a> and its approvals.
        </p>
      )}
      {startAt && <p class="small muted">It starts on {formatInstant(startAt)}.</p>}
      {siblings.length > 0 && (
        <fieldset class="stack">
          <legend class="label">Also promote to</legend>
          {siblings.map((env) => (
            <label key={env} class="inline">
              <input
                type="checkbox"
                checked={alsoTo.includes(env)}
                onChange={(e) => setAlsoTo(siblings.filter((s) => (s === env ? e.currentTarget.checked : alsoTo.includes(s))))}
              />{" "}
              {env}
            </label>
          ))}
        </fieldset>
      )}
      <div class="field">
        <label for="why">Reason for the change</label>
        <input id="why" autocomplete="off" value={reason} onInput={(e) => setReason(e.currentTarget.value)} />
      </div>
      <ErrorMessage text={error} reveal />
      <div class="act">
        <ActionButton verb="promotion.open" env={target} class="btn primary" type="submit" busy={busy} disabled={picked.length === 0}>
          {policyOf(target)?.requiredApprovals ? "Propose" : startAt ? "Schedule" : "Promote"}
        </ActionButton>
      </div>
    </form>
  );
}
