// The segment list and the segment editor.
import { useEffect, useState } from "preact/hooks";
import { api, ApiError } from "../api";
import type { ProblemJson } from "../api/hoist/v1/common_pb";
import type { SegmentJson, SegmentStateJson, SegmentSummaryJson } from "../api/hoist/v1/segment_pb";
import { navigate, query, screen } from "../address";
import { proposalHint, requiresChangeRequest } from "../approval";
import { summarizeDiff } from "../diff";
import { keepSegment, segmentDraftOf } from "../draft";
import { mergeSegment } from "../merge";
import { ActionButton } from "../parts/act";
import { Icon, actorName } from "../parts/basics";
import { openDialog, errorText, toast } from "../parts/dialog";
import { ErrorMessage, ListField } from "../parts/fields";
import { problemsAt } from "../problems";
import { environment, currentEnv } from "../store";
import { MergeNotice } from "./merge-notice";
import { receiptToast, changeRequestOptions } from "./schedules";
import { ClauseEditor } from "./rule-editor";

/** Referrers links to the flags and segments that use a segment. Names have the form "flag/checkout". */
function Referrers({ names }: { names: string[] }) {
  return (
    <>
      {names.map((name, i) => {
        const [, kind, key = name] = /^(flag|segment)\/(.*)$/.exec(name) ?? [];
        return (
          <>
            {i > 0 && ", "}
            <a key={name} href={kind === "segment" ? screen({ at: "segments", segment: key }) : screen({ flag: key })}>
              {key}
            </a>
          </>
        );
      })}
    </>
  );
}

/** The maximum number of keys to edit in a textarea. Browsers take seconds to render more. */
const maxEditableKeys = 20_000;

export function Segment() {
  const key = query.value.get("segment") ?? "";
  return <SegmentEditor key={`${currentEnv()}/${key}`} env={currentEnv()} segmentKey={key} />;
}

function SegmentEditor({ env, segmentKey: key }: { env: string; segmentKey: string }) {
  const [state, setState] = useState<SegmentStateJson | undefined>();
  const [missing, setMissing] = useState("");
  const [failure, setFailure] = useState<{ error: string; problems: ProblemJson[] }>();
  const [busy, setBusy] = useState(false);
  /** The server requires a change request for this edit. The next edit clears it. */
  const [rejected, setRejected] = useState(false);
  const propose = Boolean(environment.value?.policy?.protected) || rejected;
  /** Who saved the segment since the draft began, once a save has failed for that reason. */
  const [authors, setAuthors] = useState("");
  const load = async () => {
    const answer = await api.read("SegmentService/Get", { environment: env, key });
    setState(answer.state);
    return answer.state;
  };
  useEffect(() => void load().catch((e: unknown) => setMissing(errorText(e))), []);
  if (!state) {
    return missing ? (
      <div class="empty">
        <h1>
          Segment {key} not found in {env}
        </h1>
        <p class="muted">{missing}</p>
        <a class="btn" href={screen({ at: "segments" })}>
          All segments
        </a>
      </div>
    ) : null;
  }
  const stored = segmentDraftOf(env, key);
  const base = stored?.base ?? state;
  const saved = base.segment ?? {};
  const draft = stored?.segment ?? saved;
  const overtaken = Number(state.revision) > Number(base.revision);
  const problems = failure?.problems ?? [];
  const setDraft = (segment: SegmentJson, from = base) => {
    keepSegment(env, key, { segment, base: from });
    setRejected(false);
    setFailure(undefined);
  };
  const rules = draft.rules ?? [];
  const setRules = (next: SegmentJson["rules"]) => setDraft({ ...draft, rules: next });
  const large = (saved.include?.length ?? 0) + (saved.exclude?.length ?? 0) > maxEditableKeys;
  /** loadNewer reports whether another version was saved since the draft began. The merge notice then shows it. */
  const loadNewer = async () => {
    const { versions } = await api.read("SegmentService/History", { environment: env, key, limit: 20 });
    setAuthors([...new Set(versions?.filter((v) => Number(v.revision) > Number(base.revision)).map((v) => actorName(v.actor)))].join(" and "));
    return (await load())?.revision !== base.revision;
  };
  const submit = async (e: Event) => {
    e.preventDefault();
    if (busy || !stored || overtaken) {
      return;
    }
    setBusy(true);
    setFailure(undefined);
    try {
      const { receipt } = await api.write("SegmentService/Put", { environment: env, segment: draft, write: { expectedRevision: base.revision, ...(propose ? { changeTitle: `Segment ${key}`.slice(0, 120) } : {}) } });
      const next = receipt?.changeId ? base : { ...base, segment: draft, revision: receipt?.objectRevision };
      const current = segmentDraftOf(env, key); // it may have been edited during the request
      keepSegment(env, key, current && current !== stored ? { segment: current.segment, base: next } : undefined);
      setState(next);
      toast.value = receiptToast(receipt, `Saved: ${key}`);
    } catch (err) {
      if (!propose && requiresChangeRequest(err)) {
        setRejected(true);
        setFailure({ error: proposalHint(err), problems: [] });
      } else if (!(err instanceof ApiError && err.code === "CONFLICT" && (await loadNewer().catch(() => false)))) {
        setFailure({ error: errorText(err), problems: err instanceof ApiError ? err.problems : [] });
      }
    }
    setBusy(false);
  };
  const members = (list: "include" | "exclude", label: string) => (
    <ListField
      id={list}
      label={`${label} (${(draft[list]?.length ?? 0).toLocaleString("en")})`}
      rows={6}
      placeholder="One key per line"
      items={draft[list] ?? []}
      stored={saved[list]}
      error={problemsAt(problems, `/${list}`)[0]?.message}
      change={(items) => setDraft({ ...draft, [list]: items })}
    />
  );
  const clause = { attribute: "", operator: "in", values: [] };
  return (
    <form onSubmit={submit}>
      <div class="title">
        <div>
          <h1>{key}</h1>
          <p>{saved.description || saved.name}</p>
        </div>
      </div>
      <div class="split">
        <div class="stack wide">
          <section class="stack" aria-labelledby="lists">
            <h2 id="lists">Members</h2>
            {large ? (
              <p class="muted">
                {(saved.include?.length ?? 0).toLocaleString("en")} keys are included and {(saved.exclude?.length ?? 0).toLocaleString("en")} are excluded. To edit lists of this size, use the CLI: <code>hoist segment add</code>.
              </p>
            ) : (
              <div class="cols">
                {members("include", `Included, by ${saved.by || "targetingKey"}`)}
                {members("exclude", "Excluded")}
              </div>
            )}
          </section>
          <section class="stack" aria-labelledby="rules">
            <div class="head">
              <h2 id="rules">Also include users who match any of these rules</h2>
              <div class="btns">
                <button class="btn" type="button" onClick={() => setRules([...rules, { if: [clause] }])}>
                  <Icon name="plus" />
                  Add a rule
                </button>
              </div>
            </div>
            {rules.length > 0 && (
              <ol class="rules">
                {rules.map((rule, i) => {
                  const clauses = rule.if ?? [];
                  const put = (next: typeof clauses) => setRules(next.length > 0 ? rules.map((r, j) => (j === i ? { ...r, if: next } : r)) : rules.filter((_, j) => j !== i));
                  return (
                    <li class="rule" key={i}>
                      <span class="n">{i + 1}</span>
                      <div class="body">
                        {clauses.map((c, j) => (
                          <ClauseEditor
                            key={j}
                            clause={c}
                            word={j === 0 ? "If" : "and"}
                            before={saved.rules?.[i]?.if?.[j]}
                            fresh={c.attribute === ""}
                            problems={problemsAt(problems, `/rules/${i}/if/${j}`)}
                            change={(next) => put(clauses.map((x, n) => (n === j ? next : x)))}
                            remove={() => put(clauses.filter((_, n) => n !== j))}
                          />
                        ))}
                      </div>
                      <div class="btns">
                        <button class="btn quiet" type="button" aria-label={`Add a clause to rule ${i + 1}`} onClick={() => put([...clauses, clause])}>
                          And …
                        </button>
                      </div>
                    </li>
                  );
                })}
              </ol>
            )}
          </section>
        </div>
        <aside class="stack sticky" aria-labelledby="used">
          <h2 id="used">Used by</h2>
          <p>{state.referrers?.length ? <Referrers names={state.referrers} /> : <span class="muted">No flag or segment uses this segment.</span>}</p>
          {stored && (
            <div class="panel stack">
              <h2>Not saved yet</h2>
              <p class="small muted">This change affects {state.referrers?.length ?? 0} {state.referrers?.length === 1 ? "flag or segment" : "flags and segments"}.</p>
              {overtaken && (
                <MergeNotice
                  key={state.revision}
                  headline={`${authors || "Another user"} changed ${key}`}
                  changes={summarizeDiff("segment", saved, state.segment ?? {})}
                  merge={(choices) => mergeSegment(saved, draft, state.segment ?? {}, choices)}
                  apply={(segment) => setDraft(segment, state)}
                />
              )}
              <ErrorMessage text={failure?.error} reveal />
              <div class="act">
                <p>
                  <b>{key}</b> is not saved
                </p>
                <button class="btn" type="button" onClick={() => setDraft(saved)}>
                  Discard
                </button>
                <ActionButton verb="segment.put" env={env} class="btn primary" type="submit" busy={busy} disabled={overtaken} describedBy={overtaken ? "merge" : undefined}>
                  {propose ? "Propose" : "Save"}
                </ActionButton>
              </div>
            </div>
          )}
        </aside>
      </div>
    </form>
  );
}

function newSegment(env: string): void {
  openDialog({
    title: `New segment in ${env}`,
    text: "The new segment is empty.",
    field: { label: "Key, such as beta-testers", required: true },
    action: changeRequestOptions(env, "").write ? "Propose" : "Create",
    act: async (key) => {
      try {
        const { receipt } = await api.write("SegmentService/Put", { environment: env, segment: { key }, write: { expectedRevision: "0", ...changeRequestOptions(env, `New segment ${key}`).write } });
        navigate(screen(receipt?.changeId ? { review: receipt.changeId } : { at: "segments", segment: key }));
        toast.value = receiptToast(receipt, `Created: ${key}`);
      } catch (e) {
        throw e instanceof ApiError && e.code === "EXISTS" ? new Error(`Segment ${key} already exists in ${env}. Choose another key.`) : e;
      }
    },
  });
}

export function Segments() {
  const env = currentEnv();
  const revision = environment.value?.revision;
  const [list, setList] = useState<SegmentSummaryJson[] | undefined>();
  useEffect(() => {
    let stale = false;
    const load = async () => {
      const all: SegmentSummaryJson[] = [];
      for (let pageToken = ""; ; ) {
        const page = await api.read("SegmentService/List", { environment: env, pageSize: 1000, pageToken });
        all.push(...(page.segments ?? []));
        pageToken = page.nextPageToken ?? "";
        if (!pageToken) {
          return all;
        }
      }
    };
    load()
      .then((all) => !stale && setList(all))
      .catch(() => undefined); // the banner reports connection errors
    return () => {
      stale = true;
    };
  }, [env, revision]);
  return (
    <>
      <div class="title">
        <div>
          <h1>Segments</h1>
          <p>Reusable sets of users that rules can refer to.</p>
        </div>
        <ActionButton verb="segment.put" env={env} class="btn primary" onClick={() => newSegment(env)}>
          <Icon name="plus" />
          New segment
        </ActionButton>
      </div>
      {list?.length === 0 && (
        <div class="empty">
          <h3>No segments in {env}</h3>
          <p class="muted">Define a set of users once, and target it from any flag.</p>
          <code class="small">hoist segment create beta-testers --include user-1</code>
        </div>
      )}
      {Boolean(list?.length) && (
        <div class="scroll" role="region" tabIndex={0} aria-label="Segments">
          <table class="table">
            <thead>
              <tr>
                <th scope="col">Segment</th>
                <th scope="col" class="num">
                  Included keys
                </th>
                <th scope="col">Used by</th>
              </tr>
            </thead>
            <tbody>
              {list?.map(({ state, included }) => (
                <tr key={state?.segment?.key}>
                  <th scope="row">
                    <a href={screen({ at: "segments", segment: state?.segment?.key })}>{state?.segment?.key}</a>
                    <span class="muted small what">{state?.segment?.name || state?.segment?.description}</span>
                  </th>
                  <td class="num">{(included ?? 0).toLocaleString("en")}</td>
                  <td>{state?.referrers?.length ? <Referrers names={state.referrers} /> : <span class="muted">unused</span>}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </>
  );
}
