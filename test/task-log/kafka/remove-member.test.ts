/** Sessions and heartbeats are so long here that no test could wait for them. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { openKafkaTaskLog } from "../../../src/task-log/kafka/index.ts";
import { clientIdOf } from "../../../src/task-log/task-log.ts";
import { sharedServers } from "../../support/cluster-servers.ts";
import { quickOptions, Recorder } from "./recorder.ts";

setDefaultTimeout(240_000);

const SLOW = { sessionTimeoutMs: 600_000, rebalanceTimeoutMs: 600_000, heartbeatIntervalMs: 200_000 };

async function twoMembers(stack: AsyncDisposableStack) {
  const { kafka } = await sharedServers();
  const name = `removal-${crypto.randomUUID()}`;
  const open = (nodeId: string) => {
    const log = openKafkaTaskLog({ brokers: [kafka.brokers], clientId: clientIdOf(nodeId), onWarning: () => {} });
    stack.defer(() => log.close());
    const consumer = log.consumer({ ...quickOptions(name, [name]), ...SLOW });
    return { log, consumer, recorder: new Recorder() };
  };
  const [first, second] = [open("n1"), open("n2")];
  const admin = first.log.admin();
  await admin.createTopic(name, 2);
  /** Neither member would hear of a rebalance without `expectRebalance`. */
  const untilOwns = ({ consumer, recorder }: typeof first, count: number) =>
    recorder.until(`${count} partitions`, () => {
      consumer.expectRebalance!();
      return recorder.assignments.length > 0 && recorder.owned().length === count;
    });
  await first.consumer.start(first.recorder);
  await untilOwns(first, 2);
  await second.consumer.start(second.recorder);
  await Promise.all([untilOwns(first, 1), untilOwns(second, 1)]);
  return { name, admin, first, second, untilOwns };
}

test("a removed member's partitions move, and its commit is refused", async () => {
  await using stack = new AsyncDisposableStack();
  const { name, admin, first, second, untilOwns } = await twoMembers(stack);
  const { generation, partitions } = second.recorder.assignment;
  // It stays out of the group when it hears of its removal, as a node without a leader does.
  const lost = Promise.withResolvers<void>();
  Object.assign(second.recorder, { onMembershipLost: () => lost.resolve(second.consumer.stop()) });

  expect(await admin.removeFromGroup!(name, "n2")).toBe(true);
  const commit = { topic: name, partition: partitions[0]!.partition, position: 0, metadata: "" };
  expect(await second.consumer.commit(generation, [commit])).toMatchObject({ outcome: "refused" });
  await untilOwns(first, 2);

  const after = first.recorder.assignment.generation;
  second.consumer.expectRebalance!();
  await lost.promise;
  expect(await admin.removeFromGroup!(name, "n2")).toBe(false);
  expect(await first.consumer.commit(after, [commit])).toEqual({ outcome: "committed" });
  expect(second.recorder.assignment.generation).toBe(generation);
});

test("a removed member that is not stopped joins again, and is told once", async () => {
  await using stack = new AsyncDisposableStack();
  const { name, admin, first, second, untilOwns } = await twoMembers(stack);
  const { memberId } = second.recorder.assignment;
  let losses = 0;
  Object.assign(second.recorder, { onMembershipLost: () => losses++ });
  await admin.removeFromGroup!(name, "n2");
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
  expect(await log.admin().removeFromGroup!(`none-${crypto.randomUUID()}`, "n1")).toBe(false);
  await log.close();
});
