// What is written and not saved yet, and the one place that saves it.
import { useEffect, useState } from "preact/hooks";
import { api, Refusal } from "../api";
import type { FlagStateJson } from "../api/hoist/v1/flag_pb";
import { difference } from "../changes";
import { type Draft, draftOf, finished, keep, merge, unfinished } from "../draft";
import { Fact, Icon, person } from "../parts/basics";
import { reason, toast } from "../parts/dialog";
import { environments, refresh, take } from "../store";
import { Touched, useTouched } from "./touched";

const isProtected = (env: string) => environments.value.find((e) => e.key === env)?.policy?.protected ?? false;

/** save writes a draft, or proposes it where others have to agree. It answers why it could not. */
export async function save(env: string, key: string, why: string): Promise<string> {
  const draft = draftOf(env, key);
  if (!draft || unfinished(draft.flag, draft.base.flag).length > 0) {
    return "";
  }
  const flag = finished(draft);
  const what = why.trim() || `${key}: ${difference(draft.base.flag, flag).join("; ")}`;
  const title = isProtected(env) ? { changeTitle: [...what].slice(0, 120).join("") } : {};
  try {
    const { state, receipt } = await api.put({ environment: env, flag, write: { expectedRevision: draft.base.revision, comment: why.trim(), ...title } });
    keep(env, key, undefined);
    take(env, state);
    toast.value = { text: receipt?.changeId ? "Proposed. It happens when somebody has agreed: see Reviews." : `Saved: ${key}` };
    return "";
  } catch (e) {
    if (e instanceof Refusal && e.code === "CONFLICT") {
      await refresh(env, key); // what others saved stands beside the draft then
      return "";
    }
    if (e instanceof Refusal && e.problems.length > 0) {
      keep(env, key, { ...draft, problems: e.problems.map((p) => ({ ...p, field: p.field?.replace(/^\/flag(?=\/)/, "") })) });
    }
    return reason(e);
  }
}

/** Meanwhile says who changed the flag since the draft was begun, and puts the draft on top of it. */
function Meanwhile({ env, draft, state }: { env: string; draft: Draft; state: FlagStateJson }) {
  const key = state.flag?.key ?? "";
  const [who, setWho] = useState("Somebody");
  useEffect(() => {
    let stale = false;
    void api
      .history({ environment: env, key, limit: 20 })
      .then(({ versions }) => {
        const since = (versions ?? []).filter((v) => Number(v.revision) > Number(draft.base.revision));
        if (!stale && since.length > 0) {
          setWho([...new Set(since.map((v) => person(v.actor)))].join(" and "));
        }
      })
      .catch(() => undefined); // what changed is known without it
    return () => {
      stale = true;
    };
  }, [state.revision]);
  return (
    <div class="note" role="alert">
      <Icon name="warn" />
      <div>
        <b>{who} changed this flag while you were writing:</b> {difference(draft.base.flag, state.flag).join("; ")}. Yours is not lost.
      </div>
      <div class="btns">
        <button class="btn" type="button" onClick={() => keep(env, key, { flag: merge(draft.base.flag ?? {}, draft.flag, state.flag ?? {}), base: state, problems: [] })}>
          Add mine to it
        </button>
      </div>
    </div>
  );
}

interface UnsavedProps {
  env: string;
  state: FlagStateJson;
  draft: Draft;
  why: string;
  setWhy: (why: string) => void;
  error: string;
  busy: boolean;
  save: () => void;
}

export function Unsaved({ env, state, draft, why, setWhy, error, busy, save }: UnsavedProps) {
  const key = state.flag?.key ?? "";
  const overtaken = state.revision !== draft.base.revision;
  const open = unfinished(draft.flag, draft.base.flag);
  const flag = finished(draft);
  const changes = difference(draft.base.flag, flag);
  const touched = useTouched(env, { flag }, open.length === 0);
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
      <ul class="facts">
        {changes.map((line) => (
          <Fact key={line} icon="plus">
            {line}
          </Fact>
        ))}
        {!draft.flag.enabled && (
          <Fact icon="warn">
            The flag is off, so nobody notices.{" "}
            <button class="link" type="button" onClick={() => keep(env, key, { ...draft, flag: { ...draft.flag, enabled: true } })}>
              Turn it on too
            </button>
          </Fact>
        )}
      </ul>
      {touched && <Touched flag={flag} answer={touched} />}
      {overtaken && <Meanwhile env={env} draft={draft} state={state} />}
      <div class="field">
        <label for="why">What is it for? Your colleagues read this first</label>
        <input id="why" autocomplete="off" maxLength={120} value={why} onInput={(e) => setWhy(e.currentTarget.value)} />
      </div>
      {error && (
        <p class="error" role="alert">
          <Icon name="warn" />
          <span>{error}</span>
        </p>
      )}
      <div class="act">
        <p>
          <b>{changes.length}</b> {changes.length === 1 ? "change" : "changes"} not saved
          {touched?.people ? `, for ${touched.changed ?? 0} of ${touched.people} people` : ""}
        </p>
        <button class="btn" type="button" onClick={() => keep(env, key, undefined)}>
          Discard
        </button>
        <button class="btn primary" aria-busy={busy} aria-disabled={overtaken || open.length > 0} aria-describedby={open.length > 0 ? "mend" : undefined}>
          {isProtected(env) ? "Propose" : "Save"}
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
