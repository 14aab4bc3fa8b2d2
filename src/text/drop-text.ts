/**
 * Words for tasks that were committed without a run, such as duplicates. They go into a node's log and `vouch status`.
 */
import type { EffectOf } from "../core/protocol/effects.ts";
import { formatPartition, partitionOf, topicIndexOf } from "../core/protocol/identity.ts";
import type { DropReason } from "../core/counters.ts";
import type { FirstRun } from "../core/protocol/rows.ts";
import { rangesText } from "./layout.ts";

export const DROP_REASONS: Readonly<Record<DropReason, string>> = {
  redelivered: "finished before",
  duplicate: "another record with the same task id was executed",
  checked: 'the check answered "executed"',
  unknown: 'an earlier run cannot be ruled out, and onUnknown is "drop"',
  passedBy: "each is a dead letter of another consumer group, or an operator's decision of an earlier dedup epoch",
  filtered: "the definition's filter returned false",
  cancelled: "an operator cancelled each while it waited",
};

export function droppedTasks(count: number, reason: DropReason, where = ""): string {
  const tasks = `${count} ${count === 1 ? "task" : "tasks"}${where}`;
  if (reason === "unknown") return `dropped ${tasks}: ${DROP_REASONS[reason]}`;
  if (reason === "filtered")
    return `skipped ${count} ${count === 1 ? "record" : "records"}${where}: ${DROP_REASONS[reason]}`;
  if (reason === "cancelled") return `${tasks} did not run: ${DROP_REASONS[reason]}`;
  if (reason === "passedBy") return `skipped ${tasks}: ${DROP_REASONS[reason]}`;
  return `${tasks} ${count === 1 ? "was" : "were"} done already: ${DROP_REASONS[reason]}`;
}

const RANGES_MAX = 50;
const IDS_MAX = 100;

/** Builds the log line for one `dropped` effect of the core. `idAt` returns a record's own task id, if it has one. */
export function dropText(
  { partitionId, reason, offsets, firsts }: EffectOf<"dropped">,
  topics: readonly string[],
  idAt?: (offset: number) => unknown,
): { readonly level: "info" | "warn"; readonly message: string; readonly fields: Readonly<Record<string, unknown>> } {
  const topic = topics[topicIndexOf(partitionId)] ?? "?";
  const order = [...offsets.keys()].sort((a, b) => offsets[a]! - offsets[b]!);
  const ranges = rangesText(order.map((i) => offsets[i]!)).split(" ");
  const more = ranges.length > RANGES_MAX ? " …" : "";
  const tasks = `${formatPartition(topic, partitionOf(partitionId))}:${ranges.slice(0, RANGES_MAX).join(" ")}${more}`;
  const text = droppedTasks(offsets.length, reason, ` of ${topic}`);
  // Tasks that were dropped as "unknown" may never have run, so the log must show each of them. Their offsets are part
  // of the message, because the log suppresses a message that repeats.
  const [level, message] = reason === "unknown" ? (["warn", `${text} (${tasks})`] as const) : (["info", text] as const);
  const first = firstsText(
    topic,
    order.map((i) => firsts[i] ?? null),
  );
  const taskIds = order
    .slice(0, IDS_MAX)
    .map((i) => idAt?.(offsets[i]!))
    .filter((id) => typeof id === "string");
  const fields = { tasks, ...(taskIds.length > 0 && { taskIds }), reason, ...(first !== "" && { first }) };
  return { level, message, fields };
}

/** For duplicates: lists the records that were executed instead, with the times. Returns "" if none is known. */
function firstsText(topic: string, firsts: readonly (FirstRun | null)[]): string {
  const groups: { readonly partition: number; readonly atMs: number; readonly offsets: number[] }[] = [];
  for (const run of firsts) {
    if (run === null) continue;
    const { partition, atMs, offset } = run;
    const group = groups.at(-1);
    if (group?.partition === partition && group.atMs === atMs) group.offsets.push(offset);
    else if (groups.length < RANGES_MAX) groups.push({ partition, atMs, offsets: [offset] });
    else break;
  }
  const texts = groups.flatMap(({ partition, atMs, offsets }) => {
    const at = atMs === 0 ? "" : `@${new Date(atMs).toISOString()}`;
    return rangesText(offsets)
      .split(" ")
      .map((range) => `${formatPartition(topic, partition)}:${range}${at}`);
  });
  return texts.slice(0, RANGES_MAX).join(" ");
}
