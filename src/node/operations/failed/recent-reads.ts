/**
 * An index reads each record twice: to index it, and to show it. Each read fetches the record's whole batch. For the
 * index of one task, this serves the second read from memory.
 */
import type { NamedLog } from "../../../backends/task-log/partition-reader.ts";
import type { LogPart } from "../../../backends/task-log/task-log.ts";

const PARTS_MAX = 4;
/** So that a record which the retention has deleted is not shown for long. */
const KEPT_MS = 2_000;

export function withRecentReads({ name, topic }: NamedLog): NamedLog {
  const recent: { readonly partition: number; readonly from: number; readonly part: LogPart; readonly atMs: number }[] =
    [];
  const read: NamedLog["topic"]["read"] = async (position, maxWaitMs, bytesMax, partition = 0, recordsWanted) => {
    const { part: known } =
      recent.find(
        ({ from, part, atMs, ...each }) =>
          each.partition === partition &&
          from <= position &&
          position < part.next &&
          performance.now() < atMs + KEPT_MS,
      ) ?? {};
    if (known !== undefined) return { ...known, records: known.records.filter(({ offset }) => offset >= position) };
    const part = await topic.read(position, maxWaitMs, bytesMax, partition, recordsWanted);
    if (recent.push({ partition, from: position, part, atMs: performance.now() }) > PARTS_MAX) recent.shift();
    return part;
  };
  return { name, topic: { read, ends: (partition) => topic.ends(partition) } };
}
