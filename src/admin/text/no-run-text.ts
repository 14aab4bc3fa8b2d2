/**
 * Words for tasks that were committed without a run, such as duplicates, or that may run twice. They go into a node's
 * log and `vouch status`.
 */
import type { EffectOf } from "../../core/protocol/effects.ts";
import { formatPartition, partitionOf, topicIndexOf } from "../../core/protocol/identity.ts";
import type { NoRunReason } from "../../core/counters.ts";
import type { FirstRun } from "../../core/protocol/rows.ts";
import { rangesText } from "./layout.ts";
import { counted } from "./words.ts";

export const NO_RUN_REASONS: Readonly<Record<NoRunReason, string>> = {
  redelivered: "finished before",
  duplicate: "an id runs once, and another record with the same task id was executed",
  coalesced: "each was coalesced, so a run with its key and payload stands for it",
  checked: 'the check answered "executed"',
  unknown: 'an earlier run cannot be ruled out, and onUnknown is "drop"',
  passedBy:
    "each is the placeholder of an urgent task, a dead letter of another consumer group, or an operator's decision of an earlier dedup epoch",
  filtered: "the definition's filter returned false",
  cancelled: "an operator cancelled each while it waited",
};

export function tasksNotRun(count: number, reason: NoRunReason, where = ""): string {
  const tasks = `${count} ${count === 1 ? "task" : "tasks"}${where}`;
  if (reason === "unknown") return `dropped ${tasks}: ${NO_RUN_REASONS[reason]}`;
  if (reason === "filtered")
    return `skipped ${count} ${count === 1 ? "record" : "records"}${where}: ${NO_RUN_REASONS[reason]}`;
  if (reason === "cancelled") return `${tasks} did not run: ${NO_RUN_REASONS[reason]}`;
  if (reason === "passedBy") return `skipped ${tasks}: ${NO_RUN_REASONS[reason]}`;
  return `${tasks} ${count === 1 ? "was" : "were"} done already: ${NO_RUN_REASONS[reason]}`;
}

const RANGES_MAX = 50;
const IDS_MAX = 100;

interface LogLine {
  readonly level: "info" | "warn";
  readonly message: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

/** Returns a record's own task id, if it has one. */
type IdAt = (offset: number) => unknown;

/** Builds the log line for one `no-run` effect of the core. */
export function noRunText(effect: EffectOf<"no-run">, topics: readonly string[], idAt?: IdAt): LogLine {
  const { reason, offsets, firsts } = effect;
  const { topic, tasks, ...ids } = nameTasks(effect, topics, idAt);
  const order = [...offsets.keys()].sort((a, b) => offsets[a]! - offsets[b]!);
  const text = tasksNotRun(offsets.length, reason, ` of ${topic}`);
  // Tasks that were dropped as "unknown" may never have run, so the log must show each of them. Their offsets are part
  // of the message, because the log suppresses a message that repeats.
  const [level, message] = reason === "unknown" ? (["warn", `${text} (${tasks})`] as const) : (["info", text] as const);
  const first = firstsText(
    topic,
    order.map((i) => firsts[i] ?? null),
  );
  return { level, message, fields: { tasks, ...ids, reason, ...(first !== "" && { first }) } };
}

export function runAfterUnknownText(
  effect: EffectOf<"reran-after-unknown">,
  topics: readonly string[],
  idAt: IdAt,
): LogLine {
  const { topic, ...fields } = nameTasks(effect, topics, idAt);
  const started = `started ${counted(effect.offsets.length, "task")} of ${topic}`;
  const message = `${started} although an earlier run may have happened: onUnknown is "execute" (${fields.tasks})`;
  return { level: "warn", message, fields };
}

/** `tasks` has the positions, as in "payments:3:10-12 17". */
function nameTasks(
  { partitionId, offsets }: Pick<EffectOf<"no-run">, "partitionId" | "offsets">,
  topics: readonly string[],
  idAt?: IdAt,
): { readonly topic: string; readonly tasks: string; readonly taskIds?: readonly string[] } {
  const topic = topics[topicIndexOf(partitionId)] ?? "?";
  const rising = offsets.toSorted((a, b) => a - b);
  const ranges = rangesText(rising).split(" ");
  const more = ranges.length > RANGES_MAX ? " …" : "";
  const tasks = `${formatPartition(topic, partitionOf(partitionId))}:${ranges.slice(0, RANGES_MAX).join(" ")}${more}`;
  const taskIds = rising
    .slice(0, IDS_MAX)
    .map((offset) => idAt?.(offset))
    .filter((id) => typeof id === "string");
  return { topic, tasks, ...(taskIds.length > 0 && { taskIds }) };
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
