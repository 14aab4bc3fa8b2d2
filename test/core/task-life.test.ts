import { expect, test } from "bun:test";
import { State } from "../../src/core/member/partition/task-life.ts";
import { PartitionWindow } from "../../src/core/member/partition/window.ts";

function windowWithOneTask(): PartitionWindow {
  const window = new PartitionWindow(3, 1, 1, { position: 10 });
  window.reserve(11);
  window.fetchedTo(11);
  window.add(10, 1, 2, null, 0, 0);
  return window;
}

test("a task that was never granted cannot start", () => {
  const window = windowWithOneTask();
  window.set(10, State.asked);
  expect(() => window.set(10, State.executing)).toThrow(
    'task 10 of partition 3 cannot become "executing" after "asked"',
  );
});

test("a final task keeps its state", () => {
  const window = windowWithOneTask();
  for (const state of [State.asked, State.granted, State.executing, State.executed]) window.set(10, state);
  for (const state of [State.held, State.granted, State.dropped]) expect(() => window.set(10, state)).toThrow("cannot");
  expect(window.stateOf(10)).toBe(State.executed);
});
