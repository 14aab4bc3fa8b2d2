/**
 * The tasks of a partition, in a ring of typed arrays without an object per task.
 * Always: base <= committable <= fetchPosition, and committed <= committable.
 */
import { AssertionError } from "../../assert.ts";
import type { PartitionId } from "../../protocol/identity.ts";
import { type Offsets, offsetAt } from "../../protocol/offsets.ts";
import { NO_ROWS, type RowsEnd } from "../../journal/rows.ts";
import { moveRing } from "../../collections/ring.ts";
import type { Doubt } from "./doubt.ts";
import { DueTimes } from "../scheduler/due-times.ts";
import { Lanes } from "../scheduler/lanes.ts";
import {
  CHECKED,
  HAS_ID,
  MAY_HAVE_LETTER,
  impossible,
  isFinal,
  MAY_HAVE_RUN,
  mayFollow,
  RECORDED,
  RUN_BLINDLY,
  State,
  waitsForStart,
  type Aside,
  type AsideWrite,
  type TaskName,
} from "./task-life.ts";

const SLOTS_MIN = 1_024;
const STATES = Object.keys(State).length;
const NO_DELTAS = new Uint32Array(0);

export abstract class TaskWindow {
  readonly partitionId: PartitionId;

  base: number;
  fetchPosition: number;
  committable: number; // first delivered offset that is not final, or the fetch position
  committed: number;
  watermark = 0;
  claimCursor: number;
  claimedThrough = 0;
  /** Nearly all tasks of the last claim were in doubt, so probably all tasks of this partition come a second time. */
  repeats = false;
  /** From this offset on every task is held, was never tried, and is not known to have run. */
  freshFrom = 0;
  executedCount = 0;
  journalEnd = NO_ROWS;
  endsSinceCommit = 0; // above 0: another commit is needed
  openSince = Infinity; // since when the lowest unfinished task holds up commits; Infinity if there is none
  #openAt = -1;

  readonly #counts = new Int32Array(STATES); // of tasks, by state
  readonly lanes = new Lanes(SLOTS_MIN);
  readonly #doubts = new Map<number, Doubt>();
  readonly writeAt = new DueTimes(); // when to begin or repeat a write, by offset
  readonly #writes = new Map<number, AsideWrite>();

  #mask = SLOTS_MIN - 1;
  states = new Uint8Array(SLOTS_MIN);
  flags = new Uint8Array(SLOTS_MIN);
  attempts = new Uint8Array(SLOTS_MIN);
  grantNumbers = new Float64Array(SLOTS_MIN);
  leaseGenerations = new Uint32Array(SLOTS_MIN);
  hashes = new Uint32Array(2 * SLOTS_MIN);
  payloads = new Uint32Array(0); // payload hashes; empty until a record has a task id of its own
  #ids: (string | null)[] = [];

  constructor(partitionId: PartitionId, position: number) {
    this.partitionId = partitionId;
    this.base = position;
    this.fetchPosition = position;
    this.committable = position;
    this.committed = position;
    this.claimCursor = position;
  }

  get held(): number {
    return this.#counts[State.held]!;
  }

  get granted(): number {
    return this.#counts[State.granted]!;
  }

  get running(): number {
    return this.#counts[State.executing]!;
  }

  /** The state must not be final. */
  countOf(state: State): number {
    return this.#counts[state]!;
  }

  slot(offset: number): number {
    return offset & this.#mask;
  }

  stateOf(offset: number): number {
    return offset >= this.base && offset < this.fetchPosition ? this.states[offset & this.#mask]! : State.absent;
  }

  grantNumberOf(offset: number): number {
    return this.grantNumbers[offset & this.#mask]!;
  }

  attemptsOf(offset: number): number {
    return this.attempts[offset & this.#mask]!;
  }

  idOf(offset: number): string | null {
    const slot = offset & this.#mask;
    return (this.flags[slot]! & HAS_ID) !== 0 ? (this.#ids[slot] ?? null) : null;
  }

  hasOwnId(offset: number): boolean {
    return (this.flags[offset & this.#mask]! & HAS_ID) !== 0;
  }

  /** Whether the task's row in the journal has a task id. */
  hasId(offset: number): boolean {
    return (this.flags[offset & this.#mask]! & (HAS_ID | MAY_HAVE_LETTER)) !== 0;
  }

  /** Allocates an object, so only rare paths may call this. */
  nameOf(offset: number): TaskName {
    const slot = offset & this.#mask;
    const [hashHi, hashLo] = [this.hashes[2 * slot]!, this.hashes[2 * slot + 1]!];
    return { partitionId: this.partitionId, offset, hashHi, hashLo, id: this.idOf(offset) };
  }

  payloadOf(offset: number): readonly [number, number] {
    const slot = offset & this.#mask;
    return this.payloads.length === 0 ? [0, 0] : [this.payloads[2 * slot]!, this.payloads[2 * slot + 1]!];
  }

  get doubts(): ReadonlyMap<number, Doubt> {
    return this.#doubts;
  }

  get writes(): ReadonlyMap<number, AsideWrite> {
    return this.#writes;
  }

  get isEmpty(): boolean {
    return this.base === this.fetchPosition;
  }

  /** Does not enforce a limit: the caller must do that (R21). */
  reserve(nextPosition: number): void {
    const need = nextPosition - this.base;
    if (need <= this.#mask + 1) return;
    let mask = this.#mask;
    while (mask + 1 < need) mask = 2 * mask + 1;
    const move = moveRing(this.base, this.fetchPosition, this.#mask, mask);
    const ids = this.#ids;
    this.#ids = [];
    for (let at = this.base; at < this.fetchPosition; at++)
      if (this.hasOwnId(at)) this.#ids[at & mask] = ids[at & this.#mask] ?? null;
    this.states = move(this.states);
    this.flags = move(this.flags);
    this.attempts = move(this.attempts);
    this.grantNumbers = move(this.grantNumbers);
    this.leaseGenerations = move(this.leaseGenerations);
    this.hashes = move(this.hashes, 2);
    if (this.payloads.length > 0) this.payloads = move(this.payloads, 2);
    this.lanes.grow(move);
    this.#mask = mask;
  }

  /** Moves an empty window past a gap of any length. */
  skipTo(offset: number): void {
    this.base = offset;
    this.fetchPosition = offset;
    this.committable = offset;
    this.claimCursor = offset;
  }

  /** The slot must be reserved and empty. Takes numbers, not an object, to save an allocation per record. */
  add(offset: number, hi: number, lo: number, id: string | null, payloadHi: number, payloadLo: number): void {
    const slot = offset & this.#mask;
    this.states[slot] = State.held;
    this.#counts[State.held]!++;
    this.lanes.add(offset, "untried");
    this.attempts[slot] = 0;
    this.hashes[2 * slot] = hi;
    this.hashes[2 * slot + 1] = lo;
    if (id === null) {
      this.flags[slot] = 0;
      return;
    }
    this.flags[slot] = HAS_ID;
    this.#ids[slot] = id;
    if (this.payloads.length === 0) this.payloads = new Uint32Array(2 * (this.#mask + 1));
    this.payloads[2 * slot] = payloadHi;
    this.payloads[2 * slot + 1] = payloadLo;
  }

  fetchedTo(position: number): void {
    this.fetchPosition = position;
  }

  recall(
    offset: number,
    run: { readonly mayHaveRun?: boolean; readonly attempts?: number; readonly grantNumber?: number },
  ): void {
    const slot = offset & this.#mask;
    if (run.mayHaveRun === true) this.flags[slot]! |= MAY_HAVE_RUN;
    if (run.attempts !== undefined) {
      this.attempts[slot] = run.attempts;
      this.flags[slot]! |= MAY_HAVE_LETTER;
    }
    if (run.grantNumber !== undefined) this.grantNumbers[slot] = run.grantNumber;
    if (offset >= this.freshFrom) this.freshFrom = offset + 1;
    if ((run.attempts ?? 0) > 0 && this.lanes.isUntried(offset)) this.lineUp(offset);
  }

  /** Puts a task that waits for its start into the lane where it belongs now. */
  protected abstract lineUp(offset: number): void;

  set(offset: number, state: State): void {
    const from = this.states[offset & this.#mask]!;
    this.#become(offset, state);
    if (waitsForStart(state)) {
      if (!this.lanes.isUntried(offset)) this.lineUp(offset);
    } else if (waitsForStart(from)) this.lanes.remove(offset);
  }

  /** Leaves the lanes to the caller. Each task passes here four times, so this must stay small enough to be inlined. */
  #become(offset: number, state: State): void {
    const slot = offset & this.#mask;
    const from = this.states[slot]!;
    if (!mayFollow(from, state)) throw impossible(this.partitionId, offset, from, state);
    this.#counts[from]!--;
    this.#counts[state]!++;
    this.states[slot] = state;
    if (offset >= this.freshFrom) this.freshFrom = offset + 1;
  }

  hold(offset: number): void {
    this.set(offset, State.held);
    if (offset < this.claimCursor) this.claimCursor = offset;
  }

  nextHeld(): number {
    let at = Math.max(this.claimCursor, this.base);
    while (at < this.fetchPosition && this.states[at & this.#mask] !== State.held) at++;
    this.claimCursor = at;
    return at;
  }

  claimedTo(offset: number): void {
    this.claimCursor = offset;
    if (offset > this.claimedThrough) this.claimedThrough = offset;
  }

  claimAnswered(inDoubt: number, count: number): void {
    this.repeats = inDoubt > 0.9 * count;
  }

  grant(offset: number, grantNumber: number, leaseGeneration: number): void {
    const slot = offset & this.#mask;
    this.#become(offset, State.granted);
    if (!this.lanes.isUntried(offset)) this.lineUp(offset);
    this.flags[slot]! &= ~(MAY_HAVE_RUN | CHECKED | RUN_BLINDLY);
    this.grantNumbers[slot] = grantNumber;
    this.leaseGenerations[slot] = leaseGeneration;
  }

  adopt(offset: number, grantNumber: number): void {
    this.set(offset, State.adopted);
    this.flags[offset & this.#mask]! |= MAY_HAVE_LETTER;
    this.grantNumbers[offset & this.#mask] = grantNumber;
  }

  start(offset: number, leaseGeneration: number, checked: boolean): void {
    const slot = offset & this.#mask;
    this.#become(offset, State.executing);
    this.lanes.remove(offset);
    this.flags[slot]! |= checked ? MAY_HAVE_RUN | CHECKED : MAY_HAVE_RUN;
    this.leaseGenerations[slot] = leaseGeneration;
  }

  runsBlindly(offset: number): void {
    this.flags[offset & this.#mask]! |= RUN_BLINDLY;
  }

  /** From now on every commit names the task. */
  mayHaveRun(offset: number): void {
    this.flags[offset & this.#mask]! |= MAY_HAVE_RUN;
  }

  didNotRun(offset: number): void {
    const slot = offset & this.#mask;
    // After a blind run, nobody knows whether the run before it had an effect.
    if ((this.flags[slot]! & RUN_BLINDLY) === 0) this.flags[slot]! &= ~MAY_HAVE_RUN;
    this.endsSinceCommit++;
  }

  doubt(offset: number, doubt: Doubt): void {
    this.set(offset, State.doubtful);
    this.#doubts.set(offset, doubt);
  }

  endDoubt(offset: number): void {
    this.#doubts.delete(offset);
  }

  write(offset: number, aside: Aside): void {
    this.set(offset, State.writing);
    this.#writes.set(offset, { ...aside, retryAt: Infinity, hasFailed: false });
  }

  writeAgain(offset: number, retryAt: number, hasFailed = false): void {
    const write = this.#writes.get(offset);
    if (write === undefined) return;
    this.#writes.set(offset, { ...write, retryAt, hasFailed });
    if (retryAt < Infinity) this.writeAt.set(offset, retryAt);
  }

  finish(offset: number, state: State): void {
    this.set(offset, state);
    if (this.#writes.size > 0 && this.#writes.delete(offset)) this.writeAt.delete(offset);
    if (state === State.executed) this.executedCount++;
    if (state === State.recorded) this.recorded({ base: offset, count: 1, deltas: NO_DELTAS }, NO_ROWS);
  }

  /** J2: the journal has these tasks' rows, so they can be committed. `rows`: `NO_ROWS` for tasks without an id. */
  recorded(offsets: Offsets, rows: RowsEnd): void {
    for (let i = 0; i < offsets.count; i++) {
      const offset = offsetAt(offsets, i);
      if (!isFinal(this.stateOf(offset))) continue;
      this.flags[offset & this.#mask]! |= RECORDED;
      this.endsSinceCommit++;
    }
    if (rows.end > 0) this.journalEnd = rows;
    this.advanceCommittable();
  }

  commitSent(): void {
    this.endsSinceCommit = 0;
  }

  /** The last commit may be lost or incomplete, so another commit is needed. */
  commitMisses(): void {
    this.endsSinceCommit++;
  }

  committedTo(position: number): void {
    if (position > this.committed) this.committed = position;
    this.forgetDone();
  }

  advanceCommittable(): void {
    let at = this.committable;
    while (at < this.fetchPosition) {
      const slot = at & this.#mask;
      if (this.states[slot] !== State.absent && (this.flags[slot]! & RECORDED) === 0) break;
      at++;
    }
    this.committable = at;
  }

  watermarkRose(watermark: number): void {
    this.watermark = watermark;
    // A former owner has committed the granted tasks below the watermark, but the leader heard of it only after the
    // grant. This node asks for these tasks again, and the leader answers that they are committed.
    for (let at = this.committable; at < Math.min(watermark, this.fetchPosition); at++)
      if (this.stateOf(at) === State.granted) this.hold(at);
    this.forgetDone();
  }

  forgetDone(): void {
    const end = Math.min(this.watermark, this.committed, this.committable);
    for (let at = this.base; at < end; at++) {
      const slot = at & this.#mask;
      this.states[slot] = State.absent;
      if ((this.flags[slot]! & HAS_ID) !== 0) this.#ids[slot] = null;
      this.flags[slot] = 0;
    }
    if (end > this.base) this.base = end;
  }

  watchOldest(now: number): void {
    if (this.base > this.committable || this.committable > this.fetchPosition || this.committed > this.committable)
      throw new AssertionError(
        `offsets of partition ${this.partitionId} are out of order: base ${this.base}, committed ${this.committed}, committable ${this.committable}, fetched ${this.fetchPosition}`,
      );
    if (this.committable >= this.fetchPosition) this.openSince = Infinity;
    else if (this.openSince === Infinity || this.#openAt !== this.committable) this.openSince = now;
    this.#openAt = this.committable;
  }
}
