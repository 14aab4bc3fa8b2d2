/** The simulated Kafka's answers to the requests with which a leader deletes finished records. */
import type { OldRecords, PartitionCommit, TrimAdmin } from "../../../../src/backends/task-log/task-log.ts";
import { VouchError } from "../../../../src/util/errors.ts";
import type { SimulatedProcess } from "../virtual-time.ts";
import type { Brokers } from "./brokers.ts";
import type { Served } from "./requests.ts";
import type { PartitionLog } from "./topic-store.ts";

type Ask = <T>(what: string, serve: () => Served<T>) => Promise<T>;

export class SimulatedTrimAdmin implements TrimAdmin {
  readonly #process: SimulatedProcess;
  readonly #brokers: Brokers;
  readonly #ask: Ask;

  constructor(process: SimulatedProcess, brokers: Brokers, ask: Ask) {
    this.#process = process;
    this.#brokers = brokers;
    this.#ask = ask;
  }

  findOldRecords(topic: string, beforeMs: number): Promise<readonly OldRecords[]> {
    return this.#askLeaders(topic, (logs) => ({
      value: logs.map(({ records, start, end }) => {
        const young = records.findIndex(({ offset, timestampMs }) => offset >= start && timestampMs >= beforeMs);
        return { logStart: start, end: young < 0 ? end : young, isWholeLog: young < 0 };
      }),
    }));
  }

  listGroups(): Promise<readonly string[]> {
    return this.#askCoordinator(() => [...this.#brokers.coordinator.groups.keys()]);
  }

  visibleCommits(groupId: string): Promise<readonly PartitionCommit[]> {
    return this.#askCoordinator(() => this.#brokers.commitsOf(groupId));
  }

  findEpochEnds(topic: string, logEpochs: ReadonlyMap<number, number>): Promise<ReadonlyMap<number, number>> {
    return this.#askLeaders(topic, (logs) => {
      const ends = new Map<number, number>();
      for (const [partition, epoch] of logEpochs) {
        const log = logs[partition]!;
        if (epoch !== log.leaderEpoch) ends.set(partition, epoch > log.leaderEpoch ? -1 : log.epochEnd(epoch));
      }
      return { value: ends };
    });
  }

  deleteRecords(topic: string, ends: ReadonlyMap<number, number>): Promise<void> {
    return this.#askLeaders(topic, (logs) => {
      let error: VouchError | null = null;
      for (const [partition, to] of ends) {
        const log = logs[partition]!;
        if (to > log.end) error = new VouchError("task-log", `offset ${to} is beyond the end of ${topic}#${partition}`);
        else if (to > log.start) {
          this.#brokers.onTrim?.({ process: this.#process, topic, partition, from: log.start, to });
          log.raiseStart(to);
        }
      }
      return error === null ? { value: undefined } : { error };
    });
  }

  #askLeaders<T>(topic: string, serve: (logs: readonly PartitionLog[]) => Served<T>): Promise<T> {
    return this.#ask(`asking the leaders of ${topic}`, () => {
      const logs = this.#brokers.topics.partitions(topic);
      if (logs.length === 0) return { error: new VouchError("task-log", `topic ${topic} does not exist`) };
      if (logs.some(({ isLeaderless }) => isLeaderless))
        return { error: new VouchError("unavailable", `a partition of ${topic} has no leader`) };
      return serve(logs);
    });
  }

  #askCoordinator<T>(serve: () => T): Promise<T> {
    return this.#ask<T>("asking for groups", () =>
      this.#brokers.coordinator.isAway
        ? { error: new VouchError("unavailable", "the groups have no coordinator") }
        : { value: serve() },
    );
  }
}
