// A write that is repeated in several environments: the choice of environments, and the outcome in each.
import type { ReceiptJson } from "../api/hoist/v1/common_pb";
import type { Signal } from "@preact/signals";
import { screen } from "../shared/address";
import { isProtected } from "../server/write";
import { Icon } from "./basics";
import { errorText } from "./dialog";

/** The write was applied if it has neither an error nor a change request. */
export interface Outcome {
  error?: string;
  changeId?: string;
}

export type Outcomes = ReadonlyMap<string, Outcome>;

export const succeeded = (outcome: Outcome | undefined): boolean => outcome !== undefined && !outcome.error;

/** actionOrRetry returns the label of a dialog's button, which is Retry once a write has failed. */
export const actionOrRetry = (action: string, outcomes: Outcomes): string =>
  [...outcomes.values()].some((o) => o.error) ? "Retry" : action;

/** writeInEach writes in every environment that has not succeeded yet, and throws if any fails. Call it again to retry those. */
export async function writeInEach(
  envs: string[],
  outcomes: Signal<Outcomes>,
  write: (env: string) => Promise<ReceiptJson | undefined>,
): Promise<void> {
  for (const env of envs.filter((e) => !succeeded(outcomes.value.get(e)))) {
    const outcome = await write(env).then(
      (receipt) => ({ changeId: receipt?.changeId }),
      (e: unknown) => ({ error: errorText(e) }),
    );
    outcomes.value = new Map(outcomes.value).set(env, outcome);
  }
  const failed = envs.filter((env) => outcomes.value.get(env)?.error);
  if (failed.length > 0) {
    throw new Error(`Failed in ${failed.join(", ")}. ${summarizeOutcomes("Done", outcomes.value)} Retry repeats only what failed.`);
  }
}

/** summarizeOutcomes returns a sentence such as "Created a in dev. Change request opened in production." */
export function summarizeOutcomes(done: string, outcomes: Outcomes): string {
  const envs = (proposed: boolean) =>
    [...outcomes]
      .filter(([, o]) => succeeded(o) && Boolean(o.changeId) === proposed)
      .map(([env]) => env)
      .join(", ");
  return [envs(false) && `${done} in ${envs(false)}.`, envs(true) && `Change request opened in ${envs(true)}.`].filter(Boolean).join(" ");
}

/** defaultEnvironments returns the current environment, and those in which a creation opens no request. */
export function defaultEnvironments(available: string[], current: string): string[] {
  return available.filter((env) => env === current || !isProtected(env));
}

interface EnvironmentChoiceProps {
  label?: string;
  /** unavailable is the reason why an environment cannot be selected. */
  options: { env: string; unavailable?: string }[];
  selected: string[];
  change: (selected: string[]) => void;
  outcomes: Outcomes;
  /** The label of an applied write, such as "Created". */
  done: string;
}

export function EnvironmentChoice({ label = "Environments", options, selected, change, outcomes, done }: EnvironmentChoiceProps) {
  const available = options.filter((o) => !o.unavailable && !succeeded(outcomes.get(o.env))).map((o) => o.env);
  const all = available.every((env) => selected.includes(env));
  return (
    <fieldset class="outcomes">
      <legend class="label">{label}</legend>
      {available.length > 1 && (
        <label class="check">
          <input
            type="checkbox"
            checked={all}
            indeterminate={!all && available.some((env) => selected.includes(env))}
            onChange={() => change(all ? [] : available)}
          />
          <b>All environments</b>
        </label>
      )}
      {options.map(({ env, unavailable }) => {
        const outcome = outcomes.get(env);
        return (
          <div key={env}>
            <label class="check">
              <input
                type="checkbox"
                checked={succeeded(outcome) || (!unavailable && selected.includes(env))}
                disabled={!available.includes(env)}
                onChange={(e) => change(e.currentTarget.checked ? [...selected, env] : selected.filter((other) => other !== env))}
              />
              {env}
            </label>
            <span class={outcome?.error ? "error" : "verdict"}>
              {outcome && <Icon name={outcome.error ? "warn" : "check"} />}
              {outcome?.changeId ? (
                <a href={screen({ env, review: outcome.changeId })}>Change request opened</a>
              ) : (
                <span>
                  {outcome ? (outcome.error ?? done) : (unavailable ?? (isProtected(env) ? "Protected: opens a change request" : ""))}
                </span>
              )}
            </span>
          </div>
        );
      })}
    </fieldset>
  );
}
