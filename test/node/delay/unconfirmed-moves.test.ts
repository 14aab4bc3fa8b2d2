/**
 * A record of `<topic>.later` has moved to a due partition, but its tombstone was not written. It must not move again,
 * and no other record may be left out.
 */
import { expect, test } from "bun:test";
import { LaterTopic } from "../../../src/node/delay/later-topic.ts";
import { VouchError } from "../../../src/util/errors.ts";
import { openEmbeddedTaskLog } from "../../../src/backends/task-log/embedded/embedded-task-log.ts";
import {
  DueRecord,
  toDueRecord,
  toWaitingRecord,
  buildTombstone,
  WAITING_PARTITION,
} from "../../../src/tasks/records/later.ts";
import { buildDeadLetter } from "../../../src/tasks/records/dead-letter.ts";
import type { DirectTopic, OutgoingRecord, TaskRecord } from "../../../src/backends/task-log/task-log.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";
import { until } from "../../support/until.ts";

const NAME = "orders.later";
const DUE = [1, 2];
const ABOUT = {
  topic: "orders",
  partition: 0,
  reason: "later",
  attempts: 1,
  dedupEpoch: 0,
  group: "vouch",
  keepsTime: false,
};

type Records = readonly OutgoingRecord[];

/** What a test replaces in an owner of the topic: how it writes, and what it reads. */
interface Fakes {
  readonly send?: (records: Records) => Promise<void>;
  readonly topic?: DirectTopic;
}

const upTo = (count: number) => Array.from({ length: count }, (_, offset) => offset);

function requeuedRecord(offset: number) {
  const record = { offset, key: null, value: Buffer.from("{}"), headers: {}, timestampMs: 1 };
  const letter = buildDeadLetter({ ...ABOUT, record, taskId: `t${offset}`, error: null, conflict: null, parked: null });
  return toWaitingRecord(record, letter, { dueAtMs: Date.parse("2020-01-01T00:00:00Z") });
}

async function laterTopicWith(copies: Records) {
  const folder = await temporaryFolder("vouch-moves");
  const log = openEmbeddedTaskLog({ directory: folder.path });
  await log.admin().createTopic(NAME, 1 + DUE.length);
  const [producer, reader] = [log.producer(), log.journal(NAME)];
  const write = (records: Records) => producer.send(NAME, records);
  await write(copies);

  async function recordsOf(partition: number) {
    const all = [];
    for (let position = 0; position < (await reader.ends(partition)).logEnd;) {
      const { records, next } = await reader.read(position, 0, undefined, partition);
      all.push(...records);
      position = next;
    }
    return all;
  }

  function owner({ send = write, topic = log.journal(NAME) }: Fakes = {}) {
    const later = new LaterTopic({
      name: NAME,
      duePartitions: DUE.length,
      group: "vouch",
      topic,
      producer: { send: (_, records) => send(records), close: async () => {} },
      nowMs: Date.now,
      log: () => undefined,
    });
    later.own({ generation: 1, topicId: undefined, committed: null, commit: async () => ({ outcome: "committed" }) });
    return later;
  }

  return {
    log,
    write,
    recordsOf,
    /** An owner moves this many batches, and dies before it writes the last tombstones. */
    async ownerDiesAfter(moves: number) {
      const died = Promise.withResolvers();
      const later = owner({
        async send(records) {
          if (records[0]!.partition !== WAITING_PARTITION) moves--;
          else if (moves === 0) throw (died.resolve(), new Error("killed"));
          await write(records);
        },
      });
      await died.promise;
      await later.close();
    },
    /** Returns the tasks in the due partitions after an owner has written a tombstone for every waiting record. */
    async moveAll(options?: Fakes) {
      const later = owner(options);
      const isDeletion = ({ value }: TaskRecord) => value === null;
      await until(
        async () => 2 * (await recordsOf(WAITING_PARTITION)).filter(isDeletion).length === (await reader.ends()).logEnd,
      );
      await later.close();
      const due = (await Promise.all(DUE.map(recordsOf))).flat();
      return due
        .flatMap((record) => DueRecord.of(record, "orders", "vouch")?.origin.offset ?? [])
        .sort((a, b) => a - b);
    },
    async [Symbol.asyncDispose]() {
      await log.close();
      await folder[Symbol.asyncDispose]();
    },
  };
}

test.each([
  [3, 1],
  [1_200, 1],
  [1_200, 2],
])(
  "of %d tasks, an owner has moved %d batches when it dies: the next owner moves only the rest",
  async (tasks, moves) => {
    await using later = await laterTopicWith(upTo(tasks).map(requeuedRecord));
    await later.ownerDiesAfter(moves);
    expect(await later.moveAll()).toEqual(upTo(tasks));
  },
);

test("the moved tasks have ended meanwhile, and their tombstones lie behind them: they do not move again", async () => {
  await using later = await laterTopicWith(upTo(200).map(requeuedRecord));
  await later.ownerDiesAfter(1);
  for (const partition of DUE)
    await later.write(
      (await later.recordsOf(partition)).map(({ key, offset }) => buildTombstone(key!, partition, offset)),
    );
  expect(await later.moveAll()).toEqual(upTo(200));
});

test.each([
  ["a move fails", new Error("partition 2 has no leader")],
  ["Kafka refuses one record", new VouchError("task-log", "a record is too large")],
])("%s after one partition has taken its records: only the others are written again", async (_, error) => {
  await using later = await laterTopicWith(upTo(6).map(requeuedRecord));
  let sends = 0;
  async function send(records: Records) {
    if (sends++ > 0) return later.write(records);
    await later.write(records.filter(({ partition }) => partition === 1));
    throw error;
  }
  expect(await later.moveAll({ send })).toEqual(upTo(6));
});

test("another group has moved its tasks behind the unconfirmed ones: those do not move again", async () => {
  await using later = await laterTopicWith(upTo(100).map(requeuedRecord));
  await later.ownerDiesAfter(1);
  const headers = (offset: number) => ({ "vouch-group": "other", "vouch-ends": String(100 + offset) });
  for (const partition of DUE)
    await later.write(upTo(50).map((i) => ({ partition, key: `other ${i}`, value: "{}", headers: headers(i) })));
  expect(await later.moveAll()).toEqual(upTo(100));
});

test("the last records of an unconfirmed move were cancelled: the others do not move again", async () => {
  await using later = await laterTopicWith(upTo(100).map(requeuedRecord));
  await later.ownerDiesAfter(1);
  const cancelled = (await later.recordsOf(WAITING_PARTITION)).slice(-2);
  await later.write(cancelled.map(({ key, offset }) => buildTombstone(key!, WAITING_PARTITION, offset)));
  expect(await later.moveAll()).toEqual(upTo(100));
});

test("a task waits again under the key that it had before: it moves again", async () => {
  await using later = await laterTopicWith([requeuedRecord(7), requeuedRecord(8)]);
  await later.moveAll();
  await later.write([requeuedRecord(7)]);
  expect(await later.moveAll()).toEqual([7, 7, 8]);
});

test("after a loss, another task waits at the offset of a moved one: it moves", async () => {
  await using later = await laterTopicWith([requeuedRecord(7)]);
  const [waiting] = await later.recordsOf(WAITING_PARTITION);
  await later.write([
    { ...toDueRecord(waiting!, 1), key: requeuedRecord(8).key, headers: { "vouch-group": "vouch", "vouch-ends": "0" } },
  ]);
  expect(await later.moveAll()).toEqual([7]);
});

test("the due partitions cannot be read: the tasks move", async () => {
  await using later = await laterTopicWith(upTo(3).map(requeuedRecord));
  const real = later.log.journal(NAME);
  const topic: DirectTopic = {
    ends: (partition = WAITING_PARTITION) =>
      partition === WAITING_PARTITION ? real.ends() : Promise.reject(new Error("no leader")),
    read: (...args) => real.read(...args),
    append: (...args) => real.append(...args),
    close: () => real.close(),
  };
  expect(await later.moveAll({ topic })).toEqual(upTo(3));
});
