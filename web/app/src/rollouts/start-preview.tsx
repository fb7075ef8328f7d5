// What the server's dry runs report about the rollout in the form.
import { useRef } from "preact/hooks";
import { ApiError } from "../server/api";
import type { RolloutOverviewJson, StartRolloutRequestJson, StartRolloutResponseJson } from "../api/hoist/v1/rollout_pb";
import type { EditedRequest } from "../flags/draft";
import { listNames } from "../shared/format";
import { thawOf } from "../shared/freezes";
import { Fact } from "../parts/basics";
import type { Target } from "./plan";
import { asSentence, describeFailure, warningsOf } from "../server/problems";
import { writeAt, type Written } from "../server/write";
import { type Preview, usePreview } from "../parts/effect";
import { InlineCode } from "./rollout-summary";
import { tryMetric } from "./start-data";

interface StartPreview {
  response?: StartRolloutResponseJson & Written;
  /** Why the rollout cannot continue the split of its audience. */
  splitError?: string;
}

async function previewStart(request: StartRolloutRequestJson, startAt?: string, edited?: EditedRequest): Promise<StartPreview> {
  // As a separate write, the rollout would compete with the planned one that it replaces.
  const proposal = edited?.startAt && edited.whole ? { replaces: edited.id, whole: true } : "Dry run";
  try {
    return { response: await writeAt(startAt, "RolloutService/Start", { ...request, write: { dryRun: true } }, proposal) };
  } catch (e) {
    const cause = e instanceof ApiError && e.problems.find((p) => p.code === "rollout.split")?.message;
    if (!cause) {
      throw e;
    }
    return { splitError: asSentence(cause) };
  }
}

/** useStartPreview repeats the dry run whenever the request, its time or the flag changes. An incomplete form has no request. */
export const useStartPreview = (
  request: StartRolloutRequestJson | undefined,
  revision?: string,
  startAt?: string,
  edited?: EditedRequest,
): Preview<StartPreview> =>
  usePreview(async () => (request ? previewStart(request, startAt, edited) : {}), [JSON.stringify(request), revision, startAt]);

/** useApplications loads an overview for its applications. They depend only on the flag, so the first valid target is enough. */
export function useApplications(env: string, target: Target | undefined, enable: boolean): Preview<RolloutOverviewJson> {
  const overview = useRef<RolloutOverviewJson | undefined>(undefined);
  const { error, pending } = usePreview(async () => {
    if (target && !overview.current) {
      const options = { enable, asRequest: true };
      overview.current = (await tryMetric(env, target, { name: "requests", requests: {} }, options)).overview;
    }
  }, [JSON.stringify(target), enable, thawOf(env, target?.flag)]);
  return overview.current ? { data: overview.current, pending: false } : { error, pending };
}

/** expectsRequests reports whether the metric `requests` is likely to get data. A new flag has no applications yet. */
export const expectsRequests = ({ countingApplications, otherApplications, countsRequests }: RolloutOverviewJson = {}): boolean =>
  Boolean(countingApplications?.length || (countsRequests && !otherApplications?.length));

/** describeCounting names the applications that count their requests, or returns undefined if there are none. */
export const describeCounting = ({ countingApplications: names = [] }: RolloutOverviewJson = {}): string | undefined =>
  names.length > 0 ? `Counted by ${listNames(names)}.` : undefined;

/** startWarningsOf returns the warnings about where the release stands, without their commands, and then those about the plan. */
export const startWarningsOf = ({ receipt, warnings = [] }: StartRolloutResponseJson = {}): string[] => [
  ...warningsOf(receipt)
    .filter((w) => ["aborted-before", "reassigned", "blocked"].includes(w.code ?? ""))
    .map(describeFailure),
  ...warnings,
];

/** OverviewFacts shows the server's three lines and its warnings. */
export function OverviewFacts({
  overview = {},
  warnings = [],
  isTimed,
}: Pick<StartRolloutResponseJson, "overview" | "warnings"> & { isTimed: boolean }) {
  const lines = [
    ["rollout", "Steps", overview.steps],
    [isTimed ? "warn" : "now", "Metrics", overview.metrics],
    ["link", "Applications", overview.applications],
  ] as const;
  return (
    <>
      {lines.map(
        ([icon, label, text]) =>
          text && (
            <Fact key={label} icon={icon}>
              <b>{label}:</b> <InlineCode text={text} />
            </Fact>
          ),
      )}
      {warnings.map((warning) => (
        <Fact key={warning} icon="warn">
          <InlineCode text={asSentence(warning)} />
        </Fact>
      ))}
    </>
  );
}
