/** Reads the journal rows of many task ids at once, through this node's index of the journal. */
import type { TaskEnd } from "../../../admin/api/task-end.ts";
import { candidateTaskIds } from "../../../tasks/records/task-id.ts";
import type { NodeWith } from "../node-handle.ts";

export type IndexingNode = NodeWith<"core" | "names" | "now", "hasher" | "journal">;

export interface IndexedTask {
  readonly id: string;
  /** The forms in which the journal can have the id. */
  readonly stored: readonly string[];
  /** The offsets of the journal records that may have its rows. */
  readonly offsets: readonly number[];
  /** Identifies the task together with its rows, so it changes when the task gets another row. */
  readonly key: string;
}

const CATCH_UP_MS = 1_000;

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
  return { id, stored, offsets, key: `${topic} ${offsets.join()} ${stored[0]}` };
}

/** Returns the rows of each task, in the journal's order. `journalOffsets` collects where each row is. */
export async function readRows(
  node: IndexingNode,
  topic: string,
  tasks: readonly IndexedTask[],
  journalOffsets?: Map<TaskEnd, number>,
): Promise<TaskEnd[][]> {
  const rows = await node.parts.journal.search.findByIds(
    [...new Set(tasks.flatMap(({ offsets }) => offsets))].sort((a, b) => a - b),
    tasks.flatMap(({ stored }) => stored.map((id) => ({ topic, id }))),
    undefined,
    journalOffsets,
  );
  const indexesOf = Map.groupBy(rows.keys(), (index) => rows[index]!.taskId);
  return tasks.map(({ stored }) => {
    const indexes = stored.flatMap((each) => indexesOf.get(each) ?? []);
    return indexes.sort((a, b) => a - b).map((index) => rows[index]!);
  });
}

/** Waits briefly until this node's index has the whole journal. Returns whether it has. */
export async function readsToEnd({ core, parts, now }: IndexingNode): Promise<boolean> {
  const end = await parts.journal.search.end();
  for (const giveUpAt = now() + CATCH_UP_MS; core.ids.readTo < end && now() < giveUpAt; await Bun.sleep(10))
    parts.journal.pace.hurry();
  return core.ids.readTo >= end;
}
