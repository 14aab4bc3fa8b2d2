/** The test's own clients of the task log: they write the tasks, and read offsets and dead letters. */
import { join } from "node:path";
import { openEmbeddedTaskLog } from "../../../../src/backends/task-log/embedded/embedded-task-log.ts";
import { VouchError } from "../../../../src/util/errors.ts";
import { openKafkaTaskLog } from "../../../../src/backends/task-log/kafka/index.ts";
import { type GroupOffset, toHeaderList, type OutgoingRecord } from "../../../../src/backends/task-log/task-log.ts";
import { DeadLetterHeader, WAITING_SINCE_HEADER } from "../../../../src/tasks/records/dead-letter.ts";
import { WAITING_PARTITION } from "../../../../src/tasks/records/later.ts";
import type { ClusterServers } from "../../../support/cluster-servers.ts";
import { cutPower, type FlushedDisk } from "../../../support/power-cut.ts";
import { type FoundRecord, readTopicOf } from "../../../support/read-topic.ts";
import type { KafkaServer } from "../../../support/servers/kafka.ts";
import { waitUntil } from "../../../support/servers/processes.ts";
import { taskKey, type TaskWork } from "./tasks.ts";

const FEED_MS = 100;
const BATCH = 5_000;
const LED_MS = 60_000;
const ANSWER_MS = 30_000;

type SideTopic = "dead" | "parked" | "later";

/** Whether a task is in `<topic>.later` to move to an idle node (R35), or to wait for its check after a crash. */
function isDiverted({ headers }: FoundRecord): boolean {
  const awaitsCheck = headers[DeadLetterHeader.reason] === "later-unclear" && !headers[DeadLetterHeader.error];
  return awaitsCheck || WAITING_SINCE_HEADER in headers;
}

/** Without `id` the task is recorded under its topic, partition and offset. */
export interface NewTask extends Pick<OutgoingRecord, "key" | "headers" | "timestampMs"> {
  /** Without a partition, the producer chooses one by the key. */
  readonly partition?: number;
  readonly id?: string;
  readonly work?: TaskWork;
  readonly value?: Uint8Array | string | null;
}

/** Describes each task of a load. With `named: false` its record has no task id. Other keys go into the payload. */
export type Load = (index: number) => TaskWork & { named?: boolean; runAt?: number } & Record<string, unknown>;

export interface TopicOptions {
  readonly topics?: readonly string[];
  readonly partitions?: number;
  /** Do not put the cell's name before the names of its topics. Then no other cell may use the same servers. */
  readonly plainTopicNames?: boolean;
  readonly say?: (message: string) => void;
}

export interface CellLocation {
  /** The name of the cell and of its consumer group. */
  readonly name: string;
  readonly folder: string;
  /** Without them, the cell uses the embedded log and coordinator. */
  readonly servers: ClusterServers | undefined;
}

export class CellTopics {
  readonly name: string;
  readonly folder: string;
  readonly topics: readonly string[];
  /** The first topic. */
  readonly topic: string;
  readonly partitions: number;
  protected readonly say: (message: string) => void;
  #servers: ClusterServers | undefined;
  #clients;
  readonly #produced = new Map<string, string[]>();
  /** The keys of a load's tasks by "topic:partition:offset". */
  readonly #byPosition = new Map<string, string>();
  /** The reverse, for the original record of each task. */
  readonly #firstPositions = new Map<string, string>();
  readonly #nextOffsets = new Map<string, number>();
  #feeding: Promise<void> = Promise.resolve();
  #feeds = false;

  protected constructor(
    place: CellLocation,
    { topics = ["tasks"], partitions = 6, plainTopicNames, say }: TopicOptions,
  ) {
    this.name = place.name;
    this.folder = place.folder;
    this.topics = topics.map((topic) => (plainTopicNames ? topic : `${place.name}-${topic}`));
    this.topic = this.topics[0]!;
    this.partitions = partitions;
    this.say = say ?? (() => undefined);
    this.#servers = place.servers;
    this.#clients = this.#connect();
  }

  #connect() {
    const log =
      this.#servers === undefined
        ? openEmbeddedTaskLog({ directory: join(this.folder, "data") })
        : openKafkaTaskLog({ brokers: [this.#servers.kafka.brokers], clientId: this.name, onWarning: this.say });
    return { log, admin: log.admin(), producer: log.producer() };
  }

  get servers(): ClusterServers {
    if (this.#servers === undefined) throw new Error("an embedded cell has no servers");
    return this.#servers;
  }

  /** The options with which a node finds the task log and the coordinator. */
  protected get backends(): object {
    if (this.#servers === undefined) return { dataDir: join(this.folder, "data") };
    return { kafkaBrokers: this.#servers.kafka.brokers, zookeeper: this.#servers.zookeeper.address, cell: this.name };
  }

  async createTopic(topic: string, partitions: number): Promise<void> {
    const { admin } = this.#clients;
    await admin.createTopic(topic, partitions);
    // A busy broker needs some seconds until it leads all partitions of a large topic.
    const isLed = async (): Promise<boolean> => (await admin.groupOffsets(this.name, topic).catch(() => null)) !== null;
    await waitUntil(`leaders of ${topic}`, isLed, LED_MS, 200);
  }

  async produce(tasks: readonly NewTask[], topic = this.topic): Promise<void> {
    const records = tasks.map(({ id, work = {}, value = JSON.stringify(work), key = null, headers, ...record }) => {
      const named = id === undefined ? [] : [["task-id", id] as const];
      return { ...record, key, value, headers: [...toHeaderList(headers), ...named] };
    });
    await this.#clients.producer.send(topic, records);
    for (const { id } of tasks) if (id !== undefined) this.producedIn(topic).push(id);
  }

  /** Returns the task ids: `<name>-0`, `<name>-1` and so on. */
  async produceMany(name: string, count: number, work?: TaskWork): Promise<string[]> {
    const ids = Array.from({ length: count }, (_, index) => `${name}-${index}`);
    const tasks = ids.map((id, index) => ({ partition: index % this.partitions, id, work }));
    for (let from = 0; from < count; from += BATCH) await this.produce(tasks.slice(from, from + BATCH));
    return ids;
  }

  /**
   * Produces the topic's next tasks `task-<index>`, round the partitions. No other program may write into the topic.
   */
  async load(count: number, load: Load = () => ({}), topic = this.topic): Promise<void> {
    const next = (): OutgoingRecord => {
      const index = this.producedIn(topic).length;
      const name = `task-${index}`;
      this.producedIn(topic).push(taskKey(topic, name));
      const { named = true, runAt, ...work } = load(index);
      const headers = { ...(named && { "task-id": name }), ...(runAt !== undefined && { "run-at": `${runAt}` }) };
      return { ...this.#recordOf(topic, index % this.partitions, name, work), headers };
    };
    for (let left = count; left > 0; left -= BATCH)
      await this.#clients.producer.send(topic, Array.from({ length: Math.min(BATCH, left) }, next));
  }

  /** Produces the first tasks of a load again, each in another partition. Their payloads must have had only a name. */
  async loadAgain(count: number): Promise<void> {
    const again = (_: unknown, index: number): OutgoingRecord =>
      this.#recordOf(this.topic, (index + 1) % this.partitions, `task-${index}`, {});
    await this.#clients.producer.send(this.topic, Array.from({ length: count }, again));
  }

  #recordOf(topic: string, partition: number, name: string, work: TaskWork): OutgoingRecord {
    const position = `${topic}:${partition}:${this.takeOffsets(partition, 1, topic)}`;
    const key = taskKey(topic, name);
    this.#byPosition.set(position, key);
    if (!this.#firstPositions.has(key)) this.#firstPositions.set(key, position);
    return { partition, value: JSON.stringify({ name, ...work }), headers: { "task-id": name } };
  }

  /** Notes that the partition's next offsets are used. Returns the first of them. */
  takeOffsets(partition: number, count: number, topic = this.topic): number {
    const first = this.#nextOffsets.get(`${topic}:${partition}`) ?? 0;
    this.#nextOffsets.set(`${topic}:${partition}`, first + count);
    return first;
  }

  feed(perSecond: number, load: Load, most = Number.POSITIVE_INFINITY): void {
    this.#feeds = true;
    const began = performance.now();
    const first = this.produced;
    const keepFeeding = async (): Promise<void> => {
      while (this.#feeds && this.produced < most) {
        const due = first + Math.floor(((performance.now() - began) * perSecond) / 1_000);
        await this.load(Math.min(due, most) - this.produced, load);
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
    return this.producedIn(this.topic).length;
  }

  producedIn(topic: string): string[] {
    return this.#produced.get(topic) ?? this.#produced.set(topic, []).get(topic)!;
  }

  allProduced(): string[] {
    return this.topics.flatMap((topic) => this.producedIn(topic));
  }

  taskAt(position: string): string | undefined {
    return this.#byPosition.get(position);
  }

  /** Returns the position of the task's original record, as "topic:partition:offset". */
  positionOf(name: string, topic = this.topic): string {
    return this.#firstPositions.get(taskKey(topic, name))!;
  }

  /** The broker loses everything written since `disk` was copied, also the group's offsets. */
  async cutPower(disk: FlushedDisk): Promise<void> {
    await cutPower(this.servers.kafka, disk);
    // The broker has lost the sequence numbers of the old producer too, so make a new producer.
    await this.#clients.producer.close();
    this.#clients.producer = this.#clients.log.producer();
    for (const topic of this.topics)
      for (const { partition, logEnd } of await this.offsets(topic))
        this.#nextOffsets.set(`${topic}:${partition}`, logEnd);
  }

  /** From now on, the test's own clients and all new nodes use this broker. The topics must already exist on it. */
  async moveTo(kafka: KafkaServer): Promise<void> {
    await this.#clients.log.close();
    this.#servers = { ...this.servers, kafka };
    this.#clients = this.#connect();
  }

  async offsets(topic = this.topic): Promise<readonly GroupOffset[]> {
    for (const limitAt = performance.now() + ANSWER_MS; ; await Bun.sleep(200)) {
      try {
        return await this.#clients.admin.groupOffsets(this.name, topic);
      } catch (error) {
        // A busy broker can be unable to answer for a moment.
        if (!(error instanceof VouchError && error.retriable) || performance.now() > limitAt) throw error;
      }
    }
  }

  async lag(partition: number): Promise<number> {
    const offset = (await this.offsets()).find((each) => each.partition === partition);
    return (offset?.logEnd ?? 0) - (offset?.committed ?? 0);
  }

  async progress(): Promise<{ committed: number; lag: number }> {
    const offsets = (await Promise.all(this.topics.map((topic) => this.offsets(topic)))).flat();
    const sum = (of: (offset: GroupOffset) => number): number => offsets.reduce((all, each) => all + of(each), 0);
    return {
      committed: sum(({ committed, logStart }) => (committed ?? logStart) - logStart),
      lag: sum(({ committed, logStart, logEnd }) => logEnd - (committed ?? logStart)),
    };
  }

  /** Whether a diverted task is not committed yet. The task topic does not show it: its original is committed. */
  async hasDivertedTasks(): Promise<boolean> {
    for (const topic of this.topics) {
      if ((await this.written("later", topic)) === 0) continue;
      // The commits are read first, because a task that moves on is written before its last record is committed.
      const offsets = await this.offsets(`${topic}.later`);
      const committed = new Map(offsets.map(({ partition, committed }) => [partition, committed ?? 0]));
      const records = await this.readSideTopic("later", topic);
      const keyOf = ({ key }: FoundRecord): string => Buffer.from(key ?? []).toString();
      const deleted = new Set(records.filter(({ value }) => value === null).map(keyOf));
      // A waiting record gets its tombstone when its copy is in a due partition.
      const isOpen = (record: FoundRecord): boolean =>
        record.partition === WAITING_PARTITION
          ? !deleted.has(keyOf(record))
          : record.offset >= committed.get(record.partition)!;
      if (records.some((record) => isDiverted(record) && isOpen(record))) return true;
    }
    return false;
  }

  /** Returns how many records the nodes have written beside the topic. It costs less than `setAside`. */
  async written(kind: SideTopic, topic = this.topic): Promise<number> {
    return (await this.offsets(`${topic}.${kind}`)).reduce((sum, { logEnd }) => sum + logEnd, 0);
  }

  readSideTopic(kind: SideTopic, topic = this.topic): Promise<FoundRecord[]> {
    return readTopicOf(this.#clients.log, `${topic}.${kind}`);
  }

  /** Returns the keys of a load's tasks that are in `.dead`, `.parked` or `.later`, with the reason. */
  async readSideTopicReasons(kind: SideTopic): Promise<Map<string, string>> {
    const found = new Map<string, string>();
    for (const topic of this.topics) {
      for (const { value, headers } of await this.readSideTopic(kind, topic)) {
        const reason = headers[DeadLetterHeader.reason];
        // `.later` also has snapshots and tombstones, which are no tasks.
        if (kind === "later" && reason === undefined) continue;
        const { name } = JSON.parse(new TextDecoder().decode(value ?? undefined)) as TaskWork;
        found.set(taskKey(topic, name!), reason!);
      }
    }
    return found;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stopFeeding().catch(() => undefined);
    await this.#clients.log.close();
  }
}
