// Confirmation dialogs and toasts. Enter confirms a dialog, Escape cancels it, and the focus then returns to its trigger.
import { signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { ApiError, writeWarnings } from "../server/api";
import type { ProblemJson } from "../api/hoist/v1/common_pb";
import { counted } from "../shared/format";
import { withLocalTimes } from "../shared/local-time";
import { asSentence, describeProblem, describeWarning, objectOf } from "../server/problems";
import { failedBefore } from "../shared/risk";
import { actOnShown, type Shows } from "../shared/shown";
import { Icon, type IconName } from "./basics";
import { ErrorMessage } from "./fields";

export interface DialogOptions {
  title: string;
  /** Renders what the action does to users, directly below the title. */
  effect?: () => ComponentChildren;
  text?: ComponentChildren;
  /** The main text field. If the dialog has no fields, the confirm button gets the focus. */
  field?: { label: string; value?: string; required?: boolean };
  /** Renders additional fields. The caller keeps their state and reads it in act. */
  more?: () => ComponentChildren;
  action: string;
  icon?: IconName;
  /** Styles the action as destructive. */
  danger?: boolean;
  /** Makes the effect and the button amber, for an action that gives many users something new. */
  risky?: boolean;
  /** Makes room for a diff, a table or a long form. */
  wide?: boolean;
  /** A name that the user must type to confirm an action that cannot be undone. */
  confirm?: string;
  /** The label of the button that closes the dialog, where "Cancel" would be ambiguous. */
  dismiss?: string;
  /** The dialog only shows information, so it has no Cancel button. */
  informs?: boolean;
  /** Is shown while act takes unusually long. */
  slowText?: string;
  /** Words a failure of act as an outcome, which then replaces the effect and the text. */
  describeFailure?: (error: unknown) => string;
  /** act runs only while these objects, and any effect, are as the dialog shows them. Otherwise the dialog asks again. */
  shows: Shows;
  act: (answer: string) => Promise<unknown>;
}

const currentDialog = signal<DialogOptions | undefined>(undefined);

/** Dialogs that were requested while another was open. They are shown in order. */
const dialogQueue: DialogOptions[] = [];

export const openDialog = (question: DialogOptions) => {
  if (currentDialog.value) {
    dialogQueue.push(question);
  } else {
    currentDialog.value = question;
  }
};

/** The toast confirms an action in one line. harm makes it red, and is only for an action that failed. */
export const toast = signal<{ text: string; harm?: boolean } | undefined>(undefined);

/** onDemand runs an action that imports its code first, such as opening a dialog, and reports a failure in a toast. */
export function onDemand(action: () => Promise<unknown>): void {
  action().catch((e: unknown) => {
    toast.value = {
      harm: true,
      text:
        e instanceof ApiError ? errorText(e) : `This part of the page could not be loaded. Reload the page and try again. ${errorText(e)}`,
    };
  });
}

// A dialog belongs to the screen that opened it, so the browser's Back and Forward buttons close it.
addEventListener("popstate", () => {
  hideToast();
  dialogQueue.length = 0;
  currentDialog.value = undefined;
});

// A toast reports the last action, so the next click hides it. There is no timer, so that slow readers do not miss it.
function hideToast(): void {
  toast.value = undefined;
  writeWarnings.value = [];
}
addEventListener(
  "click",
  (e) => {
    if (!(e.target instanceof Element && e.target.closest(".write-warnings details"))) {
      hideToast();
    }
  },
  { capture: true },
);

/** errorText describes an error, and warns if the failed write may have been applied. */
export const errorText = (e: unknown): string =>
  e instanceof ApiError && e.mayHaveApplied ? `${asSentence(causeText(e))} The change may still take effect.` : causeText(e);

/**
 * causeText returns the message of an error, or its validation problems. The server's hint is omitted, because it is written for the CLI.
 */
export function causeText(e: unknown): string {
  if (!(e instanceof ApiError)) {
    return e instanceof Error ? e.message : String(e);
  }
  if (e.code === "NO_QUORUM") {
    return "Too few servers are running, or this server cannot reach them.";
  }
  const problems = e.problems.map(describeProblem).join("; "); // more specific than the message
  const { kind, key } = objectOf(e.detail);
  const cause = key && e.detail?.message && `${kind.charAt(0).toUpperCase()}${kind.slice(1)} "${key}": ${e.detail.message}`;
  // The whole message is kept where possible, because it may name a target that is not an object, such as a field.
  const message = e.detail?.remedy && e.detail.message ? e.detail.message : e.message;
  return withLocalTimes(problems || cause || message, e.detail?.times);
}

const slowAfterMs = 2000;

function Dialog({ question }: { question: DialogOptions }) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [answer, setAnswer] = useState(question.field?.value ?? "");
  const [typedName, setTypedName] = useState("");
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState("");
  const [failure, setFailure] = useState<string>();
  const [slow, setSlow] = useState(false);
  const unsaved = useRef(false);
  /** Escape also closes menus and suggestions, so one press too many must not discard a form. */
  const warnOfUnsaved = (e: Event) => {
    if (e.target === dialog.current && unsaved.current && question.more && !question.informs) {
      e.preventDefault();
      unsaved.current = false;
      setError("Press Escape again to discard your input.");
    }
  };
  // Open before the next key event, because a fast user presses Enter right after the click.
  useLayoutEffect(() => dialog.current?.showModal(), []);
  // A request that was sent cannot be recalled, so a user who closes the dialog meanwhile is told, and gets any error as a toast.
  const pending = useRef(false);
  useLayoutEffect(
    () => () => {
      if (pending.current) {
        toast.value = { harm: true, text: `“${question.action}” was already sent, and may still take effect.` };
      }
    },
    [],
  );
  const submit = async (e: Event) => {
    e.preventDefault();
    if (busy) {
      return;
    }
    if (question.confirm !== undefined && typedName.trim() !== question.confirm) {
      setError(`Type ${question.confirm} to confirm.`);
      return;
    }
    setBusy(true);
    pending.current = true;
    const timer = setTimeout(() => setSlow(true), slowAfterMs);
    try {
      await actOnShown(question.shows, () => question.act(answer.trim())).finally(() => (pending.current = false));
      dialog.current?.close();
    } catch (err) {
      const outcome = question.describeFailure?.(err);
      if (!dialog.current?.open) {
        toast.value = { harm: true, text: outcome ?? `“${question.action}” failed. ${errorText(err)}` };
      }
      setFailure(outcome);
      setError(outcome ? "" : errorText(err));
      setBusy(false);
    }
    clearTimeout(timer);
    setSlow(false);
  };
  return (
    <dialog
      class={question.wide ? "dialog wide" : "dialog"}
      ref={dialog}
      aria-labelledby="question"
      onCancel={warnOfUnsaved}
      onClose={() => (currentDialog.value = dialogQueue.shift())}
    >
      <form onSubmit={submit} onInput={() => (unsaved.current = true)}>
        <div class={question.risky ? "stack risky" : "stack"}>
          <h3 id="question">{question.title}</h3>
          {failure ? (
            <p class="note harm" role="alert">
              <Icon name="warn" />
              <b>{failure}</b>
            </p>
          ) : (
            question.effect?.()
          )}
          {!failure && question.text && <p>{question.text}</p>}
        </div>
        {question.field && (
          <div class="field">
            <label for="answer">{question.field.label}</label>
            <input
              id="answer"
              autofocus
              required={question.field.required}
              value={answer}
              onInput={(e) => setAnswer(e.currentTarget.value)}
            />
          </div>
        )}
        {question.more?.()}
        {question.confirm !== undefined && (
          <div class="field">
            <label for="confirm">Type {question.confirm} to confirm</label>
            <input
              id="confirm"
              autocomplete="off"
              spellcheck={false}
              value={typedName}
              onInput={(e) => setTypedName(e.currentTarget.value)}
            />
          </div>
        )}
        <ErrorMessage text={(slow && question.slowText) || error} reveal />
        <div class="btns">
          {!question.informs && (
            <button class="btn quiet" type="button" onClick={() => dialog.current?.close()}>
              {busy ? "Close" : (question.dismiss ?? "Cancel")}
            </button>
          )}
          <button
            class={question.danger ? "btn danger now" : question.risky ? "btn risky" : "btn primary"}
            aria-busy={busy}
            autofocus={!question.field && !question.more && question.confirm === undefined}
          >
            {question.icon && <Icon name={question.icon} />}
            {question.action}
          </button>
        </div>
      </form>
    </dialog>
  );
}

/** HideButton needs no handler, because any click hides the toasts. */
const HideButton = () => (
  <button class="btn quiet" type="button">
    Hide
  </button>
);

/** WriteWarnings takes one line until it is expanded. It is not part of the toast, which may be about something else. */
function WriteWarnings({ warnings, alone }: { warnings: ProblemJson[]; alone: boolean }) {
  return (
    <div class="write-warnings">
      <Icon name="warn" />
      <details open={failedBefore(warnings).length > 0 || warnings.some((w) => w.code === "not-delivered")}>
        <summary>Your change has {counted(warnings.length, "warning")}</summary>
        <ul>
          {warnings.map((warning) => (
            <li key={warning.message}>{describeWarning(warning)}</li>
          ))}
        </ul>
      </details>
      {alone && <HideButton />}
    </div>
  );
}

export function Overlays() {
  const { text, harm } = toast.value ?? {};
  const warnings = writeWarnings.value;
  return (
    <>
      {currentDialog.value && <Dialog key={currentDialog.value.title} question={currentDialog.value} />}
      {(text || warnings.length > 0) && (
        <div class="toasts" role="status">
          {warnings.length > 0 && <WriteWarnings warnings={warnings} alone={!text} />}
          {text && (
            <div class={harm ? "toast harm" : "toast"}>
              <Icon name={harm ? "warn" : "check"} />
              <span>{text}</span>
              <HideButton />
            </div>
          )}
        </div>
      )}
    </>
  );
}
