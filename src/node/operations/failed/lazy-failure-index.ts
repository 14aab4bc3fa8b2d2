/**
 * Holds one topic's `FailureIndex`es with their Kafka connections, and tracks their use, so that `FailedTasks` can drop
 * them when they are idle.
 *
 * The whole index reads all of partition 0 of `<topic>.later`, which can have millions of delayed tasks. A cancel of
 * all waiting tasks needs it. Other requests ask the partition's owner where their entries are, and get a partial index: of
 * all failures, or of one task. They use the whole index if that has been read, or if no owner answers.
 */
import type { TaskType } from "../../../tasks/definition/task-type.ts";
import { RecentMap } from "../../../core/collections/recent-map.ts";
import { VouchError } from "../../../util/errors.ts";
import type { NamedLog } from "../../../backends/task-log/partition-reader.ts";
import { type DirectTopic, type TaskLog, TASKS_POOL } from "../../../backends/task-log/task-log.ts";
import type { PartitionNames } from "../../topics/partition-names.ts";
import type { EntryLocations } from "../../unresolved/unresolved-task-index.ts";
import { FailureIndex, type FailureIndexOptions } from "./failure-index.ts";
import { withRecentReads } from "./recent-reads.ts";

export interface LazyFailureIndexOptions extends Omit<FailureIndexOptions, "hasCheck" | "later" | "deadLetterTopics"> {
  readonly taskLog: Pick<TaskLog, "journal">;
  readonly names: Pick<PartitionNames, "listDeadLetterTopics">;
  readonly laterTopic: string;
  /** undefined if this node has no handler for the topic. */
  readonly task: Pick<TaskType, "deadTopic" | "parkedTopic" | "check"> | undefined;
  readonly locate?: LocateEntries | undefined;
}

/** Stored task ids, or all dead and parked tasks. */
type WantedTasks = ReadonlySet<string> | "failures";

/** Asks the owner of partition 0 of `<topic>.later`. Returns null if the whole index must be used. */
export type LocateEntries = (topic: string, wanted: WantedTasks, signal: AbortSignal) => Promise<EntryLocations | null>;

const SLOW_TASKS_MAX = 16;
/** An index must read all that was written since its last update. After these times, a new one is cheaper. */
const SLOW_TASK_KEPT_MS = 60_000;
const FAILURES_KEPT_MS = 600_000;

export class LazyFailureIndex {
  /** The whole index. */
  readonly index: FailureIndex;
  /** The topic `<topic>.later`, whose partition 0 lists the unresolved tasks. */
  readonly later: NamedLog;
  /** When the index was last used, by `performance.now`. */
  usedAtMs = performance.now();
  /** The index has the failures of the journal's rows below this offset; null if that is not known. */
  listedTo: number | null = null;
  readonly #options: LazyFailureIndexOptions;
  readonly #opened = new Map<string, DirectTopic>();
  #failures: FailureIndex | null = null;
  #locating: Promise<void> | null = null;
  /** By task id: the indexes whose first update has outlasted its request. The next request goes on with them. */
  readonly #slowTasks = new RecentMap<string, FailureIndex>(SLOW_TASKS_MAX);
  readonly #closing = new AbortController();
  #users = 0;

  constructor(options: LazyFailureIndexOptions) {
    this.#options = options;
    this.later = this.open(options.laterTopic);
    this.index = this.#createIndex();
  }

  /** The index from which dead and parked tasks are listed. */
  get failures(): FailureIndex {
    return this.index.isRead ? this.index : (this.#failures ?? this.index);
  }

  /** `<topic>.later`, and the topics that have taken the topic's dead and parked tasks. Not all of them need exist. */
  get sideLogs(): NamedLog[] {
    const names = new Set([...this.#deadLetterNames("dead"), ...this.#deadLetterNames("parked")]);
    return [this.later, ...[...names].map((name) => this.open(name))];
  }

  /** Whether nobody holds the index, and it was last used before this time. */
  isIdleSince(atMs: number): boolean {
    return this.#users === 0 && this.usedAtMs < atMs;
  }

  /** Keeps the index from being dropped until the returned object is disposed. */
  hold(): Disposable {
    this.#users++;
    return { [Symbol.dispose]: () => void (this.#users--, (this.usedAtMs = performance.now())) };
  }

  /** Updates the whole index. */
  async update(): Promise<void> {
    using _ = this.hold();
    await this.index.update();
    this.#failures = null;
  }

  /** Updates `failures`. */
  async updateFailures(): Promise<void> {
    using _ = this.hold();
    await (await this.#openFailures()).update();
  }

  /** Returns `failures` for a rerun or a close, which must update it, and keeps it even if it is replaced here. */
  async openForAction(): Promise<FailureIndex> {
    const index = await this.#openFailures();
    index.distrustExpiry();
    return index;
  }

  async #openFailures(): Promise<FailureIndex> {
    if (this.#failures?.isOlderThan(FAILURES_KEPT_MS) === true) this.#failures = null;
    if (this.#failures === null && !this.index.isRead) {
      this.#locating ??= this.#locate("failures", this.#closing.signal).then((locations) => {
        this.#locating = null;
        this.#failures = locations && this.#createIndex(locations);
      });
      await this.#locating;
    }
    return this.failures;
  }

  /** Returns an index that has the task's entries. `signal` says that the request has stopped waiting. */
  async updateTask(id: string, signal: AbortSignal): Promise<FailureIndex> {
    using _ = this.hold();
    let own = this.index.isRead ? undefined : this.#slowTasks.get(id);
    if (own === undefined || own.isOlderThan(SLOW_TASK_KEPT_MS)) {
      const locations = await this.#locate(new Set(this.index.storedIdsOf(id)), signal);
      signal.throwIfAborted();
      if (locations === null) return await this.update().then(() => this.index);
      own = this.#createIndex(locations, withRecentReads);
    }
    signal.addEventListener("abort", () => own.isRead || this.#slowTasks.set(id, own));
    await own.update();
    return own;
  }

  async close(): Promise<void> {
    this.#closing.abort();
    await Promise.all(this.#opened.values().map((topic) => topic.close()));
    await Promise.all([this.index.running, this.#failures?.running]);
  }

  async #locate(wanted: WantedTasks, signal: AbortSignal): Promise<EntryLocations | null> {
    const { topic, locate } = this.#options;
    try {
      return (await locate?.(topic, wanted, signal)) ?? null;
    } catch {
      return null; // aborted, or the node stops
    }
  }

  #createIndex(locations?: EntryLocations, wrap = (log: NamedLog): NamedLog => log): FailureIndex {
    const options = this.#options;
    const { topic, task } = options;
    const named = (kind: "dead" | "parked"): string[] => this.#deadLetterNames(kind);
    const logs = new Map<string, NamedLog>();
    const open = (name: string): NamedLog => logs.getOrInsertComputed(name, () => wrap(this.#openUnshifted(name)));
    return new FailureIndex({
      ...options,
      locations,
      hasCheck: (task?.check ?? null) !== null,
      later: wrap(this.later),
      // Older releases did not record these names, so the default name is tried too. A missing ACL for it is ignored.
      deadLetterTopics: (kind) => [...new Set(named(kind)).add(`${topic}.${kind}`)].map(open),
      partitionsOf: (name) =>
        options.partitionsOf(name).catch((error: unknown) => {
          const isGuess = !named("dead").includes(name) && !named("parked").includes(name);
          if (isGuess && error instanceof VouchError && !error.retriable) return 0;
          throw error;
        }),
    });
  }

  #deadLetterNames(kind: "dead" | "parked"): string[] {
    const { topic, task, names } = this.#options;
    const recorded = names.listDeadLetterTopics(topic, kind).map(({ name }) => name);
    return task === undefined ? recorded : [task[`${kind}Topic`], ...recorded];
  }

  /** Opens a topic for reading. The connection is shared, and closes with the index. */
  open(name: string): NamedLog & { readonly topic: DirectTopic } {
    // `journal` opens any topic for plain reads, not only the cell's journal.
    const topic = this.#opened.get(name) ?? this.#options.taskLog.journal(name, TASKS_POOL);
    this.#opened.set(name, topic);
    if (this.#closing.signal.aborted) void topic.close();
    return { name, topic };
  }

  /** Shifted offsets are too large for `LetterPositions`, and change when the node learns of a recreated topic. */
  #openUnshifted(name: string): NamedLog {
    const { topic } = this.open(name);
    return { name, topic: topic.unshifted ?? topic };
  }
}
