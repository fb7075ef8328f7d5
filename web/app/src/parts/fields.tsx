// Text fields. The UI renders every second, so a field stores its text on every input event and never rewrites it.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { ProblemJson } from "../api/hoist/v1/common_pb";
import { formatLines, parseLines, tableRows } from "../shared/lines";
import { asSentence, problemsAt } from "../server/problems";
import { Icon } from "./basics";

/** ErrorMessage renders nothing for an empty text. With reveal, it scrolls into view: on a phone, the submit button is far from it. */
export function ErrorMessage({ id, text, reveal }: { id?: string; text: string | undefined; reveal?: boolean }) {
  const element = useRef<HTMLParagraphElement>(null);
  useLayoutEffect(() => {
    if (reveal) {
      element.current?.scrollIntoView({ block: "nearest" });
    }
  }, [text]);
  return text ? (
    <p class="error" id={id} role="alert" ref={element}>
      <Icon name="warn" />
      <span>{text}</span>
    </p>
  ) : null;
}

/** FieldWarnings shows the server's warnings about a field and everything in it. Unlike errors, they do not prevent a save. */
export function FieldWarnings({ warnings, at }: { warnings: ProblemJson[]; at: string }) {
  return (
    <>
      {[...new Set(problemsAt(warnings, at).map((w) => w.message ?? ""))].map((message) => (
        <p key={message} class="field-warning">
          <Icon name="warn" />
          <span>{asSentence(message)}</span>
        </p>
      ))}
    </>
  );
}

interface TextFieldProps {
  id: string;
  label: string;
  value: string;
  change: (text: string) => void;
  /** Makes the field a textarea. */
  rows?: number;
  placeholder?: string;
  required?: boolean;
  focus?: boolean;
  error?: string;
  hint?: string;
  spellcheck?: boolean;
}

export function TextField({ id, label, value, change, rows, placeholder, required, focus, error, hint, spellcheck }: TextFieldProps) {
  const common = {
    id,
    value,
    placeholder,
    required,
    spellcheck,
    autofocus: focus,
    autocomplete: "off",
    "aria-invalid": Boolean(error),
    "aria-describedby": error ? `${id}-error` : hint ? `${id}-hint` : undefined,
  };
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {rows ? (
        <textarea {...common} rows={rows} onInput={(e) => change(e.currentTarget.value)} />
      ) : (
        <input {...common} onInput={(e) => change(e.currentTarget.value)} />
      )}
      <ErrorMessage id={`${id}-error`} text={error} />
      {hint && (
        <p class="small muted" id={`${id}-hint`} aria-live="polite">
          {hint}
        </p>
      )}
    </div>
  );
}

interface ListFieldProps extends Pick<TextFieldProps, "id" | "label" | "rows" | "placeholder" | "error"> {
  items: string[];
  /** The items on the server. Their lines are read back unchanged. */
  stored?: string[];
  change: (items: string[]) => void;
}

/** ListField edits a list with one item per line. It shows the typed text until the list changes by other means, such as Discard. */
export function ListField({ items, stored = [], change, ...field }: ListFieldProps) {
  const [typed, setTyped] = useState<{ text: string; items: string[] }>();
  const current = typed?.items.length === items.length && typed.items.every((item, i) => item === items[i]);
  const rows = tableRows(items, stored);
  const subject = rows.length === 1 ? `The line “${rows[0]}” contains` : `${rows.length} lines, such as “${rows[0]}”, contain`;
  return (
    <TextField
      {...field}
      spellcheck={false}
      value={current ? typed.text : formatLines(items)}
      hint={
        rows.length > 0
          ? `${subject} separators or quotes. Each line is saved as one item, exactly as shown. From a table, paste a single column.`
          : undefined
      }
      change={(text) => {
        const next = parseLines(text, stored);
        setTyped({ text, items: next });
        change(next);
      }}
    />
  );
}
