/**
 * After the loss of a log, other records have the positions that old dead letters point to (J6). These tests run whole
 * nodes on the embedded log.
 */
import { expect, test } from "bun:test";
import { FailedForGood, NothingHappened, OutcomeUnknown } from "../../../src/tasks/errors/outcome-errors.ts";
import { openEmbeddedTaskLog } from "../../../src/backends/task-log/embedded/embedded-task-log.ts";
import type { OutgoingRecord } from "../../../src/backends/task-log/task-log.ts";
import { type FoundRecord, readTopicOf } from "../../support/read-topic.ts";
import { buildRequeuedRecord } from "../unresolved/support.ts";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";
import { until } from "../../support/until.ts";
import { findsOnlySuccesses } from "../../support/checks.ts";

const CURED = { dedupEpoch: 1, retryInPlaceMs: 1, doubtIntervalMs: 50, checkAttemptsMax: 1 };
const QUICK = { retry: { attempts: 5, delaysMs: [100] }, effectSettleMs: 0 };

function oldDeadLetter(id: string, origin: string): OutgoingRecord {
  const about = { "vouch-reason": "attempts", "vouch-dedup-epoch": "0", "vouch-group": "vouch" };
  return { value: JSON.stringify(id), headers: { ...about, "vouch-task-id": id, "vouch-origin": origin } };
}

async function readDeadLetters(cell: EmbeddedCell, topic: string): Promise<FoundRecord[]> {
  const log = openEmbeddedTaskLog({ directory: cell.path });
  let found: FoundRecord[] = [];
  await until(async () => (found = await readTopicOf(log, topic)).length > 0);
  await log.close();
  return found;
}

test.concurrent.each([
  ["is dead", "orders.dead", new FailedForGood("never")],
  ["is parked", "orders.parked", new OutcomeUnknown("no answer")],
  ["is sent back and retried", "", new NothingHappened("not now")],
])(
  "an old task without an id that %s is no duplicate of the new task at its position",
  async (_, deadLetterTopic, error) => {
    await using cell = await EmbeddedCell.open();
    await cell.produce("orders", [{ value: '"slow"' }, { value: '"new"' }]);
    const slow = Promise.withResolvers<void>(); // keeps the new task in the grant table
    let [id, runs] = ["", 0];
    const tasks = tasksOf({
      ...QUICK,
      check: () => (runs > 0 && error instanceof OutcomeUnknown ? "unknown" : "not-executed"),
      async execute(task) {
        if (task.payload === "slow") await slow.promise;
        else if (task.payload === "new") id = task.id;
        else if (++runs === 1) throw error;
      },
    });
    const node = await cell.start(tasks, CURED);
    await until(() => id !== "");
    if (deadLetterTopic === "") await cell.produce("orders", [oldDeadLetter(id, "orders:0:1")]);
    else {
      await cell.produce("orders.later", [buildRequeuedRecord(id, 1, Date.now(), 0)]);
      const { value, headers } = (await readDeadLetters(cell, deadLetterTopic))[0]!;
      const decision = deadLetterTopic === "orders.parked" && { "vouch-decision": "run" };
      await cell.produce("orders", [{ value, headers: { ...headers, ...decision } }]);
    }
    await until(() => runs === 2 || node.status()!.core.tasksDropped.duplicate > 0);
    slow.resolve();
    expect(runs).toBe(2);
  },
);

test.concurrent("old dead letters that lie at each other's original positions do not wait for each other", async () => {
  await using cell = await EmbeddedCell.open();
  const origins = [["0:1", "0:0"], ["2:1", "1:0"], ["3:0", "1:1"], ["1:0"]];
  const letters = origins.flatMap((each, partition) =>
    each.map((origin, offset) => ({ ...oldDeadLetter(`${partition}-${offset}`, `orders:${origin}`), partition })),
  );
  await cell.produce("orders", letters, origins.length);
  const ran: string[] = [];
  await cell.start(tasksOf({ ...QUICK, check: findsOnlySuccesses, execute: ({ id }) => ran.push(id) }), CURED);
  await until(async () => (await cell.offsets("orders")).every(({ committed, logEnd }) => committed === logEnd));
  const parked = ran.length < letters.length ? await readDeadLetters(cell, "orders.parked") : [];
  const ended: string[] = [...ran, ...parked.map(({ headers }) => String(headers["vouch-task-id"]))];
  expect(ended.toSorted()).toEqual(["0-0", "0-1", "1-0", "1-1", "2-0", "2-1", "3-0"]);
  // The other two point to an offset behind a waiting dead letter, where their original record could be. They may be
  // parked.
  expect(ran).toEqual(expect.arrayContaining(["0-0", "0-1", "1-1", "2-0", "3-0"]));
});

test.concurrent(
  "a dead letter that closes a cycle of waits does not run beside its original record in a partition that was kept [long]",
  async () => {
    await using cell = await EmbeddedCell.open();
    await cell.produce("orders", [{ partition: 1, value: '"before"' }], 2);
    const done: string[] = [];
    const isDone = async () =>
      (await cell.offsets("orders")).every(({ committed, logEnd }) => (committed ?? 0) === logEnd);
    const tasks = tasksOf({
      ...QUICK,
      check: ({ id }) => (done.includes(id) ? "executed" : "not-executed"),
      async execute({ id, payload }) {
        if (payload === "first") await Bun.sleep(700);
        done.push(id);
      },
    });
    const before = await cell.start(tasks);
    await until(isDone);
    await before.stop();
    const idAt = (place: string): string => done[0]!.replace(/1:0$/, place);
    const letterOf = (place: string, partition: number) => ({
      ...oldDeadLetter(idAt(place), `orders:${place}`),
      partition,
    });
    await cell.produce("orders", [letterOf("1:1", 0), { partition: 0, value: '"first"' }, letterOf("0:1", 1)], 2);
    await cell.start(tasks, CURED);
    await until(isDone);
    expect(done.filter((id) => id === idAt("0:1"))).toHaveLength(1);
  },
);
