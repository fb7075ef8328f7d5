// The environments between which the policies allow promotions.
import type { EnvironmentJson } from "../api/hoist/v1/environment_pb";

/** sourcesOf returns the environments from which the policy of target allows promotions. The default is the preceding one. */
export function sourcesOf(all: EnvironmentJson[], target: string): string[] {
  const index = all.findIndex((e) => e.key === target);
  const allowed = all[index]?.policy?.allowFrom ?? [all[index - 1]?.key];
  return all.map((e) => e.key ?? "").filter((key) => key !== target && allowed.includes(key));
}

export const targetsOf = (all: EnvironmentJson[], source: string): string[] =>
  all.map((e) => e.key ?? "").filter((key) => sourcesOf(all, key).includes(source));
