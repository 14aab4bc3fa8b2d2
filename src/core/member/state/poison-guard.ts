/**
 * R23: guards the runs of suspicious tasks, which may have killed a process. A run is a check, a handler, or both.
 *
 * A process that dies cannot count its own death, and no other node may be left to do it. So a run begins only when a
 * commit counts it as unknown. When the run ends, the next commit takes that back.
 */
import { covers } from "../../collections/ranges.ts";
import { placeKey } from "../../protocol/identity.ts";
import { OpenRun, Phase } from "../../protocol/messages.ts";
import { State, Flag } from "../partition/task-life.ts";
import type { PartitionWindow } from "../partition/window.ts";
import type { SharedState } from "../shared-state.ts";
import type { UnreportedOutcomes } from "./unreported-outcomes.ts";

type Needs = SharedState & { readonly unreported: UnreportedOutcomes };

/** Each death makes a task's group this many times smaller, so few harmless tasks must run one by one in the end. */
const GROUP_FACTOR = 10;
/** A task for which the running group has no room tries again after this time. */
const TRY_AGAIN_MS = 100;
/** A run that has not begun is no longer counted when the scheduler has had no slot for it for this long. */
const OFFER_MS = 500;

interface Run {
  readonly window: PartitionWindow;
  readonly offset: number;
  /** With this run. */
  readonly unknownRuns: number;
  stage: "wanted" | "sent" | "counted" | "begun";
  offeredAt: number;
}

export class PoisonGuard {
  readonly #state: Needs;
  readonly #runs = new Map<string, Run>();
  /** The runs that got a slot in this turn, and wait for their commit. */
  readonly #waiting = new Set<Run>();
  /** The highest `unknownRuns` in `#runs`. */
  #highest = 0;

  constructor(state: Needs) {
    this.#state = state;
  }

  /** No other task may take these slots in this turn. Otherwise a run would count although it only waits. */
  get slotsKept(): number {
    return this.#waiting.size;
  }

  get needsCommit(): boolean {
    return this.#waiting.size > 0 && this.#waiting.values().some(({ stage }) => stage === "wanted");
  }

  /** `openRun`: how the task's last run ended on this node. `unknownRuns`: the count in the grant table. */
  adopted(window: PartitionWindow, offset: number, openRun: OpenRun, unknownRuns: number): void {
    const { assignment, commits, letters, waits } = window;
    const known = commits.unknownRuns.get(offset) ?? 0;
    const wasReserved = assignment.read !== null && covers(assignment.read.mayRun, offset);
    const isUnclearCopy = letters.copies.has(offset) && letters.earlier.get(offset)?.isUnknown === true;
    const mayHaveThrown = waits.wasTried(offset) && (window.has(offset, Flag.mayHaveRun) || isUnclearCopy);
    // Only another record of its task can have put it in doubt.
    const isDuplicate = window.has(offset, Flag.hasId) && !mayHaveThrown && letters.decisionAt(offset) === undefined;
    const isInherited = openRun === OpenRun.none && (wasReserved || isDuplicate || unknownRuns > 0);
    if (known > 0 || isInherited) commits.countUnknownRuns(offset, Math.max(known, unknownRuns));
  }

  /** Call this when the scheduler has a slot for the task. After the answer true, the task must begin in this turn. */
  admits(window: PartitionWindow, offset: number): boolean {
    const before = window.commits.unknownRuns.get(offset);
    if (before === undefined) return true;
    const { now } = this.#state.ctx;
    const run = this.#runs.get(placeKey(window.partitionId, offset)) ?? this.#add(window, offset, before + 1);
    if (run === null) {
      window.lanes.delay(offset, now + TRY_AGAIN_MS);
      window.touch();
      return false;
    }
    run.offeredAt = now;
    if (run.stage === "counted") run.stage = "begun";
    if (run.stage !== "begun") this.#waiting.add(run);
    return run.stage === "begun";
  }

  /** Whether the task cannot begin because other suspicious tasks run. */
  holdsBack({ commits, partitionId }: PartitionWindow, offset: number): boolean {
    const before = commits.unknownRuns.get(offset);
    return before !== undefined && !this.#runs.has(placeKey(partitionId, offset)) && !this.#hasRoom(before + 1);
  }

  /** After a single crash all tasks run at once. The last run before poison is alone. */
  #hasRoom(unknownRuns: number): boolean {
    const highest = Math.max(this.#highest, unknownRuns);
    return highest === 1 || this.#runs.size < GROUP_FACTOR ** (this.#state.ctx.settings.unknownMax - highest);
  }

  #add(window: PartitionWindow, offset: number, unknownRuns: number): Run | null {
    if (!this.#hasRoom(unknownRuns)) return null;
    const run: Run = { window, offset, unknownRuns, stage: "wanted", offeredAt: 0 };
    this.#runs.set(placeKey(window.partitionId, offset), run);
    this.#highest = Math.max(this.#highest, unknownRuns);
    window.commits.setNews(true);
    return run;
  }

  /** Forgets the runs that are over. Call this before the starts of a turn. */
  turn(): void {
    if (this.#runs.size === 0) return;
    this.#waiting.clear();
    this.#highest = 0;
    for (const [key, run] of this.#runs) {
      const window = this.#state.windows.get(run.window.partitionId);
      if (this.#goesOn(run, window)) {
        this.#highest = Math.max(this.#highest, run.unknownRuns);
        continue;
      }
      this.#runs.delete(key);
      if (window !== undefined) this.#takeBack(window, run.offset);
    }
  }

  #goesOn(run: Run, window: PartitionWindow | undefined): boolean {
    const { ctx, revoked } = this.#state;
    const { offset } = run;
    if (run.stage !== "begun") return window === run.window && ctx.now < run.offeredAt + OFFER_MS;
    const state = revoked.get(run.window.partitionId, offset)?.state ?? window?.stateOf(offset);
    return state === State.executing || window?.doubts.get(offset)?.checking === true;
  }

  /** The leader must not count a death either while the task only waits for its next attempt. */
  #takeBack(window: PartitionWindow, offset: number): void {
    window.commits.setNews(true);
    if (window.stateOf(offset) === State.granted || window.doubts.get(offset)?.openRun === OpenRun.threw)
      this.#state.unreported.tellWork(window.partitionId, offset, Phase.granted);
  }

  /**
   * The counts for a commit, by offset. The last commit before a rebalance leaves out the runs that go on, because this
   * node may not be able to take them back. The leader counts those.
   */
  sent(window: PartitionWindow, isLast: boolean): ReadonlyMap<number, number> {
    const { unknownRuns } = window.commits;
    if (isLast || this.#runs.size === 0) return unknownRuns;
    const counts = new Map(unknownRuns);
    for (const run of this.#runs.values()) {
      if (run.window.partitionId !== window.partitionId) continue;
      counts.set(run.offset, run.unknownRuns);
      window.commits.countRunInAdvance();
      if (run.stage === "wanted") run.stage = "sent";
    }
    return counts;
  }

  answered(window: PartitionWindow, isCommitted: boolean): void {
    for (const run of this.#runs.values())
      if (run.window === window && run.stage === "sent") run.stage = isCommitted ? "counted" : "wanted";
  }
}
