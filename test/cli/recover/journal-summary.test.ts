import { expect, test } from "bun:test";
import { summarizeJournal } from "../../../src/cli/recover/journal-summary.ts";
import { openEmbeddedTaskLog } from "../../../src/task-log/embedded/embedded-task-log.ts";
import { PartitionReader } from "../../../src/task-log/partition-reader.ts";
import { encodeSnapshot, readJournalRecord } from "../../../src/wire/journal-record.ts";
import { packRecords } from "../../../src/wire/journal-snapshot.ts";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";
import { waitUntil } from "../../support/servers/processes.ts";

const OPTIONS = { group: "vouch", dedupEpoch: 0, callTopics: new Set(["mails"]) };

test("the journal names its cell from a node's first rows on, and its topics also in a snapshot", async () => {
  await using cell = await EmbeddedCell.open();
  await using stack = new AsyncDisposableStack();
  const log = stack.adopt(openEmbeddedTaskLog({ directory: cell.path }), (opened) => opened.close());
  for (const topic of ["orders", "mails"]) await log.admin().createTopic(topic, 1);
  const node = await cell.start(tasksOf({}, { topic: "mails" }));
  for (const topic of ["orders", "mails", "mails"]) {
    await cell.produce(topic, [{ value: "1" }]);
    const isCommitted = async () => (await cell.offsets(topic)).every(({ committed, logEnd }) => committed === logEnd);
    await waitUntil("the commit", isCommitted, 60_000);
  }
  const open = (name: string) => ({ name, topic: stack.adopt(log.journal(name), (opened) => opened.close()) });
  const journal = open("vouch.journal");
  const rows = { topics: new Set(["orders", "mails"]), calls: new Map([["mails#0", [0, 1]]]) };
  const uuid = (await cell.offsets("orders"))[0]!.metadata.split("|")[3];
  expect(await summarizeJournal(journal, OPTIONS)).toMatchObject({ ...rows, uuid, dedupEpoch: 0 });
  expect((await summarizeJournal(journal, { ...OPTIONS, dedupEpoch: 1 })).topics).toEqual(new Set());
  expect((await summarizeJournal(journal, { ...OPTIONS, group: "other" })).uuid).toBeUndefined();

  await node.stop();
  const parts = new PartitionReader(journal).readRange(0, (await journal.topic.ends()).logEnd);
  const values = (
    await Array.fromAsync(parts, ({ records }) => records.map(({ value }) => Buffer.from(value!)))
  ).flat();
  const named = values.map((value) => readJournalRecord(value)!.identity !== undefined);
  expect(named).toEqual([true, false, false, true]);

  const { identity: _, ...head } = readJournalRecord(values[0]!)!;
  await log.admin().createTopic("snapshot", 1);
  const copy = open("snapshot");
  await copy.topic.append([encodeSnapshot(head, { id: "s", number: 0, records: packRecords([...values.entries()]) })]);
  expect(await summarizeJournal(copy, OPTIONS)).toEqual({ ...rows, dedupEpoch: 0, newestMs: head.atMs });
});
