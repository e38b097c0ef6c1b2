// The line charts and the heat map.
import { html, useLayoutEffect, useRef, useState } from "./preact.js";
import uPlot from "./uplot.js";
import { rate, timeOfDay } from "./format.js";

const CHART_HEIGHT = 190;
const SAMPLE_MS = 2_000;
/** A longer time between two samples is drawn as a gap. */
const GAP_MS = 3 * SAMPLE_MS;
const MIN_WINDOW_MS = 60_000;

/** Resolves a color of the style sheet in the current theme, because a canvas cannot use CSS variables. */
function themeColor(name) {
  document.head.style.color = `var(--${name})`;
  return getComputedStyle(document.head).color;
}

/** Returns the indexes of the samples that no line reaches, such as that of a single request. */
function isolatedSamples(plot, series) {
  const values = plot.data[series];
  const present = (index) => typeof values[index] === "number";
  return [...values.keys()].filter((index) => present(index) && !present(index - 1) && !present(index + 1));
}

/** @returns {Omit<uPlot.Options, "width">} */
function chartOptions(series, format) {
  const axis = {
    stroke: () => themeColor("muted"),
    grid: { stroke: () => themeColor("border"), width: 1 },
    ticks: { show: false },
    font: `12px ${getComputedStyle(document.body).fontFamily}`,
  };
  const line = ({ label, color, dashed }, index) => ({
    label,
    stroke: () => themeColor(color),
    width: dashed ? 1.5 : 2,
    dash: dashed ? [4, 4] : [],
    points: { show: false, filter: isolatedSamples },
    // Without a cursor, the legend shows the newest sample.
    value(plot, value, _, cursor) {
      const shown = cursor === null ? plot.data[index + 1]?.at(-1) : value;
      return typeof shown === "number" ? format(shown) : "–";
    },
  });
  return {
    ms: 1,
    height: CHART_HEIGHT,
    cursor: { y: false, drag: { x: false } },
    legend: { markers: { dash: (_, index) => (series[index - 1].dashed ? "dotted" : "solid") } },
    scales: {
      x: { range: (_, first, last) => [Math.min(first, last - MIN_WINDOW_MS), last] },
      y: { range: (_, __, max) => [0, (max || 1) * 1.1] },
    },
    axes: [
      { ...axis, grid: { show: false }, size: 28, space: 90, values: (_, ticks) => ticks.map(timeOfDay) },
      { ...axis, size: 60, values: (_, ticks) => ticks.map(format) },
    ],
    series: [{}, ...series.map(line)],
  };
}

/** Each series has a `label`, a `color` and a function `of` a sample. */
export function LineChart({ label, samples, series, format }) {
  const container = useRef(/** @type {HTMLElement | null} */ (null));
  const plot = useRef(/** @type {uPlot | null} */ (null));
  const labels = series.map(({ label }) => label).join();
  useLayoutEffect(() => {
    const element = /** @type {HTMLElement} */ (container.current);
    const chart = (plot.current = new uPlot(
      { ...chartOptions(series, format), width: element.clientWidth },
      [],
      element,
    ));
    const resize = () => chart.setSize({ width: element.clientWidth, height: CHART_HEIGHT });
    const observer = new ResizeObserver(resize);
    observer.observe(element);
    addEventListener("themechange", resize);
    return () => {
      removeEventListener("themechange", resize);
      observer.disconnect();
      chart.destroy();
    };
  }, [labels]);
  useLayoutEffect(() => {
    const points = samples.flatMap((sample, index) =>
      sample.time - samples[index - 1]?.time > GAP_MS ? [{ time: sample.time - 1 }, sample] : [sample],
    );
    const values = series.map(({ of }) => points.map((point) => of(point) ?? null));
    plot.current?.setData([points.map((point) => point.time), ...values]);
  }, [samples]);
  return html`<div class="chart" ref=${container} role="group" aria-label=${label} />`;
}

const HEAT_WIDTH = 1_200;

/** Draws one pixel row per range. The opacity is the square root of the rate, so that a light load is visible. */
function drawHeat(canvas, { times, rows, color, start, max }) {
  const context = canvas.getContext("2d");
  const x = (time) => Math.round(((time - start) / (times.at(-1) - start)) * HEAT_WIDTH);
  context.clearRect(0, 0, HEAT_WIDTH, rows.length);
  context.fillStyle = themeColor(color);
  times.forEach((time, index) => {
    const left = x(time - times[index - 1] <= GAP_MS ? times[index - 1] : time - SAMPLE_MS);
    rows.forEach(({ values }, row) => {
      context.globalAlpha = values[index] && 0.06 + 0.94 * Math.sqrt(values[index] / max);
      context.fillRect(left, row, x(time) - left, 1);
    });
  });
}

/** Each row has a `label`, one of `values` per time, and optionally an `href`. */
export function HeatMap({ times, rows, color }) {
  const canvas = useRef();
  const [pointer, setPointer] = useState(/** @type {number | null} */ (null));
  const end = times.at(-1);
  const start = Math.min(times[0] - SAMPLE_MS, end - MIN_WINDOW_MS);
  const max = Math.max(1, ...rows.flatMap((row) => row.values));
  useLayoutEffect(() => drawHeat(canvas.current, { times, rows, color, start, max }), [rows]);
  const pointed = pointer === null ? -1 : times.findIndex((time) => time >= start + pointer * (end - start));
  const rowLabel = ({ label, href }) =>
    href ? html`<a href=${href} title=${label}>${label}</a>` : html`<span title=${label}>${label}</span>`;
  return html`
    <div class="heat ${rows.length > 12 ? "dense" : ""}">
      <div class="ranges">${rows.map(rowLabel)}</div>
      <div class="cells">
        <canvas
          ref=${canvas}
          width=${HEAT_WIDTH}
          height=${rows.length}
          role="img"
          aria-label="Requests per second by key range and time"
          onPointerMove=${(event) => setPointer(event.offsetX / event.target.clientWidth)}
          onPointerLeave=${() => setPointer(null)}
        />
      </div>
      <div class="rates">${rows.map(({ values }) => html`<span>${rate(values.at(pointed))}/s</span>`)}</div>
      <div class="axis"><span>${timeOfDay(start)}</span><span>${timeOfDay(end)}</span></div>
      <div class="scale ${color}">0<i />${rate(max)}/s · figures at ${timeOfDay(times.at(pointed))}</div>
    </div>`;
}
