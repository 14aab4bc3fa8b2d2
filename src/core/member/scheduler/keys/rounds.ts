/**
 * Lets the keys of a partition take turns while starts are scarce (R28).
 *
 * A lane starts its lowest offsets first. If key A has the offsets 0 to 999, and the task of key B at 1,000 is admitted,
 * A could take each free slot for a thousand starts. So tasks are admitted in **rounds**. When a round has lasted 2 s,
 * none of its tasks is admitted before those that are admitted already have started.
 *
 * That is enough while tasks start quickly. But five keys with ten admitted tasks each, at one start a second, make a
 * round of 50 s. So a round that has lasted 4 s becomes **strict**: each key keeps one admitted task, and the others
 * go back to their queues. The next rounds admit one task of each key, for as long as several keys want more.
 *
 * One task of each key is too little in two cases, so the keys get **extra turns**, one after another. A strict round
 * begins with a commit, as few tasks are reserved ahead of their turn; so it is filled with a second's starts. And a
 * batch can free a hundred slots at once, which must be filled at once too.
 *
 * Invariants: a key waits here only while its partition's lane has a task. And each round ends, because it is
 * extended at most once, and has a bounded number of extra turns.
 */
import { NO_KEY } from "../../../protocol/events.ts";
import type { PartitionState } from "../../partition/partition-state.ts";
import type { SharedState } from "../../shared-state.ts";
import type { TopicSlots } from "../../slots/slots.ts";

const ROUND_MS = 2_000;
const STRICT_AFTER_MS = 2 * ROUND_MS;
const STRICT_ROUND_MS = 1_000;
/** How often all partitions are searched for rounds that last too long. */
const REVIEW_MS = 100;

/** Admits the key's next task in the partition. Returns whether one has passed the gate. */
type Admit = (key: number, partition: PartitionState) => boolean;
type Wake = (key: number) => void;

/** The present round of one partition. */
class Round {
  readonly partition: PartitionState;
  /** The round is over when no admitted task lies below this offset. */
  end = 0;
  beganAt = 0;
  isStrict = false;
  isExtended = false;
  /** How many extra turns it has given for free slots. */
  filledSlots = 0;
  /** In a strict round: the keys that have had their turn. */
  readonly served = new Set<number>();
  /**
   * The keys that wait for the next round, in the order of their extra turns. Not their gates: a key that runs out of
   * tasks meanwhile gets a new gate, and only that one counts its handlers.
   */
  readonly waiting = new Set<number>();

  constructor(partition: PartitionState) {
    this.partition = partition;
  }

  get isOver(): boolean {
    return this.partition.firstUntried >= this.end;
  }

  begin(now: number): void {
    // The round includes all tasks that are claimed so far: `nextHeld` is the first offset that is not.
    this.end = this.partition.nextHeld();
    this.beganAt = now;
    this.isExtended = false;
    this.filledSlots = 0;
  }

  /** Includes the keys that have come meanwhile. With the highest offsets, they would be last in the next round too. */
  extend(): void {
    this.end = this.partition.nextHeld();
    this.isExtended = true;
  }

  /** Takes back the admissions of all untried tasks but the first of each key. */
  makeStrict(): void {
    const { keys, lanes, waits, firstUntried, fetchPosition } = this.partition;
    this.isStrict = true;
    for (let at = firstUntried; at < fetchPosition; at = lanes.nextUntried(at + 1, fetchPosition)) {
      const key = keys!.keyAt(at);
      if (key === NO_KEY) continue;
      if (this.served.has(key) && keys!.revokeAdmission(at)) waits.lineUp(at);
      this.served.add(key);
    }
  }

  /** Returns whether the key that has waited longest could use the turn. */
  giveExtraTurn(admit: Admit): boolean {
    const key = this.waiting.values().next().value!;
    this.waiting.delete(key);
    this.served.delete(key);
    if (!admit(key, this.partition)) return false;
    this.waiting.add(key);
    return true;
  }

  /** Wakes the keys that wait. The first admission begins the next round. */
  close(wake: Wake): void {
    this.end = 0;
    this.isStrict &&= this.waiting.size > 1;
    this.served.clear();
    for (const key of this.waiting) wake(key);
    this.waiting.clear();
  }
}

/** The rounds of one topic's partitions. `LimitCondition` asks them last, when the key has room and a token. */
export class Rounds {
  readonly #state: SharedState;
  readonly #topic: TopicSlots;
  #rounds = new Map<PartitionState, Round>();
  /** The rounds that must be closed: those that are strict, or for whose end a key waits. */
  readonly #watched = new Set<Round>();
  #reviewAt = -Infinity;

  constructor(state: SharedState, topic: TopicSlots) {
    this.#state = state;
    this.#topic = topic;
  }

  /** `partitions`: all that the node owns of the topic now. */
  assigned(partitions: readonly PartitionState[]): void {
    this.#rounds = new Map(partitions.map((each) => [each, this.#rounds.get(each) ?? new Round(each)]));
  }

  isStrict(partition: PartitionState): boolean {
    return this.#rounds.get(partition)?.isStrict === true;
  }

  /** Whether this untried task must wait for its key's next turn. If so, the end of the round wakes the gate. */
  holdsBack(key: number, partition: PartitionState, offset: number): boolean {
    const round = this.#rounds.get(partition)!;
    const waits = round.isStrict
      ? round.served.has(key) && partition.lanes.untried > 0
      : offset < round.end && this.#hasLasted(round, ROUND_MS);
    if (!waits) return false;
    round.waiting.add(key);
    this.#watched.add(round);
    return true;
  }

  /** Call this before a task is admitted. If the last round is over, that begins the next. */
  recordAdmission(key: number, partition: PartitionState, offset: number): void {
    const round = this.#rounds.get(partition)!;
    if (round.isStrict && (partition.waits.wasTried(offset) || partition.waits.isUrgent(offset))) return;
    if (round.isOver) round.begin(this.#state.ctx.now);
    if (!round.isStrict) return;
    round.served.add(key);
    this.#watched.add(round);
  }

  /** Call this before the gates are served. */
  advance(wake: Wake): void {
    for (const round of this.#watched) {
      if (round.isStrict && round.isOver && !round.isExtended) round.extend();
      if (!round.isOver && this.#owns(round)) continue;
      round.close(wake);
      this.#watched.delete(round);
    }
    const { now } = this.#state.ctx;
    if (now < this.#reviewAt) return;
    this.#reviewAt = now + REVIEW_MS;
    for (const round of this.#rounds.values()) {
      // Tasks beyond a round's end can be admitted while it lasts. Their wait counts too, even if no admission follows.
      if (!round.isStrict && round.isOver && round.partition.lanes.untried > 0) round.begin(now);
      if (round.isStrict || !this.#hasLasted(round, STRICT_AFTER_MS) || !this.#isContended(round)) continue;
      round.makeStrict();
      this.#watched.add(round);
    }
  }

  /** Call this after the gates were served. */
  giveExtraTurns(admit: Admit): void {
    if (this.#watched.size === 0) return;
    this.#fillNewRounds(admit);
    this.#fillFreeSlots(admit);
  }

  #fillNewRounds(admit: Admit): void {
    const topic = this.#topic;
    const starts = Math.min(topic.finishingIn(STRICT_ROUND_MS), topic.share?.tokensIn(STRICT_ROUND_MS) ?? Infinity);
    const part = starts / this.#watched.size;
    for (const round of this.#watched)
      if (round.isStrict && round.beganAt === this.#state.ctx.now)
        while (round.waiting.size > 0 && round.partition.lanes.untried < part) round.giveExtraTurn(admit);
  }

  #fillFreeSlots(admit: Admit): void {
    const topic = this.#topic;
    const free = Math.min(topic.room, this.#state.slots.freeFor(topic, 0));
    let lacking = free;
    for (const { lanes } of this.#rounds.keys()) lacking -= lanes.untried;
    for (const round of this.#watched) {
      if (lacking <= 0) return;
      // If another topic takes some of the slots, these turns overtake the round's other tasks. So they are limited.
      if (!round.isStrict || round.waiting.size === 0 || round.filledSlots >= topic.used + free) continue;
      if (round.giveExtraTurn(admit)) {
        lacking--;
        round.filledSlots++;
      }
      // The round goes to the back of the set, where this loop meets it again.
      this.#watched.delete(round);
      this.#watched.add(round);
    }
  }

  #hasLasted(round: Round, ms: number): boolean {
    return this.#state.ctx.now >= round.beganAt + ms && !round.isOver;
  }

  /** Whether several keys compete for starts. In an outage they do not, and probes need the whole lane to choose from. */
  #isContended(round: Round): boolean {
    const isWorking = this.#owns(round) && this.#state.mayStart() && this.#topic.nextProbe === null;
    return isWorking && round.partition.keys!.keyCount > 1;
  }

  #owns({ partition }: Round): boolean {
    return this.#state.partitions.get(partition.partitionId) === partition;
  }
}
