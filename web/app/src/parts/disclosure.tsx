import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";

interface Props {
  summary: ComponentChildren;
  /** A second line below the summary. */
  note?: ComponentChildren;
  actions?: ComponentChildren;
  /** Renders the content while the row is expanded. Without it, the row cannot be expanded. */
  details?: (() => ComponentChildren) | false;
  initiallyOpen?: boolean;
}

/** Disclosure is a row that expands to its details. They are rendered on demand, because they can be large or need a request. */
export function Disclosure({ summary, note, actions, details, initiallyOpen = false }: Props) {
  const [open, setOpen] = useState(initiallyOpen);
  return (
    <>
      <div class="disclosure">
        {details ? (
          <button class="expander" type="button" aria-expanded={open} onClick={() => setOpen(!open)}>
            {summary}
          </button>
        ) : (
          <p>{summary}</p>
        )}
        {note && <p class="small muted">{note}</p>}
      </div>
      <div class="btns">{actions}</div>
      {open && details && <div class="disclosed stack">{details()}</div>}
    </>
  );
}
