/** J16: a cancel marker covers its task before, during and after a reschedule to "now". */
import { expect, test } from "bun:test";
import { findCoveredTime } from "../../../../../src/node/operations/actions/cancel/new-times.ts";
import { DeadLetterHeader } from "../../../../../src/tasks/records/dead-letter.ts";
import { rescheduleRecord } from "../../../../../src/tasks/records/decision.ts";
import { DueRecord } from "../../../../../src/tasks/records/later.ts";
import { CancelMarkers } from "../../../../../src/node/pauses/cancel-markers.ts";
import { type OutgoingRecord, type TaskRecord, toHeaderList } from "../../../../../src/backends/task-log/task-log.ts";

const atMs = Date.UTC(2027, 0, 1);
const shared = { topic: "pay", by: "ann", dedupEpoch: 0 };
const marker = { ...shared, id: "range", atMs, since: 0, generation: 0 };
const range = { ...marker, below: [10] };

function store({ key, headers }: OutgoingRecord): TaskRecord {
  const list = toHeaderList(headers).map(([name, value]) => [name, Buffer.from(value ?? "")] as const);
  return {
    offset: 0,
    timestampMs: 0,
    key: Buffer.from(key ?? ""),
    value: Buffer.from("1"),
    headers: Object.fromEntries(list),
  };
}

const record = store({
  value: "1",
  headers: [
    [DeadLetterHeader.group, "cell"],
    [DeadLetterHeader.origin, "pay:0:7"],
    [DeadLetterHeader.due, "2027-01-02T00:00:00Z"],
  ],
});
const task = DueRecord.of(record, "pay", "cell")!;

test("the time is that of the marker with ends, which outlasts one with positions, once it is confirmed", () => {
  const both = new CancelMarkers([range, { ...marker, id: "single", atMs: atMs + 1, places: [[0, 7]] }]);
  expect(findCoveredTime(both, task)).toBe(atMs);
  expect(findCoveredTime(new CancelMarkers([{ ...range, obeyedBy: [] }]), task)).toBeUndefined();
});

test("a reschedule's own record is not covered, but needs the marker", () => {
  const target = { record, taskId: "t", reason: "later-unclear", origin: "pay:0:7", checkedTo: 0 };
  const made = rescheduleRecord(target, { ...shared, group: "cell", partition: 1, runAtMs: atMs });
  const decision = DueRecord.of(store(made.record), "pay", "cell")!;
  const markers = new CancelMarkers([range]);
  expect([markers.findMarker(decision, 0), markers.findNeededMarker(decision, 0)?.id]).toEqual([undefined, "range"]);
});
