/** A full node moves tasks to idle ones (R35). */
import { defineCase } from "../harness/case.ts";
import { expectAllDone } from "../harness/expectations.ts";

defineCase({
  name: "moves-and-a-kill",
  title: "idle nodes take the tasks of one partition, and one of the nodes is killed; no check",
  full: { tasks: 45, handlerMs: 500 },
  async run(world, { tasks, handlerMs }) {
    const cell = await world.cell({ partitions: 1, options: { concurrency: 1 } });
    const nodes = await cell.start(3);
    await cell.joined();
    await cell.load(tasks, (index) => ({ ms: handlerMs, named: index % 2 === 0 }));
    await cell.waitFor("handlers on all nodes", () => nodes.every((node) => cell.running([node]) > 0));
    await cell.started(tasks - 6);
    await nodes[0]!.kill("SIGKILL");
    world.did(`3 nodes with one slot; ${tasks} tasks of ${handlerMs} ms in one partition; kill -9 of one node`);
    // The node has one task that runs, one that is not committed, and one that is reserved.
    await expectAllDone(world, cell, { parkedMax: 3 });
  },
});
