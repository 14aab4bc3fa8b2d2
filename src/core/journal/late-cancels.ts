/**
 * The newest late cancels in the journal, by which the leader settles a race between a cancel and a replay (J17).
 *
 * Example: `vouch replay` reads the journal up to 500, finds no cancel of pay-7, and sends its replay. Meanwhile a forced
 * cancel of pay-7 gets the row 501, finds no replay yet, and answers. The replay is announced in 502, under an id of its
 * own, so the rows of that id show nothing. This map does, and the replay is stale. Had it been announced before 501,
 * the cancel would have found it.
 *
 * The command itself finds all older cancels, so only those of the last seconds matter here.
 */
import { RecentMap } from "../collections/recent-map.ts";
import { type PartitionId, topicIndexOf } from "../protocol/identity.ts";
import type { JournalEntry } from "../protocol/rows.ts";

const IDS_MAX = 20_000;
const OFFSETS_PER_ID_MAX = 8;
/** See `tasks/records/replay-id.ts`. */
const REPLAY_SUFFIX = /~vouch(?=-)(?:-again-\d+)?(?:-replay-\d+)?$/;

export class RecentLateCancels {
  /** The journal offsets of their rows. A task and its replays share one key. */
  readonly #offsets = new RecentMap<string, readonly number[]>(IDS_MAX);

  read({ offset, rows }: JournalEntry): void {
    for (const some of rows) {
      if (some.decision?.isForced !== true) continue;
      const key = keyOf(some.partitionId, some.ids[0] ?? "");
      this.#offsets.set(key, [...(this.#offsets.get(key) ?? []), offset].slice(-OFFSETS_PER_ID_MAX));
    }
  }

  /** Whether `id` is that of a replay whose task has a late cancel at a journal offset in [from, to]. */
  forbids(partitionId: PartitionId, id: string, [from, to]: readonly [number, number]): boolean {
    if (!REPLAY_SUFFIX.test(id)) return false;
    return this.#offsets.get(keyOf(partitionId, id))?.some((offset) => offset >= from && offset <= to) === true;
  }
}

function keyOf(partitionId: PartitionId, id: string): string {
  return `${topicIndexOf(partitionId)} ${id.replace(REPLAY_SUFFIX, "")}`;
}
