// The rules and the default of a flag, as cards that can be edited in place.
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { ExplainStepJson } from "../api/hoist/v1/evaluation_pb";
import type { RuleJson, ServeJson } from "../api/hoist/v1/flag_pb";
import { type DraftRule, same } from "./draft";
import { moveRule, withEditedRule } from "./draft-edits";
import type { FlagEditor } from "./flag-editor";
import { isEnabledTargetList, orAbsent } from "../shared/flag-edits";
import { ActionButton } from "../parts/act";
import { Icon, variantClass } from "../parts/basics";
import { FieldWarnings } from "../parts/fields";
import { LoadState } from "../parts/load-state";
import { Switch } from "./switch";
import { problemsAt } from "../server/problems";
import { conditionText, givenName, shares } from "../shared/served";
import { schedulesOf } from "../server/store";
import { FieldProblems } from "./clause-editor";
import { RuleFields } from "./rule-editor";
import { type Override, useOverrides } from "./rule-override";
import { Conditions, Result, Shares } from "./rules";
import { Split } from "./split-editor";
import { describeOutcome } from "./try";

const classes = (conditions: Record<string, unknown>) =>
  Object.keys(conditions)
    .filter((name) => conditions[name])
    .join(" ");

/** Served draws the percentages of a card, or what overrides them, and how the user under View as user fares. */
function Served({ serve, off, override, step }: { serve?: ServeJson; off?: string; override?: Override; step?: ExplainStepJson }) {
  const found = describeOutcome(step);
  const hash = step?.bucket?.hash;
  return (
    <>
      {override?.view ?? <Shares serve={serve} off={off} at={found?.decides && hash !== undefined ? (100 * hash) / 2 ** 32 : undefined} />}
      {found && (
        <p class="verdict">
          <Icon name={found.decides ? "check" : "minus"} />
          {found.text}
        </p>
      )}
    </>
  );
}

/** Card lays out a rule or the default: its mark, what it says, its actions, and below them its details. */
function Card({ mark, says, actions, children }: Record<"mark" | "says" | "actions" | "children", ComponentChildren>) {
  return (
    <>
      <span class="n">{mark}</span>
      <div class="says">{says}</div>
      <div class="btns">{actions}</div>
      <div class="body">{children}</div>
    </>
  );
}

const Edited = () => <span class="badge live">Edited</span>;

/** DefaultChoice selects the variant that the default serves, or opens the editor of its percentages. */
function DefaultChoice({
  editor: { flag, change, readOnly },
  audience,
  splitting,
  toggle,
}: {
  editor: FlagEditor;
  audience: string;
  splitting: boolean;
  toggle: () => void;
}) {
  const variants = (flag.variants ?? []).map((v) => v.key ?? "");
  const current = splitting ? undefined : flag.default?.variant;
  const choose = (variant: string) => {
    change({ default: { variant, label: flag.default?.label } });
    if (splitting) {
      toggle();
    }
  };
  return variants.length < 2 || readOnly ? (
    <Result serve={flag.default} />
  ) : (
    <fieldset class="choice" aria-label="Default">
      {flag.type === "boolean" && variants.length === 2 ? (
        variants.map((v) => (
          <button
            key={v}
            class={variantClass(v, variants, flag.off)}
            type="button"
            aria-label={`Serve ${v} by default`}
            aria-pressed={v === current}
            onClick={() => choose(v)}
          >
            {v}
          </button>
        ))
      ) : (
        <select
          class={current && variantClass(current, variants, flag.off)}
          aria-label="Default variant"
          value={current ?? ""}
          onChange={(e) => choose(e.currentTarget.value)}
        >
          {!current && (
            <option value="" disabled>
              One variant…
            </option>
          )}
          {variants.map((v) => (
            <option key={v}>{v}</option>
          ))}
        </select>
      )}
      <button
        type="button"
        class={current ? undefined : "chosen"}
        aria-label={`Edit the percentages for ${audience.toLowerCase()}`}
        aria-expanded={splitting}
        onClick={toggle}
      >
        Percentages
      </button>
    </fieldset>
  );
}

interface Props {
  editor: FlagEditor;
  steps: ExplainStepJson[];
  /** The IDs of the rules being edited. "" stands for the default. */
  open: ReadonlySet<string>;
  toggle: (id: string) => void;
}

function DefaultCard({ editor, steps, open, toggle, override }: Props & { override?: Override }) {
  const { state, flag, before, problems, warnings, change } = editor;
  const audience = flag.rules?.length ? "All other users" : "All users";
  const step = state.killed ? undefined : steps.find((s) => s.kind === "default");
  const splitting = open.has("") && !override;
  return (
    <li class={classes({ "rule default": true, open: splitting, decides: describeOutcome(step)?.decides })}>
      <Card
        mark={<Icon name="people" />}
        says={
          <p>
            <b>{audience}</b> {!editor.targetingOn && <span class="muted">once targeting is on</span>}{" "}
            {!same(before.default, flag.default) && <Edited />}
          </p>
        }
        actions={!override && <DefaultChoice editor={editor} audience={audience} splitting={splitting} toggle={() => toggle("")} />}
      >
        {splitting ? (
          <Split flag={flag} serve={flag.default} before={before.default} change={(serve) => change({ default: serve })} focus />
        ) : (
          <Served serve={flag.default} off={flag.off} override={override} step={step} />
        )}
        <FieldProblems problems={problemsAt(problems, "/default")} />
        <FieldWarnings warnings={warnings} at="/default" />
      </Card>
    </li>
  );
}

const minSearchableRules = 6;

/** searchableText includes the values that the card of a rule only counts. */
const searchableText = (rule: RuleJson): string =>
  [givenName(rule), rule.description, conditionText(rule, Infinity), ...shares(rule.then).map((s) => s.variant)].join(" ").toLowerCase();

/** Rules shows the rules, without the individual targets, and then the default. */
export function Rules(props: Props) {
  const { editor, steps, open, toggle } = props;
  const { env, state, flag, before, problems, warnings, change } = editor;
  const rules = flag.rules ?? [];
  const shown = rules.filter((rule) => !isEnabledTargetList(rule));
  const { loaded, overrideOf } = useOverrides(editor);
  const [search, setSearch] = useState("");
  const isSearchable = shown.length >= minSearchableRules;
  const terms = isSearchable ? search.toLowerCase().split(/\s+/).filter(Boolean) : [];
  const matching = shown.filter((rule) => terms.every((term) => searchableText(rule).includes(term)));
  const canMove = !editor.readOnly && terms.length === 0; // a rule must not pass rules that are hidden
  const [dragged, setDragged] = useState("");
  const focused = useRef<Element | null>(null);
  useLayoutEffect(() => {
    (focused.current as HTMLElement | null)?.focus(); // restore the focus, which a moved element loses
    focused.current = null;
  });
  const move = (rule: RuleJson | undefined, onto: RuleJson | undefined) => {
    if (rule && onto && rule !== onto && canMove) {
      change(moveRule(flag, rules.indexOf(rule), rules.indexOf(onto)));
    }
  };
  const card = (rule: DraftRule, position: number) => {
    const { id = "" } = rule;
    const [index, name] = [rules.indexOf(rule), `rule ${position + 1}`];
    const editing = open.has(id);
    const was = before.rules?.find((r) => r.id === id);
    const step = steps.find((s) => s.kind === "rule" && s.id === id);
    const override = overrideOf(`rule:${id}`);
    const scheduleLock = schedulesOf(env, flag.key).some((s) => s.rule === id)
      ? "A schedule controls this. Cancel it in the timeline first."
      : "";
    const title = [rule.newId?.trim() || givenName(rule), rule.description].filter(Boolean).join(": ");
    const put = (next: DraftRule) => {
      const edited = withEditedRule(flag, next, editor.unreleased ? before : undefined);
      focused.current = edited.rules?.[index] === next ? null : document.activeElement;
      change(edited);
    };
    return (
      <li
        key={id}
        class={classes({
          rule: true,
          open: editing,
          disabled: rule.disabled,
          decides: describeOutcome(step)?.decides,
          dragged: id === dragged,
        })}
        onDragOver={(e) => {
          if (dragged) {
            e.preventDefault();
            move(
              shown.find((r) => r.id === dragged),
              rule,
            );
          }
        }}
        onDrop={(e) => e.preventDefault()}
        onKeyDown={(e) => {
          if (e.altKey && (e.key === "ArrowUp" || e.key === "ArrowDown")) {
            e.preventDefault();
            focused.current = document.activeElement;
            move(rule, shown[position + (e.key === "ArrowUp" ? -1 : 1)]);
          }
        }}
      >
        <Card
          mark={position + 1}
          says={
            editing ? (
              <b>{title || (was ? "Edit the rule" : "New rule")}</b>
            ) : (
              <>
                <p>
                  {title && <span class="rule-title">{title}</span>}
                  <Conditions rule={rule} />
                </p>
                {!same(was, rule) && <Edited />}
                {rule.disabled && <span class="badge">Disabled</span>}
                {!override && <Result serve={rule.then} />}
              </>
            )
          }
          actions={
            <>
              <Switch
                label={`Enable ${name}`}
                on={!rule.disabled}
                denied={editor.readOnly || (rule.disabled ? "" : (override?.lock ?? scheduleLock))}
                toggle={() => put({ ...rule, disabled: !rule.disabled || undefined })}
              />
              <ActionButton
                verb="flag.put"
                env={env}
                of={state.flag}
                class={editing ? "btn" : "btn quiet square"}
                label={`${editing ? "Close" : "Edit"} ${name}`}
                onClick={() => toggle(id)}
              >
                {editing ? "Close" : <Icon name="edit" />}
              </ActionButton>
              {shown.length > 1 && canMove && (
                <button
                  class="btn quiet square grip"
                  type="button"
                  draggable
                  aria-label={`Move ${name}, Alt and arrow keys`}
                  title="Drag, or press Alt and an arrow key"
                  onDragStart={() => setDragged(id)}
                  onDragEnd={() => setDragged("")}
                >
                  <Icon name="grip" />
                </button>
              )}
            </>
          }
        >
          {editing ? (
            <RuleFields
              flag={flag}
              rule={rule}
              n={index}
              before={was}
              lock={override?.lock ?? ""}
              problems={problems}
              change={put}
              remove={() => change({ rules: orAbsent(rules.filter((r) => r !== rule)) })}
            />
          ) : (
            <>
              <Served serve={rule.then} off={flag.off} override={override} step={step} />
              <FieldProblems problems={problemsAt(problems, `/rules/${index}`)} />
            </>
          )}
          <FieldWarnings warnings={warnings} at={`/rules/${index}`} />
        </Card>
      </li>
    );
  };
  return (
    <>
      {loaded.error && <LoadState of={loaded} what="the experiment" />}
      {isSearchable && (
        <div class="rule-search" role="search" aria-label="Rules">
          <div class="find">
            <Icon name="search" />
            <input
              id="filter"
              type="search"
              aria-label="Search the rules"
              placeholder="Attribute, value, segment or variant"
              value={search}
              onInput={(e) => setSearch(e.currentTarget.value)}
              onKeyDown={(e) => e.key === "Enter" && e.preventDefault()} // the enclosing form would save the draft
            />
          </div>
          <span class="small muted" role="status">
            {terms.length > 0 && `${matching.length} of `}
            {shown.length} rules
          </span>
        </div>
      )}
      <ol class="rules" aria-label="Rules; the first that matches decides">
        {shown.map((rule, i) => (matching.includes(rule) || open.has(rule.id ?? "")) && card(rule, i))}
        <DefaultCard key="" {...props} override={overrideOf("default")} />
      </ol>
    </>
  );
}
