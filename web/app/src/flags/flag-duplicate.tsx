// The dialog that copies a flag under a new key. The copy has its targeting off.
import { signal } from "@preact/signals";
import { navigate, screen } from "../shared/address";
import { clausesOf } from "./context";
import { copyOf, uniqueName } from "../shared/flag-edits";
import { formState } from "../parts/choices";
import { openDialog, toast } from "../parts/dialog";
import { TextField } from "../parts/fields";
import {
  actionOrRetry,
  EnvironmentChoice,
  type Outcomes,
  succeeded,
  summarizeOutcomes,
  defaultEnvironments,
  writeInEach,
} from "../parts/outcomes";
import { whyNotAllowed } from "../shared/permissions";
import { shownFlags } from "../shared/shown-objects";
import { environments, flags } from "../server/store";
import { checkKey } from "../shared/values";
import { createFlag, takenKeyError } from "./new-flag";

/** duplicateFlag copies the definition that each selected environment has, with the end dates of its targets. */
export function duplicateFlag(current: string, source: string): void {
  const shown = new Map(environments.value.map(({ key = "" }) => [key, shownFlags(key, [source])]));
  const original = (env: string) => shown.get(env)?.value[0]?.flag;
  const options = () =>
    environments.value.map(({ key: env = "" }) => ({ env, unavailable: original(env) ? whyNotAllowed("flag.put", env) : "Not defined" }));
  const available = () => options().flatMap((o) => (o.unavailable ? [] : o.env));
  const form = formState({
    key: uniqueName(`${source}-copy`, new Set([...flags.value.values()].flatMap((all) => [...all.keys()]))),
    name: original(current)?.name ? `${original(current)?.name} (copy)` : "",
    envs: defaultEnvironments(available(), current),
  });
  const outcomes = signal<Outcomes>(new Map());
  const started = () => [...outcomes.value.values()].some(succeeded);
  // Such a clause keeps its salt, because flags use a common salt for holdouts and for mutual exclusion.
  const hasBucketClause = available().some((env) => clausesOf(original(env) ?? {}, []).some((c) => c.operator === "share"));
  openDialog({
    title: `Duplicate ${source}`,
    text:
      "Each copy has the variants, targets and rules that the flag has in that environment. Its targeting is off, and its " +
      `percentage splits assign users anew.${hasBucketClause ? " Clauses on a bucket range select the same users as in the original." : ""}`,
    wide: true,
    more: () => (
      <>
        {/* A retry must create the same flag as in the environments that succeeded. */}
        <fieldset class="field-pair" disabled={started()}>
          <TextField id="copy-key" label="Key" focus spellcheck={false} value={form.value.key} change={(key) => form.set({ key })} />
          <TextField id="copy-name" label="Name" value={form.value.name} change={(name) => form.set({ name })} />
        </fieldset>
        <EnvironmentChoice
          label="Create in"
          options={options()}
          selected={form.value.envs}
          change={(envs) => form.set({ envs })}
          outcomes={outcomes.value}
          done="Created"
        />
      </>
    ),
    get action() {
      return actionOrRetry("Duplicate", outcomes.value);
    },
    shows: () => form.value.envs.flatMap((env) => shown.get(env) ?? []),
    act: async () => {
      const [key, name] = [form.value.key.trim(), form.value.name.trim()];
      const envs = available().filter((env) => form.value.envs.includes(env));
      checkKey(key);
      if (envs.length === 0) {
        throw new Error("Select at least one environment.");
      }
      // Checked before anything is written, so that a taken key does not leave the copy in only some environments.
      const taken = !started() && (await takenKeyError(envs, key));
      if (taken) {
        throw new Error(taken);
      }
      await writeInEach(envs, outcomes, (env) => createFlag(env, copyOf(original(env) ?? {}, key, name)));
      const env = envs.includes(current) ? current : envs[0];
      const review = outcomes.value.get(env ?? "")?.changeId;
      navigate(screen(review ? { env, review } : { env, flag: key }));
      toast.value = { text: summarizeOutcomes(`Created ${key}`, outcomes.value) };
    },
  });
}
