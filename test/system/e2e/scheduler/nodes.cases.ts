/** Nodes that are busy, drain, or are gone. */
import { defineCase } from "../harness/case.ts";
import type { LiveCell } from "../harness/cell.ts";
import type { World } from "../harness/world.ts";
import { expectAllRunOnce, expectReason, secondsToRun, settled, startCell } from "./observe.ts";

const ALARM_MAX_MS = 60_000;

defineCase({
  name: "computing-handlers",
  title: "handlers that wait and then compute all run once, and no node is killed",
  full: { tasks: 450, waitMs: 20, computeMs: 250 },
  async run(world, { tasks, waitMs, computeMs }) {
    const cell = await startCell(world, 3, { supervise: "crashes" });
    await cell.load(tasks, () => ({ ms: waitMs, computeMs }));
    world.did(`3 nodes, ${tasks} tasks that wait ${waitMs} ms and then compute for ${computeMs} ms`);
    world.note("seconds until all is committed", await cell.committed(2 * tasks * computeMs));
    world.expectEqual("nodes that were killed", cell.restarts, 0);
    await expectAllRunOnce(world, cell, 0);
  },
});

defineCase({
  name: "draining-node",
  title: "mails go to the other nodes within 5 s while a draining node finishes a long export",
  full: { exportMs: 75_000, mailEveryMs: 250 },
  async run(world, { exportMs, mailEveryMs }) {
    // The export is longer than the default of `handlerTimeoutMs`.
    const cell = await startCell(world, 3, {
      topics: ["exports", "mails"],
      options: { handlerTimeoutMs: 2 * exportMs },
    });
    await cell.load(1, () => ({ ms: exportMs }));
    await cell.started(1);
    const node = cell.nodes.find((each) => cell.running([each]) === 1)!;
    const exitCode = node.drain();
    const reason = new RegExp(`${node.name} runs it`);
    const told = Bun.sleep(exportMs / 2).then(() => expectReason(world, cell, { task: "task-0", reason }));
    const waits: Promise<number>[] = [];
    for (const until = performance.now() + exportMs; performance.now() < until; await Bun.sleep(mailEveryMs))
      waits.push(secondsToRun(cell, { count: 1, topic: cell.topics[1]! }));
    world.did(`3 nodes; SIGTERM to the one that runs a task of ${exportMs} ms; ${waits.length} mails come meanwhile`);
    world.speed.expectAtMost("seconds that a mail waited", Math.max(...(await Promise.all(waits))), 5);
    await told;
    world.expectEqual("exit code", await exitCode, 0);
    await cell.committed();
    world.expectEqual("starts of the export", cell.record.starts.get(cell.producedIn(cell.topic)[0]!)!, 1);
    await expectAllRunOnce(world, cell);
  },
});

/** Expects the reason in `status` and `/readyz`, and an alarm of this name in `/metrics`. */
async function expectReported(world: World, cell: LiveCell, alarm: string, reason: RegExp): Promise<void> {
  const isRaised = async (): Promise<boolean> => (await cell.raisedAlarms()).includes(alarm);
  world.note("seconds until the alarm", await cell.secondsUntil(isRaised, ALARM_MAX_MS));
  world.expectEqual("alarms in /metrics", [...new Set(await cell.raisedAlarms())].join(), alarm);
  world.expectMatch("vouch status says", (await cell.ask("status")).replaceAll(/\s+/g, " "), reason);
  world.expectMatch("/readyz says", await (await fetch(`${cell.alive()[0]!.url}/readyz`)).text(), reason);
  world.expectEqual("started meanwhile", cell.record.allStarts, 0);
}

defineCase({
  name: "too-few-nodes",
  title: "the last of three nodes is not ready, and says that the cell has too few nodes",
  full: { tasks: 60 },
  async run(world, { tasks }) {
    const cell = await startCell(world, 3);
    for (const node of cell.nodes.slice(1)) await node.drain();
    await cell.load(tasks);
    world.did(`3 nodes are scaled down to 1; ${tasks} tasks come; then a second node starts`);
    const reason = /too few nodes: only 1 runs/;
    await expectReported(world, cell, "too-few-nodes", reason);
    world.expectEqual("/readyz", (await cell.nodes[0]!.readyz()).code, 503);
    await expectReason(world, cell, { task: cell.positionOf("task-0"), reason });
    await cell.restart(cell.nodes[1]!);
    await expectAllRunOnce(world, cell);
  },
});

defineCase({
  name: "no-handler",
  title: "when the only node with a topic's handler stops, the others name the topic",
  full: { tasks: 60 },
  async run(world, { tasks }) {
    const cell = await world.cell({ topics: ["invoices", "mails"] });
    const [invoices = "", mails = ""] = cell.topics;
    const [only] = await cell.start(1);
    await cell.start(2, { tasks: { topics: [mails] } });
    await settled(cell);
    await only!.drain();
    await cell.load(tasks);
    world.did(`of 3 nodes, the only one with the handler of a topic stops; ${tasks} tasks come; then it starts again`);
    await expectReported(world, cell, "no-handler", new RegExp(`no node has a handler for topic ${invoices}`));
    await expectReason(world, cell, { task: cell.positionOf("task-0"), reason: /no node has a handler/ });
    await cell.restart(only!);
    await expectAllRunOnce(world, cell);
  },
});
