/**
 * Searches a topic from its end. `FailureIndex` finds dead letters with this, because most of the wanted ones are
 * recent.
 */
import { backgroundReader, type NamedLog, rangesBackwards } from "../../task-log/partition-reader.ts";
import type { LogEnds, TaskRecord } from "../../task-log/task-log.ts";

/**
 * Passes the records of all partitions to `take`, roughly the newest first, until `isDone`. The partitions take turns.
 * `expected` is about how many records must be read, and sets the length of the first ranges.
 */
export async function searchBackwards(
  log: NamedLog,
  { ends, expected }: { readonly ends: readonly LogEnds[]; readonly expected: number },
  search: { take(partition: number, record: TaskRecord): void; isDone(): boolean },
): Promise<void> {
  const firstLength = 16 + Math.ceil(expected / ends.length);
  const turns = ends
    .flatMap((each, partition) =>
      Array.from(rangesBackwards(each, firstLength), (range, round) => ({ ...range, partition, round })),
    )
    .sort((a, b) => a.round - b.round);
  for (const { partition, from, to } of turns)
    for await (const { records } of backgroundReader(log, partition).readRange(from, to)) {
      for (const record of records) search.take(partition, record);
      if (search.isDone()) return;
    }
}
