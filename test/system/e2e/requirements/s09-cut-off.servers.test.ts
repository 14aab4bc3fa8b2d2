/**
 * S9: a node loses only its link to the leader. The node stops its handlers and is out of the consumer group, and the
 * other nodes take over its tasks. When the link is back, the node joins the group again.
 */
import { expect, test } from "bun:test";
import { nodeIdOf } from "../../../../src/core/protocol/identity.ts";
import { groupMembers } from "../../../support/foreign-client.ts";
import { type LiveCell, type TestNode, withCell } from "../harness/cell.ts";

const TASKS = 20; // per partition

const startsOf = (cell: LiveCell, node: TestNode): number =>
  cell.effects().filter((line) => line.kind === "start" && line.node === node.name).length;

/** Cuts the link between the leader and a node. Both still reach Kafka and ZooKeeper. */
function cutOff(leader: TestNode, node: TestNode): { heal(): void } {
  const holds = [leader.proxy.stall("to-node", node.name), leader.proxy.stall("from-node", node.name)];
  leader.proxy.refuse(true);
  return {
    heal() {
      for (const hold of holds) hold.release();
      leader.proxy.refuse(false);
    },
  };
}

test("S9: a node loses its leader: after its lease it starts nothing, aborts its handlers and leaves the group", async () => {
  await withCell({ proxies: true }, async (cell) => {
    const leader = await cell.leader();
    const [lonely] = (await cell.followers()) as [TestNode];
    const partitions = (await cell.owners()).get(lonely.name) ?? [];
    const [first = -1] = partitions;
    await cell.produce([
      { partition: first, id: "long", work: { gate: "long" } },
      ...partitions.map((partition) => ({ partition, id: `quick-${partition}` })),
    ]);
    await cell.waitFor("the long handler at work", () => cell.starts("long").length === 1);
    expect(cell.starts("long")[0]?.node).toBe(lonely.name);
    await cell.waitFor("the quick ones done", () =>
      partitions.every((partition) => cell.effectsOf(`quick-${partition}`).length === 1),
    );

    const cut = cutOff(leader, lonely);
    await cell.waitFor("the end of its lease", async () => {
      const core = (await lonely.status())?.core;
      return core?.leaseRemainingMs === 0 && core.member === false;
    });
    const started = startsOf(cell, lonely);
    await cell.produce(
      partitions.flatMap((partition) =>
        Array.from({ length: TASKS }, (_, index) => ({ partition, id: `cut-${partition}-${index}` })),
      ),
    );
    // The long handler may run until the isolation grace is over.
    expect(cell.startsAndAborts("long").map((line) => line.what)).toEqual(["start"]);

    // The leader removes the node from the group, and it stays out. Its handler is not started elsewhere meanwhile.
    await cell.waitFor("the long handler aborted", () => cell.startsAndAborts("long").length > 1);
    expect((await leader.status())?.core.suspicions).toMatchObject([
      { nodeId: lonely.name, reason: "it stopped answering", action: expect.stringContaining("consumer group") },
    ]);
    await cell.waitFor("it left the group", async () => (await lonely.status())?.groupJoined === false);
    await cell.waitFor("the group goes on without it", async () => {
      const { state, members } = await groupMembers(cell);
      return state === "Stable" && members === 2;
    });
    await cell.waitFor("`isolateAfterMs` is over", async () => (await lonely.status())?.core.role === "isolated");
    const isolated = { role: "isolated", member: false, partitions: [], running: 0 };
    expect((await lonely.status())?.core).toMatchObject(isolated);

    cell.openGate("long");
    await cell.waitFor("the others did all of its work", () => cell.judgement().lost === 0);
    expect(startsOf(cell, lonely)).toBe(started);
    expect(cell.effects().filter((line) => line.taskId.startsWith("cut-") && line.node === lonely.name)).toEqual([]);
    const [, , again] = cell.startsAndAborts("long");
    expect(cell.startsAndAborts("long")).toEqual([
      { what: "start", taskId: "long", node: lonely.name },
      { what: "abort", taskId: "long", node: lonely.name },
      { what: "start", taskId: "long", node: again?.node ?? "" },
    ]);
    expect(again?.node).not.toBe(lonely.name);
    expect(cell.checks()).toContainEqual({ taskId: "long", node: again?.node ?? "", answer: "not-executed" });
    const { leaderStatus } = (await leader.status())?.core ?? {};
    expect(leaderStatus?.inSync.map(nodeIdOf)).not.toContain(lonely.name);

    cut.heal();
    await cell.ready();
    expect((await cell.leader()).name).toBe(leader.name);
    await cell.produceMany("healed", 60);
    await cell.settled();
    expect(startsOf(cell, lonely)).toBeGreaterThan(started);
    expect(cell.judgement()).toMatchObject({ lost: 0, executedTwice: 0, tokensFell: 0, foreign: 0 });
  });
});
