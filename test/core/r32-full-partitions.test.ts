import { expect, test } from "bun:test";
import { granted, OneMember } from "./one-member.ts";

const listFull = ({ core }: OneMember): number[] => [...core.member.state.fullPartitions];

test("R32a: a partition is full until a commit brings the end of its log within the read-ahead", () => {
  const member = granted(1, { settings: { uncommittedSpanMax: 1_000 } }, { logEnd: 1_000 });
  expect(listFull(member)).toEqual([0]);
  member.end(0, "success");
  member.tick(200);
  expect(listFull(member)).toEqual([0]);
  member.commitDone();
  expect(listFull(member)).toEqual([]);
});

test("R32a: a partition is full while it lacks memory, unless the node has lost it", () => {
  const member = new OneMember().own();
  for (const isFull of [true, false, true]) {
    member.step({ type: "memory-share", partitionId: 0, isFull });
    expect(listFull(member)).toEqual(isFull ? [0] : []);
  }
  member.lose();
  expect(listFull(member)).toEqual([]);
});
