/**
 * A replay runs a task's original record again, and also delivers its redriven dead letters (J6). These tests run whole
 * nodes on the embedded log.
 */
import { Database } from "bun:sqlite";
import { expect, test } from "bun:test";
import { join } from "node:path";
import { FailedForGood } from "../../../src/tasks/errors/outcome-errors.ts";
import type { NodeConfig } from "../../../src/config/option-table.ts";
import { openEmbeddedTaskLog } from "../../../src/backends/task-log/embedded/embedded-task-log.ts";
import { RECORDS_FILE } from "../../../src/backends/task-log/embedded/stored-names.ts";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";
import { readTopicOf } from "../../support/read-topic.ts";
import { until } from "../../support/until.ts";

const PAYMENT = '"payment"';

function changeLog(cell: EmbeddedCell, sql: string): void {
  using database = new Database(join(cell.path, RECORDS_FILE));
  database.run(sql);
}

/** Runs a node until all records are committed. Returns the payloads of its successful runs. */
async function work(cell: EmbeddedCell, fails: boolean, more: Partial<NodeConfig> = {}): Promise<unknown[]> {
  const ran: unknown[] = [];
  const tasks = tasksOf({
    onUnknown: "execute",
    effectSettleMs: 0,
    execute({ payload }) {
      if (fails) throw new FailedForGood("the account is closed");
      ran.push(payload);
    },
  });
  const node = await cell.start(tasks, { doubtIntervalMs: 50, ...more });
  await until(async () => (await cell.offsets("orders")).every(({ committed, logEnd }) => committed === logEnd));
  await node.stop();
  return ran;
}

async function recordsIn(cell: EmbeddedCell, topic: string): ReturnType<typeof readTopicOf> {
  const log = openEmbeddedTaskLog({ directory: cell.path });
  const records = await readTopicOf(log, topic);
  await log.close();
  return records;
}

async function sendBack(cell: EmbeddedCell): Promise<void> {
  const { value, headers } = (await recordsIn(cell, "orders.dead"))[0]!;
  await cell.produce("orders", [{ value, headers }]);
}

/** A task without an id has died. */
async function diedBeforeReplay(): Promise<EmbeddedCell> {
  const cell = await EmbeddedCell.open();
  await cell.produce("orders", [{ value: PAYMENT }]);
  await work(cell, true);
  return cell;
}

const SET_BACK = "UPDATE commits SET position = 0, metadata = ''";
const REPLAY = { dedupEpoch: 1 };
const partitionsOf = (topic: string): string =>
  `partition_id IN (SELECT partition_id FROM partitions JOIN topics USING (topic_id) WHERE topic LIKE '${topic}')`;

test.concurrent("a task without an id whose dead letter was redriven runs once in a replay", async () => {
  await using cell = await diedBeforeReplay();
  await sendBack(cell);
  expect(await work(cell, false)).toEqual(["payment"]);
  changeLog(cell, SET_BACK);
  expect(await work(cell, false, REPLAY)).toEqual(["payment"]);
  expect(await recordsIn(cell, "orders.parked")).toEqual([]);
});

test.concurrent(
  "a dead letter that is redriven after the replay is a duplicate, also if the journal's start is deleted [long]",
  async () => {
    await using cell = await diedBeforeReplay();
    await cell.produce("orders", [{ value: '"other"', headers: { "task-id": "other" } }]);
    await work(cell, false);
    changeLog(cell, SET_BACK);
    changeLog(cell, `UPDATE partitions SET log_start = 1 WHERE ${partitionsOf("%journal%")}`);
    expect(await work(cell, false, REPLAY)).toEqual(expect.arrayContaining(["other", "payment"]));
    await sendBack(cell);
    expect(await work(cell, false, REPLAY)).toEqual([]);
  },
);

test.concurrent(
  "a redriven dead letter runs if its original record has died again, and the cell has forgotten that [long]",
  async () => {
    await using cell = await diedBeforeReplay();
    changeLog(cell, SET_BACK);
    const small = { ...REPLAY, remember: 100 };
    await work(cell, true, small);
    const others = Array.from({ length: 1_000 }, (_, i) => ({ value: "1", headers: { "task-id": `other-${i}` } }));
    await cell.produce("orders", others);
    await work(cell, false, small);
    await sendBack(cell);
    expect(await work(cell, false, small)).toEqual(["payment"]);
  },
);

test.concurrent(
  "a redriven dead letter runs if another task has taken the position of its original record",
  async () => {
    await using cell = await diedBeforeReplay();
    changeLog(cell, `UPDATE records SET value = CAST('"refund"' AS BLOB) WHERE ${partitionsOf("orders")}`);
    await sendBack(cell);
    changeLog(cell, SET_BACK);
    expect(await work(cell, false, REPLAY)).toEqual(["refund", "payment"]);
  },
);
