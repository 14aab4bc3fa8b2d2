/** The topic that most benchmarks read, and how it is filled. */
import type { OutgoingRecord, TaskLog } from "../../src/backends/task-log/task-log.ts";

export const BENCH_TOPIC = "bench";
export const BENCH_PARTITIONS = 6;
export const VALUE_BYTES = 100;

/** The records of one partition in one batch of Kafka, however many partitions there are. */
const BATCH_RECORDS = 166;
const TEXT_BYTES = VALUE_BYTES - JSON.stringify({ n: 0, text: "" }).length + 1;

/** The task ids of the records. */
type Ids = "none" | "numbered" | "uuid";

interface Backlog {
  readonly topic?: string;
  readonly partitions?: number;
}

/** Has `VALUE_BYTES` as JSON. */
export function payloadOf(n: number): { readonly n: number; readonly text: string } {
  return { n, text: "x".repeat(TEXT_BYTES - String(n).length) };
}

export function recordOf(n: number, ids: Ids, { partitions = BENCH_PARTITIONS }: Backlog = {}): OutgoingRecord {
  return {
    partition: n % partitions,
    value: JSON.stringify(payloadOf(n)),
    headers: ids === "none" ? {} : { "task-id": ids === "uuid" ? crypto.randomUUID() : `task-${n}` },
  };
}

export async function fillTopic(log: TaskLog, records: number, ids: Ids, backlog: Backlog = {}): Promise<void> {
  const { topic = BENCH_TOPIC, partitions = BENCH_PARTITIONS } = backlog;
  const admin = log.admin();
  const producer = log.producer();
  try {
    await admin.createTopic(topic, partitions);
    let sending: Promise<void> = Promise.resolve();
    for (let first = 0; first < records; first += BATCH_RECORDS * partitions) {
      const length = Math.min(BATCH_RECORDS * partitions, records - first);
      const batches = Array.from({ length }, (_, index) => recordOf(first + index, ids, backlog));
      batches.sort((left, right) => left.partition! - right.partition!);
      await sending;
      sending = producer.send(topic, batches);
    }
    await sending;
  } finally {
    await producer.close();
    await admin.close();
  }
}
