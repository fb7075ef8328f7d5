// Individual targets: targeting keys that get a variant before any rule applies.
import { useState } from "preact/hooks";
import type { ExplainStepJson } from "../api/hoist/v1/evaluation_pb";
import type { RuleJson } from "../api/hoist/v1/flag_pb";
import { draftProblems, moveRule } from "./draft-edits";
import type { FlagEditor } from "./flag-editor";
import { asPilot, ruleNumber, targetKeys, targetRules, withTargets } from "../shared/flag-edits";
import { Icon } from "../parts/basics";
import { Chips } from "../parts/chips";
import { ErrorMessage, FieldWarnings } from "../parts/fields";
import { messageAt } from "../server/problems";
import { TargetEnds } from "./target-ends";
import { Result } from "./rules";

/** A flag with more variants gets an empty row only for the first, and offers the others in a menu. */
const maxEmptyRows = 4;

/** Targets shows the variants that have targets. With adding, it also shows empty rows. */
export function Targets({ editor, steps, adding }: { editor: FlagEditor; steps: ExplainStepJson[]; adding: boolean }) {
  const { flag, before, readOnly, change } = editor;
  const [touched, setTouched] = useState<string[]>([]);
  const rules = flag.rules ?? [];
  const listsOf = (variant: string, of = flag) => targetRules(of).filter((r) => r.then?.variant === variant);
  const variants = (flag.variants ?? []).map((v) => v.key ?? "");
  const shown = variants.filter(
    (v, i) => (adding && (i === 0 || variants.length <= maxEmptyRows)) || touched.includes(v) || listsOf(v).length > 0,
  );
  const focused = shown.find((v) => listsOf(v, before).length === 0) ?? shown[0];
  const problems = [...editor.problems, ...draftProblems(flag, before)];
  const show = (variant: string) => setTouched([...new Set([...touched, variant])]);
  const row = (variant: string, list: RuleJson | undefined, nth: number) => {
    const index = list ? rules.indexOf(list) : -1;
    const keys = targetKeys(list);
    const error = messageAt(problems, `/rules/${index}`);
    const rulesBefore = ruleNumber(rules, index);
    const put = (next: string[]) => {
      show(variant); // the row must not vanish while its last key is retyped
      change(withTargets(asPilot(flag, variant, editor.unreleased && next.length > 0), variant, next, list));
    };
    return (
      <div key={`${variant} ${nth}`} class="target">
        <Chips
          label={`Targets of ${variant}${nth > 0 ? `, list ${nth + 1}` : ""}`}
          placeholder="Add a targeting key"
          values={keys}
          known={listsOf(variant, before).flatMap(targetKeys)}
          put={(kept, texts) => put([...keys.slice(0, kept), ...texts])}
          remove={(removed) => put(keys.filter((_, i) => i !== removed))}
          readOnly={Boolean(readOnly)}
          wrong={Boolean(error)}
          focus={adding && variant === focused}
        />
        <Result serve={{ variant }} />
        <TargetEnds editor={editor} keys={keys} />
        {list?.description && <p class="small muted">{list.description}</p>}
        {rulesBefore > 0 && (
          <p class="small muted">
            {rulesBefore === 1 ? "Rule 1 comes" : `Rules 1 to ${rulesBefore} come`} before these targets.{" "}
            {!readOnly && (
              <button class="link" type="button" onClick={() => change(moveRule(flag, index, 0))}>
                Move the targets first
              </button>
            )}
          </p>
        )}
        <ErrorMessage text={error} />
        <FieldWarnings warnings={editor.warnings} at={`/rules/${index}`} />
        {steps.some((s) => s.kind === "rule" && s.id === list?.id && s.outcome === "match") && (
          <p class="verdict matches">
            <Icon name="check" />
            Matches
          </p>
        )}
      </div>
    );
  };
  return shown.length === 0 ? null : (
    <fieldset class="rule targets" aria-labelledby="targets">
      <span class="n">
        <Icon name="person" />
      </span>
      <h3 class="says" id="targets">
        Individual targets
      </h3>
      <div class="btns">
        {adding && shown.length < variants.length && (
          <select aria-label="Add targets for a variant" value="" onChange={(e) => show(e.currentTarget.value)}>
            <option value="">Add targets for…</option>
            {variants
              .filter((v) => !shown.includes(v))
              .map((v) => (
                <option key={v}>{v}</option>
              ))}
          </select>
        )}
      </div>
      <div class="body">
        {shown.flatMap((variant) => {
          const [first, ...others] = listsOf(variant);
          return [first, ...others].map((list, nth) => row(variant, list, nth));
        })}
      </div>
    </fieldset>
  );
}
