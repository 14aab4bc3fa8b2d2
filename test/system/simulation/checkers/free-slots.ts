/**
 * V10: no slot stays free while a task could use it.
 *
 * It judges exact waits until a seed's first crash or fault of a server, also across deploys and rebalances. From then
 * on, V2, V3 and V6 demand progress within generous bounds. So a change of how a cell recovers needs no change here.
 *
 * The checker never relies on a node's own reason for a wait. It derives due times and used slots from the history
 * (unfinished-tasks.ts). Every 200 ms it asks three questions about each due task:
 * 1. Can the cell work at all (working.ts)? It cannot while a node drains, or without a leader.
 * 2. Can the wait be judged (`#canJudge`)? It cannot in an outage, or while an effect may still land.
 * 3. Is the task free of all limits (`#isLimited`): pauses, slots, rates, its key, and the read-ahead?
 *
 * If all three answers stay yes for `PATIENCE_MS` and the task does not start, V10 fails. For example, a retry is due
 * at 10 s while one of three slots is in use, and has not started at 16 s.
 *
 * A task is not judged after an operator's decision about it. `bun run simulate` prints the share of judged starts.
 */
import type { Limit } from "../../../../src/core/protocol/settings.ts";
import { isTickOffset } from "../../../../src/tasks/records/tick.ts";
import type { HistoryEvent } from "../history.ts";
import type { Observer, World } from "../observer.ts";
import { shared, Tracker, violated } from "./checker.ts";
import { EARLY_CHECK_MS } from "./late-effects.ts";
import { waitAt } from "./liveness.ts";
import { schedulerRulesOf, startOverheadMs } from "./scheduler-rules.ts";
import { type UnfinishedTask, UnfinishedTasks, type SlotUse } from "./unfinished-tasks.ts";
import { operatorLimitsOf } from "./operator-limits.ts";
import { Working } from "./working.ts";

const POLL_MS = 200;
/** The time allowed for delivery, claim and commit, for the trip through `<topic>.later`, and for slow start. */
const PATIENCE_MS = 5_000;

class FreeSlots extends Tracker implements Observer {
  readonly everyMs = POLL_MS;
  /** How many handlers have started while the wait of their task was judged. */
  judged = 0;
  readonly #tasks = new UnfinishedTasks(this.world);
  readonly #working = new Working(this.world);
  readonly #limits = operatorLimitsOf(this.world);
  readonly #rules = schedulerRulesOf(this.world);
  /** Since when each task could have started. Each start of another task moves this time by one claim and commit. */
  #idleSince = new Map<UnfinishedTask, number>();
  #starts = 0;
  #workedAt = 0;
  /** When the cell began to work after its last election. Only then can the leader hear of all runs in doubt. */
  #informedAt = 0;

  onHistory(event: HistoryEvent): void {
    this.#working.onHistory(event);
    if (this.#working.hasFailed) return;
    if (event.type === "handler-start") {
      const task = this.#tasks.byId.get(event.taskId);
      if (task !== undefined && task.dueAt < Infinity && this.#working.canStartTasks() && this.#canJudge(task))
        this.judged++;
    }
    if (event.type === "handler-start" || event.type === "check-start") this.#starts++;
    this.#tasks.note(event);
  }

  afterEvent(): void {
    if (this.#working.hasFailed) return;
    const { now, settings } = this.world;
    const isWorking = this.#working.canStartTasks();
    const uses = this.#tasks.takeUses();
    const before = this.#idleSince;
    const busyMs = this.#starts * startOverheadMs(settings);
    this.#starts = 0;
    this.#idleSince = new Map();
    for (const task of this.#tasks.byId.values()) {
      // The leader counts from when it hears of the run, which needs a cell that works.
      if (!isWorking && task.doubtedAt >= this.#workedAt) task.doubtedAt = now;
      if (!isWorking || now < task.dueAt || !this.#canJudge(task) || this.#isLimited(task, uses)) continue;
      const since = Math.min(now, (before.get(task) ?? now) + busyMs);
      this.#idleSince.set(task, since);
      // R23i: a new owner begins the back-off anew.
      if (now <= Math.max(since, this.#working.changedAt + this.#tasks.backoffMs(task)) + PATIENCE_MS) continue;
      const waits = task.hasMoved
        ? "it has moved"
        : task.positions.map(({ partition, offset }) => waitAt(this.world, partition, offset)).join(", ");
      violated("V10", `${task.id} could use a free slot since ${since}, and has not started at ${now}; ${waits}`);
    }
    if (this.#working.electedAt > this.#workedAt) this.#informedAt = now;
    if (isWorking) this.#workedAt = now;
  }

  /** Whether the true state is enough to decide if the task could start. */
  #canJudge(task: UnfinishedTask): boolean {
    const { now, owner, committed, logStart } = this.world;
    if (this.#maySettle(task) || this.#tasks.mayAwaitProbe(task)) return false;
    if (task.hasMoved) return this.#working.wholeAt === now;
    // I1 judges a commit that has passed the record.
    return task.positions.every(
      ({ partition, offset }) =>
        offset >= Math.max(committed[partition] ?? 0, logStart[partition] ?? 0) &&
        this.#working.works(owner[partition] ?? ""),
    );
  }

  /** R31: a task in doubt waits for late effects. A new leader does not know since when, and counts anew. */
  #maySettle({ isInDoubt, doubtedAt }: UnfinishedTask): boolean {
    const { now, settings } = this.world;
    if (!isInDoubt || settings.effectSettleMs <= EARLY_CHECK_MS) return false;
    return now < Math.max(doubtedAt, this.#working.electedAt, this.#informedAt) + settings.effectSettleMs;
  }

  #isLimited(task: UnfinishedTask, uses: readonly SlotUse[]): boolean {
    const { settings } = this.world;
    if (this.#mayBeUnread(task, uses)) return true;
    const ofTopic = uses.filter(({ topic }) => topic === task.topic);
    if (
      ofTopic.some(({ taskId }) => taskId === task.id) ||
      this.#isReached(this.#limits.strictest(task.topic), ofTopic)
    )
      return true;
    const nodes = this.#nodesOf(task);
    if (nodes.some((node) => this.#isFull(task, node, uses) || this.#rules.holdsTopic(task.topic, node))) return true;
    return task.positions.some(({ partition, offset, key }) => {
      if (key === null) return false;
      const ofKey = ofTopic.filter((use) => use.key === key);
      if (this.#tasks.isKeyBreakerOpen(task.topic, key, ofKey.length > 0)) return true;
      if (this.#rules.holdsKey({ partition, offset })) return true;
      return this.#isReached(settings.perKey, ofKey);
    });
  }

  /** Any node may get a task that has moved. */
  #nodesOf({ hasMoved, positions }: UnfinishedTask): (string | null | undefined)[] {
    const { owner, groupMembers } = this.world;
    return hasMoved ? groupMembers.map(({ name }) => name) : positions.map(({ partition }) => owner[partition]);
  }

  #isReached(limit: Limit | null | undefined, uses: readonly SlotUse[]): boolean {
    const { concurrency = Infinity, perSecond } = limit ?? {};
    if (uses.length >= concurrency) return true;
    return perSecond !== undefined && uses.some(({ at }) => at + POLL_MS + 1_000 / perSecond > this.world.now);
  }

  /**
   * Whether the task may lie beyond its partition's read-ahead (R21). Where records take memory, a single one can fill
   * the partition's share, so only the first unfinished record must start.
   */
  #mayBeUnread(task: UnfinishedTask, uses: readonly SlotUse[]): boolean {
    const { owner, committed, settings } = this.world;
    const span = settings.recordBytes > 0 ? 1 : settings.spanMax;
    if (task.positions.some(({ partition }) => owner[partition] === null)) return true; // no node has the topic
    if (
      task.positions.some(
        ({ partition, offset }) => offset >= (committed[partition] ?? 0) + span && !isTickOffset(offset),
      )
    )
      return true;
    if (!task.hasMoved || this.#tasks.moves < span) return false;
    // An earlier requeued record can hold up the commit of `<topic>.later`.
    if (this.#tasks.inDoubtInLater.values().some((id) => id !== task.id)) return true;
    return uses.length > 0 || this.#tasks.byId.values().some((other) => other.isBack && other !== task);
  }

  /**
   * Whether the two tasks may be kept apart: a suspicious task that is close to poison runs beside few other suspicious
   * tasks, or none (R23g).
   */
  #mayRunApart(...ids: readonly string[]): boolean {
    const doubts = ids.map(
      (id) => this.world.runsByTask.get(id)?.filter(({ outcome }) => outcome === "unknown").length ?? 0,
    );
    return Math.min(...doubts) > 0 && Math.max(...doubts) > 1;
  }

  /**
   * Whether the node may have no slot for this task. One slot is kept for the other topic, and a tenth of the slots for
   * untried tasks. Checks have their own limit (R21).
   */
  #isFull(task: UnfinishedTask, node: string | null | undefined, all: readonly SlotUse[]): boolean {
    const { concurrency, topicConcurrency, newPartitions, checkConcurrency } = this.world.settings;
    const uses = all.filter((use) => use.node === node);
    const topics = newPartitions > 0 ? 2 : 1;
    const isTried = this.world.runsByTask.has(task.id);
    const usable = (slots: number): number => Math.max(1, isTried ? slots - Math.ceil(slots / 10) : slots);
    const topicSlots = Math.min(topicConcurrency, this.#limits.strictest(task.topic).concurrency ?? Infinity);
    const checks = Math.min(checkConcurrency, Math.ceil(concurrency / 2)) / topics;
    return (
      (isTried && uses.some(({ taskId }) => this.#mayRunApart(task.id, taskId))) ||
      uses.length >= usable(concurrency - (topics - 1)) ||
      uses.filter(({ topic }) => topic === task.topic).length >= usable(topicSlots) ||
      (isTried && uses.filter(({ isCheck }) => isCheck).length >= checks)
    );
  }
}

export const freeSlotsOf = shared((world) => new FreeSlots(world));

export function noSlotStaysFree(world: World): Observer {
  freeSlotsOf(world);
  return {};
}
