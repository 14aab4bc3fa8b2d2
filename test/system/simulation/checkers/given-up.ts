/**
 * I26: a task is checked, parked or dropped only if
 * - (a) a run of its task id was started and did not report failure, or
 * - (b) another record with its task id has another payload, or
 * - (c) a node was lost, and the last commit of an owner reserves the task.
 *
 * The number of tasks under (c) is limited too, so that a crash cannot put a whole backlog in doubt.
 */
import { AttemptResult, type CoreEvent } from "../../../../src/core/protocol/events.ts";
import type { CommitEntry } from "../../../../src/core/protocol/effects.ts";
import { isLater, LATER_FROM } from "../../../../src/core/protocol/identity.ts";
import { partitionOf } from "../partition-numbers.ts";
import { covers, NO_RANGES, type Ranges } from "../../../../src/core/collections/ranges.ts";
import type { HistoryEvent, HistoryEventOf } from "../history.ts";
import type { Observer, SimulatedNode, World } from "../observer.ts";
import { keyOf, reservedBy, UNCERTAIN, violated } from "./checker.ts";
import { endsOf } from "./outcome.ts";

/** How many runs started and failed between two commits. */
interface Interval {
  started: number;
  failed: number;
}

/**
 * What one process did in one partition. `intervals` has the time since its last commit, and the interval before that.
 */
interface Share {
  mayRun: Ranges;
  intervals: readonly [Interval, Interval];
  mostStarted: number;
}

interface ProcessRecord {
  readonly shares: Map<number, Share>;
  /** By partition of `<topic>.later`: the last two commits that were sent. Kafka has stored one of them. */
  readonly laterCommits: Map<number, readonly CommitEntry[]>;
  isCommitting: boolean;
  isLost: boolean;
}

type Reservation = readonly [partition: number, mayRun: Ranges];

const newInterval = (): Interval => ({ started: 0, failed: 0 });
const newShare = (): Share => ({ mayRun: NO_RANGES, intervals: [newInterval(), newInterval()], mostStarted: 0 });
const newProcess = (): ProcessRecord => ({
  shares: new Map(),
  laterCommits: new Map(),
  isCommitting: false,
  isLost: false,
});

class ProcessRecords {
  readonly #lives = new Map<number, ProcessRecord>();
  /** What the last commits reserved whenever a node was lost. A requeued record can become due long after that. */
  readonly #reservedAtLoss: Reservation[] = [];
  readonly #slots: number;

  constructor(slots: number) {
    this.#slots = slots;
  }

  of({ pid }: { readonly pid: number }): ProcessRecord {
    return this.#lives.getOrInsertComputed(pid, newProcess);
  }

  shareOf(process: { readonly pid: number }, partition: number): Share {
    return this.of(process).shares.getOrInsertComputed(partition, newShare);
  }

  committed(event: HistoryEventOf<"committed">): void {
    const share = this.shareOf(event, event.partition);
    share.mayRun = reservedBy(event);
    share.mostStarted = Math.max(share.mostStarted, share.intervals[0].started);
    share.intervals = [newInterval(), share.intervals[0]];
  }

  commits(process: { readonly pid: number }, entries: readonly CommitEntry[]): void {
    const life = this.of(process);
    life.isCommitting = true;
    for (const entry of entries) {
      if (!isLater(entry.partitionId)) continue;
      const partition = partitionOf(entry.partitionId);
      this.shareOf(process, partition);
      life.laterCommits.set(partition, [entry, ...(life.laterCommits.get(partition)?.slice(0, 1) ?? [])]);
    }
  }

  *#reservations(): Generator<Reservation> {
    for (const { shares, laterCommits } of this.#lives.values()) {
      for (const [partition, { mayRun }] of shares) yield [partition, mayRun];
      for (const [partition, entries] of laterCommits)
        for (const entry of entries) yield [partition, reservedBy(entry)];
    }
  }

  #noteLoss(): void {
    this.#reservedAtLoss.push(...this.#reservations());
  }

  /** Whether a record that `fits` is reserved now, or was reserved when a node was lost. */
  wasReserved(fits: (partition: number, offset: number) => boolean): boolean {
    for (const [partition, ranges] of [...this.#reservations(), ...this.#reservedAtLoss])
      for (let i = 0; i < ranges.length; i += 2)
        for (let offset = ranges[i]!; offset < ranges[i + 1]!; offset++) if (fits(partition, offset)) return true;
    return false;
  }

  /**
   * A drained node leaves no task in doubt, unless its last commit was not acknowledged or a handler failed after that
   * commit.
   */
  ended(event: HistoryEventOf<"process">): void {
    const life = this.of(event);
    const failedSince = [...life.shares.values()].some(({ intervals }) => intervals[0].failed > 0);
    life.isLost = event.what === "killed" || !event.detail.startsWith("drained") || life.isCommitting || failedSince;
    if (life.isLost) this.#noteLoss();
  }

  evicted(process: { readonly pid: number }): void {
    const life = this.of(process);
    if (life.shares.size === 0) return;
    life.isLost = true;
    this.#noteLoss();
  }

  allAreLost(): void {
    for (const life of this.#lives.values()) if (life.shares.size > 0) life.isLost = true;
    this.#noteLoss();
  }

  /** The last commit of any node counts, because a new owner may have read that commit (rule C5). */
  isReserved(partition: number, offset: number): boolean {
    return [...this.#lives.values()].some(({ shares }) => covers(shares.get(partition)?.mayRun ?? NO_RANGES, offset));
  }

  /**
   * Limits how many tasks may be given up because nodes were lost. The limit depends on how many tasks ran, never on
   * how many wait.
   */
  get most(): number {
    let sum = 0;
    for (const shares of this.#lost) {
      sum += this.#slots;
      for (const { intervals, mostStarted } of shares.values()) {
        const [now, last] = intervals;
        sum += 2 + 40 * mostStarted + now.failed + last.failed;
      }
    }
    return sum;
  }

  get #lost(): ProcessRecord["shares"][] {
    return [...this.#lives.values()].filter(({ isLost }) => isLost).map(({ shares }) => shares);
  }
}

export function onlyWhatMayHaveRun(world: World): Observer {
  const lives = new ProcessRecords(world.settings.concurrency);
  const { past } = world;
  const runs = new Map<string, number>();
  const ends = endsOf(world);
  const givenUp = new Set<string>();
  let version = -1;
  /** Partitions whose commit was lost or overwritten. Every task in their log may have run (rule C4). */
  const isForeign = (partition: number): boolean => past.foreignCommits.some((each) => each.partition === partition);

  const count = (partition: number, offset: number, change: number): void => {
    const taskId = world.taskIdOf(partition, offset);
    runs.set(taskId, (runs.get(taskId) ?? 0) + change);
  };

  const countEvicted = (): void => {
    if (world.inSyncVersion === version) return;
    version = world.inSyncVersion;
    for (const { incarnation, process } of world.nodes.values())
      if (!world.inSync.includes(incarnation) && !past.ended.has(process.pid)) lives.evicted(process);
  };

  const judge = (partition: number, offset: number, how: string): void => {
    const taskId = world.taskIdOf(partition, offset);
    // A rerun is always checked first (J14), so its check needs no other reason.
    if (how === "checked" && partition >= LATER_FROM && past.hasRerun(taskId)) return;
    countEvicted();
    if ((runs.get(taskId) ?? 0) > 0 || past.hadFault("offsets-lost", "truncation") || isForeign(partition)) return;
    const places = past.recordsOf(taskId);
    // A tick has no record in the log, but its redriven dead letter can have one.
    const payloads = places.flatMap((place) => world.log[place.partition]![place.offset]?.payload ?? []);
    if (new Set(payloads).size > 1) return;
    const name = `${keyOf(partition, offset)} (${taskId}) was ${how} at ${world.now}; it has not run`;
    // If another record with this task id is in doubt, this record is in doubt too (J5).
    const mayHaveRun = places.some(
      (place) =>
        isForeign(place.partition) ||
        lives.isReserved(place.partition, place.offset) ||
        givenUp.has(keyOf(place.partition, place.offset)),
    );
    const wasRequeued =
      partition >= LATER_FROM || places.some((place) => ends.isPostponed(place.partition, place.offset));
    if (wasRequeued && places.some((place) => isForeign(place.partition))) return;
    // A rerun is a requeued record too (J14), and its dead letter has the position of the original record.
    const fits = (inPartition: number, at: number): boolean =>
      (wasRequeued || inPartition >= LATER_FROM) && world.taskIdOf(inPartition, at) === taskId;
    if (!mayHaveRun && !((wasRequeued || past.hasRerun(taskId)) && lives.wasReserved(fits)))
      violated("I26", `${name}, and no last commit of a node reserved it`);
    const first = partition >= LATER_FROM ? places[0] : undefined;
    givenUp.add(keyOf(first?.partition ?? partition, first?.offset ?? offset));
    const { most } = lives;
    if (givenUp.size > most)
      violated(
        "I26",
        `${name}, like ${givenUp.size - 1} before it; lost nodes had reserved ${most} such tasks at most`,
      );
  };

  const onSideTopicWrite = ({ kind, reason, partition, offset, taskId }: HistoryEventOf<"set-aside">): void => {
    if (kind === "parked") judge(partition, offset, `parked (${reason})`);
    else if (kind === "dead" && !runs.has(taskId))
      violated("I26", `${keyOf(partition, offset)} (${taskId}) is dead (${reason}) at ${world.now}, and never started`);
  };

  const recordEvent = (event: HistoryEvent): void => {
    if (event.type === "committed" && event.node !== "") lives.committed(event);
    else if (event.type === "process" && (event.what === "killed" || event.what === "exited")) lives.ended(event);
    else if (event.type === "state-lost") lives.allAreLost();
    else if (event.type === "set-aside") onSideTopicWrite(event);
    else if (event.type === "dropped" && event.reason === "unknown") judge(event.partition, event.offset, "dropped");
  };

  const ended = ({ process }: SimulatedNode, event: Extract<CoreEvent, { type: "results" }>): void => {
    const partition = partitionOf(event.partitionId);
    event.offsets.forEach((offset, i) => {
      const outcome = event.outcomes[i];
      if (outcome === AttemptResult.success || UNCERTAIN.has(outcome!)) return;
      count(partition, offset, -1);
      lives.shareOf(process, partition).intervals[0].failed++;
    });
  };

  return {
    quietSteps: ["commit-result", "results"],
    onHistory: recordEvent,
    onStep(node, event, effects) {
      if (event.type === "results") ended(node, event);
      else if (event.type === "commit-result" && event.outcome === "committed")
        lives.of(node.process).isCommitting = false;
      for (const effect of effects) {
        if (effect.type === "commit") lives.commits(node.process, effect.commits);
        if (effect.type === "check") judge(partitionOf(effect.partitionId), effect.offset, "checked");
        if (effect.type !== "execute") continue;
        const partition = partitionOf(effect.partitionId);
        lives.shareOf(node.process, partition).intervals[0].started += effect.offsets.length;
        for (const offset of effect.offsets) count(partition, offset, 1);
      }
      countEvicted();
    },
  };
}
