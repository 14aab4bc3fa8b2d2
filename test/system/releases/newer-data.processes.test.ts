/** Each test takes the embedded files of a release, and changes one record as a later release might write it. */
import { Database } from "bun:sqlite";
import { expect, test } from "bun:test";
import { join } from "node:path";
import { encode } from "@msgpack/msgpack";
import { PaymentCell } from "./cell.ts";
import { restore } from "./stored.ts";

const NEWER = "written by a newer Vouch";
const NAME = "b037386-drained";
const COORDINATOR = `coordinator-${NAME}.sqlite`;
const LOG = "task-log.sqlite";

function sql(cell: PaymentCell, file: string, statement: string): unknown[] {
  using database = new Database(join(cell.dataDir, file));
  database.run("PRAGMA busy_timeout = 30000");
  return database.query(statement).all();
}

function stored(cell: PaymentCell): unknown[] {
  const tables = ["topics", "records", "commits"].map((table) => sql(cell, LOG, `SELECT * FROM ${table}`));
  return [...tables, sql(cell, COORDINATOR, "SELECT * FROM records"), cell.paid()];
}

const newerRecord = (name: string) => (cell: PaymentCell) =>
  sql(cell, COORDINATOR, `UPDATE records SET value = '{"vouch":2,"other":[]}' WHERE name = '${name}'`);

const newerJournal = (cell: PaymentCell) => cell.log.journal(`${cell.name}.journal`).append([encode({ vouch: 2 })]);

const AT_THE_START: Record<string, (cell: PaymentCell) => unknown> = {
  "a commit": (cell) => sql(cell, LOG, "UPDATE commits SET metadata = 'v4|other'"),
  "a journal record": newerJournal,
  "an in-sync set": newerRecord("in-sync"),
  "a record of watermarks": newerRecord("watermarks"),
  "a topic list": newerRecord("topic-list"),
  "a topic's record": newerRecord(`topic/${NAME}`),
  "a coordinator's file": (cell) => sql(cell, COORDINATOR, "PRAGMA user_version = 2"),
  "a log's file": (cell) => sql(cell, LOG, "PRAGMA user_version = 2"),
};

for (const [what, change] of Object.entries(AT_THE_START)) {
  test(`a node that finds ${what} of a newer Vouch says so, changes nothing, and does not start`, async () => {
    await using cell = await restore({ release: "b037386", end: "drained" }, null);
    await change(cell);
    const before = stored(cell);
    const node = cell.startAlone();
    await cell.waitFor("the node's end", () => !node.alive());
    expect(await node.exited).toBe(what.endsWith("file") ? 2 : 3);
    expect(node.output()).toContain(NEWER);
    expect(stored(cell)).toEqual(before);
  });
}

const newerDelayed = (partition: number) => (cell: PaymentCell) => {
  const headers = { "vouch-format": "2", "vouch-group": cell.name };
  return cell.log.producer().send(`${cell.name}.later`, [{ partition, key: "k", value: "v", headers }]);
};

const WHILE_IT_RUNS: Record<string, (cell: PaymentCell) => unknown> = {
  "a journal record": newerJournal,
  "a waiting task": newerDelayed(0),
  "a due task": newerDelayed(1),
};

for (const [what, change] of Object.entries(WHILE_IT_RUNS)) {
  test.concurrent(
    `a running node that meets ${what} of a newer Vouch says so and stops, without passing the record`,
    async () => {
      await using cell = await PaymentCell.open("payments", null);
      await cell.admin.createTopic(cell.name, 2);
      await cell.send([{ name: "first" }, { name: "second" }]);
      const node = cell.startAlone();
      await cell.settled();
      await change(cell);
      await cell.waitFor("the node's end", () => !node.alive());
      expect(await node.exited).toBe(3);
      expect(node.output()).toContain(NEWER);
      expect((await cell.offsets("payments.later")).filter(({ committed }) => (committed ?? 0) > 0)).toEqual([]);
    },
  );
}

test.concurrent("a running node that is assigned a partition with a newer commit says so and stops", async () => {
  await using cell = await PaymentCell.open("payments", null);
  await cell.admin.createTopic(cell.name, 2);
  await cell.send([{ name: "first" }, { name: "second" }]);
  const node = cell.startAlone();
  await cell.settled();
  // Whatever the node commits from now on is stored as a later release's commit. Then the group forgets the node.
  const newer = "UPDATE commits SET metadata = 'v4|other'";
  for (const event of ["INSERT", "UPDATE"])
    sql(cell, LOG, `CREATE TRIGGER on_${event} AFTER ${event} ON commits BEGIN ${newer}; END`);
  sql(cell, LOG, newer);
  sql(cell, "task-log-groups.sqlite", "DELETE FROM members");
  await cell.waitFor("the node's end", () => !node.alive());
  expect(await node.exited).toBe(3);
  expect(node.output()).toMatch(new RegExp(`the commit of payments\\S+ was ${NEWER}`));
});
