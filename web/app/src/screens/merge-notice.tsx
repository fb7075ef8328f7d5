// Tells the user that the object they are editing was saved by someone else, and merges the two versions.
import { useState } from "preact/hooks";
import type { ClauseJson, RuleJson, ServeJson } from "../api/hoist/v1/flag_pb";
import { percent, shareName, shares, valueText } from "../served";
import type { Conflict, MergeResult, Side } from "../merge";
import { Icon } from "../parts/basics";
import { describeClause, describeClauses } from "../sentence";
import { Sentence } from "./rules";

const serveText = (serve: ServeJson): string =>
  serve.variant ||
  shares(serve)
    .map((s) => `${percent(s.percent)} ${shareName(s.variant)}`)
    .join(", ");

function ConflictValue({ kind, value }: { kind: Conflict["kind"]; value: unknown }) {
  if (value === undefined) {
    return <i>removed</i>;
  }
  switch (kind) {
    case "clause":
      return <Sentence pieces={describeClause(value as ClauseJson, Infinity)} />;
    case "rule": {
      const rule = value as RuleJson;
      return <Sentence pieces={["If ", ...describeClauses(rule, Infinity), rule.then ? `, serve ${serveText(rule.then)}` : ""]} />;
    }
    case "serve":
      return <>{serveText(value as ServeJson)}</>;
    default:
      return <code>{valueText(value)}</code>;
  }
}

interface MergeNoticeProps<T> {
  /** Who saved what, such as "ann changed this flag". */
  headline: string;
  changes: string[];
  merge: (choices: ReadonlyMap<string, Side>) => MergeResult<T>;
  apply: (merged: T) => void;
}

/** MergeNotice applies the merge only when every conflict has a choice. Key it by the saved revision, so that choices do not outlive it. */
export function MergeNotice<T>({ headline, changes, merge, apply }: MergeNoticeProps<T>) {
  const [choices, setChoices] = useState<ReadonlyMap<string, Side>>(new Map());
  const { merged, conflicts } = merge(choices);
  const unresolved = conflicts.filter((c) => !choices.has(c.label)).length;
  return (
    <div class="note merge" id="merge">
      <p role="alert">
        <Icon name="warn" /> <b>{headline} while you were editing:</b> {changes.join("; ")}.{" "}
        {conflicts.length > 0 ? "Some of your edits conflict with that version." : "Merging keeps their edits and yours."}
      </p>
      {conflicts.map((c) => (
        <fieldset key={c.label}>
          <legend>{c.label}</legend>
          {(["theirs", "mine"] as const).map((side) => (
            <label key={side}>
              <input
                type="radio"
                name={c.label}
                checked={choices.get(c.label) === side}
                onChange={() => setChoices(new Map(choices).set(c.label, side))}
              />
              <span>
                {side === "mine" ? "Yours" : "Saved"}: <ConflictValue kind={c.kind} value={c[side]} />
              </span>
            </label>
          ))}
        </fieldset>
      ))}
      <div class="btns">
        <button
          class="btn"
          type="button"
          aria-disabled={unresolved > 0}
          aria-describedby={unresolved > 0 ? "unresolved" : undefined}
          onClick={() => unresolved === 0 && apply(merged)}
        >
          Merge
        </button>
        {unresolved > 0 && <span id="unresolved">Choose a version for each conflict.</span>}
      </div>
    </div>
  );
}
