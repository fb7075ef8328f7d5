// The prerequisites of a flag, and the flags that depend on it.
import { signal } from "@preact/signals";
import type { ExplainStepJson } from "../api/hoist/v1/evaluation_pb";
import type { PrerequisiteJson } from "../api/hoist/v1/flag_pb";
import { screen } from "../shared/address";
import type { FlagEditor } from "./flag-editor";
import { dependentsOf, orAbsent } from "../shared/flag-edits";
import { ActionButton } from "../parts/act";
import { Fact, Icon, Variant } from "../parts/basics";
import { openDialog } from "../parts/dialog";
import { ErrorMessage } from "../parts/fields";
import { usePaged } from "../parts/paged";
import { StatusLabel } from "./status-label";
import { messageAt } from "../server/problems";
import { flags } from "../server/store";
import { Suggestions } from "./clause-editor";
import { Sentence } from "./rules";

const flagsIn = (env: string) => [...(flags.value.get(env)?.values() ?? [])].flatMap((f) => f.flag ?? []);

export function addPrerequisite({ env, flag, change }: FlagEditor): void {
  const typed = signal("");
  const all = flagsIn(env);
  const cyclic = new Set([flag.key, ...dependentsOf(flag.key ?? "", all)]);
  const candidates = all.filter(
    (f) => !f.archived && f.kind !== "config" && !cyclic.has(f.key) && !flag.prerequisites?.some((p) => p.flag === f.key),
  );
  openDialog({
    title: `Add a prerequisite to ${flag.key}`,
    text: `Unless the other flag is on and serves a required variant, ${flag.key} serves its off variant.`,
    more: () => (
      <div class="field">
        <label for="prerequisite">Flag key</label>
        <input
          id="prerequisite"
          list="prerequisite-flags"
          autofocus
          required
          autocomplete="off"
          value={typed.value}
          onInput={(e) => (typed.value = e.currentTarget.value)}
        />
        <Suggestions
          id="prerequisite-flags"
          items={candidates
            .filter((f) => f.key?.includes(typed.value.trim()))
            .slice(0, 200)
            .map((f) => ({ value: f.key ?? "", hint: f.name }))}
        />
      </div>
    ),
    action: "Add",
    shows: [],
    act: () => {
      const key = typed.value.trim();
      const required = candidates.find((f) => f.key === key);
      if (!required) {
        const reason = cyclic.has(key)
          ? "it would create a cycle"
          : all.some((f) => f.key === key)
            ? "it is archived, a config or already a prerequisite"
            : `flag not found in ${env}`;
        throw new Error(`Invalid prerequisite “${key}”: ${reason}.`);
      }
      const variant = required.variants?.find((v) => v.key !== required.off) ?? required.variants?.[0];
      change({ prerequisites: [...(flag.prerequisites ?? []), { flag: key, variants: [variant?.key ?? ""] }] });
      return Promise.resolve();
    },
  });
}

export function Prerequisites({ editor, steps }: { editor: FlagEditor; steps: ExplainStepJson[] }) {
  const { env, state, flag, problems, readOnly, change } = editor;
  const list = flag.prerequisites ?? [];
  const row = (p: PrerequisiteJson, i: number) => {
    const required = flags.value.get(env)?.get(p.flag ?? "");
    const chosen = p.variants ?? [];
    const step = steps.find((s) => s.kind === "prerequisite" && s.id === p.flag);
    const choose = (variant: string, checked: boolean) =>
      change({
        prerequisites: list.map((old) =>
          old === p ? { ...p, variants: checked ? [...chosen, variant] : chosen.filter((v) => v !== variant) } : old,
        ),
      });
    return (
      <li key={p.flag} class={step?.outcome === "no-match" ? "rule prerequisite decides" : "rule prerequisite"}>
        <span class="n">
          <Icon name="link" />
        </span>
        <div class="says">
          <fieldset class="inline" aria-label={`Required variants of ${p.flag}`}>
            <span>
              <span class="word">Only if</span> <Sentence pieces={[{ flag: p.flag ?? "" }]} /> serves
            </span>
            {readOnly
              ? chosen.map((variant, n) => (
                  <span key={variant}>
                    {n > 0 && "or "}
                    <Variant name={variant} />
                  </span>
                ))
              : [...new Set([...(required?.flag?.variants ?? []).map((v) => v.key ?? ""), ...chosen])].map((variant) => (
                  <label key={variant} class="check">
                    <input type="checkbox" checked={chosen.includes(variant)} onChange={(e) => choose(variant, e.currentTarget.checked)} />
                    {variant}
                  </label>
                ))}
          </fieldset>
          {required && (
            <span class="required-status">
              That flag: <StatusLabel state={required} />
            </span>
          )}
        </div>
        <div class="btns">
          <ActionButton
            verb="flag.put"
            env={env}
            of={state.flag}
            class="btn quiet square"
            label={`Remove the prerequisite ${p.flag}`}
            onClick={() => change({ prerequisites: orAbsent(list.filter((old) => old !== p)) })}
          >
            <Icon name="trash" />
          </ActionButton>
        </div>
        <div class="body">
          {step?.outcome === "no-match" && <p class="verdict">Not met: {step.why}</p>}
          <ErrorMessage text={messageAt(problems, `/prerequisites/${i}`)} />
        </div>
      </li>
    );
  };
  return list.length === 0 ? null : (
    <ul class="rules" aria-label="Prerequisites">
      {list.map(row)}
    </ul>
  );
}

export function Dependents({ env, flag }: { env: string; flag: string }) {
  const keys = dependentsOf(flag, flagsIn(env));
  const { shown, showMore } = usePaged(keys, 20, flag);
  return keys.length === 0 ? null : (
    <section class="stack" aria-labelledby="dependents">
      <h2 id="dependents">Dependent flags</h2>
      <ul class="facts">
        {shown.map((key) => (
          <Fact key={key} icon="link">
            <a href={screen({ flag: key })}>{key}</a>
          </Fact>
        ))}
      </ul>
      {showMore}
    </section>
  );
}
