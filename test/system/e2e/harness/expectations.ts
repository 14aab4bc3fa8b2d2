import type { LiveCell } from "./cell.ts";
import type { Counts } from "./counts.ts";
import type { World } from "./world.ts";

/** A case fails if more tasks are parked after an unclean stop of 3 nodes with `--concurrency 10`. */
export const IN_DOUBT_MAX = 99;

/** A crash leaves at most so many tasks per handler in doubt: 1 running, 1 not committed, and 4 next in line (rule C3). */
export const IN_DOUBT_PER_HANDLER = 1 + 1 + 2 * 2;

export function expectKept(world: World, counts: Counts): void {
  world.expectEqual("lost", counts.lost + counts.dropped, 0);
  world.expectEqual("twice", counts.twice, 0);
  world.expectEqual("dead", counts.dead, 0);
}

export async function expectEachOnce(world: World, cell: LiveCell): Promise<Counts> {
  const counts = await cell.count();
  world.expectEqual("executed", counts.executed, counts.produced);
  world.expectEqual("twice, parked", `${counts.twice}, ${counts.parked}`, "0, 0");
  return counts;
}

export async function expectAllDone(
  world: World,
  cell: LiveCell,
  { parkedMax = 0, limitMs }: { readonly parkedMax?: number; readonly limitMs?: number } = {},
): Promise<void> {
  world.note("seconds until all is committed", await cell.committed(limitMs));
  const counts = await cell.count();
  expectKept(world, counts);
  world.expectAtMost("parked", counts.parked, parkedMax);
}
