/**
 * Follows each task of a test cell from its record to its row in the journal, so that a test can wait for its end.
 *
 * The tracker replaces the node's producer, so every record passes through `send`, also those for the side topics. Each
 * task topic has one partition. So offsets are known by counting, and an offset identifies a task.
 */
import { isUserDefined, type TaskType } from "../../../tasks/definition/task-type.ts";
import { endName, sideTopicForOutcome, reasonForOutcome, JournalOutcome } from "../../../core/protocol/outcomes.ts";
import type { JournalRows } from "../../../core/protocol/rows.ts";
import { formatPartition, LATER_FROM } from "../../../core/protocol/identity.ts";
import { offsetAt } from "../../../core/protocol/offsets.ts";
import { toDisplayOutcome } from "../../../admin/api/task-end.ts";
import { toHeaderList, type OutgoingRecord, type TaskProducer } from "../../../backends/task-log/task-log.ts";
import { roundUpToMoveTime, WAITING_PARTITION } from "../../../tasks/records/later.ts";
import { DeadLetterHeader } from "../../../tasks/records/dead-letter.ts";
import { parseDecisionKey } from "../../../tasks/records/decision-key.ts";
import type { TaskName } from "../../../tasks/records/task-id.ts";
import { isTickOffset } from "../../../tasks/records/tick.ts";
import type { End, Loss } from "../messages.ts";

export interface TrackedTask {
  readonly topic: string;
  readonly offset: number;
  readonly sentAtMs: number;
  id: string;
  lose: Loss | undefined;
  /** When its waiting record in `<topic>.later` becomes due and is moved; 0 if none waits there. */
  dueAtMs: number;
  /** The position of its last reschedule, or "". Its records from before that one do not run. */
  rescheduledAt: string;
  /** The highest `context.attempt` so far. */
  attempt: number;
  lastError: string | undefined;
  isCoalesced?: true;
  end: End | null;
  /** The task that calls `onFailed` for this one. */
  failureCall?: TrackedTask | undefined;
}

export class TaskTracker implements TaskProducer {
  readonly unfinished = new Set<TrackedTask>();
  readonly ends: End[] = [];
  /** The dead tasks for which a close is stored that has no result yet. */
  readonly closing = new Set<TrackedTask>();
  readonly #types: readonly TaskType[];
  /** By `topic:offset`. A tick has no record in its topic. */
  readonly #ticks = new Map<string, TrackedTask>();
  readonly #producer: TaskProducer;
  /** By `topic:partition`, with the core's numbers for the partitions of `<topic>.later`; then by offset. */
  readonly #byPosition = new Map<string, (TrackedTask | undefined)[]>();

  constructor(types: readonly TaskType[], producer: TaskProducer) {
    this.#types = types;
    this.#producer = producer;
  }

  at(topic: string, partition: number, offset: number): TrackedTask | undefined {
    return isTickOffset(offset) ? this.#ticks.get(`${topic}:${offset}`) : this.#recordsOf(topic, partition)[offset];
  }

  isUnfinished({ topic, id }: TaskName): boolean {
    return this.unfinished.values().some((entry) => entry.topic === topic && entry.id === id);
  }

  hasUnfinishedTick(topic: string, schedule: string): boolean {
    return this.unfinished
      .values()
      .some((entry) => entry.topic === topic && isTickOffset(entry.offset) && entry.id.startsWith(`${schedule}:`));
  }

  newestTick({ topic, id }: TaskName): TrackedTask | undefined {
    return [...this.#ticks.values()].findLast((entry) => entry.topic === topic && entry.id === id);
  }

  nextOffset(topic: string): number {
    return this.#recordsOf(topic, 0).length;
  }

  /** A follow-up for another cell's topic is not stored. */
  async send(
    topic: string,
    records: readonly (OutgoingRecord & { readonly lose?: Loss | undefined })[],
  ): Promise<void> {
    const types = this.#types;
    const requeuingType = types.find(({ laterTopic }) => laterTopic === topic);
    if (types.some((type) => type.topic === topic && isUserDefined(type)))
      for (const record of records) this.#add(topic, record, record.lose);
    else if (requeuingType !== undefined)
      for (const record of records) this.#trackRequeued(requeuingType.topic, record);
    else if (types.some(({ deadTopic, parkedTopic }) => deadTopic === topic || parkedTopic === topic))
      for (const record of records) this.#trackDeadLetter(topic, record);
    else return;
    await this.#producer.send(topic, records);
  }

  /** Ends a tick that was not even sent, because its id has succeeded before. */
  endAsDuplicate({ topic, id }: TaskName): End {
    const end: End = { topic, id, offset: -1, result: "duplicate", reason: undefined, error: undefined, elapsedMs: 0 };
    this.ends.push(end);
    return end;
  }

  /** The log closes its producers. */
  async close(): Promise<void> {}

  /** Call this before these tasks get their rows. */
  markCoalesced(topic: string, partition: number, offsets: readonly number[]): void {
    for (const offset of offsets) this.at(topic, partition, offset)!.isCoalesced = true;
  }

  /** Ends the tasks for which these rows of the journal are final. */
  takeRows(topic: string, partition: number, { offsets, ends, ids, decision }: JournalRows): void {
    if (decision?.action === "dismiss") return this.#takeDismissal(this.at(topic, ...decision.answers), ends[0]!);
    for (let i = 0; i < offsets.count; i++) {
      const entry = this.at(topic, partition, offsetAt(offsets, i));
      const end = ends[i] ?? JournalOutcome.executed;
      const result = toDisplayOutcome(endName(end));
      if (entry === undefined) continue;
      if (end === JournalOutcome.rescheduled)
        entry.rescheduledAt = `${formatPartition(topic, partition)}:${offsetAt(offsets, i)}`;
      if (result === "later" || result === "unclear" || result === "decided" || !this.unfinished.delete(entry))
        continue;
      const hasDeadLetter = sideTopicForOutcome(end) !== undefined;
      entry.end = {
        topic,
        offset: entry.offset,
        id: ids[i] ?? entry.id,
        result: result as End["result"], // a close has no task of its own
        reason: hasDeadLetter ? reasonForOutcome(end) : undefined,
        ...(entry.isCoalesced && { coalesced: true }),
        error: hasDeadLetter ? entry.lastError : undefined,
        elapsedMs: Date.now() - entry.sentAtMs,
      };
      this.ends.push(entry.end);
    }
  }

  #takeDismissal(entry: TrackedTask | undefined, end: number): void {
    if (entry === undefined || end === JournalOutcome.decided) return;
    if (end === JournalOutcome.dismissed) Object.assign(entry.end!, { closed: true });
    this.closing.delete(entry);
  }

  #recordsOf(topic: string, partition: number): (TrackedTask | undefined)[] {
    return this.#byPosition.getOrInsert(`${topic}:${partition}`, []);
  }

  #add(topic: string, record: OutgoingRecord, lose: Loss | undefined): void {
    this.#recordsOf(topic, 0).push(this.#track(topic, this.nextOffset(topic), headerText(record, "task-id"), lose));
  }

  #track(topic: string, offset: number, id: string, lose?: Loss): TrackedTask {
    const entry: TrackedTask = {
      topic,
      offset,
      id,
      lose,
      sentAtMs: Date.now(),
      dueAtMs: 0,
      rescheduledAt: "",
      attempt: 0,
      lastError: undefined,
      end: null,
    };
    this.unfinished.add(entry);
    return entry;
  }

  #trackRequeued(topic: string, record: OutgoingRecord): void {
    const entry = this.#originOf(record) ?? this.#trackNewTick(topic, record);
    this.#recordsOf(topic, LATER_FROM + record.partition!).push(entry);
    const decision = parseDecisionKey(Buffer.from(record.key ?? ""), headerText(record, DeadLetterHeader.group));
    if (decision?.action === "dismiss") this.closing.add(this.at(topic, ...decision.answers)!);
    // A cancel or a reschedule can be too late, so its own record says nothing about when the task is due.
    if (decision !== null || entry?.rescheduledAt !== headerText(record, DeadLetterHeader.rescheduled)) return;
    entry.dueAtMs =
      record.partition === WAITING_PARTITION
        ? roundUpToMoveTime(Date.parse(headerText(record, DeadLetterHeader.due)))
        : 0;
  }

  #trackNewTick(topic: string, record: OutgoingRecord): TrackedTask | undefined {
    const offset = Number(headerText(record, DeadLetterHeader.origin).split(":")[2]);
    if (!isTickOffset(offset)) return undefined;
    const entry = this.#track(topic, offset, headerText(record, DeadLetterHeader.taskId));
    this.#ticks.set(`${topic}:${offset}`, entry);
    return entry;
  }

  #trackDeadLetter(topic: string, deadLetter: OutgoingRecord): void {
    const entry = this.#originOf(deadLetter);
    const { failuresOf = [] } = this.#types.find((type) => type.topic === topic) ?? {};
    const hasCall = entry !== undefined && failuresOf.includes(entry.topic);
    const call = hasCall ? this.#track(topic, this.nextOffset(topic), "") : undefined;
    this.#recordsOf(topic, 0).push(call);
    if (entry === undefined) return;
    entry.failureCall = call;
    entry.lastError = headerText(deadLetter, DeadLetterHeader.error).replace(/^.*?: /, "") || undefined;
  }

  #originOf(record: OutgoingRecord): TrackedTask | undefined {
    const [topic = "", , offset] = headerText(record, DeadLetterHeader.origin).split(":");
    return this.at(topic, 0, Number(offset));
  }
}

function headerText({ headers }: OutgoingRecord, wanted: string): string {
  return Buffer.from(toHeaderList(headers).findLast(([name]) => name === wanted)?.[1] ?? "").toString();
}
