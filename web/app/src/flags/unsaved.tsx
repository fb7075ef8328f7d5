// The bar that shows the draft of a flag.
import { useEffect, useState } from "preact/hooks";
import { api } from "../server/api";
import { warningsOf } from "../server/problems";
import type { FlagStateJson } from "../api/hoist/v1/flag_pb";
import { summarizeDiff } from "../shared/diff";
import { type Draft, keepDraft, same, withTitle } from "./draft";
import { draftProblems } from "./draft-edits";
import { definitionOf, needsSchedules } from "./draft-schedules";
import { mergeFlag } from "../reviews/merge";
import { describeProblems, mistakesIn } from "./mistakes";
import { authorNames } from "../parts/attribution";
import { Fact } from "../parts/basics";
import { Diff } from "../parts/diff";
import { actionLabel, riskOf } from "../shared/risk";
import { canApplyOnApproval, isProtected, type Written } from "../server/write";
import { MergeNotice } from "../reviews/merge-notice";
import { DraftBar } from "./draft-bar";
import { effectOf, type Preview, PreviewedEffect, usePreview, withoutStale } from "../parts/effect";
import { affectedText, Impact, useImpactPreview } from "../reviews/impact";
import { EditedRequestFields } from "../reviews/edited-request";
import { cancelsRequest, dryRunDraft, timingProblem } from "./draft-save";
import { GuardField, GuardNotice } from "./draft-guard";
import { DraftPlans } from "./draft-plans";
import { isPlanChoice } from "../parts/plan-choice";
import { isAboutResume } from "./resume-choice";
import { ReachNotice } from "./draft-reach";
import { DraftTiming } from "./draft-timing";

/** ConcurrentEdit shows who saved the flag since the draft began, and offers to merge the two versions. */
function ConcurrentEdit({ env, draft, state }: { env: string; draft: Draft; state: FlagStateJson }) {
  const key = state.flag?.key ?? "";
  const [who, setWho] = useState<string>();
  useEffect(() => {
    let stale = false;
    void api
      .read("FlagService/History", { environment: env, key, limit: 20 })
      .then(({ versions }) => {
        const since = (versions ?? []).filter((v) => Number(v.revision) > Number(draft.base.revision));
        if (!stale) {
          setWho([...new Set(since.map(authorNames))].join(" and "));
        }
      })
      .catch(() => setWho("")); // the diff can be shown without the authors
    return () => {
      stale = true;
    };
  }, [state.revision]);
  const changes = summarizeDiff("flag", draft.base.flag, state.flag);
  return who === undefined ? null : (
    <MergeNotice
      key={state.revision}
      headline={`${who || "Another user"} changed this flag`}
      isRequest={Boolean(draft.request)}
      changes={changes}
      draft={draft.flag}
      merge={(keepStored) => mergeFlag(env, draft.base.flag ?? {}, draft.flag, state.flag ?? {}, keepStored)}
      apply={(flag) =>
        keepDraft(env, key, {
          flag,
          switched: draft.switched === (state.status === "on") ? undefined : draft.switched,
          base: state,
          mergeNote: `This draft was merged with an edit by ${who || "another user"}: ${changes.join("; ")}.`,
          problems: [],
        })
      }
    />
  );
}

/** useDraftCheck returns the dry run of a complete draft, which has its effect, its warnings, and whether it needs approval. */
export function useDraftCheck(env: string, draft: Draft | undefined): Preview<Written | undefined> {
  const isComplete = draft && draftProblems(draft.flag, draft.base.flag).length === 0 && !timingProblem(env, draft);
  const input =
    isComplete &&
    JSON.stringify({
      ...draft,
      base: draft.base.revision,
      request: draft.request?.id,
      comment: "",
      problems: [],
      error: "",
      unconfirmed: false,
    });
  const check = usePreview(async () => (isComplete ? dryRunDraft(env, draft) : undefined), [input]);
  return isComplete ? check : { pending: false };
}

interface UnsavedProps {
  env: string;
  state: FlagStateJson;
  draft: Draft;
  check: Preview<Written | undefined>;
  busy: boolean;
  save: () => void;
}

export function Unsaved({ env, state, draft, check, busy, save }: UnsavedProps) {
  const key = state.flag?.key ?? "";
  const overtaken = state.revision !== draft.base.revision;
  const [incomplete] = draftProblems(draft.flag, draft.base.flag);
  const flag = definitionOf(draft);
  const warnings = warningsOf(check.data?.receipt);
  const proposes = draft.request?.needsApproval || (check.data?.proposed ?? isProtected(env));
  const obstacle =
    incomplete?.message ??
    (timingProblem(env, draft) || describeProblems(mistakesIn(warnings, flag.rules, draft.base.flag?.rules), flag.rules));
  const risk = obstacle ? undefined : riskOf(state, flag, warnings);
  const preview = useImpactPreview(env, { flag }, !incomplete && !overtaken);
  const impact = preview.data;
  // A freeze rejects the dry run, but the preview still has the effect of an edit for now.
  const effect =
    check.error && impact?.effect && draft.later === undefined
      ? preview
      : { ...check, data: check.data && { effect: effectOf(check.data).effect } };
  return (
    <form
      onSubmit={(e) => {
        e.preventDefault();
        if (draft.keepPlans === undefined && warnings.some(isPlanChoice)) {
          keepDraft(env, key, { ...draft, error: "Choose whether the plans keep running." });
        } else {
          save();
        }
      }}
    >
      <DraftBar
        effect={
          obstacle ? (
            <p class={incomplete ? "previewed muted" : "previewed"} id="mend">
              {obstacle}
            </p>
          ) : (
            !overtaken && <PreviewedEffect of={withoutStale(effect)} />
          )
        }
        affected={
          impact?.people && !preview.pending && !same(flag, draft.base.flag) && impact.changedLater === undefined
            ? affectedText(impact)
            : undefined
        }
        warnings={warnings.filter((w) => !isPlanChoice(w) && !isAboutResume(w))}
        risky={Boolean(risk)}
        details={() => (
          <>
            <Diff kind="flag" before={draft.base.flag} after={flag} />
            {impact && <Impact flag={flag} answer={impact} />}
            {!needsSchedules(draft) && (
              <GuardField
                value={draft.guard}
                error={withoutStale(check).error}
                change={(guard) => keepDraft(env, key, { ...draft, guard, error: undefined })}
              />
            )}
          </>
        )}
        notices={
          <>
            <ul class="facts">
              <ReachNotice env={env} state={state} draft={draft} />
              <GuardNotice length={check.data?.receipt?.guardDuration} />
              {draft.mergeNote && <Fact icon="person">{draft.mergeNote}</Fact>}
              {(draft.replaces || cancelsRequest(draft)) && <Fact icon="clock">This draft cancels and replaces the planned change.</Fact>}
              {draft.base.flag?.clientVisible && !flag.clientVisible && (
                <Fact icon="warn">Client-side SDKs will no longer receive this flag. The preview does not count their users.</Fact>
              )}
            </ul>
            <DraftPlans env={env} draft={draft} warnings={warnings} />
            {overtaken && <ConcurrentEdit env={env} draft={draft} state={state} />}
            {!cancelsRequest(draft) && (
              <EditedRequestFields
                request={draft.request}
                rename={(title) => keepDraft(env, key, { ...draft, request: withTitle(draft.request, title) })}
              />
            )}
          </>
        }
        when={
          <DraftTiming
            draft={draft}
            change={(timing) => keepDraft(env, key, { ...draft, ...timing, error: undefined })}
            offersAutoApply={proposes && !draft.request && canApplyOnApproval(env)}
          />
        }
        reason={draft.comment ?? ""}
        setReason={(comment) => keepDraft(env, key, { ...draft, comment })}
        error={draft.error}
        busy={busy}
        unconfirmed={draft.unconfirmed}
        discard={() => keepDraft(env, key, undefined)}
      >
        <button
          class={risk ? "btn risky" : "btn primary"}
          aria-busy={busy}
          aria-disabled={overtaken || Boolean(obstacle)}
          aria-describedby={overtaken ? "merge" : obstacle ? "mend" : undefined}
        >
          {actionLabel(
            draft.later === undefined ? "Save" : "Schedule",
            risk,
            proposes || Boolean(draft.request && draft.later === undefined),
          )}
        </button>
      </DraftBar>
    </form>
  );
}
