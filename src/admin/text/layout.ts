/** Lays out text for a terminal: tables, wrapped lines, and short forms of numbers. */
import { escapeText } from "../../util/escape.ts";

export const TERMINAL_COLUMNS = 80;

const NUMBER = /^([\d,.]+( s| min| h|[MG])?|\?)$/;
const GAP = "  ";
/** Names are first shortened to 12 characters, and to 6 only if the line is still too long. */
const NAME_WIDTHS_MIN = [12, 6];

/**
 * Formats a table with numbers aligned to the right. If the lines are longer than `width`, the widest texts lose their
 * middle, because the names of one deployment differ at their ends.
 */
export function table(
  headings: readonly string[],
  texts: readonly (readonly string[])[],
  width = TERMINAL_COLUMNS,
): string {
  const rows = texts.map((row) => row.map(escapeText));
  const numeric = headings.map((_, column) => rows.length > 0 && rows.every((row) => NUMBER.test(row[column] ?? "0")));
  const widths = headings.map((heading, column) =>
    Math.max(heading.length, ...rows.map((row) => (row[column] ?? "").length)),
  );
  for (const least of NAME_WIDTHS_MIN) narrow(widths, numeric, width, least);
  const line = (cells: readonly string[]): string =>
    widths
      .map((room, column) => {
        const cell = cutMiddle(cells[column] ?? "", room);
        return numeric[column] ? cell.padStart(room) : cell.padEnd(room);
      })
      .join(GAP)
      .trimEnd();
  return [line(headings), ...rows.map(line)].join("\n");
}

/** Shrinks the widest text column by one character at a time, until the table fits or none is wider than `least`. */
function narrow(widths: number[], numeric: readonly boolean[], width: number, least: number): void {
  let excess = widths.reduce((sum, each) => sum + each, 0) + GAP.length * (widths.length - 1) - width;
  for (; excess > 0; excess--) {
    const texts = widths.map((each, column) => (numeric[column] ? 0 : each));
    const widest = texts.indexOf(Math.max(...texts));
    if ((texts[widest] ?? 0) <= least) return;
    widths[widest] = (widths[widest] ?? 0) - 1;
  }
}

function cutMiddle(text: string, width: number): string {
  if (text.length <= width) return text;
  const head = Math.ceil((width - 1) / 2);
  return `${text.slice(0, head)}…${text.slice(text.length - (width - 1 - head))}`;
}

/** A suggested command that a line break would change: one with a quoted word, or a replay, which would lose ids. */
const WHOLE_COMMAND = /`vouch (?:replay [^`' ]+ |[^`']*'[^']*')(?:\\.|'[^']*'|[^`'\\])*`/g;
/** The command of `alterCommand`. A shell continues a line that ends in `&&`. */
const ALTER_COMMAND = /kafka-configs\.sh --bootstrap-server .+? --add-config \S+(?: &&)?/g;
/** Stands for the spaces of such a command. An escaped text has no control character. */
const KEPT_SPACE = "\0";
const keepSpaces = (command: string): string => command.replaceAll(" ", KEPT_SPACE);

/** Breaks a text into lines, and escapes control characters. Repeated spaces stay, because a task id can have them. */
export function wrap(text: string, indent = "  ", width: number = TERMINAL_COLUMNS): string {
  const lead = /^ */.exec(text)?.[0] ?? "";
  const lines: string[] = [];
  let line = lead;
  let empty = true;
  const next = (): void => {
    lines.push(line);
    line = indent;
    empty = true;
  };
  for (let word of escapeText(text)
    .trim()
    .replace(WHOLE_COMMAND, keepSpaces)
    .replace(ALTER_COMMAND, keepSpaces)
    .split(/(?<! ) /)) {
    if (!empty && line.length + 1 + word.length > width) next();
    while (line.length + word.length > width && empty && !word.includes(KEPT_SPACE)) {
      const room = Math.max(1, width - line.length);
      line += word.slice(0, room);
      word = word.slice(room);
      next();
    }
    line += empty ? word : ` ${word}`;
    empty = false;
  }
  lines.push(line);
  return lines.join("\n").replaceAll(KEPT_SPACE, " ");
}

export function countText(count: number): string {
  if (count < 1e8) return String(count);
  if (count < 1e11) return `${(count / 1e6).toFixed(1)}M`;
  return `${(count / 1e9).toFixed(1)}G`;
}

/** Writes ascending numbers as ranges: "0-3 7 9-12". */
export function rangesText(numbers: readonly number[]): string {
  const ranges: string[] = [];
  for (let begin = 0; begin < numbers.length;) {
    let end = begin;
    while (end + 1 < numbers.length && numbers[end + 1] === (numbers[end] ?? 0) + 1) end++;
    ranges.push(begin === end ? `${numbers[begin]}` : `${numbers[begin]}-${numbers[end]}`);
    begin = end + 1;
  }
  return ranges.join(" ");
}
