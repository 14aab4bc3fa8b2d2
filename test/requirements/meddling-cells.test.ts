/**
 * Two cells share one consumer group, or nodes of one cell have different parameters. The wrong node says what to do,
 * the cell goes on, and nothing runs twice.
 */
import { isLater } from "../../src/core/protocol/identity.ts";
import { expect, test } from "bun:test";
import { type Cluster, type TestNode, withCluster } from "../support/cluster.ts";
import { removeLeaderNode } from "../support/foreign-client.ts";

const PARTITIONS = 4;
const SETTING = { nodes: 2, partitions: PARTITIONS };
const WORK = { ms: 20 };

async function untilMissing(cluster: Cluster, node: TestNode, text: string): Promise<string> {
  let said = "";
  await cluster.waitFor(`${node.name} to say: ${text}`, async () => {
    said = (await node.readyz()).text;
    return said.includes(text);
  });
  return said;
}

const generations = async (nodes: readonly TestNode[]): Promise<(number | undefined)[]> =>
  Promise.all(nodes.map(async (node) => (await node.status())?.core.partitions[0]?.generation));

test("M14: a second cell with the consumer group of the first takes over none of its partitions", async () => {
  await withCluster(SETTING, async (cluster) => {
    const [a, b] = cluster.nodes as [TestNode, TestNode];
    await cluster.produceMany("first", 40, WORK);
    const before = await generations([a, b]);
    // Even with these options the second cell must not take over the group.
    const stranger = await cluster.addNode({
      identity: { cell: `${cluster.cell}-other` },
      options: { minInSync: 1, singleNode: true, startAt: "committed" },
      waitUntilReady: false,
    });
    const inUse = `group ${cluster.group} is in use by another cell or another program`;
    const said = await untilMissing(cluster, stranger, inUse);
    expect(said).toContain("give this cell a group of its own (--kafka-group-id), or stop the other");
    await cluster.produceMany("second", 40, WORK);
    await cluster.waitFor("all of it", () => cluster.judgement().executed === 80);
    expect(await generations([a, b])).toEqual(before);

    await cluster.produce([{ partition: 0, id: "left", work: { gate: "end" } }]);
    await cluster.waitFor("its run", () => cluster.starts("left").length === 1);
    await Promise.all([a.kill(), b.kill()]);
    await untilMissing(cluster, stranger, "is another cell's: either two cells share this consumer group");
    await cluster.waitFor("all partitions refused", async () => {
      const partitions = (await stranger.status())?.core.partitions.filter(({ pid }) => !isLater(pid)) ?? [];
      return (
        partitions.length === PARTITIONS && partitions.every(({ stopped }) => stopped.includes("takeover refused"))
      );
    });
    expect(cluster.starts("left").length).toBe(1);

    await Promise.all([a.restart(), b.restart()]);
    await untilMissing(cluster, a, inUse);
    expect(await stranger.drain()).toBe(0);
    cluster.openGate("end");
    await cluster.ready([a, b]);
    await cluster.settled();
    expect(cluster.judgement()).toMatchObject({ executed: 81, executedTwice: 0, lost: 0 });
  });
}, 240_000);

test("M8: nodes with other parameters are refused, and the cell goes on, also through elections", async () => {
  await withCluster(SETTING, async (cluster) => {
    const cell = [...cluster.nodes] as [TestNode, TestNode];
    await cluster.produceMany("first", 20, WORK);
    const odd = [
      { more: { options: { remember: 12_345 } }, name: "remembered ids" },
      { more: { options: { uncommittedSpanMax: 12_345 } }, name: "span" },
      { more: { options: { minInSync: 3 } }, name: "min in sync" },
    ];
    const refused: TestNode[] = [];
    for (const { more } of odd) refused.push(await cluster.addNode({ ...more, waitUntilReady: false }));
    const leader = await cluster.leader();
    for (const [index, { name }] of odd.entries()) {
      const said = await untilMissing(cluster, refused[index]!, name);
      expect(said).toContain(
        `waiting for a link to the leader ${leader.name}: no link to ${leader.name}: the other end refused`,
      );
      expect(said).toMatch(new RegExp(`different parameters: .*${name}.*; the log of ${leader.name} has both values`));
      expect(leader.log()).toMatch(new RegExp(`${leader.name} has .+, ${refused[index]!.name} has `));
    }
    // Force elections. A refused node may win one, but must give up the leadership.
    for (let round = 0; round < 3; round++) {
      await removeLeaderNode(cluster);
      await cluster.produceMany(`round${round}`, 20, WORK);
      await cluster.waitFor(`the tasks of round ${round}`, () => cluster.judgement().executed === 20 * (round + 2));
    }
    for (const node of refused) expect((await node.status())?.core.counters.started ?? 0).toBe(0);
    await Promise.all(refused.map((node) => node.kill()));
    await cluster.ready(cell);
    await cluster.settled();
    expect(cluster.judgement()).toMatchObject({ executed: 80, executedTwice: 0, lost: 0 });
  });
}, 240_000);
