// The diff view: two versions of a flag, config or segment side by side.
import { useMemo, useState } from "preact/hooks";
import type { FlagJson, ServeJson } from "../api/hoist/v1/flag_pb";
import { type Definition, type DefinitionKind, type Difference, diffDefinitions } from "../shared/diff";
import { fold, type Gap, type Line, type Token } from "../shared/diff-lines";
import { shares } from "../shared/served";
import { Bar } from "./basics";

/** The number of changed lines, or of changed values in a line, that are shown at first. Each "Show more" multiplies it by ten. */
const initialLimit = 30;

const isGap = (item: object): item is Gap => "omitted" in item;

const gapText = ({ omitted, differing }: Gap) => {
  const kind =
    differing === 0 ? "unchanged" : differing === omitted ? "more changes" : `more, ${differing.toLocaleString("en")} of them changed`;
  return `… ${omitted.toLocaleString("en")} ${kind}`;
};

interface SideProps {
  side: "before" | "after";
  lines: Line[];
  limit: number;
  serve?: ServeJson;
  off?: string;
  /** Set if the object was created or deleted, so that there is no other side. */
  alone: boolean;
}

/** visible folds a list. After "Show more", unchanged items are shown too, as far as the limit allows. */
const visible = <T extends { changed?: boolean }>(items: T[], limit: number) =>
  limit > initialLimit && items.length <= limit ? items : fold(items, limit);

function Side({ side, lines, limit, serve, off, alone }: SideProps) {
  const Mark = side === "before" ? "del" : "ins";
  const token = ({ text, style, changed }: Token) => {
    const content = style === "value" ? <code class="literal">{text}</code> : style === "name" ? <b>{text}</b> : text;
    return changed && !alone ? <Mark>{content}</Mark> : content;
  };
  let from = 0;
  const pieces = shares(serve).map((s) => ({ ...s, from: (from += s.percent) - s.percent }));
  return (
    <div class={`diff-side ${side}`}>
      {!alone && <p class="label">{side === "before" ? "Before" : "After"}</p>}
      {lines.length === 0 && <p class="muted">None</p>}
      {visible(lines, limit).map((line) =>
        isGap(line) ? (
          <p class="diff-line muted">{gapText(line)}</p>
        ) : (
          <p class={`diff-line depth-${Math.min(line.depth ?? 0, 4)}${line.changed && !alone ? " changed" : ""}`}>
            {visible(line.tokens, limit).map((t) => [
              isGap(t) ? <span class="muted">{gapText(t)}</span> : token(t),
              !isGap(t) && t.continues ? "" : " ",
            ])}
          </p>
        ),
      )}
      {pieces.length > 1 && <Bar pieces={pieces} off={off} />}
    </div>
  );
}

function Part({
  difference,
  before,
  after,
  hasBefore,
}: {
  difference: Difference;
  before?: Definition;
  after?: Definition;
  hasBefore: boolean;
}) {
  const [limit, setLimit] = useState(initialLimit);
  const folded = [difference.before, difference.after].some((lines) =>
    visible(lines, limit).some((line) => isGap(line) || visible(line.tokens, limit).some(isGap)),
  );
  const alone = !before || !after;
  return (
    <div class={alone || !hasBefore ? "diff-part alone-side" : "diff-part"} role="group" aria-label={difference.label}>
      <p class="diff-name">
        <b>{difference.label}</b>
        {folded && (
          <button class="link" type="button" onClick={() => setLimit(limit * 10)}>
            Show more
          </button>
        )}
      </p>
      {before && hasBefore && (
        <Side
          side="before"
          lines={difference.before}
          limit={limit}
          serve={difference.serves?.[0]}
          off={(before as FlagJson).off}
          alone={alone}
        />
      )}
      {after && (
        <Side
          side="after"
          lines={difference.after}
          limit={limit}
          serve={difference.serves?.[1]}
          off={(after as FlagJson).off}
          alone={alone}
        />
      )}
    </div>
  );
}

/** Diff shows every difference between two versions. A missing version means that the object was created or deleted. */
export function Diff({ kind, before, after }: { kind: DefinitionKind; before: Definition | undefined; after: Definition | undefined }) {
  const differences = useMemo(() => diffDefinitions(kind, before, after), [kind, before, after]);
  const hasBefore = differences.some((d) => d.before.length > 0);
  // The parts depend only on the two versions, so polls do not render them again.
  const parts = useMemo(
    () => differences.map((d) => <Part key={d.label} difference={d} before={before} after={after} hasBefore={hasBefore} />),
    [differences],
  );
  return (
    <div class="diff" role="group" aria-label="Diff" tabIndex={0}>
      {!before && after && (
        <p class="diff-note">{differences.length > 0 ? "Created with this definition:" : "Created, with an empty definition."}</p>
      )}
      {before && !after && <p class="diff-note">Deleted. Its last definition:</p>}
      {differences.length === 0 && Boolean(before) === Boolean(after) && <p class="diff-note">The definitions are identical.</p>}
      {parts}
    </div>
  );
}
