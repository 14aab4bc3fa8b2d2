/**
 * What has happened in a run so far, for all checkers: `world.past`. It holds only facts of the history. What a fact
 * allows is for each checker to say. It sees each event before any checker does.
 */
import type { FaultKind, HistoryEvent, HistoryEventOf } from "../history.ts";
import type { Observer } from "../observer.ts";
import { keyOf, Tracker } from "./checker.ts";

export type Sent = HistoryEventOf<"produced">;

export interface Request extends HistoryEventOf<"action"> {
  /** When the response was complete. Infinity until then. */
  endedAt: number;
}

export class Past extends Tracker implements Observer {
  /** When the cell lost its grant table. */
  readonly stateLostAt: number[] = [];
  /** By how much faults have moved the nodes' wall clocks. A node trusts its own clock. */
  setForwardMs = 0;
  setBackMs = 0;
  /** What has happened to any process, other than its start. */
  readonly interruptions = new Set<HistoryEventOf<"process">["what"]>();
  /** These three are by process. */
  readonly incarnations = new Map<number, string>();
  readonly draining = new Set<number>();
  readonly ended = new Set<number>();
  /** By `keyOf`: the last record that was produced there. */
  readonly sent = new Map<string, Sent>();
  /** By task id: when its last run joined a batch. */
  readonly joinedAt = new Map<string, number>();
  /** The commits of another client. */
  readonly foreignCommits: HistoryEventOf<"committed">[] = [];
  /** By partition: the cell's own last commit, while that of another client has replaced it. */
  readonly replacedCommits = new Map<number, number>();
  /** By partition: the highest commit, even if the group's offsets are lost later. */
  readonly reached: number[] = [];
  /** By operator: when the action began, and the request if it is a cancel. */
  readonly beganAt = new Map<string, number>();
  readonly cancels = new Map<string, Request>();
  /** By topic: when its last pause ended. Infinity while it is paused. */
  readonly pausedUntil = new Map<string, number>();
  readonly #faultsAt = new Map<FaultKind, number[]>();
  readonly #sends = new Map<string, Sent[]>();
  readonly #decisions = new Map<string, string[]>();
  readonly #named = new Set<string>();

  onHistory(event: HistoryEvent): void {
    if (event.type === "fault") this.#onFault(event);
    else if (event.type === "action") this.#onAction(event);
    else if (event.type === "state-lost") this.stateLostAt.push(event.at);
    else if (event.type === "role" && event.role === "draining") this.draining.add(event.pid);
    else if (event.type === "batch-join") this.joinedAt.set(event.taskId, event.at);
    else if (event.type === "decision") this.#decisions.getOrInsert(event.taskId, []).push(event.action);
    else if (event.type === "pause") this.pausedUntil.set(event.topic, event.action === "pause" ? Infinity : event.at);
    else if (event.type === "process") {
      if (event.what === "started") this.incarnations.set(event.pid, event.detail);
      else this.interruptions.add(event.what);
      if (event.what === "killed" || event.what === "exited") this.ended.add(event.pid);
    } else if (event.type === "produced") {
      this.sent.set(keyOf(event.partition, event.offset), event);
      this.#sends.getOrInsert(event.taskId, []).push(event);
    } else if (event.type === "committed") {
      this.reached[event.partition] = Math.max(this.reached[event.partition] ?? 0, event.position);
      if (event.node === "") {
        this.foreignCommits.push(event);
        this.replacedCommits.getOrInsert(event.partition, event.before ?? 0);
      } else this.replacedCommits.delete(event.partition);
    }
  }

  #onFault({ kind, at, detail }: HistoryEventOf<"fault">): void {
    this.#faultsAt.getOrInsert(kind, []).push(at);
    if (kind === "truncation") this.world.committed.forEach((position, i) => (this.reached[i] = position ?? 0));
    if (kind !== "clock-jump") return;
    this.setForwardMs += Math.max(0, Number.parseInt(detail));
    this.setBackMs += Math.max(0, -Number.parseInt(detail));
  }

  #onAction(event: HistoryEventOf<"action">): void {
    const { action, by, state, at, ids = [] } = event;
    for (const id of ids) this.#named.add(`${action} ${id}`);
    if (state === "began") this.beganAt.set(by, at);
    if (!action.startsWith("cancel")) return;
    if (state === "began") this.cancels.set(by, { ...event, endedAt: Infinity });
    else if (state === "done" && this.cancels.has(by)) this.cancels.get(by)!.endedAt = at;
  }

  /** The owner learns of another client's commit only at its next assignment, so it goes on from its own (R7). */
  ownerReadsFrom(partition: number): number {
    return Math.min(this.world.committed[partition] ?? 0, this.replacedCommits.get(partition) ?? Infinity);
  }

  get hadAnyFault(): boolean {
    return this.#faultsAt.size > 0;
  }

  hadFault(...kinds: readonly FaultKind[]): boolean {
    return kinds.some((kind) => this.#faultsAt.has(kind));
  }

  hadFaultExcept(...kinds: readonly FaultKind[]): boolean {
    return this.#faultsAt.keys().some((kind) => !kinds.includes(kind));
  }

  timesOf(kind: FaultKind): readonly number[] {
    return this.#faultsAt.get(kind) ?? [];
  }

  lastAt(kind: FaultKind): number {
    return this.timesOf(kind).at(-1) ?? -Infinity;
  }

  /** The sum of all jumps. A jump ahead counts too, because the clock goes back when the process restarts. */
  get jumpsMs(): number {
    return this.setForwardMs + this.setBackMs;
  }

  /**
   * By how much the last retry delay of any of these tasks can be too long. The due time of an ordered task is passed
   * to the next owner as a wall-clock time, so the delay grows if the clock goes back (R23c).
   */
  latenessMs(taskIds: Iterable<string>): number {
    const { settings, runsByTask } = this.world;
    if (!settings.isOrdered || this.jumpsMs === 0) return 0;
    for (const id of taskIds) if (runsByTask.get(id)?.at(-1)?.key != null) return this.jumpsMs;
    return 0;
  }

  /** All records that were produced with this task id. */
  sendsOf(taskId: string): readonly Sent[] {
    return this.#sends.get(taskId) ?? [];
  }

  /** Those of them that the log has not lost. */
  recordsOf(taskId: string): readonly Sent[] {
    return this.sendsOf(taskId).filter(({ partition, offset }) => this.world.taskIdOf(partition, offset) === taskId);
  }

  /** The actions of the decisions about this task that were written to `<topic>.later`. */
  decisionsOf(taskId: string): readonly string[] {
    return this.#decisions.get(taskId) ?? [];
  }

  hasRerun(taskId: string): boolean {
    return this.decisionsOf(taskId).some((action) => action.startsWith("rerun"));
  }

  /** Whether a request for this action, or its response, has named the task. */
  wasAsked(action: "abort" | "reschedule", taskId: string): boolean {
    return this.#named.has(`${action} ${taskId}`);
  }
}
