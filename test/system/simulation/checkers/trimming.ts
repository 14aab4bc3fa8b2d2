/** R34: which records a leader may delete. trimming.ts makes the runs in which it does. */
import type { HistoryEventOf } from "../history.ts";
import type { Observer, World } from "../observer.ts";
import { keyOf, violated } from "./checker.ts";
import { endsOf } from "./outcome.ts";

/**
 * R34: a deleted record is in a marked topic, older than the keeping time, finished, below the stored watermark, and
 * not in the backlog of another cell. Another client's commit has skipped records, which then count as finished (R7).
 */
export function onlyFinishedAreDeleted(world: World): Observer {
  const ends = endsOf(world);
  const producedAt = new Map<string, number>();
  const skipped: number[] = [];
  const judge = ({ node, topic, partition, from, to, watermark, otherCommit }: HistoryEventOf<"trimmed">): void => {
    const { past, now, settings } = world;
    const fail = (why: string): never =>
      violated("R34", `${node} deleted [${from}, ${to}) of partition ${partition} at ${now}: ${why}`);
    if (settings.trimming?.marked.includes(topic) !== true) return fail(`${topic} has no mark`);
    for (let offset = from; offset < to; offset++) {
      if (world.log[partition]![offset]!.isGap) continue;
      const key = keyOf(partition, offset);
      const ageMs = now - producedAt.get(key)!;
      // By a clock that has jumped forward, records are older.
      if (ageMs + past.setForwardMs < settings.trimming.keepsMs) fail(`${key} is only ${ageMs} ms old`);
      const isFinished = ends.has(partition, offset) || ends.isPostponed(partition, offset);
      if (!isFinished && offset >= (skipped[partition] ?? 0))
        fail(`${key} (${world.taskIdOf(partition, offset)}) is unfinished`);
    }
    if (otherCommit !== null && to > otherCommit) fail(`the other cell has committed only ${otherCommit}`);
    // The coordinator can lose its records while the request is under way.
    if (to > watermark && !past.hadFault("coordinator-wipe")) fail(`the stored watermark is ${watermark}`);
  };
  return {
    onHistory(event) {
      if (event.type === "produced") producedAt.set(keyOf(event.partition, event.offset), event.at);
      else if (event.type === "trimmed") judge(event);
      else if (event.type === "committed" && event.node === "")
        skipped[event.partition] = Math.max(skipped[event.partition] ?? 0, event.position);
    },
  };
}
