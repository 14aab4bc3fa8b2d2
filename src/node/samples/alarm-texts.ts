/** The messages of the alarms about a check that has failed its test (R33). Each is "" if there is no alarm. */
import { listText } from "../../admin/text/words.ts";
import { escapedJson } from "../../util/escape.ts";
import type { CheckTester } from "./check-tester.ts";
import { isConclusive, MISSES_MAX } from "./findings.ts";

/** `check-misses`. `isEager`: the first conclusive "not-executed" raises it. */
export function missesText(tester: CheckTester, isEager: boolean): string {
  const { type, findings, reportedMisses: misses, parksNotExecuted } = tester;
  const early = isEager ? [...findings.missed, ...findings.unsettled].filter(isConclusive) : [];
  const tasks = misses.length >= MISSES_MAX ? misses : early;
  if (tasks.length === 0) return "";
  const consequence = parksNotExecuted
    ? 'Until it finds a task, each task for which it answers "not-executed" is parked'
    : "After an error or a crash, such a task would run twice";
  const strays = tasks.every(isConclusive)
    ? ""
    : "Runs among these have left an uncaught error, so they may really have had no effect (alarm stray-errors). ";
  return (
    `the check of ${type.topic} answers "not-executed" for tasks that have succeeded: ` +
    `${listText(tasks.map(({ task }) => escapedJson(task)))}. ${strays}${consequence}; to do: let the check find what the ` +
    'handler does, and let it answer "executed" if a task has nothing to do'
  );
}

/** `check-follow-ups`. */
export function lostFollowUpText({ type, findings: { withoutFollowUp } }: CheckTester): string {
  if (withoutFollowUp === undefined) return "";
  return (
    `the handler of ${type.topic} has sent a follow-up for ${escapedJson(withoutFollowUp.task)}, but its check ` +
    'answers "executed" and sends none. So a task that the check finds is parked, unless it has sent a follow-up; ' +
    "to do: call context.send in the check too, and then rerun the parked tasks"
  );
}
