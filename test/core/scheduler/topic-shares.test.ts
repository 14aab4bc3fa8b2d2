/** How topics and partitions share the slots of a node. */
import { expect, test } from "bun:test";
import { toPartitionId, topicIndexOf } from "../../../src/core/protocol/identity.ts";
import { OneMember } from "../one-member.ts";
import { settingsOf } from "../support.ts";

const [REPORTS, EMAILS] = [0, 1];
const BACKLOG = Array.from({ length: 500 }, (_, offset) => offset);

/** `most`: each topic's own limit. The node owns one partition of each of the first `owned` topics. */
function nodeWith(concurrency: number, most: readonly number[], owned = most.length): OneMember {
  const topic = settingsOf("node").topics[0]!;
  const topics = most.map((each, index) => ({ ...topic, name: `topic-${index}`, concurrency: each }));
  const partitionIds = Array.from({ length: owned }, (_, index) => toPartitionId(index, 0));
  return new OneMember({ settings: { concurrency, topics } }).own({ partitionIds });
}

function getsBacklog(member: OneMember, topic: number): OneMember {
  member.fetched(0, BACKLOG, BACKLOG.length, { partitionId: toPartitionId(topic, 0) });
  member.claim();
  member.answerAll();
  member.commitAll();
  return member;
}

function running(member: OneMember): number[] {
  return member.core.member.state.slots.topics.map((topic) => topic.running);
}

test("R21: a topic cannot take all handler slots from another, and a free slot goes to the topic that uses the fewest", () => {
  const member = getsBacklog(nodeWith(100, [100, 100]), REPORTS);
  expect(running(member)).toEqual([99, 0]);
  expect(running(getsBacklog(member, EMAILS))).toEqual([99, 1]);
  const afterEnds = (from: number, to: number): number[] => {
    for (let offset = from; offset < to; offset++) {
      member.end(offset, "success", toPartitionId(REPORTS, 0));
      member.commitAll();
    }
    return running(member);
  };
  expect(afterEnds(0, 30)).toEqual([69, 31]);
  expect(afterEnds(30, 70)).toEqual([50, 50]);
});

test("R21: idle topics keep one slot each, and together at most a tenth", () => {
  const beside = (idle: number): number => {
    const most = Array.from({ length: 1 + idle }, () => 100);
    return running(getsBacklog(nodeWith(100, most), REPORTS))[REPORTS]!;
  };
  expect([0, 1, 4, 10, 20].map(beside)).toEqual([100, 99, 96, 90, 90]);
});

test("R21: a topic can have a limit of its own, and slots are kept only for topics that this node works on", () => {
  const member = getsBacklog(nodeWith(100, [10, 100]), REPORTS);
  expect(running(member)).toEqual([10, 0]);
  expect(running(getsBacklog(member, EMAILS))).toEqual([10, 90]);
  expect(running(getsBacklog(nodeWith(100, [100, 100], 1), REPORTS))).toEqual([100, 0]);
});

test("R21: with more topics than slots, each topic can still start a task when a slot is free", () => {
  for (const concurrency of [1, 2, 3]) {
    const member = nodeWith(concurrency, [1, 1, 1, 1, 1]);
    for (let topic = 0; topic < concurrency; topic++) expect(running(getsBacklog(member, topic))[topic]).toBe(1);
    expect(running(getsBacklog(member, 4))[4]).toBe(0);
    member.end(0, "success", toPartitionId(0, 0));
    member.commitAll();
    expect(topicIndexOf(member.last("execute").partitionId)).toBe(4);
  }
});

test("R21: two partitions with a backlog get the same share, however many idle partitions the node has", () => {
  const partitionIds = Array.from({ length: 12 }, (_, partition) => partition);
  const member = new OneMember({ settings: { concurrency: 1, claimBatchMax: 10 } }).own({ partitionIds });
  for (const partitionId of [0, 1]) member.fetched(0, BACKLOG, BACKLOG.length, { partitionId });
  for (let ended = 0; ended < 200; ended++) {
    member.claim();
    member.answerAll();
    member.commitAll();
    const { partitionId, offsets } = member.last("execute");
    member.end(offsets[0]!, "success", partitionId);
  }
  const startedInFirst = member.all("execute").filter(({ partitionId }) => partitionId === 0).length;
  expect(startedInFirst).toBeWithin(90, 111);
});
