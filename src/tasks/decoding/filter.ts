/** Wraps a definition's `filter`, which says whether a record is a task at all, so that it never throws (J15). */
import type { TaskType } from "../definition/task-type.ts";
import { type OwnRecord, ownRecord } from "../definition/own-record.ts";
import { describeError } from "../../util/errors.ts";
import { isThenable } from "../../util/settled.ts";
import { storedOffset } from "../records/bypass.ts";
import { headersForUserCode } from "../records/redrive.ts";
import { readReplay } from "../records/replay.ts";
import { isTick } from "../records/tick.ts";

/** Why a record is invalid that was accepted as a task before a deploy changed the filter. */
export const NO_LONGER_PASSES_FILTER = "it became a task earlier, and filter now returns false for it";

/**
 * The wrapper returns true, false, or a text that says why the filter gave no answer. Only `false` skips a record.
 * Otherwise a forgotten `return` would silently skip the whole topic. The ticks of schedules are never filtered.
 */
export function wrapFilter(filter: (record: OwnRecord) => unknown, topic: string): NonNullable<TaskType["filter"]> {
  return (record) => {
    if (isTick(record, topic)) return true;
    try {
      const own = ownRecord(record, headersForUserCode(record, topic));
      // A record from `<topic>.later` is shown with its original offset, so that the filter answers as it did before.
      const offset = (readReplay(record, topic) ?? record.origin)?.offset;
      const answer = filter(offset === undefined ? own : { ...own, offset: storedOffset(offset) });
      return typeof answer === "boolean"
        ? answer
        : `filter returned ${describeWrongAnswer(answer)}, expected true or false`;
    } catch (thrown) {
      return `filter threw: ${describeError(thrown)}`;
    }
  };
}

function describeWrongAnswer(answer: unknown): string {
  if (answer === undefined || answer === null) return String(answer);
  if (!isThenable(answer)) return `a value of type ${typeof answer}`;
  answer.then(undefined, () => undefined); // an unhandled rejection would end the process
  return "a promise";
}
