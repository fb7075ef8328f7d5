// The impact preview: which users a draft or change request affects.
import { api } from "../server/api";
import type { PreviewResponseJson } from "../api/hoist/v1/evaluation_pb";
import type { FlagJson } from "../api/hoist/v1/flag_pb";
import { counted } from "../shared/format";
import { useLoaded } from "../server/loaded";
import { Variant } from "../parts/basics";
import { usePaged } from "../parts/paged";
import { missingRole } from "../shared/permissions";
import { applicationList, mayBeTokenId, uncoveredApplications } from "./sample-coverage";
import { ruleName } from "../shared/served";
import { currentEnv, flags } from "../server/store";
import { type Preview, usePreview } from "../parts/effect";

/** useImpactPreview requests the impact preview of a draft. It has no data if the draft is incomplete, or if the caller may not preview. */
export function useImpactPreview(
  env: string,
  draft: { flag: FlagJson } | { changeId: string },
  complete: boolean,
): Preview<PreviewResponseJson | undefined> {
  const enabled = complete && !missingRole("flag.preview", env);
  const load = async (signal: AbortSignal) =>
    enabled ? api.read("EvaluationService/Preview", { environment: env, ...draft }, signal) : undefined;
  const preview = usePreview(load, [env, JSON.stringify(draft), enabled]);
  return enabled ? preview : { pending: false };
}

/** useImpact returns the response of useImpactPreview, or undefined if there is none. */
export const useImpact = (...args: Parameters<typeof useImpactPreview>): PreviewResponseJson | undefined => useImpactPreview(...args).data;

const count = (n: number | undefined) => (n ?? 0).toLocaleString("en");

/** affectedText counts the users of the sample who get another result, now or later. */
export const affectedText = ({ people = 0, changed = 0, changedLater = 0 }: PreviewResponseJson): string =>
  `Affects ${count(Math.max(changed, changedLater))} of ${counted(people, "recent user")}`;

/** The maximum number of example users to list. The counts include all users. */
/** Labels for the groups that neither a rule nor the default decides. */
const reasons: Record<string, string> = { DISABLED: "Targeting is off", PREREQUISITE_FAILED: "Prerequisite not met" };

/** Coverage states in one line which applications the sample covers. It expands to the applications that are missing, and the remedy. */
function Coverage({ flag, answer }: { flag?: FlagJson; answer: PreviewResponseJson }) {
  const env = currentEnv();
  const affected = flag ? [flag.key ?? ""] : (answer.effect?.flags ?? []).map((f) => f.key ?? "");
  const keys = affected.filter((key) => flags.value.get(env)?.has(key)); // a new flag has no usage
  const usage = useLoaded(
    async () => (keys.length > 0 ? api.read("UsageService/List", { environment: env, keys, window: "1h", include: ["flags"] }) : {}),
    `${env} ${keys.join()}`,
    String(answer.people),
  );
  const sampled = answer.applications ?? [];
  const uncovered = uncoveredApplications(usage.data ?? {}, sampled);
  const covered =
    sampled.length > 0
      ? `These users were seen by ${applicationList(sampled.map((a) => (mayBeTokenId(a.name ?? "") ? `the application ${a.name}` : a.name || "unnamed callers")))}`
      : "There are no recent users to count";
  if (uncovered.length === 0 && !usage.error && !answer.gaps) {
    return <p class="small muted coverage">{covered}.</p>;
  }
  const missing =
    uncovered.length > 0 ? `${counted(uncovered.length, "application")} ${uncovered.length === 1 ? "is" : "are"}` : "some may be";
  const senders = `${counted(uncovered.length, "application")} ${uncovered.length === 1 ? "has" : "have"}`;
  return (
    <details class="small coverage">
      <summary>
        {sampled.length === 0 && uncovered.length > 0
          ? `Affected users cannot be counted: ${senders} sent no sample of users.`
          : `${covered}; ${missing} missing.`}
      </summary>
      {uncovered.length > 0 && (
        <>
          <p>
            Not covered: {applicationList(uncovered)}.
            {uncovered.some(mayBeTokenId) && " An application without a name is listed by the ID of its key."}
          </p>
          <p>
            The sample starts empty when a server restarts. A server-side SDK contributes to it only if its developers set the option{" "}
            <code>sampleContexts</code>.
          </p>
        </>
      )}
      {usage.error && <p>The applications that use these flags could not be loaded.</p>}
      {answer.gaps && <p>Partial data: {answer.gaps.join("; ")}.</p>}
    </details>
  );
}

interface Props {
  flag?: FlagJson;
  answer: PreviewResponseJson;
  /** Returns the definition that a request proposes for a flag, whose rules name the groups. */
  proposed?: (key: string) => FlagJson | undefined;
}

/** Impact shows the affected users, grouped by rule if flag is given, and otherwise by flag. */
export function Impact({ flag, answer, proposed }: Props) {
  const { people = 0, changed = 0, changedLater, groups = [], examples = [] } = answer;
  const pagedGroups = usePaged(groups, 6);
  const pagedExamples = usePaged(examples, 20);
  const shown = Math.max(changedLater ?? 0, changed);
  if (people === 0) {
    return answer.off ? (
      <p class="small muted">No users can be counted: this server does not keep recent contexts.</p>
    ) : (
      <Coverage flag={flag} answer={answer} />
    );
  }
  const who = (rule: string | undefined) => {
    const found = flag?.rules?.find((r) => r.id === rule);
    return found ? ruleName(found) : flag?.rules?.length ? "All other users" : "All users";
  };
  const ruleOf = (key: string, id: string) => {
    const rule = (proposed?.(key) ?? flags.value.get(currentEnv())?.get(key)?.flag)?.rules?.find((r) => r.id === id);
    return rule ? `the rule ${ruleName(rule)}` : "a rule";
  };
  return (
    <>
      <p class="affected" aria-live="polite">
        <output>{count(shown)}</output> {people === 1 ? "of 1 recent user" : `of the last ${count(people)} users`}{" "}
        {shown === 1 && people === 1 ? "gets" : "get"} a different result
        {shown !== changed && ` later, and ${count(changed)} at once`}.
      </p>
      <Coverage flag={flag} answer={answer} />
      {groups.length > 0 && (
        <table class="table">
          <thead>
            <tr>
              <th scope="col">{flag ? "Rule" : "Flag"}</th>
              <th scope="col">Before → after</th>
              <th scope="col" class="num">
                Users
              </th>
            </tr>
          </thead>
          <tbody>
            {pagedGroups.shown.map((g) => (
              <tr key={`${g.flag} ${g.ruleId} ${g.before} ${g.after}`}>
                <th scope="row" class="why">
                  {flag ? (reasons[g.reason ?? ""] ?? who(g.ruleId)) : g.flag}
                  {!flag && g.ruleId && <span class="muted what"> by {ruleOf(g.flag ?? "", g.ruleId)}</span>}
                </th>
                <td>
                  {g.before === g.after ? (
                    <b>another value</b>
                  ) : (
                    <>
                      <Variant name={g.before} /> → <Variant name={g.after} />
                    </>
                  )}
                </td>
                <td class="num">{count(g.people)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {pagedGroups.showMore}
      {examples.length > 0 && (
        <details>
          <summary>{examples.length < changed ? `${examples.length} of them` : "Show users"}</summary>
          <ul class="examples small">
            {pagedExamples.shown.map((p, i) => (
              <li key={i}>{p.key || <span class="muted">user without a key</span>}</li>
            ))}
          </ul>
          {pagedExamples.showMore}
        </details>
      )}
    </>
  );
}
