/** What the answer of a replay says about the action as a whole: where it can do harm, and what it has not done. */
import type { TaskType } from "../../../../tasks/definition/task-type.ts";
import { counted } from "../../../../admin/text/words.ts";
import type { ReplayRequest } from "./successes.ts";
import { shellWord } from "../../../../util/shell.ts";

const CHECK_FIRST =
  "each runs only if the topic's check finds no effect of it. The dry run has not asked the check, " +
  "so it also counts the tasks that went well";
const AGAIN =
  "take care: --again repeats the effect of every task, also of those that went well. " +
  "A follow-up with an id of its own runs if it was cancelled, closed or dead";
const ORDER =
  "take care: the topic is ordered by key, and a replay runs after the newer tasks of its key, so it can undo them";
const ENQUEUE =
  "take care: a handler that runs again also calls `enqueue` again. Without an id, that task runs a second time. " +
  "With one, it runs if it was cancelled, closed or dead, or if the cell has forgotten it";

export interface ReplayFacts {
  /** The id of one earlier replay that had succeeded, or null. */
  readonly exampleOfDone: string | null;
  /** How many follow-ups the replays have held back. */
  readonly heldBack: number;
  /** Whether there are tasks to replay, and each must pass the check first. */
  readonly asksCheck: boolean;
  readonly nowMs: number;
}

export function listCautions(type: TaskType, request: ReplayRequest, facts: ReplayFacts): string[] {
  const isDryRun = request.dryRun === true;
  const mayEnqueue = type.sendsBeforeEffect === true || (type.relays?.length ?? 0) > 0;
  return [
    ...(isDryRun && facts.asksCheck ? [CHECK_FIRST] : []),
    ...(facts.exampleOfDone === null ? [] : [describeRepeat(request, facts.exampleOfDone, facts.nowMs)]),
    ...(facts.heldBack > 0 ? [describeHeldBack(facts.heldBack)] : []),
    ...(isDryRun && request.again === true ? [AGAIN] : []),
    ...(type.order === "key" ? [ORDER] : []),
    ...(isDryRun && mayEnqueue ? [ENQUEUE] : []),
  ];
}

/** A period up to now has the earlier replays themselves. Without the check, it would repeat good tasks too. */
function describeRepeat({ ids, again, didNotHappen }: ReplayRequest, replayId: string, nowMs: number): string {
  const byId = `name the ids of the replays, such as ${shellWord(replayId)} (\`vouch history\` has all)`;
  if (again === true || didNotHappen === true)
    return `a repeated replay counts once. If the fix was not on all nodes then, ${byId}`;
  const remedy = ids === undefined ? `repeat with --until ${new Date(nowMs).toISOString()}` : byId;
  return `the check was not asked now for the earlier replays. If the fix was not on all nodes then, ${remedy}`;
}

function describeHeldBack(count: number): string {
  const why = "because the cell cannot tell whether the first run sent them; the nodes' logs name each";
  return `${counted(count, "follow-up")} held back, ${why}`;
}
