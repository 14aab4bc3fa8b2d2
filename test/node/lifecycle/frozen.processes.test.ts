/** R12 for a node whose whole process is stopped. `test/system/e2e/nodes/freezes.long.test.ts` has the default times. */
import { expect, test } from "bun:test";
import { nodeConfig } from "../../../src/config/node-config.ts";
import { quarantineMs } from "../../../src/core/protocol/settings.ts";
import { withCell } from "../../system/e2e/harness/cell.ts";

const TASKS = 20;

test.concurrent("a frozen node is dead before its tasks run elsewhere, so it pays nothing twice", async () => {
  const setting = { tasks: { ignoresSignal: true, handlerMs: 3_000 }, options: { minInSync: 1, concurrency: TASKS } };
  await withCell({ embedded: true, nodes: 2, partitions: 1, ...setting }, async (cell) => {
    await cell.produceMany("payment", TASKS);
    await cell.waitFor("a handler", () => cell.running() > 0);
    const frozen = cell.node(cell.effects()[0]!.node);
    frozen.expectEnd();
    await cell.pauseEmbedded(frozen);
    await cell.waitFor("the other node's payments", () => cell.judgement().executed === TASKS);
    const wasAlive = frozen.alive();
    frozen.continue();
    await cell.settled();
    expect({ wasAlive, ...cell.judgement() }).toMatchObject({ wasAlive: false, lost: 0, executedTwice: 0 });
  });
});

test.concurrent("an idle node survives a freeze beyond its quarantine, and runs the tasks that wait", async () => {
  await withCell({ embedded: true, nodes: 1, partitions: 1, options: { minInSync: 1 } }, async (cell) => {
    const node = cell.nodes[0]!;
    await cell.produceMany("before", TASKS);
    await cell.settled();
    await cell.pauseEmbedded(node);
    await cell.produceMany("after", TASKS);
    await Bun.sleep(quarantineMs(nodeConfig({ ...cell.nodeOptions, nodeId: node.name, dataDir: cell.folder })));
    node.continue();
    await cell.settled();
    expect(cell.judgement()).toMatchObject({ executed: 2 * TASKS, executedTwice: 0 });
  });
});
