// The editor of one clause, for the rules of flags and segments.
import { useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { ProblemJson } from "../api/hoist/v1/common_pb";
import type { ClauseJson } from "../api/hoist/v1/flag_pb";
import { needsCoercion, numericOperators, timeOperators, typeClause } from "../shared/clause-types";
import { withValue } from "./draft-edits";
import { parseTimeOfDay, splitUtc } from "../shared/local-time";
import { IconButton } from "../parts/basics";
import { Chips } from "../parts/chips";
import { ErrorMessage } from "../parts/fields";
import { type Comparison, comparisonGroups, describeClauseOptions } from "../shared/sentence";
import { valueText as text } from "../shared/served";
import { type Suggestion, useAttributeSuggestions, useIsUnreported, useReportedTypes, useValueSuggestions } from "./suggestions";
import { TimeOfDayInput } from "../parts/date-time";

export const FieldProblems = ({ id, problems }: { id?: string; problems: ProblemJson[] }) => (
  <ErrorMessage id={id} text={[...new Set(problems.map((p) => p.message))].join(" ")} />
);

interface ClauseEditorProps {
  clause: ClauseJson;
  word: string;
  before?: ClauseJson;
  fresh: boolean;
  problems: ProblemJson[];
  change: (clause: ClauseJson) => void;
  remove?: () => void;
}

export const ClauseEditor = (props: ClauseEditorProps) => (props.clause.clauses ? <Group {...props} /> : <ComparisonEditor {...props} />);

const groups: Record<string, [holds: string, not: string]> = {
  any: ["any of these matches", "none of these matches"],
  all: ["all of these match", "not all of these match"],
  some: ["has an item where", "has no item where"],
};

/** Group edits a clause that contains other clauses. The UI can edit groups, but only files and imports create them. */
function Group({ clause, word, before, problems, change, remove }: ClauseEditorProps) {
  const inner = clause.clauses ?? [];
  return (
    <>
      <div class="cond">
        <span>{word}</span>
        <span class="heading">
          <b>{clause.attribute}</b> {groups[clause.operator ?? ""]?.[clause.negate ? 1 : 0]}:
        </span>
        {remove && <IconButton icon="close" label="Remove this group of clauses" onClick={remove} />}
      </div>
      <div class="conds">
        {inner.map((c, i) => (
          <ClauseEditor
            key={i}
            clause={c}
            word={i === 0 ? "" : clause.operator === "any" ? "or" : "and"}
            before={before?.clauses?.[i]}
            fresh={false}
            problems={[]}
            change={(next) => change({ ...clause, clauses: inner.map((old, j) => (j === i ? next : old)) })}
            remove={inner.length > 1 ? () => change({ ...clause, clauses: inner.filter((_, j) => j !== i) }) : undefined}
          />
        ))}
      </div>
      <FieldProblems problems={problems} />
    </>
  );
}

/** Operators that come from files and imports. The editor offers them only for clauses that already use them. */
const importedOperators: Record<string, [holds: string, not: string]> = {
  share: ["is in the bucket range", "is not in the bucket range"],
  prerequisite: ["serves", "does not serve"],
  type: ["is of type", "is not of type"],
  modulo: ["modulo … is", "modulo … is not"],
};

export const Suggestions = ({ id, items }: { id: string; items: Suggestion[] }) => (
  <datalist id={id}>
    {items.map((s) => (
      <option key={s.value} value={s.value} label={s.hint} />
    ))}
  </datalist>
);

/** AttributeInput reports the trimmed text, but keeps showing the typed spaces: the next key may follow one. */
export function AttributeInput({
  label,
  attribute,
  placeholder,
  focus,
  change,
}: {
  label: string;
  attribute: string;
  placeholder?: string;
  focus?: boolean;
  change: (attribute: string) => void;
}) {
  const [typed, setTyped] = useState(attribute);
  const list = useId();
  const field = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    if (focus) {
      field.current?.focus();
    }
  }, []);
  return (
    <>
      <input
        ref={field}
        aria-label={label}
        list={list}
        autocomplete="off"
        placeholder={placeholder}
        value={typed.trim() === attribute ? typed : attribute}
        onInput={(e) => {
          setTyped(e.currentTarget.value);
          change(e.currentTarget.value.trim());
        }}
      />
      <Suggestions id={list} items={useAttributeSuggestions()} />
    </>
  );
}

const comparisons = Object.values(comparisonGroups).flat();

/** The operators that support ignoreCase. */
const caseOperators = new Set(["in", "starts-with", "ends-with", "contains", "matches"]);

/** withComparison changes the operator of a clause. It keeps the attribute, values and options as far as they apply to the new operator. */
function withComparison(clause: ClauseJson, { operator, negate }: Comparison): ClauseJson {
  const { negate: _, attribute, values, ...options } = clause;
  const alike = operator === clause.operator;
  const counts = clause.as === "size" && /^(in|[lg]te?)$/.test(operator) ? { as: clause.as } : {};
  const ignoresCase = clause.ignoreCase && caseOperators.has(operator) ? { ignoreCase: true } : {};
  const next: ClauseJson = { ...(alike ? options : { ...counts, ...ignoresCase }), operator, ...(negate ? { negate } : {}) };
  if (operator !== "segment") {
    next.attribute = attribute ?? "targetingKey";
  }
  const kept = operator === "exists" || operator === "segment" || clause.operator === "segment" ? [] : (values ?? []).map(text);
  const typed = timeOperators.has(operator) ? kept.filter((value) => /^\d/.test(value)) : kept; // words would hide the date picker
  return alike ? { ...next, values } : typed.reduce<ClauseJson>(withValue, { ...next, values: [] });
}

function OperatorSelect({ clause, change }: Pick<ClauseEditorProps, "clause" | "change">) {
  const chosen = comparisons.findIndex((c) => c.operator === clause.operator && c.negate === Boolean(clause.negate));
  const choose = (comparison: Comparison | undefined) => comparison && change(withComparison(clause, comparison));
  return (
    <select aria-label="Operator" value={String(chosen)} onChange={(e) => choose(comparisons[Number(e.currentTarget.value)])}>
      {chosen < 0 && (
        <option value="-1">
          {importedOperators[clause.operator ?? ""]?.[clause.negate ? 1 : 0] ?? `${clause.negate ? "not " : ""}${clause.operator}`}
        </option>
      )}
      {Object.entries(comparisonGroups).map(([group, choices]) => (
        <optgroup key={group} label={group}>
          {choices.map((c) => (
            <option key={c.words} value={String(comparisons.indexOf(c))}>
              {c.words}
            </option>
          ))}
        </optgroup>
      ))}
    </select>
  );
}

/** TimePicker edits the only value of a clause. It uses UTC, in which plain dates in a context are read too. */
function TimePicker({ clause, wrong, change }: Pick<ClauseEditorProps, "clause" | "change"> & { wrong: boolean }) {
  const stored = splitUtc(clause.values?.[0]);
  // The clause cannot hold an incomplete time, nor tell a typed 00:00 from an empty field.
  const [typedTime, setTypedTime] = useState("");
  const [typedDay, setTypedDay] = useState("");
  const shownDay = stored?.day ?? typedDay;
  const time = stored?.time || (!stored || typedTime === "00:00" ? typedTime : "");
  const put = (day: string, at: string) => {
    setTypedDay(day);
    setTypedTime(at);
    change({ ...clause, values: day && (!at || parseTimeOfDay(at)) ? [`${day}T${at || "00:00"}:00Z`] : [] });
  };
  return (
    // As in the other value fields, Enter does not save the draft.
    <div class="time-picker wide" onKeyPress={(e) => e.key === "Enter" && e.preventDefault()}>
      <input
        type="date"
        max="9999-12-31"
        aria-label={`Date of ${clause.attribute}`}
        aria-invalid={wrong}
        value={shownDay}
        onInput={(e) => put(e.currentTarget.value, time)}
      />
      <TimeOfDayInput
        label="Time in UTC (optional)"
        invalid={Boolean(time) && !parseTimeOfDay(time)}
        value={time}
        change={(at) => put(shownDay, at)}
      />
      <span class="muted small">UTC</span>
    </div>
  );
}

function ComparisonEditor({ clause, word, before, fresh, problems, change: store, remove }: ClauseEditorProps) {
  const { attribute = "", operator = "" } = clause;
  const typesOf = useReportedTypes();
  const change = (edited: ClauseJson) => store(typeClause(edited, clause, typesOf(edited.attribute ?? "")));
  const types = typesOf(attribute);
  const isTime = timeOperators.has(operator);
  const mismatch = !clause.coerce && (isTime || types.some((type) => type !== "list" && type !== "object")) && needsCoercion(clause, types);
  const segment = operator === "segment";
  const [choseSegment, setChoseSegment] = useState(false); // moves the focus from the button, which disappears
  const id = useId();
  const values = (clause.values ?? []).map(text);
  const suggestions = useValueSuggestions(clause).filter((s) => !values.slice(0, -1).includes(s.value));
  const unreported = useIsUnreported(operator === "prerequisite" || /^\/?item(\/|$)/.test(attribute) ? "" : attribute);
  const notes = [
    describeClauseOptions(clause),
    unreported && `No application has reported the attribute ${attribute} in the last 24 hours.`,
  ]
    .filter(Boolean)
    .join(" ");
  return (
    <>
      <div class="cond">
        <span>{word}</span>
        {segment ? (
          <b class="they">they</b>
        ) : (
          <AttributeInput
            label="Attribute"
            placeholder="Attribute"
            attribute={attribute}
            focus={fresh && !attribute}
            change={(typed) => change({ ...clause, attribute: typed })}
          />
        )}
        <OperatorSelect clause={clause} change={change} />
        {operator === "exists" ? (
          <span />
        ) : isTime && values.length <= 1 && values.every(splitUtc) ? (
          <TimePicker clause={clause} wrong={problems.length > 0} change={change} />
        ) : (
          <Chips
            key={Number(choseSegment)}
            label={segment ? "Segments" : `Values of ${attribute}`}
            values={values}
            known={(before?.values ?? []).map(text)}
            list={`${id}-values`}
            put={(kept, texts) => change(texts.reduce(withValue, { ...clause, values: clause.values?.slice(0, kept) }))}
            remove={(i) => change({ ...clause, values: clause.values?.filter((_, j) => j !== i) })}
            commas={operator === "matches" || numericOperators.has(operator)}
            wrong={problems.length > 0}
            describedBy={problems.length > 0 ? id : undefined}
            focus={choseSegment || (fresh && (segment || Boolean(attribute)))}
          />
        )}
        <Suggestions id={`${id}-values`} items={suggestions} />
        {remove && (
          <IconButton
            icon="close"
            label={`Remove the clause on ${segment ? "segments" : attribute || "a new attribute"}`}
            onClick={remove}
          />
        )}
      </div>
      {(caseOperators.has(operator) || operator === "prerequisite" || notes) && (
        <div class="small muted dialect inline">
          {caseOperators.has(operator) && (
            <label class="check">
              <input
                type="checkbox"
                checked={Boolean(clause.ignoreCase)}
                onChange={(e) => change({ ...clause, ignoreCase: e.currentTarget.checked || undefined })}
              />
              Ignore case
            </label>
          )}
          {operator === "prerequisite" && (
            <label class="check">
              <input
                type="checkbox"
                checked={Boolean(clause.ifMissing)}
                onChange={(e) => change({ ...clause, ifMissing: e.currentTarget.checked || undefined })}
              />
              Also match while that flag is killed or disabled (ifMissing)
            </label>
          )}
          {!attribute && !segment && values.length === 0 && (
            <button
              class="link"
              type="button"
              onClick={() => {
                setChoseSegment(true);
                change({ operator: "segment", values: [] });
              }}
            >
              Use a segment
            </button>
          )}
          {notes && <p>{notes}</p>}
        </div>
      )}
      {mismatch && (
        <p class="small dialect">
          {isTime
            ? "This clause does not match plain dates, such as 2026-12-31."
            : `Applications send ${attribute} as a ${types.join(" or ")}, but this clause compares another type.`}{" "}
          <button class="link" type="button" onClick={() => change(clause)}>
            {isTime ? "Match plain dates" : "Match what they send"}
          </button>
        </p>
      )}
      <FieldProblems id={id} problems={problems} />
    </>
  );
}
