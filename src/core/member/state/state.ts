/** What a node knows about its own work. All files in this folder share this state. */
import type { Context } from "../../context.ts";
import type { DoubtsSettled, DropReason } from "../../counters.ts";
import type { PartitionId } from "../../protocol/identity.ts";
import { End, isElsewhere, letterOf } from "../../journal/ends.ts";
import type { FirstRun } from "../../journal/rows.ts";
import type { CommitNote, PartitionReport } from "../../protocol/messages.ts";
import { offsetAt } from "../../protocol/offsets.ts";
import type { GrantTable } from "../../replica/grant-table.ts";
import type { Replica } from "../../replica/replica.ts";
import type { IdMemory } from "../../journal/id-memory.ts";
import { newDoubt, type WhyDoubtful } from "../partition/doubt.ts";
import { Facts } from "./facts.ts";
import { newGroup } from "./group.ts";
import { newHangs, type Hangs } from "./hanging.ts";
import { Lease } from "./lease.ts";
import { Questions } from "./questions.ts";
import { newRetainedTasks, type RetainedTasks } from "./retained.ts";
import { Scheduler } from "../scheduler/scheduler.ts";
import { newSlots, type Slots } from "../scheduler/slots.ts";
import { Rows } from "./rows.ts";
import { State, stateAfter } from "../partition/task-life.ts";
import type { PartitionWindow } from "../partition/window.ts";

const DROP_REASONS = {
  checked: "checked",
  duplicate: "duplicate",
  dropped: "unknown",
  passedBy: "passedBy",
  executedElsewhere: "redelivered",
  failedElsewhere: "redelivered",
  unclearElsewhere: "redelivered",
} as const satisfies Partial<Record<keyof typeof End, DropReason>>;

class MemberTruth {
  readonly ctx: Context;
  /** This node's copy of the leader's grant table, which may be out of date. */
  readonly table: GrantTable;
  readonly ids: Readonly<IdMemory>;
  readonly windows: Map<PartitionId, PartitionWindow> = new Map();
  readonly retained: RetainedTasks = newRetainedTasks();
  readonly group = newGroup();
  readonly slots: Slots;
  readonly lease: Lease;

  readonly scheduler = new Scheduler(this);
  readonly questions = new Questions(this);
  readonly facts = new Facts(this);
  readonly rows = new Rows(this);
  readonly hangs: Hangs = newHangs(this);
  readonly commitNotes: CommitNote[] = [];
  readonly partitionReports: PartitionReport[] = [];
  /** Per partition, the highest stamp that this node has refused. Verdicts up to this stamp are ignored (R11). */
  readonly refusedThrough = new Map<PartitionId, number>();
  /** Owned partitions whose log has other records than the cell has read. */
  rewritten: readonly PartitionId[] = [];

  epoch = 0;
  era = 1; // rises with each epoch and lease number: grants of an older era are void
  admitted = false; // this node is in the in-sync set
  leaderActive = false;
  doubtCount = 0;
  draining = false;
  paused = false;
  watchdogUntil = 0;
  /** Since when the task log has answered no commit; Infinity if none is awaited. */
  commitAwaitedSince = Infinity;

  constructor(ctx: Context, { table, ids }: Replica) {
    this.ctx = ctx;
    this.table = table;
    this.ids = ids;
    this.slots = newSlots(ctx);
    this.lease = new Lease(ctx.now);
  }

  /**
   * Questions end at this offset. A task further up cannot start yet (rule C3), and a grant for it would block earlier
   * records with the same task id.
   */
  questionsEnd({ fetchPosition, committed }: PartitionWindow): number {
    return Math.min(fetchPosition, committed + this.ctx.settings.uncommittedSpanMax);
  }

  awaitCommit(isAwaited: boolean): void {
    this.commitAwaitedSince = isAwaited ? Math.min(this.commitAwaitedSince, this.ctx.now) : Infinity;
  }

  /** The part of the start check that is the same for all tasks (R9). */
  mayStart(): boolean {
    const { now } = this.ctx;
    return this.admitted && !this.group.barrier && !this.draining && this.lease.valid(now) && now < this.watchdogUntil;
  }

  acceptEpoch(epoch: number): void {
    this.epoch = epoch;
    this.lease.end();
    this.refusedThrough.clear();
    this.leaderLost();
    this.voidUnstarted();
    for (const window of this.windows.values()) window.doubtOwnership();
  }

  leaderLost(): void {
    this.admitted = false;
    this.leaderActive = false;
    this.facts.leaderLost();
    this.lease.forgetReports();
    this.loseVerdicts();
    for (const window of this.windows.values()) window.leaderLost();
  }

  leaderIsActive(): void {
    if (this.leaderActive) return;
    this.leaderActive = true;
    this.facts.queueAll();
  }

  admit(): void {
    this.admitted = true;
    this.partitionReports.length = 0;
  }

  /** The leader has ignored some reports, so this node repeats what they said. */
  tellAgain(): void {
    this.loseVerdicts();
    if (this.leaderActive) this.facts.queueAll();
    this.partitionReports.length = 0;
    for (const window of this.windows.values()) {
      window.reportIsOver();
      if (window.anchored) this.tellCommitted(window);
    }
  }

  tellCommitted({ pid, ownership, generation, committed: position, log, journalEnd }: PartitionWindow): void {
    this.commitNotes.push({ pid, ownership, generation, position, logEpoch: log.epoch, journal: journalEnd });
  }

  /** A higher epoch or a new lease number makes unstarted grants void (R10). */
  voidUnstarted(): void {
    this.era++;
    const { counters, now } = this.ctx;
    for (const window of this.windows.values()) {
      for (let at = window.committable; at < window.fetchPosition; at++) {
        const state = window.states[window.slot(at)]!;
        if (state === State.granted) {
          window.hold(at);
          counters.heldAgain++;
        } else if (state === State.adopted) {
          this.doubt(window, at, {});
          counters.heldAgain++;
        } else if (state === State.asked) {
          this.doubt(window, at, { verdictLost: true });
          counters.verdictsLost++;
        }
      }
      for (const doubt of window.doubts.values()) doubt.leaderLost(now);
    }
    this.questions.forget();
  }

  /**
   * The leader will not answer the outstanding questions. A claimed task is now in doubt, because the leader may have
   * granted the task.
   */
  loseVerdicts(): void {
    for (const { pid, ownership, offsets } of this.questions.outstanding.values()) {
      const window = this.windows.get(pid);
      if (window === undefined || window.ownership !== ownership) continue;
      for (let i = 0; i < offsets.count; i++) {
        const offset = offsetAt(offsets, i);
        window.doubts.get(offset)?.answerLost();
        if (window.stateOf(offset) !== State.asked) continue;
        this.doubt(window, offset, { verdictLost: true });
        this.ctx.counters.verdictsLost++;
      }
    }
    this.questions.forget();
  }

  watermarkAcknowledged(pid: PartitionId, watermark: number): void {
    const window = this.windows.get(pid);
    if (window !== undefined && watermark > window.watermark) window.watermarkRose(watermark);
    this.retained.forgetBelow(pid, watermark);
  }

  retainAll(): void {
    for (const window of this.windows.values()) this.retain(window);
    this.windows.clear();
    this.questions.forget();
    this.facts.forgetNews();
    this.partitionReports.length = 0;
  }

  /** The caller must remove or replace the window. */
  retain(window: PartitionWindow): void {
    this.retained.keep(window, this.epoch);
    for (const offset of window.doubts.keys()) this.endDoubt(window, offset);
  }

  assigned(generation: number): void {
    this.group.assigned(generation);
    this.rewritten = [];
  }

  isRewritten(pid: PartitionId): void {
    this.rewritten = [...this.rewritten, pid];
  }

  suspend(suspended: boolean): void {
    this.paused = suspended;
  }

  finish(window: PartitionWindow, offset: number, end: End, runMs = 0): void {
    window.finish(offset, stateAfter(end));
    this.ended(window.pid, offset, end, runMs, window.isNamed(offset));
  }

  /** Tells the leader and the journal how a task ended. Takes numbers, not an object, because it runs for each task. */
  ended(pid: PartitionId, offset: number, end: End, runMs: number, isNamed: boolean): void {
    const letter = letterOf(end);
    // If the task may have a letter, its row has the task id of that letter.
    const mayHaveLetter = letter !== undefined || isElsewhere(end);
    this.rows.ended(pid, offset, end, runMs, isNamed || mayHaveLetter);
    if (end === End.hanging) this.hangs.told(pid, offset);
    else this.facts.ended(pid, offset, stateAfter(end));
    const { counters } = this.ctx;
    if (end === End.executed) counters.executed++;
    else if (letter !== undefined) counters[letter]++;
    else counters.dropped++;
  }

  drop(window: PartitionWindow, offset: number, end: keyof typeof DROP_REASONS, first: FirstRun | null = null): void {
    if (end === "failedElsewhere" && this.table.partitions.get(window.pid)?.isDelayed(offset) === true) {
      this.#dropDelayed(window, offset);
      return;
    }
    if (first !== null) this.rows.cameFirst(window.pid, offset, first);
    this.finish(window, offset, End[end]);
    this.ctx.dropped(window.pid, offset, DROP_REASONS[end], first);
  }

  /** Another node moved the task to `<topic>.later`. No end says "elsewhere": older nodes would read a new one as unknown. */
  #dropDelayed(window: PartitionWindow, offset: number): void {
    window.finish(offset, State.delayed);
    this.rows.ended(window.pid, offset, End.postponed, 0, true);
    this.facts.ended(window.pid, offset, State.delayed);
    this.ctx.counters.dropped++;
    this.ctx.dropped(window.pid, offset, "redelivered");
  }

  /** Drops a record that Kafka delivered again although a commit says that it is final. */
  dropCommitted(window: PartitionWindow, offset: number): void {
    window.finish(offset, State.recorded);
    this.facts.ended(window.pid, offset, State.recorded);
    this.ctx.counters.dropped++;
    this.ctx.dropped(window.pid, offset, "redelivered");
  }

  doubt(window: PartitionWindow, offset: number, why: WhyDoubtful): void {
    const { now, settings, counters } = this.ctx;
    const known = window.doubts.get(offset);
    if (known !== undefined) {
      known.beginAgain(now, why);
      window.doubt(offset, known);
      return;
    }
    window.doubt(offset, newDoubt(offset, now, why));
    this.doubtCount++;
    counters.doubts++;
    if (this.doubtCount > settings.doubtfulMax) this.ctx.limit("doubtfulMax");
  }

  settleDoubt(window: PartitionWindow, offset: number, how: keyof DoubtsSettled): void {
    this.ctx.doubtSettled(how);
    this.endDoubt(window, offset);
  }

  endDoubt(window: PartitionWindow, offset: number): void {
    if (!window.doubts.has(offset)) return;
    window.endDoubt(offset);
    this.doubtCount--;
  }

  /**
   * When too many tasks are in doubt, only partitions with more than their share are paused. So a topic whose service
   * is down does not stop the others.
   */
  hasManyDoubts({ doubts }: PartitionWindow): boolean {
    return doubts.size >= this.ctx.settings.doubtfulMax / 2 / this.windows.size;
  }

  /** Stopped partitions do not count: their tasks wait for a person, and would hold up all other partitions. */
  doubtCountToSettle(): number {
    let count = this.doubtCount;
    if (count > 0) for (const window of this.windows.values()) if (window.stopped !== "") count -= window.doubts.size;
    return count;
  }

  drain(): void {
    this.draining = true;
  }

  watched(healthyUntil: number): void {
    this.watchdogUntil = healthyUntil;
  }

  /** How many handlers run, without those that hang. A drain does not wait for handlers that hang. */
  get handlersToEnd(): number {
    return this.slots.running - this.hangs.running;
  }

  get drained(): boolean {
    if (!this.draining || this.writesAnything()) return false;
    return this.group.standing === "out" && this.handlersToEnd === 0 && this.facts.isEmpty && this.rows.waiting === 0;
  }

  writesAnything(): boolean {
    for (const window of this.windows.values()) if (window.countOf(State.writing) > 0) return true;
    return this.retained.writesAny;
  }
}

export type MemberState = Readonly<MemberTruth>;

export function newMemberState(ctx: Context, replica: Replica): MemberState {
  return new MemberTruth(ctx, replica);
}
