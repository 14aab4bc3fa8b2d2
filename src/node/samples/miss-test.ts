/**
 * Tests whether a check finds the effects of its handler (R33).
 *
 * A check can be blind. Its URL may be wrong, so that it gets 404 for every payment and answers "not-executed". Nothing
 * shows that until a payment gets a 504, and is then made again. A sample that answers "executed" is a **hit**, and ends
 * the test. A "not-executed" after `effectSettleMs` is a **miss**. After three misses in the cell and no hit, a task
 * whose check says "not-executed" is parked.
 *
 * A run that has left an uncaught error proves less. If an analytics call has failed, the check is blind. If the payment
 * itself was not awaited and has failed, the check is right, and the task needs a replay. Only an operator can tell
 * which. So such a miss counts against every answer but that for a replay. The replay then puts the operator's word to
 * the test: its runs are samples, and their misses count in full. Three tasks go first, and the others wait for what
 * these show. So a blind check repeats three effects on a node, however many slots the topic has.
 */
import type { SampledTask } from "../../backends/coordinator/check-findings.ts";
import type { Evidence } from "./evidence.ts";
import { addHit, addMiss, isConclusive, markStrayError, MISSES_MAX, withdraw } from "./findings.ts";
import { type Sample, SAMPLE_INTERVAL_MS, SampleBudget } from "./sample-queue.ts";

export class MissTest {
  readonly #evidence: Evidence;
  readonly #cellMs: () => number;
  /** Null while the node looks for no hit. */
  #budget: SampleBudget | null = new SampleBudget();
  /** These two are by the cell's clock: when the search for a hit began, and the last hit that speaks for this node. */
  #sinceMs: number;
  #hitAtMs: number | null = null;
  /** The newest miss. It is asked about again if no task succeeds, so that a mended provider ends the verdict. */
  #lastMiss: Sample | null = null;
  /** The samples whose misses this node has stored. */
  readonly #stored = new Set<Sample>();
  /** When a replay first relied on the check in spite of misses, by the node's monotonic clock. */
  #replayedAt = Infinity;
  /** The last tasks of replays that were let through since then, and when the newest was. */
  #trials: readonly string[] = [];
  #trialAt = -Infinity;
  /** Called at a hit, after which this test needs no open sample any more. */
  readonly #onHit: () => void;

  constructor(evidence: Evidence, cellMs: () => number, onHit: () => void) {
    this.#evidence = evidence;
    this.#cellMs = cellMs;
    this.#onHit = onHit;
    this.#sinceMs = Math.floor(cellMs());
  }

  get isOpen(): boolean {
    return this.#budget !== null;
  }

  get hasHit(): boolean {
    return this.#hitAtMs !== null;
  }

  get sinceMs(): number {
    return this.#sinceMs;
  }

  /** False once a miss has shown that waiting does not help this check. */
  get mayLag(): boolean {
    return this.#lastMiss === null;
  }

  /** Whether a run that has just succeeded becomes a sample. */
  takes(startedAtMs: number): boolean {
    return this.#budget?.take(startedAtMs) === true;
  }

  poll(now: number): void {
    const evidence = this.#evidence;
    for (const sample of this.#stored)
      if (!isConclusive(this.#nameOf(sample))) evidence.change(markStrayError(sample.name));
    const { hitAtMs = -1 } = evidence.findings;
    if (this.isOpen && hitAtMs >= this.#sinceMs) this.#hit(hitAtMs);
    else if (this.#hitAtMs !== null) evidence.change(addHit(this.#hitAtMs));
    const { missed, unsettled } = evidence.findings;
    const misses = [...missed, ...unsettled];
    if (!this.isOpen && misses.length > 0 && misses.every(evidence.isAbandoned)) {
      this.#budget = new SampleBudget();
      this.#sinceMs = Math.floor(this.#cellMs());
    }
    const last = this.#lastMiss;
    const isIdle = last !== null && evidence.queue.all.length === 0;
    if (isIdle && missed.length >= MISSES_MAX && now >= last.askedAt + SAMPLE_INTERVAL_MS) evidence.queue.add(last);
  }

  /** The check has answered "executed". That ends every known test, also one that a wrong clock has dated later. */
  found(): void {
    const { missed, unsettled } = this.#evidence.findings;
    this.#hit(Math.max(Math.ceil(this.#cellMs()), ...[...missed, ...unsettled].map(({ sinceMs }) => sinceMs)));
  }

  #hit(atMs: number): void {
    this.#hitAtMs = atMs;
    this.#budget = this.#lastMiss = null;
    this.#replayedAt = Infinity;
    this.#trials = [];
    this.#stored.clear();
    this.#onHit();
    this.#evidence.change(addHit(atMs));
  }

  /** The check has answered "not-executed" about a sample. */
  notFound(sample: Sample, isSettled: boolean): void {
    if (!this.isOpen) return;
    const evidence = this.#evidence;
    const name = this.#nameOf(sample);
    if (isSettled) this.#lastMiss = sample;
    // A verdict that a running node has reached needs no more evidence of the same weight.
    const missed = evidence.findings.missed.filter((each) => isConclusive(each) || !isConclusive(name));
    const isDecided = missed.length >= MISSES_MAX && !missed.every(evidence.isAbandoned);
    if (!isDecided) this.#stored.add(sample);
    evidence.change(isDecided ? withdraw(name) : addMiss(name, isSettled ? "missed" : "unsettled"));
  }

  #nameOf({ name, run, endedAt }: Sample): SampledTask {
    return run.hasStrayError && endedAt < this.#replayedAt ? { ...name, hasStrayError: true } : name;
  }

  /**
   * Whether a replay may rely on a "not-executed" that would not be believed for another task. A run that fails gives no
   * sample, so after the first three, one more may each minute.
   */
  admitsReplay(taskId: string, now: number): boolean {
    if (!this.isOpen || this.#trials.includes(taskId)) return true;
    if (this.#trials.length >= MISSES_MAX && now < this.#trialAt + SAMPLE_INTERVAL_MS) return false;
    if (this.#trials.length === 0) {
      this.#replayedAt = now;
      this.#budget = new SampleBudget();
    }
    this.#trials = [...this.#trials, taskId].slice(-MISSES_MAX);
    this.#trialAt = now;
    return true;
  }

  /**
   * Nobody can ask again about the unsettled samples of a process that is gone. They count as misses, unless this
   * process has a hit or samples of its own. Otherwise a kill within the first `effectSettleMs` would erase all evidence.
   */
  get misses(): readonly SampledTask[] {
    const { findings, queue, isAbandoned } = this.#evidence;
    if (this.hasHit || queue.all.length > 0) return findings.missed;
    return [...findings.missed, ...findings.unsettled.filter(isAbandoned)];
  }

  /** The misses, and the open samples that could become some. Only those count that somebody will ask about. */
  get possibleMisses(): readonly SampledTask[] {
    const { findings, queue, isAbandoned } = this.#evidence;
    const own = queue.all.map((sample) => this.#nameOf(sample));
    const open = findings.unsettled.filter((each) => own.length > 0 || !isAbandoned(each));
    return [...findings.missed, ...own, ...open];
  }
}
