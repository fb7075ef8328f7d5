// The screen of one segment: its keys, its rules and the flags that use it.
import { Fragment } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { api, ApiError, isNotFound, mayHaveApplied } from "../server/api";
import type { ProblemJson } from "../api/hoist/v1/common_pb";
import type { SegmentJson, SegmentStateJson } from "../api/hoist/v1/segment_pb";
import { query, screen } from "../shared/address";
import { proposalFor } from "../reviews/change-draft";
import { expandDraft, withoutKeys } from "../flags/compact-draft";
import { summarizeDiff } from "../shared/diff";
import { keepSegment, saveSubject, type SegmentDraft, segmentDraftOf, withTitle } from "../flags/draft";
import { incompleteClauses } from "../flags/draft-edits";
import { counted } from "../shared/format";
import { editMembers, type MemberList } from "./member-edit";
import { mergeSegment } from "../reviews/merge";
import { describeProblems, mistakesIn, rejectMistakes } from "../flags/mistakes";
import { ActionButton } from "../parts/act";
import { authorNames } from "../parts/attribution";
import { When } from "../parts/basics";
import { errorText, onDemand, toast } from "../parts/dialog";
import { Diff } from "../parts/diff";
import { ErrorMessage, FieldWarnings } from "../parts/fields";
import { LoadState } from "../parts/load-state";
import { startOf, whenError, WhenField } from "../parts/when-field";
import { isWritePending, trackWrite } from "../server/pending-writes";
import { whyNotAllowed } from "../shared/permissions";
import { problemsAt, warningsOf } from "../server/problems";
import { planSegmentWrite, type SegmentWrite } from "./segment-save";
import { environment, currentEnv } from "../server/store";
import { segmentTitle } from "../flags/titles";
import { canApplyOnApproval, isProtected, reportWriteAt, showProposal } from "../server/write";
import { DraftBar } from "../flags/draft-bar";
import { isPlanChoice, PlanChoice } from "../parts/plan-choice";
import { GuardNotice } from "../flags/draft-guard";
import { effectOf, PreviewedEffect, usePreview, withoutStale } from "../parts/effect";
import { SegmentHistory } from "../activity/history";
import { MergeNotice } from "../reviews/merge-notice";
import { EditedRequestFields } from "../reviews/edited-request";
import { deleteSegment, editDetails, findSegment, requestsUsing } from "./segment-dialogs";
import { editEnd } from "./segment-end-date";
import { Members } from "./segment-members";
import { SegmentRequests } from "./segment-requests";
import { SavedSegmentRules, SegmentRules } from "./segment-rules";

/** Every version contains all keys, so the history of a segment with more keys is loaded only on request. */
const maxKeysWithHistory = 500;

/** useSegment loads a segment. Unless paused, it follows changes, and fetches the keys again only if the segment itself has changed. */
function useSegment(env: string, key: string, paused: boolean) {
  const [state, setState] = useState<SegmentStateJson>();
  const [failure, setFailure] = useState<unknown>();
  const fetchSegment = async () => (await api.read("SegmentService/Get", { environment: env, key })).state;
  const accept = (next: SegmentStateJson | undefined) => {
    setState(next);
    setFailure(undefined);
    return next;
  };
  /** reload returns undefined if the request fails. The screen then shows the error. */
  const reload = () => fetchSegment().then(accept, (e: unknown) => void setFailure(e));
  useEffect(() => {
    if (!state) {
      void reload();
      return undefined;
    }
    let cancelled = paused;
    const follow = async () => {
      const summary = (await findSegment(env, key))?.state;
      return summary?.revision === state.revision ? { ...summary, segment: state.segment } : fetchSegment();
    };
    if (!paused) {
      follow().then(
        (next) => cancelled || accept(next),
        (e: unknown) => cancelled || setFailure(e),
      );
    }
    return () => {
      cancelled = true;
    };
  }, [environment.value?.revision, paused, state?.revision]);
  return { state, setState, reload, error: failure ? errorText(failure) : "", missing: isNotFound(failure) };
}

/** A dry run that uploads more keys is sent on request and not after every edit. */
const maxPreviewedKeys = 10_000;

/** useDraftEffect previews a draft, if there is one. request is set while a large draft waits for the user to request the preview. */
function useDraftEffect(planned: SegmentWrite | undefined) {
  const [requested, setRequested] = useState<SegmentWrite>();
  const waits = requested !== planned && (planned?.keyCount ?? 0) > maxPreviewedKeys;
  const preview = usePreview(async () => {
    const written = waits ? undefined : await planned?.send({ dryRun: true }, "Dry run");
    const { receipt, proposed } = written ?? {};
    return written && { effect: effectOf(written).effect, warnings: warningsOf(receipt), proposed, guard: receipt?.guardDuration };
  }, [planned, waits]);
  return { preview, request: waits ? () => setRequested(planned) : undefined };
}

/** Referrers links to the flags and segments that use a segment. Names have the form "flag/checkout". */
function Referrers({ names }: { names: string[] }) {
  return (
    <>
      {names.map((name, i) => {
        const [, kind, key = name] = /^(flag|segment)\/(.*)$/.exec(name) ?? [];
        return (
          <Fragment key={name}>
            {i > 0 && ", "}
            <a href={kind === "segment" ? screen({ at: "segments", segment: key }) : screen({ flag: key })}>{key}</a>
          </Fragment>
        );
      })}
    </>
  );
}

export function Segment() {
  const key = query.value.get("segment") ?? "";
  return <SegmentEditor key={`${currentEnv()}/${key}`} env={currentEnv()} segmentKey={key} />;
}

function SegmentEditor({ env, segmentKey: key }: { env: string; segmentKey: string }) {
  const kept = segmentDraftOf(env, key);
  const { state, setState, reload, error, missing } = useSegment(env, key, kept !== undefined);
  const stored = useMemo(() => expandDraft(kept, state), [kept, state]);
  const latest = useRef(state);
  latest.current = state;
  const [failure, setFailure] = useState<{ error: string; problems: ProblemJson[] }>();
  const subject = saveSubject("segment", env, key);
  const busy = isWritePending(subject);
  const [reason, setReason] = useState("");
  /** Who saved the segment since the draft began, once a save has failed for that reason. */
  const [authors, setAuthors] = useState("");
  const [historyRequested, setHistoryRequested] = useState(false);
  const [incomplete] = stored ? incompleteClauses(stored.segment.rules, stored.base.segment?.rules) : [];
  const overtaken = Boolean(stored && state && Number(state.revision) > Number(stored.base.revision));
  const later = stored?.later;
  const blocked = overtaken || Boolean(incomplete || whenError(later));
  const planned = useMemo(
    () => (stored && !blocked ? planSegmentWrite(env, stored) : undefined),
    [stored?.segment, stored?.base, stored?.request?.id, stored?.keepPlans, later, blocked],
  );
  const { preview, request: requestPreview } = useDraftEffect(planned);
  const loadState = <LoadState of={{ data: state, error, reload: () => void reload() }} what={`segment ${key}`} />;
  if (missing && !(state && stored)) {
    return (
      <div class="empty">
        <h1>
          Segment {key} not found in {env}
        </h1>
        <p class="muted">It was deleted, or it exists only in another environment.</p>
        <a class="btn" href={screen({ at: "segments" })}>
          All segments
        </a>
      </div>
    );
  }
  if (!state) {
    return loadState;
  }
  const base = stored?.base ?? state;
  const saved = base.segment ?? {};
  const draft = stored?.segment ?? saved;
  const findings = (stored && preview.data?.warnings) ?? [];
  const mistakes = mistakesIn(findings, draft.rules, saved.rules);
  const problems = [...(failure?.problems ?? []), ...mistakes];
  const warnings = findings.filter((w) => !mistakes.includes(w));
  const planChoice = findings.find(isPlanChoice);
  const obstacle = incomplete?.message ?? (whenError(later) || describeProblems(mistakes, draft.rules));
  const proposes = stored?.request?.needsApproval || (preview.data?.proposed ?? isProtected(env));
  const setDraft = (segment: SegmentJson | undefined, from = base) => {
    keepSegment(env, key, segment && { segment, base: from });
    setFailure(undefined);
  };
  const [included, excluded] = [saved.include?.length ?? 0, saved.exclude?.length ?? 0];
  const large = included + excluded > maxKeysWithHistory;
  // The diff of a large segment compares its keys only if the draft has changed them.
  const skipsKeys = large && draft.include === saved.include && draft.exclude === saved.exclude;
  /** loadNewer reports whether another version was saved since the draft began. The merge notice then shows it. */
  const loadNewer = async () => {
    // Every version contains all keys, so the authors of a large segment are not looked up.
    const { versions = [] } = large ? {} : await api.read("SegmentService/History", { environment: env, key, limit: 20 });
    setAuthors([...new Set(versions.filter((v) => Number(v.revision) > Number(base.revision)).map(authorNames))].join(" and "));
    return ((await reload()) ?? base).revision !== base.revision;
  };
  const save = async (stored: SegmentDraft, planned: SegmentWrite) => {
    keepSegment(env, key, { ...stored, unconfirmed: true });
    setFailure(undefined);
    try {
      await rejectMistakes(() => planned.send({ dryRun: true }, "Dry run"), draft.rules, saved.rules);
      const comment = reason.trim();
      const startAt = startOf(later);
      const written = await planned.send({ comment }, await proposalFor(stored.request, segmentTitle(saved, draft)));
      const { receipt } = written;
      setReason((current) => (current === reason ? "" : current));
      // With its earlier revision, the segment is loaded again.
      const revision = planned.isIncremental ? base.revision : receipt?.objectRevision;
      const next = receipt?.changeId ? base : { ...base, segment: draft, revision };
      const current = segmentDraftOf(env, key); // it may have been edited during the request
      const edited = current?.segment === stored.segment ? undefined : expandDraft(current, state);
      keepSegment(env, key, edited && { segment: edited.segment, base: next, unconfirmed: false });
      setState(next);
      if (!(stored.request && showProposal(receipt, true))) {
        reportWriteAt(startAt, written, `Saved: ${key}`);
      }
    } catch (err) {
      const failed = expandDraft(segmentDraftOf(env, key), state);
      keepSegment(env, key, failed && { ...failed, unconfirmed: Boolean(stored.unconfirmed) || mayHaveApplied(err) });
      if (query.value.get("segment") !== key || currentEnv() !== env) {
        toast.value = { harm: true, text: `Saving ${key} failed. ${errorText(err)}` };
      }
      if (!(err instanceof ApiError && err.code === "CONFLICT" && (await loadNewer().catch(() => false)))) {
        setFailure({ error: errorText(err), problems: err instanceof ApiError ? err.problems : [] });
      }
    }
  };
  const submit = (e: Event) => {
    e.preventDefault();
    if (planChoice && stored?.keepPlans === undefined) {
      setFailure({ error: "Choose whether the plans keep running.", problems: [] });
    } else if (!busy && stored && planned) {
      void trackWrite(subject, () => save(stored, planned));
    }
  };
  const whenSaved = (action: () => void) =>
    stored ? void (toast.value = { harm: true, text: "Save or discard your edits of this segment first." }) : action();
  // A dialog can outlive a save, so it edits the draft that exists when it closes.
  const currentDraft = () =>
    expandDraft(segmentDraftOf(env, key), latest.current) ?? { segment: latest.current?.segment ?? {}, base: latest.current };
  const editDraft = (edit: (segment: SegmentJson) => SegmentJson) => {
    const { segment, base: from } = currentDraft();
    setDraft(edit(segment), from);
  };
  const readDraft = async () => {
    // A draft keeps its base. Its save finds a concurrent edit, and merges that.
    if (!segmentDraftOf(env, key) && (await findSegment(env, key))?.state?.revision !== latest.current?.revision) {
      latest.current = (await reload()) ?? latest.current;
    }
    return currentDraft().segment;
  };
  const editKeys = (fromFile: boolean) =>
    onDemand(async () => (await import("./segment-keys")).editKeys(draft, readDraft, fromFile, editDraft));
  const plannedUses = requestsUsing(env, key);
  const removeKey = (list: MemberList, member: string) => setDraft(editMembers(draft, list, "remove", [member], false).segment);
  return (
    <form onSubmit={submit}>
      <div class="title">
        <div>
          <h1>{key}</h1>
          <p>{[saved.name, saved.description].filter(Boolean).join(": ")}</p>
        </div>
        <div class="btns">
          <ActionButton verb="segment.put" env={env} of={saved} onClick={() => whenSaved(() => editDetails(env, saved, reload))}>
            Edit details
          </ActionButton>
          <ActionButton verb="segment.delete" env={env} of={saved} onClick={() => onDemand(() => deleteSegment(env, key))}>
            Delete
          </ActionButton>
        </div>
      </div>
      <div class="split">
        <div class="stack wide">
          {loadState}
          <section class="stack" aria-labelledby="lists">
            <div class="head">
              <h2 id="lists">Members</h2>
              <span class="muted small">
                {counted(draft.include?.length ?? 0, "key")} included, {(draft.exclude?.length ?? 0).toLocaleString("en")} excluded
              </span>
              <div class="btns">
                <ActionButton verb="segment.put" env={env} of={saved} onClick={() => editKeys(false)}>
                  Add or remove keys
                </ActionButton>
                <ActionButton verb="segment.put" env={env} of={saved} onClick={() => editKeys(true)}>
                  Upload CSV
                </ActionButton>
              </div>
            </div>
            <Members env={env} segment={draft} saved={saved} remove={removeKey} editEnd={(member, at) => editEnd(member, at, editDraft)} />
            {["/include", "/exclude", "/until"].map((field) => (
              <Fragment key={field}>
                <ErrorMessage text={problemsAt(problems, field)[0]?.message} />
                <FieldWarnings warnings={warnings} at={field} />
              </Fragment>
            ))}
          </section>
          <SegmentRequests env={env} segment={key} />
          {whyNotAllowed("segment.put", env, saved) ? (
            <SavedSegmentRules rules={draft.rules ?? []} />
          ) : (
            <SegmentRules
              rules={draft.rules ?? []}
              saved={saved.rules ?? []}
              problems={problems}
              warnings={warnings}
              setRules={(rules) => setDraft({ ...draft, rules })}
            />
          )}
          {!large || historyRequested ? (
            <SegmentHistory env={env} segment={key} revision={state.revision} />
          ) : (
            <div class="btns">
              <button class="btn" type="button" onClick={() => setHistoryRequested(true)}>
                Show history
              </button>
            </div>
          )}
        </div>
        <aside class="panel stack sticky" aria-labelledby="used">
          <h2 id="used">Used by</h2>
          <p>
            {state.referrers?.length ? (
              <Referrers names={state.referrers} />
            ) : (
              <span class="muted">No flag or segment uses this segment{plannedUses.length > 0 && " yet"}.</span>
            )}
          </p>
          {plannedUses.map((c) => (
            <p key={c.id}>
              Planned: <a href={screen({ review: c.id })}>{c.title}</a>
            </p>
          ))}
          <dl class="pairs">
            <dt>Owner</dt>
            <dd>{saved.owner || <span class="muted">none</span>}</dd>
            <dt>Attribute</dt>
            <dd>{saved.by || "targetingKey"}</dd>
            <dt>Last change</dt>
            <dd>
              <When at={state.updatedAt} />
            </dd>
          </dl>
        </aside>
      </div>
      {stored && (
        <DraftBar
          effect={
            obstacle ? (
              <p class="previewed" id="mend">
                {obstacle}
              </p>
            ) : requestPreview ? (
              <p class="previewed">
                <button class="link" type="button" onClick={requestPreview}>
                  Compute the effect
                </button>
              </p>
            ) : (
              !overtaken && <PreviewedEffect of={withoutStale(preview)} />
            )
          }
          warnings={preview.data?.warnings.filter((w) => !isPlanChoice(w))}
          details={() => (
            <Diff kind="segment" before={skipsKeys ? withoutKeys(saved) : saved} after={skipsKeys ? withoutKeys(draft) : draft} />
          )}
          notices={
            <>
              {preview.data?.guard && (
                <ul class="facts">
                  <GuardNotice length={preview.data.guard} />
                </ul>
              )}
              {planChoice && (
                <PlanChoice
                  warning={planChoice}
                  keepPlans={stored.keepPlans}
                  change={(keepPlans) => keepSegment(env, key, { ...stored, keepPlans })}
                />
              )}
              {overtaken && (
                <MergeNotice
                  key={state.revision}
                  headline={`${authors || "Another user"} changed ${key}`}
                  isRequest={Boolean(stored.request)}
                  changes={summarizeDiff("segment", saved, state.segment ?? {})}
                  draft={draft}
                  merge={(keepStored) => mergeSegment(env, saved, draft, state.segment ?? {}, keepStored)}
                  apply={(segment) => setDraft(segment, state)}
                />
              )}
              <EditedRequestFields
                request={stored.request}
                rename={(title) => keepSegment(env, key, { ...stored, request: withTitle(stored.request, title) })}
              />
            </>
          }
          when={
            <WhenField
              id="segment-start"
              later={later}
              change={(time) => keepSegment(env, key, { ...stored, later: time })}
              offersAutoApply={proposes && !stored.request && canApplyOnApproval(env)}
            />
          }
          reason={reason}
          setReason={setReason}
          error={failure?.error}
          busy={busy}
          unconfirmed={stored.unconfirmed}
          discard={() => setDraft(undefined)}
        >
          <ActionButton
            verb="segment.put"
            env={env}
            of={saved}
            class="btn primary"
            type="submit"
            busy={busy}
            disabled={overtaken || Boolean(obstacle)}
            describedBy={overtaken ? "merge" : obstacle ? "mend" : undefined}
          >
            {proposes || (stored.request && later === undefined) ? "Propose" : later === undefined ? "Save" : "Schedule"}
          </ActionButton>
        </DraftBar>
      )}
    </form>
  );
}
