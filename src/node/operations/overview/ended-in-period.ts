/**
 * Counts the tasks that ended in a period of the chart. The day's counts have steps of five minutes, so the journal is
 * read for the parts of a step at the two ends: for 12:03 to 12:16, that is 12:03 to 12:05, and 12:15 to 12:16.
 */
import { STEP_MS } from "../../../admin/api/throughput.ts";
import type { Period } from "../../journal/journal-times.ts";
import { EndCounter } from "../../journal/throughput/end-counter.ts";
import { earliestSinceMs } from "../actions/replay/successes.ts";
import type { NodeHandle } from "../node-handle.ts";

/** A row can repeat an end of so long before, and must not count then. */
const REPEATS_MS = 60_000;

interface Question extends Period {
  /** "" for all topics. */
  readonly topic: string;
  readonly signal: AbortSignal;
}

/** Returns null if Kafka has deleted the rows. */
export async function countEnded(node: NodeHandle, question: Question): Promise<number | null> {
  const { topic, sinceMs } = question;
  // As in a replay, the end is included: it can be the time of a killed node's last row.
  const untilMs = question.untilMs + Number(question.untilMs % STEP_MS > 0);
  const fromMs = Math.min(untilMs, STEP_MS * Math.ceil(sinceMs / STEP_MS));
  const toMs = Math.max(fromMs, STEP_MS * Math.floor(untilMs / STEP_MS));
  const parts = [
    { sinceMs, untilMs: fromMs },
    { sinceMs: toMs, untilMs },
  ].filter((part) => part.sinceMs < part.untilMs);
  const { scan, throughput } = node.parts.journal;
  if ((await scan.ends()).logStart > 0 && (parts[0]?.sinceMs ?? Infinity) < (await earliestSinceMs(node))) return null;
  const day = throughput.day.report(topic, Math.floor(Date.now()), () => true);
  const isInside = (ms: number): boolean => ms >= fromMs && ms < toMs;
  let count = day.ended.reduce((sum, ended, i) => sum + (isInside(day.fromMs + i * STEP_MS) ? ended : 0), 0);
  for (const part of parts) count += await countInJournal(node, { ...question, ...part });
  return count;
}

async function countInJournal({ core, parts }: NodeHandle, question: Question): Promise<number> {
  const { topic, sinceMs, untilMs, signal } = question;
  const counter = new EndCounter();
  const filter = { topic, sinceMs: sinceMs - REPEATS_MS, untilMs, ends: -1 };
  let count = 0;
  for await (const { records } of parts.journal.search.chunks({ from: 0, to: core.ids.readTo }, filter, "forwards")) {
    signal.throwIfAborted();
    for (const { record } of records)
      for (const rows of record.rows)
        if (topic === "" || rows.topic === topic)
          for (const ended of counter.count(record, rows, question).values()) count += ended;
  }
  return count;
}
