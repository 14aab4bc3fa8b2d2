/**
 * Remembers the last run of each key in the topics with `coalesce`, and so which tasks that run *covers*: they end
 * without a run of their own (R30). The runner reports the runs, and the gate of a key calls `findCover`.
 *
 * Example: a key has equal records at the offsets 3, 5 and 9. The run of 3 begins when the partition is read up to 8,
 * and succeeds. So 5 was sent before that run began, and is covered. 9 gets a run. No clocks are compared.
 *
 * Had 3 failed, and succeeded in a retry when the partition was read up to 12, it would still not cover 9. A retry has
 * the same reference and the same ids for its follow-ups, so it can skip work that the first attempt did on old data.
 *
 * Invariant: a task is covered only by the last run of its key, and only if that run was equal, has succeeded, and its
 * task's first attempt began after the covered task was sent and due. To forget is always safe: it only adds a run.
 */
import type { TaskType } from "../../tasks/definition/task-type.ts";
import { RecentMap } from "../../core/collections/recent-map.ts";
import { type PartitionId, partitionOf, topicIndexOf, toPartitionId } from "../../core/protocol/identity.ts";
import type { FirstRun } from "../../core/protocol/rows.ts";
import type { CoveringRun } from "../../core/protocol/runs.ts";
import { parseRunAt } from "../../tasks/records/later.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";
import type { RuntimeLog } from "../../util/log.ts";
import { MisuseMonitor } from "./misuse-monitor.ts";
import { classifyTask, hashContent, hashParts, type TaskKind, toSafeInteger } from "./task-kind.ts";

// Each of the three maps keeps at least half of its number, for all topics together.
const LAST_RUNS_MAX = 100_000;
const FIRST_ATTEMPTS_MAX = 30_000;
const GATHERINGS_MAX = 50_000;

/** What this node has fetched of a partition that it owns. */
interface Fetched {
  /** Changes with each assignment. */
  readonly ownership: number;
  readonly position: number;
  get(offset: number): TaskRecord | null;
}

export interface CoalescingOptions {
  readonly tasks: readonly Pick<TaskType, "topic" | "coalesce">[];
  readonly topicOf: (partitionId: PartitionId) => string;
  readonly identityOf: (topic: string) => string;
  readonly fetched: (partitionId: PartitionId) => Fetched | undefined;
  /** The cell's wall clock, by which tasks become due. */
  readonly cellMs: () => number;
  /** The monotonic clock. */
  readonly now: () => number;
  readonly log: RuntimeLog;
}

/** When a task's first attempt began. */
interface FirstAttempt {
  /** The fetch position of the partition to which the task was sent. */
  readonly readTo: number;
  readonly firstAttemptMs: number;
}

interface Run extends CoveringRun, FirstAttempt {
  /** A hash of the task's id. */
  readonly task: number;
  readonly content: number;
  readonly partition: number;
  readonly offset: number;
}

/** What was computed from the record of a task that waits behind a run without success. */
interface WaitingTask {
  /** `key` holds only for this assignment. */
  readonly ownership: number;
  readonly key: number;
  /** Null if the task is not coalescible. */
  readonly content: number | null;
}

/** Equal tasks of a key that follow each other, and wait for the `gatherMs` of the first. */
interface Gathering {
  readonly content: number;
  readonly sinceMs: number;
}

/** For a repeat whose first attempt this node does not know, and for a task that is not coalescible. */
const COVERS_NOTHING: FirstAttempt = { readTo: 0, firstAttemptMs: 0 };

export class Coalescing {
  readonly misuse: MisuseMonitor;
  readonly #options: CoalescingOptions;
  /** By topic. It has only the topics with `coalesce`. */
  readonly #gatherMs: ReadonlyMap<string, number>;
  /** By `#hashKey`. */
  readonly #lastRuns = new RecentMap<number, Run>(LAST_RUNS_MAX);
  /** By `Run.task`, for the tasks whose runs have failed. */
  readonly #firstAttempts = new RecentMap<number, FirstAttempt>(FIRST_ATTEMPTS_MAX);
  /** By `#hashKey`. */
  readonly #gatherings = new RecentMap<number, Gathering>(GATHERINGS_MAX);
  /** A delayed key's gate asks about its tasks several times a second. Hashing 10,000 that often would fill a core. */
  readonly #waiting = new WeakMap<TaskRecord, WaitingTask>();
  /** Random, so that no sender can prepare two payloads with one hash. */
  readonly #seed = crypto.getRandomValues(new BigUint64Array(1))[0]!;

  constructor(options: CoalescingOptions) {
    this.#options = options;
    this.misuse = new MisuseMonitor(options);
    this.#gatherMs = new Map(
      options.tasks.flatMap(({ topic, coalesce }) => (coalesce ? [[topic, coalesce.gatherMs]] : [])),
    );
  }

  appliesTo(partitionId: PartitionId): boolean {
    return this.#gatherMs.size > 0 && this.#gatherMs.has(this.#options.topicOf(partitionId));
  }

  /**
   * Call this before the handler, and set the result's `outcome` when the attempt ends. `isRepeat`: the task may have
   * had an attempt before, on any node.
   */
  beginRun(partitionId: PartitionId, record: TaskRecord, isRepeat: boolean): CoveringRun | null {
    const kind = this.#classify(partitionId, record);
    const topic = this.#options.topicOf(partitionId);
    this.misuse.recordRun(topic, kind);
    const home = this.#findHome(partitionId, record);
    if (home === undefined || record.key === null) return null;
    const key = this.#hashKey(partitionId, record, home);
    const last = this.#lastRuns.get(key);
    if (kind === "coalescible")
      this.misuse.recordParts(topic, key, hashParts(record, this.#seed), last !== undefined && isInTime(record, last));
    // Most tasks succeed at once, so a first attempt gets its own entry only here.
    if (last?.outcome === "open")
      this.#firstAttempts.set(last.task, { readTo: last.readTo, firstAttemptMs: last.firstAttemptMs });
    const task = hashTask(record, key);
    const thisAttempt = { readTo: home.position, firstAttemptMs: Math.floor(this.#options.cellMs()) };
    const first = this.#firstAttempts.get(task) ?? (isRepeat ? COVERS_NOTHING : thisAttempt);
    const { readTo, firstAttemptMs } = kind === "coalescible" ? first : COVERS_NOTHING;
    const run: Run = {
      outcome: "open",
      task,
      content: hashContent(record, this.#seed),
      readTo,
      firstAttemptMs,
      partition: partitionOf(partitionId),
      offset: record.offset,
    };
    this.#lastRuns.set(key, run);
    return run;
  }

  /**
   * Returns the run that covers this task, or null if the task needs a run of its own. A task in doubt must have failed
   * here: only then does this node know when its effect has settled.
   */
  readonly findCover = (partitionId: PartitionId, offset: number, isInDoubt: boolean): FirstRun | null => {
    const found = this.#findLastRun(partitionId, offset);
    if (found === null) return null;
    const { record, key, run } = found;
    if (!isInTime(record, run) || hashContent(record, this.#seed) !== run.content) return null;
    if (this.#classify(partitionId, record) !== "coalescible") return null;
    if (isInDoubt && this.#firstAttempts.get(hashTask(record, key)) === undefined) return null;
    return { partition: run.partition, offset: run.offset, atMs: run.firstAttemptMs, payloadHi: 0, payloadLo: 0 };
  };

  /** Whether the task is coalescible, and equals the last run of its key, which has not succeeded. */
  readonly repeatsLastRun = (partitionId: PartitionId, offset: number): boolean => {
    const found = this.#findLastRun(partitionId, offset);
    if (found === null || found.run.outcome === "succeeded") return false;
    const { record, ownership, key, run } = found;
    let waiting = this.#waiting.get(record);
    if (waiting?.ownership !== ownership) {
      const content = this.#classify(partitionId, record) === "coalescible" ? hashContent(record, this.#seed) : null;
      this.#waiting.set(record, (waiting = { ownership, key, content }));
    }
    return waiting.content === run.content;
  };

  #findLastRun(
    partitionId: PartitionId,
    offset: number,
  ): { record: TaskRecord; ownership: number; key: number; run: Run } | null {
    const record = this.#options.fetched(partitionId)?.get(offset) ?? null;
    const home = record === null ? undefined : this.#findHome(partitionId, record);
    if (record === null || home === undefined || record.key === null) return null;
    const { ownership } = home;
    const waiting = this.#waiting.get(record);
    const key = waiting?.ownership === ownership ? waiting.key : this.#hashKey(partitionId, record, home);
    const run = this.#lastRuns.get(key);
    return run === undefined ? null : { record, ownership, key, run };
  }

  /** Returns `#gatherUntil` for the records of this partition, or undefined if its topic has no `gatherMs`. */
  gatheringIn(partitionId: PartitionId): ((record: TaskRecord) => number) | undefined {
    const gatherMs = this.#gatherMs.get(this.#options.topicOf(partitionId)) ?? 0;
    return gatherMs === 0 ? undefined : (record) => this.#gatherUntil(partitionId, record, gatherMs);
  }

  /**
   * Returns until when a new task without `runAt` waits for more sends, by the cell's clock; 0 if it does not. Call this
   * in the order of the offsets. With a `gatherMs` of 60 s, equal tasks that are sent at 0 s, 40 s and 70 s wait until
   * 60 s, 60 s and 130 s. A task that differs from the one before it waits anew, so it stays behind that one.
   */
  #gatherUntil(partitionId: PartitionId, record: TaskRecord, gatherMs: number): number {
    if (this.#classify(partitionId, record) !== "coalescible") return 0;
    const key = this.#hashKey(partitionId, record, this.#options.fetched(partitionId)!);
    const content = hashContent(record, this.#seed);
    const sentMs = Math.min(record.timestampMs, this.#options.cellMs());
    const open = this.#gatherings.get(key);
    if (open?.content === content && sentMs < open.sinceMs + gatherMs) return open.sinceMs + gatherMs;
    this.#gatherings.set(key, { content, sinceMs: sentMs });
    return sentMs + gatherMs;
  }

  /** Call this for the records that have ended because another record with their task id was executed. */
  recordDuplicates(partitionId: PartitionId, offsets: readonly number[]): void {
    if (!this.appliesTo(partitionId)) return;
    for (const offset of offsets) {
      const record = this.#options.fetched(partitionId)?.get(offset);
      if (record) this.misuse.recordDuplicate(this.#options.topicOf(partitionId), record);
    }
  }

  #classify(partitionId: PartitionId, record: TaskRecord): TaskKind {
    const topic = this.#options.topicOf(partitionId);
    return classifyTask(record, topic, this.#options.identityOf(topic));
  }

  /** Returns the partition to which the task was sent, unless another node owns it. */
  #findHome(partitionId: PartitionId, record: TaskRecord): Fetched | undefined {
    return this.#options.fetched(homeIdOf(partitionId, record));
  }

  /**
   * Offsets can be compared only within one partition. And between two assignments, another node may have run the key.
   * So the hash includes both, and a rebalance forgets everything.
   */
  #hashKey(partitionId: PartitionId, record: TaskRecord, { ownership }: Fetched): number {
    const seed = Bun.hash.wyhash(`${homeIdOf(partitionId, record)} ${ownership}`, this.#seed);
    return toSafeInteger(Bun.hash.wyhash(record.key!, seed));
  }
}

/** By id and not by position: a second record of a task that has failed is a repeat too. */
function hashTask(record: TaskRecord, key: number): number {
  const id = typeof record.knownId === "string" ? record.knownId : String(record.offset);
  return toSafeInteger(Bun.hash.wyhash(id, BigInt(key)));
}

/** Whether the run has succeeded, and its task's first attempt began after this task was sent and due. */
function isInTime(record: TaskRecord, run: Run): boolean {
  const wasSentBefore = (record.origin ?? record).offset < run.readTo;
  const wasDue = parseRunAt(record) <= run.firstAttemptMs;
  return run.outcome === "succeeded" && wasSentBefore && wasDue;
}

function homeIdOf(partitionId: PartitionId, { origin }: TaskRecord): PartitionId {
  return origin === undefined ? partitionId : toPartitionId(topicIndexOf(partitionId), origin.partition);
}
