// The form that promotes the selected flags to one environment, or to several that share a source.
import { useState } from "preact/hooks";
import { api } from "../api";
import type { FlagJson, ListFlagsResponseJson } from "../api/hoist/v1/flag_pb";
import type { ListSegmentsResponseJson, SegmentJson } from "../api/hoist/v1/segment_pb";
import { counted } from "../format";
import { policyOf } from "../inbox";
import { ActionButton } from "../parts/act";
import { errorText, openDialog, toast } from "../parts/dialog";
import { ErrorMessage } from "../parts/fields";
import { missingRole } from "../permissions";
import { type Candidate, groupItems, targetsOf } from "../promotion-plan";
import { environments } from "../store";
import { dryRun, write } from "../write";
import { ItemList } from "./differences";
import { WriteEffect } from "./effect";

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
  const [flags, segments]: [FlagJson[], SegmentJson[]] = [[], []];
  if (items.some((i) => i.kind === "segment")) {
    // The flags in the cache may be older than the comparison, or not loaded yet.
    for (let pageToken: string | undefined = ""; pageToken !== undefined;) {
      const page: ListFlagsResponseJson = await api.read("FlagService/List", { environment: source, pageSize: 1000, pageToken });
      flags.push(...(page.flags ?? []).map((f) => f.flag ?? {}));
      pageToken = page.nextPageToken;
    }
    for (let pageToken: string | undefined = ""; pageToken !== undefined;) {
      const page: ListSegmentsResponseJson = await api.read("SegmentService/List", { environment: source, pageSize: 1000, pageToken });
      segments.push(...(page.segments ?? []).map((s) => s.state?.segment ?? {}));
      pageToken = page.nextPageToken;
    }
  }
  return { source, target, sourceRevision, targetRevision, ...groupItems(items, flags, segments) };
}

function promotionOf({ source, target }: Comparison, picked: Candidate[]) {
  const keys = (kind: string) => picked.filter((c) => c.kind === kind).map((c) => c.key);
  return {
    sourceEnvironment: source,
    targetEnvironment: target,
    promotionType: "SELECTIVE",
    flagIds: keys("flag"),
    configIds: keys("config"),
    validate: true,
  };
}

/** PromotionEffect shows what promoting the picked flags does to the users of the target. */
export function PromotionEffect({ comparison, picked }: { comparison: Comparison; picked: Candidate[] }) {
  const request = promotionOf(comparison, picked);
  const inputs = [JSON.stringify(request), comparison.sourceRevision, comparison.targetRevision];
  return picked.length === 0 || missingRole("promotion.open", comparison.target) ? null : (
    <WriteEffect dryRun={() => dryRun("PromotionService/Create", request)} inputs={inputs} />
  );
}

/**
 * promote creates a promotion, and executes it if it needs no approval and both environments are still as compared. It returns the outcome.
 */
export async function promote(comparison: Comparison, picked: Candidate[], notes: string): Promise<string> {
  const { source, target, sourceRevision, targetRevision } = comparison;
  const request = { ...promotionOf(comparison, picked), notes };
  const { promotion: { id, validation, requiredApprovals } = {} } = await write("PromotionService/Create", request);
  const errors = validation?.findings?.filter((f) => f.severity === "error") ?? [];
  if (errors.length > 0) {
    throw new Error(`Not promoted to ${target}: ${errors.map((f) => f.message).join(" ")}`);
  }
  if (requiredApprovals) {
    return `Promotion proposed. It can be applied to ${target} after approval.`;
  }
  if (validation?.sourceRevision !== sourceRevision || validation?.targetRevision !== targetRevision) {
    await write("PromotionService/Move", { id, move: "cancel" });
    throw new Error(
      `Not promoted to ${target}: ${source} or ${target} has changed since the comparison. Check the new diff, and promote again.`,
    );
  }
  await write("PromotionService/Move", { id, move: "execute" });
  return `${picked.length === 1 ? picked[0]?.key : counted(picked.length, "flag")} promoted to ${target}.`;
}

/** confirmTargets shows the diff of each target, because the list shows only one. Each target gets its own promotion. */
function confirmTargets(comparisons: Comparison[], keys: Set<string>, notes: string, done: () => void): void {
  const plans = comparisons.map((comparison) => ({
    comparison,
    picked: comparison.candidates.filter((c) => keys.has(c.key)),
    outcome: "",
  }));
  const needsApproval = (env: string) => Boolean(policyOf(env)?.requiredApprovals);
  openDialog({
    title: `Promote to ${counted(plans.length, "environment")}?`,
    text: "Each environment gets its own promotion, which is approved, applied and reverted separately.",
    wide: true,
    more: () =>
      plans.map(({ comparison, comparison: { target }, picked }) => (
        <section key={target} class="stack" aria-label={target}>
          <h3>
            {target} {needsApproval(target) && <span class="badge">Needs approval</span>}
          </h3>
          {picked.length === 0 && <p class="muted">Already up to date.</p>}
          <PromotionEffect comparison={comparison} picked={picked} />
          <ItemList items={[...new Set(picked.flatMap((c) => c.items))]} env={target} linked={false} compared />
        </section>
      )),
    action: plans.every((p) => needsApproval(p.comparison.target)) ? "Propose" : "Promote",
    act: async () => {
      const outcomes = () => plans.map((p) => p.outcome).filter(Boolean);
      for (const plan of plans.filter((p) => p.picked.length > 0 && !p.outcome)) {
        plan.outcome = await promote(plan.comparison, plan.picked, notes).catch((e: unknown) => {
          throw new Error([...outcomes(), `Stopped at ${plan.comparison.target}. ${errorText(e)}`].join(" "));
        });
      }
      toast.value = { text: outcomes().join("\n") };
      done();
    },
  });
}

export function PromoteForm({ comparison, picked, done }: { comparison: Comparison; picked: Candidate[]; done: () => void }) {
  const { source, target } = comparison;
  const [reason, setReason] = useState("");
  const [alsoTo, setAlsoTo] = useState<string[]>([]);
  const [error, setError] = useState("");
  const [busy, setBusy] = useState(false);
  const siblings = targetsOf(environments.value, source).filter((env) => env !== target && !missingRole("promotion.open", env));
  const finish = () => {
    setReason("");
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
        confirmTargets(
          [comparison, ...(await Promise.all(alsoTo.map((env) => loadComparison(source, env))))],
          new Set(picked.map((c) => c.key)),
          reason.trim(),
          finish,
        );
      } else {
        toast.value = { text: await promote(comparison, picked, reason.trim()) };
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
    <form class="panel stack" onSubmit={submit}>
      <h2>{heading}</h2>
      <PromotionEffect comparison={comparison} picked={picked} />
      <p class="small muted">The flags and the segments that they use change atomically. You can revert the promotion.</p>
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
        <p>{heading}</p>
        <ActionButton verb="promotion.open" env={target} class="btn primary" type="submit" busy={busy} disabled={picked.length === 0}>
          {policyOf(target)?.requiredApprovals ? "Propose" : "Promote"}
        </ActionButton>
      </div>
    </form>
  );
}
