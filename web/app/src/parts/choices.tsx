// Form fields that choose among options, and the state of a form in a dialog.
import { signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { Chips } from "./chips";

/** formState holds the values of a dialog's form. A component that reads value renders again after set. */
export function formState<T extends object>(initial: T): { readonly value: T; set: (changes: Partial<T>) => void } {
  const state = signal(initial);
  return {
    get value() {
      return state.value;
    },
    set: (changes) => (state.value = { ...state.value, ...changes }),
  };
}

const Hint = ({ id, text }: { id: string; text: ComponentChildren }) =>
  text ? (
    <p class="small muted" id={`${id}-hint`}>
      {text}
    </p>
  ) : null;

interface FieldProps<T> {
  id: string;
  label: string;
  value: T;
  change: (value: T) => void;
  hint?: ComponentChildren;
}

/** SelectField takes its options as pairs of value and label. */
export function SelectField({
  id,
  label,
  value,
  change,
  hint,
  options,
}: FieldProps<string> & { options: Iterable<readonly [string, string]> }) {
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <select id={id} value={value} aria-describedby={hint ? `${id}-hint` : undefined} onChange={(e) => change(e.currentTarget.value)}>
        {[...options].map(([key, text]) => (
          <option key={key} value={key}>
            {text}
          </option>
        ))}
      </select>
      <Hint id={id} text={hint} />
    </div>
  );
}

/** CheckField is a checkbox, or a radio button if it has a group. */
export function CheckField({ id, label, value, change, hint, group }: FieldProps<boolean> & { group?: string }) {
  const common = { id, checked: value, "aria-describedby": hint ? `${id}-hint` : undefined };
  return (
    <div class="check-field">
      {group ? (
        <input type="radio" name={group} {...common} onChange={() => change(true)} />
      ) : (
        <input type="checkbox" {...common} onChange={(e) => change(e.currentTarget.checked)} />
      )}
      <label for={id}>{label}</label>
      <Hint id={id} text={hint} />
    </div>
  );
}

/** CheckList chooses any number of options. It also shows chosen values that are no longer options, so that they can be removed. */
export function CheckList({ id, label, value, change, hint, options }: FieldProps<string[]> & { options: string[] }) {
  return (
    <fieldset class="field" aria-describedby={hint ? `${id}-hint` : undefined}>
      <legend class="label">{label}</legend>
      <div class="check-list">
        {[...new Set([...options, ...value])].map((option, i) => (
          <CheckField
            key={option}
            id={`${id}-${i}`}
            label={option}
            value={value.includes(option)}
            change={(on) => change(on ? [...value, option] : value.filter((v) => v !== option))}
          />
        ))}
      </div>
      <Hint id={id} text={hint} />
    </fieldset>
  );
}

/** TermsField edits a short list of strings as chips, with suggestions. */
export function TermsField({ id, label, value, change, hint, suggestions = [] }: FieldProps<string[]> & { suggestions?: string[] }) {
  return (
    <div class="field">
      <span class="label">{label}</span>
      <Chips
        label={label}
        values={value}
        list={`${id}-suggestions`}
        describedBy={hint ? `${id}-hint` : undefined}
        put={(kept, texts) => change([...new Set([...value.slice(0, kept), ...texts])])}
        remove={(index) => change(value.filter((_, i) => i !== index))}
      />
      <datalist id={`${id}-suggestions`}>
        {suggestions.map((text) => (
          <option key={text} value={text} />
        ))}
      </datalist>
      <Hint id={id} text={hint} />
    </div>
  );
}
