// Finds the applications that an impact preview does not cover.
import type { PreviewedApplicationJson } from "../api/hoist/v1/evaluation_pb";
import type { ListUsageResponseJson } from "../api/hoist/v1/usage_pb";

const maxNamed = 5;

export const applicationList = (names: string[]): string =>
  names.slice(0, maxNamed).join(", ") + (names.length > maxNamed ? ` and ${names.length - maxNamed} more` : "");

/** mayBeTokenId reports whether the description of an application begins with a name that has the shape of a token ID. */
export const mayBeTokenId = (application: string): boolean => /^(?=.{0,11}[A-Z])[A-Za-z0-9]{12}( |$)/.test(application);

/** uncoveredApplications describes the applications that use the flags and contributed no context, most evaluations first. */
export function uncoveredApplications(
  { flags = [], bulkReaders = [] }: ListUsageResponseJson,
  sampled: PreviewedApplicationJson[],
): string[] {
  const users = flags.flatMap((f) => f.applications ?? []);
  const total = users.reduce((sum, u) => sum + Number(u.evaluations ?? 0), 0);
  const evaluations = new Map<string, number>();
  // A backend that receives all flags and reports no usage may evaluate any of them.
  const silent = bulkReaders.filter((r) => !r.reportsUsage && !r.clientToken).map((r) => ({ ...r, evaluations: "0" }));
  for (const { application = "", clientToken, evaluations: count } of [...users, ...silent]) {
    if (!sampled.some((a) => (a.name ?? "") === application && Boolean(a.clientToken) === Boolean(clientToken))) {
      evaluations.set(application, (evaluations.get(application) ?? 0) + Number(count ?? 0));
    }
  }
  const percentage = (count: number) => (count * 100 < total ? "less than 1" : Math.floor((count * 100) / total));
  return [...evaluations]
    .sort((a, b) => b[1] - a[1])
    .map(([name, count]) => `${name || "unnamed callers"}${count > 0 ? ` (${percentage(count)}\u00a0% of the evaluations)` : ""}`);
}
