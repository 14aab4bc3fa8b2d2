/**
 * The consumer of a node with `onFailed`. When a dead-letter topic was created again, it joins the group anew, and
 * reads the new topic with shifted offsets. See `recreated-topics.ts`. Other topics pass through unchanged.
 */
import { partitionKey } from "../../backends/task-log/partition-positions.ts";
import type {
  Assignment,
  ConsumerHandlers,
  PartitionPosition,
  PartitionProblem,
  RecordBatch,
  TaskConsumer,
} from "../../backends/task-log/task-log.ts";
import { describeError } from "../../util/errors.ts";
import type { RecreatedTopics } from "./recreated-topics.ts";
import { Shift, withMethods } from "./shift.ts";

const NO_SHIFT = new Shift(0);
const JOIN_AGAIN_MS = 10_000;

export function shiftedConsumer(
  consumer: TaskConsumer,
  topics: readonly string[],
  recreated: RecreatedTopics,
): TaskConsumer {
  /** As of the last assignment, because its positions and commits must all have one shift. */
  const shifts = new Map<string, Shift>();
  /** For each partition that has seemed truncated, its `Shift.base` at that time. */
  const truncated = new Map<string, number>();
  let joinTimer: ReturnType<typeof setTimeout> | undefined;
  /** Rises when an assignment ends. */
  let revocations = 0;
  const shiftOf = (topic: string): Shift => shifts.get(topic) ?? NO_SHIFT;

  /** A fetch can find the new topic too short before its id is known. If it is the same topic, that happens again. */
  function mayBeRecreated(topic: string, partition: number, problem: PartitionProblem): boolean {
    const shift = shifts.get(topic);
    if (shift === undefined) return false;
    const key = partitionKey(topic, partition);
    if (problem !== "truncated" || truncated.get(key) === shift.base) return problem === "replaced";
    truncated.set(key, shift.base);
    return true;
  }

  function joinAgainIn(ms: number): void {
    clearTimeout(joinTimer);
    joinTimer = setTimeout(() => consumer.subscribe(topics), ms).unref();
  }

  async function onAssign(assignment: Assignment, handlers: ConsumerHandlers): Promise<readonly PartitionPosition[]> {
    const revocationsBefore = revocations;
    const unsure = await findShifts(assignment, handlers);
    if (revocations !== revocationsBefore) return [];
    if (unsure.size > 0) joinAgainIn(JOIN_AGAIN_MS);
    const { withheld = [], passed = [] } = Object.groupBy(assignment.partitions, ({ topic }) =>
      unsure.has(topic) ? "withheld" : "passed",
    );
    const partitions = passed.map((each) => {
      const shift = shifts.get(each.topic);
      return shift ? { ...shift.groupOffset(each), topicId: recreated.firstIdOf(each.topic)! } : each;
    });
    const positions = (await handlers.onAssign({ ...assignment, partitions })).map((each) => {
      const shift = shiftOf(each.topic);
      return { ...each, position: shift.toKafkaOffset(each.position), known: shift.toKafkaLog(each.known) };
    });
    return [...positions, ...withheld.map(({ topic, partition }) => ({ topic, partition, position: 0, paused: true }))];
  }

  /** Returns the topics whose shift cannot be found now. They are not read in this assignment. */
  async function findShifts({ partitions }: Assignment, handlers: ConsumerHandlers): Promise<ReadonlySet<string>> {
    const unsure = new Set<string>();
    const find = async ([topic, id]: [string, string | undefined]): Promise<void> => {
      if (id === undefined || !recreated.mayContinue(topic)) return;
      try {
        if (await recreated.register(topic, id)) handlers.onRecreated?.(topic);
        shifts.set(topic, recreated.shiftOf(topic));
      } catch (error) {
        unsure.add(topic);
        handlers.onWarning(`the calls in ${topic} wait until its id is verified: ${describeError(error)}`);
      }
    };
    await Promise.all([...new Map(partitions.map(({ topic, topicId }) => [topic, topicId]))].map(find));
    return unsure;
  }

  return withMethods(consumer, {
    start: (handlers) =>
      consumer.start({
        ...handlers,
        onRevoke: () => {
          revocations++;
          return handlers.onRevoke();
        },
        onAssign: (assignment) => onAssign(assignment, handlers),
        onBatch: (batch) => handlers.onBatch(shiftedBatch(batch, shiftOf(batch.topic))),
        onProblem: (topic, partition, problem, detail, logStart) => {
          if (mayBeRecreated(topic, partition, problem)) return joinAgainIn(0);
          const start = logStart === undefined ? undefined : logStart + shiftOf(topic).base;
          handlers.onProblem(topic, partition, problem, detail, start);
        },
      }),
    subscribe: (wanted) => consumer.subscribe((topics = wanted)),
    commit(generation, commits) {
      const inKafka = commits.map((each) => ({ ...each, position: shiftOf(each.topic).toKafkaOffset(each.position) }));
      return consumer.commit(generation, inKafka);
    },
    seek(topic, partition, position, known) {
      const shift = shiftOf(topic);
      consumer.seek(topic, partition, shift.toKafkaOffset(position), known && shift.toKafkaLog(known));
    },
    stop() {
      clearTimeout(joinTimer);
      return consumer.stop();
    },
  });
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
