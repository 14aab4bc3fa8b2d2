/** A node's client for a journal in the simulated Kafka. Its calls can fail, be slow, or lose their response. */
import { TopicMissingError, VouchError } from "../../../../src/util/errors.ts";
import type { LogEnds, LogPart, DirectTopic } from "../../../../src/backends/task-log/task-log.ts";
import type { Random } from "../random.ts";
import type { SimulatedProcess } from "../virtual-time.ts";
import type { Brokers } from "./brokers.ts";
import { askAndWait, type Question, type Served } from "./requests.ts";
import { within } from "./settings.ts";
import type { PartitionLog } from "./topic-store.ts";

const READ_BYTES_MAX = 8 * 1024 * 1024;

export class SimulatedDirectTopic implements DirectTopic {
  readonly #topic: string;
  readonly #process: SimulatedProcess;
  readonly #brokers: Brokers;
  readonly #random: Random;
  readonly #timeoutMs: number | undefined;
  readonly #closed = Promise.withResolvers<never>();
  #lastAppend: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  constructor(topic: string, process: SimulatedProcess, brokers: Brokers, timeoutMs?: number) {
    this.#timeoutMs = timeoutMs;
    this.#topic = topic;
    this.#process = process;
    this.#brokers = brokers;
    this.#random = brokers.random.split(`journal ${topic} ${process.name} ${process.pid}`);
    this.#closed.promise.catch(() => undefined);
  }

  async append(values: readonly Uint8Array[]): Promise<number> {
    if (this.#isClosed) return this.#closed.promise;
    const { link } = this.#brokers;
    const what = `writing to ${this.#topic}`;
    link.requests.produce++;
    const copies = values.map((value) => value.slice());
    const appended = this.#lastAppend.then(() =>
      this.request<number>({ what, serve: (answer) => this.#serveAppend(copies, answer) }, true),
    );
    this.#lastAppend = Promise.allSettled([appended]);
    return appended;
  }

  read(position: number, maxWaitMs: number, bytesMax = READ_BYTES_MAX, partition = 0): Promise<LogPart> {
    this.#brokers.link.requests.fetch++;
    return this.#ask(maxWaitMs, partition, (log, answer) => {
      if (this.endsOf(log).logEnd !== position || maxWaitMs === 0)
        return answer({ value: this.#partAt(log, position, bytesMax) });
      const { time } = this.#brokers.link;
      const end = (): void => {
        time.cancel(timer);
        log.waiting.delete(end);
        const found = this.#find(0, partition);
        answer(found instanceof VouchError ? { error: found } : { value: this.#partAt(log, position, bytesMax) });
      };
      const timer = time.after(maxWaitMs, end);
      log.waiting.add(end);
    });
  }

  ends(partition = 0): Promise<LogEnds> {
    return this.#ask(0, partition, (log, answer) => answer({ value: this.endsOf(log) }));
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#closed.reject(new VouchError("closed", `the journal ${this.#topic} was closed`));
    await this.#lastAppend;
  }

  #ask<T>(
    maxWaitMs: number,
    partition: number,
    serve: (log: PartitionLog, answer: (served: Served<T>) => void) => void,
  ): Promise<T> {
    if (this.#isClosed) return this.#closed.promise;
    const question: Question<T> = {
      what: `reading ${this.#topic}`,
      maxWaitMs,
      serve: (answer) => {
        const found = this.#find(this.#brokers.journalTrouble.unreadable, partition);
        if (found instanceof VouchError) answer({ error: found });
        else serve(found, answer);
      },
    };
    return Promise.race([this.request(question, false), this.#closed.promise]);
  }

  protected request<T>(question: Question<T>, _isWrite: boolean): Promise<T> {
    return askAndWait(this.#brokers.link, this.#process, { ...question, timeoutMs: this.#timeoutMs });
  }

  // The methods below run on the simulated brokers, not on the node.

  protected get isAway(): boolean {
    return this.#brokers.isJournalAway;
  }

  protected endsOf({ start, end }: PartitionLog): LogEnds {
    return { logStart: start, logEnd: end };
  }

  protected onStored(value: Uint8Array): void {
    this.#brokers.onJournalRecord?.(value);
  }

  #find(troubled: number, partition = 0): PartitionLog | VouchError {
    const log = this.#brokers.topics.partition(this.#topic, partition);
    if (log === undefined) return new TopicMissingError(`topic ${this.#topic} does not exist`);
    if (this.isAway || this.#random.chance(troubled))
      return new VouchError("unavailable", `${this.#topic}: NOT_LEADER_FOR_PARTITION`);
    return log;
  }

  /** A slow write can reach the log after the client has given up. */
  #serveAppend(values: readonly Uint8Array[], answer: (served: Served<number>) => void): void {
    const { link, journalTrouble } = this.#brokers;
    const { slow, slowMs } = journalTrouble;
    if (this.#random.chance(slow)) link.time.after(within(this.#random, slowMs), () => answer(this.#write(values)));
    else answer(this.#write(values));
  }

  #write(values: readonly Uint8Array[]): Served<number> {
    const { link, journalTrouble } = this.#brokers;
    const log = this.#find(journalTrouble.failed);
    if (log instanceof VouchError) return { error: log };
    const timestampMs = Math.floor(link.settings.wallMs(link.time.now));
    for (const value of values) {
      log.append({ value }, timestampMs);
      this.onStored(value);
    }
    log.wake();
    return { value: log.end, lateMs: this.#random.chance(journalTrouble.lostAnswer) ? Infinity : 0 };
  }

  #partAt(log: PartitionLog, position: number, bytesMax: number): LogPart {
    const [low, high] = this.#brokers.link.settings.batchRecords;
    const ends = this.endsOf(log);
    const recordsMax = Math.min(this.#random.between(low, high), ends.logEnd - position);
    const runs = log.read(position, recordsMax, bytesMax) ?? [];
    const records = runs.flatMap((run) => run.records);
    const last = runs.at(-1);
    return { ...ends, records, next: last?.nextPosition ?? position, leaderEpoch: last?.leaderEpoch ?? 0 };
  }
}
