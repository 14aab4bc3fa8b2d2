/** Compares Vouch's reader with Kafka's Java consumer, on logs that Java producers wrote at random. */
import { expect } from "bun:test";
import { join } from "node:path";
import { openKafkaTaskLog } from "../../../../src/backends/task-log/kafka/index.ts";
import type { TaskLog } from "../../../../src/backends/task-log/task-log.ts";
import { temporaryFolder } from "../../../support/servers/processes.ts";
import { quickOptions, Recorder } from "../../../backends/task-log/kafka/recorder.ts";
import { runJava } from "./java-client.ts";

/** With this property a broker compacts topics while a test waits. */
export const QUICK_CLEANER = { "log.cleaner.backoff.ms": "100" };

/** Small fetches begin and end inside transactions. A large one has many aborted transactions. */
const FETCH_BYTES = [1, 3_000, 1024 * 1024];

export async function expectSameAsJava(brokers: string, seed: number, steps: number): Promise<void> {
  await using folder = await temporaryFolder("vouch-random-log");
  await runJava("RandomLog", [brokers, String(seed), String(steps), folder.path]);
  const log = openKafkaTaskLog({ brokers: [brokers], clientId: "random-log", onWarning: () => undefined });
  try {
    for (const topic of [`plain-${seed}`, `compacted-${seed}`]) {
      const byJava = (await Bun.file(join(folder.path, topic)).text()).split("\n").slice(0, -1);
      expect(byJava.length).toBeGreaterThan(10);
      for (const bytes of FETCH_BYTES) expect(await read(log, topic, bytes)).toEqual(byJava);
    }
  } finally {
    await log.close();
  }
}

async function read(log: TaskLog, topic: string, maxBytesPerPartition: number): Promise<string[]> {
  const recorder = new Recorder();
  const consumer = log.consumer({ ...quickOptions(`${topic}-${maxBytesPerPartition}`, [topic]), maxBytesPerPartition });
  await consumer.start(recorder);
  await recorder.until("the assignment", () => recorder.assignments.length > 0);
  const isRead = ({ partition, logEnd }: { partition: number; logEnd: number }): boolean =>
    recorder.batches.some((batch) => batch.partition === partition && batch.nextPosition >= logEnd);
  await recorder.until("the ends", () => recorder.problems.length > 0 || recorder.assignment.partitions.every(isRead));
  await consumer.stop();
  expect(recorder.problems).toEqual([]);
  const hex = (bytes: Uint8Array | null): string => (bytes === null ? "null" : Buffer.from(bytes).toString("hex"));
  return recorder.batches
    .toSorted((a, b) => a.partition - b.partition)
    .flatMap(({ partition, records }) =>
      records.map((record) => {
        const headers = record.headerList!().map(([name, value]) => `${name}=${hex(value)}`);
        return [partition, record.offset, record.timestampMs, hex(record.key), hex(record.value), ...headers].join(" ");
      }),
    );
}
