// The end dates of individual targets. They are part of the definition, so that one write and one approval cover a target and its end.
import type { FlagEditor } from "./flag-editor";
import { formatInstant, toLocalInput } from "../shared/local-time";
import { Icon } from "../parts/basics";
import { formState, SelectField } from "../parts/choices";
import { openDialog } from "../parts/dialog";
import { futureInstant, tomorrowMorning } from "../parts/when-field";
import { DateTimeInput } from "../parts/date-time";

const endsOf = ({ flag }: FlagEditor) => new Map(Object.entries(flag.until ?? {}));

/** setEnd sets the end date of a target in the draft, or removes it. */
export function setEnd(editor: FlagEditor, target: string, at: string | undefined): void {
  const ends = [...endsOf(editor).set(target, at ?? "")].filter(([, time]) => time);
  editor.change({ until: ends.length > 0 ? Object.fromEntries(ends) : undefined });
}

export function editEnd(editor: FlagEditor, keys: string[], initial: string): void {
  const form = formState({ target: initial, time: toLocalInput(endsOf(editor).get(initial)) || tomorrowMorning() });
  openDialog({
    title: "End date of a target",
    text: "The target is removed at that time. The date is saved with the draft.",
    more: () => (
      <>
        <SelectField
          id="end-target"
          label="Target"
          value={form.value.target}
          options={keys.map((key) => [key, key] as const)}
          change={(target) => form.set({ target })}
        />
        <div class="field">
          <label for="end-time">Ends at</label>
          <DateTimeInput id="end-time" focus value={form.value.time} change={(time) => form.set({ time })} />
        </div>
      </>
    ),
    action: "Set end date",
    shows: [],
    act: () => {
      const at = futureInstant(form.value.time);
      if (!at) {
        return Promise.reject(new Error("Enter a time in the future."));
      }
      setEnd(editor, form.value.target, at);
      return Promise.resolve();
    },
  });
}

/** TargetEnds shows and edits the end dates of the keys of one list of targets. */
export function TargetEnds({ editor, keys }: { editor: FlagEditor; keys: string[] }) {
  const ends = endsOf(editor);
  const endless = editor.readOnly ? [] : keys.filter((key) => !ends.get(key));
  const describeEnd = (key: string) => (
    <span>
      <bdi>{key}</bdi> ends on {formatInstant(ends.get(key) ?? "")}
    </span>
  );
  return keys.length === 0 ? null : (
    <div class="target-ends small">
      {keys
        .filter((key) => ends.get(key))
        .map((key) => (
          <span key={key} class="inline">
            <Icon name="clock" />
            {editor.readOnly ? (
              describeEnd(key)
            ) : (
              <>
                <button class="link" type="button" onClick={() => editEnd(editor, keys, key)}>
                  {describeEnd(key)}
                </button>
                <button
                  class="btn quiet"
                  type="button"
                  aria-label={`Delete the end date of ${key}`}
                  onClick={() => setEnd(editor, key, undefined)}
                >
                  ×
                </button>
              </>
            )}
          </span>
        ))}
      {endless.length > 0 && (
        <button class="btn quiet" type="button" onClick={() => editEnd(editor, keys, endless.at(-1) ?? "")}>
          <Icon name="clock" />
          End date
        </button>
      )}
    </div>
  );
}
