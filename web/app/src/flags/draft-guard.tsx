// The guard of a draft: whether the save starts one, and the choice of another.
import { screen } from "../shared/address";
import { duration } from "../shared/format";
import { Fact } from "../parts/basics";
import { SelectField } from "../parts/choices";
import { ErrorMessage } from "../parts/fields";
import { asSentence } from "../server/problems";

const choices = [
  ["", "The environment's default"],
  ["5m", "5 minutes"],
  ["15m", "15 minutes"],
  ["1h", "1 hour"],
  ["off", "No guard"],
] as const;

/** GuardNotice takes the guardDuration of a dry run. */
export const GuardNotice = ({ length }: { length: string | undefined }) =>
  length ? <Fact icon="back">A guard reverts this edit if a metric fails within {duration(length)}.</Fact> : null;

interface Props {
  value: string | undefined;
  change: (guard: string) => void;
  /** Why the dry run with this guard has failed. */
  error: string | undefined;
}

export const GuardField = ({ value = "", change, error }: Props) => (
  <>
    <SelectField
      id="guard"
      label="Guard"
      hint="A guard measures the global metrics of the environment's template after the edit."
      options={choices}
      value={value}
      change={change}
    />
    <ErrorMessage text={value && error && asSentence(error)} reveal />
    {value && error && <a href={screen({ at: "templates" })}>Show the templates</a>}
  </>
);
