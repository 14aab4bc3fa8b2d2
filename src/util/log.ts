/**
 * The logger of nodes and commands. Lines are JSON, or plain text on a terminal. They go to standard error, because
 * standard output has the results of a command.
 */
import { shortened, summarizeError } from "./errors.ts";
import { escapeText } from "./escape.ts";

const LEVELS = { debug: 10, info: 20, warn: 30, error: 40 } as const;
/** The longest message, and the longest text in a field. Longer ones lose their middle. */
export const TEXT_LENGTH_MAX = 8_000;
export type LogLevel = keyof typeof LEVELS;
export type LogFields = Readonly<Record<string, unknown>>;

/**
 * Tells `vouch dev` what a line is. A tag is never written, whereas a field would reach every user's logger.
 *
 * - "notice": an `info` line that a developer should see. Most others are hidden.
 * - "task-outcome": a warning about how an attempt or a task ended, for which `vouch dev` prints a line of its own.
 */
export type LogTag = "notice" | "task-outcome";

export type RuntimeLog = (level: "info" | "warn" | "error", message: string, fields: LogFields, tag?: LogTag) => void;

export interface Logger {
  log(level: LogLevel, message: string, fields?: LogFields, tag?: LogTag): void;
  info(message: string, fields?: LogFields): void;
  error(message: string, fields?: LogFields): void;
  with(fields: LogFields): Logger;
}

export interface LogOptions {
  readonly level: LogLevel;
  readonly plain: boolean;
  readonly write: (line: string) => void;
  /** Milliseconds since 1970. */
  readonly now: () => number;
}

export function standardLogger(level: LogLevel): Logger {
  if (!process.stderr.listeners("error").includes(ignoreWriteError)) process.stderr.on("error", ignoreWriteError);
  return createLogger({ level, plain: process.stderr.isTTY === true, write: writeToStandardError, now: Date.now });
}

/** Without a listener, a full disk or a closed pipe would be an uncaught error of whichever task has logged. */
function ignoreWriteError(): void {}

/** How many lines could not be written, and have not been reported yet. */
let lostLineCount = 0;

function writeToStandardError(line: string): void {
  const lost = lostLineCount;
  lostLineCount = 0;
  process.stderr.write(lost === 0 ? line : lostLinesNotice(lost) + line, (error) => {
    if (error) lostLineCount += lost + 1;
  });
}

/** Begins with a line break, because the disk may have become full in the middle of a line. */
function lostLinesNotice(count: number): string {
  const message = `${count} lines of the log were lost, because standard error could not be written`;
  return `\n${(process.stderr.isTTY ? plainLine : jsonLine)(new Date().toISOString(), "warn", message, {})}`;
}

export function createLogger({ level, plain, write, now }: LogOptions): Logger {
  return loggerTo(level, (lineLevel, message, fields) => {
    const time = new Date(now()).toISOString();
    write(plain ? plainLine(time, lineLevel, message, fields) : jsonLine(time, lineLevel, message, fields));
  });
}

export function loggerTo(
  lowest: LogLevel,
  write: (level: LogLevel, message: string, fields: LogFields, tag?: LogTag) => void,
  base: LogFields = {},
): Logger {
  const log = (level: LogLevel, message: string, fields: LogFields = {}, tag?: LogTag): void => {
    if (LEVELS[level] >= LEVELS[lowest]) write(level, message, { ...base, ...fields }, tag);
  };
  return {
    log,
    info: (message, fields) => log("info", message, fields),
    error: (message, fields) => log("error", message, fields),
    with: (fields) => loggerTo(lowest, write, { ...base, ...fields }),
  };
}

/** JSON would write an Error as `{}` or through its `toJSON`, and refuse a bigint. */
function writable(this: LogFields, key: string, value: unknown): unknown {
  if (this[key] instanceof Error) return summarizeError(this[key], TEXT_LENGTH_MAX);
  if (typeof value === "string") return shortened(value, TEXT_LENGTH_MAX);
  return typeof value === "bigint" ? String(value) : value;
}

/** Never throws. */
export function jsonText(value: unknown): string {
  try {
    return JSON.stringify(value, writable) ?? String(value);
  } catch (error) {
    return JSON.stringify(`not writable: ${summarizeError(error)}`);
  }
}

function jsonLine(time: string, level: LogLevel, message: string, fields: LogFields): string {
  // These fields come last, so that a user's field called "level" cannot hide the level.
  const line = jsonText({ ...fields, time, level, message });
  return `${escapeText(line.startsWith("{") ? line : jsonText({ time, level, message, fields: line }))}\n`;
}

function plainLine(time: string, level: LogLevel, message: string, fields: LogFields): string {
  const rest = Object.entries(fields).map(([name, value]) => plainField(name, value));
  return `${[time.slice(11, 23), level.toUpperCase().padEnd(5), shortened(escapeText(message), TEXT_LENGTH_MAX), ...rest].join(" ")}\n`;
}

/** Only the frames of a stack get lines of their own. */
function plainField(name: string, value: unknown): string {
  const text = `${name}=${typeof value === "string" ? shortened(value, TEXT_LENGTH_MAX) : jsonText(value)}`;
  return name === "stack"
    ? text
        .split(/\n(?= {4}at )/)
        .map(escapeText)
        .join("\n")
    : escapeText(text);
}
