// One main action, one secondary action, and a menu with the rest.
import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { Icon } from "./basics";

export interface BarAction {
  label: string;
  /** Renders a link instead of a button. */
  href?: string;
  run?: () => void;
  /** It is the next step, so it is highlighted if it comes first. */
  isNextStep?: boolean;
}

function Control({ action, kind, busy }: { action: BarAction; kind: string; busy?: boolean }) {
  return action.href ? (
    <a class={kind} href={action.href}>
      {action.label}
    </a>
  ) : (
    <button class={kind} type="button" aria-busy={busy} onClick={action.run}>
      {action.label}
    </button>
  );
}

/** ActionMenu holds the less common actions of a screen, as quiet buttons. */
export function ActionMenu({ label, busy, children }: { label?: string; busy?: boolean; children: ComponentChildren }) {
  const [open, setOpen] = useState(false);
  const trigger = useRef<HTMLButtonElement>(null);
  useEffect(() => {
    const close = (e: Event) => trigger.current?.contains(e.target as Node) || setOpen(false);
    addEventListener("click", close);
    return () => removeEventListener("click", close);
  }, []);
  const closeOnEscape = (e: KeyboardEvent) => {
    if (e.key === "Escape") {
      setOpen(false);
      trigger.current?.focus();
    }
  };
  return (
    <div class="action-menu" onKeyDown={closeOnEscape}>
      <button
        ref={trigger}
        class={label ? "btn" : "btn square"}
        type="button"
        aria-label={label ?? "More actions"}
        title={label ? undefined : "More actions"}
        aria-expanded={open}
        aria-busy={busy}
        onClick={() => setOpen(!open)}
      >
        {label ?? <Icon name="more" />}
      </button>
      {open && (
        // The menu closes after a click. The focus moves first, so that a dialog returns it to the trigger.
        <div class="action-list" onClickCapture={() => trigger.current?.focus()}>
          {children}
        </div>
      )}
    </div>
  );
}

/** ActionBar takes the actions in the order of their importance. busy is the label of the action that is running. */
export function ActionBar({ actions, busy }: { actions: BarAction[]; busy: string }) {
  const rest = actions.slice(2);
  return actions.length === 0 ? null : (
    <div class="action-bar thumb">
      {actions.slice(0, 2).map((action, i) => (
        <Control
          key={action.label}
          action={action}
          kind={i === 0 && action.isNextStep ? "btn primary" : "btn"}
          busy={busy === action.label}
        />
      ))}
      {rest.length > 0 && (
        <ActionMenu busy={rest.some((action) => action.label === busy)}>
          {rest.map((action) => (
            <Control key={action.label} action={action} kind="btn quiet" />
          ))}
        </ActionMenu>
      )}
    </div>
  );
}
