// A button or link that requires a permission.
import type { ComponentChildren } from "preact";
import { isReadOnly, missingRole, type Verb, whyNotAllowed } from "../shared/permissions";
import type { Owned } from "../shared/scope";
import { toast } from "./dialog";

interface Props {
  verb: Verb;
  /** The environment of the action. Without it, the permission is needed for all environments. */
  env?: string;
  /** The flag or segment that the action changes. It must be in the caller's scope. */
  of?: Owned;
  /** Renders a link instead of a button. */
  href?: string;
  class?: string;
  label?: string;
  type?: "button" | "submit";
  busy?: boolean;
  disabled?: boolean;
  describedBy?: string;
  onClick?: () => void;
  children: ComponentChildren;
}

/**
 * ActionButton stays visible but disabled if the caller lacks the permission, and names the required role. It is hidden from a caller who
 * can change nothing, because the top bar states that once.
 */
export function ActionButton({
  verb,
  env,
  of,
  href,
  class: kind = "btn",
  label,
  type = "button",
  busy,
  disabled,
  describedBy,
  onClick,
  children,
}: Props) {
  const role = missingRole(verb, env);
  const why = whyNotAllowed(verb, env, of);
  if (why && isReadOnly(env)) {
    return null;
  }
  if (why) {
    return (
      <button
        class={kind}
        type="button"
        aria-label={label}
        aria-disabled="true"
        title={why}
        onClick={() => (toast.value = { harm: true, text: why })}
      >
        {children}
        {!/quiet/.test(kind) && <span class="needs">{role ? `needs ${role}` : "out of scope"}</span>}
      </button>
    );
  }
  if (href) {
    return (
      <a class={kind} href={href} aria-label={label}>
        {children}
      </a>
    );
  }
  return (
    <button
      class={kind}
      type={type}
      aria-label={label}
      title={kind.includes("square") ? label : undefined}
      aria-busy={busy}
      aria-disabled={disabled}
      aria-describedby={describedBy}
      onClick={onClick}
    >
      {children}
    </button>
  );
}
