// The fixed bar of a flag's or segment's draft: the effect, Discard, and Save or Propose. The diff opens from it.
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { counted } from "../shared/format";
import { Fact } from "../parts/basics";
import { DiscardButton, reportUnconfirmedSave } from "../parts/discard";
import { ErrorMessage } from "../parts/fields";
import type { ProblemJson } from "../api/hoist/v1/common_pb";
import { describeWarning } from "../server/problems";
import { failedBefore } from "../shared/risk";
import { FailedBefore } from "../parts/effect";

/** uncoverFocus scrolls the field that the user is typing in out from under the bar. */
function uncoverFocus(bar: HTMLElement | null) {
  const field = document.activeElement;
  if (!bar || !field?.matches("input, textarea, select") || bar.closest("section")?.contains(field)) {
    return;
  }
  const { top, bottom } = field.getBoundingClientRect();
  if (bottom > bar.getBoundingClientRect().top && top < innerHeight) {
    field.scrollIntoView({ block: "nearest" });
  }
}

/** usePublishedHeight sets a CSS variable to the element's height, so that the page and the toasts can keep clear of it. */
function usePublishedHeight(variable: string) {
  const element = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const { style } = document.documentElement;
    const publish = () => {
      style.setProperty(variable, `${element.current?.offsetHeight ?? 0}px`);
      uncoverFocus(element.current);
    };
    const observer = new ResizeObserver(publish);
    publish();
    if (element.current) {
      observer.observe(element.current);
    }
    return () => {
      observer.disconnect();
      style.removeProperty(variable);
    };
  }, []);
  return element;
}

/** useFocusReturn gives the focus back to the control of the last edit when the bar disappears, so that it does not fall to the page. */
function useFocusReturn() {
  const bar = useRef<HTMLElement>(null);
  useLayoutEffect(() => {
    const element = bar.current;
    let origin = document.activeElement;
    const remember = ({ target }: Event) => {
      if (target instanceof Element && !element?.contains(target)) {
        origin = target.closest("button, input, select, textarea") ?? origin;
      }
    };
    const events = ["input", "click"];
    events.forEach((name) => addEventListener(name, remember));
    return () => {
      events.forEach((name) => removeEventListener(name, remember));
      if (element?.contains(document.activeElement)) {
        // Wait for the render, which may remove the origin too.
        queueMicrotask(() => {
          const target = origin?.isConnected && origin.closest("main") ? origin : document.getElementById("main");
          (target as HTMLElement | null)?.focus({ preventScroll: true });
        });
      }
    };
  }, []);
  return bar;
}

interface Props {
  /** The server's effect, or why the draft has none yet. */
  effect: ComponentChildren;
  /** How many users of the sample are affected, if that is known. */
  affected?: string;
  /** The warnings of a dry run. Those of a field are shown beside that field instead. */
  warnings?: ProblemJson[];
  /** The draft gives many users something new, so the bar is loud. */
  risky?: boolean;
  /** Renders the diff, while it is open. */
  details: () => ComponentChildren;
  /** What the user must see before saving, such as a concurrent edit. */
  notices?: ComponentChildren;
  /** The choice of a start time. */
  when?: ComponentChildren;
  reason: string;
  setReason: (reason: string) => void;
  error?: string;
  /** The draft is being saved. */
  busy: boolean;
  /** An earlier save has had no definite response. */
  unconfirmed?: boolean;
  discard: () => void;
  /** The submit button of the enclosing form. */
  children: ComponentChildren;
}

export function DraftBar({
  effect,
  affected,
  warnings = [],
  risky,
  details,
  notices,
  when,
  reason,
  setReason,
  error,
  busy,
  unconfirmed,
  discard,
  children,
}: Props) {
  const [open, setOpen] = useState(false);
  const summary = usePublishedHeight("--draft-bar-height");
  const bar = useFocusReturn();
  const failures = failedBefore(warnings);
  const weakened = warnings.filter((w) => w.code === "weakened");
  const general = warnings.filter((w) => !w.field && !failures.includes(w) && !weakened.includes(w));
  const loud = risky || failures.length > 0;
  const discardAndWarn = () => {
    discard();
    if (unconfirmed) {
      reportUnconfirmedSave();
    }
  };
  return (
    <section class={`draft-bar${open ? " open" : ""}${loud ? " risky" : ""}`} aria-labelledby="unsaved" ref={bar}>
      {open && (
        <div class="draft-details stack" role="group" aria-label="Changes" tabIndex={0}>
          {general.length > 0 && (
            <ul class="facts" aria-label="Warnings">
              {general.map((warning) => (
                <Fact key={warning.message} icon="warn">
                  {describeWarning(warning)}
                </Fact>
              ))}
            </ul>
          )}
          {details()}
        </div>
      )}
      <div class="draft-summary" ref={summary}>
        <h2 id="unsaved" class="hide" tabIndex={-1}>
          Not saved yet
        </h2>
        <div class="draft-effect">
          {effect}
          <div class="inline small muted">
            {affected && <span>{affected}</span>}
            <button class="link" type="button" aria-expanded={open} onClick={() => setOpen(!open)}>
              {open ? "Hide" : "Show"} changes{general.length > 0 && ` and ${counted(general.length, "warning")}`}
            </button>
          </div>
        </div>
        <div class="draft-notices">
          <FailedBefore warnings={failures} />
          {weakened.length > 0 && (
            <ul class="facts" aria-label="Planned changes">
              {weakened.map((warning) => (
                <Fact key={warning.message} icon="warn">
                  {describeWarning(warning)}
                </Fact>
              ))}
            </ul>
          )}
          {notices}
          <ErrorMessage text={error} reveal />
        </div>
        {when}
        <div class={error || reason ? "field draft-reason shown" : "field draft-reason"}>
          <label for="why" class="hide">
            Reason for the change
          </label>
          <input
            id="why"
            placeholder="Reason for the change"
            aria-keyshortcuts="Control+Enter"
            autocomplete="off"
            value={reason}
            onInput={(e) => setReason(e.currentTarget.value)}
          />
        </div>
        <div class="btns">
          <DiscardButton class="btn" pending={busy} discard={discardAndWarn}>
            Discard
          </DiscardButton>
          {children}
        </div>
      </div>
    </section>
  );
}
