// The screen of one change request or promotion: its diff, its impact and its activity.
import { useEffect, useState } from "preact/hooks";
import { api } from "../server/api";
import type { ChangedItemJson, ChangeEventJson, ChangeJson } from "../api/hoist/v1/change_pb";
import type { FlagJson } from "../api/hoist/v1/flag_pb";
import type { PromotionJson } from "../api/hoist/v1/promotion_pb";
import { href, navigate, query, screen } from "../shared/address";
import { flagOf, isResume, proposedRollout, scheduleOf } from "./change-forms";
import { decodeRecord } from "../shared/diff";
import { same } from "../flags/draft";
import { withFlagNames } from "../shared/effect-text";
import { counted, listNames } from "../shared/format";
import { useLoaded } from "../server/loaded";
import { formatInstant } from "../shared/local-time";
import { plannedChanges } from "../flags/planned";
import { actorName, CodeText, Icon, When } from "../parts/basics";
import { LoadState } from "../parts/load-state";
import { describeWarning, warningsOf } from "../server/problems";
import { allows, lastRevalidation, promotionAsChange, samePerson, startsLater, withTitle } from "../shared/review-status";
import { failedBefore, riskOf, scheduleRisk } from "../shared/risk";
import { currentEnv, flags, latestRevision, loadReviews, self } from "../server/store";
import { AfterUnkill, editedDuringKill } from "../flags/switch-actions";
import { ItemList } from "./differences";
import { Effect, FailedBefore } from "../parts/effect";
import { affectedText, Impact, useImpact } from "./impact";
import { KeptSegments } from "./promote";
import { ReviewActions } from "./review-actions";
import { StatusBadge } from "./reviews";

/** createsDisabledFlag reports whether an item releases nothing, although the preview counts every user as getting a new result. */
function createsDisabledFlag({ kind, before, after }: ChangedItemJson): boolean {
  const flag = kind === "flag" && !before ? decodeRecord<FlagJson>(after) : undefined;
  return flag !== undefined && flag.kind !== "config" && !flag.enabled;
}

function AffectedUsers({ change }: { change: ChangeJson }) {
  const answer = useImpact(change.environment ?? "", { changeId: change.id ?? "" }, change.kind !== "review" && allows(change, "cancel"));
  const proposed = (key: string) => decodeRecord<FlagJson>(change.items?.find((i) => i.kind === "flag" && i.key === key)?.after);
  if (answer && !answer.people) {
    return <Impact answer={answer} />; // one line, which needs no heading
  }
  return answer ? (
    <details class="affected-users">
      <summary>{affectedText(answer)}</summary>
      <div class="stack">
        <Impact answer={answer} proposed={proposed} />
      </div>
    </details>
  ) : null;
}

/** describePlan words the items of a request as the timeline does, if they are the schedules of one draft and those that it replaces. */
function describePlan({ items = [], environment = "" }: ChangeJson): string | undefined {
  const created = items.flatMap((item) => scheduleOf(item) ?? []);
  const { flag: key = "", start, end, metadata } = created[0] ?? {};
  const dropped = items.filter((item) => item.verb === "schedule.drop");
  const [plan, ...others] = plannedChanges(flags.value.get(environment)?.get(key)?.flag, created, []);
  if (dropped.length > 0 && dropped.length === items.length) {
    return "The planned change is cancelled.";
  }
  return plan && start && (metadata?.group || end) && others.length === 0 && created.length + dropped.length === items.length
    ? `From ${formatInstant(start)}: ${plan.what}.${dropped.length > 0 ? " This replaces an earlier plan." : ""}`
    : undefined;
}

/** ChangedItems shows the write that prepares a flag for its rollout as one line, because its diff seems to contradict the launch. */
function ChangedItems({ change }: { change: ChangeJson }) {
  const { items = [], environment: env } = change;
  const rollout = proposedRollout(change)?.item;
  const plan = describePlan(change);
  if (plan) {
    return (
      <>
        <p>
          <CodeText text={plan} />
        </p>
        {/* The summary relies on metadata that the author sets, so the schedules stay available. */}
        <details>
          <summary>Schedules</summary>
          <div class="stack">
            <ItemList items={items} env={env} />
          </div>
        </details>
      </>
    );
  }
  return rollout && items.length > 1 ? (
    <>
      <ItemList items={[rollout]} env={env} />
      <p class="muted">The flag's targeting is turned on, and the rollout starts from the off variant.</p>
    </>
  ) : (
    <ItemList items={items} env={env} />
  );
}

const activities: Record<string, string> = {
  open: "opened it",
  edit: "edited it",
  validate: "validated it",
  "request-review": "requested a review",
  comment: "commented",
  approve: "approved",
  "request-changes": "requested changes",
  reject: "rejected it",
  apply: "applied it",
  execute: "applied it",
  schedule: "scheduled it",
  cancel: "cancelled it",
  rollback: "requested a revert",
  "reset-approvals": "reset its approvals",
  hold: "held it",
  remind: "reported that it is still held",
  "not-ready": "reported that it is not ready",
  block: "blocked it",
  weaken: "found it weakened",
};

/** describeAction words an event. The server stores the reviewers of a request-review in its comment, as "reviewers: NAMES; COMMENT". */
function describeAction({ move = "", to, comment }: ChangeEventJson): string {
  const [, reviewers, rest] = (move === "request-review" && /^reviewers: (.*?)(?:; (.*))?$/s.exec(comment ?? "")) || [];
  const requested = reviewers === "none" ? "removed the requested reviewers" : reviewers && `requested a review from ${reviewers}`;
  const text = reviewers ? rest : move !== "open" && comment;
  return `${to === "ROLLED_BACK" ? "reverted it" : requested || (activities[move] ?? move)}${text ? `: “${text}”` : ""}`;
}

function Activity({ change }: { change: ChangeJson }) {
  return (
    <section class="stack" aria-labelledby="activity">
      <h2 id="activity">Activity</h2>
      <ol class="timeline">
        {change.events?.map((e, i) => (
          <li key={i}>
            <When at={e.at} />
            <p class="disclosure review-event">
              {e.move === "due" ? (
                `${e.to === "FAILED" ? "Failed" : "Applied"} ${change.autoApply ? "after its last approval" : "at the scheduled time"}`
              ) : (
                <>
                  <b>{e.actor?.kind === "system" ? "hoist" : actorName(e.actor)}</b> {describeAction(e)}
                </>
              )}
            </p>
          </li>
        ))}
      </ol>
    </section>
  );
}

async function loadReview(id: string): Promise<{ change: ChangeJson; promotion?: PromotionJson }> {
  const { change = {} } = await api.read("ChangeService/Get", { id });
  if (change.kind !== "promotion") {
    return { change: withTitle(change) };
  }
  const { promotion = {} } = await api.read("PromotionService/Get", { id });
  return { change: { ...change, title: promotionAsChange(promotion).title }, promotion };
}

/** StartTime names the time only if the effect above it does not. */
function StartTime({ change }: { change: ChangeJson }) {
  const isScheduled = change.status === "SCHEDULED";
  const at = isScheduled ? change.scheduledAt : change.startAt;
  if (!at) {
    return change.autoApply && change.status === "PENDING" && !change.hold ? <p class="start-time">Its last approval applies it.</p> : null;
  }
  const isInEffect = change.effect?.rows?.some((row) => !row.folded && Date.parse(row.start ?? "") === Date.parse(at));
  const time = <b>{formatInstant(at)}</b>;
  return (
    <p class="start-time">
      <Icon name="clock" />
      {isScheduled ? (
        <span>Scheduled for {isInEffect ? "that time" : time}.</span>
      ) : change.hold ? (
        <span>It was planned for {time}, and does not start until it is resumed.</span>
      ) : startsLater(change) ? (
        <span>Starts {isInEffect ? "at that time" : <>on {time}</>}, once it is approved.</span>
      ) : (
        <span>Its start time, {time}, has passed. It does not start by itself.</span>
      )}
    </p>
  );
}

/** itemRisk returns riskOf for one item of a request. An edit is applied to the flag as it is now, because the server merges it too. */
function itemRisk(env: string, item: ChangedItemJson, items: ChangedItemJson[]): string | undefined {
  const schedule = scheduleOf(item);
  const key = schedule?.flag ?? item.key ?? "";
  const state = flags.value.get(env)?.get(key);
  if (item.verb === "flag.unkill") {
    return riskOf({ status: "off" }, editedDuringKill(env, key)?.flag ?? {});
  }
  if (schedule) {
    return scheduleRisk(state?.flag ?? {}, ...items.flatMap((other) => scheduleOf(other) ?? []).filter((s) => s.flag === key));
  }
  const [before = {}, after] = [item.before, item.after].map((record) => decodeRecord<FlagJson>(record));
  if (item.kind !== "flag" || !after) {
    return undefined;
  }
  const fields = Object.keys({ ...before, ...after }) as (keyof FlagJson)[];
  const edited = fields.filter((field) => !same(before[field], after[field])).map((field) => [field, after[field]] as const);
  return riskOf(state ?? { status: "off" }, { ...state?.flag, ...Object.fromEntries(edited) });
}

function ReviewDetails({ change, promotion, reload }: { change: ChangeJson; promotion?: PromotionJson; reload: () => void }) {
  // The screen follows edits by the author. An approver must notice that before approving the new diff.
  const [readHash, setReadHash] = useState(change.diffHash);
  const lastEdit = change.events?.filter((e) => ["edit", "validate", "schedule", "reset-approvals", "hold"].includes(e.move ?? "")).at(-1);
  const isOwnEdit = lastEdit?.move === "edit" && samePerson(lastEdit.actor, self.value?.actor);
  const edited = Boolean(readHash) && readHash !== change.diffHash && allows(change, "cancel") && !isOwnEdit;
  const revalidation = lastRevalidation(change);
  // The author knows the proposed diff, and would otherwise apply a colleague's newer one without reading it.
  const [acknowledged, setAcknowledged] = useState(false);
  const isNewToAuthor = revalidation && samePerson(change.author, self.value?.actor) && !samePerson(revalidation.actor, change.author);
  const acknowledge = () => {
    setReadHash(change.diffHash);
    setAcknowledged(true);
  };
  const items = change.items ?? [];
  const resumed = items.filter(isResume).length;
  const written = items.filter((item) => item.kind !== "environment" && !isResume(item));
  const keys = [...new Set(written.map((item) => flagOf(item) || item.key || ""))];
  const open = allows(change, "cancel");
  const verb = change.kind === "review" ? "used emergency access" : open ? "proposes" : "proposed";
  const actions = [
    (keys.length > 0 || resumed === 0) && `${promotion ? "promote" : "change"} ${listNames(keys) || "items"}`,
    resumed > 0 && `resume ${counted(resumed, "held request")}`,
  ].filter(Boolean);
  const failures = open ? failedBefore(warningsOf(change)) : [];
  const warnings = open
    ? [
        ...(promotion?.validation?.findings ?? []).map(({ message, severity }) => ({ text: describeWarning({ message }), severity })),
        ...warningsOf(change)
          .filter((w) => !failures.includes(w))
          .map((w) => ({ text: describeWarning(w), severity: "warning" })),
      ]
    : [];
  const risk =
    open && change.kind !== "review" ? items.map((item) => itemRisk(change.environment ?? "", item, items)).find(Boolean) : undefined;
  const endsKill = items.some((item) => item.verb === "flag.unkill"); // AfterUnkill then states the risk
  const effect = change.effect && (
    <Effect effect={items.filter((item) => item.kind === "flag").length > 1 ? withFlagNames(change.effect) : change.effect} />
  );
  const direction = promotion ? `from ${promotion.sourceEnvironment} to` : "in";
  return (
    <>
      <div class="title review-title">
        <div>
          <h1>{change.title || "Untitled change request"}</h1>
          <p>
            {actorName(change.author)} {verb} to {actions.join(" and to ")} {direction} {change.environment}.{" "}
            {change.revertedPromotionId && <a href={screen({ review: change.revertedPromotionId })}>View the promotion</a>}
          </p>
          {Boolean(change.triggeredBy?.length) && <p>Its pipeline was triggered by {change.triggeredBy?.join(", ")}.</p>}
          {change.notes && change.notes !== change.title && <p class="review-notes">{change.notes}</p>}
        </div>
        <StatusBadge change={change} />
      </div>
      <div class="split">
        <section class="stack" aria-labelledby="what">
          {revalidation && (
            <p class="note risky">
              <Icon name="warn" />
              <span>
                <b>The diff was replaced after {actorName(change.author)} proposed it.</b> {actorName(revalidation.actor)} revalidated it on{" "}
                {formatInstant(revalidation.at ?? "")}, so it includes any edits made in {promotion?.sourceEnvironment} until then.
              </span>
            </p>
          )}
          <FailedBefore warnings={failures} />
          {risk && !endsKill ? (
            <div class="note risky">
              <Icon name="warn" />
              <div>
                {/* An effect of one sentence already states the risk. */}
                <b class={change.effect?.rows?.length === 1 ? "hide" : undefined}>
                  {change.revertedPromotionId
                    ? "Users get back what they had before the promotion."
                    : `This request will ${risk.toLowerCase()}.`}
                </b>
                {effect}
              </div>
            </div>
          ) : (
            effect
          )}
          {!items.every(createsDisabledFlag) && <AffectedUsers key={`${change.diffHash} ${change.effect?.summary}`} change={change} />}
          {open && <StartTime change={change} />}
          {open &&
            items.map(
              (item) => item.verb === "flag.unkill" && <AfterUnkill key={item.key} env={change.environment ?? ""} flag={item.key ?? ""} />,
            )}
          <h2 id="what">Changes</h2>
          {promotion?.force && (
            <p class="note risky">
              <Icon name="warn" />
              <span>
                <b>This promotion is forced.</b> It makes an equal copy, so {promotion.targetEnvironment} loses its own edits.
              </span>
            </p>
          )}
          {warnings.map((w) => (
            <p key={w.text} class={w.severity === "error" ? "note harm" : "note"}>
              {w.severity !== "info" && <Icon name="warn" />}
              <span>{w.text}</span>
            </p>
          ))}
          {items.length === 0 && (
            <p class="muted">{open ? "This request changes nothing." : "The diff of this request is not available."}</p>
          )}
          {open && promotion?.keepSegments && <KeptSegments promotion={promotion} />}
          <ChangedItems change={change} />
        </section>
        <aside class="stack sticky" aria-labelledby="decide">
          <ReviewActions
            change={change}
            promotion={promotion}
            acknowledge={edited || (isNewToAuthor && !acknowledged) ? acknowledge : undefined}
            edited={edited}
            done={reload}
          />
        </aside>
        <Activity change={change} />
      </div>
    </>
  );
}

export function Review() {
  const id = query.value.get("review") ?? "";
  const review = useLoaded(() => loadReview(id), id, latestRevision.value); // any write can block the change
  const env = review.data?.change.environment;
  useEffect(() => {
    if (env && env !== currentEnv() && query.value.get("review") === id) {
      navigate(href({ env }), true);
    }
  }, [env]);
  const reload = () => {
    review.reload();
    loadReviews().catch(() => undefined); // the next poll loads them too, and reports its errors
  };
  return (
    <>
      <LoadState of={review} what="the review" />
      {review.data ? (
        <ReviewDetails key={id} {...review.data} reload={reload} />
      ) : (
        review.error && <a href={screen({ at: "reviews" })}>All reviews</a>
      )}
    </>
  );
}
