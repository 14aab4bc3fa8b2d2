/**
 * Keeps the progress and the last log lines of one attempt, for the task's story. An `Attempt` creates its `Activity`
 * at the first use, and nothing else refers to it, so a late call cannot show up in another attempt.
 *
 * All values come from user code. None makes a function here throw, and only short copies of them are kept.
 */
import type { TaskLogger } from "../../tasks/definition/define.ts";
import { jsonText, type LogFields } from "../../util/log.ts";
import { shown } from "../../util/values.ts";
import { toLogLine } from "./log-line.ts";

const LINES_MAX = 20;
const LINE_BYTES_MAX = 500;
const PROGRESS_BYTES_MAX = 200;
const ELLIPSIS = "…";

const scratch = Buffer.alloc(LINE_BYTES_MAX);

interface Line {
  readonly atMs: number;
  readonly level: keyof TaskLogger;
  readonly text: string;
}

export class Activity {
  progress: { readonly fraction: number; readonly text: string } | null = null;
  /** The oldest first. */
  readonly lines: Line[] = [];
  /** How many lines were dropped to make room for those. */
  earlierLines = 0;
  #hasWarned = false;

  setProgress(fraction: unknown, text: unknown): void {
    if (typeof fraction !== "number" || !Number.isFinite(fraction)) return this.#warnOnce(fraction);
    if (fraction < 0 || fraction > 1) this.#warnOnce(fraction);
    this.progress = {
      fraction: Math.min(1, Math.max(0, fraction)),
      text: truncatedCopy(typeof text === "string" ? text : toLogLine(text ?? "").text, PROGRESS_BYTES_MAX),
    };
  }

  /** Takes what `toLogLine` has returned. */
  addLine(level: Line["level"], message: string, fields: LogFields): void {
    let text = message;
    for (const [name, value] of Object.entries(fields)) {
      if (text.length > LINE_BYTES_MAX) break;
      // A stack would fill the line. The node's log has it.
      if (name !== "stack")
        text += ` ${name}=${typeof value === "string" || typeof value === "bigint" ? value : jsonText(value)}`;
    }
    this.lines.push({ atMs: Date.now(), level, text: truncatedCopy(text, LINE_BYTES_MAX) });
    if (this.lines.length <= LINES_MAX) return;
    this.lines.shift();
    this.earlierLines++;
  }

  /** Only the story gets this line. In the node's log, one wrong call would repeat for every task of the topic. */
  #warnOnce(fraction: unknown): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    const got = typeof fraction === "object" ? toLogLine(fraction).text : shown(fraction);
    this.addLine("warn", `context.progress: expected a fraction from 0 to 1, got ${got}`, {});
  }
}

/** Cuts between two characters. It copies, because even a short slice keeps the whole of its source in memory. */
function truncatedCopy(text: string, bytesMax: number): string {
  const start = text.slice(0, bytesMax + 1);
  const end = Buffer.byteLength(start) > bytesMax ? ELLIPSIS : "";
  return scratch.toString("utf8", 0, scratch.write(start, 0, bytesMax - Buffer.byteLength(end))) + end;
}
