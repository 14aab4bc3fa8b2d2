/**
 * Two cells share one consumer group, or nodes of one cell have different parameters. The wrong node says what to do,
 * the cell goes on, and nothing runs twice.
 */
import { expect, test } from "bun:test";
import { openKafkaTaskLog } from "../../../../src/backends/task-log/kafka/index.ts";
import { removeLeaderNode } from "../../../support/foreign-client.ts";
import { quickOptions, Recorder } from "../../../backends/task-log/kafka/recorder.ts";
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

const strangerOf = (cell: LiveCell) => ({
  identity: { cell: `${cell.name}-other` },
  // Even with these options the second cell must not take over the group.
  options: { minInSync: 1, singleNode: true, startAt: "committed" } as const,
});

async function expectRefused(cell: LiveCell, stranger: TestNode): Promise<void> {
  stranger.expectEnd();
  await cell.waitFor(`the end of ${stranger.name}`, () => !stranger.alive());
  expect(await stranger.exited).toBeGreaterThan(0);
  expect(stranger.log()).toContain(`group ${cell.name} belongs to another cell, which has committed in topic `);
}

test("a group stays with the cell that committed in it, also while that cell is stopped [long]", async () => {
  await withCell(SETTING, async (cell) => {
    const [a, b] = cell.nodes as [TestNode, TestNode];
    await cell.produceMany("first", 40, WORK);
    await cell.settled();
    await cell.drainCleanly();
    await cell.produceMany("second", 40, WORK);
    await expectRefused(cell, await cell.startNode(strangerOf(cell)));
    expect(cell.judgement().starts).toBe(40);

    await Promise.all([a.restart(), b.restart()]);
    await cell.ready([a, b]);
    await cell.settled();
    expect(cell.judgement()).toMatchObject({ executed: 80, executedTwice: 0, lost: 0 });
  });
});

test("a node that waits for a group without commits ends once another cell has committed in it [long]", async () => {
  await withCell({ ...SETTING, nodes: 0 }, async (cell) => {
    await using stack = new AsyncDisposableStack();
    const brokers = [cell.servers.kafka.brokers];
    const log = stack.adopt(openKafkaTaskLog({ brokers, clientId: "owner", onWarning: () => undefined }), (each) =>
      each.close(),
    );
    const clusterUuid = "a".repeat(32);
    const recorder = new Recorder();
    const owner = log.consumer({ ...quickOptions(cell.name, [cell.topic]), cellTag: clusterUuid });
    await owner.start(recorder);
    await recorder.until("an assignment", () => recorder.assignments.length === 1);

    const stranger = await cell.startNode(strangerOf(cell));
    const said = await untilMissing(cell, stranger, `group ${cell.name} is in use by another cell or another program`);
    expect(said).toContain("give this cell a group of its own (--kafka-group-id), or stop the other");
    const commit = { topic: cell.topic, partition: 0, position: 0, metadata: `v1|0|1|${clusterUuid}|1|0|0|0|` };
    await owner.commit(recorder.assignments.at(-1)!.generation, [commit]);
    await expectRefused(cell, stranger);
  });
});

test("nodes with other parameters are refused, and the cell goes on, also through elections [long]", async () => {
  await withCell(SETTING, async (cell) => {
    const own = [...cell.nodes] as [TestNode, TestNode];
    await cell.produceMany("first", 20, WORK);
    const odd = [
      { more: { options: { filterFalsePositiveRate: 0.01 } }, name: "filter false positive rate" },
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
});
