/** After `vouch recover`, a task of the earlier topic and one of the new topic can wait with the same origin (J6). */
import { expect, test } from "bun:test";
import { withKeptMarkers } from "../../../src/cli/recover/kept-markers.ts";
import { INITIAL_PAUSES } from "../../../src/backends/coordinator/records.ts";
import { bypassOffset } from "../../../src/tasks/records/bypass.ts";
import { buildDeadLetter } from "../../../src/tasks/records/dead-letter.ts";
import { rescheduleRecord } from "../../../src/tasks/records/decision.ts";
import { DueRecord, toWaitingRecord } from "../../../src/tasks/records/later.ts";
import { CancelMarkers } from "../../../src/node/pauses/cancel-markers.ts";
import { type OutgoingRecord, type TaskRecord, toHeaderList } from "../../../src/backends/task-log/task-log.ts";

const DUE_AT_MS = Date.UTC(2027, 0, 1);
const CELL = { topic: "pay", group: "cell", dedupEpoch: 0 };

function waitingRecord(renewal?: number, offset = 7): OutgoingRecord {
  const record = { offset, key: null, value: Buffer.from("1"), headers: {}, timestampMs: 1 };
  const task = { record, partition: 0, taskId: "t", reason: "later", attempts: 0, keepsTime: true };
  const copy = buildDeadLetter({ ...CELL, ...task, parked: null, error: null, conflict: null });
  return toWaitingRecord(record, copy, { dueAtMs: DUE_AT_MS, renewal });
}

function stored({ key, headers }: OutgoingRecord): TaskRecord {
  const list = toHeaderList(headers).map(([name, value]) => [name, Buffer.from(value!)]);
  return {
    offset: 0,
    key: Buffer.from(key!),
    value: Buffer.from("1"),
    headers: Object.fromEntries(list),
    timestampMs: 1,
  };
}

const dueRecord = (record: OutgoingRecord): DueRecord => DueRecord.of(stored(record), "pay", "cell")!;

test("compaction keeps the tasks of each renewal, and a topic without one keeps its keys", () => {
  const keys = [undefined, 2, 3].map((renewal) => waitingRecord(renewal).key);
  expect(keys[0]).toBe(`cell pay:0:7 ${DUE_AT_MS} 0`);
  expect(new Set(keys).size).toBe(3);
});

test.each([[undefined], [2], [3]])("a cancel marker of the renewal %p covers only the task of that renewal", (own) => {
  const places = [[0, 7] as const];
  const markers = new CancelMarkers([
    { ...CELL, id: "m", by: "Zoë", atMs: 1, since: 0, generation: 3, renewal: own, places },
  ]);
  const covered = [undefined, 2, 3].filter((renewal) => markers.findMarker(dueRecord(waitingRecord(renewal)), 0));
  expect(covered).toStrictEqual([own]);
});

test("the marker of a task that has bypassed a backlog covers no task at that offset of a later renewal", () => {
  const offset = bypassOffset(7);
  const markers = new CancelMarkers([{ ...MARKER, places: [[0, offset]] }]);
  const covered = RENEWALS.filter((renewal) => markers.findMarker(dueRecord(waitingRecord(renewal, offset)), 0));
  expect(covered).toStrictEqual([2]);
});

const MARKER = { ...CELL, id: "m", by: "Zoë", atMs: 1, since: 0, generation: 2, renewal: 2 };
const RENEWALS = [undefined, 2, 3];

function coveredRenewals(markers: CancelMarkers): (number | undefined)[] {
  return RENEWALS.filter((renewal) => markers.findMarker(dueRecord(waitingRecord(renewal)), 0));
}

test("a marker with ends covers all tasks of earlier renewals, whatever their offsets", () => {
  expect(coveredRenewals(new CancelMarkers([{ ...MARKER, below: [0] }]))).toStrictEqual([undefined]);
});

test.each([
  [{ places: [[0, 7] as const] }, [2]],
  [{ places: [[0, 6] as const] }, []],
  [{ below: [8] }, [undefined, 2]],
  [{ below: [7] }, [undefined]],
])("through two recoveries, the marker %j covers the same requeued records, and no new one", (which, covered) => {
  const once = withKeptMarkers({ ...INITIAL_PAUSES, marks: [{ ...MARKER, ...which }] }, "pay", 2, 3);
  const { marks } = withKeptMarkers(once, "pay", 3, 4);
  // The marker covers nothing in the new topic.
  expect(marks!.map(({ generation, below, places }) => [generation, below, places])).toEqual([[4, [], undefined]]);
  const markers = new CancelMarkers(marks!);
  expect(coveredRenewals(markers)).toStrictEqual(covered);
  expect(markers.findMarker({ offset: 7, key: null, value: null, headers: {}, timestampMs: 1 }, 0)).toBeUndefined();
});

test("a marker for reruns moves to the new generation, and another topic's marker stays", () => {
  const marks = [{ ...MARKER, below: [], reruns: "all", rerunsUntilMs: 5 } as const, { ...MARKER, topic: "mail" }];
  expect(withKeptMarkers({ ...INITIAL_PAUSES, marks }, "pay", 2, 3).marks).toEqual([
    { ...marks[0]!, generation: 3 },
    marks[1]!,
  ]);
});

test("a rescheduled task keeps its renewal, and the handler does not see it", () => {
  const target = { record: stored(waitingRecord(2)), taskId: "t", reason: "later", origin: "pay:0:7", checkedTo: 0 };
  const task = dueRecord(rescheduleRecord(target, { ...CELL, by: "Zoë", partition: 1, runAtMs: DUE_AT_MS }).record);
  expect(task.renewal).toBe(2);
  expect(Object.keys(task.headers)).toEqual(["run-at"]);
});
