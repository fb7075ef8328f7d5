// Segments: who is in, and who uses it.
import { useEffect, useState } from "preact/hooks";
import { api, Refusal } from "../api";
import type { SegmentJson, SegmentStateJson, SegmentSummaryJson } from "../api/hoist/v1/segment_pb";
import { go, query, screen } from "../address";
import { segmentDifference } from "../changes";
import { mergeSegment } from "../draft";
import { Act } from "../parts/act";
import { Icon, person } from "../parts/basics";
import { ask, reason, toast } from "../parts/dialog";
import { environment, here } from "../store";
import { proposed, write } from "./planned";
import { Condition } from "./rule-editor";

/** Users names flags and segments that ask for a segment: "flag/checkout". */
function Users({ names }: { names: string[] }) {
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

const lines = (text: string) => [...new Set(text.split(/[\n,;\t]/).map((l) => l.trim()).filter(Boolean))];

function Members({ id, label, list, change }: { id: string; label: string; list: string[]; change: (list: string[]) => void }) {
  return (
    <div class="field">
      <label for={id}>
        {label} <span class="muted">({list.length.toLocaleString("en")})</span>
      </label>
      <textarea id={id} rows={6} spellcheck={false} placeholder="One a line; paste a column of a table" defaultValue={list.join("\n")} onInput={(e) => change(lines(e.currentTarget.value))} />
    </div>
  );
}

/** Lists longer than this are not put into a field: browsers take seconds for them. */
const longest = 20_000;

export function Segment() {
  const key = query.value.get("segment") ?? "";
  const env = here();
  const [state, setState] = useState<SegmentStateJson | undefined>();
  const [draft, setDraft] = useState<SegmentJson>({});
  const [missing, setMissing] = useState("");
  const [error, setError] = useState("");
  const [busy, setBusy] = useState(false);
  /** The fields keep their own text, with its blank lines: they are made anew when the lists change by other means than typing. */
  const [filled, setFilled] = useState(0);
  const fill = (now: SegmentStateJson | undefined, next: SegmentJson) => {
    setState(now);
    setDraft(next);
    setFilled((n) => n + 1);
  };
  const load = async () => {
    try {
      const answer = await api.segment({ environment: env, key });
      fill(answer.state, answer.state?.segment ?? {});
      setMissing("");
    } catch (e) {
      setMissing(reason(e));
    }
  };
  useEffect(() => {
    setState(undefined);
    void load();
  }, [env, key]);
  if (!state) {
    return missing ? (
      <div class="empty">
        <h1>
          There is no segment {key} in {env}
        </h1>
        <p class="muted">{missing}</p>
        <a class="btn" href={screen({ at: "segments" })}>
          All segments
        </a>
      </div>
    ) : null;
  }
  const saved = state.segment ?? {};
  const changed = JSON.stringify(saved) !== JSON.stringify(draft);
  const rules = draft.rules ?? [];
  const setRules = (next: SegmentJson["rules"]) => setDraft({ ...draft, rules: next });
  const large = (saved.include?.length ?? 0) + (saved.exclude?.length ?? 0) > longest;
  /** addToTheirs puts what was typed on top of what somebody saved meanwhile, and says what that was. */
  const addToTheirs = async () => {
    const [{ state: now }, { versions }] = await Promise.all([api.segment({ environment: env, key }), api.segmentHistory({ environment: env, key, limit: 20 })]);
    const theirs = now?.segment ?? {};
    const who = [...new Set(versions?.filter((v) => Number(v.revision) > Number(state.revision)).map((v) => person(v.actor)))].join(" and ");
    fill(now, mergeSegment(saved, draft, theirs));
    return `${who || "Somebody"} changed ${key} while you were writing: ${segmentDifference(saved, theirs).join("; ")}. Yours is added to it. Read it, and save again.`;
  };
  const submit = async (e: Event) => {
    e.preventDefault();
    if (busy || !changed) {
      return;
    }
    setBusy(true);
    setError("");
    try {
      const { receipt } = await api.putSegment({ environment: env, segment: draft, write: { expectedRevision: state.revision, ...write(env, `Segment ${key}`).write } });
      toast.value = proposed(receipt, `Saved: ${key}`);
      await load();
    } catch (refused) {
      setError(refused instanceof Refusal && refused.code === "CONFLICT" ? await addToTheirs().catch(reason) : reason(refused));
    }
    setBusy(false);
  };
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
            <h2 id="lists">Who is in</h2>
            {large ? (
              <p class="muted">
                {(saved.include?.length ?? 0).toLocaleString("en")} are in and {(saved.exclude?.length ?? 0).toLocaleString("en")} are out. Lists of this length change on the command line: <code>hoist segment add</code>.
              </p>
            ) : (
              <div class="cols" key={filled}>
                <Members id="include" label={`Always in, by ${saved.by || "targetingKey"}`} list={draft.include ?? []} change={(include) => setDraft({ ...draft, include })} />
                <Members id="exclude" label="Never in" list={draft.exclude ?? []} change={(exclude) => setDraft({ ...draft, exclude })} />
              </div>
            )}
          </section>
          <section class="stack" aria-labelledby="rules">
            <div class="head">
              <h2 id="rules">And everybody for whom one of these is true</h2>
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
                          <Condition
                            key={j}
                            clause={c}
                            word={j === 0 ? "If" : "and"}
                            before={saved.rules?.[i]?.if?.[j]}
                            fresh={c.attribute === ""}
                            problems={[]}
                            change={(next) => put(clauses.map((x, n) => (n === j ? next : x)))}
                            remove={() => put(clauses.filter((_, n) => n !== j))}
                          />
                        ))}
                      </div>
                      <div class="btns">
                        <button class="btn quiet" type="button" aria-label={`Add a condition to rule ${i + 1}`} onClick={() => put([...clauses, clause])}>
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
          <p>{state.referrers?.length ? <Users names={state.referrers} /> : <span class="muted">Nobody uses it.</span>}</p>
          {changed && (
            <div class="panel stack">
              <h2>Not saved yet</h2>
              <p class="small muted">It changes what people get from {state.referrers?.length ?? 0} {state.referrers?.length === 1 ? "flag or segment" : "flags and segments"}.</p>
              {error && (
                <p class="error" role="alert">
                  <Icon name="warn" />
                  <span>{error}</span>
                </p>
              )}
              <div class="act">
                <p>
                  <b>{key}</b> is not saved
                </p>
                <button class="btn" type="button" onClick={() => void load()}>
                  Discard
                </button>
                <Act verb="segment.put" env={env} class="btn primary" type="submit" busy={busy}>
                  {environment.value?.policy?.protected ? "Propose" : "Save"}
                </Act>
              </div>
            </div>
          )}
        </aside>
      </div>
    </form>
  );
}

function newSegment(env: string): void {
  ask({
    title: `New segment in ${env}`,
    text: "Nobody is in it at first.",
    field: { label: "Key, such as beta-testers", required: true },
    action: write(env, "").write ? "Propose" : "Create",
    act: async (key) => {
      try {
        const { receipt } = await api.putSegment({ environment: env, segment: { key }, write: { expectedRevision: "0", ...write(env, `New segment ${key}`).write } });
        go(screen(receipt?.changeId ? { review: receipt.changeId } : { at: "segments", segment: key }));
        toast.value = proposed(receipt, `Created: ${key}`);
      } catch (e) {
        throw e instanceof Refusal && e.code === "EXISTS" ? new Error(`${env} has a segment ${key} already. Choose another key.`) : e;
      }
    },
  });
}

export function Segments() {
  const env = here();
  const revision = environment.value?.revision;
  const [list, setList] = useState<SegmentSummaryJson[] | undefined>();
  useEffect(() => {
    let stale = false;
    const load = async () => {
      const all: SegmentSummaryJson[] = [];
      for (let pageToken = ""; ; ) {
        const page = await api.segments({ environment: env, pageSize: 1000, pageToken });
        all.push(...(page.segments ?? []));
        pageToken = page.nextPageToken ?? "";
        if (!pageToken) {
          return all;
        }
      }
    };
    load()
      .then((all) => !stale && setList(all))
      .catch(() => undefined); // the banner says that the server does not answer
    return () => {
      stale = true;
    };
  }, [env, revision]);
  return (
    <>
      <div class="title">
        <div>
          <h1>Segments</h1>
          <p>Groups of people that rules ask for.</p>
        </div>
        <Act verb="segment.put" env={env} class="btn primary" onClick={() => newSegment(env)}>
          <Icon name="plus" />
          New segment
        </Act>
      </div>
      {list?.length === 0 && (
        <div class="empty">
          <h3>No segments in {env}</h3>
          <p class="muted">A segment names people once, for all flags.</p>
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
                  People listed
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
                  <td>{state?.referrers?.length ? <Users names={state.referrers} /> : <span class="muted">nobody</span>}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </>
  );
}
