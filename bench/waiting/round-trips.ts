/** Counts the round trips in a row in which an owner moves due reminders. The owner runs in this process. */
import { LaterTopic } from "../../src/node/delay/later-topic.ts";
import type { TaskLog } from "../../src/backends/task-log/task-log.ts";
import { RoundTrips } from "../../test/support/round-trips.ts";
import { waitUntil } from "../../test/support/servers/processes.ts";
import { waitingRecord } from "../../test/support/waiting-records.ts";
import { BENCH_PARTITIONS } from "../harness/topic.ts";
import { PATIENCE_MS, type Reminders, sentTogether, writeBatches } from "./reminders.ts";

const CELL = { topic: "round-trips", group: "round-trips" };

/** `log` must pace its writes, as with `--coordinator kafka`. That is the slower case: the first moves are small. */
export async function countRoundTrips(log: TaskLog, reminders: Omit<Reminders, "leadMs">): Promise<number> {
  await using stack = new AsyncDisposableStack();
  const { count, among, valueBytes } = reminders;
  const name = `${CELL.topic}.later`;
  const dueAtMs = Date.now();
  await log.admin().createTopic(name, 1 + BENCH_PARTITIONS);
  await writeBatches(log, name, count, (n) =>
    sentTogether(reminders, { n, dueAtMs }).map((task) => waitingRecord({ ...CELL, ...task, valueBytes })),
  );
  const trips = new RoundTrips();
  const topic = log.journal(name);
  const producer = log.producer();
  const pacer = producer.pacer!(name)!;
  let nowMs = 0;
  const owner = new LaterTopic({
    name,
    group: CELL.group,
    duePartitions: BENCH_PARTITIONS,
    nowMs: () => nowMs,
    log: (_, message) => console.error(message),
    topic: {
      read: (...read) => trips.count(topic.read(...read)),
      ends: (partition) => trips.count(topic.ends(partition)),
      append: (values) => topic.append(values),
      close: () => topic.close(),
    },
    producer: {
      send: (...write) => trips.count(producer.send(...write)),
      close: () => producer.close(),
      pacer: () => ({
        get waitMs() {
          return pacer.waitMs;
        },
        get bytesMax() {
          return pacer.bytesMax;
        },
        send: (records) => trips.count(pacer.send(records)),
      }),
    },
  });
  stack.defer(() => owner.close());
  owner.own({ generation: 1, topicId: undefined, committed: null, commit: async () => ({ outcome: "committed" }) });
  await waitUntil("the owner to read all tasks", () => owner.count === count * (1 + among), PATIENCE_MS);
  const before = trips.inARow;
  nowMs = dueAtMs + 1_000;
  await waitUntil("the last move", () => owner.count === count * among, PATIENCE_MS);
  return trips.inARow - before;
}
