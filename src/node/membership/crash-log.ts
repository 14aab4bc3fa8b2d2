/**
 * Counts the crashes of the cell's nodes. A node's memory cannot do that: when all nodes crash again and again, none
 * has seen more than the last few. So each process enters itself in the coordinator's list of topics when it starts,
 * and removes itself when it stops cleanly. An entry whose process is no longer registered is a crash.
 *
 * The log, `status`, the dashboard, the metrics and slow start (R21) read this. No rule of safety depends on it.
 */
import type { Coordinator, ProcessRecord, TopicList } from "../../backends/coordinator/coordinator.ts";
import { type Incarnation, nodeIdOf } from "../../core/protocol/identity.ts";
import { type Crash, CRASH_SHOWN_MS } from "../../admin/api/node-status.ts";
import { describeError } from "../../util/errors.ts";
import type { RuntimeLog } from "../../util/log.ts";

export interface CrashLogOptions {
  readonly coordinator: Pick<Coordinator, "changeTopicList">;
  /** This process, as `nodeId/bootId`. */
  readonly incarnation: Incarnation;
  /** The nodes that are registered with the coordinator. Null while that is not known. */
  readonly registered: () => readonly Incarnation[] | null;
  /** The wall clock on which the cell's nodes agree. */
  readonly cellMs: () => number;
  readonly log: RuntimeLog;
}

/** The list must fit into one node of ZooKeeper. */
const PROCESSES_MAX = 1_000;
const DAY_MS = 86_400_000;

/** A process that the kernel kills can log nothing, so its successor says where to look. */
const KILL_CAUSES =
  "If it ended with exit code 137 (64 as process 1) and no message, it was frozen for too long (a paused host or container), ran out of " +
  "memory, or was killed by its supervisor: see docs/operate/troubleshooting.md#exit-code-137-without-a-message";

export class CrashLog {
  readonly #options: CrashLogOptions;
  #processes: readonly ProcessRecord[] = [];
  #isWriting = false;

  constructor(options: CrashLogOptions) {
    this.#options = options;
  }

  /** The newest first. */
  get recent(): readonly Crash[] {
    return this.#crashes(isRecentCrash);
  }

  /** The crashes of the last day after which no process with that node's id has started, the newest first. */
  get withoutReturn(): readonly Crash[] {
    return this.#crashes(isWithoutReturn);
  }

  #crashes(isWanted: (record: ProcessRecord, nowMs: number) => boolean): Crash[] {
    const nowMs = this.#options.cellMs();
    return this.#processes
      .filter((record) => isWanted(record, nowMs))
      .map(({ incarnation, lostAtMs }) => ({
        nodeId: nodeIdOf(incarnation),
        agoMs: Math.max(0, Math.round(nowMs - lostAtMs!)),
      }))
      .sort((a, b) => a.agoMs - b.agoMs);
  }

  /** Call this before the node runs a task, because the first task may kill the process. */
  async start(): Promise<void> {
    const { incarnation } = this.#options;
    await this.#write((records) => {
      const others = this.#others(records);
      const replaced = this.#findReplaced(others);
      const marked = others.map((record) => (record === replaced ? { ...record, successor: incarnation } : record));
      return [...marked, { incarnation }];
    });
    const crashed = this.predecessors.at(-1);
    if (crashed === undefined) return;
    const message = `an earlier process of ${nodeIdOf(crashed)} left without a clean stop. ${KILL_CAUSES}`;
    this.#options.log("info", message, { peer: crashed });
  }

  /**
   * The processes that crashed in a row in this one's place, the oldest first. A clean stop ends the row, because it
   * removes a record. So a deploy that follows a crash has no predecessors.
   */
  get predecessors(): readonly Incarnation[] {
    const row = [this.#options.incarnation];
    const recent = this.#processes.filter((record) => !isOldCrash(record, this.#options.cellMs()));
    for (const { incarnation, successor } of recent.toReversed()) if (successor === row[0]) row.unshift(incarnation);
    return row.slice(0, -1);
  }

  /**
   * The crashed process in whose place this one starts. It had this node's id. Where each process gets a new id, it is a
   * lost one that nobody has replaced. That is a guess, so it does not bind a node that returns under the lost id.
   */
  #findReplaced(others: readonly ProcessRecord[]): ProcessRecord | undefined {
    const ownId = nodeIdOf(this.#options.incarnation);
    const own = others.findLast(({ incarnation }) => nodeIdOf(incarnation) === ownId);
    if (own !== undefined) return own.successor === undefined || nodeIdOf(own.successor) !== ownId ? own : undefined;
    const presentIds = new Set(this.#options.registered()?.map(nodeIdOf));
    // A write that is repeated finds its own mark.
    const isFree = ({ successor }: ProcessRecord): boolean =>
      successor === undefined || successor === this.#options.incarnation;
    return others
      .filter(isFree)
      .findLast(
        (record) => isRecentCrash(record, this.#options.cellMs()) && !presentIds.has(nodeIdOf(record.incarnation)),
      );
  }

  /** Call this with each topic list that the node reads. If a process has vanished, this stores the time. */
  take({ processes = [] }: TopicList): void {
    this.#processes = processes;
    if (this.#isWriting || this.#withLosses(processes) === processes) return;
    this.#isWriting = true;
    // After an error, the next list shows the same losses.
    void this.#write((records) => records)
      .catch(() => undefined)
      .finally(() => (this.#isWriting = false));
  }

  /** Call this after a clean stop, while the node is still registered. */
  async stop(): Promise<void> {
    await this.#write((records) => this.#others(records)).catch((error: unknown) =>
      this.#options.log("warn", `this clean stop will be counted as a crash: ${describeError(error)}`, {}),
    );
  }

  #others(records: readonly ProcessRecord[]): readonly ProcessRecord[] {
    return records.filter(({ incarnation }) => incarnation !== this.#options.incarnation);
  }

  async #write(change: (records: readonly ProcessRecord[]) => readonly ProcessRecord[]): Promise<void> {
    const { coordinator, cellMs } = this.#options;
    const written = await coordinator.changeTopicList((list) => {
      const { processes: before = [] } = list;
      const after = change(this.#withLosses(before));
      if (after === before) return list;
      const kept = after.filter((record) => !isOldCrash(record, cellMs()) || isWithoutReturn(record, cellMs()));
      return { ...list, processes: kept.slice(-PROCESSES_MAX) };
    });
    this.#processes = written.processes ?? [];
  }

  /** Sets `lostAtMs` for each process that is no longer registered. Returns `records` itself if nothing has changed. */
  #withLosses(records: readonly ProcessRecord[]): readonly ProcessRecord[] {
    const registered = this.#options.registered();
    // A list of members that lacks this node is out of date.
    if (registered?.includes(this.#options.incarnation) !== true) return records;
    const lostAtMs = Math.floor(this.#options.cellMs());
    const updated = records.map((record): ProcessRecord => {
      const { incarnation } = record;
      const isLost = !registered.includes(incarnation);
      if (isLost === (record.lostAtMs !== undefined)) return record;
      // A process that is registered again had only lost its session.
      return isLost ? { ...record, lostAtMs } : { incarnation };
    });
    return updated.every((record, at) => record === records[at]) ? records : updated;
  }
}

/** A time that lies far ahead is from a wrong clock. */
function isRecentCrash({ lostAtMs }: ProcessRecord, nowMs: number): boolean {
  return lostAtMs !== undefined && Math.abs(nowMs - lostAtMs) < CRASH_SHOWN_MS;
}

function isOldCrash(record: ProcessRecord, nowMs: number): boolean {
  return record.lostAtMs !== undefined && !isRecentCrash(record, nowMs);
}

function isWithoutReturn({ incarnation, lostAtMs, successor }: ProcessRecord, nowMs: number): boolean {
  const hasReturned = successor !== undefined && nodeIdOf(successor) === nodeIdOf(incarnation);
  return lostAtMs !== undefined && Math.abs(nowMs - lostAtMs) < DAY_MS && !hasReturned;
}
