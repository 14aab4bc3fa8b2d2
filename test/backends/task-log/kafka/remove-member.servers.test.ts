/** Sessions and heartbeats are so long here that no test could wait for them. */
import { expect, test } from "bun:test";
import { openKafkaTaskLog } from "../../../../src/backends/task-log/kafka/index.ts";
import { clientIdOf } from "../../../../src/backends/task-log/task-log.ts";
import { sharedServers } from "../../../support/cluster-servers.ts";
import { quickOptions, Recorder } from "./recorder.ts";

const SLOW = { sessionTimeoutMs: 600_000, rebalanceTimeoutMs: 600_000, heartbeatIntervalMs: 200_000 };
const [CELL, OTHER_CELL] = ["a".repeat(32), "b".repeat(32)];

async function newGroup(stack: AsyncDisposableStack) {
  const { kafka } = await sharedServers();
  const name = `removal-${crypto.randomUUID()}`;
  const open = (nodeId: string, cellTag = CELL) => {
    const log = openKafkaTaskLog({ brokers: [kafka.brokers], clientId: clientIdOf(nodeId), onWarning: () => {} });
    stack.defer(() => log.close());
    const consumer = log.consumer({ ...quickOptions(name, [name]), ...SLOW, cellTag, replacesPredecessor: true });
    return { log, consumer, recorder: new Recorder() };
  };
  const first = open("n1");
  const admin = first.log.admin();
  await admin.createTopic(name, 2);
  /** Neither member would learn of a rebalance without `expectRebalance`. */
  const untilOwns = ({ consumer, recorder }: typeof first, count: number) =>
    recorder.until(`${count} partitions`, () => {
      consumer.expectRebalance!();
      return recorder.assignments.length > 0 && recorder.owned().length === count;
    });
  await first.consumer.start(first.recorder);
  await first.recorder.until("the first join", () => first.recorder.assignments.length > 0);
  /** Succeeds only while the member is in the group, and no rebalance has ended since its assignment. */
  const commitAs = ({ consumer, recorder }: typeof first) =>
    consumer.commit(recorder.assignment.generation, [{ topic: name, partition: 0, position: 0, metadata: "" }]);
  return { name, admin, first, open, untilOwns, commitAs };
}

async function twoMembers(stack: AsyncDisposableStack) {
  const { name, admin, first, open, untilOwns } = await newGroup(stack);
  const second = open("n2");
  await second.consumer.start(second.recorder);
  await Promise.all([untilOwns(first, 1), untilOwns(second, 1)]);
  return { name, admin, first, second, untilOwns };
}

test("a removed member's partitions move, and its commit is refused", async () => {
  await using stack = new AsyncDisposableStack();
  const { name, admin, first, second, untilOwns } = await twoMembers(stack);
  const { generation, partitions } = second.recorder.assignment;
  // The member stays out of the group when it learns of its removal, as a node without a leader does.
  const lost = Promise.withResolvers<void>();
  // As in a node, the stop waits for the answer to a commit.
  const answered = Promise.withResolvers<void>();
  Object.assign(second.recorder, {
    onMembershipLost: () => lost.resolve(second.consumer.stop()),
    onRevoke: () => answered.promise,
  });

  expect(await admin.removeFromGroup!(name, "n2", CELL)).toBe(true);
  const commit = { topic: name, partition: partitions[0]!.partition, position: 0, metadata: "" };
  const outcome = await second.consumer.commit(generation, [commit]).finally(answered.resolve);
  expect(outcome).toMatchObject({ outcome: "refused" });
  await untilOwns(first, 2);

  const after = first.recorder.assignment.generation;
  second.consumer.expectRebalance!();
  await lost.promise;
  expect(await admin.removeFromGroup!(name, "n2", CELL)).toBe(false);
  expect(await first.consumer.commit(after, [commit])).toEqual({ outcome: "committed" });
  expect(second.recorder.assignment.generation).toBe(generation);
});

test("a removed member that is not stopped joins again, and gets onMembershipLost once", async () => {
  await using stack = new AsyncDisposableStack();
  const { name, admin, first, second, untilOwns } = await twoMembers(stack);
  const { memberId } = second.recorder.assignment;
  let losses = 0;
  Object.assign(second.recorder, { onMembershipLost: () => losses++ });
  await admin.removeFromGroup!(name, "n2", CELL);
  await second.recorder.until("a new membership", () => {
    for (const { consumer } of [first, second]) consumer.expectRebalance!();
    return second.recorder.assignment.memberId !== memberId;
  });
  await Promise.all([untilOwns(first, 1), untilOwns(second, 1)]);
  expect(losses).toBe(1);
});

test("a group that does not exist has no member to remove", async () => {
  const { kafka } = await sharedServers();
  const log = openKafkaTaskLog({ brokers: [kafka.brokers], clientId: "remover", onWarning: () => {} });
  expect(await log.admin().removeFromGroup!(`none-${crypto.randomUUID()}`, "n1", CELL)).toBe(false);
  await log.close();
});

test("a cell that is given the group of another cell removes none of its nodes", async () => {
  await using stack = new AsyncDisposableStack();
  const { name, admin, first, open, commitAs } = await newGroup(stack);
  expect(await admin.removeFromGroup!(name, "n1", OTHER_CELL)).toBe(false);
  const { consumer, recorder } = open("n1", OTHER_CELL);
  await consumer.start(recorder);
  await recorder.until("the refusal", () => recorder.warnings.some((text) => text.includes("another cell")));
  await consumer.stop();
  expect(await commitAs(first)).toEqual({ outcome: "committed" });
});

test("a process that its successor has removed does not remove the successor when it stops", async () => {
  await using stack = new AsyncDisposableStack();
  const { first, open, untilOwns, commitAs } = await newGroup(stack);
  const lost = Promise.withResolvers<void>();
  Object.assign(first.recorder, { onMembershipLost: () => lost.resolve(first.consumer.stop()) });
  const successor = open("n1");
  await successor.consumer.start(successor.recorder);
  await untilOwns(successor, 2);
  first.consumer.expectRebalance!();
  await lost.promise;
  expect(await commitAs(successor)).toEqual({ outcome: "committed" });
});
