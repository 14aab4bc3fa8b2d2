/** R25, I32, I33, J14 and V9: what an operator's actions must do, and must not do, judged by what was stored. */
import { topicIndexOf } from "../../../../src/core/protocol/identity.ts";
import type { HistoryEvent, HistoryEventOf } from "../history.ts";
import type { Observer, Run, World } from "../observer.ts";
import { TOPICS } from "../partition-numbers.ts";
import { describeRun, keyOf, placeOf, REWINDING, violated } from "./checker.ts";
import { leftWindow } from "./doubles.ts";
import { stoppedPartitions } from "./stopped.ts";
import { zombiesOf } from "./zombies.ts";

const CLOSED: readonly string[] = ["happened", "notHappened", "dismissed"];
const ANNOUNCEMENTS: readonly string[] = ["decided", "cancelling"];

/** Returns a test that is true for the first result of each decision's record. Only that one counts. */
function firstResults(): (row: HistoryEventOf<"row">) => boolean {
  const known = new Set<string>();
  return ({ partition, offset, end, decision }) => {
    if (decision === undefined || ANNOUNCEMENTS.includes(end) || known.has(keyOf(partition, offset))) return false;
    known.add(keyOf(partition, offset));
    return true;
  };
}

/** R25: from the moment when `pause` reports that it is done, until a resume is stored, no node starts anything. */
export function nothingStartsInAPause(world: World): Observer {
  /** By topic: the actions that began since its last resume. A pause that was undone meanwhile promises nothing. */
  const begun = new Map<string, Set<string>>();
  const confirmed = new Map<string, HistoryEventOf<"action">>();
  return {
    quietSteps: [],
    onHistory(event) {
      if (event.type === "pause" && event.action === "resume") {
        begun.delete(event.topic);
        confirmed.delete(event.topic);
      }
      if (event.type !== "action" || event.action !== "pause") return;
      const { topic, by, state } = event;
      if (state === "began") begun.set(topic, (begun.get(topic) ?? new Set<string>()).add(by));
      else if (state === "done" && begun.get(topic)?.has(by) === true) confirmed.set(topic, event);
    },
    onStep(node, _event, effects) {
      if (confirmed.size === 0) return;
      for (const effect of effects) {
        if (effect.type !== "execute" && effect.type !== "check" && effect.type !== "sample") continue;
        const pause = confirmed.get(TOPICS[topicIndexOf(effect.partitionId)]!);
        if (pause === undefined) continue;
        const offset = effect.type === "sample" ? null : "offset" in effect ? effect.offset : effect.offsets[0]!;
        const position = offset === null ? "its check" : placeOf(effect.partitionId, offset);
        const what = `${node.name} ${effect.type}s ${position} at ${world.now}`;
        violated("R25", `${what}; the pause of ${pause.topic} was confirmed at ${pause.at}`);
      }
    },
  };
}

/** I32: a pause or resume changes the topic's state, at most once for each request, and the journal gets its entry. */
export function pausesCountOnce(world: World): Observer {
  const paused = new Set<string>();
  const changes = new Set<string>();
  const entries = new Map<string, number>();
  const { past } = world;
  const changed = ({ topic, action, by }: HistoryEventOf<"pause">): void => {
    if (by !== "" && (changes.has(by) || paused.has(topic) === (action === "pause")))
      violated("I32", `the ${action} of ${topic} by ${by} is stored at ${world.now}, and has had its effect before`);
    paused[action === "pause" ? "add" : "delete"](topic);
    if (by !== "") changes.add(by);
  };
  return {
    onHistory(event) {
      if (event.type === "pause") changed(event);
      else if (event.type === "pause-entry") entries.set(event.by, (entries.get(event.by) ?? 0) + 1);
    },
    atRest() {
      const isDisturbed = past.hadAnyFault || past.interruptions.size > 0;
      for (const by of changes) {
        const count = entries.get(by) ?? 0;
        if ((count === 0 && !past.hadFault("coordinator-wipe")) || (count > 1 && !isDisturbed))
          violated("I32", `at rest, the journal has ${count} entries of the change by ${by}`);
      }
    },
  };
}

/** I33: a task that was cancelled has had no effect, does not run, and never starts again. */
export function cancelledNeverRuns(world: World): Observer {
  const zombies = zombiesOf(world);
  const isFirstResult = firstResults();
  const cancelledAt = new Map<string, number>();
  /** By the record that died or was parked: when its last rerun was announced. */
  const rerunAt = new Map<string, number>();
  /**
   * A dead record is read again after a crash, and a cancel marker ends it. These records have a rerun that was ordered
   * after that cancel, and a marker covers no rerun (J16).
   */
  const rerunAfterCancel = new Set<string>();
  const { past } = world;
  let isTableLost = false;
  /** The table is lost, and the cell has not yet built it again from the commits. */
  let needsCommits = false;
  let rowsLostAt = -Infinity;
  const judge = (run: Run): void => {
    const at = cancelledAt.get(keyOf(run.partition, run.offset));
    if (at === undefined || zombies.has(run.number)) return;
    if (run.hasWaited && rerunAfterCancel.has(keyOf(run.partition, run.offset))) return;
    // Without a row under the record's own id, only a commit records that it has moved. So if the table and the commits
    // are lost, the original record may run (docs/reference/known-gaps.md).
    const isForgotten =
      past.stateLostAt.some((lostAt) => lostAt > at) && leftWindow(world, { taskId: run.taskId, startedAt: at }, run);
    const hasNoRow = world.log[run.partition]?.[run.offset]?.taskId === "" || rowsLostAt > at || isForgotten;
    if (run.hasWaited || !hasNoRow || !isTableLost)
      violated("I33", `${run.taskId} was cancelled at ${at}, and now, at ${world.now}: ${describeRun(run)}`);
  };
  return {
    onHistory(event) {
      needsCommits = event.type === "state-lost" || (needsCommits && event.type !== "committed");
      isTableLost ||= past.hadFault("offsets-lost") && needsCommits;
      if (event.type === "alarm" && event.code === "journal" && past.hadFault("journal-loss")) rowsLostAt = event.at;
      if (past.hadFault(...REWINDING)) return;
      if (event.type === "handler-start" || event.type === "effect") judge(world.runs[event.run - 1]!);
      if (event.type !== "row" || event.decision === undefined) return;
      const position = keyOf(event.decision.partition, event.decision.offset);
      if (event.end === "decided" && event.decision.action.startsWith("rerun")) rerunAt.set(position, event.at);
      if (!isFirstResult(event) || event.end !== "cancelled") return;
      cancelledAt.set(position, event.at);
      const isOfOriginal = keyOf(event.partition, event.offset) === position;
      const isRerunNewer = (rerunAt.get(position) ?? -Infinity) > (past.beganAt.get(event.decision.by) ?? Infinity);
      rerunAfterCancel[isOfOriginal && isRerunNewer ? "add" : "delete"](position);
      for (const run of world.runsByTask.get(event.taskId) ?? [])
        if (
          (run.endedAt === Infinity && !zombies.isStopped(run)) ||
          (run.effectAt < Infinity && run.outcome !== "failure" && world.settings.checkIsTruthful)
        )
          judge(run);
    },
  };
}

/** J14: each time that a record dies or is parked, one decision about it counts: one rerun, or one close. */
export function decisionsCountOnce(world: World): Observer {
  const isFirstResult = firstResults();
  /** By the record that died or was parked: how many rows it has, and the decisions about it that took effect. */
  const rows = new Map<string, number>();
  const counted = new Map<string, Set<string>>();
  /** By the record of a decision. */
  const announced = new Map<string, HistoryEventOf<"row">>();
  const counts = (position: string): void => {
    const { decision, taskId } = announced.get(position) ?? {};
    if (decision === undefined || world.past.hadFault(...REWINDING)) return;
    const answers = keyOf(decision.partition, decision.offset);
    const all = counted.getOrInsert(answers, new Set()).add(position);
    if (all.size > Math.max(1, rows.get(answers) ?? 0))
      violated(
        "J14",
        `at ${world.now}, the decisions ${[...all].join(" and ")} have counted for ${answers} (${taskId})`,
      );
  };
  return {
    quietSteps: [],
    onHistory(event) {
      if (event.type !== "row") return;
      const position = keyOf(event.partition, event.offset);
      if (event.decision === undefined) rows.set(position, (rows.get(position) ?? 0) + 1);
      else if (event.end === "decided") announced.set(position, event);
      else if (isFirstResult(event) && CLOSED.includes(event.end)) counts(position);
    },
    onStep(_node, _event, effects) {
      if (announced.size === 0) return;
      for (const effect of effects) {
        if (effect.type !== "execute" && effect.type !== "check") continue;
        for (const offset of "offset" in effect ? [effect.offset] : effect.offsets)
          counts(placeOf(effect.partitionId, offset));
      }
    },
  };
}

/** V9: each decision that was stored gets its result, and each action ends. */
export function decisionsEnd(world: World): Observer {
  const stopped = stoppedPartitions(world);
  const open = new Map<string, HistoryEventOf<"decision">>();
  /** A rerun that is cancelled gets no row of its own. */
  const cancelled = new Set<string>();
  let mayWait = false;
  const recordEvent = (event: HistoryEvent): void => {
    if (event.type === "decision") open.set(keyOf(event.partition, event.offset), event);
    else if (event.type === "alarm") mayWait ||= stopped.has(event.partition);
    else if (event.type === "row" && !ANNOUNCEMENTS.includes(event.end)) {
      open.delete(keyOf(event.partition, event.offset));
      if (event.end === "cancelled") cancelled.add(event.taskId);
      // J14: after a replay, an older reschedule is only a requeued record of its task, and one row ends all of those.
      if (event.end === "cancelled" || event.end === "rescheduled")
        for (const [position, { taskId, action, at }] of open)
          if (taskId === event.taskId && action === "reschedule" && at < world.past.lastAt("replay"))
            open.delete(position);
    }
  };
  return {
    onHistory: recordEvent,
    atRest() {
      if (mayWait || stopped.lacksRows) return;
      for (const [position, { taskId, action, by }] of open)
        if (!(action.startsWith("rerun") && cancelled.has(taskId)))
          violated("V9", `at rest, the decision ${position} (${action} of ${taskId} by ${by}) has no result`);
    },
  };
}
