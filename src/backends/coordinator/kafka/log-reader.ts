/**
 * Follows the coordinator's topic with a waiting read, and applies its records to the state. `CellLog` owns it.
 *
 * The problem: after an unclean election Kafka can lack the newest records, and the nodes' beats fill their offsets
 * again within seconds. A reader that has applied offset 99 of the old log would go on with offset 100 of the new one,
 * and have a state that nobody else has. The log's end proves nothing, in either direction: a broker that is cut off
 * also reports an end that is too low. So only these count as proofs of a loss:
 *
 * - After any error, and when the partition has a new leader, the last applied record is read again, and differs.
 * - The topic has another id.
 * - A step says that its writer has read records that this log lacks, or other ones (`Header.after`).
 * - An append gets an offset that this process has already read (`CellLog` checks that).
 *
 * Invariant: no record is applied between an error and the successful comparison. After a proof, or at a step that
 * this release does not know, the reader stops for good.
 */
import type { LogPart, DirectTopic } from "../../task-log/task-log.ts";
import { TopicMissingError, VouchError } from "../../../util/errors.ts";
import { WakeUp } from "../../../util/waiting.ts";
import { describeTopicError } from "./cell-topic.ts";
import { findReplay } from "./replay.ts";
import { applyRecord, type CellState, emptyState, type LogRecord, type Outcome } from "./state.ts";
import { addPiece, dropAbandoned, type Step, type Unfinished } from "./steps.ts";
import { RECOVER_ADVICE } from "../recover-advice.ts";

export interface ReaderOptions {
  readonly topic: string;
  readonly open: () => DirectTopic;
  readonly requestMs: number;
  readonly nowMs: () => number;
  readonly onStep: (step: Step, outcome: Outcome, offset: number) => void;
  /** Called after the steps of each response. */
  readonly onProgress: () => void;
  readonly onRead?: ((isMissing: boolean) => void) | undefined;
  readonly onWarning: (message: string) => void;
  readonly onFailed: (error: VouchError) => void;
}

/** The topic lacks records of the cell. No retry can help. */
class LostRecordsError extends VouchError {
  constructor(topic: string, what: string) {
    super("refused", `the coordinator's topic ${topic} has lost ${what}`);
  }
}

const HASHES_KEPT = 1_024;
const RETRY_FIRST_MS = 25;

/** The pause before the next try, after so many failures in a row. */
export function retryPauseMs(failures: number, requestMs: number): number {
  return Math.min(RETRY_FIRST_MS * 2 ** (failures - 1), requestMs / 6);
}

export class LogReader {
  state: CellState = emptyState();
  /** Where the next read begins. It is above `state.next` only after offsets without a record. */
  position = 0;
  logStart = 0;
  /** When Kafka last said what follows `position`: records, nothing, or that the log ends before it. */
  answeredAtMs = Number.NEGATIVE_INFINITY;
  /** `state.next` and `state.bytes` as of the newest complete snapshot, and the length of that snapshot. */
  snapshot = { atOffset: 0, atBytes: 0, length: 0 };
  readonly #options: ReaderOptions;
  readonly #snapshotParts: Unfinished[] = [];
  /** `state.hash` by `state.next`, for the newest records. */
  readonly #hashes = new Map<number, string>();
  readonly #wakeUp = new WakeUp();
  #topic: DirectTopic;
  #topicId: string | undefined;
  #leaderEpoch: number | undefined;
  #lastValue: Buffer = Buffer.alloc(0);
  #isVerified = true;
  #isClosed = false;

  constructor(options: ReaderOptions) {
    this.#options = options;
    this.#topic = options.open();
  }

  /** Computes the state up to the log's present end, and reports no steps. */
  async load(): Promise<void> {
    const topic = this.#topic;
    const ends = await topic.ends();
    const replay = await findReplay(topic, ends);
    if (replay === null)
      throw new LostRecordsError(
        this.#options.topic,
        `its records below offset ${ends.logStart}, and has no snapshot of them, as after a stop for longer than ` +
          `its retention.ms. To restore the cell, ${RECOVER_ADVICE}. Or do it by hand: ` +
          "Delete the topic, and go on as docs/operate/data-loss.md says",
      );
    const { uuid, next } = this.state;
    const otherCell = this.lossError("it holds another cell");
    if (ends.logEnd < next) throw this.#shortLogError(ends.logEnd);
    this.state = replay.state;
    this.#topicId = ends.topicId;
    this.#hashes.clear();
    for (const record of replay.records) this.#apply(record);
    if (uuid !== null && this.state.uuid !== uuid) throw otherCell;
    this.#lastValue = replay.records.at(-1)?.value ?? this.#lastValue;
    this.position = ends.logEnd;
    this.answeredAtMs = this.#options.nowMs();
  }

  /** Call this once, after `load`. It ends with `close`. */
  async follow(): Promise<void> {
    const { requestMs, onRead, onWarning, onFailed } = this.#options;
    for (let failures = 0; !this.#isClosed;) {
      try {
        if (!this.#isVerified) await this.#verify();
        const part = await this.#topic.read(this.position, Math.ceil(requestMs / 2));
        this.answeredAtMs = this.#options.nowMs();
        onRead?.(false);
        if (!this.#isClosed) this.#take(part);
        if (this.#isVerified) failures = 0;
      } catch (error) {
        if (!(error instanceof VouchError)) throw error;
        if (this.#isClosed) return;
        // Each error of Kafka itself can pass, even a missing topic or ACL.
        if (error instanceof LostRecordsError || error.code === "protocol") return onFailed(error);
        onRead?.(error instanceof TopicMissingError);
        if (error.code !== "closed") onWarning(describeTopicError(error));
        this.#isVerified = false;
        await this.#wakeUp.wait(retryPauseMs(++failures, requestMs));
      }
    }
  }

  /** The log's end now, according to the broker that is read. */
  async fetchEnd(): Promise<number> {
    return (await this.#topic.read(this.position, 0, 1)).logEnd;
  }

  /** Looks for the partition's leader again, on new connections. */
  reconnect(): void {
    if (this.#isClosed) return;
    void this.#topic.close();
    this.#topic = this.#options.open();
    this.#isVerified = false;
  }

  close(): Promise<void> {
    this.#isClosed = true;
    this.#wakeUp.wake();
    return this.#topic.close();
  }

  lossError(proof: string): VouchError {
    const { cell, uuid, epoch } = this.state;
    return new LostRecordsError(
      this.#options.topic,
      `records of this cell (${proof}). Stop all nodes of the cell. If the topic was deleted, ` +
        "run vouch recover with their arguments. Or write this line into the new one: " +
        `${JSON.stringify({ vouch: 1, type: "create", cell: cell ?? undefined, uuid, epoch })}. Repeat the pauses and cancels that are ` +
        "missing, and start the nodes: what may have run and is not committed is then checked before it runs again",
    );
  }

  #shortLogError(logEnd: number): VouchError {
    const what = `the coordinator's topic ${this.#options.topic} ends at offset ${logEnd}`;
    return new VouchError("unavailable", `${what}, and this process has read it up to ${this.state.next}`);
  }

  async #verify(): Promise<void> {
    const last = this.state.next - 1;
    const [ends, { records }] = await Promise.all([this.#topic.ends(), this.#topic.read(Math.max(0, last), 0, 1)]);
    if (this.#topicId !== undefined && (ends.topicId ?? this.#topicId) !== this.#topicId)
      throw this.lossError("it was deleted and created again");
    // The retention has passed a process that stood still for long. Its session is over, so it begins anew.
    if (Math.max(0, last) < ends.logStart) await this.load();
    else if (last >= 0) {
      const [found] = records;
      if (found === undefined) {
        this.answeredAtMs = this.#options.nowMs(); // only further appends can show whether records are lost
        throw this.#shortLogError(ends.logEnd);
      }
      if (found.offset !== last || !this.#lastValue.equals(Buffer.from(found.value ?? [])))
        throw this.lossError(`offset ${last} has another record than before`);
    }
    this.#isVerified = true;
  }

  #take({ records, next, logStart, logEnd, leaderEpoch }: LogPart): void {
    const { topic, onStep, onProgress, onWarning } = this.#options;
    if (logEnd < this.position) throw this.#shortLogError(logEnd);
    if (logStart > this.position) this.#isVerified = false;
    if (records.length > 0 && leaderEpoch !== this.#leaderEpoch) {
      this.#leaderEpoch = leaderEpoch;
      this.#isVerified = false;
    }
    if (!this.#isVerified || next === this.position) return;
    for (const record of records) {
      const applied = this.#apply(record);
      if (applied === null) {
        onWarning(`the coordinator's topic ${topic} has a record of another program, which is ignored`);
        continue;
      }
      const [offset, hash] = applied.step.after;
      const isForeign = offset > record.offset || (this.#hashes.get(offset) ?? hash) !== hash;
      // Without a cell there is nothing to lose: the nodes of a deleted topic can write into the new one.
      if (isForeign && this.state.uuid !== null)
        throw this.lossError(`the writer of offset ${record.offset} has read other records than this process`);
      onStep(applied.step, applied.outcome, record.offset);
    }
    if (records.length > 0) this.#lastValue = Buffer.from(records.at(-1)!.value ?? []);
    this.position = next;
    this.logStart = logStart;
    onProgress();
  }

  #apply(record: LogRecord): ReturnType<typeof applyRecord> {
    const { state } = this;
    const applied = applyRecord(state, record);
    this.#hashes.set(state.next, state.hash);
    if (this.#hashes.size > HASHES_KEPT) this.#hashes.delete(this.#hashes.keys().next().value!);
    dropAbandoned(this.#snapshotParts, record.offset);
    if (applied?.step.type === "snapshot" && applied.step.after[0] <= record.offset) {
      const text = addPiece(this.#snapshotParts, applied.step, record.offset);
      const { after, bytes } = applied.step;
      if (text !== null && after[0] > this.snapshot.atOffset)
        this.snapshot = { atOffset: after[0], atBytes: bytes, length: text.length };
    }
    return applied;
  }
}
