// Rules and splits as sentences and bars.
import type { RuleJson, ServeJson } from "../api/hoist/v1/flag_pb";
import { screen } from "../shared/address";
import { shareName, shares } from "../shared/served";
import { Bar, Icon, type Piece, Variant } from "../parts/basics";
import { describeClause, describeBucketing, type Piece as Words } from "../shared/sentence";

export function Sentence({ pieces }: { pieces: Words[] }) {
  return (
    <>
      {pieces.map((p) => {
        if (typeof p === "string") {
          return p;
        }
        if ("attribute" in p) {
          return <b>{p.attribute}</b>;
        }
        if ("value" in p) {
          return <code class="literal">{p.value}</code>;
        }
        return (
          <a class="reference" href={"flag" in p ? screen({ flag: p.flag }) : screen({ at: "segments", segment: p.segment })}>
            <Icon name={"flag" in p ? "flag" : "people"} />
            {"flag" in p ? p.flag : p.segment}
          </a>
        );
      })}
    </>
  );
}

/** piecesOf returns the bucket ranges of a split in percent. After weight changes, a variant can own several ranges. */
function piecesOf(serve: ServeJson | undefined): Piece[] {
  const ranges = serve?.split?.ranges ?? [];
  const whole = 2 ** 32;
  if (ranges.length > 0) {
    return ranges
      .map((r) => ({
        variant: r.variant ?? "",
        from: (100 * Number(r.from ?? 0)) / whole,
        percent: (100 * (Number(r.to ?? 0) - Number(r.from ?? 0))) / whole,
      }))
      .sort((a, b) => a.from - b.from);
  }
  let from = 0;
  return shares(serve).map((s) => {
    const piece = { ...s, from };
    from += s.percent;
    return piece;
  });
}

/** Conditions renders the clauses of a rule, one per line. */
export function Conditions({ rule }: { rule: RuleJson }) {
  return rule.if?.length ? (
    <>
      {rule.if.map((clause, i) => (
        <span key={i} class="clause">
          <span class="word">{i === 0 ? "If" : "and"}</span> <Sentence pieces={describeClause(clause)} />{" "}
        </span>
      ))}
    </>
  ) : (
    <>Always</>
  );
}

/** Result shows the variant that a rule or the default serves. It shows nothing for a split, which Shares draws. */
export function Result({ serve }: { serve: ServeJson | undefined }) {
  const [first, ...rest] = shares(serve);
  return rest.length > 0 ? null : (
    <p class="result">
      <Icon name="arrow" />
      <span class="hide">They get </span>
      {first && !first.variant ? shareName("") : <Variant name={first?.variant} />}
    </p>
  );
}

/** Shares draws a split and describes its bucketing. at marks the bucket of one user, in percent. */
export function Shares({ serve, off, at }: { serve: ServeJson | undefined; off?: string; at?: number }) {
  return (
    <>
      {shares(serve).length > 1 && <Bar pieces={piecesOf(serve)} off={off} at={at} />}
      {describeBucketing(serve?.split) && <p class="small muted">{describeBucketing(serve?.split)}</p>}
    </>
  );
}
