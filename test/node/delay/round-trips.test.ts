/** How many round trips the owner of `<topic>.later` takes in a row. `bench waiting` counts them on real Kafka. */
import { expect, test } from "bun:test";
import { movedFromOffset, WAITING_PARTITION } from "../../../src/tasks/records/later.ts";
import { LaterTopic } from "../../../src/node/delay/later-topic.ts";
import { QuotaPacer } from "../../../src/backends/task-log/kafka/produce/quota-pacer.ts";
import type { OutgoingRecord } from "../../../src/backends/task-log/task-log.ts";
import { yieldToEventLoop } from "../../../src/util/waiting.ts";
import { BatchedLog } from "../../support/batched-log.ts";
import { waitingRecord } from "../../support/waiting-records.ts";

const NINE_MS = Date.UTC(2030, 0, 1, 9);
const HOUR_MS = 3_600_000;
const REMINDERS = 1_000;

test.each([
  { among: 4, isPaced: false, tripsMax: 15 },
  { among: 4, isPaced: true, tripsMax: 100 },
  { among: 11, isPaced: false, tripsMax: 35 },
])(
  "a new owner moves 1,000 reminders, each sent among $among for other hours, in $tripsMax round trips (paced: $isPaced)",
  async ({ among, isPaced, tripsMax }) => {
    const [waiting, due] = [new BatchedLog(), new BatchedLog()];
    const task = { topic: "orders", group: "vouch", valueBytes: 100 };
    const reminders = Array.from({ length: REMINDERS }, () => {
      const batch = Array.from({ length: 1 + among }, (_, hours) =>
        waitingRecord({ ...task, n: waiting.logEnd + hours, dueAtMs: NINE_MS + hours * HOUR_MS }),
      );
      return waiting.write(batch)[0]!.offset;
    });
    const moved: number[] = [];
    const trips = Promise.withResolvers<number>();
    const send = async (records: readonly OutgoingRecord[]): Promise<void> => {
      await waiting.trips.count(yieldToEventLoop());
      if (records[0]!.partition === WAITING_PARTITION) waiting.write(records);
      else moved.push(...due.write(records).map((record) => movedFromOffset(record, task.group)));
      if (moved.length >= REMINDERS) trips.resolve(waiting.trips.inARow);
    };
    const pacer = new QuotaPacer(
      (records) => send(records).then(() => 0),
      () => 0,
    );
    const close = async (): Promise<void> => undefined;
    const owner = new LaterTopic({
      name: "orders.later",
      duePartitions: 3,
      group: task.group,
      nowMs: () => NINE_MS,
      topic: { read: waiting.read.bind(waiting), ends: waiting.ends.bind(waiting), append: async () => 0, close },
      producer: { send: (_, records) => send(records), pacer: () => (isPaced ? pacer : undefined), close },
      log: (_, message) => trips.reject(new Error(message)),
    });
    await using _ = { [Symbol.asyncDispose]: () => owner.close() };
    owner.own({ generation: 1, topicId: "one", committed: null, commit: async () => ({ outcome: "committed" }) });
    expect(await trips.promise).toBeLessThanOrEqual(tripsMax);
    expect(moved).toEqual(reminders);
  },
);
