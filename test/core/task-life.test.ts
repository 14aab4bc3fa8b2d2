import { expect, test } from "bun:test";
import { LocalTaskState } from "../../src/core/member/partition/task-life.ts";
import { PartitionState } from "../../src/core/member/partition/partition-state.ts";

function windowWithOneTask(): PartitionState {
  const partition = new PartitionState(3, 1, 1, { position: 10 });
  partition.ensureCapacity(11);
  partition.fetchedTo(11);
  partition.add(10, 1, 2, null, 0, 0);
  return partition;
}

test("a task that was never granted cannot start", () => {
  const partition = windowWithOneTask();
  partition.set(10, LocalTaskState.asked);
  expect(() => partition.set(10, LocalTaskState.executing)).toThrow(
    'task 10 of partition 3 cannot become "executing" after "asked"',
  );
});

test("a final task keeps its state", () => {
  const partition = windowWithOneTask();
  for (const state of [LocalTaskState.asked, LocalTaskState.granted, LocalTaskState.executing, LocalTaskState.executed])
    partition.set(10, state);
  for (const state of [LocalTaskState.held, LocalTaskState.granted, LocalTaskState.alreadyDone])
    expect(() => partition.set(10, state)).toThrow("cannot");
  expect(partition.stateOf(10)).toBe(LocalTaskState.executed);
});

test("a record that gets a used slot has nothing of the slot's last record", () => {
  const partition = new PartitionState(3, 1, 1, { position: 0 });
  const slots = partition.states.length;
  partition.fetchedTo(1);
  partition.add(0, 1, 2, "order-1", 5, 6);
  partition.set(0, LocalTaskState.asked);
  partition.grant(0, 7, 8);
  partition.start(0, 8, false);
  partition.finish(0, LocalTaskState.executed);
  partition.skipTo(slots);
  partition.fetchedTo(slots + 1);
  partition.add(slots, 3, 4, null, 0, 0);
  expect(partition.slot(slots)).toBe(0);
  expect(partition.taskAt(slots)).toMatchObject({ id: null, payloadHi: 0, payloadLo: 0 });
  expect([partition.grantNumberOf(slots), partition.leaseGenerations[0]]).toEqual([0, 0]);
});
