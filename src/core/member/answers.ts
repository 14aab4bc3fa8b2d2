/**
 * Answers the leader's questions about tasks that its grant table gives to this node. The leader asks when another
 * record of the task, or the same one on a new owner, waits for it. The answer is an attestation: the task runs, has
 * ended, ended with an unknown outcome, is still pending, or is "refused", which gives the grant back.
 *
 * A question with `revoke` demands the grant back. The node then refuses every task that it has not started, even one
 * that it does not know (R11). `Member` calls this for each message "question".
 *
 * The grant table records which node may run which task. A *held* task has no grant, and the node must claim it. An
 * *adopted* one may have run before (it is a *doubt*), and this node may ask the user's check about it. The answer
 * "absent" means that the node has nothing to state.
 */
import {
  LastRunEnd,
  type Attestation,
  type AnswerItem,
  type FinalState,
  type QuestionItem,
} from "../protocol/messages.ts";
import type { MemberState } from "./state/state.ts";
import {
  Flag,
  isFinal,
  LocalTaskState,
  STATE_NAMES,
  UNKNOWN_TASK,
  type TaskFacts,
  type PositionedTask,
} from "./partition/task-life.ts";
import type { PartitionState } from "./partition/partition-state.ts";

export function answerQuestion(state: MemberState, item: QuestionItem): AnswerItem {
  const partition = state.partitions.get(item.partitionId);
  if (partition !== undefined && partition.stateOf(item.offset) !== LocalTaskState.absent) {
    const task = partition.taskAt(item.offset);
    return buildAnswer(item, attestFetchedTask(state, partition, item), task, !wasReplaced(state, task));
  }
  // The task may be left from a partition that a rebalance took away. `openRun` says how its last run here ended, if
  // that run may have had an effect.
  const task = state.revoked.get(item.partitionId, item.offset);
  // The node must still read this record. Perhaps it can do so only after it has committed earlier records, and these
  // may wait for the leader's decision about this task. So the node gives the task back.
  const isUnread = partition !== undefined && item.offset >= partition.fetchPosition;
  const settled = task === undefined ? null : settledStatus(state, item, task.state, task.openRun);
  const status = settled ?? (item.revoke || isUnread ? refuse(state, item) : "absent");
  return buildAnswer(item, status, task ?? UNKNOWN_TASK, task !== undefined);
}

/** `idKnown`: the leader may rely on the task id. That id is "" for a task without an id of its own. */
export function buildAnswer(item: QuestionItem, status: Attestation, task: TaskFacts, idKnown: boolean): AnswerItem {
  const { partitionId, offset, grantNumber } = item;
  const { attempts, id, payloadHi, payloadLo } = task;
  return { partitionId, offset, grantNumber, status, attempts, taskId: id ?? "", idKnown, payloadHi, payloadLo };
}

/**
 * Gives the grant back. From now on the node ignores grants up to `item.grantNumber`, because the revoked grant may
 * still be on its way.
 */
function refuse(state: MemberState, item: QuestionItem): "refused" {
  const known = state.refusedThrough.get(item.partitionId) ?? 0;
  if (item.grantNumber > known) state.refusedThrough.set(item.partitionId, item.grantNumber);
  return "refused";
}

/** The attestation for a task that this node has fetched in a partition that it owns. It may give the grant back. */
function attestFetchedTask(state: MemberState, partition: PartitionState, item: QuestionItem): Attestation {
  const { offset } = item;
  const current = partition.stateOf(offset);
  const doubt = partition.doubts.get(offset);
  const status = settledStatus(state, item, current, doubt?.openRun ?? LastRunEnd.none);
  // This node has asked about the task (`pendingQuestion` is not 0), so the leader may be granting the task to this
  // node right now. The leader would think that the answer "unknown" is about a run after this grant.
  if (status !== null && OPEN_RUNS.includes(status) && !item.revoke && doubt?.pendingQuestion !== 0) return "absent";
  if (status !== null) return status;
  // The node has the task's grant, and has not started the task.
  const holdsUnusedGrant = current === LocalTaskState.granted || current === LocalTaskState.adopted;
  // Another record with this task id waits for this task. With `order: "key"`, this task may in turn be queued behind
  // that record, which would be a deadlock (R26).
  const isBehind = partition.keys?.isBehind(offset) === true;
  // Behind a circuit breaker most tasks give their grants back unasked, but these keep them. This node may be the only
  // one that cannot reach the service, so the other record should get its chance (R23e).
  const keptGrantBehindBreaker =
    state.scheduler.keyGates(partition.partitionId).findGate(partition, offset)?.isHeldBack === true ||
    (partition.keys?.isLimited === true && state.slots.of(partition.partitionId).health.breaker.isOpen);
  // A task that has passed its check (`Flag.checked`) would be in doubt again without its grant. One that a commit has
  // reserved is about to start.
  const waitsForBreaker =
    keptGrantBehindBreaker &&
    current === LocalTaskState.granted &&
    !partition.has(offset, Flag.checked) &&
    !partition.reservedOffsets.mayStart(offset);
  if (!item.revoke && holdsUnusedGrant && (isBehind || waitsForBreaker)) {
    if (current === LocalTaskState.granted) partition.hold(offset);
    state.doubt(partition, offset);
    // The task does not ask again until it has its key, or until the other record has had time to take the grant.
    if (isBehind) partition.doubts.get(offset)!.giveWay();
    else partition.doubts.get(offset)!.giveWayUntil(state.ctx.now + state.ctx.settings.doubtIntervalMs);
    return refuse(state, item);
  }
  // The table can still give the task to this node although the node has no grant: the grant became void (R10), or a
  // refusal was lost with its connection. If the node will not claim the task again soon, it refuses now.
  // `gaveWay` and `givenBack` both mean that the task has given a grant back before.
  const willNotClaimSoon =
    current === LocalTaskState.held ||
    (isBehind && doubt?.gaveWay === true) ||
    (doubt?.pendingQuestion === 0 && partition.claims.givenBack.has(offset));
  // A stopped partition (`stopped` has the reason, else "") starts no tasks, so this node gives back unstarted tasks
  // even without a revoke.
  if (!item.revoke && partition.stopped === "" && !willNotClaimSoon) return holdsUnusedGrant ? "pending" : "absent";
  if (current === LocalTaskState.granted) partition.hold(offset);
  else if (current === LocalTaskState.adopted) state.doubt(partition, offset);
  return refuse(state, item);
}

/** Kafka can lose the end of a partition. Then another record can have the offset that the leader asks about. */
function wasReplaced({ table }: MemberState, { partitionId, offset, hashHi, hashLo }: PositionedTask): boolean {
  const entry = table.partitions.get(partitionId)?.read(offset) ?? null;
  if (entry === null || (entry.hashHi === 0 && entry.hashLo === 0)) return false;
  return entry.hashHi !== hashHi || entry.hashLo !== hashLo;
}

/** The attestations by `LastRunEnd`. */
const OPEN_RUNS: readonly (Attestation | null)[] = [null, "unknown", "threw", "aborted"];

/** The attestation for a task that runs or has run. Null for an unstarted task: only such a task can be revoked. */
function settledStatus(
  { unreported }: MemberState,
  { partitionId, offset }: QuestionItem,
  current: number,
  openRun: LastRunEnd,
): Attestation | null {
  // The task is dead or parked, and the leader may learn that only when the journal has its row (J2).
  if (unreported.isWithheld(partitionId, offset)) return "absent";
  if (current === LocalTaskState.executing || current === LocalTaskState.writing || current === LocalTaskState.hanging)
    return "running";
  return isFinal(current) ? (STATE_NAMES[current] as FinalState) : (OPEN_RUNS[openRun] ?? null);
}
