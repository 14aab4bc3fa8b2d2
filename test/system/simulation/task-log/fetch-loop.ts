/**
 * Fetches the records of one consumer from one broker, with one request at a time. The request waits at the broker
 * until there is something to read.
 */
import {
  mayHaveLost,
  moveTo,
  type PartitionPositions,
  type ReadPosition,
  requiredLog,
} from "../../../../src/backends/task-log/partition-positions.ts";
import type { PartitionProblem, RecordBatch } from "../../../../src/backends/task-log/task-log.ts";
import type { Random } from "../random.ts";
import type { SimulatedProcess } from "../virtual-time.ts";
import type { BrokerLink } from "./link.ts";
import { memoryOf } from "./settings.ts";
import type { FetchedRun, TopicStore } from "./topic-store.ts";

interface FetchLoopOptions {
  readonly process: SimulatedProcess;
  readonly link: BrokerLink;
  readonly random: Random;
  readonly topics: TopicStore;
  readonly broker: number;
  readonly positions: PartitionPositions;
  readonly maxWaitMs: number;
  readonly maxBytesPerPartition: number;
  readonly isOpen: () => boolean;
  readonly generation: () => number;
  readonly onBatch: (batch: RecordBatch) => void;
  readonly onProblem: (read: ReadPosition, problem: PartitionProblem, message: string, logStart?: number) => void;
}

interface Asked {
  readonly read: ReadPosition;
  readonly position: number;
  /** Whether the request also asks if the partition's leader still has the records that were read (KIP-320). */
  readonly asksLeader: boolean;
}

interface Fetched extends Asked {
  readonly hasAll: boolean; // false: the log has lost records that were read
  readonly runs: readonly FetchedRun[] | null; // null: the position is not in the log
  readonly logStart: number;
  readonly logEnd: number;
}

const ENDS_EVERY_MS = 4_000;

export class FetchLoop {
  /**
   * sent: the request or its answer is on its way. waiting: the request waits at the broker. lost: no answer will come.
   */
  state: "idle" | "sent" | "waiting" | "lost" = "idle";
  readonly #options: FetchLoopOptions;
  #asked: readonly Asked[] = [];
  #generation = -1;
  #endsToldAt = 0;
  #request = 0;
  #ending = false;
  /** A partition became ready to read after the request was sent, so the request must not wait long at the broker. */
  #isOutdated = false;

  constructor(options: FetchLoopOptions) {
    this.#options = options;
  }

  kick(): void {
    if (this.state === "idle") this.#send();
    else if (this.state === "waiting") this.#endWaitSoon();
    else this.#isOutdated = true;
  }

  reset(): void {
    this.#request++;
    this.#leave();
    this.state = "idle";
  }

  retry(): void {
    if (this.state !== "lost") return;
    this.state = "idle";
    this.#send();
  }

  #send(): void {
    const { process, link, positions, broker, isOpen } = this.#options;
    if (!isOpen()) return;
    const asked: Asked[] = [];
    for (const read of positions.all()) {
      if (!read.paused && read.partition % link.settings.brokers === broker)
        asked.push({ read, position: read.position, asksLeader: read.leaderEpochToCheck >= 0 });
    }
    if (asked.length === 0) return;
    this.#asked = asked;
    this.#isOutdated = false;
    this.#generation = this.#options.generation();
    this.state = "sent";
    const request = ++this.#request;
    link.requests.fetch++;
    link.send(
      process,
      () => this.#arrive(request),
      () => this.#lose(request),
    );
  }

  #lose(request: number): void {
    if (request === this.#request) this.state = "lost";
  }

  // The next methods run at the broker.

  #arrive(request: number): void {
    if (request !== this.#request) return;
    if (this.#serve()) return;
    this.state = "waiting";
    this.#ending = false;
    for (const { read } of this.#asked) this.#waitersOf(read)?.add(this.#wake);
    if (this.#isOutdated) this.#endWaitSoon();
  }

  readonly #wake = (): void => {
    if (this.state === "waiting" && this.#serve()) this.#leave();
  };

  #leave(): void {
    for (const { read } of this.#asked) this.#waitersOf(read)?.delete(this.#wake);
  }

  #waitersOf({ topic, partition }: ReadPosition): Set<() => void> | undefined {
    return this.#options.topics.partition(topic, partition)?.waiting;
  }

  #serve(): boolean {
    const { link, random, topics, maxBytesPerPartition } = this.#options;
    const fetched: Fetched[] = [];
    for (const asked of this.#asked) {
      const { read, position, asksLeader } = asked;
      const log = topics.partition(read.topic, read.partition);
      if (log === undefined || log.isLeaderless) continue;
      if (log.end === position && !asksLeader && read.known.readTo <= log.end) continue;
      const [low, high] = link.settings.batchRecords;
      const { readTo, logEpoch } = requiredLog(read);
      const hasAll = log.end >= read.known.readTo && (!asksLeader || log.epochEnd(logEpoch) >= readTo);
      const runs = log.read(position, random.between(low, high), maxBytesPerPartition);
      fetched.push({ ...asked, hasAll, runs, logStart: log.start, logEnd: log.end });
    }
    if (fetched.length === 0) return false;
    this.#answer(fetched);
    return true;
  }

  #answer(fetched: readonly Fetched[]): void {
    const { link, process } = this.#options;
    this.state = "sent";
    const request = this.#request;
    link.answer(
      process,
      () => this.#take(request, fetched),
      () => this.#lose(request),
    );
  }

  #endWaitSoon(): void {
    const { link, random, maxWaitMs } = this.#options;
    if (this.#ending) return;
    this.#ending = true;
    const request = this.#request;
    link.time.after(random.next() * maxWaitMs, () => {
      if (request !== this.#request || this.state !== "waiting") return;
      this.#leave();
      this.#answer([]);
    });
  }

  // The next methods run in the client's process.

  #take(request: number, fetched: readonly Fetched[]): void {
    if (request !== this.#request) return;
    for (const each of fetched) {
      this.#takeOne(each);
      if (request !== this.#request) return;
    }
    this.#tellEndsOfPaused();
    this.state = "idle";
    this.#send();
  }

  #tellEndsOfPaused(): void {
    const { link, positions, broker, topics, onBatch } = this.#options;
    if (link.time.now - this.#endsToldAt < ENDS_EVERY_MS) return;
    this.#endsToldAt = link.time.now;
    for (const read of positions.all()) {
      const { topic, partition, position } = read;
      const logEnd = topics.partition(topic, partition)?.end ?? 0;
      const isNews = logEnd > read.reportedLogEnd && logEnd >= position;
      if (!read.paused || partition % link.settings.brokers !== broker || !isNews) continue;
      read.reportedLogEnd = logEnd;
      const nothing = { fetchedFrom: position, nextPosition: position, leaderEpoch: -1, records: [], bytes: 0 };
      onBatch({ topic, partition, generation: this.#generation, logEnd, ...nothing });
    }
  }

  #takeOne({ read, position, asksLeader, hasAll, runs, logStart, logEnd }: Fetched): void {
    const { link, positions, onBatch, onProblem } = this.#options;
    if (!positions.stillWants(read, position)) return;
    if (!hasAll) {
      read.paused = true;
      return onProblem(read, "truncated", "its leader does not have what was read");
    }
    if (asksLeader) {
      read.checkedLeaderEpoch = read.leaderEpochToCheck;
      read.leaderEpochToCheck = -1;
    }
    if (runs === null) {
      read.paused = true;
      const message = `position ${position} of ${read.topic}#${read.partition} is outside its log, [${logStart}, ${logEnd})`;
      return onProblem(read, position > logEnd ? "truncated" : "out-of-range", message, logStart);
    }
    for (const [index, run] of runs.entries()) {
      if (run.leaderEpoch < read.epochRead) {
        read.paused = true;
        return onProblem(read, "truncated", "");
      }
      if ((index === 0 || read.position < read.known.readTo) && mayHaveLost(read, run.leaderEpoch)) {
        // The next fetch asks the leader whether the log has lost records, and brings these records again.
        read.leaderEpochToCheck = run.leaderEpoch;
        return;
      }
      read.epochRead = run.leaderEpoch;
      const { topic, partition, position: fetchedFrom } = read;
      const { records, leaderEpoch, nextPosition } = run;
      moveTo(read, run);
      const generation = this.#generation;
      const bytes = memoryOf(link.settings, records);
      onBatch({ topic, partition, generation, fetchedFrom, nextPosition, leaderEpoch, logEnd, records, bytes });
      // `onBatch` may have paused the partition, moved its position, or begun to stop the consumer.
      if (!positions.stillWants(read, nextPosition)) return;
    }
  }
}
