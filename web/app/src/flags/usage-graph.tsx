// The graph of a flag's evaluations: stacked columns by variant, with a numbered marker for each step that contains changes.
import { useState } from "preact/hooks";
import { Attribution } from "../parts/attribution";
import { variantClass, When } from "../parts/basics";
import { usePaged } from "../parts/paged";
import { axisTop, type Column, variantLabel } from "./usage-data";
import type { Change } from "./usage-changes";

interface Props {
  columns: Column[];
  stepMs: number;
  /** All variants, in the flag's order, which determines their colours. */
  variants: string[];
  off: string | undefined;
  changes: Change[];
}

const formatTime = (at: number, withDate: boolean) =>
  new Date(at).toLocaleString([], {
    ...(withDate ? { day: "numeric", month: "short" } : {}),
    hour: "2-digit",
    minute: "2-digit",
    hourCycle: "h23",
  });

/** Markers that are closer than this fraction of the width share one number. */
const markerDistance = 0.06;

function groupChanges(changes: Change[], first: number, span: number): { x: number; changes: Change[] }[] {
  const groups: { x: number; changes: Change[] }[] = [];
  for (const change of changes) {
    const x = Math.min(1, (Date.parse(change.at) - first) / span);
    const last = groups.at(-1);
    if (last && x - last.x < markerDistance) {
      last.changes.push(change);
    } else if (x >= 0) {
      groups.push({ x, changes: [change] });
    }
  }
  return groups;
}

function CountsTable({ columns, variants }: Pick<Props, "columns" | "variants">) {
  const [open, setOpen] = useState(false);
  return (
    <details onToggle={(e) => setOpen(e.currentTarget.open)}>
      <summary>Show as a table</summary>
      {open && (
        <div class="scroll" role="region" tabIndex={0} aria-label="Evaluations over time">
          <table class="table">
            <thead>
              <tr>
                <th scope="col">From</th>
                {variants.map((v) => (
                  <th key={v} scope="col" class="num">
                    {variantLabel(v)}
                  </th>
                ))}
              </tr>
            </thead>
            <tbody>
              {columns
                .filter((c) => c.total > 0)
                .map((c) => (
                  <tr key={c.start}>
                    <th scope="row">{formatTime(c.start, true)}</th>
                    {variants.map((v) => (
                      <td key={v} class="num">
                        {(c.counts.get(v) ?? 0).toLocaleString("en")}
                      </td>
                    ))}
                  </tr>
                ))}
            </tbody>
          </table>
        </div>
      )}
    </details>
  );
}

/** GroupChanges lists the newest changes of a group, oldest first. */
function GroupChanges({ changes }: { changes: Change[] }) {
  const { shown, showMore } = usePaged([...changes].reverse(), 5);
  return (
    <ul>
      {showMore && <li>{showMore}</li>}
      {shown.reverse().map((c, n) => (
        <li key={n}>
          <When at={c.at} /> <span class={c.kill ? "killed" : undefined}>{c.what}</span>{" "}
          <span class="muted">
            · <Attribution write={c.who} />
          </span>
        </li>
      ))}
    </ul>
  );
}

export function UsageGraph({ columns, stepMs, variants, off, changes }: Props) {
  const [pointed, setPointed] = useState<number>();
  const first = columns[0]?.start ?? 0;
  const span = columns.length * stepMs;
  const top = axisTop(Math.max(...columns.map((c) => c.total)));
  const width = 100 / columns.length;
  const served = variants.filter((v) => columns.some((c) => c.counts.get(v)));
  const groups = groupChanges(changes, first, span);
  const column = columns.find((c) => c.start === pointed);
  const countOf = (variant: string) => (column ? [column] : columns).reduce((sum, c) => sum + (c.counts.get(variant) ?? 0), 0);
  const stack = (c: Column, i: number) => {
    let y = 100;
    return served.flatMap((v) => {
      const height = (100 * (c.counts.get(v) ?? 0)) / top;
      y -= height;
      return height > 0
        ? [
            <rect
              key={`${c.start}/${v}`}
              class={variantClass(v, variants, off)}
              x={`${(i + 0.1) * width}%`}
              width={`${0.8 * width}%`}
              y={`${y}%`}
              height={`${height}%`}
            />,
          ]
        : [];
    });
  };
  const point = (e: PointerEvent) => {
    const box = (e.currentTarget as Element).getBoundingClientRect();
    setPointed(columns[Math.floor(((e.clientX - box.left) / box.width) * columns.length)]?.start);
  };
  return (
    <>
      <div class="usage-graph">
        <svg role="img" aria-label="Evaluations per variant over time" onPointerMove={point} onPointerLeave={() => setPointed(undefined)}>
          {[0, 0.5, 1].map((part) => (
            <svg key={part} y={`${100 - 100 * part}%`}>
              <line class="grid" x2="100%" />
              <text x="-8" y="4" text-anchor="end">
                {(top * part).toLocaleString("en", { notation: "compact" })}
              </text>
            </svg>
          ))}
          {column && <rect class="pointed" x={`${columns.indexOf(column) * width}%`} width={`${width}%`} height="100%" />}
          {columns.map(stack)}
          {groups.map((group, i) => (
            <g key={i} class={group.changes.some((c) => c.kill) ? "marker harm" : "marker"}>
              {group.changes.map((c, n) => {
                const x = `${100 * Math.min(1, (Date.parse(c.at) - first) / span)}%`;
                return <line key={n} x1={x} x2={x} y1="-6" y2="100%" />;
              })}
              <circle cx={`${100 * group.x}%`} cy="-14" r="9" />
              <text x={`${100 * group.x}%`} y="-10" text-anchor="middle">
                {i + 1}
              </text>
            </g>
          ))}
          {[0, 0.25, 0.5, 0.75].map((part, i) => {
            const index = Math.round(part * columns.length);
            return (
              <text key={part} class={i % 2 ? "long" : undefined} x={`${index * width}%`} y="100%" dy="18">
                {formatTime(first + index * stepMs, span > 12 * 3_600_000)}
              </text>
            );
          })}
        </svg>
      </div>
      <ul class="key" aria-label="Evaluations by variant">
        {served.map((v) => (
          <li key={v}>
            <i class={`swatch ${variantClass(v, variants, off)}`} />
            {variantLabel(v)} <b>{countOf(v).toLocaleString("en")}</b>
          </li>
        ))}
        {column && <li class="muted">from {formatTime(column.start, true)}</li>}
      </ul>
      {groups.length > 0 && (
        <ol class="usage-changes" aria-label="Changes in this period">
          {groups.map((group, i) => (
            <li key={i}>
              <span class="count">{i + 1}</span>
              <GroupChanges changes={group.changes} />
            </li>
          ))}
        </ol>
      )}
      {served.length > 0 && <CountsTable columns={columns} variants={served} />}
    </>
  );
}
