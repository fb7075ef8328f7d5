// Tells the user that the object they are editing was saved by someone else, and merges the two versions.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { ClauseJson, MergeConflictJson, RuleJson, ServeJson } from "../api/hoist/v1/flag_pb";
import { percent, shareName, shares, valueText } from "../shared/served";
import { conflictName, type MergeResult } from "./merge";
import { Icon } from "../parts/basics";
import { errorText, toast } from "../parts/dialog";
import { describeClauses } from "../shared/sentence";
import { usePreview } from "../parts/effect";
import { Sentence } from "../flags/rules";

const serveText = (serve: ServeJson): string =>
  serve.variant ||
  shares(serve)
    .map((s) => `${percent(s.percent)} ${shareName(s.variant)}`)
    .join(", ");

type Side = "edited" | "stored";

function ConflictValue({ conflict, side }: { conflict: MergeConflictJson; side: Side }) {
  const { path = "", [side]: json } = conflict;
  if (!json) {
    return <i>removed</i>;
  }
  const value: unknown = JSON.parse(json);
  if (/^rules\/[^/]+\/if$/.test(path)) {
    return <Sentence pieces={describeClauses({ if: value as ClauseJson[] }, Infinity)} />;
  }
  if (/^rules(\/[^/]+)?$/.test(path)) {
    const pieces = ([value].flat() as RuleJson[]).flatMap((rule, i) => [
      i === 0 ? "If " : "; or if ",
      ...describeClauses(rule, Infinity),
      rule.then ? `, serve ${serveText(rule.then)}` : "",
    ]);
    return <Sentence pieces={pieces} />;
  }
  return /^(default|rules\/[^/]+\/then)$/.test(path) ? <>{serveText(value as ServeJson)}</> : <code>{valueText(value)}</code>;
}

interface MergeNoticeProps<T> {
  /** Who saved what, such as "ann changed this flag". */
  headline: string;
  /** The draft edits a change request, which can be older than the other version. */
  isRequest: boolean;
  changes: string[];
  /** The conflicts are looked up again whenever the draft is another object. */
  draft: T;
  merge: (keepStored: string[]) => Promise<MergeResult<T>>;
  apply: (merged: T) => void;
}

/**
 * MergeNotice merges at once if nothing conflicts, and otherwise when every conflict has a choice. Key it by the saved revision, so that
 * choices do not outlive it.
 */
export function MergeNotice<T>({ headline, isRequest, changes, draft, merge, apply }: MergeNoticeProps<T>) {
  const when = isRequest ? "after the request was made" : "while you were editing";
  const [choices, setChoices] = useState<ReadonlyMap<string | undefined, Side>>(new Map());
  const [failure, setFailure] = useState<string>();
  const [attempts, setAttempts] = useState(0);
  const preview = usePreview(() => merge([]), [draft, attempts]);
  const currentDraft = useRef(draft);
  currentDraft.current = draft;
  const conflicts = preview.data?.conflicts ?? [];
  const isResolved = (found: MergeConflictJson[]) => found.every((c) => choices.has(c.path));
  const unresolved = !isResolved(conflicts);
  const error = failure ?? preview.error;
  const submit = async () => {
    setFailure(undefined);
    try {
      const result = await merge([...choices].flatMap(([path = "", side]) => (side === "stored" ? [path] : [])));
      // The draft may have been edited since the preview, or while the server merged it.
      if (isResolved(result.conflicts) && currentDraft.current === draft) {
        apply(result.merged);
      } else {
        setAttempts(attempts + 1);
      }
    } catch (e) {
      setFailure(errorText(e));
    }
  };
  useLayoutEffect(() => {
    if (preview.data && !preview.pending && conflicts.length === 0) {
      apply(preview.data.merged);
      toast.value = { text: `${headline} ${when}: ${changes.join("; ")}. Your unsaved draft now includes that.` };
    }
  }, [preview.data]);
  return conflicts.length === 0 && !error ? (
    <p class="muted" id="merge">
      Merging a newer version…
    </p>
  ) : (
    <div class="note merge" id="merge">
      <p role="alert">
        <Icon name="warn" />{" "}
        <b>
          {headline} {when}:
        </b>{" "}
        {changes.join("; ")}. {conflicts.length > 0 && "Some of your edits conflict with that version."}
        {error && ` The versions could not be merged: ${error}`}
      </p>
      {conflicts.map((c) => (
        <fieldset key={c.path}>
          <legend>{conflictName(c)}</legend>
          {(["stored", "edited"] as const).map((side) => (
            <label key={side}>
              <input
                type="radio"
                name={c.path}
                checked={choices.get(c.path) === side}
                onChange={() => setChoices(new Map(choices).set(c.path, side))}
              />
              <span>
                {side === "edited" ? "Yours" : "Saved"}: <ConflictValue conflict={c} side={side} />
              </span>
            </label>
          ))}
        </fieldset>
      ))}
      <div class="btns">
        <button
          class="btn"
          type="button"
          aria-disabled={unresolved}
          aria-describedby={unresolved ? "unresolved" : undefined}
          onClick={() => !unresolved && void submit()}
        >
          Merge
        </button>
        {unresolved && <span id="unresolved">Choose a version for each conflict.</span>}
      </div>
    </div>
  );
}
