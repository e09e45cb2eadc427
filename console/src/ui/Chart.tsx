// A live time series, drawn by uPlot. The legend shows the value under the pointer, or the latest.

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import { timestamp } from "../lib/format";
import { Card } from "./layout";

interface ChartProps<P> {
  title: string;
  points: readonly P[];
  /** At most two. The object must be a constant. */
  series: Record<string, (point: P) => number | undefined>;
  format: (value: number | undefined) => string;
  /** Puts the ticks at powers of two. */
  binary?: boolean;
}

const HEIGHT = 190;
const SPAN_MIN_MS = 60_000;
const POWERS_OF_TWO = Array.from({ length: 50 }, (_, i) => 2 ** i);

const token = (name: string) =>
  getComputedStyle(document.documentElement).getPropertyValue(name).trim();
const clock = (ms: number) => timestamp(ms).slice(11, 19);

function options(
  n: number,
  format: (value: number) => string,
  binary: boolean | undefined,
): uPlot.Options {
  const axis = {
    stroke: () => token("--muted"),
    font: `11px ${token("--sans")}`,
    ticks: { show: false },
  };
  const line = (i: number): uPlot.Series => ({
    stroke: () => token(`--series-${i}`),
    fill: () => `${token(`--series-${i}`)}14`,
    width: 1.75,
    points: { show: false },
  });
  return {
    width: 0,
    height: HEIGHT,
    ms: 1,
    padding: [10, 26, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false } },
    scales: {
      x: {
        range: ({ data: [times] }) => {
          const last = times[times.length - 1] ?? Date.now();
          return [Math.min(times[0] ?? last, last - SPAN_MIN_MS), last];
        },
      },
      y: { range: (_plot, _low, high) => [0, Math.max((high ?? 0) * 1.15, 4)] },
    },
    axes: [
      {
        ...axis,
        size: 30,
        space: 90,
        grid: { show: false },
        values: (_, ticks) => ticks.map(clock),
      },
      {
        ...axis,
        size: binary ? 80 : 64,
        space: 32,
        grid: { stroke: () => token("--line"), width: 1 },
        values: (_, ticks) => ticks.map((tick) => format(tick)),
        ...(binary && { incrs: POWERS_OF_TWO }),
      },
    ],
    series: [{}, ...Array.from({ length: n }, (_, i) => line(i))],
  };
}

export function Chart<P extends { time: number }>({
  title,
  points,
  series,
  format,
  binary,
}: ChartProps<P>) {
  const container = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(null);
  const [hovered, setHovered] = useState(-1);

  useLayoutEffect(() => {
    const element = container.current;
    if (!element) return;
    const columns = Object.keys(series).map(() => []);
    const hooks = { setCursor: [({ cursor }: uPlot) => setHovered(cursor.idx ?? -1)] };
    const chart = new uPlot(
      { ...options(columns.length, format, binary), width: element.clientWidth, hooks },
      [[], ...columns],
      element,
    );
    const resizes = new ResizeObserver(() =>
      chart.setSize({ width: element.clientWidth, height: HEIGHT }),
    );
    const themes = new MutationObserver(() => chart.redraw());
    resizes.observe(element);
    themes.observe(document.documentElement, { attributeFilter: ["data-theme"] });
    plot.current = chart;
    return () => {
      resizes.disconnect();
      themes.disconnect();
      chart.destroy();
    };
  }, [series, format, binary]);

  useLayoutEffect(() => {
    const columns = Object.values(series).map((value) =>
      points.map((point) => value(point) ?? null),
    );
    plot.current?.setData([points.map((point) => point.time), ...columns]);
  }, [points, series]);

  const point = points.at(hovered);
  const legend = (
    <div class="legend">
      {Object.entries(series).map(([name, value], i) => (
        <span key={name} class={`series-${i}`}>
          {name} <b>{format(point && value(point))}</b>
        </span>
      ))}
    </div>
  );
  return (
    <Card title={title} actions={legend}>
      <div class="chart" ref={container} role="img" aria-label={`${title} over time`} />
    </Card>
  );
}
