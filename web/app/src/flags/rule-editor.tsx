// The rule editor. Its fields replace the rule's sentence in place, in the same word order.
import { useEffect, useRef, useState } from "preact/hooks";
import type { ProblemJson } from "../api/hoist/v1/common_pb";
import type { ClauseJson, FlagJson, RuleJson } from "../api/hoist/v1/flag_pb";
import { type DraftRule } from "./draft";
import { unsavedRuleId } from "./draft-edits";
import { ruleNumber } from "../shared/flag-edits";
import { Advanced, Icon } from "../parts/basics";
import { TextField } from "../parts/fields";
import { messageAt, problemsAt } from "../server/problems";
import { ClauseEditor, FieldProblems } from "./clause-editor";
import { Split } from "./split-editor";
import { focusDraftBar } from "../frame/shortcuts";

/** The option that selects a split. It cannot collide with a variant, because keys contain no spaces. */
const split = "a percentage split";

interface RuleFieldsProps {
  flag: FlagJson;
  rule: DraftRule;
  /** The rule's index in the flag. */
  n: number;
  before: RuleJson | undefined;
  /** Why the result cannot be edited, or "". */
  lock: string;
  problems: ProblemJson[];
  change: (rule: DraftRule) => void;
  remove: () => void;
}

export function RuleFields({ flag, rule, n, before, lock, problems, change, remove }: RuleFieldsProps) {
  const clauses = rule.if ?? [];
  const variants = (flag.variants ?? []).map((v) => v.key ?? "");
  const [splitChosen, setSplitChosen] = useState(Boolean(rule.then?.split));
  const divide = splitChosen || Boolean(rule.then?.split);
  const savedId = unsavedRuleId.test(rule.id ?? "") ? "" : (rule.id ?? "");
  const ownFields = ["id", ...clauses.map((_, i) => `if/${i}`)]; // these show their own problems
  const put = (i: number, clause: ClauseJson) => change({ ...rule, if: clauses.map((c, j) => (j === i ? clause : c)) });
  const result = useRef<HTMLDivElement>(null);
  // The draft bar appears together with a new rule, and may cover its result.
  useEffect(() => {
    if (clauses[0]?.attribute === "") {
      result.current?.scrollIntoView({ block: "nearest" });
      document.activeElement?.scrollIntoView({ block: "nearest" }); // a small screen cannot show both
    }
  }, []);
  return (
    <>
      {clauses.map((clause, i) => (
        <ClauseEditor
          key={i}
          clause={clause}
          word={i === 0 ? "If" : "and"}
          before={before?.if?.[i]}
          fresh={(!before && i === 0 && clause.values?.length === 0) || clause.attribute === ""}
          problems={problemsAt(problems, `/rules/${n}/if/${i}`)}
          change={(c) => put(i, c)}
          remove={clauses.length > 1 ? () => change({ ...rule, if: clauses.filter((_, j) => j !== i) }) : undefined}
        />
      ))}
      <button
        class="btn quiet add-clause"
        type="button"
        onClick={() => change({ ...rule, if: [...clauses, { attribute: "", operator: "in", values: [] }] })}
      >
        <Icon name="plus" />
        And …
      </button>
      <div class="cond serves" ref={result}>
        <span>{clauses.length > 0 ? "they get" : "All get"}</span>
        <select
          aria-label="Variant to serve"
          disabled={Boolean(lock)}
          value={divide ? split : rule.then?.variant}
          onChange={(e) => {
            const chosen = e.currentTarget.value;
            setSplitChosen(chosen === split);
            if (chosen !== split) {
              change({ ...rule, then: { ...(rule.then?.label ? { label: rule.then.label } : {}), variant: chosen } });
            }
          }}
        >
          {variants.map((v) => (
            <option key={v}>{v}</option>
          ))}
          {variants.length > 1 && <option>{split}</option>}
        </select>
      </div>
      {lock && <p class="small muted">{lock}</p>}
      {divide && !lock && (
        <Split
          flag={flag}
          serve={rule.then}
          before={before?.then}
          change={(then) => change({ ...rule, then })}
          focus={!before?.then?.split}
        />
      )}
      <div class="rule-foot">
        <Advanced open={Boolean(messageAt(problems, `/rules/${n}/id`))}>
          <div class="field-pair">
            <TextField
              id={`rule-${n}-name`}
              label="Rule name"
              spellcheck={false}
              hint="Appears in evaluation results. It is generated if you leave it empty."
              value={rule.newId ?? savedId}
              change={(typed) => change({ ...rule, newId: typed === savedId ? undefined : typed })}
              error={messageAt(problems, `/rules/${n}/id`)}
            />
            <TextField
              id={`rule-${n}-description`}
              label="Rule description"
              value={rule.description ?? ""}
              change={(typed) => change({ ...rule, description: typed || undefined })}
            />
          </div>
        </Advanced>
        <span>
          <button class="link small on-focus" type="button" onClick={focusDraftBar}>
            Skip to the draft bar
          </button>
        </span>
        <button class="btn quiet" type="button" onClick={remove}>
          <Icon name="trash" />
          Remove rule {ruleNumber(flag.rules ?? [], n)}
        </button>
      </div>
      <FieldProblems
        problems={problemsAt(problems, `/rules/${n}`).filter(
          (p) => !ownFields.some((field) => problemsAt([p], `/rules/${n}/${field}`).length > 0),
        )}
      />
    </>
  );
}
