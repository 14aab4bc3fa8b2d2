/** Measures what one Kafka partition can take from one writer, for `bench scale`. */
import type { Stage } from "../harness/stage.ts";
import { median } from "../harness/report.ts";
import type { PartitionSpeed } from "./limits.ts";

const TOPIC = "speed";
const WRITES = 500;
const SMALL_BYTES = 1_000;
const LARGE_BYTES = 65_536;

/** Writes to one partition as a node writes to the journal, one record at a time. */
export async function partitionSpeed({ log, admin }: Stage): Promise<PartitionSpeed> {
  await admin.createTopic(TOPIC, 1);
  const topic = log.journal(TOPIC);
  const msPerWrite = async (bytes: number): Promise<number> => {
    const value = crypto.getRandomValues(new Uint8Array(bytes));
    const times: number[] = [];
    while (times.length < WRITES) {
      const began = performance.now();
      await topic.append([value]);
      times.push(performance.now() - began);
    }
    return median(times);
  };
  try {
    const bytesPerSecond = (LARGE_BYTES * 1_000) / (await msPerWrite(LARGE_BYTES));
    return { bytesPerSecond, writeMs: await msPerWrite(SMALL_BYTES) };
  } finally {
    await topic.close();
  }
}
