/** What the command line and the dashboard say before a replay without a check. */
import type { ExecutedBy } from "../api/executed-by.ts";
import { counted } from "./words.ts";

export const GOOD_RUNS_REPEAT = "Those that a good release has executed would have their effect twice.";

/** `timeText` gets milliseconds since 1970. */
export function executedByText(
  { node, startedMs, tasks, lastMs }: ExecutedBy,
  timeText: (ms: number) => string,
): string {
  const start = startedMs === null ? "" : ` (started ${timeText(startedMs)})`;
  return `${counted(tasks, "task")} by ${node || "an unknown node"}${start}, until ${timeText(lastMs)}`;
}
