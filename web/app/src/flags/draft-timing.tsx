// When the draft of a flag takes effect: now or later, and if later, whether it ends or repeats.
import type { Draft, Timing } from "./draft";
import { fromLocalInput, inZone, toLocalInput, wallTimeOf, zoneOf } from "../shared/local-time";
import { DateTimeInput, TimeOfDayInput } from "../parts/date-time";
import { WhenField } from "../parts/when-field";
import { recurrences } from "./planned";

export function weekAfter(local: string): string {
  const from = wallTimeOf(fromLocalInput(local) ? local : toLocalInput(new Date().toISOString()));
  return inZone(new Date(Date.parse(`${from}Z`) + 7 * 86_400_000).toISOString().slice(0, 16), zoneOf(local));
}

interface Props {
  draft: Draft;
  change: (timing: Timing) => void;
  offersAutoApply?: boolean;
}

export function DraftTiming({ draft, change, offersAutoApply }: Props) {
  const { later, until, weekdays = "", dailyEnd = "", request } = draft;
  const setStart = (time: string | undefined) =>
    change(
      time === undefined
        ? { later: time, until: undefined, weekdays: undefined }
        : { later: time, until: until && time ? inZone(until, zoneOf(time)) : until },
    );
  // A repetition that ended at its daily start would omit the last day.
  const withLastDay = (end: string | undefined, days: string) =>
    end && days && end.slice(11) === later?.slice(11) ? inZone(`${end.slice(0, 11)}23:59`, zoneOf(end)) : end;
  const setDays = (days: string) => change({ weekdays: days, until: withLastDay(until, days), dailyEnd: draft.dailyEnd ?? "17:00" });
  // A schedule would not replace one of several items of a request.
  const canSchedule = later !== undefined && (!request || request.whole);
  return (
    <WhenField id="draft-start" later={later} change={setStart} offersAutoApply={offersAutoApply}>
      {canSchedule && (
        <>
          <span class="inline">
            <label class="check">
              <input
                type="checkbox"
                checked={until !== undefined}
                onChange={(e) => change({ until: e.currentTarget.checked ? withLastDay(weekAfter(later), weekdays) : undefined })}
              />
              Until
            </label>
            {until !== undefined && (
              <DateTimeInput
                label={`End time (${zoneOf(later)})`}
                fixedZone={zoneOf(later)}
                value={until}
                change={(time) => change({ until: time })}
              />
            )}
          </span>
          <span class="inline">
            <select aria-label="Repeat" value={weekdays} onChange={(e) => setDays(e.currentTarget.value)}>
              <option value="">Does not repeat</option>
              {[...recurrences].map(([days, { label }]) => (
                <option key={days} value={days}>
                  {label}
                </option>
              ))}
            </select>
            {weekdays && (
              <label class="inline">
                Ends daily at
                <TimeOfDayInput value={dailyEnd} change={(time) => change({ dailyEnd: time })} />
              </label>
            )}
          </span>
        </>
      )}
    </WhenField>
  );
}
