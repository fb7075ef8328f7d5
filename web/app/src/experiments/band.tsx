// A plot of an estimate over time, with its confidence band and a zero line.
import uPlot from "uplot";
import type { Range } from "../shared/axis-range";
import { formatTick, plotStyle, formatAxisNumber, usePlot } from "../parts/plot";

interface Interval {
  /** Unix time in seconds. */
  at: number;
  estimate: number;
  low: number;
  high: number;
}

interface Props {
  label: string;
  points: Interval[];
  range: Range;
  /** The suffix of the axis labels. */
  unit: string;
  /** Called with the index of the point under the mouse, or with undefined when the mouse leaves. */
  hover: (index: number | undefined) => void;
}

const columns = (points: Interval[]): uPlot.AlignedData => [
  points.map((p) => p.at),
  points.map((p) => p.high),
  points.map((p) => p.low),
  points.map((p) => p.estimate),
];

function draw(parent: HTMLElement, props: { current: Props }): uPlot {
  const { colour, axis } = plotStyle(parent);
  const edge = { stroke: colour.edge, width: 1, points: { show: false } };
  const zero = (u: uPlot) => {
    u.ctx.fillStyle = colour.text;
    u.ctx.fillRect(u.bbox.left, Math.round(u.valToPos(0, "y", true)), u.bbox.width, devicePixelRatio);
  };
  return new uPlot(
    {
      width: parent.clientWidth,
      height: 192,
      padding: [null, 32, null, null], // room for the last label of the time axis
      legend: { show: false },
      cursor: { drag: { x: false, y: false }, y: false },
      scales: { y: { range: () => props.current.range } },
      axes: [
        { ...axis, grid: { show: false }, size: 24, space: 60, values: (_, at, _axis, _space, step) => at.map((t) => formatTick(t, step)) },
        {
          ...axis,
          size: 56,
          space: 28,
          values: (_, at) => at.map((v) => (v === 0 ? "0" : `${v > 0 ? "+" : "−"}${formatAxisNumber(Math.abs(v))}${props.current.unit}`)),
        },
      ],
      series: [{}, edge, { ...edge }, { ...edge, stroke: colour.new, width: 2.25 }],
      bands: [{ series: [1, 2], fill: colour.band }],
      hooks: { draw: [zero], setCursor: [(u) => props.current.hover(u.cursor.idx ?? undefined)] },
    },
    columns(props.current.points),
    parent,
  );
}

export function Band(props: Props) {
  const box = usePlot(props, draw, columns);
  return <div class="canvas" ref={box} role="img" aria-label={props.label} />;
}
