/**
 * I37 and I38: compares an operator's cancels and reschedules, and the responses to them, with the records that were
 * produced and the handlers that ran.
 */
import { isTickOffset } from "../../../../src/tasks/records/tick.ts";
import type { FaultKind, HistoryEventOf } from "../history.ts";
import type { Observer, Run, World } from "../observer.ts";
import { topicPartitionOf } from "../partition-numbers.ts";
import { describeRun, DRIFT, keyOf, recordKeyOf, REWINDING, violated } from "./checker.ts";
import type { Request, Sent } from "./past.ts";
import { zombiesOf } from "./zombies.ts";

/**
 * These faults disable the checker. A cancel marker is lost with the coordinator's data (docs/concepts/guarantees.md).
 */
const LOSSES: readonly FaultKind[] = [...REWINDING, "coordinator-wipe"];

/**
 * Whether a cancel applies to this record. Near the time of the request both results are right. So `side` -1 asks
 * whether the cancel must apply, and 1 whether it may.
 */
export function cancelCovers(
  world: World,
  { action, topic, ids, key, at, endedAt }: Request,
  record: Sent,
  { side, wasRescheduled }: { readonly side: -1 | 1; readonly wasRescheduled: boolean },
): boolean {
  const until = side < 0 ? at : Math.min(endedAt, world.now);
  if (record.at > until + side || topicPartitionOf(record.partition, world.settings.newPartitions > 0).topic !== topic)
    return false;
  if (action === "cancel") return ids!.includes(record.taskId);
  if (isTickOffset(record.offset) || (key !== undefined && key !== (recordKeyOf(world, record) ?? ""))) return false;
  if (wasRescheduled) return side > 0;
  return record.runAt <= Math.max(0, until + side * (1 + world.past.jumpsMs + DRIFT * until));
}

/**
 * I37: after the response "cancelled", no record runs that was produced before the request. And no record is cancelled
 * that the request did not cover.
 */
export function cancelsAreTrue(world: World): Observer {
  const zombies = zombiesOf(world);
  const { past } = world;
  const barred = new Map<string, Request>();
  const covers = (request: Request, record: Sent, side: -1 | 1): boolean =>
    cancelCovers(world, request, record, { side, wasRescheduled: past.wasAsked("reschedule", record.taskId) });
  const judge = (run: Run): void => {
    const request = barred.get(keyOf(run.partition, run.offset));
    if (request === undefined || zombies.has(run.number) || past.hasRerun(run.taskId)) return;
    if (past.hadFault("offsets-lost") && past.stateLostAt.length > 0) return;
    violated(
      "I37",
      `${request.by} got the response at ${request.endedAt} that ${run.taskId} is cancelled: ${describeRun(run)}`,
    );
  };
  const answered = (request: Request, ids: readonly string[]): void => {
    for (const [place, record] of past.sent) if (covers({ ...request, ids }, record, -1)) barred.set(place, request);
    if (request.action !== "cancel" || !world.settings.checkIsTruthful) return;
    const isSentOnce = (id: string): boolean =>
      [...past.sent.values()].filter(({ taskId }) => taskId === id).length === 1;
    for (const run of ids.flatMap((id) => world.runsByTask.get(id) ?? []))
      if (run.outcome === "success" && isSentOnce(run.taskId)) judge(run);
  };
  return {
    onHistory(event) {
      if (past.hadFault(...LOSSES)) return;
      if (event.type === "handler-start") judge(world.runs[event.run - 1]!);
      else if (event.type === "action" && event.action.startsWith("cancel") && event.state === "done")
        answered(past.cancels.get(event.by)!, event.ids!);
      else if (event.type === "row" && event.end === "cancelled") {
        const { partition, offset, by } = event.decision!;
        const record = past.sent.get(keyOf(partition, offset));
        const request = past.cancels.get(by);
        if (record !== undefined && request !== undefined && !covers(request, record, 1))
          violated(
            "I37",
            `${record.taskId} at ${keyOf(partition, offset)} is cancelled, but ${by} did not ask for that`,
          );
      }
    },
  };
}

/** J16: for a task in doubt that a cancel has stopped, a time this little ahead means "now". */
const NOW_WITHIN_MS = 3_000;

/**
 * I38: after the response "rescheduled", the task has a requeued record for the new time, and does not start earlier.
 *
 * Allowance: the new record of a stopped task in doubt can be due at once. Its handler must not start early either.
 */
export function newTimeHolds(world: World): Observer {
  const zombies = zombiesOf(world);
  const { past } = world;
  const requests: Request[] = [];
  /** By task id: the last request that got its response, and when its requeued records are due. */
  const answers = new Map<string, Request>();
  const requeued = new Map<string, HistoryEventOf<"set-aside">[]>();
  /** By operator and task id. */
  const decidedAt = new Map<string, number>();
  const marginMs = (at: number): number => 1 + past.jumpsMs + (world.settings.drifts ? DRIFT * at : 0);
  const mayBeStopped = (record: Sent | undefined): boolean =>
    record !== undefined &&
    past.cancels.values().some((cancel) => cancelCovers(world, cancel, record, { side: 1, wasRescheduled: true }));
  const answered = (request: Request, id: string): void => {
    answers.set(id, request);
    const latest = Math.max(request.runAt!, world.now);
    const earliest = request.runAt! - marginMs(latest);
    const isNear = earliest <= (decidedAt.get(`${request.by} ${id}`) ?? request.at) + NOW_WITHIN_MS;
    const meansNow = ({ at, reason, partition, offset }: HistoryEventOf<"set-aside">): boolean =>
      isNear && reason === "later-unclear" && at >= request.at && mayBeStopped(past.sent.get(keyOf(partition, offset)));
    const records = requeued.get(id) ?? [];
    if (
      records.some((each) => each.dueAt <= latest + marginMs(latest) + 1 && (each.dueAt >= earliest || meansNow(each)))
    )
      return;
    const dueTimes = records.map(({ dueAt }) => dueAt).join(", ");
    violated("I38", `${id} is rescheduled to ${request.runAt}, but its requeued records are due at ${dueTimes}`);
  };
  return {
    onHistory(event) {
      if (past.hadFault(...REWINDING, "offsets-lost")) return;
      if (event.type === "decision") decidedAt.getOrInsert(`${event.by} ${event.taskId}`, event.at);
      else if (event.type === "set-aside" && event.kind === "later") requeued.getOrInsert(event.taskId, []).push(event);
      else if (event.type === "action" && event.action === "reschedule") {
        if (event.state === "began") requests.push({ ...event, endedAt: Infinity });
        if (event.state !== "done") return;
        const request = requests.find(({ by }) => by === event.by)!;
        if (!event.message.includes("pending")) request.endedAt = event.at;
        for (const id of event.ids!) answered(request, id);
      } else if (event.type === "handler-start") {
        const { taskId, at, run } = event;
        const last = answers.get(taskId);
        if (last === undefined || zombies.has(run) || past.hasRerun(taskId)) return;
        if (past.sendsOf(taskId).some((record) => record.at >= last.at)) return;
        const overlapping = requests.filter(({ ids, endedAt }) => endedAt >= last.at && ids!.includes(taskId));
        if (overlapping.every(({ runAt }) => at + marginMs(at) < runAt!))
          violated(
            "I38",
            `${taskId} starts at ${at}, but ${last.by} got the response that it is rescheduled to ${last.runAt}`,
          );
      }
    },
  };
}
