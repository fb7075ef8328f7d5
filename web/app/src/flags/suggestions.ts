// Suggestions for the rule editor. They are optional: if a request fails, the editor works without them and claims nothing.
import { useEffect, useState } from "preact/hooks";
import { api } from "../server/api";
import type { ClauseJson } from "../api/hoist/v1/flag_pb";
import { missingRole } from "../shared/permissions";
import { valueText } from "../shared/served";
import { currentEnv, flags } from "../server/store";

export interface Suggestion {
  value: string;
  /** Where the suggestion comes from. */
  hint?: string;
}

const maxAgeMs = 30_000;

/** Requests are shared, because a flag can have dozens of clause editors open. */
const requests = new Map<string, { at: number; response: Promise<unknown> }>();

/** useShared loads a subject of the current environment. It returns undefined for an empty subject, while loading and after a failure. */
function useShared<T>(subject: string, load: (environment: string) => Promise<T>): T | undefined {
  const key = `${currentEnv()} ${subject}`;
  const [loaded, setLoaded] = useState<{ key: string; data: T | undefined }>();
  useEffect(() => {
    let stale = false;
    if (subject) {
      if (Date.now() - (requests.get(key)?.at ?? 0) > maxAgeMs) {
        requests.set(key, { at: Date.now(), response: load(currentEnv()).catch(() => undefined) });
      }
      void requests.get(key)?.response.then((data) => !stale && setLoaded({ key, data: data as T | undefined }));
    }
    return () => {
      stale = true;
    };
  }, [key]);
  return loaded?.key === key ? loaded.data : undefined;
}

const usedClauses = (): ClauseJson[] =>
  [...(flags.value.get(currentEnv())?.values() ?? [])].flatMap((f) => (f.flag?.rules ?? []).flatMap((r) => r.if ?? []));

const maxSuggestions = 200;

/** combine appends the values that existing rules use to those that applications send. */
function combine(sent: Suggestion[], used: string[]): Suggestion[] {
  const known = new Set(["", ...sent.map((s) => s.value)]);
  return [
    ...sent,
    ...[...new Set(used)]
      .filter((value) => !known.has(value))
      .slice(0, maxSuggestions)
      .sort()
      .map((value) => ({ value, hint: "used in a rule" })),
  ];
}

const useReported = () =>
  useShared("attributes", (environment) => api.read("UsageService/List", { environment, include: ["attributes"] }))?.attributes ?? [];

/** topLevel returns the attribute that a JSON pointer such as /account/plan starts in. */
const topLevel = (attribute: string) =>
  attribute.startsWith("/") ? (attribute.split("/")[1] ?? "").replaceAll("~1", "/").replaceAll("~0", "~") : attribute;

/** useReportedTypes returns the types in which applications send an attribute. There are none for an unreported or nested attribute. */
export function useReportedTypes(): (attribute: string) => string[] {
  const reported = useReported();
  return (attribute) =>
    attribute.lastIndexOf("/") > 0 && attribute.startsWith("/") ? [] : (reported.find((a) => a.name === topLevel(attribute))?.types ?? []);
}

export function useAttributeSuggestions(): Suggestion[] {
  const sent = useReported().map((a) => ({
    value: a.name ?? "",
    hint: `${a.types?.join(" or ")}, sent by ${a.applications
      ?.map((app) => app.application)
      .slice(0, 3)
      .join(", ")}`,
  }));
  const key = sent.some((s) => s.value === "targetingKey") ? [] : [{ value: "targetingKey" }];
  return combine(
    [...key, ...sent],
    usedClauses().flatMap((c) => (c.operator === "prerequisite" ? [] : (c.attribute ?? []))),
  );
}

/** useIsUnreported reports whether applications have reported attributes in the last 24 hours, but not this one. */
export function useIsUnreported(attribute: string): boolean {
  const reported = useReported();
  return reported.length > 0 && attribute !== "" && attribute !== "targetingKey" && !reported.some((a) => a.name === topLevel(attribute));
}

/** useValueSuggestions returns the segments for a segment clause, and otherwise the known values of the clause's attribute. */
export function useValueSuggestions({ operator, attribute = "" }: ClauseJson): Suggestion[] {
  const segments = useShared(operator === "segment" ? "segments" : "", (environment) =>
    api.read("SegmentService/List", { environment, pageSize: 1000 }),
  );
  // Only reported attributes are requested, so that typing a name does not send a request per key.
  const reported = useReported().some((a) => a.name === topLevel(attribute));
  const readable = reported && operator !== "exists" && operator !== "prerequisite" && !missingRole("flag.preview", currentEnv());
  const recent = useShared(readable ? `values of ${attribute}` : "", (environment) =>
    api.read("EvaluationService/Preview", { environment, attribute }),
  );
  if (operator === "segment") {
    return (segments?.segments ?? []).map((s) => ({ value: s.state?.segment?.key ?? "", hint: s.state?.segment?.name }));
  }
  const sent = (recent?.values ?? []).map((value) => ({ value, hint: "sent in the last hour" }));
  return combine(
    sent,
    usedClauses().flatMap((c) =>
      c.attribute === attribute && c.operator === operator ? (c.values ?? []).slice(0, maxSuggestions).map(valueText) : [],
    ),
  );
}
