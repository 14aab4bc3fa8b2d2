/**
 * A task log in memory. It is as fast as possible, so that a benchmark measures the node and not the log. It never
 * rebalances and never fails.
 */
import {
  type Assignment,
  type CommitOutcome,
  type ConsumerHandlers,
  type LogPart,
  type DirectTopic,
  NO_HEADERS,
  type TaskConsumer,
  type TaskLog,
  type TaskRecord,
  type TopicDurability,
} from "../../src/backends/task-log/task-log.ts";
import { WakeUp } from "../../src/util/waiting.ts";

const BATCH_RECORDS = 2_048;
const GENERATION = 1;

export class MemoryTopic {
  readonly name: string;
  readonly partitions: readonly (readonly TaskRecord[])[];
  readonly committed: number[];
  readonly members: MemoryConsumer[] = [];
  readonly journal = new MemoryJournal();
  readonly membersMax: number;

  constructor(name: string, partitions: number, records: number, members: number, value: Uint8Array) {
    this.name = name;
    this.membersMax = members;
    const timestampMs = Date.now();
    this.partitions = Array.from({ length: partitions }, (_, partition) =>
      Array.from({ length: Math.ceil((records - partition) / partitions) }, (__, offset) => {
        return { offset, key: null, value, headers: NO_HEADERS, timestampMs };
      }),
    );
    this.committed = this.partitions.map(() => 0);
  }

  get committedSum(): number {
    return this.committed.reduce((sum, position) => sum + position, 0);
  }

  join(member: MemoryConsumer): void {
    this.members.push(member);
    if (this.members.length < this.membersMax) return;
    for (const [index, each] of this.members.entries()) {
      void each.begin(this.partitions.map((_, at) => at).filter((at) => at % this.membersMax === index));
    }
  }
}

class MemoryJournal implements DirectTopic {
  readonly #records: TaskRecord[] = [];
  readonly #wakeUp = new WakeUp();

  async append(values: readonly Uint8Array[]): Promise<number> {
    for (const value of values)
      this.#records.push({
        offset: this.#records.length,
        key: null,
        value: value.slice(),
        headers: NO_HEADERS,
        timestampMs: Date.now(),
      });
    this.#wakeUp.wake();
    return this.#records.length;
  }

  async read(position: number, maxWaitMs: number): Promise<LogPart> {
    if (position === this.#records.length) await this.#wakeUp.wait(maxWaitMs);
    const records = this.#records.slice(position);
    return { records, next: position + records.length, ...(await this.ends()) };
  }

  async ends(): Promise<{ logStart: number; logEnd: number }> {
    return { logStart: 0, logEnd: this.#records.length };
  }

  async close(): Promise<void> {
    // Nothing to close: all nodes of a benchmark share this journal.
  }
}

class MemoryConsumer implements TaskConsumer {
  readonly #topic: MemoryTopic;
  readonly #positions = new Map<number, number>();
  readonly #paused = new Set<number>();
  #handlers: ConsumerHandlers | null = null;
  #pump: ReturnType<typeof setImmediate> | null = null;
  #stopped = false;

  constructor(topic: MemoryTopic) {
    this.#topic = topic;
  }

  async start(handlers: ConsumerHandlers): Promise<void> {
    this.#handlers = handlers;
    await handlers.onRevoke();
    this.#topic.join(this);
  }

  subscribe(): void {
    throw new Error("a benchmark has one topic");
  }

  async begin(partitions: readonly number[]): Promise<void> {
    const { name } = this.#topic;
    const assignment: Assignment = {
      generation: GENERATION,
      memberId: "member",
      partitions: partitions.map((partition) => {
        const logEnd = this.#topic.partitions[partition]?.length ?? 0;
        return { topic: name, partition, committed: null, metadata: "", logStart: 0, logEnd };
      }),
    };
    for (const { partition, position, paused } of (await this.#handlers?.onAssign(assignment)) ?? []) {
      this.#positions.set(partition, position);
      if (paused) this.#paused.add(partition);
    }
    this.#schedule();
  }

  async commit(
    _generation: number,
    commits: readonly { partition: number; position: number }[],
  ): Promise<CommitOutcome> {
    await new Promise((resolve) => setImmediate(resolve));
    for (const { partition, position } of commits) this.#topic.committed[partition] = position;
    return { outcome: "committed" };
  }

  pause(_topic: string, partition: number): void {
    this.#paused.add(partition);
  }

  resume(_topic: string, partition: number): void {
    this.#paused.delete(partition);
    this.#schedule();
  }

  seek(_topic: string, partition: number, position: number): void {
    this.#positions.set(partition, position);
    this.#schedule();
  }

  async stop(): Promise<void> {
    if (this.#stopped) return;
    this.#stopped = true;
    if (this.#pump !== null) clearImmediate(this.#pump);
    await this.#handlers?.onRevoke();
  }

  #schedule(): void {
    if (this.#stopped) return;
    this.#pump ??= setImmediate(() => {
      this.#pump = null;
      if (this.#deliver()) this.#schedule();
    });
  }

  #deliver(): boolean {
    let any = false;
    for (const [partition, position] of this.#positions) {
      const all = this.#topic.partitions[partition] ?? [];
      if (this.#paused.has(partition) || position >= all.length || this.#stopped) continue;
      const records = all.slice(position, position + BATCH_RECORDS);
      const nextPosition = position + records.length;
      this.#positions.set(partition, nextPosition);
      any = true;
      this.#handlers?.onBatch({
        topic: this.#topic.name,
        partition,
        generation: GENERATION,
        fetchedFrom: position,
        nextPosition,
        leaderEpoch: 0,
        logEnd: all.length,
        records,
        bytes: 0,
      });
    }
    return any;
  }
}

const KEEPS_ALL: TopicDurability = {
  replicas: null,
  minInSyncReplicas: null,
  retentionMs: -1,
  retentionBytes: -1,
  cleanupPolicy: null,
  recordBytesMax: null,
};

export function memoryLog(topic: MemoryTopic): TaskLog {
  return {
    consumer: () => new MemoryConsumer(topic),
    producer: () => ({ send: async () => undefined, close: async () => undefined }),
    admin: () => ({
      describeTopic: async (name) => ({ topic: name, partitions: Math.max(2, topic.partitions.length) }),
      describeDurability: async (names) => new Map(names.map((name) => [name, KEEPS_ALL])),
      createTopic: async () => undefined,
      logEnds: async () => [],
      groupCommits: async () => [],
      groupOffsets: async () => [],
      close: async () => undefined,
    }),
    journal: () => topic.journal,
    close: async () => undefined,
  };
}
