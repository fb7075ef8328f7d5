// Try somebody: what one person gets from a flag, and which rule decides.
import { signal } from "@preact/signals";
import { useEffect, useState } from "preact/hooks";
import { api } from "../api";
import type { ExplainResponseJson, ExplainStepJson } from "../api/hoist/v1/evaluation_pb";
import type { ClauseJson, FlagJson } from "../api/hoist/v1/flag_pb";
import { ruleName } from "../gets";
import { reason } from "../parts/dialog";
import { here } from "../store";

/** Whom somebody tries the flags with. It stays while they go from flag to flag, and is written nowhere. */
export const person = signal<Record<string, string>>({ targetingKey: "" });

const numbers = new Set(["lt", "lte", "gt", "gte", "modulo"]);

/** typed gives an attribute the type that the flag's conditions compare it with. */
function typed(text: string, clause: ClauseJson | undefined): string | number | boolean {
  const values = clause?.values ?? [];
  const asNumber = numbers.has(clause?.operator ?? "") || (values.length > 0 && values.every((v) => typeof v === "number"));
  if (asNumber && text.trim() !== "" && Number.isFinite(Number(text))) {
    return Number(text);
  }
  return values.some((v) => typeof v === "boolean") && /^(true|false)$/.test(text) ? text === "true" : text;
}

const ungrouped = (c: ClauseJson): ClauseJson[] => (c.operator === "any" || c.operator === "all" ? (c.clauses ?? []).flatMap(ungrouped) : [c]);

const clausesOf = (flag: FlagJson) => (flag.rules ?? []).flatMap((r) => r.if ?? []).flatMap(ungrouped);

/** attributesOf are those that decide about this flag, besides the person. */
const attributesOf = (flag: FlagJson) => [
  ...new Set(
    [...clausesOf(flag).map((c) => (c.operator === "segment" ? "" : (c.attribute ?? ""))), ...[flag.default, ...(flag.rules ?? []).map((r) => r.then)].map((s) => s?.split?.by ?? "")].filter(
      (a) => a !== "" && a !== "targetingKey",
    ),
  ),
];

/** useExplanation asks the server why this person gets what they get, a moment after the last key. */
export function useExplanation(key: string, flag: FlagJson, revision: string | undefined) {
  const [answer, setAnswer] = useState<ExplainResponseJson | undefined>();
  const [error, setError] = useState("");
  const somebody = person.value;
  useEffect(() => {
    if (!somebody.targetingKey) {
      setAnswer(undefined);
      setError("");
      return;
    }
    const context = Object.fromEntries(
      Object.entries(somebody)
        .filter(([, text]) => text !== "")
        .map(([name, text]) => [name, name === "targetingKey" ? text : typed(text, clausesOf(flag).find((c) => c.attribute === name))]),
    );
    let stale = false;
    const timer = setTimeout(async () => {
      try {
        const explained = await api.explain({ environment: here(), key, context });
        if (!stale) {
          setAnswer(explained);
          setError("");
        }
      } catch (e) {
        if (!stale) {
          setAnswer(undefined);
          setError(reason(e));
        }
      }
    }, 120);
    return () => {
      stale = true;
      clearTimeout(timer);
    };
  }, [key, revision, here(), somebody]);
  return { answer, error };
}

/** verdict says why a rule decided, or did not, for the person that is tried. */
export function verdict(step: ExplainStepJson | undefined): { text: string; decides: boolean } | undefined {
  if (!step || step.outcome === "not-reached" || step.outcome === "skipped") {
    return undefined;
  }
  const who = person.value.targetingKey;
  if (step.outcome === "match") {
    const at = step.bucket && (100 * (step.bucket.hash ?? 0)) / 2 ** 32;
    return { decides: true, text: at === undefined ? "Decides" : `Decides: ${step.bucket?.key} is at ${at.toFixed(1)}\u00a0%, where people get ${step.bucket?.variant}` };
  }
  const failed = step.clauses?.find((c) => !c.result);
  if (failed?.operator === "segment") {
    return { decides: false, text: `Does not fit: ${who} is ${failed.negate ? "" : "not "}in ${failed.asked?.replace(/[["\]]/g, "")}` };
  }
  return { decides: false, text: failed ? `Does not fit: ${failed.attribute} is ${failed.state === "missing" ? "not known" : failed.seen}` : "Does not fit" };
}

export function TrySomebody({ flag, answer, error }: { flag: FlagJson; answer: ExplainResponseJson | undefined; error: string }) {
  const names = ["targetingKey", ...attributesOf(flag)];
  const result = answer?.evaluation;
  const deciding = answer?.steps?.find((s) => s.outcome === "match" && s.kind === "rule");
  const rule = flag.rules?.find((r) => r.id === deciding?.id);
  return (
    <div class="panel stack">
      <h2 id="try">Try somebody</h2>
      <div class="answer" aria-live="polite">
        {result ? (
          <>
            <span class="muted">{person.value.targetingKey} gets</span>
            <output>{result.variant || "the value in your code"}</output>
            <span class="small">
              {result.reason === "DISABLED" ? "because the flag is off" : rule ? `by the rule ${ruleName(rule)}` : result.reason === "PREREQUISITE_FAILED" ? "because a flag it needs is off" : "as everybody else"}
            </span>
          </>
        ) : (
          <span class="muted">{error || "Type who it is, and see what they get and why."}</span>
        )}
      </div>
      <form class="attrs" aria-label="Somebody" onSubmit={(e) => e.preventDefault()}>
        {names.map((name, i) => (
          <>
            <label for={`attribute-${i}`}>{name === "targetingKey" ? "Person" : name}</label>
            <input
              id={`attribute-${i}`}
              autocomplete="off"
              placeholder={name === "targetingKey" ? "user-1" : ""}
              value={person.value[name] ?? ""}
              onInput={(e) => (person.value = { ...person.value, [name]: e.currentTarget.value })}
            />
          </>
        ))}
      </form>
    </div>
  );
}
