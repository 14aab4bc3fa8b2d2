/** A task that waits in `<topic>.later` under a cancel marker has no row that says so. This finds its marker. */
import { carriesTask } from "../../../../core/protocol/decisions.ts";
import { type Operator, operatorOf } from "../../../../core/protocol/operator.ts";
import type { TopicReaders } from "../lookup/unfinished-records.ts";

/** Returns who has stopped the id, or undefined if one of its records there can still start. */
export async function findStop(
  { view, records }: TopicReaders,
  id: string,
  signal: AbortSignal,
): Promise<Operator | undefined> {
  const markers = view.node.parts.pauses.markersOf(view.topic);
  if (markers.all.length === 0) return undefined;
  using _ = view.lazyIndex.hold();
  const ids = new Set(view.lazyIndex.index.storedIdsOf(id));
  let operator: Operator | undefined;
  for await (const { task } of records.inLaterTopic(ids, await records.commits(), signal)) {
    if (task === null || (task.decision !== null && !carriesTask(task.decision.action))) continue;
    const marker = markers.findNeededMarker(task, 0);
    if (marker?.isConfirmed !== true) return undefined;
    operator = operatorOf(marker);
  }
  return operator;
}
