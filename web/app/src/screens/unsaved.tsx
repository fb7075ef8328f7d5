// The panel that shows and saves the draft of a flag.
import { useEffect, useState } from "preact/hooks";
import { api, ApiError } from "../api";
import type { FlagStateJson } from "../api/hoist/v1/flag_pb";
import { proposalFor } from "../change-draft";
import { summarizeDiff } from "../diff";
import { type Draft, draftOf, finalizeDraft, keepDraft, rebaseOnSaved, draftProblems, same } from "../draft";
import { plainEffect } from "../effect-text";
import { mergeFlag } from "../merge";
import { authorNames } from "../parts/attribution";
import { CodeText, Fact } from "../parts/basics";
import { errorText } from "../parts/dialog";
import { Diff } from "../parts/diff";
import { ErrorMessage } from "../parts/fields";
import { shares } from "../served";
import { flags, refresh, cacheFlag } from "../store";
import { isProtected, reportWrite, showProposal, write } from "../write";
import { MergeNotice } from "./merge-notice";
import { PreviewedEffect } from "./effect";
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
      keepDraft(env, key, { flag: rebaseOnSaved(draft, current.flag, state.flag), base: state, problems: [] });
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
      merge={(choices) => mergeFlag(draft.base.flag ?? {}, draft.flag, state.flag ?? {}, choices)}
      apply={(flag) => keepDraft(env, key, { flag, base: state, problems: [] })}
    />
  );
}

interface UnsavedProps {
  env: string;
  state: FlagStateJson;
  draft: Draft;
  busy: boolean;
  save: () => void;
}

export function Unsaved({ env, state, draft, busy, save }: UnsavedProps) {
  const key = state.flag?.key ?? "";
  const overtaken = state.revision !== draft.base.revision;
  const open = draftProblems(draft.flag, draft.base.flag);
  const flag = finalizeDraft(draft);
  const changes = summarizeDiff("flag", draft.base.flag, flag);
  const preview = useImpactPreview(env, { flag }, open.length === 0 && !overtaken);
  const touched = preview.data;
  return (
    <form
      class="panel stack"
      aria-labelledby="unsaved"
      onSubmit={(e) => {
        e.preventDefault();
        save();
      }}
    >
      <h2 id="unsaved">Not saved yet</h2>
      {open.length === 0 && !overtaken && <PreviewedEffect of={preview} />}
      <Diff kind="flag" before={draft.base.flag} after={flag} />
      <ul class="facts">
        {!draft.flag.enabled &&
          flag.kind !== "config" &&
          !(same(flag.rules, draft.base.flag?.rules) && same(flag.default, draft.base.flag?.default)) && (
            <Fact icon="warn">
              Targeting is off, so the rules have no effect yet. Once it is on, users who match no rule get{" "}
              <CodeText
                text={shares(flag.default)
                  .map((s) => `\`${s.variant}\``)
                  .join(" or ")}
              />
              .{" "}
              <button class="link" type="button" onClick={() => keepDraft(env, key, { ...draft, flag: { ...draft.flag, enabled: true } })}>
                Turn it on too
              </button>
            </Fact>
          )}
        {draft.base.flag?.clientVisible && !flag.clientVisible && (
          <Fact icon="warn">Browsers and mobile apps will get the default in their code. The preview does not count them.</Fact>
        )}
      </ul>
      {touched && <Impact flag={flag} answer={touched} />}
      {overtaken && <ConcurrentEdit env={env} draft={draft} state={state} />}
      <EditedRequestNote request={draft.request} />
      <div class="field">
        <label for="why">Reason for the change</label>
        <input
          id="why"
          autocomplete="off"
          value={draft.comment ?? ""}
          onInput={(e) => keepDraft(env, key, { ...draft, comment: e.currentTarget.value })}
        />
      </div>
      <ErrorMessage text={draft.error} reveal />
      <div class="act">
        {/* On a phone the buttons are fixed and the panel is often off screen, so the stylesheet repeats the effect here. */}
        <p data-effect={preview.pending || overtaken || open.length > 0 ? undefined : plainEffect(touched?.effect)}>
          <b>{changes.length}</b> {changes.length === 1 ? "change" : "changes"} not saved
          {touched?.people ? `, affecting ${touched.changed ?? 0} of ${touched.people} users` : ""}
        </p>
        <button class="btn" type="button" onClick={() => keepDraft(env, key, undefined)}>
          Discard
        </button>
        <button
          class="btn primary"
          aria-busy={busy}
          aria-disabled={overtaken || open.length > 0}
          aria-describedby={overtaken ? "merge" : open.length > 0 ? "mend" : undefined}
        >
          {draft.request || isProtected(env) ? "Propose" : "Save"}
        </button>
      </div>
      {open.length > 0 && (
        <p class="small muted" id="mend">
          {open[0]?.message}
        </p>
      )}
    </form>
  );
}
