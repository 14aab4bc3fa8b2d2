/** Reads from the demo's log which tasks it still holds, to tell a cell that was too slow from one that lost a task. */
import { nodeOptions } from "../../config/option-table.ts";
import { bitAt, parseMetadata } from "../../core/member/partition/metadata.ts";
import { openEmbeddedTaskLog } from "../../backends/task-log/embedded/embedded-task-log.ts";
import { PartitionReader } from "../../backends/task-log/partition-reader.ts";
import type { TaskLog, TaskRecord } from "../../backends/task-log/task-log.ts";
import { parseObjectOrEmpty } from "../../util/values.ts";
import { DEMO_TOPIC } from "./plan.ts";
import { closing } from "../../util/closing.ts";

const TOPICS = ["", ".later", ".parked", ".dead"].map((suffix) => DEMO_TOPIC + suffix);

export async function readWaitingIds(directory: string): Promise<ReadonlySet<string>> {
  await using log = closing(openEmbeddedTaskLog({ directory }));
  const decoder = new TextDecoder();
  // A tombstone in `.later` replaces the record with its key. The demo's own records have no keys.
  const idsByKey = new Map<string | number, unknown>();
  for (const topic of TOPICS)
    for await (const [partition, { key, value }] of readUncommitted(log, topic))
      idsByKey.set(
        key === null ? idsByKey.size : `${topic} ${partition} ${key.toHex()}`,
        value && parseObjectOrEmpty(decoder.decode(value))["id"],
      );
  return new Set(idsByKey.values().filter((id) => typeof id === "string"));
}

/** A commit also marks the records above its offset that are final. No node would read those again. */
async function* readUncommitted(log: TaskLog, name: string): AsyncGenerator<readonly [partition: number, TaskRecord]> {
  const admin = log.admin();
  if ((await admin.describeTopic(name)) === null) return;
  const topic = log.journal(name);
  const offsets = await admin.groupOffsets(nodeOptions.kafkaGroupId.default, name);
  for (const { partition, committed, metadata, logStart, logEnd } of offsets) {
    const from = committed ?? logStart;
    const finals = parseMetadata(metadata, from)?.finals ?? new Uint8Array();
    for await (const { records } of new PartitionReader({ name, topic }, partition).readRange(from, logEnd))
      for (const record of records) if (!bitAt(finals, record.offset - from)) yield [partition, record];
  }
}
