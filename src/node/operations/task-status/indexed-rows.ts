/** This node's index of the journal: where the rows of a task id are, and whether it has them all. */
import { DedupClass } from "../../../core/protocol/outcomes.ts";
import { candidateTaskIds } from "../../../tasks/records/task-id.ts";
import { answerWithin } from "../../../util/waiting.ts";
import { backOff } from "../actions/markers/cancel-marker-store.ts";
import type { NodeWith } from "../node-handle.ts";

export type IndexingNode = NodeWith<"core" | "names" | "now", "hasher" | "journal">;

export interface IndexedTask {
  readonly id: string;
  /** The forms in which the journal can have the id. */
  readonly stored: readonly string[];
  /** The offsets of the journal records that may have its rows. */
  readonly offsets: readonly number[];
  /** One of these rows is a success, which no later row undoes. */
  readonly hasSuccess: boolean;
  /** Identifies the task together with its rows, so it changes when the task gets another row. */
  readonly key: string;
}

const CATCH_UP_MS = 1_000;
const END_MS = 1_000;

/** Finds the task in the index of the journal, which is in memory and knows only the hashes of ids. */
export function lookUpInIndex(
  { core, names, parts }: IndexingNode,
  topic: string,
  id: string,
  stored: readonly string[] = candidateTaskIds(id),
): IndexedTask {
  const index = names.topics.indexOf(topic);
  const rows = stored.flatMap((each) => core.ids.find(...parts.hasher.taskIdPair(index, each)));
  const offsets = rows.map(({ offset }) => offset);
  const hasSuccess = rows.some(({ outcomeClass }) => outcomeClass === DedupClass.executed);
  return { id, stored, offsets, hasSuccess, key: `${topic} ${offsets.join()} ${stored[0]}` };
}

/**
 * Waits briefly until the index has the whole journal, and returns whether it has. Kafka gets `endMs` to say its end.
 * Polls are many, so for them the journal's reader keeps its short pauses.
 */
export async function readsToEnd(
  { core, parts }: IndexingNode,
  { endMs = END_MS, isPoll = false }: { readonly endMs?: number | undefined; readonly isPoll?: boolean },
): Promise<boolean> {
  const end = await answerWithin(parts.journal.scan.end(), endMs).catch(() => null);
  if (end === null) return false;
  for (const atMs = performance.now(); core.ids.readTo < end && performance.now() < atMs + CATCH_UP_MS;) {
    if (isPoll) parts.journal.pace.hurry();
    else parts.journal.pace.skipPauses();
    await backOff(atMs);
  }
  return core.ids.readTo >= end;
}
