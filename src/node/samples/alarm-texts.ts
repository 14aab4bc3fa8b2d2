/** The messages of the alarms about a check that has failed its test (R33). Each is "" if there is no alarm. */
import { listText } from "../../admin/text/words.ts";
import { escapedJson } from "../../util/escape.ts";
import type { CheckTester } from "./check-tester.ts";
import { MISSES_MAX } from "./findings.ts";

/** `check-misses`. `isEager`: the first "not-executed" raises it. */
export function missesText({ type, findings, misses, parksNotExecuted }: CheckTester, isEager: boolean): string {
  const tasks = misses.length >= MISSES_MAX ? misses : isEager ? [...findings.missed, ...findings.unsettled] : [];
  if (tasks.length === 0) return "";
  const consequence = parksNotExecuted
    ? 'Until it finds a task, each task for which it answers "not-executed" is parked'
    : "After an error or a crash, such a task would run twice";
  return (
    `the check of ${type.topic} answers "not-executed" for tasks that have succeeded: ` +
    `${listText(tasks.map(({ task }) => escapedJson(task)))}. ${consequence}; to do: let the check find what the ` +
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
