/** Finds a time in a dead-letter topic, whose records lie roughly in the order of their failures. */
import { readFailedAtMs } from "../../records/failure-call.ts";
import { backgroundReader, type NamedLog } from "../../task-log/partition-reader.ts";
import type { LogEnds } from "../../task-log/task-log.ts";

const FEW_RECORDS = 16;
/** Kafka returns the first batch whole, however small the limit is. */
export const SAMPLE_BYTES = 1_024;

/** Returns the partition's ends, and an offset near the dead letters of this time. */
export async function bisectByTime(
  log: NamedLog,
  partition: number,
  atMs: number,
): Promise<LogEnds & { readonly offset: number }> {
  const ends = await log.topic.ends(partition);
  let { logStart: from, logEnd: to } = ends;
  while (to - from > FEW_RECORDS) {
    const middle = Math.floor((from + to) / 2);
    const [letter] = (await backgroundReader(log, partition).read(middle, SAMPLE_BYTES)).records;
    if (letter === undefined || readFailedAtMs(letter) <= atMs) from = middle;
    else to = middle;
  }
  return { ...ends, offset: from };
}
