// The bar that shows and saves the draft of a flag.
import { useEffect, useState } from "preact/hooks";
import { api, ApiError, isUnauthenticated } from "../api";
import type { ProblemJson } from "../api/hoist/v1/common_pb";
import { warningsOf } from "../problems";
import type { FlagStateJson } from "../api/hoist/v1/flag_pb";
import { proposalFor } from "../change-draft";
import { summarizeDiff } from "../diff";
import { type Draft, draftOf, editedEnds, finalizeDraft, keepDraft, draftProblems, same, withSavedRuleIds } from "../draft";
import { counted } from "../format";
import { formatInstant } from "../local-time";
import { mergeFlag } from "../merge";
import { describeProblems, mistakesIn, rejectMistakes } from "../mistakes";
import { authorNames } from "../parts/attribution";
import { Fact } from "../parts/basics";
import { errorText } from "../parts/dialog";
import { Diff } from "../parts/diff";
import { startOf, whenError, WhenField } from "../parts/when-field";
import { actionLabel, riskOf } from "../risk";
import { flags, refresh, cacheFlag } from "../store";
import { dryRun, dryRunAt, isProtected, reportWriteAt, showProposal, writeAt } from "../write";
import { MergeNotice } from "./merge-notice";
import { DraftBar } from "./draft-bar";
import { PreviewedEffect, usePreview, WriteEffect } from "./effect";
import { Impact, useImpactPreview } from "./impact";
import { EditedRequestNote } from "./edited-request";

/** timeProblem returns why the start time or an end date of a draft cannot be used, or "". */
function timeProblem(draft: Draft): string {
  const start = draft.later ? Date.parse(draft.later) : Date.now();
  const early = editedEnds(draft).find(({ at }) => at && Date.parse(at) <= start);
  return whenError(draft.later) || (early ? `The target ${early.key} would end before this change starts. Choose a later end date.` : "");
}

const describeEnds = (draft: Draft) =>
  editedEnds(draft).map(({ key, at }) => (at ? `${key} ends on ${formatInstant(at)}` : `${key} has no end date`));

/** save writes the draft, or proposes it if it needs approval. A failure is stored in the draft. Edits made during the request are kept. */
export async function save(env: string, key: string): Promise<void> {
  const draft = draftOf(env, key);
  if (!draft || draftProblems(draft.flag, draft.base.flag).length > 0 || timeProblem(draft)) {
    return;
  }
  const flag = finalizeDraft(draft);
  const comment = draft.comment?.trim() ?? "";
  const hasGeneratedTitle = draft.request?.whole && draft.request.title.startsWith(`${key}: `); // it lists the earlier changes
  // A title is stored, so it has no time, which would be in the author's zone.
  const ends = editedEnds(draft).map((end) => `${end.key} has ${end.at ? "an" : "no"} end date`);
  const generated = `${key}: ${[...summarizeDiff("flag", draft.base.flag, flag), ...ends].join("; ")}`;
  keepDraft(env, key, { ...draft, problems: [], error: undefined });
  try {
    await rejectMistakes(() => dryRun("FlagService/Put", { environment: env, flag }), flag.rules, draft.base.flag?.rules);
    const startAt = startOf(draft.later);
    const { state, receipt } = await writeAt(
      startAt,
      "FlagService/Put",
      { environment: env, flag, targetEnds: editedEnds(draft), write: { expectedRevision: draft.base.revision, comment } },
      await proposalFor(draft.request, draft.request ? generated : comment || generated, hasGeneratedTitle),
    );
    const current = draftOf(env, key);
    if (!current || (current.flag === draft.flag && current.ends === draft.ends)) {
      keepDraft(env, key, undefined);
    } else if (state?.flag && !receipt?.changeId) {
      // The edits that were made while the request was in flight stay in the draft.
      keepDraft(env, key, { flag: withSavedRuleIds(draft, current.flag), base: state, problems: [] });
    }
    cacheFlag(env, state);
    if (!(draft.request && showProposal(receipt, true))) {
      reportWriteAt(startAt, env, receipt, `Saved: ${key}`);
    }
  } catch (e) {
    if (e instanceof ApiError && e.code === "CONFLICT") {
      await refresh(env, key).catch(() => undefined); // if this fails, the conflict is reported below
      if (flags.value.get(env)?.get(key)?.revision !== draft.base.revision) {
        return; // the merge notice takes over
      }
    }
    const current = draftOf(env, key);
    const problems = e instanceof ApiError ? e.problems : [];
    const error = isUnauthenticated(e) ? undefined : describeProblems(problems, flag.rules) || errorText(e); // sign-in reports that
    keepDraft(env, key, current && { ...current, problems: current.flag === draft.flag ? problems : [], error });
  }
}

/** ConcurrentEdit shows who saved the flag since the draft began, and offers to merge the two versions. */
function ConcurrentEdit({ env, draft, state }: { env: string; draft: Draft; state: FlagStateJson }) {
  const key = state.flag?.key ?? "";
  const [who, setWho] = useState("Another user");
  useEffect(() => {
    let stale = false;
    void api
      .read("FlagService/History", { environment: env, key, limit: 20 })
      .then(({ versions }) => {
        const since = (versions ?? []).filter((v) => Number(v.revision) > Number(draft.base.revision));
        if (!stale && since.length > 0) {
          setWho([...new Set(since.map(authorNames))].join(" and "));
        }
      })
      .catch(() => undefined); // the diff can be shown without the authors
    return () => {
      stale = true;
    };
  }, [state.revision]);
  return (
    <MergeNotice
      key={state.revision}
      headline={`${who} changed this flag`}
      changes={summarizeDiff("flag", draft.base.flag, state.flag)}
      draft={draft.flag}
      merge={(keepStored) => mergeFlag(env, draft.base.flag ?? {}, draft.flag, state.flag ?? {}, keepStored)}
      apply={(flag) => keepDraft(env, key, { flag, base: state, problems: [] })}
    />
  );
}

/** useDraftWarnings returns the warnings of a dry run of the draft. A failure has none; the preview and the save report it. */
export function useDraftWarnings(env: string, draft: Draft | undefined): ProblemJson[] {
  const flag = draft && draftProblems(draft.flag, draft.base.flag).length === 0 ? finalizeDraft(draft) : undefined;
  const { data } = usePreview(async () => flag && dryRun("FlagService/Put", { environment: env, flag }), [JSON.stringify(flag)]);
  return flag ? warningsOf(data?.receipt) : [];
}

interface UnsavedProps {
  env: string;
  state: FlagStateJson;
  draft: Draft;
  warnings: ProblemJson[];
  busy: boolean;
  save: () => void;
}

export function Unsaved({ env, state, draft, warnings, busy, save }: UnsavedProps) {
  const key = state.flag?.key ?? "";
  const overtaken = state.revision !== draft.base.revision;
  const [incomplete] = draftProblems(draft.flag, draft.base.flag);
  const flag = finalizeDraft(draft);
  const obstacle =
    incomplete?.message ?? (timeProblem(draft) || describeProblems(mistakesIn(warnings, flag.rules, draft.base.flag?.rules), flag.rules));
  const risk = obstacle ? undefined : riskOf(state, flag, warnings);
  const preview = useImpactPreview(env, { flag }, !incomplete && !overtaken);
  const impact = preview.data;
  // The preview compares the draft with the present, so the effect of a draft with times comes from a dry run.
  // So does the reason why a preview has no effect.
  const timed = { environment: env, flag, targetEnds: editedEnds(draft) };
  const draftEffect =
    draft.later === undefined && timed.targetEnds.length === 0 && (!impact || impact.effect) ? (
      <PreviewedEffect of={preview} />
    ) : (
      <WriteEffect
        dryRun={async () => dryRunAt(startOf(draft.later), "FlagService/Put", timed)}
        inputs={[draft.later, JSON.stringify(timed)]}
      />
    );
  const rulesEdited = !(same(flag.rules, draft.base.flag?.rules) && same(flag.default, draft.base.flag?.default));
  return (
    <form
      onSubmit={(e) => {
        e.preventDefault();
        save();
      }}
    >
      <DraftBar
        effect={
          obstacle ? (
            <p class="previewed" id="mend">
              {obstacle}
            </p>
          ) : (
            !overtaken && draftEffect
          )
        }
        affected={
          impact?.people && impact.changedLater === undefined
            ? `Affects ${(impact.changed ?? 0).toLocaleString("en")} of ${counted(impact.people, "recent user")}`
            : undefined
        }
        warnings={warnings}
        risky={Boolean(risk)}
        details={() => (
          <>
            <Diff kind="flag" before={draft.base.flag} after={flag} />
            {describeEnds(draft).map((line) => (
              <p key={line}>The target {line}.</p>
            ))}
            {impact && <Impact flag={flag} answer={impact} />}
          </>
        )}
        notices={
          <>
            <ul class="facts">
              {!flag.enabled && flag.kind !== "config" && rulesEdited && (
                <Fact icon="warn">
                  Targeting is off in this draft.{" "}
                  <button
                    class="link"
                    type="button"
                    onClick={() => keepDraft(env, key, { ...draft, flag: { ...draft.flag, enabled: true } })}
                  >
                    Turn it on too
                  </button>
                </Fact>
              )}
              {draft.base.flag?.clientVisible && !flag.clientVisible && (
                <Fact icon="warn">Client-side SDKs will no longer receive this flag. The preview does not count their users.</Fact>
              )}
            </ul>
            {overtaken && <ConcurrentEdit env={env} draft={draft} state={state} />}
            <EditedRequestNote request={draft.request} />
          </>
        }
        when={
          <WhenField id="draft-start" later={draft.later} change={(later) => keepDraft(env, key, { ...draft, later, error: undefined })} />
        }
        reason={draft.comment ?? ""}
        setReason={(comment) => keepDraft(env, key, { ...draft, comment })}
        error={draft.error}
        discard={() => keepDraft(env, key, undefined)}
      >
        <button
          class={risk ? "btn risky" : "btn primary"}
          aria-busy={busy}
          aria-disabled={overtaken || Boolean(obstacle)}
          aria-describedby={overtaken ? "merge" : obstacle ? "mend" : undefined}
        >
          {actionLabel(draft.later === undefined ? "Save" : "Schedule", risk, Boolean(draft.request) || isProtected(env))}
        </button>
      </DraftBar>
    </form>
  );
}
