/**
 * Tests one topic's check before its answers are believed (R33).
 *
 * A check can be blind. Its URL may be wrong, so that it gets 404 for every payment and answers "not-executed". Nothing
 * shows that until a payment gets a 504, and is then made again. So the node asks the check about tasks that have just
 * succeeded, where the right answer is known. Such a call is a **sample**. "executed" is a **hit**, and ends the test.
 * A "not-executed" after `effectSettleMs` is a **miss**. After three misses in the cell and no hit, a task whose check
 * says "not-executed" is parked.
 *
 * A check can also forget the follow-ups. If the handler pays and sends a receipt, and the check only finds the
 * payment, then a 504 loses the receipt. So the first run with a follow-up is a sample too. If the check finds it and
 * sends nothing, a task that the check finds is parked, unless it is known to have a follow-up.
 *
 * While open samples could complete a verdict, an answer is "untested", and the core asks again. That takes at most
 * `effectSettleMs`. Without any evidence the check is believed, or an outage at the start would park everything.
 *
 * Invariant: a finding never outlives all who could end it. Its node goes on sampling, and when that node is gone,
 * every node does.
 */
import { listText } from "../../admin/text/words.ts";
import type { CheckFindings, SampledTask } from "../../backends/coordinator/check-findings.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";
import type { CheckResult, CoreEvent, Distrust } from "../../core/protocol/events.ts";
import type { Incarnation, PartitionId } from "../../core/protocol/identity.ts";
import type { FencingToken } from "../../tasks/definition/fencing-token.ts";
import type { TaskType } from "../../tasks/definition/task-type.ts";
import { boundedTaskId, isDigest } from "../../tasks/records/task-id.ts";
import { escapedJson } from "../../util/escape.ts";
import { addHit, addMiss, excuse, type FindingsStore, MISSES_MAX, setWithoutFollowUp, withdraw } from "./findings.ts";
import { type Sample, SAMPLE_INTERVAL_MS, SampleBudget, SampleQueue } from "./sample-queue.ts";

export interface TesterOptions {
  readonly store: FindingsStore;
  readonly incarnation: Incarnation;
  /** Null while the members are not known. */
  readonly registered: () => readonly Incarnation[] | null;
  readonly now: () => number;
  readonly cellMs: () => number;
  readonly record: (partitionId: PartitionId, offset: number) => TaskRecord | null;
  readonly hashKey: (key: Uint8Array | null) => number;
  /** Whether an earlier run of this task has stored a follow-up. */
  readonly hasFollowUp: (partitionId: PartitionId, record: TaskRecord) => boolean | Promise<boolean>;
  readonly post: (event: CoreEvent) => void;
}

/** A call of the handler or the check that has ended. */
interface Call {
  readonly partitionId: PartitionId;
  readonly offset: number;
  readonly token: FencingToken;
  readonly startedAtMs: number;
  readonly hasSent: boolean;
  readonly hasStrayError: boolean;
  logFields(): { readonly task: string; readonly taskId?: string };
}

/** Calls the check about a sample, without any consequence for its task. */
interface SampleRunner {
  sample(sample: Sample, onSampled: (answer: CheckResult, hasSent: boolean) => void): void;
}

/** After so many successes and no follow-up, the handler is taken to send none any more. */
const RUNS_WITHOUT_FOLLOW_UP = 100;

export class CheckTester {
  readonly type: TaskType;
  readonly #options: TesterOptions;
  readonly #queue = new SampleQueue();
  /** Null while the node looks for no hit. */
  #hitBudget: SampleBudget | null = new SampleBudget();
  /** Null while it does not test whether the check sends follow-ups. */
  #followUpBudget: SampleBudget | null = new SampleBudget();
  /** These two are by the cell's clock: when the search for a hit began, and the last hit that speaks for this node. */
  #sinceMs: number;
  #hitAtMs: number | null = null;
  /** The newest miss. It is asked about again if no task succeeds, so that a mended provider ends the verdict. */
  #lastMiss: Sample | null = null;
  /** The samples whose misses this node has stored. */
  readonly #evidence = new Set<Sample>();
  /** The sample that waits for its slot, or runs. */
  #current: Sample | null = null;
  #runsWithoutFollowUp = 0;
  /** False once the check has missed a run with a follow-up. Such runs may have no other effect, and never end the test. */
  #mayFindFollowUp = true;

  constructor(type: TaskType, options: TesterOptions) {
    this.type = type;
    this.#options = options;
    this.#sinceMs = Math.floor(options.cellMs());
  }

  get #findings(): CheckFindings {
    return this.#options.store.of(this.type.topic);
  }

  #change(change: (findings: CheckFindings) => CheckFindings): void {
    this.#options.store.change(this.type.topic, change);
  }

  /** Call this for each success, before the core hears of it. */
  succeeded(run: Call): void {
    this.#runsWithoutFollowUp = run.hasSent ? 0 : this.#runsWithoutFollowUp + 1;
    if (this.#hitBudget === null && (!run.hasSent || this.#followUpBudget === null)) return;
    const isWanted =
      !this.#queue.isFull &&
      (this.#hitBudget?.take(run.startedAtMs) ||
        (run.hasSent && !this.#queue.hasFollowUp && this.#followUpBudget?.take(run.startedAtMs)));
    if (isWanted === true) this.#addSample(run);
  }

  #addSample(run: Call): void {
    const { partitionId, offset, token, hasSent } = run;
    const record = this.#options.record(partitionId, offset);
    if (record === null) return;
    const { task, taskId = task } = run.logFields();
    const id = isDigest(taskId) ? taskId : boundedTaskId(taskId);
    const endedAt = this.#options.now();
    this.#queue.add({
      partitionId,
      offset,
      epoch: token.epoch,
      grantNumber: token.sequence,
      record,
      name: { task: id, node: this.#options.incarnation, sinceMs: this.#sinceMs },
      hasSentFollowUp: hasSent,
      run,
      endedAt,
      settlesAt: endedAt + this.type.effectSettleMs,
      askedAt: -Infinity,
    });
    this.#requestSlot();
  }

  /** Call this once a second. */
  poll(): void {
    for (const sample of this.#evidence) if (sample.run.hasStrayError) this.#excuse(sample);
    const { hitAtMs = -1 } = this.#findings;
    if (this.#hitBudget !== null && hitAtMs >= this.#sinceMs) this.#hit(hitAtMs);
    else if (this.#hitAtMs !== null) this.#change(addHit(this.#hitAtMs));
    const { missed, unsettled, withoutFollowUp } = this.#findings;
    const misses = [...missed, ...unsettled];
    if (this.#hitBudget === null && misses.length > 0 && misses.every(this.#isAbandoned)) {
      this.#hitBudget = new SampleBudget();
      this.#sinceMs = Math.floor(this.#options.cellMs());
    }
    if (withoutFollowUp !== undefined && this.#isAbandoned(withoutFollowUp)) {
      this.#followUpBudget ??= new SampleBudget();
      if (this.#runsWithoutFollowUp >= RUNS_WITHOUT_FOLLOW_UP) this.#change(setWithoutFollowUp(null));
    }
    const last = this.#lastMiss;
    const isIdle = last !== null && this.#queue.all.length === 0;
    if (isIdle && missed.length >= MISSES_MAX && this.#options.now() >= last.askedAt + SAMPLE_INTERVAL_MS)
      this.#queue.add(last);
    this.#requestSlot();
  }

  readonly #isAbandoned = ({ node }: SampledTask): boolean =>
    node !== this.#options.incarnation && this.#options.registered()?.includes(node) === false;

  #requestSlot(): void {
    if (this.#current !== null) return;
    this.#current = this.#queue.findDue(this.#options.now(), this.#lastMiss === null) ?? null;
    if (this.#current === null) return;
    const { partitionId, record } = this.#current;
    this.#options.post({ type: "sample-due", partitionId, key: this.#options.hashKey(record.key) });
  }

  /** Call this when the core has given the due sample a slot. */
  takeSample(runner: SampleRunner): void {
    const sample = this.#current!;
    sample.askedAt = this.#options.now();
    runner.sample(sample, (answer, hasSent) => this.#onSampled(sample, answer, hasSent));
  }

  #onSampled(sample: Sample, answer: CheckResult, hasSent: boolean): void {
    this.#options.post({ type: "sample-ended", partitionId: sample.partitionId });
    this.#current = null;
    const isSettled = sample.askedAt >= sample.settlesAt;
    if (answer !== "not-executed" || isSettled) this.#queue.keep((each) => each !== sample);
    if (answer === "not-executed" && isSettled && sample.hasSentFollowUp) this.#mayFindFollowUp = false;
    if (answer === "executed") {
      if (sample.hasSentFollowUp) this.#endFollowUpTest(hasSent ? null : sample.name);
      this.#hitNow();
    } else if (answer !== "not-executed") this.#change(withdraw(sample.name));
    else if (sample.run.hasStrayError) this.#excuse(sample);
    else if (this.#hitBudget !== null) this.#miss(sample, isSettled);
    this.#requestSlot();
  }

  /** If a handler did not await its request, and that has failed, then "not-executed" is the right answer. */
  #excuse(sample: Sample): void {
    this.#evidence.delete(sample);
    this.#queue.keep((each) => each !== sample);
    if (this.#lastMiss === sample) this.#lastMiss = null;
    this.#change(excuse(sample.name));
  }

  /** It ends every known test, also one that a wrong clock has dated later. */
  #hitNow(): void {
    const { missed, unsettled } = this.#findings;
    this.#hit(Math.max(Math.ceil(this.#options.cellMs()), ...[...missed, ...unsettled].map(({ sinceMs }) => sinceMs)));
  }

  #hit(atMs: number): void {
    this.#hitAtMs = atMs;
    this.#hitBudget = this.#lastMiss = null;
    this.#evidence.clear();
    this.#queue.keep(({ hasSentFollowUp }) => hasSentFollowUp && this.#followUpBudget !== null);
    this.#change(addHit(this.#hitAtMs));
  }

  #miss(sample: Sample, isSettled: boolean): void {
    if (isSettled) this.#lastMiss = sample;
    const { missed } = this.#findings;
    // A verdict that a running node has reached needs no more evidence.
    const isDecided = missed.length >= MISSES_MAX && !missed.every(this.#isAbandoned);
    if (!isDecided) this.#evidence.add(sample);
    this.#change(isDecided ? withdraw(sample.name) : addMiss(sample.name, isSettled ? "missed" : "unsettled"));
  }

  #endFollowUpTest(withoutFollowUp: SampledTask | null): void {
    this.#followUpBudget = null;
    this.#change(setWithoutFollowUp(withoutFollowUp));
  }

  /** Whether the check has failed its test, so that a task for which it answers "not-executed" is parked. */
  get parksNotExecuted(): boolean {
    return this.type.onUnknown !== "execute" && this.#misses.length >= MISSES_MAX;
  }

  /** For a check of a task in doubt that has answered "not-executed". Returns undefined if that is believed. */
  judgeNotExecuted(): Distrust | undefined {
    if (this.type.onUnknown === "execute") return undefined;
    // A sample that is due could be the hit that ends the verdict.
    if (this.parksNotExecuted) return this.#current === null ? "wrong" : "untested";
    const { missed, unsettled } = this.#findings;
    const own = this.#queue.all.map(({ name }) => name);
    // An answer waits only for samples that somebody will ask about.
    const possible = [...missed, ...own, ...unsettled.filter((each) => own.length > 0 || !this.#isAbandoned(each))];
    return new Set(possible.map(({ task }) => task)).size >= MISSES_MAX ? "untested" : undefined;
  }

  /** For a check of a task in doubt that has answered "executed". Returns undefined if that ends the task. */
  async judgeExecuted(check: Call, record: TaskRecord): Promise<Distrust | undefined> {
    // Another node may have tested the check a moment ago, while no task has succeeded here yet.
    if (this.#hitAtMs === null && !check.hasSent) await this.#options.store.refresh();
    if (this.#hitBudget !== null) this.#hitNow();
    const { withoutFollowUp } = this.#findings;
    if (check.hasSent) {
      // If this process has found fault, then its check sends the follow-ups of only some tasks.
      if (withoutFollowUp?.node !== this.#options.incarnation) this.#change(setWithoutFollowUp(null));
      return undefined;
    }
    const awaitsSample = this.#queue.hasFollowUp && this.#mayFindFollowUp;
    if (withoutFollowUp === undefined && !awaitsSample) return undefined;
    if (await this.#options.hasFollowUp(check.partitionId, record)) return undefined;
    return withoutFollowUp === undefined ? "untested" : "wrong";
  }

  /**
   * Nobody can ask again about the unsettled samples of a process that is gone. They count as misses, unless this
   * process has a hit or samples of its own. Otherwise a kill within the first `effectSettleMs` would erase all evidence.
   */
  get #misses(): readonly SampledTask[] {
    const { missed, unsettled } = this.#findings;
    if (this.#hitAtMs !== null || this.#queue.all.length > 0) return missed;
    return [...missed, ...unsettled.filter(this.#isAbandoned)];
  }

  /** The message of the alarm `check-misses`, or "". `isEager`: the first "not-executed" raises it. */
  describeMisses(isEager: boolean): string {
    const { missed, unsettled } = this.#findings;
    const tasks = this.#misses.length >= MISSES_MAX ? this.#misses : isEager ? [...missed, ...unsettled] : [];
    if (tasks.length === 0) return "";
    const consequence = this.parksNotExecuted
      ? 'Until it finds a task, each task for which it answers "not-executed" is parked'
      : "After an error or a crash, such a task would run twice";
    return (
      `the check of ${this.type.topic} answers "not-executed" for tasks that have succeeded: ` +
      `${listText(tasks.map(({ task }) => escapedJson(task)))}. ${consequence}; to do: let the check find what the ` +
      'handler does, and let it answer "executed" if a task has nothing to do'
    );
  }

  /** The message of the alarm `check-follow-ups`, or "". */
  describeLostFollowUp(): string {
    const { withoutFollowUp } = this.#findings;
    if (withoutFollowUp === undefined) return "";
    return (
      `the handler of ${this.type.topic} has sent a follow-up for ${escapedJson(withoutFollowUp.task)}, but its check ` +
      'answers "executed" and sends none. So a task that the check finds is parked, unless it has sent a follow-up; ' +
      "to do: call context.send in the check too, and then rerun the parked tasks"
    );
  }
}
