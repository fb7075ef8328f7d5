import type { ProblemJson } from "../api/hoist/v1/common_pb";
import { describeWarning } from "../server/problems";
import { endsStop } from "../shared/risk";
import { Fact } from "./basics";

/** EndedStops lists the warnings of a dry run that the click on a dialog's action confirms. */
export function EndedStops({ warnings = [] }: { warnings?: ProblemJson[] }) {
  const ended = warnings.filter(endsStop);
  return ended.length > 0 ? (
    <ul class="facts">
      {ended.map((warning) => (
        <Fact key={warning.message} icon="warn">
          {describeWarning(warning)}
        </Fact>
      ))}
    </ul>
  ) : null;
}
