/** The sentence about retrying tasks, for the dashboard and `vouch status`. Healthy programs retry too, so it is no problem. */
import type { Problem, TopicOverview } from "../api/overview.ts";
import { counted, durationText, listText } from "./words.ts";

/** Otherwise each retry that succeeds at once would change the headline. */
const NOTABLE_MS = 5_000;

/** The command that lists a topic's retrying tasks; "" stands for all topics. */
export function listRetryingCommand(topic: string): string {
  return `vouch list ${topic && `${topic} `}--state retrying`;
}

/**
 * Leaves out a paused topic, whose tasks do not go on. It also leaves out a topic whose retries the problems name
 * already: as failing tasks, or one by one as the last runs of its schedules.
 */
export function retryingNotice(topics: readonly TopicOverview[], problems: readonly Problem[]): Problem | undefined {
  const shown = topics.filter(
    ({ topic, pause, retrying = 0, retryingOldestMs = 0 }) =>
      retryingOldestMs >= NOTABLE_MS &&
      pause === null &&
      retrying > problems.filter(({ retryingIn }) => retryingIn === topic).length &&
      !problems.some(({ advice }) => advice.endsWith(listRetryingCommand(topic))),
  );
  if (shown.length === 0) return undefined;
  const count = shown.reduce((sum, { retrying = 0 }) => sum + retrying, 0);
  const age = durationText(Math.max(...shown.map(({ retryingOldestMs = 0 }) => retryingOldestMs)));
  const tasks = `${counted(count, "task")} of ${listText(shown.map(({ topic }) => topic))}`;
  const command = listRetryingCommand(shown.length === 1 ? shown[0]!.topic : "");
  const [text, advice] =
    count === 1
      ? [`${tasks} has been retrying for ${age}`, `It goes on by itself. To see it: ${command}`]
      : [`${tasks} are retrying, the oldest for ${age}`, `They go on by themselves. To see them: ${command}`];
  return { level: "notice", text, advice, detail: "" };
}
