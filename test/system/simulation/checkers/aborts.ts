/** R23h: what the answer "aborted" promises. */
import type { FaultKind, HistoryEventOf } from "../history.ts";
import type { Observer, Run, World } from "../observer.ts";
import { describeRun, REWINDING, violated } from "./checker.ts";
import { leftWindow } from "./doubles.ts";
import { zombiesOf } from "./zombies.ts";

/** The answer rests on a row and a commit. After these faults, Kafka may have lost one of them. */
const LOSSES: readonly FaultKind[] = [...REWINDING, "journal-loss", "offsets-lost"];

/**
 * A task that was answered "aborted" is parked. No record of it starts until an operator decides about it, except a
 * duplicate that comes after the dedup window has forgotten its id.
 */
export function abortedStaysParked(world: World): Observer {
  const zombies = zombiesOf(world);
  const answers = new Map<string, { readonly at: number; readonly lastRun: Run }>();
  const decidedAt = new Map<string, number>();
  const parked = new Set<string>();
  const onAnswer = ({ ids = [], at }: HistoryEventOf<"action">): void => {
    for (const id of ids) {
      if (!parked.has(id)) violated("R23h", `${id} is answered "aborted" at ${at}, and has no row that parks it`);
      const lastRun = world.runsByTask.get(id)?.at(-1);
      if (lastRun !== undefined) answers.set(id, { at, lastRun });
    }
  };
  const onStart = (run: Run): void => {
    const answer = answers.get(run.taskId);
    if (answer === undefined || zombies.has(run.number)) return;
    const { at, lastRun } = answer;
    const isDuplicate = run.partition !== lastRun.partition || run.offset !== lastRun.offset;
    const isDecided = (decidedAt.get(run.taskId) ?? -Infinity) > lastRun.startedAt;
    if (isDecided || (isDuplicate && leftWindow(world, lastRun, run))) answers.delete(run.taskId);
    else violated("R23h", `${run.taskId} was answered "aborted" at ${at}, and starts by itself: ${describeRun(run)}`);
  };
  return {
    onHistory(event) {
      if (world.past.hadFault(...LOSSES)) return;
      if (event.type === "action" && event.action === "abort" && event.state === "done") onAnswer(event);
      else if (event.type === "handler-start") onStart(world.runs[event.run - 1]!);
      else if (event.type === "row" && event.end === "poison") parked.add(event.taskId);
      else if (event.type === "row" && event.end === "decided") decidedAt.set(event.taskId, event.at);
    },
  };
}
