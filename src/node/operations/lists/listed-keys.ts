/**
 * Adds the Kafka keys, and if asked the payloads' previews, to a page of `GET /list`. The journal has none, and neither
 * have the shares of other nodes. So the node that serves the page reads each task's record, and only for a caller
 * who may see payloads.
 */
import { LATER_FROM, toPartitionId } from "../../../core/protocol/identity.ts";
import { positionText, type NamedPosition, type TaskEnd } from "../../../admin/api/task-end.ts";
import type { ListedTask, ListPage } from "../../../admin/api/task-list.ts";
import { DueRecord } from "../../../tasks/records/later.ts";
import { isTickOffset } from "../../../tasks/records/tick.ts";
import { storedOffset } from "../../../tasks/records/bypass.ts";
import { PartitionReader } from "../../../backends/task-log/partition-reader.ts";
import { answerWithin, endsWithin } from "../../../util/waiting.ts";
import type { LocalTopicView } from "../actions/lookup/topic-view.ts";
import { shownCall, shownKey, shownPreview } from "../failed/shown-tasks.ts";
import { PAGE_MS } from "./paging.ts";

/** A page whose tasks still have the positions of their records. */
export interface PlacedPage extends Omit<ListPage, "tasks"> {
  /** Only a finished task has `end`. */
  readonly rows: readonly { readonly task: ListedTask; readonly position: NamedPosition; readonly end?: TaskEnd }[];
}

type ViewOf = (topic: string) => LocalTopicView;

/**
 * A task gets no `key` if its record is gone, or was not read in time. The list is complete without it.
 *
 * A task that has ended in `<topic>.later` is read from its origin if its own record does not serve: that of a cancel or
 * a close has no task, and the others are compacted away.
 */
export async function withKeys(rows: PlacedPage["rows"], viewOf: ViewOf, withPreviews: boolean): Promise<ListedTask[]> {
  const tasks = await readKeys(rows, viewOf, withPreviews);
  const lacking = rows.filter(({ end }, i) => end && end.partition >= LATER_FROM && tasks[i]!.key === undefined);
  if (lacking.length === 0) return tasks;
  const origins = await findOrigins(
    lacking.map(({ end }) => end!),
    viewOf,
  );
  const originals = lacking.flatMap((row) => {
    const position = origins.get(positionText(row.position));
    if (position === undefined || isTickOffset(position.offset)) return [];
    return { ...row, position: { ...position, offset: storedOffset(position.offset) } };
  });
  const read = await readKeys(originals, viewOf, withPreviews);
  const better = new Map(originals.map(({ task }, i) => [task, read[i]!]));
  return rows.map(({ task }, i) => better.get(task) ?? tasks[i]!);
}

/** Without the other rows of its id, only a decision tells its origin. */
async function findOrigins(ends: readonly TaskEnd[], viewOf: ViewOf): Promise<Map<string, NamedPosition>> {
  const { search } = viewOf(ends[0]!.topic).node.parts.journal;
  const ids = ends.flatMap(({ topic, taskId: id }) => (id === null ? [] : { topic, id }));
  const offsets = new Set(ids.flatMap(({ topic, id }) => viewOf(topic).locateRows(id)).map(({ offset }) => offset));
  const read = search.findByIds(
    [...offsets].sort((a, b) => a - b),
    ids,
    [],
  );
  const decisions = ends.filter(({ action }) => action !== undefined);
  return search.origins.find([...(await answerWithin(read, PAGE_MS).catch(() => [])), ...decisions]);
}

async function readKeys(rows: PlacedPage["rows"], viewOf: ViewOf, withPreviews: boolean): Promise<ListedTask[]> {
  const keys = new Map<string, Pick<ListedTask, "key" | "preview" | "failedTask">>();
  const endsAt = performance.now() + PAGE_MS;
  const read = async (some: PlacedPage["rows"]): Promise<void> => {
    const { topic, partition } = some[0]!.position;
    const { lazyIndex, cell, node, idOf } = viewOf(topic);
    const stored = node.names.toTopicPartition(toPartitionId(node.names.topics.indexOf(topic), partition));
    const reader = new PartitionReader(lazyIndex.open(stored.topic), stored.partition, {
      inBackground: true,
      mayEndEarly: true,
    });
    const ids = new Map(some.map(({ position, task }) => [position.offset, task.id]));
    const hasHandler = node.options.tasks.some((type) => type.topic === topic);
    for await (const found of reader.readOffsets([...ids.keys()].sort((a, b) => a - b))) {
      for (const [offset, record] of found) {
        const place = positionText({ topic, partition, offset });
        const task = record !== null && partition >= LATER_FROM ? DueRecord.of(record, topic, cell.group) : record;
        // The record of a cancel or a close has no task.
        if (task === null || (task instanceof DueRecord && task.decision !== null && task.key === null)) continue;
        // In a topic that was created again, another task can have the offset.
        if (partition >= LATER_FROM || !hasHandler || [idOf(task, partition), place].includes(ids.get(offset)!))
          keys.set(place, {
            key: shownKey(task.key),
            ...(withPreviews && shownPreview(task)),
            ...shownCall(task, topic, node.options.tasks),
          });
      }
      if (performance.now() >= endsAt) return;
    }
  };
  const byPartition = Map.groupBy(rows, ({ position }) => `${position.topic} ${position.partition}`);
  await endsWithin(Promise.allSettled([...byPartition.values()].map(read)), PAGE_MS);
  return rows.map(({ task, position }) => ({ ...task, ...keys.get(positionText(position)) }));
}
