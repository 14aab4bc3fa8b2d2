/**
 * V10: no slot stays free while a task could use it.
 *
 * The checker never relies on a node's own reason for a wait. It derives due times and used slots from the history
 * (unfinished-tasks.ts). Every 200 ms it asks three questions about each due task:
 * 1. Can the cell work at all (working.ts)? It cannot during and shortly after a fault, or in a rebalance.
 * 2. Can the wait be judged (`#canJudge`)? It cannot in a quarantine, in a stopped partition, or in an outage.
 * 3. Is the task free of all limits (`#isLimited`): pauses, slots, rates, its key, and the read-ahead?
 *
 * If all three answers stay yes for `PATIENCE_MS` and the task does not start, V10 fails. For example, a retry is due
 * at 10 s while one of three slots is in use, and has not started at 16 s. After a crash, a node need only use the
 * slots that slow start must have given it by then (after-crashes.ts).
 *
 * A task is not judged after an operator's decision about it. `bun run simulate` prints the share of judged starts.
 */
import type { Limit } from "../../../../src/core/protocol/settings.ts";
import { isTickOffset } from "../../../../src/tasks/records/tick.ts";
import type { HistoryEvent, HistoryEventOf } from "../history.ts";
import type { Observer, Run, World } from "../observer.ts";
import { afterCrashesOf } from "./after-crashes.ts";
import { recordKeyOf, shared, Tracker, violated } from "./checker.ts";
import { dueRecordsOf } from "./due-records.ts";
import { EARLY_CHECK_MS } from "./late-effects.ts";
import { waitAt } from "./liveness.ts";
import { schedulerRulesOf, startOverheadMs } from "./scheduler-rules.ts";
import { type UnfinishedTask, UnfinishedTasks, type SlotUse } from "./unfinished-tasks.ts";
import { operatorLimitsOf } from "./operator-limits.ts";
import { isCommitted } from "./order.ts";
import { stoppedPartitions } from "./stopped.ts";
import { type Loss, workingOf } from "./working.ts";

const POLL_MS = 200;
/** The time allowed for delivery, claim and commit, for the trip through `<topic>.later`, and for slow start. */
const PATIENCE_MS = 5_000;

class FreeSlots extends Tracker implements Observer {
  readonly everyMs = POLL_MS;
  /** How many handlers have started while the wait of their task was judged. */
  judged = 0;
  readonly #tasks = new UnfinishedTasks(this.world);
  readonly #dueRecords = dueRecordsOf(this.world);
  readonly #working = workingOf(this.world);
  readonly #stopped = stoppedPartitions(this.world);
  readonly #limits = operatorLimitsOf(this.world);
  readonly #rules = schedulerRulesOf(this.world);
  readonly #afterCrashes = afterCrashesOf(this.world);
  /** Since when each task could have started. Each start of another task moves this time by one claim and commit. */
  #idleSince = new Map<UnfinishedTask, number>();
  /** The partitions whose last commit is that of another client, which has moved the offset ahead. */
  readonly #movedAhead = new Set<number>();
  /** The records that have ended without a run, such as duplicates. */
  readonly #drops: HistoryEventOf<"dropped">[] = [];
  /** By partition: when a commit of the cell last found none before it. */
  readonly #lackedCommitAt = new Map<number, number>();
  /** The runs that had succeeded when their process was killed, and that no commit had marked as final. */
  readonly #uncommittedAtKill: Run[] = [];
  #starts = 0;
  #workedAt = 0;
  /** When the cell began to work after its last election. Only then can the leader hear of all runs in doubt. */
  #informedAt = 0;

  onHistory(event: HistoryEvent): void {
    if (event.type === "handler-start") {
      const task = this.#tasks.byId.get(event.taskId);
      if (task !== undefined && task.dueAt < Infinity && this.#working.canStartTasks() && this.#canJudge(task))
        this.judged++;
    } else if (event.type === "committed") this.#onCommit(event);
    else if (event.type === "dropped") this.#drops.push(event);
    else if (event.type === "process" && event.what === "killed") this.#onKill(event.pid);
    if (event.type === "handler-start" || event.type === "check-start") this.#starts++;
    this.#tasks.note(event);
  }

  #onKill(pid: number): void {
    for (const run of this.world.runs)
      if (run.pid === pid && run.outcome === "success" && !isCommitted(this.world, run))
        this.#uncommittedAtKill.push(run);
  }

  #onCommit({ node, partition, position, before, at }: HistoryEventOf<"committed">): void {
    if (node === "") {
      if (position > (before ?? 0)) this.#movedAhead.add(partition);
    } else {
      if (before === null) this.#lackedCommitAt.set(partition, at);
      this.#movedAhead.delete(partition);
    }
  }

  afterEvent(): void {
    const { now, owner, settings } = this.world;
    const isWorking = this.#working.canStartTasks();
    const uses = this.#tasks.takeUses();
    const before = this.#idleSince;
    const busyMs = this.#starts * startOverheadMs(settings);
    this.#starts = 0;
    this.#idleSince = new Map();
    for (const task of this.#tasks.byId.values()) {
      for (const { partition } of task.positions) task.holders.add(owner[partition]);
      // The leader counts from when it hears of the run, which needs a cell that works.
      if (!isWorking && task.doubtedAt >= this.#workedAt) task.doubtedAt = now;
      if (!isWorking || now < task.dueAt || !this.#canJudge(task) || this.#isLimited(task, uses)) continue;
      const since = Math.min(now, (before.get(task) ?? now) + busyMs);
      this.#idleSince.set(task, since);
      const lateMs = now - Math.max(since, this.#takenOverAt(task) + this.#tasks.backoffMs(task)) - PATIENCE_MS;
      if (lateMs <= 0 || this.#awaitsSlowStart(task, uses, lateMs)) continue;
      const waits = task.hasMoved
        ? "it has moved"
        : task.positions.map(({ partition, offset }) => waitAt(this.world, partition, offset)).join(", ");
      violated("V10", `${task.id} could use a free slot since ${since}, and has not started at ${now}; ${waits}`);
    }
    if (this.#working.electedAt > this.#workedAt) this.#informedAt = now;
    if (isWorking) this.#workedAt = now;
  }

  /** R23i: a new owner begins the back-off anew. It gets a task in doubt from a lost node only after the quarantine. */
  #takenOverAt(task: UnfinishedTask): number {
    const { changedAt } = this.#working;
    if (!task.isInDoubt) return changedAt;
    return Math.max(changedAt, ...this.#lostHolders(task).map(({ at }) => this.#working.quarantineEnd(at)));
  }

  /** The losses of nodes that may have held the task, since it was last touched. */
  #lostHolders({ touchedAt, holders }: UnfinishedTask): Loss[] {
    return [...this.#working.losses.values()].filter(({ node, at }) => touchedAt <= at && holders.has(node));
  }

  /** Whether the true state is enough to decide if the task could start. */
  #canJudge(task: UnfinishedTask): boolean {
    const { now, owner, committed, logStart } = this.world;
    const { positions, hasMoved } = task;
    if (positions.some(({ partition }) => this.#stopped.has(partition) || this.#awaitsHandlers(partition)))
      return false;
    if (this.world.past.hadFault("clock-jump") && (hasMoved || task.dueAt > task.producedAt)) return false;
    if (this.#maySettle(task)) return false;
    if (this.#tasks.mayAwaitProbe(task) || this.#mayAwaitQuarantine(task) || this.#isSuspect(task)) return false;
    if (hasMoved) return this.#working.wholeAt === now && this.#stopped.current.size === 0;
    // I1 judges a commit that has passed the record. Another client cannot take that commit back (R7).
    return positions.every(
      ({ partition, offset }) =>
        offset >= Math.max(committed[partition] ?? 0, logStart[partition] ?? 0) &&
        offset >= (this.world.past.replacedCommits.get(partition) ?? 0) &&
        this.#working.works(owner[partition] ?? ""),
    );
  }

  /**
   * R31: a task in doubt waits for late effects, and so does one that a lost node may have begun. A new leader does not
   * know since when, and counts anew.
   */
  #maySettle(task: UnfinishedTask): boolean {
    const { now, settings } = this.world;
    if (settings.effectSettleMs <= EARLY_CHECK_MS) return false;
    if (!task.isInDoubt && this.#lostHolders(task).length === 0) return false;
    return now < Math.max(task.doubtedAt, this.#working.electedAt, this.#informedAt) + settings.effectSettleMs;
  }

  /**
   * R7: after another client has moved the offset ahead, a partition goes on only when its handlers have ended. Of one
   * that died with its process, the leader knows that only after the quarantine (R12).
   */
  #awaitsHandlers(partition: number): boolean {
    if (!this.#movedAhead.has(partition)) return false;
    const { now, past } = this.world;
    const mayAct = ({ outcome, endedAt, offset }: Run): boolean =>
      endedAt === Infinity ||
      (outcome === "died" && offset >= past.ownerReadsFrom(partition) && now < this.#working.quarantineEnd(endedAt));
    return this.world.runs.some((run) => run.partition === partition && mayAct(run));
  }

  /** R15d: a task that was in doubt when all nodes stopped waits for the quarantine, even if they drained. */
  #isSuspect(task: UnfinishedTask): boolean {
    const { isInDoubt, touchedAt } = task;
    const { allLostAt } = this.#working;
    return (
      (isInDoubt || this.#hasLostItsCommit(task)) &&
      (touchedAt <= allLostAt || this.#hasSuspectLeft(task)) &&
      this.world.now < this.#working.quarantineEnd(allLostAt)
    );
  }

  /** R15c: lost offsets concern every record that is written before the partition has a commit again. */
  #hasLostItsCommit({ producedAt, positions }: UnfinishedTask): boolean {
    const lostAt = this.world.past.lastAt("offsets-lost");
    if (lostAt === -Infinity) return false;
    const restoredAts = positions.map(({ partition }) => this.#lackedCommitAt.get(partition) ?? lostAt);
    return producedAt <= Math.max(lostAt, ...restoredAts);
  }

  /**
   * R15d: a suspect is a record. One that ran before the loss stays a suspect while the task goes on from its other
   * record, and a later leader waits for the quarantine since its own activation.
   */
  #hasSuspectLeft({ id, positions, touchedAt }: UnfinishedTask): boolean {
    const { allLostAt, electedAt } = this.#working;
    if (positions.length < 2 || electedAt <= touchedAt) return false;
    const runs = this.world.runsByTask.get(id) ?? [];
    return positions.some(({ partition, offset }) => {
      const last = runs.findLast((run) => run.partition === partition && run.offset === offset);
      return last !== undefined && last.startedAt <= allLostAt;
    });
  }

  /**
   * How many tasks of the key are in doubt after a loss of all nodes. They count towards the key's concurrency (R28).
   */
  #suspectsOf(topic: number, key: unknown): number {
    if (this.world.now >= this.#working.quarantineEnd(this.#working.allLostAt)) return 0;
    const isOfKey = (task: UnfinishedTask): boolean =>
      task.topic === topic && task.positions.some((place) => place.key === key);
    return [...this.#tasks.byId.values()].filter((task) => this.#isSuspect(task) && isOfKey(task)).length;
  }

  /**
   * After a loss of all nodes, only the commit says that records behind its position are finished. So they are suspects
   * too if that commit is lost (R15c), or if a kill came before it (R15d). They hold their key (R26, R28). Returns their
   * offsets.
   */
  #finishedSuspects(partition: number, key: string): number[] {
    const { now, runs, committed } = this.world;
    const { allLostAt } = this.#working;
    if (now >= this.#working.quarantineEnd(allLostAt)) return [];
    // `allLostAt` is the poll that saw the in-sync set replaced. Offsets that expire during the stop are lost earlier.
    const goneUntil = Math.max(
      this.world.past.lastAt("offsets-lost"),
      (this.#lackedCommitAt.get(partition) ?? -Infinity) + POLL_MS,
    );
    const isCommitLost = goneUntil >= allLostAt;
    const unmarked = isCommitLost ? runs : this.#uncommittedAtKill.filter((run) => !isCommitted(this.world, run));
    const ofKey = unmarked.filter((run) => run.partition === partition && run.key === key && run.endedAt <= allLostAt);
    const dropped = (isCommitLost ? this.#drops : []).filter(
      (drop) => drop.partition === partition && drop.at <= allLostAt && recordKeyOf(this.world, drop) === key,
    );
    const finished = [...ofKey, ...dropped].filter(
      ({ taskId, offset }) => !this.#tasks.byId.has(taskId) && offset >= (committed[partition] ?? 0),
    );
    return [...new Set(finished.map(({ offset }) => offset))];
  }

  /** R12: a lost node may have the task, or slots that the task needs. */
  #mayAwaitQuarantine(task: UnfinishedTask): boolean {
    const { perKey } = this.world.settings;
    const sharesSlots = (this.#limits.strictest(task.topic).concurrency ?? perKey?.concurrency) !== undefined;
    return this.#quarantined.some((loss) => sharesSlots || this.#mayHold(loss, task));
  }

  get #quarantined(): IteratorObject<Loss> {
    return this.#working.losses.values().filter(({ at }) => this.world.now < this.#working.quarantineEnd(at));
  }

  #mayHold(loss: Loss, { id, hasMoved, holders, positions, isInDoubt, touchedAt }: UnfinishedTask): boolean {
    if (touchedAt > loss.at) return false;
    if (loss.at === this.#working.allLostAt) return true;
    if (!hasMoved) return holders.has(loss.node);
    // A requeued record waits for the commit of its original record, and for the end of a run that hangs.
    const isUncommitted = positions.some(({ partition, offset }) => offset >= (this.world.committed[partition] ?? 0));
    if (holders.has(loss.node) && (isUncommitted || isInDoubt)) return true;
    // Otherwise the quarantine explains the wait only if Kafka had delivered the moved task to the lost node.
    return this.#dueRecords.heldAt(loss).some(({ taskId }) => taskId === id);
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
      const finished = this.#finishedSuspects(partition, key);
      if (settings.isOrdered && finished.some((earlier) => earlier < offset)) return true;
      const suspects = this.#suspectsOf(task.topic, key) + finished.length;
      if (ofKey.length + suspects >= (settings.perKey?.concurrency ?? Infinity)) return true;
      return this.#isReached(settings.perKey, ofKey);
    });
  }

  /** Any node may get a task that has moved. */
  #nodesOf({ hasMoved, positions }: UnfinishedTask): (string | null | undefined)[] {
    const { owner, groupMembers } = this.world;
    return hasMoved ? groupMembers.map(({ name }) => name) : positions.map(({ partition }) => owner[partition]);
  }

  #awaitsSlowStart(task: UnfinishedTask, uses: readonly SlotUse[], waitedMs: number): boolean {
    return this.#nodesOf(task).some((node) =>
      this.#isFull(task, node, uses, this.#afterCrashes.slotsMin(node ?? "", waitedMs)),
    );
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
    const { owner, past, settings } = this.world;
    const span = settings.recordBytes > 0 ? 1 : settings.spanMax;
    if (task.positions.some(({ partition }) => owner[partition] === null)) return true; // no node has the topic
    if (
      task.positions.some(
        ({ partition, offset }) => offset >= past.ownerReadsFrom(partition) + span && !isTickOffset(offset),
      )
    )
      return true;
    if (task.hasMoved && this.#awaitsSuspectCancel(task)) return true;
    if (!task.hasMoved || this.#tasks.moves < span) return false;
    // An earlier requeued record can hold up the commit of `<topic>.later`, also a suspect, or one that a lost node had.
    const blocksCommit = (loss: Loss): boolean =>
      loss.at === this.#working.allLostAt || this.#dueRecords.heldAt(loss).some(({ topic }) => topic === task.topic);
    if (this.#quarantined.some(blocksCommit)) return true;
    const isMovedSuspect = (other: UnfinishedTask): boolean =>
      other.topic === task.topic && other.hasMoved && this.#isSuspect(other);
    if (this.#tasks.byId.values().some(isMovedSuspect)) return true;
    if (this.#tasks.inDoubtInLater.values().some((id) => id !== task.id)) return true;
    return uses.length > 0 || this.#tasks.byId.values().some((other) => other.isBack && other !== task);
  }

  /** R15d: a cancel that was open when all nodes stopped waits for the quarantine, and its partition cannot commit. */
  #awaitsSuspectCancel({ topic }: UnfinishedTask): boolean {
    const { allLostAt } = this.#working;
    return this.world.now < this.#working.quarantineEnd(allLostAt) && this.#tasks.hasBlockingCancel(topic, allLostAt);
  }

  /**
   * Whether the two tasks may be kept apart: a suspicious task that is close to poison runs beside few other suspicious
   * tasks, or none (R23g).
   */
  #mayRunApart(...ids: readonly string[]): boolean {
    const losses = [...this.#working.losses.values()];
    const doubts = ids.map((id) => {
      const since = this.#tasks.byId.get(id)?.producedAt ?? 0;
      const unknown = this.world.runsByTask.get(id)?.filter(({ outcome }) => outcome === "unknown") ?? [];
      return losses.filter(({ at }) => at >= since).length + unknown.length;
    });
    return Math.min(...doubts) > 0 && Math.max(...doubts) > 1;
  }

  /**
   * Whether the node may have no slot for this task. One slot is kept for the other topic, and a tenth of the slots for
   * untried tasks. Checks have their own limit (R21).
   */
  #isFull(
    task: UnfinishedTask,
    node: string | null | undefined,
    all: readonly SlotUse[],
    slotsMax = Infinity,
  ): boolean {
    const { concurrency, topicConcurrency, newPartitions, checkConcurrency } = this.world.settings;
    const uses = all.filter((use) => use.node === node);
    const topics = newPartitions > 0 ? 2 : 1;
    const mayBeTried = this.world.runsByTask.has(task.id) || this.#working.doubtedAt >= task.producedAt;
    const usable = (slots: number): number => Math.max(1, mayBeTried ? slots - Math.ceil(slots / 10) : slots);
    const topicSlots = Math.min(slotsMax, topicConcurrency, this.#limits.strictest(task.topic).concurrency ?? Infinity);
    const checks = Math.min(checkConcurrency, Math.ceil(concurrency / 2)) / topics;
    return (
      (mayBeTried && uses.some(({ taskId }) => this.#mayRunApart(task.id, taskId))) ||
      uses.length >= usable(concurrency - (topics - 1)) ||
      uses.filter(({ topic }) => topic === task.topic).length >= usable(topicSlots) ||
      (mayBeTried && uses.filter(({ isCheck }) => isCheck).length >= checks)
    );
  }
}

export const freeSlotsOf = shared((world) => new FreeSlots(world));

export function noSlotStaysFree(world: World): Observer {
  freeSlotsOf(world);
  return {};
}
