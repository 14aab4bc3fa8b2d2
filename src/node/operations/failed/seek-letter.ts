/**
 * Searches a dead letter whose batch is not known, as that of an older release, without reading the whole topic. The
 * dead letters of a partition lie in the order of their failures, but most have only the time of the task's original
 * record. So there are two rough orders: that of the positions of the failed records, and that of the times.
 *
 * Example: a reminder that was sent in May has died in June, at orders.later:2:913. Its dead letter lies among those of
 * June. A sample with the dead letter of orders.later:2:700 lies before it, and one with orders.later:2:990 behind it.
 * The search closes in like this, and then reads widening ranges around the place where it ends.
 *
 * It can miss, so it never proves that a dead letter is gone.
 */
import { DeadLetterHeader } from "../../../tasks/records/dead-letter.ts";
import { readFailedAtMs } from "../../../tasks/records/failure-call.ts";
import { readHeaderText } from "../../../tasks/records/headers.ts";
import { backgroundReader, type NamedLog } from "../../../backends/task-log/partition-reader.ts";
import type { LogEnds, TaskRecord } from "../../../backends/task-log/task-log.ts";
import { closeIn, type Sample } from "../../offsets/close-in.ts";

export interface LetterLog {
  readonly log: NamedLog;
  /** By partition. */
  readonly ends: readonly LogEnds[];
  /** Gets each record that is read, and some of them twice. */
  readonly take: (partition: number, deadLetter: TaskRecord) => void;
}

export interface WantedLetter {
  /** Of the record that has failed, as topic:partition:offset. */
  readonly position: string;
  /** When it failed. */
  readonly atMs: number;
  readonly isFound: () => boolean;
  /** How many offsets on each side of a likely place are worth reading. */
  readonly distanceMax: number;
}

/** How far the wanted dead letter is behind this one, in any unit; null if the two cannot be compared. */
type Order = (letter: TaskRecord) => number | null;

/** The sizes of the reads that one sample may take. Kafka returns the first batch whole, however small the limit is. */
const SAMPLE_BYTES = [4_096, 32_768];
/** How many offsets on each side of a likely place are read by the end of each round. */
const DISTANCES = [8, 64, 512, 4_096, 16_384] as const;

export async function seekLetter(letters: LetterLog, wanted: WantedLetter): Promise<void> {
  const [prefix, offset] = splitPosition(wanted.position);
  const byPosition: Order = ({ headers }) => {
    const { laterPosition, origin } = DeadLetterHeader;
    const [other, at] = splitPosition(readHeaderText(headers, laterPosition) || readHeaderText(headers, origin));
    return other === prefix ? offset - at : null;
  };
  const byTime: Order = (letter) => wanted.atMs - readFailedAtMs(letter);
  // A dead letter usually goes to the partition with the number of its task's.
  const likeliest = Number(prefix.split(":")[1]);
  const partitions = [...letters.ends.keys()].sort((a, b) => Number(b === likeliest) - Number(a === likeliest));
  const places: (readonly [partition: number, offset: number])[] = [];
  for (const order of [byPosition, byTime])
    for (const partition of partitions) {
      const place = await findPlace(letters, partition, order, wanted);
      if (wanted.isFound()) return;
      if (place === null) continue;
      places.push([partition, place]);
      await readRange(letters, partition, place - DISTANCES[0], place + DISTANCES[0]);
      if (wanted.isFound()) return;
    }
  for (let round = 1; round < DISTANCES.length && DISTANCES[round]! <= wanted.distanceMax; round++)
    for (const [partition, place] of places) {
      const [near, far] = [DISTANCES[round - 1]!, DISTANCES[round]!];
      await readRange(letters, partition, place - far, place - near);
      if (!wanted.isFound()) await readRange(letters, partition, place + near, place + far);
      if (wanted.isFound()) return;
    }
}

/** Returns the offset at which the dead letter should be, or null if those of the partition cannot be compared with it. */
function findPlace(letters: LetterLog, partition: number, order: Order, wanted: WantedLetter): Promise<number | null> {
  const { logStart, logEnd } = letters.ends[partition]!;
  let hasSample = false;
  return closeIn({ from: logStart, to: logEnd }, async (offset) => {
    const samples = await readSamples(letters, partition, offset, order);
    hasSample ||= samples.length > 0;
    if (!hasSample || wanted.isFound()) return null;
    // One task can fail long after its neighbours, so the median counts.
    return samples.sort((a, b) => a.gap - b.gap)[samples.length >> 1] ?? { offset, gap: NaN };
  });
}

async function readSamples(
  { log, ends, take }: LetterLog,
  partition: number,
  from: number,
  order: Order,
): Promise<Sample[]> {
  const samples: Sample[] = [];
  for (const bytes of SAMPLE_BYTES) {
    if (samples.length > 0 || from >= ends[partition]!.logEnd) break;
    const { records, next } = await backgroundReader(log, partition).read(from, bytes);
    for (const record of records) {
      take(partition, record);
      const gap = order(record);
      if (gap !== null) samples.push({ offset: record.offset, gap });
    }
    from = next;
  }
  return samples;
}

export async function readRange(
  { log, ends, take }: LetterLog,
  partition: number,
  from: number,
  to: number,
): Promise<void> {
  const { logStart, logEnd } = ends[partition]!;
  const parts = backgroundReader(log, partition).readRange(Math.max(logStart, from), Math.min(logEnd, to));
  for await (const { records } of parts) for (const record of records) take(partition, record);
}

function splitPosition(position: string): readonly [topicAndPartition: string, offset: number] {
  const at = position.lastIndexOf(":");
  return [position.slice(0, at), Number(position.slice(at + 1))];
}
