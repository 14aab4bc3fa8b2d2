/**
 * Measures how long each topic has stood still on this node: one and the same task has been overdue (`find-overdue.ts`),
 * and no task has run or ended. The overview and the shipped alert add whether other nodes have worked meanwhile.
 *
 * The time counts from when this node first saw the task overdue, not from the record's time. So an old backlog at a
 * start, the first task after a quiet night, and the end of a pause all begin at 0. Records that are dropped, filtered
 * or delayed are no work: a stream of them hides no task that waits. If only such records come, the first overdue offset
 * rises, which also begins the time anew.
 */
import { LATER_FROM, type PartitionId, toPartitionId } from "../../../core/protocol/identity.ts";
import type { TopicStatus } from "../../../admin/api/topic-status.ts";
import type { CoreQueries } from "../../inspect/core-queries.ts";
import type { OverdueTask, OverdueTasks } from "../../inspect/find-overdue.ts";
import type { TopicCounts } from "../../inspect/read-topics.ts";
import { readySinceMs, WAITING_PARTITION } from "../../../tasks/records/later.ts";
import type { RuntimeServices } from "../node-handle.ts";

type Sources = Pick<RuntimeServices, "consumption" | "later">;
type Finding = Pick<TopicStatus, "standstill" | "waitsAsPlanned">;

const POLL_MS = 2_000;
/** A topic in which so many tasks end between two polls is not searched. */
const BUSY_TASKS = 10;

export class StandstillMonitor {
  readonly #topics = new Map<string, TopicClock>();
  #pollsAt = 0;

  /** Call this regularly. */
  poll(core: CoreQueries, sources: Sources, now: number): void {
    if (now < this.#pollsAt) return;
    this.#pollsAt = now + POLL_MS;
    for (const [number, topic] of core.topicCounts().entries()) {
      const clock = this.#topics.getOrInsertComputed(topic.topic, () => new TopicClock());
      clock.finding = {};
      // In a rebalance the node has no partitions. It keeps their times, because it usually gets them back.
      if (clock.takeCounts(topic, now) >= BUSY_TASKS || !sources.consumption.joined) continue;
      const found = core.overdue(number, now);
      const overdue = [...found.overdue, ...findUnmoved(sources, topic.topic, number)];
      clock.takeTasks({ ...found, overdue }, sources, now);
    }
  }

  /** Adds what the last poll has found. */
  complete(statuses: readonly TopicStatus[]): TopicStatus[] {
    return statuses.map((status) => ({ ...status, ...this.#topics.get(status.topic)?.finding }));
  }
}

/** A delayed task that is due, but has not left partition 0 of `<topic>.later`. The core does not know of it. */
function findUnmoved({ later }: Sources, topic: string, number: number): OverdueTask[] {
  const due = later.firstDue(topic);
  if (due === null) return [];
  const partitionId = toPartitionId(number, LATER_FROM + WAITING_PARTITION);
  return [{ partitionId, offset: due.offset, waitsFor: `its move out of ${due.laterTopic}` }];
}

class TopicClock {
  finding: Finding = {};
  #attempts = 0;
  #ended = 0;
  #workedAt = -Infinity;
  #wasPlanned = false;
  /** The highest offset that has been the partition's first overdue one, and since when. */
  #fronts = new Map<PartitionId, { readonly offset: number; readonly since: number }>();

  /** Returns how many tasks have ended since the last call. */
  takeCounts({ started, failedAttempts, executed, dead, parked }: TopicCounts, now: number): number {
    const newlyEnded = executed + dead + parked - this.#ended;
    if (newlyEnded > 0 || started + failedAttempts > this.#attempts) this.#workedAt = now;
    this.#ended += newlyEnded;
    this.#attempts = started + failedAttempts;
    return newlyEnded;
  }

  takeTasks({ overdue, waitsAsPlanned, workedAt }: OverdueTasks, { consumption }: Sources, now: number): void {
    this.#workedAt = Math.max(this.#workedAt, workedAt);
    const before = this.#fronts;
    this.#fronts = new Map();
    const timed = overdue.map(({ partitionId, offset, waitsFor }) => {
      const known = before.get(partitionId);
      const front = known !== undefined && offset <= known.offset ? known : { offset, since: now };
      this.#fronts.set(partitionId, front);
      const record = consumption.record(partitionId, offset);
      const id = typeof record?.knownId === "string" ? record.knownId : "";
      const forMs = Math.round(now - Math.max(front.since, this.#workedAt));
      return { standstill: { forMs, id, waitsFor }, readyAtMs: record === null ? 0 : readySinceMs(record) };
    });
    const [oldest] = timed.sort((a, b) => b.standstill.forMs - a.standstill.forMs || a.readyAtMs - b.readyAtMs);
    if (oldest !== undefined && oldest.standstill.forMs > 0) this.finding = { standstill: oldest.standstill };
    // A poll can meet a task in the moment between the end of its wait and its start.
    else if (waitsAsPlanned || this.#wasPlanned) this.finding = { waitsAsPlanned: true };
    this.#wasPlanned = waitsAsPlanned;
  }
}
