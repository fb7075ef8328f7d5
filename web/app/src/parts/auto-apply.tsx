// The author's choice whether the last approval applies a change request.
import { useLayoutEffect } from "preact/hooks";
import { appliesOnApproval } from "../server/write";

/** AutoApplyChoice decides for the requests that are opened while it is shown. */
export function AutoApplyChoice() {
  useLayoutEffect(() => () => void (appliesOnApproval.value = true), []);
  return (
    <label class="check">
      <input type="checkbox" checked={appliesOnApproval.value} onChange={(e) => (appliesOnApproval.value = e.currentTarget.checked)} />
      Apply when approved
    </label>
  );
}
