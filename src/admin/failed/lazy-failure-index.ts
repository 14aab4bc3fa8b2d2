/**
 * Wraps one topic's `FailureIndex` with its Kafka connections. It runs updates one at a time, lets concurrent requests
 * share an update, and tracks its use, so that `FailedTasks` can drop it when it is idle.
 */
import type { TaskType } from "../../api/task-type.ts";
import { VouchError } from "../../util/errors.ts";
import type { NamedLog } from "../../task-log/partition-reader.ts";
import { type DirectTopic, type TaskLog, TASKS_POOL } from "../../task-log/task-log.ts";
import type { PartitionNames } from "../../runtime/topics/partition-names.ts";
import { FailureIndex, type FailureIndexOptions } from "./failure-index.ts";

export interface LazyFailureIndexOptions extends Omit<FailureIndexOptions, "hasCheck" | "later" | "deadLetterTopics"> {
  readonly taskLog: Pick<TaskLog, "journal">;
  readonly names: Pick<PartitionNames, "listDeadLetterTopics">;
  readonly laterTopic: string;
  /** undefined if this node has no handler for the topic. */
  readonly task: Pick<TaskType, "deadTopic" | "parkedTopic" | "check"> | undefined;
}

export class LazyFailureIndex {
  readonly index: FailureIndex;
  /** The topic `<topic>.later`, whose partition 0 lists the unresolved tasks. */
  readonly later: NamedLog;
  /** When the index was last used, by `performance.now`. */
  usedAtMs = performance.now();
  /** When the last update ended; -Infinity before the first. */
  updatedAtMs = -Infinity;
  /** The index has the failures of the journal's rows below this offset; null if that is not known. */
  listedTo: number | null = null;
  readonly #taskLog: LazyFailureIndexOptions["taskLog"];
  readonly #deadLetterNames: (kind: "dead" | "parked") => string[];
  readonly #opened = new Map<string, DirectTopic>();
  #running: Promise<void> = Promise.resolve();
  /** The update that is queued and has not begun. A new caller can still share it. */
  #next: Promise<void> | null = null;
  #users = 0;
  #isClosed = false;

  constructor(options: LazyFailureIndexOptions) {
    const { topic, task, names } = options;
    const named = (kind: "dead" | "parked"): string[] => [
      ...(task === undefined ? [] : [task[`${kind}Topic`]]),
      ...names.listDeadLetterTopics(topic, kind).map(({ name }) => name),
    ];
    this.#taskLog = options.taskLog;
    this.#deadLetterNames = named;
    this.later = this.open(options.laterTopic);
    this.index = new FailureIndex({
      ...options,
      hasCheck: (task?.check ?? null) !== null,
      later: this.later,
      // Older releases did not record these names, so the default name is tried too. A missing ACL for it is ignored.
      deadLetterTopics: (kind) =>
        [...new Set(named(kind)).add(`${topic}.${kind}`)].map((name) => this.#openUnshifted(name)),
      partitionsOf: (name) =>
        options.partitionsOf(name).catch((error: unknown) => {
          const isGuess = !named("dead").includes(name) && !named("parked").includes(name);
          if (isGuess && error instanceof VouchError && !error.retriable) return 0;
          throw error;
        }),
    });
  }

  /** `<topic>.later`, and the topics that have taken the topic's dead and parked tasks. Not all of them need exist. */
  get sideLogs(): NamedLog[] {
    const names = new Set([...this.#deadLetterNames("dead"), ...this.#deadLetterNames("parked")]);
    return [this.later, ...[...names].map((name) => this.open(name))];
  }

  get isBusy(): boolean {
    return this.#users > 0;
  }

  /** Keeps the index from being dropped until the returned object is disposed. */
  hold(): Disposable {
    this.#users++;
    return { [Symbol.dispose]: () => void this.#users-- };
  }

  /** Resolves when the index has everything that was written before this call, or has recorded the reason why not. */
  update(): Promise<void> {
    this.usedAtMs = performance.now();
    if (this.#next !== null) return this.#next;
    this.#users++;
    return (this.#running = this.#next =
      this.#running.then(async () => {
        this.#next = null;
        await this.index.update();
        this.usedAtMs = this.updatedAtMs = performance.now();
        this.#users--;
      }));
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all(this.#opened.values().map((topic) => topic.close()));
    await this.#running;
  }

  /** Opens a topic for reading. The connection is shared, and closes with the index. */
  open(name: string): NamedLog & { readonly topic: DirectTopic } {
    // `journal` opens any topic for plain reads, not only the cell's journal.
    const topic = this.#opened.get(name) ?? this.#taskLog.journal(name, TASKS_POOL);
    this.#opened.set(name, topic);
    if (this.#isClosed) void topic.close();
    return { name, topic };
  }

  /** Shifted offsets are too large for `LetterPositions`, and change when the node learns of a recreated topic. */
  #openUnshifted(name: string): NamedLog {
    const { topic } = this.open(name);
    return { name, topic: topic.unshifted ?? topic };
  }
}
