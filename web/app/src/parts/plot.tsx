// A plot of a rollout metric: the candidate as a solid line, the stable variant dotted, and the failing side of the limit shaded.
import { useEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import { metricRange } from "../shared/axis-range";
import { formatLimit, formatMeasurement, type Limit } from "../shared/measurements";

export interface Point {
  /** Unix time in seconds. */
  at: number;
  value: number;
  stable: number;
  failed: boolean;
}

/** StepMark is the start of a rollout's stage, in Unix seconds. */
export interface StepMark {
  at: number;
  label: string;
}

interface Props {
  label: string;
  points: Point[];
  limit?: Limit;
  unit?: string;
  steps: StepMark[];
  /** When the rollout ended, in Unix seconds. */
  end?: number;
  /** Called with the point under the mouse, or with undefined when the mouse leaves. */
  hover: (point: Point | undefined) => void;
}

const height = 216;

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

/** formatTick formats a time for an axis whose ticks are step seconds apart. Midnight is shown as a date. */
export function formatTick(at: number, step: number): string {
  return step >= 86_400 || formatClock(at, true) === "00:00:00"
    ? new Date(at * 1000).toLocaleDateString("en", { month: "short", day: "numeric" })
    : formatClock(at, step < 60);
}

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
    raise: read("line-control"),
    limit: read("danger"),
    harm: read("danger-soft"),
    surface: read("bg"),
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

type Colours = ReturnType<typeof colours>;

/** px converts CSS pixels to those of the canvas. */
const px = (length: number) => length * devicePixelRatio;

function drawLimit(u: uPlot, limit: Limit, unit: string | undefined, colour: Colours): void {
  const { left, top, width, height: high } = u.bbox;
  const y = u.valToPos(limit.at, "y", true);
  const edge = limit.harm === "above" ? top : top + high;
  u.ctx.fillStyle = colour.harm;
  u.ctx.fillRect(left, Math.min(y, edge), width, Math.abs(y - edge));
  u.ctx.fillStyle = colour.limit;
  u.ctx.fillRect(left, y, width, px(1));
  const isAbove = limit.harm === "above" ? y - top > px(16) : edge - y < px(16);
  u.ctx.fillText(`limit ${formatLimit(limit, unit)}`, left + px(6), y + px(isAbove ? -9 : 11));
}

/** drawSteps draws a line at the start of each stage. It omits a label that would run into the next stage. */
function drawSteps(u: uPlot, steps: StepMark[], colour: Colours): void {
  const starts = steps.map(({ at }) => Math.round(u.valToPos(at, "x", true)));
  steps.forEach(({ label }, i) => {
    const [x = 0, next = u.ctx.canvas.width + px(4)] = starts.slice(i);
    u.ctx.fillStyle = colour.raise;
    u.ctx.fillRect(x, u.bbox.top - px(18), px(1), u.bbox.height + px(18));
    const fitting = [label.replace(/%$/, "% of users"), label].find((text) => x + u.ctx.measureText(text).width + px(8) < next);
    if (fitting) {
      u.ctx.fillStyle = colour.text;
      u.ctx.fillText(fitting, x + px(5), u.bbox.top - px(10));
    }
  });
}

/** drawFailures marks each failed measurement. One without a value is drawn at the top. */
function drawFailures(u: uPlot, points: Point[], colour: Colours): void {
  Object.assign(u.ctx, { fillStyle: colour.limit, strokeStyle: colour.surface, lineWidth: px(1.5) });
  u.ctx.setLineDash([]);
  for (const { at, value } of points.filter((p) => p.failed)) {
    u.ctx.beginPath();
    u.ctx.arc(u.valToPos(at, "x", true), Number.isFinite(value) ? u.valToPos(value, "y", true) : u.bbox.top, px(4.5), 0, 2 * Math.PI);
    u.ctx.fill();
    u.ctx.stroke();
  }
}

/** lineColour turns the line red on the failing side of the limit. */
function lineColour(u: uPlot, limit: Limit | undefined, colour: Colours): string | CanvasGradient {
  const y = limit ? u.valToPos(limit.at, "y", true) : Number.NaN;
  if (!Number.isFinite(y)) {
    return colour.new;
  }
  const towardsHarm = px(limit?.harm === "above" ? -1 : 1);
  const gradient = u.ctx.createLinearGradient(0, y + towardsHarm, 0, y + 2 * towardsHarm);
  gradient.addColorStop(0, colour.new);
  gradient.addColorStop(1, colour.limit);
  return gradient;
}

/** The time axis covers at least this many seconds, so that its ticks differ. */
const minSeconds = 10;

function timeRange({ points, steps, end }: Props): [number, number] {
  const times = [...points, ...steps].map((p) => p.at);
  const start = Math.min(...times);
  return [start, Math.max(...times, end ?? 0, start + minSeconds)];
}

function valueRange({ points, limit, unit }: Props): [number, number] {
  const values = points.flatMap((p) => [p.value, p.stable]);
  return metricRange(values, limit, unit);
}

/** isolatedPoints returns the indexes of the values that no line reaches. */
function isolatedPoints({ data }: uPlot, series: number): number[] {
  const values = [...(data[series] ?? [])];
  return values.flatMap((value, i) => (value != null && values[i - 1] == null && values[i + 1] == null ? [i] : []));
}

function draw(parent: HTMLElement, props: { current: Props }): uPlot {
  const { colour, axis } = plotStyle(parent);
  // uPlot caches the state of the canvas, so a hook must restore it.
  const layer = (paint: (u: uPlot, current: Props) => void) => (u: uPlot) => {
    u.ctx.save();
    Object.assign(u.ctx, { font: axis.font.replace("12px", `${px(12)}px`), textAlign: "left", textBaseline: "middle" });
    paint(u, props.current);
    u.ctx.restore();
  };
  return new uPlot(
    {
      width: parent.clientWidth,
      height,
      padding: [22, 40, null, null], // for the labels of the steps
      legend: { show: false },
      cursor: { drag: { x: false, y: false }, y: false, points: { fill: colour.text } },
      scales: { x: { range: () => timeRange(props.current) }, y: { range: () => valueRange(props.current) } },
      axes: [
        {
          ...axis,
          grid: { show: false },
          size: 24,
          space: 80,
          values: (_, at, _axis, _space, step) => at.map((t) => (t % 1 ? "" : formatTick(t, step))),
        },
        {
          ...axis,
          size: (_, labels) => 16 + 7 * Math.max(4, ...(labels ?? []).map((label) => label.length)),
          space: 30,
          values: (_, at) => at.map((value) => formatMeasurement(value, props.current.unit, 6)),
        },
      ],
      series: [
        {},
        {
          stroke: (u) => lineColour(u, props.current.limit, colour),
          width: 2.25,
          points: { show: false, filter: isolatedPoints, size: 5, fill: colour.new },
        },
        { stroke: colour.old, width: 1.5, dash: [2, 3], points: { show: false, filter: isolatedPoints, size: 5, fill: colour.old } },
      ],
      hooks: {
        drawAxes: [
          layer((u, { limit, unit }) => limit && drawLimit(u, limit, unit, colour)),
          layer((u, { steps }) => drawSteps(u, steps, colour)),
        ],
        draw: [layer((u, { points }) => drawFailures(u, points, colour))],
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
