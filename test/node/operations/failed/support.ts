/** Writes dead letters and their entries in `<topic>.later` to the embedded log, as nodes do. */
import {
  sideTopicForOutcome as kindOf,
  reasonForOutcome,
  JournalOutcome,
} from "../../../../src/core/protocol/outcomes.ts";
import { LATER_FROM, formatPartition } from "../../../../src/core/protocol/identity.ts";
import type { LetterBatch } from "../../../../src/core/protocol/runs.ts";
import { openEmbeddedTaskLog } from "../../../../src/backends/task-log/embedded/embedded-task-log.ts";
import { buildDeadLetterEntry } from "../../../../src/node/unresolved/entry-records.ts";
import { FailedTasks, type FailedTasksOptions } from "../../../../src/node/operations/failed/failed-tasks.ts";
import { PartitionNames } from "../../../../src/node/topics/partition-names.ts";
import { buildDeadLetter } from "../../../../src/tasks/records/dead-letter.ts";
import { toHeaderList, type OutgoingRecord, type TaskLog } from "../../../../src/backends/task-log/task-log.ts";
import { temporaryFolder } from "../../../support/servers/processes.ts";
import { tasksOf } from "../../../support/embedded-cell.ts";

export const CELL = { group: "vouch", dedupEpoch: 0 };

export interface Failure {
  readonly id: string;
  readonly offset: number;
  readonly error?: string;
  readonly cause?: string;
  readonly end?: number;
  readonly value?: string | Uint8Array;
  readonly topic?: string;
  readonly group?: string;
  /** The offset in the first due partition of `.later`, if the record ended there. */
  readonly dueOffset?: number;
  readonly row?: number;
  readonly atMs?: number;
  readonly dedupEpoch?: number;
  readonly letter?: LetterBatch;
  /** Headers that the dead letter lacks. */
  readonly without?: readonly string[];
}

export function deadLetterFor(failure: Failure): OutgoingRecord {
  const { id, offset, error = "broken", end = JournalOutcome.dead, value = "{}", dueOffset, without = [] } = failure;
  const origin = { partition: offset % 3, offset };
  const own = { key: null, value: Buffer.from(value), headers: { "task-id": Buffer.from(id) }, timestampMs: 1 };
  const letter = buildDeadLetter({
    ...CELL,
    record: dueOffset === undefined ? { ...own, offset } : { ...own, offset: dueOffset, origin },
    topic: failure.topic ?? "orders",
    group: failure.group ?? CELL.group,
    dedupEpoch: failure.dedupEpoch ?? CELL.dedupEpoch,
    partition: dueOffset === undefined ? origin.partition : LATER_FROM + 1,
    taskId: id,
    reason: reasonForOutcome(end),
    attempts: 3,
    error: { name: "Error", message: error, cause: failure.cause, stack: `Error: ${error}\n    at pay (pay.ts:1:1)` },
    conflict: null,
    parked: null,
    keepsTime: false,
  });
  return { ...letter, headers: toHeaderList(letter.headers).filter(([name]) => !without.includes(name)) };
}

export function entryFor(failure: Failure): OutgoingRecord {
  const { id, offset, end = JournalOutcome.dead, dueOffset, row = offset, dedupEpoch = CELL.dedupEpoch } = failure;
  const position = `${formatPartition("orders", dueOffset === undefined ? offset % 3 : LATER_FROM + 1)}:${dueOffset ?? offset}`;
  return buildDeadLetterEntry(
    {
      taskId: id,
      end,
      position,
      payload: "0-0",
      offset: row,
      atMs: failure.atMs ?? Date.now(),
      letter: failure.letter,
    },
    { ...CELL, dedupEpoch },
  );
}

export function failures(count: number, more: (i: number) => Partial<Failure> = () => ({})): Failure[] {
  return Array.from({ length: count }, (_, i) => ({ id: `order-${i}`, offset: i, ...more(i) }));
}

export async function openFailed(options: Partial<FailedTasksOptions> = {}, given?: TaskLog) {
  const stack = new AsyncDisposableStack();
  const folder = await temporaryFolder("vouch-failed");
  stack.defer(() => folder.remove());
  const log = given ?? openEmbeddedTaskLog({ directory: folder.path });
  stack.defer(() => log.close());
  const tasks = options.tasks ?? tasksOf();
  const { deadTopic, parkedTopic } = tasks[0] ?? tasksOf()[0]!;
  for (const name of [deadTopic, parkedTopic]) await log.admin().createTopic(name, 3);
  await log.admin().createTopic("orders.later", 4);
  const reads = new Map<string, number>();
  const refused = new Set<string>();
  const journal: TaskLog["journal"] = (name) => {
    const topic = log.journal(name);
    const read = topic.read.bind(topic);
    topic.read = async (...asked) => {
      if (refused.has(name)) throw new Error(`${name} is refused`);
      const part = await read(...asked);
      reads.set(name, (reads.get(name) ?? 0) + part.records.length);
      return part;
    };
    return topic;
  };
  const names = new PartitionNames([{ topic: "orders", laterTopic: "orders.later" }]);
  const taskLog = { journal, admin: () => log.admin() };
  const failed = new FailedTasks({ ...CELL, taskLog, names, tasks, hashesIds: false, ...options });
  stack.defer(() => failed.close());
  const producer = log.producer();
  const send = (topic: string, records: readonly OutgoingRecord[]): Promise<void> => producer.send(topic, records);
  const writeDeadLetters = async (some: readonly Failure[]): Promise<void> => {
    for (const [kind, own] of Map.groupBy(some, ({ end = JournalOutcome.dead }) => kindOf(end)))
      await send(kind === "dead" ? deadTopic : parkedTopic, own.map(deadLetterFor));
  };
  const entries = (some: readonly Failure[]): Promise<void> => send("orders.later", some.map(entryFor));
  const report = () => failed.report("orders", 60_000);
  return {
    log,
    failed,
    names,
    /** How many records were read of each topic. */
    reads,
    refused,
    send,
    writeDeadLetters,
    entries,
    report,
    fail: (some: readonly Failure[]): Promise<void> => writeDeadLetters(some).then(() => entries(some)),
    counts: async () => Object.fromEntries((await report()).groups.map(({ error, count }) => [error, count])),
    open: async (id: string) => (await failed.open({ id, withRecord: true, withinMs: 60_000 })).tasks,
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}
