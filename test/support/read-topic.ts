/** Reads all records of a topic, from Kafka or the embedded log, with a consumer group of its own. */
import type { RecordHeader, TaskLog } from "../../src/backends/task-log/task-log.ts";

export interface FoundRecord {
  readonly partition: number;
  readonly offset: number;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: Readonly<Record<string, string>>;
  readonly headerList: readonly RecordHeader[];
  readonly timestampMs: number;
}

let readers = 0;

export async function readTopicOf(log: TaskLog, topic: string): Promise<FoundRecord[]> {
  const groupId = `reader-${process.pid}-${++readers}`;
  const admin = log.admin();
  try {
    if ((await admin.describeTopic(topic)) === null) return [];
    const ends = await admin.groupOffsets(groupId, topic);
    const found = new Map<number, FoundRecord[]>(ends.map(({ partition }) => [partition, []]));
    const complete = (): boolean =>
      ends.every(({ partition, logStart, logEnd }) => (found.get(partition)?.length ?? 0) >= logEnd - logStart);
    if (!complete()) await read(log, groupId, topic, found, complete);
    return [...found.values()].flat();
  } finally {
    await admin.close();
  }
}

async function read(
  log: TaskLog,
  groupId: string,
  topic: string,
  into: Map<number, FoundRecord[]>,
  complete: () => boolean,
): Promise<void> {
  const done = Promise.withResolvers<void>();
  const consumer = log.consumer({
    groupId,
    topics: [topic],
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 10_000,
    heartbeatIntervalMs: 1_000,
    maxWaitMs: 50,
    maxBytesPerPartition: 1_048_576,
  });
  await consumer.start({
    onRevoke: async () => undefined,
    onAssign: async ({ partitions }) =>
      partitions.map(({ partition, logStart }) => ({ topic, partition, position: logStart, paused: false })),
    onBatch: ({ partition, records }) => {
      const found = records.map((record) => {
        const { offset, key, value, headers, timestampMs } = record;
        const headerList = record.headerList?.() ?? [];
        return { partition, offset, key, value, headers: texts(headers), headerList, timestampMs };
      });
      into.get(partition)?.push(...found);
      if (complete()) done.resolve();
    },
    onProblem: (_topic, partition, problem) => done.reject(new Error(`${topic}/${partition}: ${problem}`)),
    onReadError: () => undefined,
    onWarning: () => undefined,
    onFatal: (error) => done.reject(error),
  });
  try {
    await done.promise;
  } finally {
    await consumer.stop();
  }
}

function texts(headers: Readonly<Record<string, Uint8Array>>): Record<string, string> {
  const decoder = new TextDecoder();
  return Object.fromEntries(Object.entries(headers).map(([name, bytes]) => [name, decoder.decode(bytes)]));
}
