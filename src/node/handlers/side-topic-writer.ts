/**
 * Writes tasks to their side topics: `.dead`, `.parked` and `.later`. `Runner.moveToSideTopic` queues the requests.
 *
 * A partition cannot commit beyond a record until its write is acknowledged, because the task would otherwise be lost.
 * So one record that Kafka refuses must not hold up the others. Each target topic has one queue and one write in
 * flight, and a refused batch is taken apart.
 *
 * Example: the dead letters of offsets 40 to 42 go out in one batch, and Kafka refuses it because 41 is too large.
 * 1. Each record is written alone. 40 and 42 are acknowledged.
 * 2. 41 is tried with the present time in place of its own timestamp, and then without the stack of its error.
 * 3. If that fails too, 41 is reported as not acknowledged, and an alarm is raised. The core requests the write again
 *    after a second.
 * An error that cannot be caused by one record fails the whole batch at once.
 *
 * Writes to `.later` follow the producer's `WritePacer`, if it has one. Dead and parked tasks never wait for it.
 *
 * Invariant: `onDone` is called exactly once for each request. A write that was not acknowledged may still have been
 * stored, so a side topic can have the same record twice, with the same `vouch-origin`.
 */
import type { SideTopicKind } from "../../core/protocol/outcomes.ts";
import type { PartitionId } from "../../core/protocol/identity.ts";
import { describeError, mayBeOneRecord } from "../../util/errors.ts";
import type {
  OnAcknowledged,
  OutgoingRecord,
  TaskProducer,
  TaskRecord,
  WritePacer,
} from "../../backends/task-log/task-log.ts";
import type { TaskNotes } from "./task-notes.ts";
import type { RuntimeLog } from "../../util/log.ts";
import { batchesByDueTime, RECORD_BYTES_MIN, toWaitingRecord, type WaitingState } from "../../tasks/records/later.ts";
import { type DeadLetterContent, buildDeadLetter, describeReason } from "../../tasks/records/dead-letter.ts";
import { ABORTED_BY, FOLLOW_UP_MISSING } from "../../util/stored-texts.ts";

const BATCH_RECORDS_MAX = 200;
const BATCH_BYTES_MAX = 512 * 1_024;
/** While the pacer pauses, `#pause` reorders the queue and gives up requests at this interval. */
const PAUSE_STEP_MS = 250;

export function describeDeadLetter({ kind, target, reason, conflict, error }: SideTopicRequest): string {
  const isAborted = reason === "poison" && error?.name === "AbortError" && error.message.startsWith(ABORTED_BY);
  const lacksFollowUp = reason === "unknown" && error?.message === FOLLOW_UP_MISSING;
  const why = isAborted ? "an operator aborted it" : lacksFollowUp ? FOLLOW_UP_MISSING : describeReason(reason);
  const first = conflict === null ? "" : ` (${conflict.origin}), or may have been`;
  return `a task is ${kind}: ${why}${first}; its record is in ${target}`;
}

/**
 * The core repeats a failed write after a second. If no repeat comes for this long, this node has lost the partition.
 */
const TRIED_AGAIN_MS = 5_000;

/** A write without a response for this long is reported as a problem. */
const SLOW_RESPONSE_MS = 3_000;
const CONSEQUENCE = "the partitions of these records cannot commit beyond them meanwhile";

const seconds = (ms: number): string => `${Math.round(ms / 1_000)} s`;

/** A series of failed writes to one topic: when it began, and the time and error of the latest. */
interface FailureSeries {
  readonly sinceMs: number;
  failedAtMs: number;
  error: string;
}

export interface SideTopicRequest extends DeadLetterContent {
  readonly kind: SideTopicKind;
  /** Set if the record goes to `<topic>.later`. */
  readonly waiting: WaitingState | null;
  readonly target: string; // the side topic
  readonly partitionId: PartitionId;
}

function buildRecord(request: SideTopicRequest): OutgoingRecord {
  const deadLetter = buildDeadLetter(request);
  return request.waiting === null ? deadLetter : toWaitingRecord(request.record, deadLetter, request.waiting);
}

/** Whether the copy says something about earlier runs, which the task's present record may lack. */
function hasRun({ attempts, waiting }: SideTopicRequest): boolean {
  return attempts > 0 || waiting?.runs !== undefined || waiting?.uncountedRetries !== undefined;
}

export interface SideTopicWriterOptions {
  readonly producer: TaskProducer;
  readonly log: RuntimeLog;
  readonly now: () => number;
  readonly notes?: Pick<TaskNotes, "recordDeadLetter">;
  /** Returns null once this node has lost the partition. */
  readonly record: (partitionId: PartitionId, offset: number) => TaskRecord | null;
}

export class SideTopicWriter {
  readonly #options: SideTopicWriterOptions;
  readonly #onDone: (request: SideTopicRequest, acknowledged: boolean) => void;
  readonly #queues = new Map<string, SideTopicRequest[]>();
  /** When the current write to each target topic began. */
  readonly #writing = new Map<string, number>();
  readonly #failureSeries = new Map<string, FailureSeries>();
  #isClosing = false;

  constructor(options: SideTopicWriterOptions, onDone: (request: SideTopicRequest, acknowledged: boolean) => void) {
    this.#options = options;
    this.#onDone = onDone;
  }

  /** Describes the side topics that refuse writes or do not respond, for an alarm. Returns "" if there are none. */
  describeProblems(): string {
    const now = this.#options.now();
    const texts: string[] = [];
    for (const [target, sinceMs] of this.#writing) {
      const waitedMs = now - sinceMs;
      if (this.#failureSeries.has(target) || waitedMs < SLOW_RESPONSE_MS) continue;
      texts.push(`${target}: no answer to a write for ${seconds(waitedMs)}; ${CONSEQUENCE}`);
    }
    for (const [target, { sinceMs, failedAtMs, error }] of this.#failureSeries) {
      if (!this.#writing.has(target) && now - failedAtMs > TRIED_AGAIN_MS) continue;
      texts.push(`${target} takes no records, for ${seconds(now - sinceMs)}; ${CONSEQUENCE}: ${error}`);
    }
    return texts.join("; ");
  }

  /** Calls `onDone` exactly once for each request. */
  add(request: SideTopicRequest): void {
    const { target } = request;
    this.#queues.getOrInsertComputed(target, () => []).push(request);
    if (this.#writing.has(target)) return;
    this.#writing.set(target, this.#options.now());
    // Wait for the other requests of this synchronous step, so that one write has them all.
    queueMicrotask(() => void this.#writeAll(target, this.#pacerFor(request)));
  }

  isIdle(): boolean {
    return this.#writing.size === 0;
  }

  /** From now on, the requests that would wait for a pacer end as not acknowledged. */
  close(): void {
    this.#isClosing = true;
  }

  #pacerFor({ kind, target }: SideTopicRequest): WritePacer | undefined {
    return kind === "later" ? this.#options.producer.pacer?.(target) : undefined;
  }

  async #writeAll(target: string, pacer: WritePacer | undefined): Promise<void> {
    while (this.#queues.has(target)) {
      const { waitMs, bytesMax } = pacer ?? { waitMs: 0, bytesMax: Infinity };
      if (waitMs > 0) await this.#pause(target, Math.min(waitMs, PAUSE_STEP_MS));
      else await this.#write(target, this.#take(target, Math.min(bytesMax, BATCH_BYTES_MAX)));
    }
    this.#writing.delete(target);
  }

  /**
   * Under a quota, a queue can take minutes, and a drain or a partition's next owner would wait for all of it. So the
   * tasks that have not run are left to that owner. Those that have run go first, because a crash puts them in doubt.
   */
  async #pause(target: string, durationMs: number): Promise<void> {
    this.#writing.set(target, this.#options.now()); // no response is overdue
    await Bun.sleep(durationMs);
    const groups = Object.groupBy(this.#queues.get(target)!, (request) => {
      if (this.#isClosing) return "givenUp";
      if (hasRun(request)) return "first";
      return this.#options.record(request.partitionId, request.record.offset) === null ? "givenUp" : "last";
    });
    const { first = [], last = [], givenUp = [] } = groups;
    if (first.length + last.length === 0) this.#queues.delete(target);
    else this.#queues.set(target, first.concat(last));
    for (const request of givenUp) this.#onDone(request, false);
  }

  #take(target: string, bytesMax: number): SideTopicRequest[] {
    const waiting = this.#queues.get(target) ?? [];
    let bytes = 0;
    let count = 0;
    while (count < waiting.length && count < BATCH_RECORDS_MAX) {
      const { record, error } = waiting[count]!;
      bytes += RECORD_BYTES_MIN + (record.key?.length ?? 0) + (record.value?.length ?? 0) + (error?.stack?.length ?? 0);
      if (count > 0 && bytes > bytesMax) break;
      count++;
    }
    const batch = waiting.splice(0, count);
    if (waiting.length === 0) this.#queues.delete(target);
    return batch;
  }

  /** Records and logs a failed write. Only the first failure of a series is an error with an alarm. */
  #recordFailure(target: string, records: number, error: string): void {
    const now = this.#options.now();
    const trouble = this.#failureSeries.get(target);
    const goesOn = trouble !== undefined && now - trouble.failedAtMs <= 2 * TRIED_AGAIN_MS;
    this.#failureSeries.set(target, { sinceMs: goesOn ? trouble.sinceMs : now, failedAtMs: now, error });
    const fields = { topic: target, records, error, ...(goesOn ? {} : { alarm: "set-aside-refused" }) };
    this.#options.log(goesOn ? "warn" : "error", `could not write to ${target}; it will be tried again`, fields);
  }

  async #write(target: string, requests: readonly SideTopicRequest[]): Promise<void> {
    const batches = batchesByDueTime(requests);
    for (const [index, batch] of batches.entries()) {
      this.#writing.set(target, this.#options.now());
      try {
        const records = batch.map(buildRecord);
        const onAcknowledged = batch[0]!.kind === "later" ? undefined : this.#notePositions(batch, records);
        await (this.#pacerFor(batch[0]!)?.send(records) ??
          this.#options.producer.send(target, records, onAcknowledged));
      } catch (thrown) {
        return this.#recover(target, batches.slice(index).flat(), thrown);
      }
      if (this.#failureSeries.delete(target)) this.#options.log("info", `${target} takes records again`, {});
      for (const request of batch) this.#onDone(request, true);
    }
  }

  /** Lets the row of each task say where its dead letter is, so that no reader has to search the topic. */
  #notePositions(requests: readonly SideTopicRequest[], records: readonly OutgoingRecord[]): OnAcknowledged {
    const requestOf = new Map(records.map((record, index) => [record, requests[index]!]));
    return (acknowledged, partition, offset) => {
      if (offset < 0) return; // a broker that recognises a repeated batch need not know its offset
      const batch = [partition, offset, acknowledged.length] as const;
      for (const each of acknowledged) {
        const { partitionId, record } = requestOf.get(each)!;
        this.#options.notes?.recordDeadLetter({ partitionId, offset: record.offset }, batch);
      }
    };
  }

  async #recover(target: string, unwritten: readonly SideTopicRequest[], thrown: unknown): Promise<void> {
    const isRefused = mayBeOneRecord(thrown);
    // One bad record can make the log refuse a whole batch. Write the records one by one, so that all others get
    // through.
    if (isRefused && unwritten.length > 1) {
      for (const request of unwritten) await this.#write(target, [request]);
      return;
    }
    // Kafka can refuse a record because of its timestamp. Try again with the present time.
    if (isRefused && unwritten[0]!.keepsTime) return this.#write(target, [{ ...unwritten[0]!, keepsTime: false }]);
    // The stack may be what makes the record too large.
    const { error } = unwritten[0]!;
    if (isRefused && error?.stack) return this.#write(target, [{ ...unwritten[0]!, error: { ...error, stack: "" } }]);
    this.#recordFailure(target, unwritten.length, describeError(thrown));
    for (const request of unwritten) this.#onDone(request, false);
  }
}
