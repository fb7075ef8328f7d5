import type { Loaded } from "../server/loaded";
import { Icon } from "./basics";
import { Skeleton } from "./skeleton";

/** LoadState shows that a request is pending or has failed, and nothing otherwise. what completes "Loading …". */
export function LoadState({ of, what }: { of: Loaded<unknown>; what: string }) {
  if (of.error) {
    return (
      <div class="note harm" role="alert">
        <Icon name="warn" />
        <div>
          Could not {of.data === undefined ? "load" : "refresh"} {what}: {of.error}
        </div>
        <button class="btn" type="button" onClick={of.reload}>
          Retry
        </button>
      </div>
    );
  }
  return of.data === undefined ? <Skeleton what={what} /> : null;
}
