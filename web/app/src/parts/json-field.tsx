// A field for a JSON value. It marks errors in the text while the user types.
import type { JsonProblem } from "../shared/json-location";
import { errorText } from "./dialog";
import { ErrorMessage } from "./fields";
import { lazy } from "./lazy";
import { parseValue } from "../shared/values";
import { usePreview } from "./effect";

const JsonEditor = lazy(async () => (await import("./json-editor")).JsonEditor);

type Value = ReturnType<typeof parseValue>;

interface Props {
  label: string;
  value: string;
  change: (text: string) => void;
  /** Returns the problems of a well-formed value, such as the violations of a schema. */
  validate?: (value: Value) => Promise<JsonProblem[]>;
  error?: string;
  hint?: string;
  focus?: boolean;
  /** Shows only a low editor, without its label and its button. */
  compact?: boolean;
}

/** readJson returns the value of a text, or why it has none. A blank text has neither. */
export function readJson(text: string): { parsed?: Value; message?: string } {
  try {
    return text.trim() ? { parsed: parseValue("object", text) } : {};
  } catch (e) {
    return { message: e instanceof Error && e.cause ? "Invalid JSON: check the commas, quotes and brackets" : errorText(e) };
  }
}

export function JsonField({ label, value, change, validate, error, hint, focus, compact }: Props) {
  const { parsed, message } = readJson(value);
  const findProblems = async () => (message ? [{ message }] : validate && parsed !== undefined ? validate(parsed) : []);
  const check = usePreview(findProblems, [value]);
  const problems = (!check.pending && check.data) || [];
  const format = () => parsed !== undefined && change(JSON.stringify(parsed, null, 2));
  return (
    <div class={compact ? "field json-field compact" : "field json-field"}>
      {!compact && (
        <div class="json-label">
          <span>{label}</span>
          <button class="link" type="button" aria-disabled={parsed === undefined} onClick={format}>
            Format
          </button>
        </div>
      )}
      <JsonEditor label={label} value={value} change={change} problems={problems} reveal={Boolean(error)} focus={focus} />
      <p class="hide" aria-live="polite">
        {!error && problems.map((p: JsonProblem) => `${p.pointer ?? ""} ${p.message}`).join(". ")}
      </p>
      <ErrorMessage text={error || (check.error && `The value could not be checked. ${check.error}`)} />
      {hint && <p class="small muted">{hint}</p>}
    </div>
  );
}
