// Activity for one user: the flags whose result changed for a context, and the writes that caused it.
import { useMemo, useState } from "preact/hooks";
import { api } from "../server/api";
import type { EvaluationJson } from "../api/hoist/v1/evaluation_pb";
import type { RuleJson } from "../api/hoist/v1/flag_pb";
import type { DiffRevertResponseJson, ResultChangeJson } from "../api/hoist/v1/history_pb";
import { isBefore } from "./activity-range";
import { href, navigate, query } from "../shared/address";
import { attributesOf, clausesOf, type Context } from "../flags/context";
import { isObject, literal } from "../shared/diff-lines";
import { counted } from "../shared/format";
import { useLoaded } from "../server/loaded";
import { withLocalTimes } from "../shared/local-time";
import { When } from "../parts/basics";
import { errorText } from "../parts/dialog";
import { Diff } from "../parts/diff";
import { TextField } from "../parts/fields";
import { LoadState } from "../parts/load-state";
import { usePaged } from "../parts/paged";
import { missingRole } from "../shared/permissions";
import { ruleName } from "../shared/served";
import { environment, flags } from "../server/store";
import { parseValue } from "../shared/values";
import { type ObjectRef, parseTarget } from "../shared/versions";
import { EventAuthor, Target } from "./audit-event";
import { definitionKind } from "../reviews/differences";
import { ChangedObject, definitionChange, RevertButton } from "./activity-row";
import { EventLabel } from "./event-label";

interface Range {
  env: string;
  since: string;
  until?: string;
  plan?: DiffRevertResponseJson;
}

function readContext(key: string, attributes: string): { context?: Context; error?: string } {
  try {
    const parsed = attributes.trim() ? parseValue("object", attributes) : {};
    if (!isObject(parsed)) {
      return { error: 'Enter a JSON object, such as {"country": "DE"}.' };
    }
    if (key && "targetingKey" in parsed && parsed.targetingKey !== key) {
      return { error: "The attributes contain another targetingKey. Remove one of the two." };
    }
    return key || attributes.trim() ? { context: { ...parsed, ...(key ? { targetingKey: key } : {}) } } : {};
  } catch (e) {
    return { error: errorText(e) };
  }
}

/** resultName names a result by its variant, or else by its value. */
function resultName(result: EvaluationJson | undefined): string {
  if (!result || result.errorCode) {
    return result ? `error ${result.errorCode}` : "not defined";
  }
  const value = result.value === undefined ? "the default in your code" : literal(result.value);
  return result.variant || (value.length > 40 ? "a value" : value);
}

/** ResultSides shows the diff of the two values if the names of the results are the same. */
function ResultSides({ change: { before, after }, rules = [] }: { change: ResultChangeJson; rules?: RuleJson[] }) {
  const rule = rules.find((r) => r.id === after?.ruleId);
  const [was, is] = [resultName(before), resultName(after)];
  const sides = useMemo(() => ({ before: { value: before?.value }, after: { value: after?.value } }), [before, after]);
  return was === is ? (
    <Diff kind="flag" {...sides} />
  ) : (
    <div>
      <code>{was}</code> → <code>{is}</code>
      {after?.ruleId && <span class="muted"> by {rule ? `the rule ${ruleName(rule)}` : "a rule that no longer exists"}</span>}
    </div>
  );
}

function ResultChange({ change, flag, env, plan }: { change: ResultChangeJson; flag: string } & Omit<Range, "since">) {
  return (
    <li>
      <When at={change.at} />
      <div class="disclosure stack">
        <ResultSides change={change} rules={flags.value.get(env)?.get(flag)?.flag?.rules} />
        {change.causes?.map((cause) => {
          const { kind, key } = parseTarget(cause.target);
          const dependency = cause.target === `flag/${flag}` ? undefined : definitionKind(kind);
          const object: ObjectRef | undefined = dependency && { kind: dependency, env, key };
          return (
            <div key={cause.seq} class="head">
              <span class="muted">
                <EventLabel row={cause} />: <Target row={cause} />, <EventAuthor row={cause} />
              </span>
              {object && <RevertButton object={object} change={definitionChange(plan, object)} named />}
            </div>
          );
        })}
      </div>
    </li>
  );
}

function Results({ env, since, until, plan, context }: Range & { context: Context }) {
  const results = useLoaded(
    () => api.read("HistoryService/Changes", { environment: env, since, context, limit: 1000 }),
    JSON.stringify([env, since, context]),
    environment.value?.revision,
  );
  const { flags: changedSince = [], unknown = [], notes = [], times } = results.data ?? {};
  // The server reports the newest changes up to now, so the end of the range is applied here.
  const changed = changedSince
    .map(({ key = "", changes = [], total = 0, changedBack }) => ({
      key,
      changes: changes.filter((change) => isBefore(change.at, until)),
      omitted: total - changes.length,
      changedBack: changedBack && !until,
    }))
    .filter(({ changes, omitted }) => changes.length > 0 || omitted > 0);
  const newestFirst = [...changed].sort((a, b) => Number(b.changes.at(-1)?.revision ?? 0) - Number(a.changes.at(-1)?.revision ?? 0));
  const { shown, showMore } = usePaged(newestFirst, 25);
  return (
    <>
      <LoadState of={results} what="the results" />
      {[
        ...notes.map((note) => `Part of the range is not covered: ${note}.`),
        ...unknown.map((f) => `The results of ${f.key} are unknown for part of the range: ${f.reason}.`),
      ].map((note) => (
        <p key={note} class="note">
          {withLocalTimes(note, times)}
        </p>
      ))}
      {results.data && (
        <p class="muted" aria-live="polite">
          {changed.length > 0
            ? `${counted(changed.length, "flag")} changed for this user.`
            : `No ${unknown.length > 0 ? "other " : ""}flag changed for this user.`}
        </p>
      )}
      <ol class="timeline activity">
        {shown.map(({ key, changes, omitted, changedBack }) => {
          const object: ObjectRef = { kind: "flag", env, key };
          return (
            <ChangedObject key={key} object={object} change={definitionChange(plan, object)} at={changes.at(-1)?.at}>
              <ol class="timeline">
                {[...changes].reverse().map((change) => (
                  <ResultChange key={change.revision} change={change} flag={key} env={env} plan={plan} />
                ))}
              </ol>
              {omitted > 0 && <p class="small muted">The flag's history has {counted(omitted, "earlier change")}.</p>}
              {changedBack && <p class="small muted">Changed back: the user now gets the same result as at the start of the range.</p>}
            </ChangedObject>
          );
        })}
      </ol>
      {showMore}
    </>
  );
}

/** UserChanges keeps the context in the URL, so that a link shows the same user. */
export function UserChanges(range: Range) {
  const [key, attributes] = [query.value.get("user") ?? "", query.value.get("attributes") ?? ""];
  const [typed, setTyped] = useState<{ key: string; attributes: string }>();
  const fields = typed ?? { key, attributes };
  const { context, error } = readContext(key, attributes);
  if (missingRole("audit.read")) {
    return (
      <p class="note">The results of one user are reconstructed from the audit log, which only a token for all environments can read.</p>
    );
  }
  const used = attributesOf([...(flags.value.get(range.env)?.values() ?? [])].flatMap((state) => clausesOf(state.flag ?? {}, [])));
  const submit = (e: Event) => {
    e.preventDefault();
    navigate(href({ user: fields.key.trim(), attributes: fields.attributes.trim() || undefined }), true);
    setTyped(undefined);
  };
  const usedHint = used.length > 0 ? ` Flags read ${used.slice(0, 8).join(", ")}${used.length > 8 ? " and more" : ""}.` : "";
  return (
    <>
      <form class="activity-user" onSubmit={submit}>
        <TextField
          id="user"
          label="Targeting key"
          value={fields.key}
          change={(text) => setTyped({ ...fields, key: text })}
          spellcheck={false}
        />
        <TextField
          id="attributes"
          label="Other attributes (JSON)"
          value={fields.attributes}
          change={(text) => setTyped({ ...fields, attributes: text })}
          spellcheck={false}
          error={error}
          hint={`Enter the attributes that the user had, such as {"country": "DE"}.${usedHint}`}
        />
        <button class="btn primary">Show changes</button>
      </form>
      {context && <Results {...range} context={context} />}
    </>
  );
}
