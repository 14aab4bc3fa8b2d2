/** Each stage of a task on its recorded input. `--against` runs this folder on other sources too. */
import { AttemptResult } from "../../src/core/protocol/events.ts";
import type { HandlerResults } from "../../src/node/handlers/result-batcher.ts";
import assert from "node:assert/strict";
import { loadKeyHash } from "../../native-ish/key-hash.ts";
import { BatchHasher } from "../../src/node/hashing/batch-hasher.ts";
import { RedriveReader } from "../../src/node/hashing/redrive-reader.ts";
import { RowTranslator } from "../../src/node/journal/journal-rows.ts";
import { PartitionNames } from "../../src/node/topics/partition-names.ts";
import { decodeRecordBatches } from "../../src/backends/task-log/kafka/fetch/record-batches.ts";
import type { TaskRecord } from "../../src/backends/task-log/task-log.ts";
import { resolveTasks } from "../../src/tasks/loading/resolve.ts";
import { withIdWarnings } from "../../src/tasks/records/task-id.ts";
import { decodeMessage, MessageEncoder } from "../../src/node/peers/wire/codec.ts";
import { encodeJournal, readJournalRecord } from "../../src/node/journal/format/journal-record.ts";
import { Bench } from "../../test/node/handlers/support.ts";
import { say, sum } from "../harness/report.ts";
import { BENCH_TOPIC } from "../harness/topic.ts";
import type { FetchedBatch } from "./loads.ts";
import { BOOT_ID, LEADER, newCores, Recording, type Step } from "./recording.ts";
import { type StageName, Stopwatch } from "./stopwatch.ts";

const DEFINITION = {
  topic: BENCH_TOPIC,
  onUnknown: "park",
  onError: "retry",
  execute: async (): Promise<void> => undefined,
} as const;
const HEAD = { group: "bench", dedupEpoch: 0, node: "n2", atMs: Date.now(), hashing: "xxh64-2/0", named: 0 };

/** Returns one run of all stages. It throws unless each task has passed them. */
export async function replayOf(batches: readonly FetchedBatch[]): Promise<(watch: Stopwatch) => Promise<void>> {
  const hasher = await newHasher();
  /** By partition and offset. */
  const records: TaskRecord[][] = [];
  const intake = (watch: Stopwatch) => {
    const runs = watch.map(
      "read records",
      batches,
      ({ bytes, position }) => decodeRecordBatches(bytes, position, [])[0]!,
    );
    const hashed = watch.map("hash records", runs, (run, i) => hasher.hash(0, batches[i]!.partition, run.records));
    return batches.map(({ atMs, partition, position }, i) => {
      for (const record of runs[i]!.records) (records[partition] ??= [])[record.offset] = record;
      const { nextPosition } = runs[i]!;
      const place = { partitionId: partition, fetchedFrom: position, nextPosition, logEpoch: 0, logEnd: nextPosition };
      return { atMs, batch: { ...place, ...hashed[i]! } };
    });
  };
  const recording = new Recording(intake(new Stopwatch()));
  const tasks = sum(records.map(({ length }) => length));
  return async (watch) => {
    watch.beginRun();
    intake(watch);
    assert.equal(await runHandlers(watch, recording, records), tasks, "handlers that succeeded");
    assert.equal(runCores(watch, recording), tasks, "tasks that the cores started");
    passFrames(watch, recording);
    assert.equal(passRows(watch, recording, hasher), tasks, "rows in the journal");
  };
}

async function newHasher(): Promise<BatchHasher> {
  const type = withIdWarnings(resolveTasks([{ name: "bench", exported: DEFINITION }])[0]!, say);
  const redriveReader = new RedriveReader(type, {
    ...HEAD,
    identityOf: () => "one",
    log: (_, message) => say(message),
  });
  return new BatchHasher(await loadKeyHash(), 0, [
    { name: type.topic, generation: 0, taskId: type.taskId, redriveReader },
  ]);
}

async function runHandlers(watch: Stopwatch, recording: Recording, records: readonly TaskRecord[][]): Promise<number> {
  const record = (partition: number, offset: number): TaskRecord => records[partition]![offset]!;
  const results: HandlerResults[] = [];
  await using runner = new Bench(DEFINITION, { record, onResults: (each) => results.push(each) }).runner;
  for (const recorded of recording.effects("execute")) {
    const effect = { ...recorded, validUntil: Infinity };
    watch.start();
    runner.execute(effect);
    await runner.idle();
    watch.stop("start and end handlers");
  }
  return sum(results.map(({ outcomes }) => outcomes.filter((each) => each === AttemptResult.success).length));
}

function runCores(watch: Stopwatch, { start, steps }: Recording): number {
  let started = 0;
  for (const [node, core] of newCores().entries()) {
    for (const step of start) if (step.node === node) core.step(step.event, step.now);
    for (const step of steps.filter((each) => each.node === node)) {
      watch.start();
      const effects = core.step(step.event, step.now, step.more);
      watch.stop(stageOf(step));
      for (const effect of effects) if (effect.type === "execute") started += effect.offsets.length;
    }
  }
  return started;
}

function stageOf({ node, event }: Step): StageName {
  if (event.type === "journal-read") return "index rows";
  if (node === LEADER) return "vote";
  return event.type === "message" && event.message.kind === "delta" ? "apply deltas" : "claim, schedule, commit";
}

function passFrames(watch: Stopwatch, recording: Recording): void {
  const encoder = new MessageEncoder();
  const frames = watch.map("write frames", recording.effects("send"), ({ message }) =>
    encoder.encode(BOOT_ID, message).slice(),
  );
  watch.map("read frames", frames, (frame) => decodeMessage(frame));
}

function passRows(watch: Stopwatch, recording: Recording, hasher: BatchHasher): number {
  const names = new PartitionNames([{ topic: BENCH_TOPIC, laterTopic: `${BENCH_TOPIC}.later` }]);
  const translator = new RowTranslator({ head: HEAD, names, hasher, idAt: () => "" });
  const values = watch
    .map("write rows", recording.effects("write-rows"), ({ rows }) =>
      encodeJournal(
        HEAD,
        rows.map((some) => translator.toNamedRows(some)),
      ),
    )
    .flat();
  const [entries] = [values, values, values].map((ofNode) =>
    watch.map("read rows", ofNode, (value, offset) => translator.toEntry(offset, readJournalRecord(value)!)),
  );
  return sum(entries!.flatMap(({ rows }) => rows.map(({ offsets }) => offsets.count)));
}
