/**
 * S12: the leader's /status shows what each node took and committed. The numbers agree with Kafka's offsets and with
 * the recorded effects.
 */
import { expect, test } from "bun:test";
import { nodeIdOf, partitionOf } from "../../../../src/core/protocol/identity.ts";
import type { PeerProgress } from "../../../../src/admin/api/core-status.ts";
import { type LiveCell, withCell } from "../harness/cell.ts";

const PARTITIONS = 6;
const ALL = Array.from({ length: PARTITIONS }, (_, partition) => partition);

interface Row extends PeerProgress {
  readonly node: string;
}

/** Returns the leader's row per partition. If several nodes had the partition, the newest row counts. */
async function tracked(cell: LiveCell): Promise<Map<number, Row>> {
  const leader = await cell.leader();
  const peers = (await leader.status())?.core.leaderStatus?.peers ?? [];
  const rows = new Map<number, Row>();
  for (const { incarnation, progress } of peers) {
    for (const row of progress) {
      const partition = partitionOf(row.pid);
      if (row.generation > (rows.get(partition)?.generation ?? -1))
        rows.set(partition, { ...row, node: nodeIdOf(incarnation) });
    }
  }
  return rows;
}

async function expectTracked(
  cell: LiveCell,
  what: string,
  expected: (partition: number) => Omit<PeerProgress, "pid" | "generation">,
) {
  let seen: unknown;
  let wanted: unknown;
  const asExpected = async (): Promise<boolean> => {
    const rows = await tracked(cell);
    const statuses = await cell.cores();
    const owner = (partition: number): { node: string; generation: number } => {
      for (const [node, status] of statuses) {
        const own = status.partitions.find((each) => partitionOf(each.pid) === partition);
        if (own !== undefined) return { node, generation: own.generation };
      }
      return { node: "", generation: -1 };
    };
    seen = ALL.map((partition) => {
      const { pid: _, ...row } = rows.get(partition) ?? { pid: 0 };
      return row;
    });
    wanted = ALL.map((partition) => ({ ...owner(partition), ...expected(partition) }));
    return Bun.deepEquals(seen, wanted);
  };
  await cell.waitFor(what, asExpected, 15_000).catch(() => undefined);
  expect(seen).toEqual(wanted);
}

const committedInKafka = async (cell: LiveCell): Promise<(number | null)[]> =>
  (await cell.offsets()).toSorted((a, b) => a.partition - b.partition).map((each) => each.committed);

function effectsIn(cell: LiveCell, partition: number, prefix: string): number {
  return cell.executed().filter((id) => id.startsWith(`${prefix}-${partition}-`)).length;
}

/** Each partition gets a different number of tasks, so that a row of the wrong partition is noticed. */
const count = (partition: number): number => 10 + 3 * partition;
/** The task at this offset does not end. So no higher offset is committed. */
const stuckAt = (partition: number): number => 2 + partition;

test("S12: the leader's /status has what was delivered, claimed, executed and committed in each partition", async () => {
  await withCell({ partitions: PARTITIONS, options: { handlerTimeoutMs: 60_000 } }, async (cell) => {
    await cell.produce(
      ALL.flatMap((partition) =>
        Array.from({ length: count(partition) }, (_, offset) => ({
          partition,
          id: `a-${partition}-${offset}`,
          ...(offset === stuckAt(partition) ? { work: { gate: "open" } } : {}),
        })),
      ),
    );
    await cell.waitFor("all but the stuck ones executed", () =>
      ALL.every((partition) => effectsIn(cell, partition, "a") === count(partition) - 1),
    );
    await expectTracked(cell, "the leader to see the stuck tasks", (partition) => ({
      delivered: count(partition),
      claimed: count(partition),
      executed: effectsIn(cell, partition, "a"),
      committed: stuckAt(partition),
    }));
    expect(await committedInKafka(cell)).toEqual(ALL.map(stuckAt));

    cell.openGate("open");
    await cell.settled();
    await expectTracked(cell, "the leader to see the end", (partition) => ({
      delivered: count(partition),
      claimed: count(partition),
      executed: effectsIn(cell, partition, "a"),
      committed: count(partition),
    }));
    expect(await committedInKafka(cell)).toEqual(ALL.map(count));

    // A new leader has the same numbers, except that `executed` begins again at 0.
    const generations = [...(await tracked(cell)).values()].map((row) => row.generation);
    await (await cell.leader()).kill();
    await cell.ready();
    await cell.produce(
      ALL.flatMap((partition) =>
        Array.from({ length: 1 + partition }, (_, i) => ({ partition, id: `b-${partition}-${i}` })),
      ),
    );
    await cell.settled();
    const end = (partition: number): number => count(partition) + 1 + partition;
    await expectTracked(cell, "the new leader to see the end", (partition) => ({
      delivered: end(partition),
      claimed: end(partition),
      executed: effectsIn(cell, partition, "b"),
      committed: end(partition),
    }));
    expect(await committedInKafka(cell)).toEqual(ALL.map(end));
    const now = [...(await tracked(cell)).values()].map((row) => row.generation);
    expect(Math.min(...now)).toBeGreaterThan(Math.max(...generations));
    expect(cell.judgement()).toMatchObject({ lost: 0, executedTwice: 0 });
  });
});
