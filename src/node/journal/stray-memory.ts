/**
 * Keeps the newest stray errors that this node has read in the journal, for task stories and for their alarm. So all
 * nodes know the same ones, also after the restart that repairs the handler, unless a checkpoint has let them skip the
 * record. No decision about a task depends on this.
 */
import type { NamedPosition } from "../../admin/api/task-end.ts";
import type { TaskDetails } from "../../admin/api/task-runs.ts";
import { RecentMap } from "../../core/collections/recent-map.ts";
import type { JournalStray } from "../../core/protocol/runs.ts";

const REMEMBERED_MAX = 20_000;

export class StrayMemory {
  /** A record can be read twice, and a node writes a lost one again. */
  readonly #read = new RecentMap<string, JournalStray>(REMEMBERED_MAX);
  #newestAtMs = -Infinity;

  recordRead(strays: readonly JournalStray[] = []): void {
    for (const stray of strays) {
      const key = [stray.node, stray.atMs, stray.run?.task].join();
      if (this.#read.get(key) === undefined) this.#read.set(key, stray);
      this.#newestAtMs = Math.max(this.#newestAtMs, stray.atMs);
    }
  }

  since(fromMs: number): JournalStray[] {
    if (this.#newestAtMs < fromMs) return [];
    return this.#read.entries().flatMap(([, stray]) => (stray.atMs >= fromMs ? stray : []));
  }

  /** What a story shows about the records at these positions. */
  detailsOf(positions: readonly NamedPosition[]): TaskDetails[] {
    return this.since(0).flatMap(({ node, atMs, error, run }) => {
      if (run === undefined) return [];
      const [topic, partition, offset] = run.task;
      if (!positions.some((at) => at.offset === offset && at.partition === partition && at.topic === topic)) return [];
      const stray = { topic, attempt: run.attempt, node, at: new Date(atMs).toISOString(), error };
      return { runs: [], followUps: [], hasMoreFollowUps: false, strayErrors: [stray] };
    });
  }
}
