/**
 * The kafkajs consumer of two contestants. It fetches while its handlers run, fills its slots from all its partitions,
 * and commits only whole batches that have finished. It fetches as much at a time as a node does by default.
 */
import { type Consumer, Kafka, type KafkaMessage, logLevel } from "kafkajs";
import "../harness/calm-kafkajs.ts";
import type { Job } from "../harness/job.ts";

const COMMIT_EVERY_MS = 100;
const READ_AHEAD = 10_000;

/** The slot is free when the promise resolves. `finish` says that the message may be committed. */
export type Handle = (message: KafkaMessage, finish: () => void) => Promise<void>;

interface Batch {
  readonly partition: number;
  readonly messages: readonly KafkaMessage[];
  readonly finish: () => void;
  started: number;
  finished: number;
}

class Slots {
  readonly #handle: Handle;
  readonly #waiting: Batch[] = [];
  #free: number;
  #unstarted = 0;
  #batchStarted = Promise.withResolvers<void>();

  constructor(count: number, handle: Handle) {
    this.#free = count;
    this.#handle = handle;
  }

  /** Resolves when there is room for another batch. */
  async add(batch: Batch): Promise<void> {
    this.#waiting.push(batch);
    this.#unstarted += batch.messages.length;
    while (this.#free > 0 && this.#unstarted > 0) void this.#work();
    while (this.#unstarted > READ_AHEAD) await this.#batchStarted.promise;
  }

  async #work(): Promise<void> {
    this.#free--;
    for (let batch = this.#waiting[0]; batch !== undefined; batch = this.#waiting[0]) {
      const message = batch.messages[batch.started++]!;
      this.#unstarted--;
      if (batch.started === batch.messages.length) {
        this.#waiting.shift();
        this.#batchStarted.resolve();
        this.#batchStarted = Promise.withResolvers();
      }
      await this.#handle(message, batch.finish);
    }
    this.#free++;
  }
}

/** Never resolves. */
export async function consume({ name, topic, brokers, slots: count }: Job, handle: Handle): Promise<void> {
  process.on("SIGTERM", () => process.exit(0));
  const consumer = new Kafka({ brokers: [brokers!], logLevel: logLevel.ERROR }).consumer({ groupId: name });
  consumer.on(consumer.events.CRASH, () => process.exit(1));
  const slots = new Slots(count, handle);
  const uncommitted: Batch[] = [];
  await consumer.connect();
  await consumer.subscribe({ topics: [topic], fromBeginning: true });
  await consumer.run({
    autoCommit: false,
    eachBatch({ batch: { partition, messages } }) {
      const batch: Batch = {
        partition,
        messages,
        started: 0,
        finished: 0,
        finish: () => {
          batch.finished++;
        },
      };
      uncommitted.push(batch);
      return slots.add(batch);
    },
  });
  for (;;) {
    await Bun.sleep(COMMIT_EVERY_MS);
    await commitFinished(consumer, topic, uncommitted);
  }
}

async function commitFinished(consumer: Consumer, topic: string, batches: Batch[]): Promise<void> {
  const unfinished = batches.findIndex(({ finished, messages }) => finished < messages.length);
  const finished = batches.splice(0, unfinished === -1 ? batches.length : unfinished);
  const positions = new Map(
    finished.map(({ partition, messages }) => [partition, Number(messages.at(-1)!.offset) + 1]),
  );
  if (positions.size === 0) return;
  await consumer.commitOffsets([...positions].map(([partition, next]) => ({ topic, partition, offset: String(next) })));
}
