/**
 * Tests one topic's check before its answers are believed (R33).
 *
 * The node asks the check about tasks that have just succeeded, where the right answer is known. Such a call is a
 * **sample**. This file takes the samples, one at a time, and `miss-test.ts` and `follow-up-test.ts` judge their answers.
 *
 * While open samples could complete a verdict, an answer is "untested", and the core asks again. That takes at most
 * `effectSettleMs`. Without any evidence the check is believed, or an outage at the start would park everything.
 *
 * Invariant: a finding never outlives all who could end it. Its node goes on sampling, and when that node is gone,
 * every node does.
 */
import type { CheckFindings, SampledTask } from "../../backends/coordinator/check-findings.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";
import type { CheckResult, CoreEvent, Distrust } from "../../core/protocol/events.ts";
import type { PartitionId } from "../../core/protocol/identity.ts";
import type { FencingToken } from "../../tasks/definition/fencing-token.ts";
import type { TaskType } from "../../tasks/definition/task-type.ts";
import { readReplay } from "../../tasks/records/replay.ts";
import { boundedTaskId, isDigest } from "../../tasks/records/task-id.ts";
import { Evidence, type EvidenceSources } from "./evidence.ts";
import { isConclusive, MISSES_MAX, withdraw } from "./findings.ts";
import { FollowUpTest } from "./follow-up-test.ts";
import { MissTest } from "./miss-test.ts";
import type { Sample } from "./sample-queue.ts";

export interface TesterOptions extends EvidenceSources {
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

export class CheckTester {
  readonly type: TaskType;
  readonly #options: TesterOptions;
  readonly #evidence: Evidence;
  readonly #missTest: MissTest;
  readonly #followUpTest: FollowUpTest;
  /** The sample that waits for its slot, or runs. */
  #current: Sample | null = null;
  /** Under the present verdict, this node has refused an answer. */
  #hasRefused = false;

  constructor(type: TaskType, options: TesterOptions) {
    this.type = type;
    this.#options = options;
    const evidence = (this.#evidence = new Evidence(type.topic, options));
    this.#followUpTest = new FollowUpTest(evidence);
    this.#missTest = new MissTest(evidence, options.cellMs, () =>
      evidence.queue.keep(({ hasSentFollowUp }) => hasSentFollowUp && this.#followUpTest.isOpen),
    );
  }

  get findings(): CheckFindings {
    return this.#evidence.findings;
  }

  /** Inconclusive misses are left to the alarm `stray-errors`, until they hold up a task. */
  get reportedMisses(): readonly SampledTask[] {
    const { misses } = this.#missTest;
    return this.#hasRefused ? misses : misses.filter(isConclusive);
  }

  /** Call this for each success, before the core hears of it. */
  succeeded(run: Call): void {
    const { hasSent } = run;
    this.#followUpTest.countSuccess(hasSent);
    if (!this.#missTest.isOpen && !(hasSent && this.#followUpTest.isOpen)) return;
    if (this.#evidence.queue.isFull) return;
    if (this.#missTest.takes(run.startedAtMs) || (hasSent && this.#followUpTest.takes(run.startedAtMs)))
      this.#addSample(run);
  }

  #addSample(run: Call): void {
    const { partitionId, offset, token, hasSent } = run;
    const record = this.#options.record(partitionId, offset);
    if (record === null) return;
    const { task, taskId = task } = run.logFields();
    const id = isDigest(taskId) ? taskId : boundedTaskId(taskId);
    const endedAt = this.#options.now();
    this.#evidence.queue.add({
      partitionId,
      offset,
      epoch: token.epoch,
      grantNumber: token.sequence,
      record,
      name: { task: id, node: this.#options.incarnation, sinceMs: this.#missTest.sinceMs },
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
    this.#missTest.poll(this.#options.now());
    this.#followUpTest.poll();
    this.#hasRefused &&= this.parksNotExecuted;
    this.#requestSlot();
  }

  #requestSlot(): void {
    if (this.#current !== null) return;
    this.#current = this.#evidence.queue.findDue(this.#options.now(), this.#missTest.mayLag) ?? null;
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
    if (answer !== "not-executed" || isSettled) this.#evidence.queue.keep((each) => each !== sample);
    if (answer === "executed") {
      if (sample.hasSentFollowUp) this.#followUpTest.found(sample, hasSent);
      this.#missTest.found();
    } else if (answer === "not-executed") {
      if (isSettled && sample.hasSentFollowUp) this.#followUpTest.missed();
      this.#missTest.notFound(sample, isSettled);
    } else this.#evidence.change(withdraw(sample.name));
    this.#requestSlot();
  }

  /** Whether the check has failed its test, so that a task for which it answers "not-executed" is parked. */
  get parksNotExecuted(): boolean {
    return this.#isVerdict(this.#missTest.misses);
  }

  /** Whether that also holds for a replay. */
  get parksReplays(): boolean {
    return this.#isVerdict(this.#missTest.misses.filter(isConclusive));
  }

  #isVerdict(misses: readonly SampledTask[]): boolean {
    return this.type.onUnknown !== "execute" && new Set(misses.map(({ task }) => task)).size >= MISSES_MAX;
  }

  /** For a check of a task in doubt that has answered "not-executed". Returns undefined if that is believed. */
  judgeNotExecuted(record: TaskRecord): Distrust | undefined {
    const { misses, possibleMisses } = this.#missTest;
    const distrust = this.#judge(misses, possibleMisses);
    const replay = distrust === undefined ? null : readReplay(record, this.type.topic);
    if (replay === null) {
      this.#hasRefused ||= distrust === "wrong";
      return distrust;
    }
    const ofReplay = this.#judge(misses.filter(isConclusive), possibleMisses.filter(isConclusive));
    return ofReplay ?? (this.#missTest.admitsReplay(replay.id, this.#options.now()) ? undefined : "untested");
  }

  #judge(misses: readonly SampledTask[], possibleMisses: readonly SampledTask[]): Distrust | undefined {
    // A sample that is due could be the hit that ends the verdict.
    if (this.#isVerdict(misses)) return this.#current === null ? "wrong" : "untested";
    return this.#isVerdict(possibleMisses) ? "untested" : undefined;
  }

  /** For a check of a task in doubt that has answered "executed". Returns undefined if that ends the task. */
  async judgeExecuted(check: Call, record: TaskRecord): Promise<Distrust | undefined> {
    // Another node may have tested the check a moment ago, while no task has succeeded here yet.
    if (!this.#missTest.hasHit && !check.hasSent) await this.#options.store.refresh();
    if (this.#missTest.isOpen) this.#missTest.found();
    if (check.hasSent) {
      this.#followUpTest.checkHasSent();
      return undefined;
    }
    const { distrust } = this.#followUpTest;
    return distrust === undefined || (await this.#options.hasFollowUp(check.partitionId, record))
      ? undefined
      : distrust;
  }
}
