// The rules of a segment.
import type { ProblemJson } from "../api/hoist/v1/common_pb";
import type { SegmentRuleJson } from "../api/hoist/v1/segment_pb";
import { Icon } from "../parts/basics";
import { FieldWarnings } from "../parts/fields";
import { problemsAt } from "../server/problems";
import { ClauseEditor } from "../flags/clause-editor";
import { Conditions } from "../flags/rules";

interface Props {
  rules: SegmentRuleJson[];
  saved: SegmentRuleJson[];
  problems: ProblemJson[];
  warnings: ProblemJson[];
  setRules: (rules: SegmentRuleJson[]) => void;
}

/** SavedSegmentRules replaces the editor for a caller who cannot edit the segment. */
export function SavedSegmentRules({ rules }: Pick<Props, "rules">) {
  return rules.length === 0 ? null : (
    <section class="stack" aria-labelledby="rules">
      <h2 id="rules">Also includes users who match any of these rules</h2>
      <ol class="rules">
        {rules.map((rule, i) => (
          <li class="rule" key={i}>
            <span class="n">{i + 1}</span>
            <div class="says">
              <p>
                <Conditions rule={{ if: rule.if }} />
              </p>
            </div>
          </li>
        ))}
      </ol>
    </section>
  );
}

export function SegmentRules({ rules, saved, problems, warnings, setRules }: Props) {
  const clause = { attribute: "", operator: "in", values: [] };
  return (
    <section class="stack" aria-labelledby="rules">
      <div class="head">
        <h2 id="rules">Also include users who match any of these rules</h2>
        <div class="btns">
          <button class="btn" type="button" onClick={() => setRules([...rules, { if: [clause] }])}>
            <Icon name="plus" />
            Add a rule
          </button>
        </div>
      </div>
      {rules.length > 0 && (
        <ol class="rules">
          {rules.map((rule, i) => {
            const clauses = rule.if ?? [];
            const put = (next: typeof clauses) =>
              setRules(next.length > 0 ? rules.map((r, j) => (j === i ? { ...r, if: next } : r)) : rules.filter((_, j) => j !== i));
            return (
              <li class="rule segment-rule" key={i}>
                <span class="n">{i + 1}</span>
                <div class="body">
                  {clauses.map((c, j) => (
                    <ClauseEditor
                      key={j}
                      clause={c}
                      word={j === 0 ? "If" : "and"}
                      before={saved[i]?.if?.[j]}
                      fresh={c.attribute === ""}
                      problems={problemsAt(problems, `/rules/${i}/if/${j}`)}
                      change={(next) => put(clauses.map((x, n) => (n === j ? next : x)))}
                      remove={() => put(clauses.filter((_, n) => n !== j))}
                    />
                  ))}
                  <button
                    class="btn quiet add-clause"
                    type="button"
                    aria-label={`Add a clause to rule ${i + 1}`}
                    onClick={() => put([...clauses, clause])}
                  >
                    <Icon name="plus" />
                    Add a clause
                  </button>
                  <FieldWarnings warnings={warnings} at={`/rules/${i}`} />
                </div>
              </li>
            );
          })}
        </ol>
      )}
    </section>
  );
}
