// The Promotions screen: compares any two environments, and lists what can be promoted from one to the other.
import { useState } from "preact/hooks";
import { api } from "../server/api";
import type { PromotionJson } from "../api/hoist/v1/promotion_pb";
import { href, navigate, query, screen } from "../shared/address";
import { counted } from "../shared/format";
import { policyOf } from "./inbox";
import { useLoaded } from "../server/loaded";
import { readAllPages } from "../server/pages";
import { Icon } from "../parts/basics";
import { Disclosure } from "../parts/disclosure";
import { LoadState } from "../parts/load-state";
import { ScreenTabs } from "../parts/screen-tabs";
import { sourcesOf } from "../shared/promotion-paths";
import { choosePair } from "./promotion-plan";
import { promotionAsChange } from "../shared/review-status";
import { currentEnv, environments, latestRevision } from "../server/store";
import { loadComparison, loadFailures, PromoteForm, usePromotionEffect } from "./promote";
import { blockReason, Candidates, HeldCandidates, holdReason, OtherEffects, plansNotPromoted } from "./promotion-candidates";
import { ReviewTable } from "./reviews";
import { FailedBefore, PreviewedEffect } from "../parts/effect";

const environmentOf = (key: string) => environments.value.find((e) => e.key === key);

const declaredRevisions = (...keys: string[]) => keys.map((key) => environmentOf(key)?.declaredRevision).join();

function EnvironmentSelect({ label, value, change }: { label: string; value: string; change: (key: string) => void }) {
  return (
    <label class="inline">
      <span class="label">{label}</span>
      <select aria-label={label} value={value} onChange={(e) => change(e.currentTarget.value)}>
        {environments.value.map((e) => (
          <option key={e.key}>{e.key}</option>
        ))}
      </select>
    </label>
  );
}

function Recent({ source, target }: { source: string; target: string }) {
  const load = async () => {
    const request = { sourceEnvironment: source, targetEnvironment: target, pageSize: 1000 };
    const pages = await readAllPages((pageToken) => api.read("PromotionService/List", { ...request, pageToken }));
    return pages.flatMap((page) => page.promotions ?? []).map(promotionAsChange);
  };
  const recent = useLoaded(load, "", latestRevision.value);
  return recent.data?.length === 0 && !recent.error ? null : (
    <section class="stack" aria-labelledby="recent">
      <h2 id="recent">Recent promotions</h2>
      <LoadState of={recent} what="the promotions" />
      {recent.data && <ReviewTable list={recent.data} label="Recent promotions" />}
    </section>
  );
}

function Comparison({ source, target, edited }: { source: string; target: string; edited?: PromotionJson }) {
  const comparison = useLoaded(() => loadComparison(source, target), "", declaredRevisions(source, target));
  const [selected, setSelected] = useState<ReadonlySet<string>>(new Set([...(edited?.flagIds ?? []), ...(edited?.configIds ?? [])]));
  const [filter, setFilter] = useState("");
  const { candidates = [], rest = [] } = comparison.data ?? {};
  const allowed = sourcesOf(environments.value, target).includes(source);
  const matching = candidates.filter((c) => c.key.toLowerCase().includes(filter.trim().toLowerCase()));
  const failures = useLoaded(
    async () => (comparison.data && allowed ? loadFailures(comparison.data, candidates) : undefined),
    `${allowed} ${candidates.map((c) => c.key + blockReason(target, c.key)).join()}`,
    `${comparison.data?.sourceRevision} ${comparison.data?.targetRevision}`,
  );
  const selectable = matching.filter((c) => !allowed || !holdReason(c, target, failures.data));
  const allSelected = selectable.length > 0 && selectable.every((c) => selected.has(c.key));
  const select = (keys: string[], on: boolean) => {
    const next = new Set(selected);
    keys.forEach((key) => (on ? next.add(key) : next.delete(key)));
    setSelected(next);
  };
  const [replaced, setReplaced] = useState(edited?.replaceSegments ?? []);
  const picked = candidates.filter((c) => selected.has(c.key) && !blockReason(target, c.key));
  const [force, setForce] = useState(edited?.force ?? false);
  const selection = comparison.data && { comparison: comparison.data, picked, replaced, force };
  const preview = usePromotionEffect(selection);
  const effect = preview?.data?.effect;
  const warningsInRows = new Set(matching.map((c) => failures.data?.get(c.key)?.message));
  const otherWarnings = preview?.data?.warningDetails?.filter((w) => !warningsInRows.has(w.message));
  const list = { effect, isPending: preview?.pending, source, target, allowed, failures: failures.data, selected, select };
  return (
    <div class="split">
      <section class="stack" aria-labelledby="ready">
        <h2 id="ready">{allowed ? "Ready to promote" : "Differences"}</h2>
        <LoadState of={comparison} what="the comparison" />
        {comparison.data && candidates.length === 0 && (
          <p class="muted">
            {rest.length === 0 ? `${target} is up to date with ${source}.` : `No flags to promote from ${source} to ${target}.`}
          </p>
        )}
        {candidates.length > 0 && (
          <>
            <div class="filters">
              {allowed && (
                <label class="inline">
                  <input
                    type="checkbox"
                    checked={allSelected}
                    disabled={selectable.length === 0 || !failures.data || Boolean(failures.error)}
                    onChange={() =>
                      select(
                        selectable.map((c) => c.key),
                        !allSelected,
                      )
                    }
                  />
                  Select all {selectable.length}
                </label>
              )}
              <div class="find end">
                <Icon name="search" />
                <input
                  id="filter"
                  type="search"
                  aria-label="Filter by key"
                  placeholder="Filter by key"
                  value={filter}
                  onInput={(e) => setFilter(e.currentTarget.value)}
                />
              </div>
            </div>
            {failures.error && (
              <p class="small muted">
                Could not check which of these flags have failed in {target} before, so select them individually: {failures.error}
              </p>
            )}
            <Candidates of={selectable} {...list} />
            {matching.length === 0 && <p class="muted">No keys match the filter.</p>}
            {allowed && <HeldCandidates of={matching} heading="h2" {...list} />}
            {effect && <FailedBefore warnings={otherWarnings} />}
            {preview && !effect && !preview.pending && <PreviewedEffect of={preview} />}
            {effect && !preview.pending && <OtherEffects effect={effect} shown={picked.filter((c) => matching.includes(c))} />}
          </>
        )}
        {rest.length > 0 && (
          <Disclosure
            summary={counted(rest.length, "other difference")}
            note={`Items that only ${target} has, and segments that no flag uses. Promoting flags does not change them.`}
            details={() => (
              <ul class="facts">
                {rest.map((i) => (
                  <li key={`${i.kind} ${i.key}`}>
                    <span>
                      <a
                        href={screen({
                          env: i.change === "removed" ? target : source,
                          ...(i.kind === "segment" ? { segment: i.key } : { flag: i.key }),
                        })}
                      >
                        {i.key}
                      </a>
                      : {i.kind}, {i.change === "modified" ? "differs" : `only in ${i.change === "removed" ? target : source}`}
                    </span>
                  </li>
                ))}
              </ul>
            )}
          />
        )}
      </section>
      <aside class="stack sticky" aria-label="Promotion">
        {!allowed ? (
          <p class="note">
            <span>
              The policy of {target} does not allow promotions from {source}. An admin can change that under{" "}
              <a href={screen({ at: "settings" })}>Settings</a>.
            </span>
          </p>
        ) : (
          selection &&
          candidates.length > 0 && (
            <PromoteForm
              selection={selection}
              setReplaced={setReplaced}
              setForce={setForce}
              edited={edited}
              done={() => setSelected(new Set())}
            />
          )
        )}
      </aside>
      <Recent source={source} target={target} />
    </div>
  );
}

/** EditedComparison starts with the selection of an earlier promotion, if that has the same source and target. */
function EditedComparison({ source, target, id }: { source: string; target: string; id: string }) {
  const loaded = useLoaded(() => api.read("PromotionService/Get", { id }), id);
  const promotion = loaded.data?.promotion;
  const edited = promotion?.sourceEnvironment === source && promotion.targetEnvironment === target ? promotion : undefined;
  return promotion ? <Comparison source={source} target={target} edited={edited} /> : <LoadState of={loaded} what="the promotion" />;
}

export function Promotions() {
  if (environments.value.length < 2) {
    return (
      <div class="empty">
        <h1>One environment only</h1>
        <p class="muted">A promotion copies flags from one environment to another.</p>
        <a class="btn" href={screen({ at: "settings" })}>
          Manage environments
        </a>
      </div>
    );
  }
  const { source, target } = choosePair(environments.value, currentEnv(), query.value.get("from"));
  const request = query.value.get("request");
  const approvals = policyOf(target)?.requiredApprovals ?? 0;
  const compare = (from: string, to: string) => navigate(href({ from, env: to, request: undefined }));
  return (
    <>
      <div class="title promotion-title">
        <div>
          <h1>Promotions</h1>
          <p>
            {approvals > 0
              ? `A promotion to ${target} needs ${counted(approvals, "approval")}.`
              : `A promotion to ${target} needs no approval.`}{" "}
            {plansNotPromoted}
          </p>
        </div>
        <div class="btns">
          <EnvironmentSelect label="Source" value={source} change={(key) => compare(key, key === target ? source : target)} />
          <EnvironmentSelect label="Target" value={target} change={(key) => compare(key === source ? target : source, key)} />
        </div>
      </div>
      <ScreenTabs />
      {request ? (
        <EditedComparison key={`${source} ${target} ${request}`} source={source} target={target} id={request} />
      ) : (
        <Comparison key={`${source} ${target}`} source={source} target={target} />
      )}
    </>
  );
}
