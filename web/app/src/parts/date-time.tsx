// Fields for a date and a time of day. The browser's own time field follows its locale, but the UI writes all times with 24 hours.
import { useMemo, useRef, useState } from "preact/hooks";
import { parseTimeOfDay, inZone, localZone, wallTimeOf, zoneOf } from "../shared/local-time";

interface Props {
  id?: string;
  /** The accessible name, unless a label element refers to id. */
  label?: string;
  value: string;
  change: (value: string) => void;
  invalid?: boolean;
  describedBy?: string;
  focus?: boolean;
}

/** TimeOfDayInput passes on a time such as "09:30", or else the text as it is typed. */
export function TimeOfDayInput({ id, label, value, change, invalid, describedBy }: Props) {
  const [typed, setTyped] = useState<string>();
  const normalize = (text: string) => parseTimeOfDay(text) ?? text;
  return (
    <input
      id={id}
      class="time-of-day"
      placeholder="hh:mm"
      autocomplete="off"
      aria-label={label}
      aria-invalid={invalid}
      aria-describedby={describedBy}
      value={typed !== undefined && normalize(typed) === value ? typed : value}
      onInput={({ currentTarget: { value: text } }) => {
        setTyped(text);
        change(normalize(text));
      }}
      onBlur={() => setTyped(undefined)}
    />
  );
}

function ZoneSelect({ zone, change }: { zone: string; change: (zone: string) => void }) {
  const options = useMemo(
    () =>
      [...new Set([localZone(), "UTC", ...Intl.supportedValuesOf("timeZone"), zone])].map((name) => (
        <option key={name} value={name}>
          {name.replaceAll("_", " ")}
        </option>
      )),
    [zone],
  );
  return (
    <select aria-label="Time zone" value={zone} onChange={(e) => change(e.currentTarget.value)}>
      {options}
    </select>
  );
}

/**
 * DateTimeInput edits a time as toLocalInput writes it. It passes on "" if the date is cleared, and incomplete input as it is. It offers a
 * choice of zones, unless fixedZone names the zone that another field has chosen.
 */
export function DateTimeInput({
  id,
  label,
  value,
  change: passOn,
  invalid,
  describedBy,
  focus,
  fixedZone,
}: Props & { fixedZone?: string }) {
  const [, day = "", time = ""] = /^(.*?)T(.*)$/.exec(wallTimeOf(value)) ?? [];
  const lastZone = useRef(localZone()); // an empty value has none
  lastZone.current = fixedZone ?? (value ? zoneOf(value) : lastZone.current);
  const change = (next: string) => passOn(next && inZone(next, lastZone.current));
  const setZone = (zone: string) => {
    lastZone.current = zone;
    change(value);
  };
  const readDay = ({ currentTarget: input }: { currentTarget: HTMLInputElement }) => {
    const next = input.value || input.validity.badInput ? `${input.value}T${time || "00:00"}` : "";
    if (next !== wallTimeOf(value)) {
      change(next);
    }
  };
  return (
    <span class="date-time">
      <input
        id={id}
        type="date"
        max="9999-12-31"
        autofocus={focus}
        aria-label={label}
        aria-invalid={invalid}
        aria-describedby={describedBy}
        value={day}
        onInput={readDay}
        onBlur={readDay}
      />
      <TimeOfDayInput
        label="Time of day"
        value={time}
        change={(text) => change(day || text ? `${day}T${text}` : "")}
        invalid={invalid}
        describedBy={describedBy}
      />
      {!fixedZone && <ZoneSelect zone={lastZone.current} change={setZone} />}
    </span>
  );
}
