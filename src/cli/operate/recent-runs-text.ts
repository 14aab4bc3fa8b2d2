/** The last runs of schedules for a terminal, with the command for each run that needs one. */
import { listRecentRuns, type Overview, type Problem } from "../../admin/api/overview.ts";
import { hasFailed, type ScheduleRun, type ScheduleRuns, timeOfRun } from "../../admin/api/schedules.ts";
import type { TaskStory } from "../../admin/api/task-story.ts";
import { wrap } from "../../admin/text/layout.ts";
import { missedCountText } from "../../admin/text/schedule-text.ts";
import type { CellClient } from "./cell-client.ts";
import type { NextCommand } from "./next-command.ts";

/** For `vouch task` with the name of a schedule. For any other id, it asks nothing. */
export async function fetchRecentRuns(cell: CellClient, { id, topic, nodes }: TaskStory): Promise<ScheduleRuns[]> {
  const node = nodes.find(({ answer }) => answer?.schedules?.some(({ name }) => name === id));
  if (node === undefined) return [];
  const { body } = await cell.getWithLongTimeout(cell.via === "coordinator" ? node.url : cell.url, "/overview");
  const all = listRecentRuns({ topics: (body as Partial<Overview> | null)?.topics ?? [] });
  return all.filter((each) => each.name === id && (topic === "" || each.topic === topic));
}

/** Leaves out a command that the advice of one of the `said` problems has. */
export function recentRunsText(
  schedules: readonly ScheduleRuns[],
  next: NextCommand,
  said: readonly Problem[] = [],
): string {
  const lines = schedules.flatMap(({ topic, name, runs, missed }) => {
    if (runs.length === 0) return [];
    const states = runs
      .map(({ state, isExtra }) => `${state === "unknown" ? "?" : state}${isExtra ? " (extra)" : ""}`)
      .join(", ");
    const commandFor = (run: ScheduleRun): string[] => {
      const ends = [` ${topic} ${name} --at ${timeOfRun(run)}`, ` ${run.id} --topic ${topic}`];
      if (said.some(({ advice }) => ends.some((end) => advice.endsWith(end)))) return [];
      if (run.state === "missed") return [`  missed: ${next("trigger", [topic, name], ["--at", timeOfRun(run)])}`];
      return hasFailed(run) ? [`  ${run.state}: ${next("task", [run.id], ["--topic", topic])}`] : [];
    };
    const head = `Last runs of ${name} in ${topic}, up to ${timeOfRun(runs.at(-1)!)}: ${states}`;
    const commands = runs.flatMap(commandFor);
    const hasOthers = missed !== undefined && (missed.count > 1 || !runs.some(({ state }) => state === "missed"));
    if (!hasOthers) return [wrap(head), ...commands];
    const period = missed.count === 1 ? `at ${missed.first}` : `from ${missed.first} to ${missed.last}`;
    const runAll = `  all missed: ${next("trigger", [topic, name], ["--missed"])}`;
    return [wrap(`${head}. Missed: ${missedCountText(missed)}, ${period}`), ...commands, runAll];
  });
  return lines.join("\n");
}
