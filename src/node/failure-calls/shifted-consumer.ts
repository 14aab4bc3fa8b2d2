/**
 * The consumer of a node with `onFailed`. When a dead-letter topic was created again, it joins the group anew, and
 * reads the new topic with shifted offsets. See `recreated-topics.ts`. Other topics pass through unchanged.
 */
import { partitionKey } from "../../backends/task-log/partition-positions.ts";
import type {
  Assignment,
  CommitOutcome,
  ConsumerHandlers,
  KnownLog,
  PartitionCommit,
  PartitionPosition,
  PartitionProblem,
  RecordBatch,
  TaskConsumer,
} from "../../backends/task-log/task-log.ts";
import { describeError } from "../../util/errors.ts";
import type { RecreatedTopics } from "./recreated-topics.ts";
import { Shift } from "./shift.ts";

const NO_SHIFT = new Shift(0);
const JOIN_AGAIN_MS = 10_000;

export class ShiftedConsumer implements TaskConsumer {
  readonly #consumer: TaskConsumer;
  readonly #recreated: RecreatedTopics;
  #topics: readonly string[];
  /** As of the last assignment, because its positions and commits must all have one shift. */
  readonly #shifts = new Map<string, Shift>();
  /** For each partition that has seemed truncated, its `Shift.base` at that time. */
  readonly #truncated = new Map<string, number>();
  #joinTimer: ReturnType<typeof setTimeout> | undefined;
  /** Rises when an assignment ends. */
  #revocations = 0;

  constructor(consumer: TaskConsumer, topics: readonly string[], recreated: RecreatedTopics) {
    this.#consumer = consumer;
    this.#topics = topics;
    this.#recreated = recreated;
  }

  get missingTopics(): ReadonlySet<string> {
    return this.#consumer.missingTopics ?? new Set();
  }

  start(handlers: ConsumerHandlers): Promise<void> {
    return this.#consumer.start({
      ...handlers,
      onRevoke: () => {
        this.#revocations++;
        return handlers.onRevoke();
      },
      onAssign: (assignment) => this.#onAssign(assignment, handlers),
      onBatch: (batch) => handlers.onBatch(shiftedBatch(batch, this.#shiftOf(batch.topic))),
      onProblem: (topic, partition, problem, detail, logStart) => {
        if (this.#mayBeRecreated(topic, partition, problem)) return this.#joinAgainIn(0);
        const start = logStart === undefined ? undefined : logStart + this.#shiftOf(topic).base;
        handlers.onProblem(topic, partition, problem, detail, start);
      },
    });
  }

  subscribe(topics: readonly string[]): void {
    this.#consumer.subscribe((this.#topics = topics));
  }

  commit(generation: number, commits: readonly PartitionCommit[]): Promise<CommitOutcome> {
    return this.#consumer.commit(
      generation,
      commits.map((each) => ({ ...each, position: this.#shiftOf(each.topic).toKafkaOffset(each.position) })),
    );
  }

  pause(topic: string, partition: number): void {
    this.#consumer.pause(topic, partition);
  }

  resume(topic: string, partition: number): void {
    this.#consumer.resume(topic, partition);
  }

  seek(topic: string, partition: number, position: number, known?: KnownLog): void {
    const shift = this.#shiftOf(topic);
    this.#consumer.seek(topic, partition, shift.toKafkaOffset(position), known && shift.toKafkaLog(known));
  }

  expectRebalance(): void {
    this.#consumer.expectRebalance?.();
  }

  stop(): Promise<void> {
    clearTimeout(this.#joinTimer);
    return this.#consumer.stop();
  }

  #shiftOf(topic: string): Shift {
    return this.#shifts.get(topic) ?? NO_SHIFT;
  }

  /** A fetch can find the new topic too short before its id is known. If it is the same topic, that happens again. */
  #mayBeRecreated(topic: string, partition: number, problem: PartitionProblem): boolean {
    const shift = this.#shifts.get(topic);
    if (shift === undefined) return false;
    const key = partitionKey(topic, partition);
    if (problem !== "truncated" || this.#truncated.get(key) === shift.base) return problem === "replaced";
    this.#truncated.set(key, shift.base);
    return true;
  }

  #joinAgainIn(ms: number): void {
    clearTimeout(this.#joinTimer);
    this.#joinTimer = setTimeout(() => this.#consumer.subscribe(this.#topics), ms).unref();
  }

  async #onAssign(assignment: Assignment, handlers: ConsumerHandlers): Promise<readonly PartitionPosition[]> {
    const revocations = this.#revocations;
    const unsure = await this.#findShifts(assignment, handlers);
    if (revocations !== this.#revocations) return [];
    if (unsure.size > 0) this.#joinAgainIn(JOIN_AGAIN_MS);
    const { withheld = [], passed = [] } = Object.groupBy(assignment.partitions, ({ topic }) =>
      unsure.has(topic) ? "withheld" : "passed",
    );
    const partitions = passed.map((each) => {
      const shift = this.#shifts.get(each.topic);
      return shift ? { ...shift.groupOffset(each), topicId: this.#recreated.firstIdOf(each.topic)! } : each;
    });
    const positions = (await handlers.onAssign({ ...assignment, partitions })).map((each) => {
      const shift = this.#shiftOf(each.topic);
      return { ...each, position: shift.toKafkaOffset(each.position), known: shift.toKafkaLog(each.known) };
    });
    return [...positions, ...withheld.map(({ topic, partition }) => ({ topic, partition, position: 0, paused: true }))];
  }

  /** Returns the topics whose shift cannot be found now. They are not read in this assignment. */
  async #findShifts({ partitions }: Assignment, handlers: ConsumerHandlers): Promise<ReadonlySet<string>> {
    const unsure = new Set<string>();
    const find = async ([topic, id]: [string, string | undefined]): Promise<void> => {
      if (id === undefined || !this.#recreated.mayContinue(topic)) return;
      try {
        if (await this.#recreated.register(topic, id)) handlers.onRecreated?.(topic);
        this.#shifts.set(topic, this.#recreated.shiftOf(topic));
      } catch (error) {
        unsure.add(topic);
        handlers.onWarning(`the calls in ${topic} wait until its id is verified: ${describeError(error)}`);
      }
    };
    await Promise.all([...new Map(partitions.map(({ topic, topicId }) => [topic, topicId]))].map(find));
    return unsure;
  }
}

function shiftedBatch(batch: RecordBatch, shift: Shift): RecordBatch {
  if (shift.base === 0) return batch;
  return {
    ...batch,
    fetchedFrom: batch.fetchedFrom + shift.base,
    nextPosition: batch.nextPosition + shift.base,
    logEnd: batch.logEnd + shift.base,
    leaderEpoch: shift.epoch(batch.leaderEpoch),
    records: shift.records(batch.records),
  };
}
