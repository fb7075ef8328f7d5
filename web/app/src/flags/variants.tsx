// The values of a flag or config, and their schema.
import { same } from "./draft";
import type { FlagEditor } from "./flag-editor";
import { variantUses } from "../shared/flag-edits";
import { ActionButton } from "../parts/act";
import { Icon, Variant } from "../parts/basics";
import { toast } from "../parts/dialog";
import { ErrorMessage, FieldWarnings } from "../parts/fields";
import { messageAt } from "../server/problems";
import { valueText } from "../shared/served";
import { editSchema, editValue, formatValue } from "./value-dialogs";
import { ScheduleWindow, windowOf } from "./rule-override";

/** A longer value is folded. */
const maxInline = 120;

function Value({ value, name }: { value: unknown; name: string }) {
  const text = value === "" ? '""' : valueText(value);
  if (value === undefined) {
    return <span class="muted">the default in your code</span>;
  }
  return text.length <= maxInline ? (
    <code>{text}</code>
  ) : (
    <details>
      <summary>
        <code>{[...text].slice(0, 60).join("")}…</code> {text.length.toLocaleString("en")} characters
      </summary>
      <pre class="folded" tabIndex={0} role="region" aria-label={`Value of ${name}`}>
        {formatValue(value)}
      </pre>
    </details>
  );
}

const Unsaved = () => <span class="badge live">not saved</span>;

export function ConfigValue({ editor }: { editor: FlagEditor }) {
  const { env, state, flag, before, problems } = editor;
  const schedule = same(flag.value, before.value) ? windowOf(editor, "default") : undefined;
  return (
    <section class="stack" aria-labelledby="served">
      <div class="head">
        <h2 id="served">Served value</h2>
        {!same(flag.value, before.value) && <Unsaved />}
        <div class="btns">
          {!schedule && (
            <ActionButton verb="flag.put" env={env} of={state.flag} onClick={() => editValue(editor)}>
              Edit the value
            </ActionButton>
          )}
        </div>
      </div>
      {schedule && (
        <ScheduleWindow editor={editor} of={schedule}>
          this value
        </ScheduleWindow>
      )}
      <pre class="value folded" tabIndex={0} role="region" aria-label="Current value">
        {formatValue(schedule ? schedule.targetValue : flag.value)}
      </pre>
      <ErrorMessage text={messageAt(problems, "/value")} />
    </section>
  );
}

const listUses = (uses: string[]) => (uses.length > 4 ? `${uses.slice(0, 3).join(", ")} and ${uses.length - 3} more` : uses.join(", "));

export function Variants({ editor }: { editor: FlagEditor }) {
  const { env, state, flag, before, problems, change } = editor;
  const variants = flag.variants ?? [];
  const remove = (key: string, uses: string[]) => {
    if (uses.length > 0) {
      toast.value = { harm: true, text: `Variant ${key} is in use: ${listUses(uses)}. Change that on the Targeting tab first.` };
    } else {
      change({ variants: variants.filter((v) => v.key !== key) });
    }
  };
  return (
    <section class="stack" aria-labelledby="variants">
      <div class="head">
        <h2 id="variants">Variants</h2>
        <span class="muted small">Type: {flag.type === "object" ? "JSON" : flag.type}</span>
        <div class="btns">
          <ActionButton verb="flag.put" env={env} of={state.flag} onClick={() => editValue(editor)}>
            <Icon name="plus" />
            Add a variant
          </ActionButton>
        </div>
      </div>
      <ul class="variants" aria-labelledby="variants">
        {variants.map((v, i) => {
          const key = v.key ?? "";
          const uses = variantUses(flag, key);
          return (
            <li key={key}>
              <div>
                <Variant name={key} /> {!before.variants?.some((old) => same(old, v)) && <Unsaved />}
                <p class="small muted">{uses.length > 0 ? `Used by: ${listUses(uses)}` : "Not used by targeting"}</p>
              </div>
              <div>
                <Value value={v.value} name={key} />
                <ErrorMessage text={messageAt(problems, `/variants/${i}`)} />
                <FieldWarnings warnings={editor.warnings} at={`/variants/${i}`} />
              </div>
              <div class="btns">
                <ActionButton
                  verb="flag.put"
                  env={env}
                  of={state.flag}
                  class="btn quiet"
                  label={`Edit the variant ${key}`}
                  onClick={() => editValue(editor, v)}
                >
                  Edit
                </ActionButton>
                <ActionButton
                  verb="flag.put"
                  env={env}
                  of={state.flag}
                  class="btn quiet"
                  label={`Remove the variant ${key}`}
                  disabled={uses.length > 0}
                  onClick={() => remove(key, uses)}
                >
                  Remove
                </ActionButton>
              </div>
            </li>
          );
        })}
      </ul>
    </section>
  );
}

export function Schema({ editor }: { editor: FlagEditor }) {
  const { env, state, flag, before, problems } = editor;
  return (
    <section class="stack" aria-labelledby="schema">
      <div class="head">
        <h2 id="schema">Schema</h2>
        {!same(flag.schema, before.schema) && <Unsaved />}
        <div class="btns">
          <ActionButton verb="flag.put" env={env} of={state.flag} onClick={() => editSchema(editor)}>
            {flag.schema ? "Edit the schema" : "Add a schema"}
          </ActionButton>
        </div>
      </div>
      {flag.schema ? (
        <pre class="folded" tabIndex={0} role="region" aria-label="Current schema">
          {formatValue(flag.schema)}
        </pre>
      ) : (
        <p class="muted">With a JSON Schema, hoist rejects every value that does not match it.</p>
      )}
      <ErrorMessage text={messageAt(problems, "/schema")} />
    </section>
  );
}
