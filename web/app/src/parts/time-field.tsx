import { useState } from "preact/hooks";
import { fromLocalInput, localZone, toLocalInput, zoneOf } from "../shared/local-time";
import { ErrorMessage } from "./fields";
import { DateTimeInput } from "./date-time";

interface Props {
  id: string;
  label: string;
  /** An instant in UTC. */
  value: string | undefined;
  /** Receives undefined if the field is cleared, unless it is required. */
  change: (instant: string | undefined) => void;
  required?: boolean;
}

/** TimeField edits an instant in a zone of the user's choice. It keeps an incomplete time, and reports it instead of passing it on. */
export function TimeField({ id, label, value, change, required }: Props) {
  const [invalid, setInvalid] = useState<{ text: string; replaces: string | undefined }>();
  const [zone, setZone] = useState(localZone);
  const typed = invalid?.replaces === value ? invalid : undefined;
  const read = (text: string) => {
    if (text) {
      setZone(zoneOf(text));
    }
    const instant = fromLocalInput(text);
    const valid = instant !== undefined || (!required && text === "");
    setInvalid(valid ? undefined : { text, replaces: value });
    if (valid) {
      change(instant);
    }
  };
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <DateTimeInput
        id={id}
        value={typed?.text ?? toLocalInput(value, zone)}
        invalid={Boolean(typed)}
        describedBy={typed && `${id}-error`}
        change={read}
      />
      <ErrorMessage id={`${id}-error`} text={typed && `Enter a complete date and time that exists in ${zone}.`} />
    </div>
  );
}
