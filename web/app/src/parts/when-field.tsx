// The choice between "Now" and a date, which every write that can wait offers in the same way.
import type { ComponentChildren } from "preact";
import { fromLocalInput, zoneOf, toLocalInput } from "../shared/local-time";
import { AutoApplyChoice } from "./auto-apply";
import { DateTimeInput } from "./date-time";

/** Later is a local time as it is typed, or undefined for "Now". */
export type Later = string | undefined;

/** futureInstant returns the instant of a typed local time, or undefined unless it is complete and in the future. */
export function futureInstant(typed: string): string | undefined {
  const at = fromLocalInput(typed);
  return at && Date.parse(at) > Date.now() ? at : undefined;
}

/** whenError returns why a choice cannot be used, or "". */
export const whenError = (later: Later): string => (later === undefined || futureInstant(later) ? "" : "Enter a start time in the future.");

/** startOf returns the start time of a write, or undefined for "Now". It throws if the typed time cannot be used. */
export function startOf(later: Later): string | undefined {
  if (whenError(later)) {
    throw new Error(whenError(later));
  }
  return later && futureInstant(later);
}

/** tomorrowMorning is the time that a date field starts with. */
export function tomorrowMorning(): string {
  const time = new Date();
  time.setDate(time.getDate() + 1);
  time.setHours(9, 0, 0, 0);
  return toLocalInput(time.toISOString());
}

interface Props {
  id: string;
  later: Later;
  change: (later: Later) => void;
  /** The write opens a request that its last approval can apply. */
  offersAutoApply?: boolean;
  /** Further options of Later. */
  children?: ComponentChildren;
}

export function WhenField({ id, later, change, offersAutoApply, children }: Props) {
  return (
    <div class="when-field" role="group" aria-label="When">
      <div>
        <label class="check">
          <input type="radio" name={id} checked={later === undefined} onChange={() => change(undefined)} />
          Now
        </label>
        <label class="check">
          <input type="radio" name={id} checked={later !== undefined} onChange={() => change(tomorrowMorning())} />
          Later
        </label>
        {offersAutoApply && later === undefined && <AutoApplyChoice />}
      </div>
      {later !== undefined && (
        <div class="later-options">
          <span class="inline">
            Starts
            <DateTimeInput
              id={id}
              label={`Start time (${zoneOf(later)})`}
              invalid={Boolean(whenError(later))}
              value={later}
              change={change}
            />
          </span>
          {children}
        </div>
      )}
    </div>
  );
}
