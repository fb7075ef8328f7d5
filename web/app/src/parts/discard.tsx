// Controls that abandon input. They never imply that a write was stopped.
import type { ComponentChildren } from "preact";
import { toast } from "./dialog";

const pendingText = "A change is still being sent, and cannot be stopped. Wait for its result.";

export function reportPendingWrite(): void {
  toast.value = { harm: true, text: pendingText };
}

/** reportUnconfirmedSave is for a discarded draft whose save got no definite response. */
export function reportUnconfirmedSave(): void {
  toast.value = { harm: true, text: "Draft discarded. Its save got no response, so it may still take effect. Check Activity and Reviews." };
}

interface Props {
  class: string;
  /** A write of the input is pending, so the button is disabled. */
  pending: boolean;
  discard: () => void;
  children: ComponentChildren;
}

export const DiscardButton = ({ class: kind, pending, discard, children }: Props) => (
  <button
    class={kind}
    type="button"
    aria-disabled={pending}
    title={pending ? pendingText : undefined}
    onClick={pending ? reportPendingWrite : discard}
  >
    {children}
  </button>
);
