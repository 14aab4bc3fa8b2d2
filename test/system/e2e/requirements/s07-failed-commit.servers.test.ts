/**
 * S7: Kafka refuses a commit after the partition has moved. The node tells the leader which tasks it has executed, and
 * the leader remembers these tasks until they are committed.
 */
import { expect, test } from "bun:test";
import { GrantPhase } from "../../../../src/core/protocol/messages.ts";
import { evictFromGroup, memberIdOf } from "../../../support/foreign-client.ts";
import { type TestNode, withCell } from "../harness/cell.ts";

const TASKS = 200;
const REFUSALS = 2;
const TRIES_MAX = 6;
/** Heartbeats are so rare that a refused commit is the first sign of the node's removal from the group. */
const LATE_HEARTBEAT = { kafkaHeartbeatMs: 1_800, handlerTimeoutMs: 60_000 };

test("S7: a commit is refused after a rebalance, and the task is committed without another run", async () => {
  // The check throws, so only the nodes' reports can settle the task.
  const setting = { tasks: { check: "throws" }, proxies: true, options: LATE_HEARTBEAT } as const;
  await withCell(setting, async (cell) => {
    const leader = await cell.leader();
    const [executor] = (await cell.followers()) as [TestNode];
    const refused = async (): Promise<number> => (await executor.status())?.core.counters.commitsRefused ?? 0;
    const submitted = new Set<number>();
    leader.proxy.onFrame = ({ peer, message }) => {
      if (peer !== executor.name || message?.kind !== "report") return;
      for (const { partitionId, phase } of message.finished)
        if (phase === GrantPhase.executed) submitted.add(partitionId);
    };
    // If a heartbeat falls between the eviction and the commit, no commit is refused. Then another task is tried.
    for (let round = 1, isRefused = false; !isRefused; round++) {
      expect(round).toBeLessThanOrEqual(TRIES_MAX);
      await cell.waitFor("its membership", async () => (await memberIdOf(cell, executor.name)) !== null);
      await cell.ready();
      const [partition] = (await cell.owners()).get(executor.name) as [number];
      const id = `uncommitted-${round}`;
      submitted.clear();
      await cell.produce([{ partition, id, work: { gate: id } }]);
      await cell.waitFor("its run", () => cell.starts(id).length === 1);

      const before = await refused();
      await evictFromGroup(cell, executor.name);
      cell.openGate(id);
      await cell.settled();
      isRefused = (await refused()) > before;
      if (isRefused) await cell.waitFor("its submission to the leader", () => submitted.has(partition));
      expect(cell.starts(id).length).toBe(1);
      expect(cell.effectsOf(id).length).toBe(1);
    }
    expect(cell.checks()).toEqual([]);
    expect(cell.counter("parked")).toBe(0);
    await cell.waitFor("the watermark above the task", async () => {
      return (await leader.status())?.core.leaderStatus?.ledger === 0;
    });
  });
});

test("S7: a task ends after its partition moved, its node dies, and the leader still knows that it was done [long]", async () => {
  const options = { handlerTimeoutMs: 60_000 };
  await withCell({ tasks: { check: "throws" }, proxies: true, options }, async (cell) => {
    const leader = await cell.leader();
    const before = await cell.owners();
    await cell.produce(
      Array.from({ length: 6 }, (_, partition) => ({
        partition,
        id: `x-${partition}`,
        work: { gate: `end-${partition}` },
      })),
    );
    await cell.waitFor("all tasks running", () => cell.effects().length === 6);
    // Two new nodes take a partition from at least one follower.
    const added = [await cell.addNode(), await cell.addNode()];
    const after = await cell.owners();
    const wasLeaders = before.get(leader.name) ?? [];
    const move = added
      .flatMap((owner) => (after.get(owner.name) ?? []).map((partition) => ({ owner, partition })))
      .find(({ partition }) => !wasLeaders.includes(partition))!;
    const executor = cell.node(cell.starts(`x-${move.partition}`)[0]!.node);
    // When the executor is killed, it must have no other task.
    for (let partition = 0; partition < 6; partition++)
      if (partition !== move.partition) cell.openGate(`end-${partition}`);
    await cell.waitFor("all other tasks committed", async () =>
      (await cell.offsets()).every(({ partition, committed }) => committed === 1 || partition === move.partition),
    );

    const ledger = async (): Promise<number | undefined> => (await leader.status())?.core.leaderStatus?.ledger;
    await cell.waitFor("an empty ledger", async () => (await ledger()) === 0);

    // Hold back the new owner's reports, so that it asks about the task only after the executor is dead.
    const held = leader.proxy.stall("to-node", move.owner.name);
    cell.openGate(`end-${move.partition}`);
    await cell.waitFor("the ledger's entry", async () => (await ledger()) === 1);
    expect((await cell.offsets())[move.partition]?.committed).toBe(0);
    await executor.kill();
    held.release();

    await cell.settled();
    expect(cell.counter("ledgerEntries")).toBeGreaterThan(0);
    expect(cell.checks()).toEqual([]);
    expect(cell.counter("parked")).toBe(0);
    expect(cell.judgement()).toMatchObject({ executed: 6, executedTwice: 0, lost: 0, starts: 6 });
  });
});

test("S7: a node that missed a rebalance never sets the committed position back [long]", async () => {
  const options = { ...LATE_HEARTBEAT, concurrency: 4 };
  await withCell({ tasks: { check: "throws" }, options }, async (cell) => {
    const [evicted] = (await cell.followers()) as [TestNode];
    const positions: number[][] = [];
    const refused = async (): Promise<number> => (await evicted.status())?.core.counters.commitsRefused ?? 0;
    const isMember = async (): Promise<boolean> => (await memberIdOf(cell, evicted.name)) !== null;
    let round = 0;
    // If a heartbeat falls between the eviction and the next commit, no commit is refused. That round does not count.
    for (let refusals = 0; refusals < REFUSALS;) {
      expect(++round).toBeLessThanOrEqual(TRIES_MAX + REFUSALS);
      await cell.waitFor("its membership", isMember);
      await cell.ready();
      await cell.produceMany(`task-${round}`, TASKS, { ms: 150 });
      await cell.waitFor("work under way", () => cell.effects().length > TASKS * (round - 1));
      const before = await refused();
      await evictFromGroup(cell, evicted.name);
      await cell.waitFor("a refused commit, or its return", async () => (await refused()) > before || isMember());
      if ((await refused()) > before) refusals++;
      // If Kafka accepted a commit of the evicted node, a committed position would fall.
      positions.push((await cell.offsets()).map(({ committed }) => committed ?? 0));
    }
    await cell.settled();
    positions.push((await cell.offsets()).map(({ committed }) => committed ?? 0));
    for (let at = 1; at < positions.length; at++) {
      positions[at]?.forEach((position, partition) => {
        expect(position).toBeGreaterThanOrEqual(positions[at - 1]?.[partition] ?? 0);
      });
    }
    expect(cell.checks()).toEqual([]);
    expect(cell.judgement()).toMatchObject({ executed: TASKS * round, executedTwice: 0, lost: 0 });
  });
});
