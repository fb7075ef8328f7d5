// Explains why a draft would reach no users, and offers the edit that is missing.
import type { FlagJson, FlagStateJson } from "../api/hoist/v1/flag_pb";
import { screen } from "../shared/address";
import { type Draft, keepDraft, same } from "./draft";
import { awaitsDefaultChoice } from "./draft-save";
import { editorOf } from "./flag-editor";
import { Fact, Variant } from "../parts/basics";
import { isFeature, shares } from "../shared/served";
import { flags } from "../server/store";

const servedVariants = ({ rules = [], default: fallback }: FlagJson): string[] =>
  [...rules.filter((r) => !r.disabled).map((r) => r.then), fallback].flatMap(shares).map((s) => s.variant);

export const servesFeature = (flag: FlagJson): boolean => servedVariants(flag).some((v) => isFeature(flag, v));

/** Remedy disappears with its notice, so it passes the focus to the heading of the bar. */
function Remedy({ label, apply }: { label: string; apply: () => void }) {
  const click = () => {
    document.getElementById("unsaved")?.focus();
    apply();
  };
  return (
    <button class="link" type="button" onClick={click}>
      {label}
    </button>
  );
}

export function ReachNotice({ env, state, draft }: { env: string; state: FlagStateJson; draft: Draft }) {
  const { flag, before, change, targetingOn, setTargeting } = editorOf(env, state);
  const turnsOn = draft.switched ?? (flag.enabled && !before.enabled);
  const editsRules = !(same(flag.rules, before.rules) && same(flag.default, before.default));
  if (flag.kind === "config" || !(turnsOn || editsRules)) {
    return null;
  }
  if (awaitsDefaultChoice(env, draft)) {
    const confirm = () => keepDraft(env, flag.key ?? "", { ...draft, hasChosenDefault: true });
    return (
      <Fact icon="warn">
        The first rule or target has set the default to <Variant name={flag.off} />, so a launch would reach no other users.{" "}
        <Remedy label="Release only to these users" apply={confirm} />, or{" "}
        <Remedy label={`keep “${before.default?.variant ?? ""}” as the default`} apply={() => change({ default: before.default })} />.
      </Fact>
    );
  }
  if (!targetingOn) {
    return (
      <Fact icon="warn">
        Targeting is off in this draft. <Remedy label="Turn it on too" apply={() => setTargeting(true)} />
      </Fact>
    );
  }
  if (state.killed) {
    return <Fact icon="warn">This draft reaches no users until the flag is unkilled.</Fact>;
  }
  if (turnsOn && !state.exposures?.length && !servesFeature(flag)) {
    const [feature, ...others] = (flag.variants ?? []).filter((v) => isFeature(flag, v.key));
    const release = () => change({ default: { variant: feature?.key, label: flag.default?.label } });
    return (
      <Fact icon="warn">
        This launch reaches no users, because the default {flag.rules?.length ? "and all rules serve" : "serves"}{" "}
        <Variant name={servedVariants(flag).at(-1)} />. Add a rule or a target, or{" "}
        {feature && others.length === 0 ? <Remedy label={`serve “${feature.key}” by default`} apply={release} /> : "choose another default"}
        .
      </Fact>
    );
  }
  const unmet = flag.prerequisites?.find(({ flag: key = "", variants = [] }) => {
    const { status, flag: required = {}, exposures } = flags.value.get(env)?.get(key) ?? {};
    return status !== "on" || (!exposures?.length && !servedVariants(required).some((v) => variants.includes(v)));
  });
  return unmet ? (
    <Fact icon="warn">
      This draft reaches no users while none meet the prerequisite <a href={screen({ flag: unmet.flag })}>{unmet.flag}</a>.
    </Fact>
  ) : null;
}
