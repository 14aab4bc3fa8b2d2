import { coreStatus } from "../../src/node/inspect/read-core-status.ts";
import { expect, test } from "bun:test";
import { GrantPhase, ClaimVerdict } from "../../src/core/protocol/messages.ts";
import type { TopicSettings } from "../../src/core/protocol/settings.ts";
import { noRunText } from "../../src/admin/text/no-run-text.ts";
import { coreTopics } from "../../src/node/inspect/read-topics.ts";
import { OneLeader } from "./one-leader.ts";
import { metadataOf, OneMember } from "./one-member.ts";
import { claimOf, doubtsOf, outcomeBatchOf } from "./support.ts";

function doubted(verdict: ClaimVerdict, topic: Partial<TopicSettings> = {}): OneMember {
  const member = new OneMember({ topic }).own().deliver(0, 3);
  member.answerClaim(ClaimVerdict.doubtful);
  member.tick(5);
  member.answerDoubts(verdict);
  member.tick();
  return member;
}

const told = (member: OneMember): unknown[] =>
  member.all("no-run").map(({ partitionId, reason, offsets }) => [partitionId, reason, offsets]);

test("tasks that onUnknown drops are counted, and logged together in one line", () => {
  const member = doubted(ClaimVerdict.adopted, { hasCheck: false, onUnknown: "drop" });
  expect(told(member)).toEqual([[0, "unknown", [0, 1, 2]]]);
  const { tasksDropped } = coreStatus(member.core, member.now);
  expect(tasksDropped).toEqual({
    redelivered: 0,
    duplicate: 0,
    checked: 0,
    unknown: 3,
    coalesced: 0,
    passedBy: 0,
    filtered: 0,
    cancelled: 0,
  });
  expect(member.core.ctx.totals.dropped).toBe(3);
});

test("duplicates of executed tasks are dropped, logged and counted", () => {
  const member = doubted(ClaimVerdict.duplicate);
  expect(told(member)).toEqual([[0, "duplicate", [0, 1, 2]]]);
  expect(member.core.ctx.noRuns.duplicate).toBe(3);
  expect(coreTopics(member.core)).toMatchObject([{ dropped: 3, redelivered: 0 }]);
});

test("a task whose check says that it was executed is dropped, logged and counted", () => {
  const member = doubted(ClaimVerdict.adopted);
  const { offset, grantNumber } = member.all("check")[1]!;
  member.step({ type: "check-result", partitionId: 0, offset, epoch: member.epoch, grantNumber, answer: "executed" });
  expect(told(member)).toEqual([[0, "checked", [1]]]);
  expect(member.core.ctx.noRuns.checked).toBe(1);
});

test("a finished record that Kafka delivers again is counted, and not logged", () => {
  for (const verdict of [ClaimVerdict.executed, ClaimVerdict.committed]) {
    const member = doubted(verdict);
    expect([told(member), member.core.ctx.noRuns.redelivered]).toEqual([[], 3]);
    expect(coreTopics(member.core)).toMatchObject([{ dropped: 3, redelivered: 3 }]);
  }
  const bitmap = new OneMember()
    .own({ committed: 10, metadata: metadataOf({ position: 10, finals: Uint8Array.of(0b110) }) })
    .deliver(10, 3);
  expect([told(bitmap), bitmap.core.ctx.noRuns.redelivered]).toEqual([[], 2]);
});

test("a node that asks again about a duplicate gets the same answer; the next owner hears that the task was executed", () => {
  const leader = new OneLeader().activate("m/1", "n/1").own("m/1");
  const ids = { ids: ["pay-7"] };
  leader.claim("m/1", claimOf(1, [0], ids));
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.executed, [0])] });
  leader.doubt("m/1", doubtsOf(2, [1], ids));
  leader.answer("m/1", "executed", { taskId: "pay-7" });
  expect(leader.doubt("m/1", doubtsOf(3, [1], ids))).toEqual(["duplicate"]);
  expect(leader.doubt("m/1", doubtsOf(4, [1], ids))).toEqual(["duplicate"]);
  leader.moveTo("n/1", 2);
  expect(leader.doubt("n/1", doubtsOf(5, [1], { ...ids, generation: 2, ownership: 2 }))).toEqual(["executed"]);
});

test("the fields of the log line name the dropped tasks as ranges; its message names them only if they may never have run", () => {
  const topics = ["emails", "payments"];
  const first = { partition: 1, offset: 17, atMs: 1_000, payloadHi: 0, payloadLo: 0 };
  const drop = { type: "no-run", partitionId: 65_536 + 3 } as const;
  expect(noRunText({ ...drop, reason: "unknown", offsets: [9, 7, 8, 12], firsts: [null] }, topics)).toEqual({
    level: "warn",
    message:
      'dropped 4 tasks of payments: an earlier run cannot be ruled out, and onUnknown is "drop" (payments:3:7-9 12)',
    fields: { tasks: "payments:3:7-9 12", reason: "unknown" },
  });
  expect(noRunText({ ...drop, reason: "duplicate", offsets: [5], firsts: [first] }, topics)).toEqual({
    level: "info",
    message:
      "1 task of payments was done already: an id runs once, and another record with the same task id was executed",
    fields: { tasks: "payments:3:5", reason: "duplicate", first: "payments:1:17@1970-01-01T00:00:01.000Z" },
  });
  const firsts = [17, 18, 19].map((offset) => ({ ...first, offset, atMs: 0 }));
  const again = noRunText({ ...drop, reason: "duplicate", offsets: [5, 6, 7, 8], firsts: [...firsts, first] }, topics);
  expect(again.fields["first"]).toBe("payments:1:17-19 payments:1:17@1970-01-01T00:00:01.000Z");
  const scattered = Array.from({ length: 100_000 }, (_, index) => 2 * index);
  const { tasks } = noRunText({ ...drop, reason: "checked", offsets: scattered, firsts: [] }, topics).fields;
  expect(tasks).toEndWith(" 98 …");
});

test("the log line names the first runs in the order of its tasks, also if those were dropped in another order", () => {
  const firsts = [30, 10].map((offset) => ({ partition: 1, offset, atMs: 0, payloadHi: 0, payloadLo: 0 }));
  const { fields } = noRunText({ type: "no-run", partitionId: 0, reason: "duplicate", offsets: [9, 5], firsts }, [
    "mails",
  ]);
  expect(fields).toMatchObject({ tasks: "mails:0:5 9", first: "mails:1:10 mails:1:30" });
});
