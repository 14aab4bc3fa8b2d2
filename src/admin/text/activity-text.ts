/** The words for a running attempt's progress and log, in the command line and the dashboard. Nothing is escaped. */
import type { TaskActivity, TaskProgress } from "../api/task-activity.ts";
import { percentText } from "./percent.ts";
import { counted } from "./words.ts";

const BAR_COLUMNS = 20;

/** For example `[#####---------------] 25 % page 3 of 12`. */
export function progressBarText(progress: TaskProgress): string {
  const bar = "#".repeat(Math.floor(progress.fraction * BAR_COLUMNS)).padEnd(BAR_COLUMNS, "-");
  return `[${bar}] ${percentText(progress)}${progress.text && ` ${progress.text}`}`;
}

/** "" if no line is left out. */
export function lastLinesText({ log, earlierLines }: TaskActivity): string {
  return earlierLines === 0 ? "" : `the last ${log.length} of ${counted(earlierLines + log.length, "line")}`;
}
