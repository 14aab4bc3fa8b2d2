/**
 * Checks that the columns, the counters and the queues of a partition agree, and throws if they do not. It reads every
 * task, so only tests and the simulation call it.
 */
import { assert } from "../../assert.ts";
import type { PartitionState } from "./partition-state.ts";
import { Flag, isFinal, LocalTaskState, STATE_NAMES, waitsForStart } from "./task-life.ts";

export function checkPartitionInvariants(partition: PartitionState): void {
  const { base, committed, committable, fetchPosition, lanes, keys } = partition;
  assert(base <= committable && committable <= fetchPosition, "`committable` lies in the fetched range");
  assert(committed <= committable, "the committed offset is not above `committable`");
  assert(fetchPosition - base <= partition.states.length, "no two fetched offsets share a slot");
  const counts = new Int32Array(STATE_NAMES.length);
  let queued = 0;
  for (let offset = base; offset < fetchPosition; offset++) {
    const state = partition.stateOf(offset);
    counts[state]!++;
    if (state === LocalTaskState.absent) continue;
    checkTask(partition, offset, state);
    if (keys?.isQueued(offset) === true) queued++;
  }
  for (let state = LocalTaskState.held; !isFinal(state); state++)
    assert(
      partition.countOf(state) === counts[state],
      "the count of each unfinished state equals what the columns hold",
    );
  assert(partition.writes.size === counts[LocalTaskState.writing], "only tasks in the state `writing` have a write");
  assert((keys?.queued ?? 0) === queued, "`keys.queued` counts the tasks that wait for their keys");
  lanes.checkInvariants(base, fetchPosition);
  partition.reservedOffsets.checkInvariants();
}

function checkTask(partition: PartitionState, offset: number, state: number): void {
  const hasRow = partition.has(offset, Flag.recorded);
  assert(!hasRow || isFinal(state), "only a final task counts as having its row");
  assert(offset >= partition.committable || hasRow, "no commit passes a task that is unfinished or lacks its row");
  assert(offset < partition.freshFrom || state === LocalTaskState.held, "all tasks from `freshFrom` on are held");
  assert(
    state !== LocalTaskState.writing || partition.writes.has(offset),
    "a task in the state `writing` has its write",
  );
  if (state === LocalTaskState.doubtful || state === LocalTaskState.adopted)
    assert(partition.doubts.has(offset), "a task in doubt has its `Doubt`");
  if (state === LocalTaskState.executing)
    assert(partition.has(offset, Flag.mayHaveRun), "a task that runs is flagged as such");
  if (!partition.lanes.has(offset)) return;
  assert(waitsForStart(state), "only a task that waits for its start is in a lane");
  assert(partition.keys?.isQueued(offset) !== true, "a task that waits for its key is in no lane");
}
