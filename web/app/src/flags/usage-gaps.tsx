// The warning that usage counts are incomplete.
import type { UsageCoverageJson } from "../api/hoist/v1/usage_pb";
import { Icon } from "../parts/basics";

export function Gaps({ coverage }: { coverage: UsageCoverageJson | undefined }) {
  if (!coverage?.partial) {
    return null;
  }
  return (
    <div class="note">
      <Icon name="warn" />
      <div>
        <b>Usage is partial.</b> A missing count does not prove that there was no use.
        <ul>
          {coverage.gaps?.map((gap, i) => (
            <li key={i}>{gap.message}</li>
          ))}
        </ul>
      </div>
    </div>
  );
}
