/**
 * The terminal output of `vouch dev`: coloured lines with the local time, rate-limited for each kind of line. All text
 * goes through `escapeText`, so each entry is one line.
 */
import type { LogFields, LogLevel, LogTag } from "../../util/log.ts";
import { describeError } from "../../util/errors.ts";
import { escapeText } from "../../util/escape.ts";
import { numberText } from "../../admin/text/words.ts";

const STYLES = { plain: "", strong: "1", dim: "2", good: "32", warning: "33", error: "31" } as const;
export type Tone = keyof typeof STYLES;

export interface TaskLine {
  readonly name: string;
  readonly details: string;
  /** Follows the details, and is never cut. */
  readonly hint?: string;
}

/**
 * At most this many lines with the same label ("executed", "failed", …) are shown in a second. Once a label exceeds the
 * limit, its lines are only counted, until a whole second stays within the limit again.
 */
const LINES_PER_SECOND = 10;
const SECOND_MS = 1_000;
const LABEL_COLUMNS = 9;
const DETAILS_LENGTH_MAX = 700;
export const LEVEL_TONES: Readonly<Record<LogLevel, Tone>> = {
  debug: "dim",
  info: "plain",
  warn: "warning",
  error: "error",
};

export class DevLog {
  readonly #write: (text: string) => void;
  readonly #hasColours: boolean;
  /** How many lines each label has had in this second. */
  readonly #counts = new Map<string, number>();
  /** The labels whose lines are only counted, mostly because they exceeded the limit in the previous second. */
  #suppressedLabels = new Set<string>();
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(write: (text: string) => void, hasColours: boolean) {
    this.#write = write;
    this.#hasColours = hasColours;
  }

  print(text: string, tone: Tone = "plain"): void {
    this.#line(this.#styled(text, tone));
  }

  /**
   * Logs a line about a task, unless its label is over the limit. Each label has its own limit, so that one failure
   * shows among thousands of successes. `line` is called only if the line is shown.
   */
  logTaskLimited(label: string, tone: Tone, line: () => TaskLine): void {
    if (this.#add(label) <= this.#shownMax(label)) this.logTask(label, tone, line());
  }

  /** Counts an event that never gets a line of its own, such as a filtered record. */
  count(label: string): void {
    this.#suppressedLabels.add(label);
    this.#add(label);
  }

  /** Logs a line about a task, whatever the limit. */
  logTask(label: string, tone: Tone, { name, details, hint = "" }: TaskLine): void {
    const cut = details.length > DETAILS_LENGTH_MAX ? `${details.slice(0, DETAILS_LENGTH_MAX)}…` : details;
    this.#line(
      `${this.#styled(label.padEnd(LABEL_COLUMNS), tone)}  ${escapeText(name)}  ${escapeText(cut + hint)}`.trimEnd(),
    );
  }

  /** Logs a message of the node. Of the `info` messages, only notices and those that end an alarm (`over`) are shown. */
  logNodeMessage(level: LogLevel, message: string, all: LogFields, tag?: LogTag): void {
    const { node: _, ...fields } = all;
    if (level === "info" && fields["over"] !== true && tag !== "notice") return;
    this.print(`${message}${fieldsText(fields)}`, LEVEL_TONES[level]);
  }

  /** Ends the current second, and logs how many lines were left out. */
  flush(): void {
    clearTimeout(this.#timer);
    const counts = [...this.#counts];
    const left = counts.map(([label, count]) => [label, count - this.#shownMax(label)] as const);
    const texts = left.flatMap(([label, count]) => (count > 0 ? [`${numberText(count)} more ${label}`] : []));
    if (texts.length > 0) this.print(`… ${texts.join(", ")}`, "dim");
    this.#suppressedLabels = new Set(counts.flatMap(([label, count]) => (count > LINES_PER_SECOND ? [label] : [])));
    this.#counts.clear();
    this.#timer = this.#suppressedLabels.size > 0 ? setTimeout(() => this.flush(), SECOND_MS) : undefined;
  }

  #add(label: string): number {
    const count = (this.#counts.get(label) ?? 0) + 1;
    this.#counts.set(label, count);
    this.#timer ??= setTimeout(() => this.flush(), SECOND_MS);
    return count;
  }

  #shownMax(label: string): number {
    return this.#suppressedLabels.has(label) ? 0 : LINES_PER_SECOND;
  }

  #styled(text: string, tone: Tone): string {
    const escaped = escapeText(text);
    return this.#hasColours && tone !== "plain" ? `\u001b[${STYLES[tone]}m${escaped}\u001b[0m` : escaped;
  }

  #line(text: string): void {
    this.#write(`${this.#styled(clockText(Date.now()), "dim")}  ${text}\n`);
  }
}

/** The local time, with the date unless it is today's. */
export function clockText(ms: number): string {
  const date = new Date(ms);
  const day = date.toDateString() === new Date().toDateString() ? "" : `${date.toLocaleDateString("sv")} `;
  return day + date.toTimeString().slice(0, 8);
}

/** Formats log fields as " name=value". Of a stack, it shows only the file and line in the user's code. */
export function fieldsText({ stack, ...fields }: LogFields): string {
  const texts = Object.entries(fields).map(([name, value]) => ` ${name}=${valueText(value)}`);
  return texts.join("") + sourceLocationText(stack);
}

function valueText(value: unknown): string {
  if (value instanceof Error) return describeError(value);
  return typeof value === "string" ? value : Bun.inspect(value, { compact: true, colors: false });
}

/** For example " (payments.ts:12)": the first frame in the working directory and outside node_modules; else "". */
export function sourceLocationText(stack: unknown): string {
  const folder = `${process.cwd()}/`;
  for (const frame of typeof stack === "string" ? stack.split("\n") : []) {
    const file = /^ {4}at (?:.* \()?(\/.*:\d+):\d+\)?$/.exec(frame)?.[1];
    if (file?.startsWith(folder) === true && !file.includes("/node_modules/")) return ` (${file.slice(folder.length)})`;
  }
  return "";
}
