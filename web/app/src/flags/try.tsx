// Evaluates flags for a typed context, and explains which rule matched.
import { signal } from "@preact/signals";
import { Fragment } from "preact";
import { useCallback, useEffect, useLayoutEffect, useMemo, useState } from "preact/hooks";
import { api } from "../server/api";
import type { EvaluationJson, ExplainClauseJson, ExplainStepJson, ForecastJson } from "../api/hoist/v1/evaluation_pb";
import type { ClauseJson, FlagJson, FlagStateJson } from "../api/hoist/v1/flag_pb";
import type { SegmentJson } from "../api/hoist/v1/segment_pb";
import { navigate, href, query, screen } from "../shared/address";
import { attributesOf, describeReason, clausesOf, type Context, contextOf, missingAttributes, parseContext } from "./context";
import { listSegments } from "./mentions";
import { formatInstant } from "../shared/local-time";
import { CodeText, Variant } from "../parts/basics";
import { errorText, toast } from "../parts/dialog";
import { TextField } from "../parts/fields";
import { copyText } from "../parts/copy";
import { listNames } from "../shared/format";
import { TimeField } from "../parts/time-field";
import { environment, flags, currentEnv } from "../server/store";
import { useReportedTypes } from "./suggestions";
import { Cause } from "./timeline";
import { ResultsByFlag } from "./try-results";

/** The typed context. It is kept across screens. */
export const typedContext = signal<Record<string, string>>({ targetingKey: "" });

/** The context as JSON. While it is set, it replaces the typed attributes. */
const jsonContext = signal<string | undefined>(undefined);

/** The targeting key of the last evaluated context. */
const evaluatedKey = signal("");

const attributePrefix = "user.";

/** contextParameters returns the URL parameters that hold the context. Those that do not apply are undefined. */
function contextParameters(): Record<string, string | undefined> {
  const json = jsonContext.value;
  const typed = Object.entries(typedContext.value).map(
    ([name, text]) => [attributePrefix + name, (json === undefined && text) || undefined] as const,
  );
  return { ...Object.fromEntries(typed), context: json || undefined };
}

/** Servers and proxies reject longer URLs, so a larger context stays out of the address. */
const maxLinkLength = 4000;

/** contextLink returns the address of the screen with the context, or undefined if it would be too long. */
const contextLink = () => [href({ env: currentEnv(), ...contextParameters() })].find((link) => link.length <= maxLinkLength);

/** editContext keeps the context in the address, so that the address is a link to the result. */
function editContext(typed: Record<string, string>, json: string | undefined): void {
  typedContext.value = typed;
  jsonContext.value = json;
  navigate(contextLink() ?? href(Object.fromEntries(Object.keys(contextParameters()).map((name) => [name, undefined]))), true);
}

function readLinkedContext(): void {
  const typed = [...query.value].filter(([name]) => name.startsWith(attributePrefix));
  if (typed.length > 0 || query.value.has("context")) {
    typedContext.value = Object.fromEntries(typed.map(([name, text]) => [name.slice(attributePrefix.length), text]));
    jsonContext.value = query.value.get("context") ?? undefined;
  }
}

function CopyLink() {
  const link = contextLink();
  const copy = async (url: string) => {
    toast.value = (await copyText(url))
      ? { text: "Link copied. It contains the user's attributes." }
      : { harm: true, text: `Copy this link: ${url}` };
  };
  return link ? (
    <button class="link small" type="button" onClick={() => void copy(new URL(link, location.href).href)}>
      Copy link
    </button>
  ) : null;
}

/** useSegments loads the environment's segments if a flag uses one, because their rules read attributes too. */
function useSegments(flags: FlagJson[]): SegmentJson[] {
  const [segments, setSegments] = useState<SegmentJson[]>([]);
  const wanted = useMemo(() => flags.some((f) => clausesOf(f, []).some((c) => c.operator === "segment")), [flags]);
  useEffect(() => {
    let stale = false;
    if (wanted) {
      void listSegments(currentEnv(), "")
        .then((all) => !stale && setSegments(all))
        .catch(() => undefined); // the banner reports connection errors
    }
    return () => {
      stale = true;
    };
  }, [wanted, currentEnv(), environment.value?.declaredRevision]);
  return segments;
}

/** useEvaluation evaluates the typed context on the server, debounced. */
function useEvaluation<Answer>(flags: FlagJson[], about: string, ask: (context: Context) => Promise<Answer>) {
  const [answer, setAnswer] = useState<Answer | undefined>();
  const [error, setError] = useState("");
  const [evaluated, setEvaluated] = useState<Context>({});
  useLayoutEffect(readLinkedContext, []);
  const segments = useSegments(flags);
  const clauses = useMemo(() => flags.flatMap((f) => clausesOf(f, segments)), [flags, segments]);
  const typed = typedContext.value;
  const typesOf = useReportedTypes();
  const json = jsonContext.value;
  useEffect(() => {
    if (!(json?.trim() ?? typed.targetingKey)) {
      setAnswer(undefined);
      setError("");
      return;
    }
    let stale = false;
    const timer = setTimeout(async () => {
      try {
        const context = json === undefined ? contextOf(typed, clauses, typesOf) : parseContext(json);
        const answered = await ask(context);
        if (!stale) {
          evaluatedKey.value = typeof context.targetingKey === "string" ? context.targetingKey : "This context";
          setAnswer(answered);
          setEvaluated(context);
          setError("");
        }
      } catch (e) {
        if (!stale) {
          setAnswer(undefined);
          setError(errorText(e));
        }
      }
    }, 120);
    return () => {
      stale = true;
      clearTimeout(timer);
    };
  }, [about, currentEnv(), environment.value?.revision, typed, json, segments, Object.keys(typed).map(typesOf).join(" ")]);
  const missingNames = useCallback(
    (result: EvaluationJson, flag: FlagJson) => listNames(missingAttributes(result, flag, segments, evaluated)),
    [segments, evaluated],
  );
  return { answer, error, clauses, missingNames };
}

/** withPrerequisites returns a flag and its prerequisites at any depth, because their rules read attributes too. */
function withPrerequisites(flag: FlagJson): FlagJson[] {
  const found = new Set([flag]);
  for (const { prerequisites = [] } of found) {
    prerequisites.flatMap((p) => flags.value.get(currentEnv())?.get(p.flag ?? "")?.flag ?? []).forEach((f) => found.add(f));
  }
  return [...found];
}

/** useExplanation explains the evaluation of one flag for the typed context, now or at a future time. */
export function useExplanation(key: string, state: FlagStateJson | undefined) {
  const [futureTime, setFutureTime] = useState<string>();
  const evaluation = useEvaluation(withPrerequisites(state?.flag ?? {}), `${key} ${state?.revision} ${futureTime}`, async (context) => ({
    ...(await api.read("EvaluationService/Explain", { environment: currentEnv(), key, context, futureTime })),
    at: futureTime,
  }));
  return { ...evaluation, futureTime, setFutureTime };
}

const bucketPercent = (hash = 0) => `${((100 * hash) / 2 ** 32).toFixed(1)}\u00a0%`;

/** describeOutcome describes why a rule did or did not match. It returns undefined for a rule that was not evaluated. */
export function describeOutcome(step: ExplainStepJson | undefined): { text: string; decides: boolean } | undefined {
  if (!step || step.outcome === "not-reached" || step.outcome === "skipped") {
    return undefined;
  }
  if (step.outcome === "match") {
    const { bucket } = step;
    return {
      decides: true,
      text: bucket ? `Matches: the bucket of ${bucket.key} is at ${bucketPercent(bucket.hash)}, which serves ${bucket.variant}` : "Matches",
    };
  }
  const failed = step.clauses?.find((c) => !c.result);
  if (failed) {
    return { decides: false, text: `Does not match: ${describeMismatch(failed)}` };
  }
  return {
    decides: false,
    text: step.bucket ? `Matches, but the bucket of ${step.bucket.key} falls through to the next rule` : `Does not apply: ${step.why}`,
  };
}

/** What a comparison reads, by its operators. */
const expectedTypes: [operators: RegExp, type: string][] = [
  [/^(before|after)$/, "a time, such as 2026-12-31T00:00:00Z"],
  [/^([lg]te?|modulo)$/, "a number"],
  [/^semver-/, "a version, such as 1.2.3"],
  [/^cidr$/, "an IP address"],
  [/-with$|^(contains|matches)$/, "a string"],
];

/** describeMismatch describes why a clause did not match. */
function describeMismatch(c: ExplainClauseJson): string {
  switch (c.operator) {
    case "segment":
      return c.membership || "its segment does not exist";
    case "any":
    case "all":
      return (c.clauses ?? [])
        .filter((inner) => Boolean(inner.result) === Boolean(c.negate))
        .map((inner) => (c.negate ? `${inner.attribute || "a group"} matches` : describeMismatch(inner)))
        .join(", and ");
    case "prerequisite":
      return `${c.attribute} serves ${c.seen || "nothing"}`;
  }
  if (c.state === "missing") {
    return `${c.attribute} is missing`;
  }
  if (c.state === "unusable") {
    const expected = expectedTypes.find(([operators]) => operators.test(c.operator ?? ""))?.[1] ?? "the type that the clause compares";
    return `${c.attribute} is ${c.seen}, which cannot be read as ${expected}`;
  }
  return c.operator === "share" ? `${c.seen} is ${c.negate ? "" : "not "}in the bucket range` : `${c.attribute} is ${c.seen}`;
}

/** ContextForm edits the context as one field per attribute that the clauses read, or as JSON. */
function ContextForm({ clauses }: { clauses: ClauseJson[] }) {
  const json = jsonContext.value;
  const typed = contextOf(typedContext.value, clauses, useReportedTypes());
  const names = useMemo(() => attributesOf(clauses), [clauses]);
  const toggle = () =>
    editContext(typedContext.value, json !== undefined ? undefined : Object.keys(typed).length > 0 ? JSON.stringify(typed, null, 2) : "");
  return (
    <>
      {json === undefined ? (
        <Attributes names={names} />
      ) : (
        <div class="code-field">
          <TextField
            id="context-json"
            label="Context as JSON"
            rows={7}
            spellcheck={false}
            placeholder='For example: {"targetingKey": "user-1", "plan": "pro"}'
            value={json}
            change={(text) => editContext(typedContext.value, text)}
          />
        </div>
      )}
      <button class="link small context-mode" type="button" onClick={toggle}>
        {json === undefined ? "Paste JSON" : "Use fields"}
      </button>
    </>
  );
}

function Attributes({ names }: { names: string[] }) {
  return (
    <form class="attrs" aria-label="Context" onSubmit={(e) => e.preventDefault()}>
      {["targetingKey", ...names].map((name, i) => (
        <Fragment key={name}>
          <label for={`attribute-${i}`}>{name === "targetingKey" ? "Targeting key" : name}</label>
          <input
            id={`attribute-${i}`}
            autocomplete="off"
            placeholder={name === "targetingKey" ? "user-42" : undefined}
            value={typedContext.value[name] ?? ""}
            onInput={(e) => editContext({ ...typedContext.value, [name]: e.currentTarget.value }, undefined)}
          />
        </Fragment>
      ))}
    </form>
  );
}

/** Forecast names the planned changes that decide a future result, and what the result assumes. */
function Forecast({ of: { decidingChanges = [], assumptions = [] } }: { of: ForecastJson }) {
  return (
    <>
      {decidingChanges.map((change) => (
        <span key={change.key} class="small">
          after the <Cause of={change} />
          {change.at && ` on ${formatInstant(change.at)}`}
        </span>
      ))}
      {assumptions.length > 0 && (
        <span class="small muted">
          This assumes: <CodeText text={assumptions.join(" ")} />
        </span>
      )}
    </>
  );
}

export function TryPanel({
  flag,
  edited,
  tried: { answer, error, clauses, missingNames, futureTime, setFutureTime },
}: {
  flag: FlagJson;
  edited: boolean;
  tried: ReturnType<typeof useExplanation>;
}) {
  const result = answer?.evaluation;
  const missing = result && missingNames(result, flag);
  const bucket = answer?.steps?.filter((s) => s.bucket && s.outcome !== "not-reached").at(-1)?.bucket;
  const unmet = answer?.steps?.find((s) => s.kind === "prerequisite" && s.outcome === "no-match");
  return (
    <div class="panel stack">
      <h2 id="try">View as user</h2>
      <ContextForm clauses={clauses} />
      <div class="answer" aria-live="polite">
        {result ? (
          <>
            <span class="muted">
              {answer.at && `On ${formatInstant(answer.at)}, `}
              {evaluatedKey.value} gets
            </span>
            <p>
              <output>
                <Variant name={result.variant} />
              </output>
              <b>{missing && ` without ${missing}`}</b>
            </p>
            {unmet ? (
              <span class="small">
                because the prerequisite <a href={screen({ flag: unmet.id })}>{unmet.id}</a> is not met: {unmet.why}
              </span>
            ) : (
              <span class="small">{describeReason(result, flag, answer.at ? "" : evaluatedKey.value)}</span>
            )}
            {bucket && (
              <span class="small">
                The bucket of {bucket.key} is at {bucketPercent(bucket.hash)}.
              </span>
            )}
            {missing && <b class="small">Enter {missing} above. hoist does not look up attributes by the key.</b>}
            {answer.forecast && <Forecast of={answer.forecast} />}
            {edited && <span class="small muted">This is the saved flag, without your draft.</span>}
          </>
        ) : (
          error && <span class="muted">{flag.archived ? "The flag is archived, so every user gets the default in your code." : error}</span>
        )}
      </div>
      {(result || futureTime) && (
        <TimeField id="future-time" label="At a future time (optional)" value={futureTime} change={setFutureTime} />
      )}
      {result && (
        <div class="head">
          <a class="small" href={screen({ at: "try", ...(contextLink() && contextParameters()) })}>
            All flags for this user
          </a>
          <CopyLink />
        </div>
      )}
    </div>
  );
}

/** Try evaluates all flags for one user. */
export function Try() {
  const env = currentEnv();
  const known = flags.value.get(env);
  const all = useMemo(() => [...(known?.values() ?? [])].flatMap((s) => s.flag ?? []), [known]);
  const { answer, error, clauses, missingNames } = useEvaluation(all, "", (context) =>
    api.read("EvaluationService/EvaluateAll", { environment: env, context }),
  );
  // The element is reused, so that typing in the context does not render the results again before they change.
  const results = useMemo(
    () =>
      answer && (
        <ResultsByFlag evaluations={answer.evaluations ?? []} states={known} missingNames={missingNames} user={evaluatedKey.value} />
      ),
    [answer, known, missingNames],
  );
  return (
    <>
      <div class="title">
        <div>
          <h1>View as user</h1>
          <p>Evaluate all flags in {env} for one user. Enter the attributes too, because hoist does not look them up by the key.</p>
        </div>
      </div>
      <div class="split">
        <aside class="panel stack start" aria-labelledby="context">
          <div class="head">
            <h2 id="context">Context</h2>
            {answer && <CopyLink />}
          </div>
          <ContextForm clauses={clauses} />
        </aside>
        {results ?? (
          <div class="empty">
            <h2>{error ? "Evaluation failed" : "No user entered"}</h2>
            <p class="muted">{error || "Enter the key that your application uses to identify the user."}</p>
          </div>
        )}
      </div>
    </>
  );
}
