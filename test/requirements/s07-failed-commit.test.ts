/**
 * S7: Kafka refuses a commit after the partition has moved. The node tells the leader which tasks it has executed, and
 * the leader remembers these tasks until they are committed.
 */
import { expect, test } from "bun:test";
import { Phase } from "../../src/core/protocol/messages.ts";
import { type TestNode, withCluster } from "../support/cluster.ts";
import { evictFromGroup, memberIdOf } from "../support/foreign-client.ts";

const TASKS = 400;
const ROUNDS = 2;
/** Heartbeats are so rare that a refused commit is the first sign of the node's removal from the group. */
const LATE_HEARTBEAT = { kafkaHeartbeatMs: 1_800, handlerTimeoutMs: 60_000 };

test("S7: a commit is refused after a rebalance, and the task is committed without another run", async () => {
  // The check throws, so only the nodes' reports can settle the task.
  const setting = { check: "throws", onUnknown: "park", proxies: true, options: LATE_HEARTBEAT } as const;
  await withCluster(setting, async (cluster) => {
    const leader = await cluster.leader();
    const [executor] = (await cluster.followers()) as [TestNode];
    const [partition] = (await cluster.owners()).get(executor.name) ?? [];
    let submitted = false;
    leader.proxy.onFrame = ({ peer, message }) => {
      if (peer !== executor.name || message?.kind !== "report") return;
      submitted ||= message.finished.some(
        ({ partitionId, phase }) => partitionId === partition && phase === Phase.executed,
      );
    };
    await cluster.produce([{ partition: partition!, id: "uncommitted", work: { gate: "end" } }]);
    await cluster.waitFor("its run", () => cluster.starts("uncommitted").length === 1);

    await evictFromGroup(cluster, executor.name);
    cluster.openGate("end");
    await cluster.waitFor("the refused commit", async () => {
      return ((await executor.status())?.core.counters.commitsRefused ?? 0) > 0;
    });
    await cluster.waitFor("its submission to the leader", () => submitted);

    await cluster.settled();
    expect(cluster.starts("uncommitted").length).toBe(1);
    expect(cluster.effectsOf("uncommitted").length).toBe(1);
    expect(cluster.checks()).toEqual([]);
    expect(cluster.counter("parked")).toBe(0);
    await cluster.waitFor("the watermark above the task", async () => {
      return (await leader.status())?.core.leaderStatus?.ledger === 0;
    });
  });
}, 240_000);

test("S7: a task ends after its partition moved, its node dies, and the leader still knows that it was done", async () => {
  const options = { handlerTimeoutMs: 60_000 };
  await withCluster({ check: "throws", onUnknown: "park", proxies: true, options }, async (cluster) => {
    const leader = await cluster.leader();
    const before = await cluster.owners();
    await cluster.produce(
      Array.from({ length: 6 }, (_, partition) => ({
        partition,
        id: `x-${partition}`,
        work: { gate: `end-${partition}` },
      })),
    );
    await cluster.waitFor("all tasks running", () => cluster.effects().length === 6);
    // Two new nodes take a partition from at least one follower.
    const added = [await cluster.addNode(), await cluster.addNode()];
    const after = await cluster.owners();
    const wasLeaders = before.get(leader.name) ?? [];
    const move = added
      .flatMap((owner) => (after.get(owner.name) ?? []).map((partition) => ({ owner, partition })))
      .find(({ partition }) => !wasLeaders.includes(partition))!;
    const executor = cluster.node(cluster.starts(`x-${move.partition}`)[0]!.node);
    // When the executor is killed, it must have no other task.
    for (let partition = 0; partition < 6; partition++)
      if (partition !== move.partition) cluster.openGate(`end-${partition}`);
    await cluster.waitFor("all other tasks committed", async () =>
      (await cluster.offsets()).every(({ partition, committed }) => committed === 1 || partition === move.partition),
    );

    const ledger = async (): Promise<number | undefined> => (await leader.status())?.core.leaderStatus?.ledger;
    await cluster.waitFor("an empty ledger", async () => (await ledger()) === 0);

    // Hold back the new owner's reports, so that it asks about the task only after the executor is dead.
    const held = leader.proxy.stall("to-node", move.owner.name);
    cluster.openGate(`end-${move.partition}`);
    await cluster.waitFor("the ledger's entry", async () => (await ledger()) === 1);
    expect((await cluster.offsets())[move.partition]?.committed).toBe(0);
    await executor.kill();
    held.release();

    await cluster.settled();
    expect(cluster.counter("ledgerEntries")).toBeGreaterThan(0);
    expect(cluster.checks()).toEqual([]);
    expect(cluster.counter("parked")).toBe(0);
    expect(cluster.judgement()).toMatchObject({ executed: 6, executedTwice: 0, lost: 0, starts: 6 });
  });
}, 240_000);

test("S7: a node that missed a rebalance never sets the committed position back", async () => {
  const options = { ...LATE_HEARTBEAT, concurrency: 4 };
  await withCluster({ check: "throws", onUnknown: "park", options }, async (cluster) => {
    const [evicted] = (await cluster.followers()) as [TestNode];
    const positions: number[][] = [];
    const refused = async (): Promise<number> => (await evicted.status())?.core.counters.commitsRefused ?? 0;
    await cluster.produceMany("task", TASKS, { ms: 150 });
    for (let round = 1; round <= ROUNDS; round++) {
      await cluster.waitFor("its membership", async () => (await memberIdOf(cluster, evicted.name)) !== null);
      await cluster.ready();
      await cluster.waitFor("work under way", () => cluster.effects().length > (TASKS / ROUNDS) * (round - 1));
      const before = await refused();
      await evictFromGroup(cluster, evicted.name);
      await cluster.waitFor("a refused commit", async () => (await refused()) > before);
      // If Kafka accepted a commit of the evicted node, a committed position would fall.
      positions.push((await cluster.offsets()).map(({ committed }) => committed ?? 0));
    }
    await cluster.settled();
    positions.push((await cluster.offsets()).map(({ committed }) => committed ?? 0));
    for (let at = 1; at < positions.length; at++) {
      positions[at]?.forEach((position, partition) => {
        expect(position).toBeGreaterThanOrEqual(positions[at - 1]?.[partition] ?? 0);
      });
    }
    expect(cluster.checks()).toEqual([]);
    expect(cluster.judgement()).toMatchObject({ executed: TASKS, executedTwice: 0, lost: 0 });
  });
}, 240_000);
