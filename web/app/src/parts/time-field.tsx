import { useState } from "preact/hooks";
import { fromLocalInput, localZone, toLocalInput } from "../local-time";
import { ErrorMessage } from "./fields";

interface Props {
  id: string;
  label: string;
  /** An instant in UTC. */
  value: string | undefined;
  /** Receives undefined if the field is cleared, unless it is required. */
  change: (instant: string | undefined) => void;
  required?: boolean;
}

/** TimeField edits an instant in the browser's time zone. It keeps an incomplete time, and reports it instead of passing it on. */
export function TimeField({ id, label, value, change, required }: Props) {
  const [invalid, setInvalid] = useState<{ text: string; replaces: string | undefined }>();
  const typed = invalid?.replaces === value ? invalid : undefined;
  const read = ({ currentTarget: input }: { currentTarget: HTMLInputElement }) => {
    if (!typed && input.value === toLocalInput(value) && !input.validity.badInput) {
      return; // keeps the seconds of the value, which the field does not show
    }
    const instant = fromLocalInput(input.value);
    const valid = instant !== undefined || (!required && input.value === "" && !input.validity.badInput);
    setInvalid(valid ? undefined : { text: input.value, replaces: value });
    if (valid) {
      change(instant);
    }
  };
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <input
        id={id}
        type="datetime-local"
        value={typed?.text ?? toLocalInput(value)}
        aria-invalid={Boolean(typed)}
        aria-describedby={typed && `${id}-error`}
        onInput={read}
        onBlur={read}
      />
      <ErrorMessage id={`${id}-error`} text={typed && `Enter a complete date and time that exists in ${localZone()}.`} />
    </div>
  );
}
