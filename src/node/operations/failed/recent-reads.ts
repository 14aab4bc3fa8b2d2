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
  const recent: { partition: number; from: number; part: LogPart; atMs: number }[] = [];
  const read: NamedLog["topic"]["read"] = async (position, maxWaitMs, bytesMax, partition = 0, recordsWanted) => {
    const fresh = recent.filter((each) => each.partition === partition && performance.now() < each.atMs + KEPT_MS);
    const known = fresh.find(({ from, part }) => from <= position && position < part.next)?.part;
    if (known !== undefined) return { ...known, records: known.records.filter(({ offset }) => offset >= position) };
    const part = await topic.read(position, maxWaitMs, bytesMax, partition, recordsWanted);
    if (recent.push({ partition, from: position, part, atMs: performance.now() }) > PARTS_MAX) recent.shift();
    return part;
  };
  return { name, topic: { read, ends: (partition) => topic.ends(partition) } };
}
