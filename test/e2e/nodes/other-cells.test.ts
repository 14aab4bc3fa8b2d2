/**
 * Two cells share one consumer group, or nodes of one cell have different parameters. The wrong node says what to do,
 * the cell goes on, and nothing runs twice.
 */
import { expect, test } from "bun:test";
import { isLater } from "../../../src/core/protocol/identity.ts";
import { removeLeaderNode } from "../../support/foreign-client.ts";
import { type LiveCell, type TestNode, withCell } from "../harness/cell.ts";

const PARTITIONS = 4;
const SETTING = { nodes: 2, partitions: PARTITIONS };
const WORK = { ms: 20 };

async function untilMissing(cell: LiveCell, node: TestNode, text: string): Promise<string> {
  let said = "";
  await cell.waitFor(`${node.name} to say: ${text}`, async () => {
    said = (await node.readyz()).text;
    return said.includes(text);
  });
  return said;
}

const generations = async (nodes: readonly TestNode[]): Promise<(number | undefined)[]> =>
  Promise.all(nodes.map(async (node) => (await node.status())?.core.partitions[0]?.generation));

test("a second cell with the consumer group of the first takes over none of its partitions", async () => {
  await withCell(SETTING, async (cell) => {
    const [a, b] = cell.nodes as [TestNode, TestNode];
    await cell.produceMany("first", 40, WORK);
    const before = await generations([a, b]);
    // Even with these options the second cell must not take over the group.
    const stranger = await cell.startNode({
      identity: { cell: `${cell.name}-other` },
      options: { minInSync: 1, singleNode: true, startAt: "committed" },
    });
    const inUse = `group ${cell.name} is in use by another cell or another program`;
    const said = await untilMissing(cell, stranger, inUse);
    expect(said).toContain("give this cell a group of its own (--kafka-group-id), or stop the other");
    await cell.produceMany("second", 40, WORK);
    await cell.waitFor("all of it", () => cell.judgement().executed === 80);
    expect(await generations([a, b])).toEqual(before);

    await cell.produce([{ partition: 0, id: "left", work: { gate: "end" } }]);
    await cell.waitFor("its run", () => cell.starts("left").length === 1);
    await Promise.all([a.kill(), b.kill()]);
    await untilMissing(cell, stranger, "is another cell's: either two cells share this consumer group");
    await cell.waitFor("all partitions refused", async () => {
      const partitions = (await stranger.status())?.core.partitions.filter(({ pid }) => !isLater(pid)) ?? [];
      return (
        partitions.length === PARTITIONS && partitions.every(({ stopped }) => stopped.includes("takeover refused"))
      );
    });
    expect(cell.starts("left").length).toBe(1);

    await Promise.all([a.restart(), b.restart()]);
    await untilMissing(cell, a, inUse);
    expect(await stranger.drain()).toBe(0);
    cell.openGate("end");
    await cell.ready([a, b]);
    await cell.settled();
    expect(cell.judgement()).toMatchObject({ executed: 81, executedTwice: 0, lost: 0 });
  });
}, 240_000);

test("nodes with other parameters are refused, and the cell goes on, also through elections [long]", async () => {
  await withCell(SETTING, async (cell) => {
    const own = [...cell.nodes] as [TestNode, TestNode];
    await cell.produceMany("first", 20, WORK);
    const odd = [
      { more: { options: { remember: 12_345 } }, name: "remembered ids" },
      { more: { options: { uncommittedSpanMax: 12_345 } }, name: "span" },
      { more: { options: { minInSync: 3 } }, name: "min in sync" },
    ];
    const refused: TestNode[] = [];
    for (const { more } of odd) refused.push(await cell.startNode(more));
    const leader = await cell.leader();
    for (const [index, { name }] of odd.entries()) {
      const said = await untilMissing(cell, refused[index]!, name);
      expect(said).toContain(
        `waiting for a link to the leader ${leader.name}: no link to ${leader.name}: the other end refused`,
      );
      expect(said).toMatch(new RegExp(`different parameters: .*${name}.*; the log of ${leader.name} has both values`));
      expect(leader.log()).toMatch(new RegExp(`${leader.name} has .+, ${refused[index]!.name} has `));
    }
    // Force elections. A refused node may win one, but must give up the leadership.
    for (let round = 0; round < 3; round++) {
      await removeLeaderNode(cell);
      await cell.produceMany(`round${round}`, 20, WORK);
      await cell.waitFor(`the tasks of round ${round}`, () => cell.judgement().executed === 20 * (round + 2));
    }
    for (const node of refused) expect((await node.status())?.core.counters.started ?? 0).toBe(0);
    await Promise.all(refused.map((node) => node.kill()));
    await cell.ready(own);
    await cell.settled();
    expect(cell.judgement()).toMatchObject({ executed: 80, executedTwice: 0, lost: 0 });
  });
}, 240_000);
