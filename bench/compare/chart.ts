/** The results of `bench compare` as one SVG: a row of two bar charts for each work. */
import { median, numberText, spreadOf } from "../harness/report.ts";
import { type Figure, figuresOf, type Row, type WorkResult } from "./results.ts";

const MARGIN = 20;
const LINE = 22;
const BAR = 14;
const BAR_WIDTH = 250;
const PANEL_WIDTH = 355;
const LETTER_WIDTH = 8.5;

/** The picture has its own background, because a page's theme need not be that of the reader's system. */
const STYLE = `
text { font: 13px system-ui, sans-serif; fill: #1f2328 }
.title { font-weight: 600 } .note { fill: #59636e }
.back { fill: #ffffff } .peer { fill: #8c959f } .vouch { fill: #218bff } .servers { opacity: 0.4 }
.range { stroke: #1f2328 }
@media (prefers-color-scheme: dark) {
  text { fill: #e6edf3 } .note { fill: #9ea7b3 }
  .back { fill: #0d1117 } .peer { fill: #7d8590 } .range { stroke: #e6edf3 }
}`;

interface Panel {
  readonly x: number;
  readonly heading: string;
  readonly figure: Figure;
  /** The solid part of the bar. Default: all of it. */
  readonly part?: Figure;
}

const CPU = { heading: "CPU per task, µs (less is better)", figure: "withServersUs", part: "cpuUs" } as const;

export function chartOf(results: readonly WorkResult[], caption: string): string {
  const titles = results.flatMap(({ work, rows }) => [work, ...rows].map(({ title }) => title.length));
  const x = MARGIN + Math.ceil(Math.max(...titles) * LETTER_WIDTH);
  const width = x + 2 * PANEL_WIDTH;
  const shapes: string[] = [];
  let y = MARGIN + LINE / 2;
  for (const { work, rows } of results) {
    const figure = work.pace?.headline ?? "tasksPerSecond";
    const latency = `send to start, ${figure.slice(0, 3)}, ms (less is better)`;
    const heading = work.pace === undefined ? "tasks per second (more is better)" : latency;
    shapes.push(text(MARGIN, y, work.title, "title"));
    shapes.push(...rows.map(({ title }, index) => text(MARGIN, y + (index + 1) * LINE, title)));
    shapes.push(...panel({ x, heading, figure }, rows, y), ...panel({ ...CPU, x: x + PANEL_WIDTH }, rows, y));
    y += (rows.length + 1.75) * LINE;
  }
  const legend = "Bars: warm medians. Lines: least to most. The faint part of a CPU bar is the servers'.";
  shapes.push(text(MARGIN, y, legend, "note"), text(MARGIN, y + LINE, caption, "note"));
  const height = Math.ceil(y + LINE + MARGIN);
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" role="img">`,
    "<title>Speed and CPU time of Vouch and its peers</title>",
    `<style>${STYLE}\n</style>`,
    `<rect class="back" width="${width}" height="${height}" rx="6"/>`,
    ...shapes,
    "</svg>\n",
  ].join("\n");
}

function panel({ x, heading, figure, part = figure }: Panel, rows: readonly Row[], top: number): string[] {
  const largest = Math.max(...rows.flatMap((row) => figuresOf(row, figure)));
  const widthOf = (value: number): number => (largest > 0 ? Math.round((value / largest) * BAR_WIDTH) : 0);
  const bars = rows.flatMap((row, index) => {
    const y = top + (index + 1) * LINE;
    const { median: middle, min, max } = spreadOf(figuresOf(row, figure));
    const bar = (value: number, more: string): string =>
      `<rect class="${row.isVouch ? "vouch" : "peer"}${more}" x="${x}" y="${y - 12}" width="${widthOf(value)}" height="${BAR}"/>`;
    return [
      ...(part === figure ? [] : [bar(middle, " servers")]),
      bar(median(figuresOf(row, part)), ""),
      `<path class="range" d="M${x + widthOf(min)} ${y - 12 + BAR / 2}H${x + widthOf(max)}"/>`,
      text(x + widthOf(max) + 6, y, numberText(middle)),
    ];
  });
  return [text(x, top, heading, "note"), ...bars];
}

function text(x: number, y: number, content: string, kind = "label"): string {
  return `<text class="${kind}" x="${x}" y="${y}">${Bun.escapeHTML(content)}</text>`;
}
