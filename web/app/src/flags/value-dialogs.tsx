// The dialogs that edit a variant, a config's value and a schema. The server validates each edit in a dry run before it enters the draft.
import { signal } from "@preact/signals";
import type { ProblemJson } from "../api/hoist/v1/common_pb";
import type { FlagJson, VariantJson } from "../api/hoist/v1/flag_pb";
import { changedFields } from "../shared/diff-lines";
import { type FlagEditor, validateFlag } from "./flag-editor";
import { renameVariant } from "../shared/flag-edits";
import type { JsonProblem } from "../shared/json-location";
import { errorText, openDialog } from "../parts/dialog";
import { TextField } from "../parts/fields";
import { describeProblem, fieldPath, problemsAt } from "../server/problems";
import { valueText } from "../shared/served";
import { checkKey, parseValue } from "../shared/values";
import { JsonField, readJson } from "../parts/json-field";

export const formatValue = (value: unknown): string =>
  value === undefined ? "" : typeof value === "object" ? JSON.stringify(value, null, 2) : valueText(value);

/** valueProblems validates only the values and the schema, because other parts of the draft may be incomplete. */
function valueProblems(
  { env, state }: Pick<FlagEditor, "env" | "state">,
  { key, kind, type, owner, schema, value, variants }: FlagJson,
): Promise<ProblemJson[]> {
  const values = kind === "config" ? { value } : { variants, default: { variant: variants?.[0]?.key } };
  return validateFlag(env, { key, kind, type, owner: state.flag?.owner ?? owner, schema, ...values });
}

/** problemsInValue returns the problems within the value at a field. Their messages lose the location, which the editor shows. */
const problemsInValue = (problems: ProblemJson[], field: string): JsonProblem[] =>
  problemsAt(problems, field).map((p) => {
    const [pointer, message = ""] = [fieldPath(p).slice(field.length), p.message];
    const location = message.indexOf(`${pointer}: `);
    return { pointer, message: location < 0 ? message : message.slice(location + pointer.length + 2) };
  });

/** withField prefixes the message of a problem with the field that it is about. */
const withField = ({ pointer, message }: JsonProblem): string => (pointer ? `${pointer.slice(1)}: ${message}` : message);

/** describeSchemaProblem describes a problem of a schema, or of a value that the schema rejects. */
function describeSchemaProblem(flag: FlagJson, p: ProblemJson): string {
  const [field, index] = /^(?:\/variants\/(\d+))?\/value/.exec(fieldPath(p)) ?? [];
  if (field === undefined) {
    return describeProblem(p);
  }
  const value = index === undefined ? "The current value" : `Variant ${flag.variants?.[Number(index)]?.key}`;
  return `${value} does not match: ${problemsInValue([p], field).map(withField).join("")}`;
}

export const validateConfigValue = async (env: string, flag: FlagJson, value: FlagJson["value"]): Promise<JsonProblem[]> =>
  problemsInValue(await valueProblems({ env, state: { flag } }, { ...flag, value }), "/value");

/** ValueChanges lists the fields in which a typed JSON value differs from an earlier value. */
export function ValueChanges({ before, text }: { before: unknown; text: string }) {
  const { parsed } = readJson(text);
  const changes = before === undefined || parsed === undefined ? [] : changedFields(before, parsed);
  return changes.length === 0 ? null : (
    <div class="value-changes" role="region" aria-label="Changed fields" tabIndex={0}>
      <table class="table wraps">
        <thead>
          <tr>
            <th scope="col">Changed field</th>
            <th scope="col">Before</th>
            <th scope="col">After</th>
          </tr>
        </thead>
        <tbody>
          {changes.map((c) => (
            <tr key={c.path}>
              <th scope="row">{c.path || "The whole value"}</th>
              <td>{c.before ? <code>{c.before}</code> : <span class="muted">not set</span>}</td>
              <td>{c.after ? <code>{c.after}</code> : <span class="muted">removed</span>}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** textInput holds the text and the error of a dialog's field. */
function textInput(initial: string) {
  const [text, error] = [signal(initial), signal("")];
  return {
    props: () => ({ value: text.value, error: error.value, change: (typed: string) => ([text.value, error.value] = [typed, ""]) }),
    /** read returns the result of parse. If parse throws, the error is shown at the field and the dialog stays open. */
    read: async <T,>(parse: (text: string) => T | Promise<T>): Promise<T> => {
      try {
        return await parse(text.value);
      } catch (cause) {
        error.value = errorText(cause);
        throw new Error("", { cause });
      }
    },
  };
}

function rejectAny(messages: (string | undefined)[]): void {
  if (messages.length > 0) {
    throw new Error(messages.join("\n"));
  }
}

/** editValue opens the dialog for a config's value or a variant. For a flag without a given variant, it adds a variant. */
export function editValue(editor: FlagEditor, variant?: VariantJson): void {
  const { flag } = editor;
  const config = flag.kind === "config";
  const variants = flag.variants ?? [];
  const index = variant ? variants.indexOf(variant) : variants.length;
  const before = config ? flag.value : variant?.value;
  const escaped = typeof before === "string" && before.includes("\r"); // browsers drop carriage returns from text fields
  const initial = escaped ? JSON.stringify(before) : formatValue(before);
  const [keyInput, valueInput] = [textInput(variant?.key ?? ""), textInput(initial)];
  const rows = flag.type === "object" || initial.includes("\n") ? 16 : undefined; // a single-line input would drop line breaks
  const parseKey = (text: string) => {
    const key = text.trim();
    checkKey(key);
    if (variants.some((v) => v !== variant && v.key === key)) {
      throw new Error(`Variant ${key} already exists in ${flag.key}. Choose another key.`);
    }
    return key;
  };
  const withVariant = (key: string, value: VariantJson["value"]): FlagJson =>
    variant
      ? renameVariant({ ...flag, variants: variants.map((v) => (v === variant ? { ...v, value } : v)) }, variant.key ?? "", key)
      : { ...flag, variants: [...variants, { key, value }] };
  // The key may still be empty, so the value is validated under a key of its own.
  const validate = async (value: VariantJson["value"]) =>
    config
      ? validateConfigValue(editor.env, flag, value)
      : problemsInValue(await valueProblems(editor, withVariant(variant?.key ?? "new.variant", value)), `/variants/${index}/value`);
  openDialog({
    title: config ? `Value of ${flag.key}` : variant ? `Variant ${variant.key}` : `New variant of ${flag.key}`,
    text: config
      ? "You can preview the affected users before you save."
      : variant
        ? "A new key also applies to the rules, the default and the off variant. Users keep their values."
        : "The variant is not served until a rule or a split uses it.",
    wide: rows !== undefined,
    more: () => (
      <div class="stack code-field">
        {!config && <TextField id="variant-key" label="Key" focus spellcheck={false} {...keyInput.props()} />}
        {flag.type === "object" ? (
          <>
            <JsonField label="Value" focus={config} validate={validate} {...valueInput.props()} />
            <ValueChanges before={before} text={valueInput.props().value} />
          </>
        ) : (
          <TextField
            id="flag-value"
            label={escaped ? "Value, as a JSON string" : "Value"}
            rows={rows}
            focus={config}
            spellcheck={false}
            {...valueInput.props()}
          />
        )}
        {flag.schema && (
          <details>
            <summary>Schema</summary>
            <pre class="folded" tabIndex={0} role="region" aria-label="Schema">
              {formatValue(flag.schema)}
            </pre>
          </details>
        )}
      </div>
    ),
    action: "Done",
    shows: [],
    act: async () => {
      const key = config ? "" : await keyInput.read(parseKey);
      const next = await valueInput.read(async (text) => {
        const value = (variant || config) && text === initial ? before : parseValue(escaped ? "object" : flag.type, text);
        const edited = config ? { ...flag, value } : withVariant(key, value);
        const [problems, parent] = [await valueProblems(editor, edited), config ? "" : `/variants/${index}`];
        rejectAny(problemsInValue(problems, `${parent}/value`).map(withField));
        rejectAny(config ? [] : problemsAt(problems, parent).map((p) => p.message));
        return edited;
      });
      editor.change(next);
    },
  });
}

export function editSchema(editor: FlagEditor): void {
  const { flag } = editor;
  const input = textInput(formatValue(flag.schema));
  const example = '{"type": "object", "required": ["columns"]}';
  // A value that the schema rejects is marked at the start of the schema.
  const validate = async (schema: FlagJson["schema"]): Promise<JsonProblem[]> => {
    const problems = await valueProblems(editor, { ...flag, schema });
    const own = problemsInValue(problems, "/schema");
    return own.length > 0 ? own : problems.slice(0, 1).map((p) => ({ pointer: "", message: describeSchemaProblem(flag, p) }));
  };
  openDialog({
    title: `Schema of ${flag.key}`,
    text: "A JSON Schema that every value must match. Leave it empty to remove the schema.",
    wide: true,
    more: () => <JsonField label="JSON Schema" focus hint={`For example: ${example}`} validate={validate} {...input.props()} />,
    action: "Done",
    shows: [],
    act: async () => {
      const schema = await input.read(async (text) => {
        const parsed = text.trim() ? parseValue("object", text, example) : undefined;
        const problems = await valueProblems(editor, { ...flag, schema: parsed });
        rejectAny(problems.map((p) => describeSchemaProblem(flag, p)));
        return parsed;
      });
      editor.change({ schema });
    },
  });
}
