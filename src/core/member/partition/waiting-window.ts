/** When the tasks of a partition may start, and how often they have failed. That decides their lanes. */
import type { Wait } from "../../protocol/events.ts";
import { type Excused, FAILED_HERE, isUnstarted, type RevokedTask, State, waitsForStart } from "./task-life.ts";
import { TaskWindow } from "./task-window.ts";

export class WaitingWindow extends TaskWindow {
  /** By offset: no start before this time, which a record, a back-off or a service has set. 0 once it has come. */
  readonly #startsAt = new Map<number, number>();
  readonly #excuses = new Map<number, Excused>();
  #leadMs = 0;

  get startsAt(): ReadonlyMap<number, number> {
    return this.#startsAt;
  }

  get excuses(): ReadonlyMap<number, Excused> {
    return this.#excuses;
  }

  /** Infinity if there is none. */
  get firstUntried(): number {
    return this.lanes.firstUntried(this.base);
  }

  /** When the task's time comes by the latest clock of the cell. */
  earliestStartOf(offset: number): number {
    return (this.#startsAt.get(offset) ?? 0) - this.#leadMs;
  }

  wasTried(offset: number): boolean {
    const slot = this.slot(offset);
    return this.attempts[slot]! > 0 || (this.flags[slot]! & FAILED_HERE) !== 0 || this.#excuses.has(offset);
  }

  protected override lineUp(offset: number): void {
    const at = this.#startsAt.get(offset) ?? 0;
    if (at > 0) {
      this.lanes.delay(offset, at);
      return;
    }
    const state = this.stateOf(offset);
    this.lanes.remove(offset);
    if (state === State.adopted) this.lanes.add(offset, "checks");
    else if (!this.wasTried(offset)) this.lanes.add(offset, "untried");
    else if (state === State.granted) this.lanes.add(offset, "retries");
  }

  releaseDue(now: number): void {
    for (const offset of this.lanes.takeDue(now)) {
      if ((this.#startsAt.get(offset) ?? Infinity) <= now) this.#startsAt.set(offset, 0);
      this.lineUp(offset);
    }
  }

  /** Takes what the record of a task that was just delivered says. */
  takeWait(offset: number, { attempts, ms, leadMs = 0, excuses }: Wait, now: number): void {
    this.#leadMs = Math.max(this.#leadMs, leadMs);
    this.recall(offset, { attempts });
    if (excuses !== undefined) this.#excuses.set(offset, { count: excuses.count, since: now - excuses.agoMs });
    this.startAt(offset, ms > 0 ? now + ms : 0);
  }

  /** Takes what this node knew about the task before a rebalance. */
  waitOn(offset: number, { startsAt, excuses }: RevokedTask): void {
    if (excuses !== undefined) this.#excuses.set(offset, excuses);
    if (startsAt > (this.#startsAt.get(offset) ?? 0)) this.startAt(offset, startsAt);
    else if (excuses !== undefined) this.lineUp(offset);
  }

  startAt(offset: number, at: number): void {
    this.#startsAt.set(offset, at);
    if (waitsForStart(this.stateOf(offset))) this.lineUp(offset);
  }

  retry(offset: number, at: number): void {
    this.startAt(offset, at);
    if (this.stateOf(offset) !== State.granted) this.set(offset, State.granted);
  }

  /** Notes a failure. Returns whether it is the first since the task was delivered. */
  failsFirst(offset: number): boolean {
    const slot = this.slot(offset);
    const isFirst = (this.flags[slot]! & FAILED_HERE) === 0;
    this.flags[slot]! |= FAILED_HERE;
    return isFirst;
  }

  attemptFailed(offset: number): void {
    this.attempts[this.slot(offset)]!++;
  }

  /** Gives the task back the attempts that it used up before its whole topic counted as failing. */
  giveBack(offset: number, attemptsBefore: number): void {
    const state = this.stateOf(offset);
    const isOpen = state === State.executing || (isUnstarted(state) && state !== State.absent);
    if (isOpen) this.attempts[this.slot(offset)] = attemptsBefore;
  }

  excuse(offset: number, now: number): void {
    const { count = 0, since = now } = this.#excuses.get(offset) ?? {};
    this.#excuses.set(offset, { count: count + 1, since });
  }

  forgetExcuses(offset: number): void {
    this.#excuses.delete(offset);
  }

  override forgetDone(): void {
    super.forgetDone();
    forgetBelow(this.#startsAt, this.base);
    forgetBelow(this.#excuses, this.base);
  }
}

/** Looks only at the oldest entries. One that was added late goes when the entries before it have gone. */
export function forgetBelow(byOffset: Map<number, unknown>, base: number): void {
  for (const offset of byOffset.keys()) {
    if (offset >= base) return;
    byOffset.delete(offset);
  }
}
