/**
 * Moves records of one `<topic>.later` from partition 0 to the other partitions when they are due. The node that owns
 * partition 0 does this. If it dies meanwhile, a record can move twice. Then the second is a duplicate of the first.
 */
import { describeError, mayBeOneRecord, NewerFormatError } from "../errors.ts";
import { deletionOf, dueAtOf, duePartitionOf, endedBy, toDue, WAITING } from "../execution/later.ts";
import type { JournalPart, JournalTopic, OutgoingRecord, TaskProducer, TaskRecord } from "../task-log/task-log.ts";
import type { RuntimeLog } from "./options.ts";
import { WaitingTasks } from "./waiting-tasks.ts";

export interface LaterTopicOptions {
  readonly name: string;
  readonly duePartitions: number;
  readonly group: string;
  readonly topic: JournalTopic;
  readonly producer: TaskProducer;
  /** The cell's time, in milliseconds since 1970. */
  readonly nowMs: () => number;
  readonly onFatal?: (error: Error) => void;
  readonly log: RuntimeLog;
}

const LOOK_MS = 1_000;
const AGAIN_MS = 1_000;
const REFUSED_AGAIN_MS = 10_000;
const RECORDS_MAX = 500;
const BYTES_MAX = 2 * 1024 * 1024;

export class LaterTopic {
  readonly #options: LaterTopicOptions;
  readonly #waiting = new WaitingTasks();
  readonly #running: Promise<void>;
  /** Deletions of records that have moved. They are not written yet. */
  #deletions: OutgoingRecord[] = [];
  /** Why Kafka refused the copy of a due record, by the record's offset. */
  readonly #refused = new Map<number, string>();
  #closed = false;
  trouble = "";

  constructor(options: LaterTopicOptions) {
    this.#options = options;
    this.#running = this.#run();
  }

  get count(): number {
    return this.#waiting.count;
  }

  async close(): Promise<void> {
    this.#closed = true;
    await this.#options.topic.close();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { name, topic } = this.#options;
    let position = -1;
    while (!this.#closed) {
      try {
        if (position < 0) position = (await topic.ends()).logStart;
        const untilDueMs = this.#waiting.nextMs - this.#options.nowMs();
        const part = await topic.read(position, Math.min(LOOK_MS, Math.max(1, untilDueMs)));
        if (part.logEnd < position) {
          this.#waiting.clear(); // the log lost its end
          this.#refused.clear();
          position = -1;
          continue;
        }
        this.#take(part);
        position = Math.max(part.next, part.logStart);
        if (position >= part.logEnd) await this.#moveDue();
        const [why] = this.#refused.values();
        this.#tell(why === undefined ? "" : `${this.#refused.size} tasks that are due in ${name} must wait: ${why}`);
      } catch (error) {
        if (this.#closed) return;
        if (error instanceof NewerFormatError) return this.#options.onFatal?.(error);
        this.#tell(`tasks that are due in ${name} must wait: ${describeError(error)}`);
        await Bun.sleep(AGAIN_MS);
      }
    }
  }

  #tell(trouble: string): void {
    if (trouble !== "" && this.trouble === "") this.#options.log("error", trouble, { alarm: "later" });
    if (trouble === "" && this.trouble !== "")
      this.#options.log("info", `${this.#options.name} works again`, { alarm: "later", over: true });
    this.trouble = trouble;
  }

  #take({ records }: JournalPart): void {
    for (const record of records) {
      const dueAtMs = dueAtOf(record, this.#options.group);
      if (dueAtMs !== null) this.#waiting.add(record.offset, dueAtMs);
      else this.#forget(endedBy(record));
    }
  }

  async #moveDue(): Promise<void> {
    const { name, producer } = this.#options;
    const offsets = this.#waiting.due(this.#options.nowMs(), RECORDS_MAX);
    if (offsets.length > 0) {
      const { records, missing } = await this.#read(offsets);
      if (records.length > 0) await this.#move(records);
      for (const offset of missing) this.#forget(offset);
    }
    if (this.#deletions.length === 0) return;
    await producer.send(name, this.#deletions);
    this.#deletions = [];
  }

  /** One bad record can make Kafka refuse a whole write. Then each record moves alone, and only that one waits. */
  async #move(records: readonly TaskRecord[]): Promise<void> {
    const { name, duePartitions, producer } = this.#options;
    const due = records.map((record) => toDue(record, duePartitionOf(record, duePartitions)));
    try {
      await producer.send(name, due);
    } catch (error) {
      if (!mayBeOneRecord(error) || this.#closed) throw error;
      if (records.length > 1) for (const record of records) await this.#move([record]);
      else {
        this.#refused.set(records[0]!.offset, describeError(error));
        this.#waiting.postpone(records[0]!.offset, this.#options.nowMs() + REFUSED_AGAIN_MS);
      }
      return;
    }
    for (const { key, offset } of records) {
      this.#deletions.push(deletionOf(key!, WAITING, offset));
      this.#forget(offset);
    }
  }

  #forget(offset: number): void {
    this.#waiting.delete(offset);
    this.#refused.delete(offset);
  }

  /** Stops after `BYTES_MAX` bytes; the next call reads the rest. `missing`: offsets whose records were deleted. */
  async #read(offsets: readonly number[]): Promise<{ readonly records: TaskRecord[]; readonly missing: number[] }> {
    const records: TaskRecord[] = [];
    const missing: number[] = [];
    let bytes = 0;
    for (let i = 0; i < offsets.length && bytes < BYTES_MAX;) {
      const part = await this.#options.topic.read(offsets[i]!, 0);
      // A broker can leave out a record that exists, for example soon after an election.
      if (part.records.length === 0 && offsets[i]! >= part.logStart) {
        i++;
        continue;
      }
      const next = Math.max(part.next, offsets[i]! + 1);
      const found = new Map(part.records.map((record) => [record.offset, record]));
      for (; i < offsets.length && offsets[i]! < next; i++) {
        const record = found.get(offsets[i]!);
        if (record === undefined || record.value === null) missing.push(offsets[i]!);
        else records.push(record);
        bytes += record?.value?.length ?? 0;
      }
    }
    return { records, missing };
  }
}
