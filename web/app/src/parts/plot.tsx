// A plot of a rollout metric: the candidate as a solid line, the stable variant dotted, and the failing side of the limit shaded.
import { useEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";

export interface Point {
  /** Unix time in seconds. */
  at: number;
  value: number;
  stable: number;
}

interface Props {
  label: string;
  points: Point[];
  limit?: { at: number; harm: "above" | "below" };
  /** Formats a value for the axis and the label of the limit. */
  format?: (value: number) => string;
  /** The times at which the rollout advanced, in Unix seconds. */
  raises: number[];
  /** Called with the point under the mouse, or with undefined when the mouse leaves. */
  hover: (point: Point | undefined) => void;
}

const height = 176;

/** formatAxisNumber formats a number for an axis label. */
export const formatAxisNumber = (value: number) =>
  Math.abs(value) >= 1000 ? value.toLocaleString("en", { notation: "compact" }) : String(+value.toPrecision(3));

/** formatClock formats a Unix time as a time of day. */
export const formatClock = (at: number, seconds: boolean) =>
  new Date(at * 1000).toLocaleTimeString([], {
    hour: "2-digit",
    minute: "2-digit",
    ...(seconds ? { second: "2-digit" } : {}),
    hourCycle: "h23",
  });

/** colours resolves the current theme's colours, because a canvas cannot use CSS custom properties. */
function colours(parent: HTMLElement) {
  const probe = parent.appendChild(document.createElement("i"));
  const read = (name: string) => {
    probe.style.color = `var(--${name})`;
    return getComputedStyle(probe).color;
  };
  const found = {
    new: read("v1"),
    old: read("ink-2"),
    text: read("ink-2"),
    line: read("line"),
    raise: read("line-strong"),
    limit: read("danger"),
    harm: read("danger-soft"),
    band: read("v1-soft"),
    edge: read("v1-faint"),
  };
  probe.remove();
  return found;
}

/** plotStyle returns the colours and axis options shared by all plots. */
export function plotStyle(parent: HTMLElement) {
  const colour = colours(parent);
  const font = `12px ${getComputedStyle(parent).fontFamily}`;
  return { colour, axis: { stroke: colour.text, font, grid: { stroke: colour.line, width: 1 }, ticks: { show: false } } };
}

function draw(parent: HTMLElement, props: { current: Props }): uPlot {
  const { colour, axis } = plotStyle(parent);
  const format = (value: number) => (props.current.format ?? formatAxisNumber)(value);
  const vertical = (u: uPlot, at: number) => {
    const x = u.valToPos(at, "x", true);
    u.ctx.strokeStyle = colour.raise;
    u.ctx.setLineDash([2 * devicePixelRatio, 4 * devicePixelRatio]);
    u.ctx.beginPath();
    u.ctx.moveTo(x, u.bbox.top);
    u.ctx.lineTo(x, u.bbox.top + u.bbox.height);
    u.ctx.stroke();
    u.ctx.setLineDash([]);
  };
  return new uPlot(
    {
      width: parent.clientWidth,
      height,
      legend: { show: false },
      cursor: { drag: { x: false, y: false }, y: false },
      scales: {
        y: {
          range: (_, low, high) => {
            const values = [low, high, props.current.limit?.at ?? high].filter(Number.isFinite);
            const top = Math.max(...values, 0);
            const [least, span] = [Math.min(...values), top - Math.min(...values) || top / 10];
            if (props.current.limit?.harm === "below" && least > span) {
              return [least - span / 2, top + span / 4]; // from zero, a rate near 100 % would be a flat line
            }
            return [Math.min(...values, 0), top * 1.25 || 1];
          },
        },
      },
      axes: [
        {
          ...axis,
          grid: { show: false },
          size: 24,
          space: 80,
          values: (u, at) =>
            at
              .map((t) => formatClock(t, (u.scales.x?.max ?? 0) - (u.scales.x?.min ?? 0) < 300))
              .map((label, i, labels) => (label === labels[i - 1] ? "" : label)),
        },
        {
          ...axis,
          size: (_, labels) => 16 + 7 * Math.max(4, ...(labels ?? []).map((label) => label.length)),
          space: 30,
          values: (_, at) => at.map((value) => format(value)),
        },
      ],
      series: [
        {},
        { stroke: colour.new, width: 2.25, points: { show: props.current.points.length < 3, size: 5, fill: colour.new } },
        { stroke: colour.old, width: 1.5, dash: [2, 3], points: { show: false } },
      ],
      hooks: {
        drawClear: [
          (u) => {
            const { limit, raises } = props.current;
            const { left, top, width, height: high } = u.bbox;
            if (limit) {
              const y = Math.min(top + high, Math.max(top, u.valToPos(limit.at, "y", true)));
              u.ctx.fillStyle = colour.harm;
              u.ctx.fillRect(left, limit.harm === "above" ? top : y, width, limit.harm === "above" ? y - top : top + high - y);
              u.ctx.fillStyle = colour.limit;
              u.ctx.fillRect(left, y, width, 1.5 * devicePixelRatio);
              Object.assign(u.ctx, {
                font: axis.font.replace("12px", `${12 * devicePixelRatio}px`),
                textAlign: "left",
                textBaseline: "middle",
              });
              u.ctx.fillText(
                `limit ${format(limit.at)}`,
                left + 6 * devicePixelRatio,
                y + (limit.harm === "above" ? -9 : 11) * devicePixelRatio,
              );
            }
            raises.filter((at) => at >= (u.scales.x?.min ?? 0)).forEach((at) => vertical(u, at));
          },
        ],
        setCursor: [(u) => props.current.hover(u.cursor.idx == null ? undefined : props.current.points[u.cursor.idx])],
      },
    },
    columns(props.current.points),
    parent,
  );
}

const columns = (points: Point[]): uPlot.AlignedData => {
  const known = (values: number[]) => values.map((v) => (Number.isFinite(v) ? v : null));
  return [points.map((p) => p.at), known(points.map((p) => p.value)), known(points.map((p) => p.stable))];
};

/**
 * usePlot returns a ref for the plot's container. It keeps the plot in sync with the container's width, the colour scheme and the points.
 */
export function usePlot<P extends { points: unknown[] }>(
  props: P,
  make: (parent: HTMLElement, props: { current: P }) => uPlot,
  data: (points: P["points"]) => uPlot.AlignedData,
) {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | undefined>(undefined);
  const current = useRef(props);
  current.current = props;
  const [dark, setDark] = useState(0); // incremented when the colour scheme changes
  useEffect(() => {
    const scheme = matchMedia("(prefers-color-scheme: dark)");
    const changed = () => setDark((n) => n + 1);
    scheme.addEventListener("change", changed);
    return () => scheme.removeEventListener("change", changed);
  }, []);
  useEffect(() => {
    const parent = box.current;
    if (!parent) {
      return;
    }
    const drawn = make(parent, current);
    plot.current = drawn;
    const resized = new ResizeObserver(() => drawn.setSize({ width: parent.clientWidth, height: drawn.height }));
    resized.observe(parent);
    return () => {
      resized.disconnect();
      drawn.destroy();
    };
  }, [dark]);
  useEffect(() => plot.current?.setData(data(props.points)), [props.points]);
  return box;
}

export function Plot(props: Props) {
  const box = usePlot(props, draw, columns);
  return <div class="canvas" ref={box} role="img" aria-label={props.label} />;
}
