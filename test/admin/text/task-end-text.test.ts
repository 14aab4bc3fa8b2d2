import { expect, test } from "bun:test";
import { LATER_FROM, toPartitionId } from "../../../src/core/protocol/identity.ts";
import { noRunText } from "../../../src/admin/text/no-run-text.ts";
import { lostText } from "../../../src/admin/text/task-text.ts";
import { JournalOutcome } from "../../../src/core/protocol/outcomes.ts";
import { nodeTaskAnswer, type TaskReport } from "../../../src/admin/api/task-answer.ts";
import { toDisplayOutcome, type TaskEnd } from "../../../src/admin/api/task-end.ts";
import { endText, historyLine } from "../../../src/admin/text/task-end-text.ts";
import { mergeTask } from "../../../src/admin/task-state/task-merge.ts";
import { buildStoryEvents } from "../../../src/admin/text/story-events.ts";
import { reportText } from "../../../src/admin/text/task-text.ts";
import { buildTimeline } from "../../../src/admin/task-state/timeline.ts";
import { nodeStatus } from "../api/node-fixture.ts";

function ended(end: keyof typeof JournalOutcome, more: Partial<TaskEnd> = {}): TaskEnd {
  return {
    topic: "payments",
    partition: 3,
    offset: 17,
    taskId: "payment-7",
    outcome: toDisplayOutcome(end),
    end,
    node: "n1",
    at: "2026-12-23T21:40:03.120Z",
    attempts: 2,
    tookMs: end === "executed" ? 32 : null,
    first: null,
    letterTopic: "",
    ...more,
  };
}

function merged(...ends: readonly TaskEnd[]): TaskReport {
  const question = { id: "payment-7", topic: "" };
  const members = ends.map((end, i) => {
    const journal = { ends: [{ ...end, asked: true }], trouble: "" };
    const view = { records: [], journal: [], idsRemembered: 1 };
    const at = new Date("2026-12-23T21:52:03Z");
    const answer = nodeTaskAnswer(question, nodeStatus({ nodeId: `n${i}` }), { view, journal }, at);
    return { nodeId: `n${i}`, url: "", error: "", answer };
  });
  return mergeTask(question, members, null);
}

test("the text of each end begins with its outcome", () => {
  const names = Object.keys(JournalOutcome) as (keyof typeof JournalOutcome)[];
  for (const end of names.filter((name) => name !== "unclearElsewhere"))
    expect(endText(ended(end))).toStartWith(toDisplayOutcome(end));
  expect(endText(ended("unclearElsewhere"))).toStartWith("dead, parked, dropped or delayed");
});

test("E3: a finished task is reported with its time, node, duration and attempt", () => {
  const report = merged(ended("executed"));
  expect(report).toMatchObject({ state: "executed", records: [{ live: null, end: { node: "n1", tookMs: 32 } }] });
  expect(reportText(report)).toStartWith(
    "payment-7: executed, so there is nothing to do.\n\npayments:3:17 (task payment-7)\n" +
      "  2026-12-23 21:40:03.120 UTC (12 min ago): executed by n1 in 32 ms, at attempt\n  2\n",
  );
});

test("a duplicate, a conflict and a dead task are reported with what an operator needs next", () => {
  const first = { partition: 0, offset: 4, at: "2026-12-22T08:00:00.000Z" };
  expect(historyLine(ended("duplicate", { first }))).toBe(
    "2026-12-23 21:40:03.120 UTC  payments:3:17 (task payment-7)  " +
      "duplicate: payments:0:4 was executed at 2026-12-22 08:00:00.000 UTC with the same task id, so n1 did not run it",
  );
  const conflict = ended("conflict", { first: { ...first, at: null }, letterTopic: "payments.parked" });
  expect(endText(conflict)).toBe(
    "parked by n1: payments:0:4 was executed with the same task id and another payload, or may have been; its record is in payments.parked",
  );
  expect(historyLine(ended("dead", { taskId: "payments@x:3:17", letterTopic: "company-dlq" }))).toBe(
    "2026-12-23 21:40:03.120 UTC  payments:3:17  " +
      "dead after 2 failed attempts, the last one on n1; its record is in company-dlq, with the error",
  );
});

test("of several rows of a record, the strongest one with details is reported", () => {
  const rows = [ended("executedElsewhere", { node: "n2" }), ended("dead"), ended("executed"), ended("parked")];
  expect(merged(...rows).records).toMatchObject([{ state: "executed", end: { end: "executed", node: "n1" } }]);
  expect(merged(rows[0]!).records).toMatchObject([{ state: "executed", end: { end: "executedElsewhere" } }]);
});

test("of several records with one task id, the executed one comes first", () => {
  const report = merged(ended("duplicate", { offset: 18 }), ended("dead", { offset: 2 }), ended("executed"));
  expect(report.records.map(({ offset, state }) => [offset, state])).toEqual([
    [17, "executed"],
    [18, "duplicate"],
    [2, "dead"],
  ]);
});

test("texts give the real position of a record in `.later`", () => {
  const first = { partition: LATER_FROM + 1, offset: 4 };
  expect(endText(ended("duplicate", { first: { ...first, at: null } }))).toContain("payments.later:1:4 was executed");
  const firsts = [{ ...first, atMs: 0, payloadHi: 0, payloadLo: 0 }];
  const partitionId = toPartitionId(0, LATER_FROM + 2);
  expect(
    noRunText({ type: "no-run", partitionId, reason: "duplicate", offsets: [9], firsts }, ["payments"]).fields,
  ).toEqual({
    tasks: "payments.later:2:9",
    reason: "duplicate",
    first: "payments.later:1:4",
  });
  const place = { from: 0, watermark: 0, owned: true, generation: 1, position: 0, fetchPosition: 0, stopped: "" };
  expect(lostText({ topic: "payments", ...first, state: "unknown" }, { ...place, logEnd: 2 })).toBe(
    "unknown: payments.later/1 ends at 2: there is no such record yet",
  );
});

test("the history calls a retry retrying, and a delay delayed", () => {
  expect(historyLine(ended("postponed"))).toContain(")  retrying, after 2 failed attempts: ");
  expect(historyLine(ended("postponed", { attempts: 0 }))).toContain(")  delayed: ");
});

test("the time line of a task that waits names one time for its next run", () => {
  const report = merged(ended("postponed", { moved: { reason: "failure", dueAt: "2026-12-23T21:55:48.000Z" } }));
  const past = buildTimeline(report, [], 0);
  const due = { at: "2026-12-23T21:55:47.999Z", topic: "payments", kind: "waiting", text: "due" } as const;
  const moveOf = (timeline: typeof past): string => buildStoryEvents({ ...report, open: [], timeline })[0]!.text;
  expect(moveOf(past)).toEndWith("until it is due at 2026-12-23 21:55:48.000 UTC");
  expect(moveOf([...past, due])).toEndWith("until it is due");
});

test("a reschedule shows no failure in the time line", () => {
  const decision = { partition: LATER_FROM + 1, by: "Ada", action: "reschedule" } as const;
  const moved = ended("postponed", { partition: LATER_FROM + 1 });
  const report = merged(ended("rescheduled", decision), moved, { ...moved, offset: 18 });
  expect(buildTimeline(report, [], 0)).toMatchObject([
    { kind: "waiting", text: "later: Ada has rescheduled it" },
    { kind: "failed", text: expect.stringContaining("after 2 failed attempts") },
  ]);
});
