import { expect, test } from "bun:test";
import { NO_KEY } from "../../src/core/protocol/events.ts";
import { ClaimVerdict } from "../../src/core/protocol/messages.ts";
import { OneMember } from "./one-member.ts";

const DUE = { type: "sample-due", partitionId: 0, key: NO_KEY } as const;
const ENDED = { type: "sample-ended", partitionId: 0 } as const;

function beingChecked(onUnknown) {
  const member = new OneMember({ settings: { checkBackoffMs: 10 }, topic: { onUnknown, hasCheck: true } })
    .own()
    .deliver(0, 1);
  member.answerClaim(ClaimVerdict.doubtful);
  member.tick(5);
  member.answerDoubts(ClaimVerdict.adopted);
  member.commitAll();
  return member;
}

test("R33: a sample takes the next free slot, before a waiting task, and keeps it until it ends", () => {
  const member = new OneMember({ settings: { concurrency: 1 }, topic: { hasCheck: true } }).own().deliver(0, 2);
  member.answerClaim(ClaimVerdict.granted);
  member.commitAll();
  member.step(DUE);
  expect([member.started, member.all("sample")]).toEqual([[0], []]);
  member.end(0, "success");
  member.commitAll();
  expect([member.started, member.all("sample").length]).toEqual([[0], 1]);
  member.step(ENDED);
  member.commitAll();
  expect(member.started).toEqual([0, 1]);
});

test("R33: a node that drains starts no sample", () => {
  const member = new OneMember({ topic: { hasCheck: true } }).own();
  member.step({ type: "drain" });
  member.step(DUE);
  expect(member.all("sample")).toEqual([]);
});

test.each([
  ["not-executed", "park"],
  ["not-executed", "drop"],
  ["executed", "execute"],
])('R33: "%s" from a check that has failed its test parks the task under "%s"', (answer, onUnknown) => {
  const member = beingChecked(onUnknown);
  member.answerCheck(answer, "wrong");
  expect([member.started, member.all("side-topic-write").map(({ kind }) => kind)]).toEqual([[], ["parked"]]);
});

test("R33: a check that is being tested is asked again, however often, and uses up no answers", () => {
  const member = beingChecked("drop");
  for (let count = 1; count <= 10; count++) {
    expect(member.all("check")).toHaveLength(count);
    member.answerCheck("not-executed", "untested");
    for (let ticks = 0; ticks < 1_000 && member.all("check").length === count; ticks++) member.tick(10);
  }
  expect([member.started, member.all("side-topic-write")]).toEqual([[], []]);
  member.answerCheck("not-executed");
  expect(member.started).toEqual([0]);
});
