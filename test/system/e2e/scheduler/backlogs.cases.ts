/** A backlog, and tasks beside or behind it. All run on one node, which then holds the whole backlog. */
import { LASTING_RETRY } from "../../../support/retry.ts";
import { defineCase } from "../harness/case.ts";
import type { LiveCell } from "../harness/cell.ts";
import { expectEachOnce } from "../harness/expectations.ts";
import { logEntries } from "../harness/log-lines.ts";
import type { World } from "../harness/world.ts";
import { readRecords, writeRecords } from "../outside/copy-records.ts";
import {
  ALWAYS,
  expectAllRunOnce,
  expectNoStall,
  expectReason,
  inTurn,
  secondsToRun,
  SLOTS,
  startCell,
  TOPIC_FAILS,
  WAITS_IN_LATER,
} from "./observe.ts";

const BACKLOG_AGE_MS = 5_000;

async function expectPromptPayment(world: World, cell: LiveCell, reason: RegExp): Promise<void> {
  await Bun.sleep(BACKLOG_AGE_MS);
  const seconds = await inTurn(() => secondsToRun(cell, { count: 1, topic: cell.topics[1]! }));
  world.speed.expectAtMost("seconds until the payment has run", seconds, 1);
  await expectReason(world, cell, { task: `task-${cell.produced - 1}`, reason });
  expectNoStall(world, cell);
}

defineCase({
  name: "failing-backlog",
  title: "a payment starts within a second beside a topic whose backlog fails",
  full: { tasks: 3_000 },
  async run(world, { tasks }) {
    const cell = await startCell(world, 1, { topics: ["webhooks", "payments"], tasks: { retry: LASTING_RETRY } });
    await cell.load(tasks, () => ({ throws: ALWAYS }));
    world.did(`1 node; ${tasks} tasks of one topic always throw; one task comes in another topic`);
    await expectPromptPayment(world, cell, TOPIC_FAILS);
  },
});

defineCase({
  name: "limited-backlog",
  title: "a payment starts within a second beside a backlog with `concurrency: 2`",
  full: { tasks: 3_000, handlerMs: 1_000 },
  async run(world, { tasks, handlerMs }) {
    const cell = await startCell(world, 1, { topics: ["reports", "payments"], tasks: { concurrency: [2] } });
    await cell.load(tasks, () => ({ ms: handlerMs }));
    world.did(`1 node; ${tasks} tasks of ${handlerMs} ms run two at a time; one task comes in another topic`);
    await expectPromptPayment(world, cell, /concurrency/);
  },
});

defineCase({
  name: "letters-behind-backlog",
  title: "dead letters without ids that are sent back behind a backlog all run",
  full: { letters: 1_500, tasks: 6_000, handlerMs: 50 },
  async run(world, { letters, tasks, handlerMs }) {
    const cell = await world.cell({ options: { singleNode: true } });
    const { kafka } = cell.servers;
    const { topic } = cell;
    await cell.load(letters, () => ({ named: false, failsForGood: true }));
    await cell.start(1);
    await cell.committed();
    await cell.drainAll();
    cell.fixHandlers();
    await cell.load(tasks, () => ({ named: false, ms: handlerMs }));
    await writeRecords(kafka, topic, await readRecords(kafka, `${topic}.dead`), false);
    await cell.restartAll();
    world.did(`1 node; ${letters} dead letters without ids are sent back behind ${tasks} new tasks`);
    world.note("seconds until all is committed", await cell.committed(60_000));
    await expectEachOnce(world, cell);
    expectNoStall(world, cell);
  },
});

defineCase({
  name: "due-at-once",
  title: "delayed tasks with and without ids that are due at once all run",
  // The delay is longer than `retryInPlaceMs`, so the tasks wait in `.later`.
  full: { tasks: 24_000, delayMs: 38_000, handlerMs: 20 },
  async run(world, { tasks, delayMs, handlerMs }) {
    const cell = await startCell(world, 1);
    const runAt = Date.now() + delayMs;
    await cell.load(tasks, (index) => ({
      runAt,
      ms: handlerMs,
      named: Math.floor(index / cell.partitions) % 2 === 0,
    }));
    await cell.committed(delayMs);
    await expectReason(world, cell, { task: "task-0", reason: WAITS_IN_LATER });
    await Bun.sleep(runAt - 500 - Date.now());
    world.did(`1 node; ${tasks} tasks, half of them without ids, are due at the same moment`);
    world.expectEqual("started before their time", cell.record.allStarts, 0);
    await expectAllRunOnce(world, cell);
    world.note("seconds from their time until all have run", (Date.now() - runAt) / 1_000);
  },
});

defineCase({
  name: "idle-topics",
  title: "a busy topic beside nine idle ones uses 90 of 100 slots, and a `concurrency` above them gets a warning",
  full: { idle: 9, tasks: 1_000, handlerMs: 1_000, concurrency: 500 },
  async run(world, { idle, tasks, handlerMs, concurrency }) {
    const topics = ["busy", ...Array.from({ length: idle }, (_, index) => `idle${index}`)];
    const cell = await startCell(world, 1, { topics, partitions: 2, tasks: { concurrency: [concurrency] } });
    await cell.load(tasks, () => ({ ms: handlerMs }));
    let most = 0;
    const areStarted = (): boolean => {
      most = Math.max(most, cell.running());
      return cell.record.allStarts >= tasks;
    };
    await cell.waitFor("the last start", areStarted, 60_000);
    world.did(
      `1 node; ${tasks} tasks of ${handlerMs} ms in a topic with concurrency ${concurrency}; ${idle} idle topics`,
    );
    world.expectAtLeast("handlers at the same time", most, 0.9 * SLOTS);
    world.expectAtMost("handlers at the same time", most, SLOTS);
    const warnings = logEntries(cell.logLines()).filter(({ level }) => level === "warn");
    const told = warnings.map(({ message }) => String(message)).join("\n");
    world.expectMatch("warning", told, new RegExp(`concurrency.*${concurrency}`));
    expectNoStall(world, cell);
  },
});

defineCase({
  name: "backlog-reasons",
  title: "`vouch task` gives the true reason for tasks at the front, in the middle and at the end of a backlog",
  full: { tasks: 3_000, handlerMs: 50_000 },
  async run(world, { tasks, handlerMs }) {
    const cell = await startCell(world, 1, { topics: ["limited", "wide"], partitions: 1, tasks: { concurrency: [2] } });
    const [limited = "", wide = ""] = cell.topics;
    const work = (index: number) => ({ ms: handlerMs, named: index % 2 === 0 });
    const expectReasons = async (topic: string, indexes: readonly number[], reason: RegExp): Promise<void> => {
      for (const index of indexes)
        await expectReason(world, cell, { task: cell.positionOf(`task-${index}`, topic), topic, reason });
    };
    await cell.load(tasks, work, limited);
    await cell.started(2);
    await expectReasons(limited, [2, 3, tasks / 2, tasks - 1], /concurrency/);
    await cell.load(tasks, work, wide);
    await cell.started(0.9 * SLOTS);
    await expectReasons(wide, [SLOTS, SLOTS + 1, tasks / 2, tasks - 1], /a free handler: \d+ of 100 run/);
    world.did(`1 node; ${tasks} long tasks in a topic with concurrency 2, and as many in a topic without a limit`);
    expectNoStall(world, cell);
  },
});
