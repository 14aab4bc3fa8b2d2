/** A runner with fake records, a fake producer and a fake log. */
import type { CheckResult, CoreEvent } from "../../../src/core/protocol/events.ts";
import { toPartitionId } from "../../../src/core/protocol/identity.ts";
import type { TaskDefinition } from "../../../src/tasks/definition/define.ts";
import { resolveTasks } from "../../../src/tasks/loading/resolve.ts";
import { type ExecuteEffect, Runner, type RunnerOptions } from "../../../src/node/handlers/runner.ts";
import type { HandlerResults } from "../../../src/node/handlers/result-batcher.ts";
import { Tracing, type TracingOptions } from "../../../src/node/handlers/tracing/tracing.ts";
import {
  toHeaderList,
  type OutgoingRecord,
  type TaskProducer,
  type TaskRecord,
} from "../../../src/backends/task-log/task-log.ts";
import { TaskNotes } from "../../../src/node/handlers/task-notes.ts";

export const PID = toPartitionId(0, 3);

export function record(
  offset: number,
  value: string | null = `{"n":${offset}}`,
  more: Partial<TaskRecord> = {},
): TaskRecord {
  return {
    offset,
    key: new TextEncoder().encode(`k${offset}`),
    value: value === null ? null : new TextEncoder().encode(value),
    headers: {},
    timestampMs: 1_700_000_000_000 + offset,
    ...more,
  };
}

export function executeEffect(offsets: readonly number[], more: Partial<ExecuteEffect> = {}): ExecuteEffect {
  return {
    type: "execute",
    partitionId: PID,
    ownership: 1,
    epoch: 7,
    validUntil: Number.POSITIVE_INFINITY,
    offsets: Float64Array.from(offsets),
    grantNumbers: Float64Array.from(offsets, (offset) => 1_000 + offset),
    attempts: new Uint8Array(offsets.length).fill(1),
    areUntried: true,
    afterSends: false,
    ...more,
  };
}

export function headerTexts({ headers }: OutgoingRecord): readonly (readonly [string, string | null])[] {
  const decoder = new TextDecoder();
  const textOf = (value: Uint8Array | string): string => (typeof value === "string" ? value : decoder.decode(value));
  return toHeaderList(headers).map(([name, value]) => [name, value === null ? null : textOf(value)]);
}

export function createTracing(more: Partial<TracingOptions> = {}): Tracing {
  const source = { nodeId: "n1", group: "vouch", version: "1.2.3", hashesIds: false };
  return new Tracing({ ...source, now: () => performance.now(), log: () => undefined, ...more });
}

export interface Sent {
  readonly topic: string;
  readonly records: readonly OutgoingRecord[];
}

export class FakeProducer implements TaskProducer {
  readonly sent: Sent[] = [];
  /** A test replaces this function to refuse or delay a write. */
  guard: (topic: string, records: readonly OutgoingRecord[]) => Promise<void> = async () => undefined;

  async send(topic: string, records: readonly OutgoingRecord[]): Promise<void> {
    await this.guard(topic, records);
    this.sent.push({ topic, records });
  }

  async close(): Promise<void> {}
}

export interface ResultBatch {
  readonly partitionId: number;
  readonly offsets: readonly number[];
  readonly outcomes: readonly number[];
}

interface BenchOptions extends Partial<RunnerOptions> {
  /** Gets the results instead of `batches`. */
  readonly onResults?: (results: HandlerResults) => void;
}

export class Bench implements AsyncDisposable {
  readonly batches: ResultBatch[] = [];
  readonly checks: { offset: number; grantNumber: number; answer: CheckResult }[] = [];
  readonly hangs: number[] = [];
  readonly overdue: number[] = [];
  readonly sideTopicResults: { offset: number; acknowledged: boolean }[] = [];
  readonly lines: { level: string; message: string; fields: Readonly<Record<string, unknown>> }[] = [];
  readonly producer = new FakeProducer();
  readonly runner: Runner;

  async [Symbol.asyncDispose](): Promise<void> {
    await this.runner.close();
  }

  constructor(definition: Partial<TaskDefinition> | TaskDefinition[], { onResults, ...more }: BenchOptions = {}) {
    const exported = Array.isArray(definition)
      ? definition
      : { topic: "payments", execute: () => undefined, onUnknown: "park", onError: "retry", ...definition };
    this.runner = new Runner({
      notes: new TaskNotes(false),
      tasks: new Map(resolveTasks([{ name: "test", exported }]).entries()),
      now: () => performance.now(),
      cellMs: () => Date.now(),
      isCutOff: () => false,
      isPaused: () => false,
      limitedAt: () => -Infinity,
      journalEndOf: () => -1,
      record: (_pid, offset) => record(offset),
      producer: this.producer,
      guard: null,
      tracing: createTracing({ log: (level, message, fields) => this.lines.push({ level, message, fields }) }),
      identityOf: () => "one",
      dedupEpoch: 0,
      group: "vouch",
      topicsWithTimeRetention: new Set(),
      log: (level, message, fields) => this.lines.push({ level, message, fields }),
      post: (event) => (event.type === "results" && onResults !== undefined ? onResults(event) : this.#take(event)),
      ...more,
    });
  }

  #take(event: CoreEvent): void {
    if (event.type === "handler-hangs") this.hangs.push(event.offset);
    else if (event.type === "overdue-checks") this.overdue.push(event.change);
    else if (event.type === "side-topic-result")
      this.sideTopicResults.push({ offset: event.offset, acknowledged: event.acknowledged });
    else if (event.type === "check-result")
      this.checks.push({ offset: event.offset, grantNumber: event.grantNumber, answer: event.answer });
    else if (event.type === "results")
      this.batches.push({ partitionId: event.partitionId, offsets: [...event.offsets], outcomes: [...event.outcomes] });
  }

  async outcomes(offsets: readonly number[], more: Partial<ExecuteEffect> = {}): Promise<number[]> {
    this.runner.execute(executeEffect(offsets, more));
    await this.runner.idle();
    const byOffset = new Map(
      this.batches.flatMap((batch) => batch.offsets.map((offset, i) => [offset, batch.outcomes[i]!] as const)),
    );
    return offsets.map((offset) => byOffset.get(offset)!);
  }
}
