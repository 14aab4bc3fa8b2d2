import { join } from "node:path";
import { LetterHeader } from "../../src/tasks/letter.ts";
import { VouchError } from "../../src/support/errors.ts";
import { openEmbeddedTaskLog } from "../../src/embedded/task-log/embedded-task-log.ts";
import { openKafkaTaskLog } from "../../src/task-log/kafka/index.ts";
import type { GroupOffset, OutgoingRecord, TaskAdmin, TaskLog, TaskProducer } from "../../src/task-log/task-log.ts";
import type { ClusterServers } from "../support/cluster-servers.ts";
import type { KafkaServer } from "../support/servers/kafka.ts";
import { waitUntil } from "../support/servers/processes.ts";
import { cutPower, type FlushedDisk } from "../support/power-cut.ts";
import { readTopicOf } from "../support/read-topic.ts";
import { abortTransaction } from "./aborted-transaction.ts";
import { taskKey, type TaskPayload } from "./tasks.ts";

const FEED_MS = 100;
const PRODUCE_BATCH = 5_000;
const LED_MS = 60_000;
const ANSWER_MS = 30_000;

type LetterTopic = "dead" | "parked" | "later";

interface TaskHeaders {
  /** If false, the record has no task id. */
  readonly named?: boolean;
  readonly runAt?: number;
}

export type TaskWork = (index: number) => Omit<TaskPayload, "name"> & TaskHeaders & Readonly<Record<string, unknown>>;

export const MIXED_WORK: TaskWork = (index) => ({ ms: 100 + ((index * 37) % 400) });

export interface TopicOptions {
  /** The name of the consumer group, and the prefix of the topic names. */
  readonly name: string;
  readonly folder: string;
  readonly topics?: readonly string[];
  readonly partitions?: number;
  /** Use the topic names without a prefix. Then no other case may use the same servers. */
  readonly plainTopicNames?: boolean;
  readonly servers?: ClusterServers;
  readonly say: (message: string) => void;
}

export class CaseTopics {
  readonly name: string;
  readonly topics: readonly string[];
  readonly partitions: number;
  readonly dataDir: string;
  #servers: ClusterServers | undefined;
  #log: TaskLog;
  #admin: TaskAdmin;
  #producer: TaskProducer;
  readonly #produced: ReadonlyMap<string, string[]>;
  /** Task keys by "topic:partition:offset". */
  readonly #byPosition = new Map<string, string>();
  /** The reverse, for the first record of each task. */
  readonly #firstPositions = new Map<string, string>();
  readonly #nextOffsets = new Map<string, number>();
  #feeding: Promise<void> = Promise.resolve();
  #feeds = false;

  protected constructor({
    name,
    folder,
    servers,
    topics = ["tasks"],
    partitions = 6,
    plainTopicNames = false,
    say,
  }: TopicOptions) {
    this.name = name;
    this.topics = topics.map((topic) => (plainTopicNames ? topic : `${name}-${topic}`));
    this.partitions = partitions;
    this.dataDir = join(folder, "data");
    this.#servers = servers;
    this.#produced = new Map(this.topics.map((topic) => [topic, []]));
    this.#log =
      servers === undefined
        ? openEmbeddedTaskLog({ directory: this.dataDir })
        : openKafkaTaskLog({ brokers: [servers.kafka.brokers], clientId: name, onWarning: say });
    this.#admin = this.#log.admin();
    this.#producer = this.#log.producer();
  }

  get servers(): ClusterServers {
    if (this.#servers === undefined) throw new Error("an embedded cell has no servers");
    return this.#servers;
  }

  protected async createTopics(): Promise<void> {
    for (const topic of this.topics) {
      await this.#admin.createTopic(topic, this.partitions);
      // A busy broker needs some seconds until it leads all partitions of a large topic.
      const isLed = (): Promise<boolean> =>
        this.#admin.groupOffsets(this.name, topic).then(
          () => true,
          () => false,
        );
      await waitUntil(`leaders of ${topic}`, isLed, LED_MS, 200);
    }
  }

  async produce(count: number, work: TaskWork = () => ({}), topic = this.topics[0]!): Promise<void> {
    for (let left = count; left > 0; left -= PRODUCE_BATCH) {
      const records = Array.from({ length: Math.min(PRODUCE_BATCH, left) }, () => this.#newTask(topic, work));
      await this.#producer.send(topic, records);
    }
  }

  #newTask(topic: string, work: TaskWork): OutgoingRecord {
    const produced = this.#produced.get(topic)!;
    const index = produced.length;
    const name = `task-${index}`;
    produced.push(taskKey(topic, name));
    const { named = true, runAt, ...does } = work(index);
    const headers = { ...(named ? { "task-id": name } : {}), ...(runAt === undefined ? {} : { "run-at": `${runAt}` }) };
    return { ...this.#recordOf(topic, index % this.partitions, { name, ...does }), headers };
  }

  #recordOf(topic: string, partition: number, payload: TaskPayload): OutgoingRecord {
    const { name } = payload;
    // No other program writes into the topic, so each record gets the next offset of its partition.
    const place = `${topic}:${partition}`;
    const offset = this.#nextOffsets.get(place) ?? 0;
    this.#nextOffsets.set(place, offset + 1);
    const [position, key] = [`${place}:${offset}`, taskKey(topic, name)];
    this.#byPosition.set(position, key);
    if (!this.#firstPositions.has(key)) this.#firstPositions.set(key, position);
    return { partition, value: JSON.stringify(payload), headers: { "task-id": name } };
  }

  /**
   * Produces the first `count` tasks again, each in another partition. Works only for tasks that were produced without
   * `work`, because the payloads must be equal.
   */
  async produceAgain(count: number): Promise<void> {
    const topic = this.topics[0]!;
    const records = Array.from({ length: count }, (_, index) =>
      this.#recordOf(topic, (index + 1) % this.partitions, { name: `task-${index}` }),
    );
    await this.#producer.send(topic, records);
  }

  feed(perSecond: number, work: TaskWork, most = Number.POSITIVE_INFINITY): void {
    this.#feeds = true;
    const began = performance.now();
    const first = this.produced;
    const keepFeeding = async (): Promise<void> => {
      while (this.#feeds && this.produced < most) {
        const due = first + Math.floor(((performance.now() - began) * perSecond) / 1_000);
        await this.produce(Math.min(due, most) - this.produced, work);
        await Bun.sleep(FEED_MS);
      }
    };
    this.#feeding = keepFeeding();
    this.#feeding.catch(() => undefined); // `stopFeeding` reports the error
  }

  async stopFeeding(): Promise<void> {
    this.#feeds = false;
    await this.#feeding;
  }

  /** The number of tasks in the first topic only. */
  get produced(): number {
    return this.#produced.get(this.topics[0]!)!.length;
  }

  producedIn(topic: string): readonly string[] {
    return this.#produced.get(topic)!;
  }

  allProduced(): string[] {
    return [...this.#produced.values()].flat();
  }

  taskAt(position: string): string | undefined {
    return this.#byPosition.get(position);
  }

  /** Returns the place of the task's first record, as "topic:partition:offset". */
  placeOf(name: string, topic = this.topics[0]!): string {
    return this.#firstPositions.get(taskKey(topic, name))!;
  }

  async leaveGap(partition: number, offsets: number): Promise<void> {
    const topic = this.topics[0]!;
    const gone = await abortTransaction(this.servers.kafka.brokers, topic, partition, offsets);
    const place = `${topic}:${partition}`;
    this.#nextOffsets.set(place, (this.#nextOffsets.get(place) ?? 0) + gone);
  }

  /** The broker loses everything written since `disk` was copied, also the group's offsets. */
  async cutPower(disk: FlushedDisk): Promise<void> {
    await cutPower(this.servers.kafka, disk);
    // The broker has lost the sequence numbers of the old producer too, so make a new producer.
    await this.#producer.close();
    this.#producer = this.#log.producer();
    for (const topic of this.topics) {
      for (const { partition, logEnd } of await this.offsets(topic)) {
        this.#nextOffsets.set(`${topic}:${partition}`, logEnd);
      }
    }
  }

  /** From now on, the test's own clients and all new nodes use this broker. The topics must already exist on it. */
  async moveTo(kafka: KafkaServer): Promise<void> {
    await this.#log.close();
    this.#servers = { ...this.servers, kafka };
    this.#log = openKafkaTaskLog({ brokers: [kafka.brokers], clientId: this.name, onWarning: () => undefined });
    this.#admin = this.#log.admin();
    this.#producer = this.#log.producer();
  }

  async offsets(topic = this.topics[0]!): Promise<readonly GroupOffset[]> {
    const limitAt = performance.now() + ANSWER_MS;
    for (;;) {
      try {
        return await this.#admin.groupOffsets(this.name, topic);
      } catch (error) {
        // A busy broker can be unable to answer for a moment.
        if (!(error instanceof VouchError && error.retriable) || performance.now() > limitAt) throw error;
        await Bun.sleep(200);
      }
    }
  }

  async progress(): Promise<{ committed: number; lag: number }> {
    const offsets = (await Promise.all(this.topics.map((topic) => this.offsets(topic)))).flat();
    const sum = (of: (offset: GroupOffset) => number): number => offsets.reduce((all, each) => all + of(each), 0);
    return {
      committed: sum(({ committed, logStart }) => (committed ?? logStart) - logStart),
      lag: sum(({ committed, logStart, logEnd }) => logEnd - (committed ?? logStart)),
    };
  }

  /** Returns how many records the nodes have written beside the first topic. It costs less than `letters`. */
  async written(kind: LetterTopic): Promise<number> {
    const offsets = await this.offsets(`${this.topics[0]!}.${kind}`);
    return offsets.reduce((sum, { logEnd }) => sum + logEnd, 0);
  }

  /** Returns task keys with the reason why the task is in `<topic>.dead`, `.parked` or `.later`. */
  async letters(kind: LetterTopic): Promise<Map<string, string>> {
    const found = new Map<string, string>();
    const text = new TextDecoder();
    for (const topic of this.topics) {
      for (const { value, headers } of await readTopicOf(this.#log, `${topic}.${kind}`)) {
        const { name } = JSON.parse(text.decode(value ?? undefined)) as TaskPayload;
        found.set(taskKey(topic, name), headers[LetterHeader.reason]!);
      }
    }
    return found;
  }

  protected async closeLog(): Promise<void> {
    await this.stopFeeding().catch(() => undefined);
    await this.#log.close();
  }
}
