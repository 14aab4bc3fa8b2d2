/** The loads of `bench stages`, as the record batches that Kafka would send. */
import { recordBatch } from "../../test/backends/task-log/kafka/fetch-bytes.ts";
import { BENCH_PARTITIONS, payloadOf } from "../harness/topic.ts";

export interface Load {
  readonly name: string;
  readonly batches: number;
  readonly tasksEach: number;
  readonly everyMs: number;
}

export const LOADS: readonly Load[] = [
  { name: "backlog", batches: 120, tasksEach: 166, everyMs: 2 },
  { name: "lone", batches: 240, tasksEach: 1, everyMs: 50 },
];

/** A record batch as Kafka sends it. */
export interface FetchedBatch {
  readonly atMs: number;
  readonly partition: number;
  readonly position: number;
  readonly bytes: Buffer;
}

export function splitIntoBatches({ batches, tasksEach, everyMs }: Load): FetchedBatch[] {
  return Array.from({ length: batches }, (_, batch) => {
    const position = Math.floor(batch / BENCH_PARTITIONS) * tasksEach;
    const bytes = recordBatch({
      baseOffset: position,
      deltas: [...Array(tasksEach).keys()],
      value: (delta) => JSON.stringify(payloadOf(batch * tasksEach + delta)),
      headers: () => [["task-id", crypto.randomUUID()]],
    });
    return { atMs: batch * everyMs, partition: batch % BENCH_PARTITIONS, position, bytes };
  });
}
