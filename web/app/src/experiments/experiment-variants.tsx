// The step of the experiment form that chooses the flag, the audience, the variants and their percentages.
import { signal } from "@preact/signals";
import type { FlagJson, FlagStateJson } from "../api/hoist/v1/flag_pb";
import { href, navigate } from "../shared/address";
import { type Audience, audiencesOf, isComparable, type StepProps, toggle } from "./experiment-form";
import { ActionButton } from "../parts/act";
import { Icon } from "../parts/basics";
import { openDialog } from "../parts/dialog";
import { Diff } from "../parts/diff";
import { ErrorMessage } from "../parts/fields";
import { percent, shareName, shares } from "../shared/served";
import { shownFlags } from "../shared/shown-objects";
import { cacheFlag, flags } from "../server/store";
import { isProtected, reportWrite, write } from "../server/write";

export function ChooseFlag({ env, flag }: { env: string; flag: string }) {
  const keys = [...(flags.value.get(env)?.values() ?? [])].filter((f) => isComparable(f.flag)).map((f) => f.flag?.key ?? "");
  const invalid = Boolean(flag) && !keys.includes(flag);
  const reason = flags.value.get(env)?.has(flag)
    ? `${flag} cannot be used: an experiment needs a flag that is not archived and has at least two variants.`
    : `Flag ${flag} not found in ${env}.`;
  return (
    <div class="field">
      <label for="compared">Flag</label>
      <input
        id="compared"
        list="comparable"
        autocomplete="off"
        value={flag}
        aria-invalid={invalid}
        onInput={(e) => navigate(href({ compare: e.currentTarget.value }), true)}
      />
      <datalist id="comparable">
        {keys.map((key) => (
          <option key={key} value={key} />
        ))}
      </datalist>
      <ErrorMessage text={invalid ? reason : undefined} />
    </div>
  );
}

/** replaceSplit edits the flag so that an audience gets one variant. An experiment needs that variant as its control. */
function replaceSplit(env: string, { flag: opened = {} }: FlagStateJson, { controls, serve }: Audience): void {
  const shown = shownFlags(env, [opened.key ?? ""]);
  const current = () => shown.value[0]?.flag ?? opened;
  const largest = shares(serve)
    .filter((s) => s.variant)
    .sort((a, b) => b.percent - a.percent)[0];
  const control = signal(largest?.variant ?? opened.variants?.[0]?.key ?? "");
  const edited = (): FlagJson => {
    const [flag, then] = [current(), { variant: control.value }];
    return controls === "default"
      ? { ...flag, default: then }
      : { ...flag, rules: flag.rules?.map((r) => (`rule:${r.id}` === controls ? { ...r, then } : r)) };
  };
  openDialog({
    title: `Replace the split of ${opened.key}?`,
    text: "This edits the flag before the experiment starts. The whole audience gets the control, and the experiment then assigns users anew.",
    wide: true,
    more: () => (
      <>
        <div class="field">
          <label for="control">Control</label>
          <select id="control" value={control.value} onChange={(e) => (control.value = e.currentTarget.value)}>
            {current().variants?.map((v) => (
              <option key={v.key}>{v.key}</option>
            ))}
          </select>
        </div>
        <Diff kind="flag" before={current()} after={edited()} />
      </>
    ),
    action: isProtected(env) ? "Propose" : "Replace split",
    shows: [shown],
    act: async () => {
      const { state, receipt } = await write(
        "FlagService/Put",
        { environment: env, flag: edited(), write: { expectedRevision: shown.value[0]?.revision ?? "0" } },
        `Serve ${control.value} as the control of ${opened.key}`,
      );
      cacheFlag(env, state);
      reportWrite(receipt, `Saved: ${opened.key}`);
    },
  });
}

interface Props extends StepProps {
  env: string;
  state: FlagStateJson;
  audience: Audience | undefined;
  /** The compared variants, control first. Empty unless the audience gets a single variant. */
  weights: ReadonlyMap<string, string>;
  error: string | undefined;
}

export function VariantsStep({ env, state, audience, weights, error, form, update }: Props) {
  const flag = state.flag ?? {};
  const audiences = audiencesOf(state);
  const control = audience?.serve.variant;
  const others = (flag.variants ?? []).map((v) => v.key ?? "").filter((v) => v !== control);
  return (
    <>
      {!audience && (
        <ErrorMessage text={`${flag.key} no longer has the rule ${form.controls.slice("rule:".length)}. Choose another audience.`} />
      )}
      {(!audience || audiences.length > 1) && (
        <div class="field">
          <label for="audience">Audience</label>
          <select id="audience" value={audience?.controls ?? ""} onChange={(e) => update({ controls: e.currentTarget.value })}>
            {!audience && (
              <option value="" disabled>
                Choose
              </option>
            )}
            {audiences.map((a) => (
              <option key={a.controls} value={a.controls}>
                {a.label}
              </option>
            ))}
          </select>
        </div>
      )}
      {audience && !control && (
        <div class="note">
          <Icon name="warn" />
          <div>
            {audience.label} get{" "}
            {shares(audience.serve)
              .map((s) => `${percent(s.percent)} ${shareName(s.variant)}`)
              .join(", ") || "no variant"}
            . An experiment starts from one variant, the control.
          </div>
          <ActionButton verb="flag.put" env={env} of={flag} onClick={() => replaceSplit(env, state, audience)}>
            Choose the control
          </ActionButton>
        </div>
      )}
      {control && (
        <table class="table guards arms">
          <thead>
            <tr>
              <th scope="col">Variant</th>
              <th scope="col" class="num">
                Percentage
              </th>
            </tr>
          </thead>
          <tbody>
            {[control, ...others].map((variant) => (
              <tr key={variant}>
                <th scope="row">
                  <label class="inline">
                    <input
                      type="checkbox"
                      disabled={variant === control}
                      checked={weights.has(variant)}
                      onChange={() => update({ variants: toggle([...weights.keys()], variant) })}
                    />
                    {variant}
                    {variant === control && <span class="muted">control</span>}
                  </label>
                </th>
                <td class="num">
                  {weights.has(variant) && (
                    <input
                      aria-label={`Percentage of ${variant}`}
                      inputMode="decimal"
                      autocomplete="off"
                      aria-invalid={Boolean(error)}
                      value={weights.get(variant)}
                      onInput={(e) => update({ weights: new Map(weights).set(variant, e.currentTarget.value) })}
                    />
                  )}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      <ErrorMessage text={error} />
    </>
  );
}
