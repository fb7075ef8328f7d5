// The bar that shows and saves the draft of a flag.
import { useEffect, useState } from "preact/hooks";
import { api, ApiError } from "../api";
import type { ProblemJson } from "../api/hoist/v1/common_pb";
import { warningsOf } from "../problems";
import type { FlagStateJson } from "../api/hoist/v1/flag_pb";
import { proposalFor } from "../change-draft";
import { summarizeDiff } from "../diff";
import { type Draft, draftOf, finalizeDraft, keepDraft, draftProblems, same, withSavedRuleIds } from "../draft";
import { mergeFlag } from "../merge";
import { authorNames } from "../parts/attribution";
import { Fact } from "../parts/basics";
import { errorText } from "../parts/dialog";
import { Diff } from "../parts/diff";
import { flags, refresh, cacheFlag } from "../store";
import { dryRun, isProtected, reportWrite, showProposal, write } from "../write";
import { MergeNotice } from "./merge-notice";
import { DraftBar } from "./draft-bar";
import { PreviewedEffect, usePreview } from "./effect";
import { Impact, useImpactPreview } from "./impact";
import { EditedRequestNote } from "./edited-request";

/** save writes the draft, or proposes it if it needs approval. A failure is stored in the draft. Edits made during the request are kept. */
export async function save(env: string, key: string): Promise<void> {
  const draft = draftOf(env, key);
  if (!draft || draftProblems(draft.flag, draft.base.flag).length > 0) {
    return;
  }
  const flag = finalizeDraft(draft);
  const comment = draft.comment?.trim() ?? "";
  const hasGeneratedTitle = draft.request?.whole && draft.request.title.startsWith(`${key}: `); // it lists the earlier changes
  const generated = `${key}: ${summarizeDiff("flag", draft.base.flag, flag).join("; ")}`;
  keepDraft(env, key, { ...draft, problems: [], error: undefined });
  try {
    const { state, receipt } = await write(
      "FlagService/Put",
      { environment: env, flag, write: { expectedRevision: draft.base.revision, comment } },
      await proposalFor(draft.request, draft.request ? generated : comment || generated, hasGeneratedTitle),
    );
    const current = draftOf(env, key);
    if (!current || current.flag === draft.flag) {
      keepDraft(env, key, undefined);
    } else if (state?.flag && !receipt?.changeId) {
      // The edits that were made while the request was in flight stay in the draft.
      keepDraft(env, key, { flag: withSavedRuleIds(draft, current.flag), base: state, problems: [] });
    }
    cacheFlag(env, state);
    if (!(draft.request && showProposal(receipt, true))) {
      reportWrite(receipt, `Saved: ${key}`);
    }
  } catch (e) {
    if (e instanceof ApiError && e.code === "CONFLICT") {
      await refresh(env, key).catch(() => undefined); // if this fails, the conflict is reported below
      if (flags.value.get(env)?.get(key)?.revision !== draft.base.revision) {
        return; // the merge notice takes over
      }
    }
    const current = draftOf(env, key);
    keepDraft(
      env,
      key,
      current && { ...current, problems: e instanceof ApiError && current.flag === draft.flag ? e.problems : [], error: errorText(e) },
    );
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
  const preview = useImpactPreview(env, { flag }, !incomplete && !overtaken);
  const impact = preview.data;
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
          incomplete ? (
            <p class="previewed" id="mend">
              {incomplete.message}
            </p>
          ) : (
            !overtaken && <PreviewedEffect of={preview} />
          )
        }
        affected={
          impact?.people && impact.changedLater === undefined
            ? `Affects ${impact.changed ?? 0} of ${impact.people} recent users`
            : undefined
        }
        warnings={warnings}
        details={() => (
          <>
            <Diff kind="flag" before={draft.base.flag} after={flag} />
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
        reason={draft.comment ?? ""}
        setReason={(comment) => keepDraft(env, key, { ...draft, comment })}
        error={draft.error}
        discard={() => keepDraft(env, key, undefined)}
      >
        <button
          class="btn primary"
          aria-busy={busy}
          aria-disabled={overtaken || Boolean(incomplete)}
          aria-describedby={overtaken ? "merge" : incomplete && "mend"}
        >
          {draft.request || isProtected(env) ? "Propose" : "Save"}
        </button>
      </DraftBar>
    </form>
  );
}
