import { expect, test } from "bun:test";
import { Violation, type HistoryEvent } from "./history.ts";
import { story } from "./trace.ts";

const on = { partition: 0, pid: 1, epoch: 1, attempt: 1 };
const history: HistoryEvent[] = [
  { type: "process", at: 0, node: "a", pid: 1, what: "started", detail: "" },
  { type: "process", at: 0, node: "b", pid: 2, what: "started", detail: "" },
  { type: "leads", at: 10, node: "a", pid: 1, epoch: 1 },
  { type: "produced", at: 20, partition: 0, offset: 4, taskId: "t1", payload: 1, runAt: 0, isTroubled: false },
  { type: "produced", at: 20, partition: 0, offset: 5, taskId: "t10", payload: 1, runAt: 0, isTroubled: false },
  { type: "handler-start", at: 30, node: "a", run: 1, offset: 4, taskId: "t1", grantNumber: 7, ...on },
  { type: "handler-start", at: 30, node: "a", run: 2, offset: 5, taskId: "t10", grantNumber: 8, ...on },
  { type: "effect", at: 40, run: 1, taskId: "t1" },
  { type: "fault", at: 50, kind: "kill", node: "a", detail: "" },
  { type: "process", at: 50, node: "a", pid: 1, what: "killed", detail: "" },
  { type: "handler-end", at: 50, run: 1, outcome: "died" },
  { type: "note", at: 60, node: "b", pid: 2, message: "something" },
  { type: "handler-start", at: 70, node: "b", run: 3, offset: 4, taskId: "t1", grantNumber: 9, ...on },
  { type: "effect", at: 80, run: 3, taskId: "t1" },
  { type: "committed", at: 85, node: "b", pid: 2, partition: 0, position: 3, before: 2, metadata: "" },
  { type: "committed", at: 90, node: "b", pid: 2, partition: 0, position: 5, before: 3, metadata: "" },
  { type: "violation", at: 90, invariant: "I2", message: "I2: task t1: 2 effects" },
];

test("for a violation, `story` shows the faults, the leaders and the events of the task", () => {
  expect(story(history, new Violation("I2", "task t1: 2 effects"))).toEqual([
    "    0.0000  +.  a: process 1 started ",
    "    0.0000  ++  b: process 2 started ",
    "    0.0100  L+  a: LEADS epoch 1",
    "    0.0200  L+  record 0:4 is task t1",
    "    0.0300  L+  a: STARTS t1, run 1, record 0:4, token 1.7, attempt 1",
    "    0.0400  L+  EFFECT of t1 by run 1",
    "    0.0500  L+  FAULT kill a ",
    "    0.0500  x+  a: process 1 killed ",
    "    0.0500  x+  run 1 ends: died",
    "    0.0700  x+  b: STARTS t1, run 3, record 0:4, token 1.9, attempt 1",
    "    0.0800  x+  EFFECT of t1 by run 3",
    "    0.0900  x+  b: commits partition 0 at 5, was 3",
    "    0.0900  x+  VIOLATION I2: task t1: 2 effects",
  ]);
  expect(story(history, null)).toHaveLength(history.length);
});
