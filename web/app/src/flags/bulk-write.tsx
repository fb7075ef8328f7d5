// What the dialogs share that change the selected flags with one write in each of several environments.
import { signal } from "@preact/signals";
import type { ReceiptJson } from "../api/hoist/v1/common_pb";
import type { FlagJson } from "../api/hoist/v1/flag_pb";
import { toast } from "../parts/dialog";
import { EnvironmentChoice, type Outcomes, succeeded, summarizeOutcomes, writeInEach } from "../parts/outcomes";
import { environments, flags, refreshFlags } from "../server/store";
import { type Verb, whyNotAllowed } from "../shared/permissions";
import { shownFlags } from "../shared/shown-objects";

interface BulkAction {
  verb: Verb;
  /** The label of an environment in which the write was applied, such as "Saved". */
  done: string;
  /** Selects the flags that the action changes, and names the state of the others, such as "Already archived". */
  only?: [affects: (flag: FlagJson) => boolean, otherwise: string];
}

/** createBulkWrite starts with the environment current selected. Its writes name only the flags that the dialog has shown. */
export function createBulkWrite(
  current: string,
  keys: string[],
  { verb, done, only: [affects, otherwise] = [() => true, ""] }: BulkAction,
) {
  const selected = signal([current]);
  const outcomes = signal<Outcomes>(new Map());
  const shown = new Map<string, ReturnType<typeof shownFlags>>();
  const shownIn = (env: string) => shown.get(env) ?? shown.set(env, shownFlags(env, keys)).get(env)!;
  const flagsIn = (env: string) => shownIn(env).value.flatMap((state) => (state?.flag && affects(state.flag) ? state.flag : []));
  const unavailable = (env: string) => {
    if (!flags.value.has(env)) {
      return "Loading…";
    }
    if (flagsIn(env).length === 0) {
      return shownIn(env).value.some(Boolean) ? otherwise : "Not defined";
    }
    return flagsIn(env)
      .map((flag) => whyNotAllowed(verb, env, flag))
      .find(Boolean);
  };
  /** pending returns the selected environments that have not been written yet. */
  const pending = () =>
    environments.value.flatMap(({ key: env = "" }) =>
      selected.value.includes(env) && !unavailable(env) && !succeeded(outcomes.value.get(env)) ? env : [],
    );
  const selectionIn = (environment: string) => ({ environment, keys: flagsIn(environment).map((flag) => flag.key ?? "") });
  return {
    outcomes,
    pending,
    flagsIn,
    selectionIn,
    shows: () => pending().map(shownIn),
    /** baseRevisionOf returns the revision after which an edit of a flag was not shown, so that the server can reject the write. */
    baseRevisionOf: (env: string) =>
      String(shownIn(env).value.reduce((newest, state) => Math.max(newest, Number(state?.revision ?? 0)), Number(shownIn(env).seenAt))),
    render: () => (
      <>
        <EnvironmentChoice
          options={environments.value.map(({ key: env = "" }) => ({ env, unavailable: unavailable(env) }))}
          selected={selected.value}
          change={(envs) => (selected.value = envs)}
          outcomes={outcomes.value}
          done={done}
        />
        {pending().some((env) => flagsIn(env).length < keys.length) && (
          <p class="small muted">An environment skips the flags that it lacks{otherwise && `, or that are ${otherwise.toLowerCase()}`}.</p>
        )}
      </>
    ),
    /** save calls write for each pending environment, and reports the outcomes after the phrase result. */
    async save(result: string, write: (env: string) => Promise<{ receipt?: ReceiptJson }>): Promise<void> {
      if (pending().length === 0 && ![...outcomes.value.values()].some(succeeded)) {
        throw new Error("Select at least one environment.");
      }
      await writeInEach(pending(), outcomes, async (env) => {
        const { receipt } = await write(env);
        await refreshFlags(env, keys).catch(() => undefined); // the write has succeeded, and the next poll updates the cache too
        return receipt;
      });
      toast.value = { text: summarizeOutcomes(result, outcomes.value) };
    },
  };
}
