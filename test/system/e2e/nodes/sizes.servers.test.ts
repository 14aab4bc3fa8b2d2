/** From 1 to 7 nodes, with fewer partitions than nodes and with many more. */
import { expect, test } from "bun:test";
import { DeadLetterHeader } from "../../../../src/tasks/records/dead-letter.ts";
import { withCell } from "../harness/cell.ts";

const ALONE = { singleNode: true, minInSync: 1 };
const TASKS = 20_000;

for (const partitions of [1, 256]) {
  for (const nodes of [1, 2, 3, 5, 7]) {
    test(`${nodes} node(s) run ${TASKS} tasks of ${partitions} partition(s), each once [long]`, async () => {
      await withCell({ nodes, partitions, options: { concurrency: 200, ...(nodes === 1 && ALONE) } }, async (cell) => {
        await cell.produceMany("task", TASKS);
        await cell.settled();
        const faults = { executedTwice: 0, lost: 0, foreign: 0, withoutStart: 0, tokensFell: 0 };
        expect(cell.judgement()).toMatchObject({ tasks: TASKS, executed: TASKS, starts: TASKS, ...faults });
        expect(cell.checks()).toEqual([]);
        expect([cell.counter("parked"), cell.counter("dead")]).toEqual([0, 0]);
        // A node without a partition runs only what a full node has moved to it (R35).
        const moved = new Set(
          (await cell.readSideTopic("later")).map(({ headers }) => headers[DeadLetterHeader.taskId]),
        );
        const owners = cell.effects().flatMap(({ node, taskId }) => (moved.has(taskId) ? [] : node));
        expect(new Set(owners).size).toBe(Math.min(nodes, partitions));
      });
    });
  }
}

test("a single node is killed at work and started again, and the check decides about its tasks [long]", async () => {
  await withCell({ nodes: 1, options: ALONE }, async (cell) => {
    // The first task still runs at the kill, however late that comes.
    const work = (index: number) => (index === 0 ? { gate: "killed" } : { ms: index % 15 });
    const task = (_: unknown, index: number) => ({ partition: index % 6, id: `t${index}`, work: work(index) });
    await cell.produce(Array.from({ length: 1_500 }, task));
    await cell.waitFor("work under way", () => cell.effects().length > 800 && cell.starts("t0").length > 0);
    await cell.killAll();
    cell.openGate("killed");
    await cell.restartAll();
    await cell.settled();
    expect(cell.judgement()).toMatchObject({ tasks: 1_500, executed: 1_500, executedTwice: 0, lost: 0 });
    expect(cell.checks().length).toBeGreaterThan(0);
    expect(cell.counter("parked")).toBe(0);
  });
});
