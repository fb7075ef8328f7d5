import { isReadOnly } from "../shared/permissions";
import { toast } from "../parts/dialog";

interface Props {
  label: string;
  on: boolean;
  /** Why the switch cannot be used, if that is the case. A click then shows the reason. */
  denied?: string;
  toggle: () => void;
}

/** Switch is hidden from a caller who can change nothing, so its position must also be stated in words. */
export const Switch = ({ label, on, denied, toggle }: Props) =>
  isReadOnly() ? null : (
    <button
      class="switch"
      type="button"
      role="switch"
      aria-label={label}
      aria-checked={on}
      aria-disabled={Boolean(denied)}
      title={denied || label}
      onClick={() => (denied ? (toast.value = { harm: true, text: denied }) : toggle())}
    />
  );
