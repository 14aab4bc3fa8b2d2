/** The alarm `stray-errors`: tasks count as executed, although something that their handler had begun has failed. */
import { counted } from "../../../admin/text/words.ts";
import { idText } from "../../../util/escape.ts";
import { commandText, shellWord } from "../../../util/shell.ts";
import type { JournalStray, StrayRun } from "../../../core/protocol/runs.ts";
import type { Condition } from "./alarms.ts";
import { EVENT_SHOWN_MS } from "./core-alarms.ts";

/** With a check, more tasks than this are replayed by their period. */
const NAMED_MAX = 20;
/** The command must fit into a log line. */
const IDS_LENGTH_MAX = 6_000;
/** The time of a task's row is by the clock of its node. */
const CLOCK_MARGIN_MS = 5_000;
/**
 * The alarm is logged again by the clock, because its count can grow every second. Once would be too little: the first
 * command names only the first tasks, and the log must have one for the others when the alarm has forgotten them.
 */
const LOG_EVERY_MS = EVENT_SHOWN_MS / 2;

/** One condition for each topic, and one for the errors that could not be traced. `hasMissed`: the topic's check may be blind. */
export function strayConditions(
  strays: readonly JournalStray[],
  hasMissed: (topic: string) => boolean,
  nowMs: number,
): Condition[] {
  const shown = strays.filter(({ run }) => run?.hasSucceeded !== false);
  return Array.from(
    Map.groupBy(shown, ({ run }) => run?.task[0] ?? ""),
    ([topic, some]) => {
      const { error, node } = some.at(-1)!;
      const runs = some.flatMap(({ run }) => run ?? []);
      return {
        alarm: "stray-errors",
        subject: topic,
        message:
          topic === ""
            ? `nobody awaited ${counted(some.length, "rejected promise")} of unknown tasks, which may count as executed. ` +
              `The log of ${node} has the stack of the last one: ${JSON.stringify(error)}`
            : `${counted(runs.length, "task")} of ${topic} ended as executed, but left an error that nobody caught, ` +
              `the last one ${JSON.stringify(error)}. Await every promise in the handler. ${describeReplay(topic, runs, hasMissed(topic))}`,
        occurrence: Math.floor(nowMs / LOG_EVERY_MS),
        over: () =>
          `no further stray error has come${topic && ` in ${topic}`}. That has not repaired the earlier tasks`,
      };
    },
  );
}

function describeReplay(topic: string, runs: readonly StrayRun[], hasMissed: boolean): string {
  const ids = [...new Set(runs.map(({ taskId }) => taskId))];
  const first = ids.slice(0, NAMED_MAX).map(idText).join(", ");
  if (runs[0]!.isFailureCall) return `These calls of onFailed cannot be replayed. They begin with ${first}`;
  if (runs.every(({ hasCheck }) => hasCheck)) {
    const advice = hasMissed
      ? "The check has found no task so far, and may be blind, so make sure that they had no effect. Then replay them"
      : "Then replay them, which asks the check first";
    if (ids.length <= NAMED_MAX) return `${advice}: \`${commandText("replay", [topic, ...ids])}\``;
    const since = new Date(Math.min(...runs.map(({ beganAtMs }) => beganAtMs)) - CLOCK_MARGIN_MS).toISOString();
    const command = commandText("replay", [topic], ["--since", since, "--until", "now"]);
    return `They begin with ${first}. ${advice}: \`${command}\``;
  }
  // Without a check, a period would repeat the tasks that went well.
  let length = 0;
  const named = ids.filter((id) => (length += shellWord(id).length + 1) <= IDS_LENGTH_MAX);
  const more = named.length === ids.length ? "" : `The logs name ${ids.length - named.length} more than this command. `;
  const command = commandText("replay", [topic, ...named], ["--did-not-happen"]);
  return `${more}Then, only if you know that they had no effect: \`${command}\``;
}
