// An input for a list of values, which are shown as removable chips.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { quoteList } from "../shared/sentence";

interface Props {
  label: string;
  values: string[];
  /** The saved values. All others are highlighted as new. */
  known?: string[];
  /** Replaces all values after the first `kept` with the given strings. */
  put: (kept: number, texts: string[]) => void;
  remove: (index: number) => void;
  /** The ID of a datalist with suggestions. */
  list?: string;
  wrong?: boolean;
  describedBy?: string;
  focus?: boolean;
  placeholder?: string;
  /** A comma is ordinary in these values, as in a regex, so it gets no warning. */
  commas?: boolean;
  /** Shows the values without the controls that change them. */
  readOnly?: boolean;
}

/** A longer list is folded. Its last values stay visible, because new values are added there. */
const maxChips = 30;

const splitAtCommas = (value: string): string[] =>
  value
    .split(",")
    .map((part) => part.trim())
    .filter(Boolean);

export function Chips({
  label,
  values,
  known = values,
  put,
  remove,
  list,
  wrong,
  describedBy,
  focus,
  placeholder = "Enter a value",
  commas,
  readOnly,
}: Props) {
  const [unfolded, setUnfolded] = useState(false);
  const field = useRef<HTMLInputElement>(null);
  /** The number of values before the one being typed. Typed text is part of the list immediately, without Enter. */
  const [before, setBefore] = useState<number | undefined>();
  useLayoutEffect(() => {
    if (focus) {
      field.current?.focus();
    }
  }, []);
  const end = () => {
    setBefore(undefined);
    if (field.current) {
      field.current.value = "";
    }
  };
  const folded = unfolded ? 0 : Math.max(0, (before ?? values.length) - maxChips);
  const isList = (value: string) => !commas && value.includes(",") && !known.includes(value);
  const firstList = values.findIndex(isList);
  const splitLists = () => {
    put(
      firstList,
      values.slice(firstList).flatMap((value) => (isList(value) ? splitAtCommas(value) : [value])),
    );
    end();
    field.current?.focus();
  };
  const unfold = folded > 0 && (
    <button type="button" onClick={() => setUnfolded(true)}>
      Show {folded.toLocaleString("en")} more
    </button>
  );
  if (readOnly) {
    return (
      <div class="chips wide read-only" role="group" aria-label={label}>
        {unfold}
        {values.slice(folded).map((value) => (
          <span key={value}>{quoteList(value)}</span>
        ))}
      </div>
    );
  }
  return (
    <div class="chips wide" role="group" aria-label={label}>
      {unfold}
      {values.slice(folded, before).map((value, i) => (
        <button
          key={value}
          type="button"
          class={known.includes(value) ? undefined : "new"}
          aria-label={`Remove ${value}`}
          onClick={() => remove(folded + i)}
        >
          {quoteList(value)} <span aria-hidden="true">×</span>
        </button>
      ))}
      <input
        ref={field}
        aria-label={`Add to ${label}`}
        aria-invalid={wrong}
        aria-describedby={describedBy}
        placeholder={values.length > 0 ? "Add …" : placeholder}
        autocomplete="off"
        list={list}
        onInput={(e) => {
          const text = e.currentTarget.value.trim();
          const kept = before ?? values.length;
          setBefore(text ? kept : undefined);
          put(kept, text ? [text] : []);
        }}
        onBlur={(e) => {
          // A new chip may wrap the line. That would move a pressed button away from the pointer, and its click would be lost.
          if (e.relatedTarget instanceof Element && e.relatedTarget.matches("button:active, a:active")) {
            addEventListener("pointerup", () => setTimeout(end), { once: true });
          } else {
            end();
          }
        }}
        onPaste={(e) => {
          const lines = (e.clipboardData?.getData("text") ?? "").split(/\s*[\n\t]\s*/).filter(Boolean);
          if (lines.length > 1) {
            e.preventDefault(); // paste a table column as one value per cell
            put(values.length, lines);
            end();
          }
        }}
        onKeyDown={(e) => {
          if (e.key === "Enter" && before !== undefined) {
            e.preventDefault();
            end();
          } else if (e.key === "Backspace" && !e.currentTarget.value && values.length > 0) {
            remove(values.length - 1);
          }
        }}
      />
      {firstList >= 0 && (
        <p class="small" aria-live="polite">
          {quoteList(values[firstList] ?? "")} is one value.{" "}
          <button class="link" type="button" onClick={splitLists}>
            Split at commas
          </button>
        </p>
      )}
    </div>
  );
}
