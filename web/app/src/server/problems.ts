// The errors, warnings and blockers that the API returns.
import type { ProblemJson } from "../api/hoist/v1/common_pb";
import type { RevertNoteJson } from "../api/hoist/v1/history_pb";
import { withLocalTimes } from "../shared/local-time";

/** The name of one item, by the list that holds it. */
const itemNames = new Map(
  Object.entries({
    rules: "rule",
    if: "clause",
    clauses: "clause",
    values: "value",
    variants: "variant",
    tags: "tag",
    prerequisites: "prerequisite",
    weights: "weight",
    steps: "step",
    metrics: "metric",
    arms: "variant",
    groups: "group",
    origins: "origin",
    include: "included key",
    exclude: "excluded key",
    add: "added key",
  }),
);

/**
 * fieldPath removes the request's field, and the command of a change request, from a JSON pointer, so that it points into the flag or
 * segment.
 */
export const fieldPath = (p: ProblemJson): string => (p.field ?? "").replace(/^(\/commands\/\d+(?=\/))?(\/(flag|segment)(?=\/))?/, "");

/** problemsAt returns the problems of a field and of everything in it. */
export const problemsAt = (problems: ProblemJson[], field: string): ProblemJson[] =>
  problems.filter((p) => `${fieldPath(p)}/`.startsWith(`${field}/`));

/** messageAt joins the messages of problemsAt. It returns "" if there are none. */
export const messageAt = (problems: ProblemJson[], field: string): string =>
  problemsAt(problems, field)
    .map((p) => p.message)
    .join(" ");

/** describeProblem prefixes the message with its location: /rules/0/if/1 becomes "Rule 1, clause 2". */
export function describeProblem(p: ProblemJson): string {
  const location = fieldPath(p)
    .replace(/\/([A-Za-z]+)\/(\d+)(?=\/|$)/g, (_, list: string, index: string) => `/${itemNames.get(list) ?? list} ${Number(index) + 1}`)
    .replace(/^\/url$/, "/URL")
    .replace(/\/then$/, "")
    .slice(1)
    .replaceAll("/", ", ");
  return location ? `${location.charAt(0).toUpperCase()}${location.slice(1)}: ${p.message}` : (p.message ?? "");
}

/** asSentence capitalizes a message and ends it with a full stop. It keeps a leading key such as "new-checkout". */
export const asSentence = (message: string): string =>
  message.replace(/^[a-z](?=[a-z]*[ :,])/, (first) => first.toUpperCase()).replace(/[^.!?]$/, "$&.");

/** The headings of the warnings whose message does not stand alone, by code. */
const headings: Record<string, string | undefined> = {
  "approvals-cleared": "Approvals cleared",
  held: "Held",
  "not-measured": "Not measured",
  "too-few-approvers": "Too few approvers",
  "needs-approval": "Needs approval",
  "unknown-login": "Unknown login",
};

/**
 * warningsOf returns the warnings of a receipt or a request as data, without those that describe a normal state. A server of an earlier
 * release sends only their strings.
 */
export const warningsOf = (of: { warnings?: string[]; warningDetails?: ProblemJson[] } | undefined): ProblemJson[] =>
  of?.warningDetails?.filter((w) => !w.informational) ?? of?.warnings?.map((message) => ({ message })) ?? [];

/** The warnings whose remedy is complete without its command. */
const standaloneRemedies = new Set(["not-delivered", "stops-matching"]);

/** describeWarning returns a warning as a sentence. It omits a remedy that is a command. */
export function describeWarning(p: ProblemJson): string {
  const text = [headings[p.code ?? ""], describeProblem(p)].filter(Boolean).join(": ");
  const hasRemedy = p.remedy && (!p.command || standaloneRemedies.has(p.code ?? ""));
  return asSentence(withLocalTimes(hasRemedy ? `${text}; ${p.remedy}` : text, p.times));
}

/** describeFailure returns a blocker, or the cause of a failure, as a sentence. It omits the remedy, which is a button. */
export const describeFailure = (p: ProblemJson): string => describeWarning({ message: p.message, times: p.times });

/** objectOf returns the kind and the key of the object of a problem. Both are empty if it has none. */
export function objectOf({ object = "" }: ProblemJson = {}): { kind: string; key: string } {
  const [kind = "", ...key] = object.split("/");
  return { kind, key: key.join("/") };
}

/** revertNotes returns the notes of a revert as sentences. It omits the overrides of a flag that is not reverted. */
export function revertNotes(notes: RevertNoteJson[] = []): string[] {
  const isSkipped = ({ object, key }: RevertNoteJson) => notes.some((n) => n.kind === "skipped" && n.object === object && n.key === key);
  return [...new Set(notes.filter((n) => n.kind !== "override" || !isSkipped(n)).map((n) => asSentence(n.message ?? "")))];
}
