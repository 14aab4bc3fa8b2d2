/**
 * One real node core in virtual time, with the default options. Its leader grants everything, its log commits
 * everything, and tasks come back from `<topic>.later` when they are due. Each topic has one partition.
 */
import type { CoreEffect } from "../../../src/core/protocol/effects.ts";
import {
  type CheckResult,
  type CoreEvent,
  AttemptResult,
  type ServiceErrorHint,
  type StartConditions,
} from "../../../src/core/protocol/events.ts";
import { LATER_FROM, toPartitionId, topicIndexOf } from "../../../src/core/protocol/identity.ts";
import { bitAt, parseMetadata } from "../../../src/core/member/partition/metadata.ts";
import { STALL_MS } from "../../../src/core/member/slots/slow-start.ts";
import { givesTask, type ReportMessage, ClaimVerdict } from "../../../src/core/protocol/messages.ts";
import { covers } from "../../../src/core/collections/ranges.ts";
import { type CoreSettings, LIMITS, type TopicSettings } from "../../../src/core/protocol/settings.ts";
import { topicWaits, describeWait } from "../../../src/node/inspect/task-waits.ts";
import { WaitFinder } from "../../../src/node/inspect/why-waits.ts";
import { Heap } from "../../support/heap.ts";
import { OneMember } from "../one-member.ts";
import { hashesOf, listOf, settingsOf, watermarkOf } from "../support.ts";

export interface Ending {
  readonly ms?: number;
  /** The handler blocks the event loop for this long before it ends. */
  readonly computeMs?: number;
  readonly outcome?: keyof typeof AttemptResult;
  readonly trouble?: ServiceErrorHint;
  /** The failure is not the task's own, so it is repeated without using an attempt. */
  readonly isUncounted?: boolean;
  /** The task is a further one of a failed batch, which counts as one failure. */
  readonly isShared?: boolean;
  /** It is the call of a `batched` function that meets the `trouble`. */
  readonly isRefusedCall?: boolean;
}

export interface Task {
  readonly topic: number;
  /** The hash of its key; 0 if it has none. */
  readonly key: number;
  readonly handler: () => Ending;
  readonly starts: number[];
  partitionId: number;
  offset: number;
  /** A requeued record has the hash of the original. */
  firstOffset?: number;
  checks: number;
  moves: number;
  isRunning: boolean;
  /** The leader answers the claim with "doubtful", and the question with "adopted". */
  isSuspect: boolean;
  readonly isUrgent: boolean;
  end: string; // "executed", or the reason of its letter
  endedAt: number;
}

const DEFAULTS = { attemptsMax: 5, retryDelaysMs: [200, 400, 800, 1_600, 3_200, 6_400, 10_000], hasCheck: false };
const SETTINGS = { limits: LIMITS, claimBatchMax: 1_024, checkConcurrency: 10, checkBackoffMs: 1_000, rowDelayMs: 25 };
const TICK_MS = 20;
const SERVER_MS = 2;

export const REFUSED: Ending = { outcome: "failure", trouble: { retryAfterMs: null } };

export class BusyNode {
  readonly member: OneMember;
  readonly notes: Extract<CoreEffect, { type: "topic-fails" | "stalled" }>[] = [];
  check: (task: Task) => CheckResult = () => "not-executed";
  /** False: the leader answers each claim with nothing, as a bug might. */
  grants = true;
  tickMs = TICK_MS;
  checkMs = 1;
  commitMs = SERVER_MS;
  pullMs = 50;
  longestStallMs = 0;
  commits = 0;
  readonly #logs = new Map<number, Task[]>();
  readonly #metadata = new Map<number, { position: number; metadata: string }>();
  readonly #timers = new Heap<{ at: number; order: number; run: () => void }>(
    (a, b) => a.at < b.at || (a.at === b.at && a.order < b.order),
  );
  readonly backlog = new Map<Task, StartConditions>();
  #order = 0;
  #grantNumber = 0;
  #stepAt: number;

  constructor(topics: readonly Partial<TopicSettings>[] = [{}], settings: Partial<CoreSettings> = {}) {
    const [base] = settingsOf("node").topics;
    const all = topics.map((topic, i) => ({ ...base!, name: `topic${i}`, ...DEFAULTS, ...topic }));
    const partitionIds = all.flatMap((_, i) => [toPartitionId(i, 0), toPartitionId(i, LATER_FROM + 1)]);
    for (const partitionId of partitionIds) this.#logs.set(partitionId, []);
    this.member = new OneMember({ settings: { ...SETTINGS, ...settings, topics: all } }).own({
      partitionIds,
      logEnd: 0,
    });
    const before = this.member.effects.length;
    this.member.acknowledge();
    for (const effect of this.member.effects.splice(before)) this.#carryOut(effect);
    this.#stepAt = this.now;
    const tick = (): void => {
      this.#step({ type: "timer" });
      this.#after(this.tickMs, tick);
    };
    tick();
  }

  get now(): number {
    return this.member.now;
  }

  get state() {
    return this.member.core.member.state;
  }

  send(
    count: number,
    handler: () => Ending = () => ({}),
    {
      topic = 0,
      inMs = 0,
      attempts = 0,
      isSuspect = false,
      isDue = false,
      isTick = false,
      isUrgent = false,
      isRescheduled = false,
      stored = undefined as Partial<StartConditions> | undefined,
      keyOf = (_index: number): number => 0,
    } = {},
  ): Task[] {
    const fresh = { partitionId: 0, offset: 0, checks: 0, moves: 0, isRunning: false, end: "", endedAt: Infinity };
    const tasks = Array.from({ length: count }, (_, i) => ({
      ...fresh,
      topic,
      key: keyOf(i),
      handler,
      isSuspect,
      isUrgent,
      starts: [],
    }));
    this.#deliver(
      toPartitionId(topic, isDue ? LATER_FROM + 1 : 0),
      tasks,
      inMs > 0 || attempts > 0 || isTick || isRescheduled || stored
        ? { attempts, ms: inMs, isTick, isRescheduled, ...stored }
        : undefined,
    );
    return tasks;
  }

  /** Pauses these topics, and resumes all others. */
  pause(...topics: number[]): void {
    this.#step({ type: "paused-topics", paused: new Set(topics), resumedAgoMs: new Map(), registeredUntil: Infinity });
  }

  /** J16: a confirmed cancel marker covers these tasks. */
  cancel(tasks: readonly Task[]): void {
    const mark = { id: "mark", by: "person", since: 0, isConfirmed: true };
    const marked = (partitionId: number) =>
      new Map(tasks.filter((task) => task.partitionId === partitionId).map(({ offset }) => [offset, mark]));
    this.#step({
      type: "paused-topics",
      paused: new Set(),
      resumedAgoMs: new Map(),
      registeredUntil: Infinity,
      marked,
    });
  }

  /** `each` is called after every event. */
  run(ms: number, each?: () => void): void {
    const until = this.now + ms;
    while (this.#timers.first!.at <= until) {
      const { at, run } = this.#timers.take();
      this.member.now = Math.max(this.now, at);
      run();
      each?.();
    }
    this.member.now = Math.max(this.now, until);
  }

  /** Runs while the first topic gets a token in each 100 ms in which it wants one. */
  runWithTokens(ms: number): void {
    const share = this.state.slots.topics[0]!.share!;
    const { perSecond } = share;
    for (let passed = 0; passed < ms; passed += 100) {
      const tokens = share.waitingForTokens > share.tokens ? 1 : 0;
      this.#say({
        kind: "shares",
        shares: [{ topic: 0, number: 1, concurrency: 0, perSecond, slots: 0, tokens, isWithheld: false }],
      });
      this.run(100);
    }
  }

  /** The tasks that do not run and have not succeeded, and that a crash of all nodes would put in doubt now. */
  needlessDoubts(): number {
    let count = 0;
    for (const [partitionId, { position, metadata }] of this.#metadata) {
      const { mayRun, finals } = parseMetadata(metadata, position)!;
      const log = this.#logs.get(partitionId)!;
      for (let at = position; at < (mayRun.at(-1) ?? 0); at++)
        if (covers(mayRun, at) && !bitAt(finals, at - position) && !log[at]?.isRunning && log[at]?.end !== "executed")
          count++;
    }
    return count;
  }

  why({ partitionId, offset }: Task): string {
    return describeWait(new WaitFinder(this.state, this.now), this.state.partitions.get(partitionId)!, offset).waitsFor;
  }

  whyTopic(topic: number): string {
    return topicWaits(this.state, this.now).find((each) => each.topic === topic)!.waitsFor;
  }

  #after(ms: number, run: () => void): void {
    this.#timers.push({ at: this.now + ms, order: this.#order++, run });
  }

  #deliver(partitionId: number, tasks: readonly Task[], wait?: StartConditions): void {
    const log = this.#logs.get(partitionId)!;
    const fetchedFrom = log.length;
    const offsets = tasks.map((task) => Object.assign(task, { partitionId, offset: log.push(task) - 1 }).offset);
    const waits = new Map(wait === undefined ? [] : offsets.map((offset) => [offset, wait]));
    const hashes = hashesOf(tasks.map((task) => (task.firstOffset ??= task.offset)));
    const records = { offsets: Float64Array.from(offsets), hashes, ids: null, payloads: null };
    const { ownership } = this.state.group;
    const place = { partitionId, ownership, fetchedFrom, nextPosition: log.length, logEnd: log.length, logEpoch: 0 };
    this.#step({
      type: "delivered",
      batch: {
        ...place,
        ...records,
        keys: Uint32Array.from(tasks, ({ key }) => key),
        keyAt: (_, offset) => log[offset]!.key,
        waits,
        urgent: wait?.isBacklog === true ? [] : offsets.filter((offset) => log[offset]!.isUrgent),
      },
    });
  }

  #step(event: CoreEvent): void {
    const ms = this.now - this.#stepAt;
    this.#stepAt = this.now;
    this.longestStallMs = Math.max(this.longestStallMs, ms);
    this.member.effects.length = 0;
    if (ms >= STALL_MS) this.member.step({ type: "loop-stalled", ms, blockedMs: ms });
    this.member.step(event);
    for (const effect of this.member.effects.splice(0)) this.#carryOut(effect);
  }

  #say(message: object): void {
    const { connection, incarnation: to, epoch } = this.member;
    this.#step({ type: "message", connection, to, message: { epoch, ...message } as never });
  }

  #carryOut(effect: CoreEffect): void {
    if (effect.type === "topic-fails" || effect.type === "stalled") this.notes.push(effect);
    else if (effect.type === "execute") for (const offset of effect.offsets) this.#execute(effect.partitionId, offset);
    else if (effect.type === "side-topic-write") this.#moveToSideTopic(effect);
    else if (effect.type === "pull") this.#after(this.pullMs, () => this.#pull(effect));
    else if (effect.type === "check") {
      const task = this.#logs.get(effect.partitionId)![effect.offset]!;
      task.checks++;
      this.#after(this.checkMs, () => this.#step({ ...effect, type: "check-result", answer: this.check(task) }));
    } else if (effect.type === "commit") {
      for (const commit of effect.commits) this.#metadata.set(commit.partitionId, commit);
      this.commits++;
      const { number } = effect;
      this.#after(this.commitMs, () => this.#step({ type: "commit-result", number, outcome: "committed", reason: "" }));
    } else if (effect.type === "send" && effect.message.kind === "report") {
      const { message } = effect;
      this.#after(SERVER_MS, () => this.#answer(message));
    }
  }

  #answer({ number, claims, doubts, commits }: ReportMessage): void {
    this.#say({ kind: "ack", number, leaseMs: 3_000 });
    const batches = [...claims, ...doubts].map((question) => {
      const log = this.#logs.get(question.partitionId)!;
      const isDoubt = "ids" in question;
      const results = Uint8Array.from(this.grants ? listOf(question.offsets) : [], (offset) =>
        isDoubt ? ClaimVerdict.adopted : log[offset]!.isSuspect ? ClaimVerdict.doubtful : ClaimVerdict.granted,
      );
      const grantNumbers = Float64Array.from(results.filter(givesTask), () => ++this.#grantNumber);
      return { ...question, results, grantNumbers, attempts: new Uint8Array(0), firsts: new Float64Array(0) };
    });
    if (batches.length > 0) this.#say({ kind: "verdicts", batches });
    const rows = commits.map(({ partitionId, position }) => ({ ...watermarkOf(position), partitionId }));
    if (rows.length > 0) this.#say({ kind: "watermarks", rows });
  }

  #execute(partitionId: number, offset: number): void {
    const task = this.#logs.get(partitionId)![offset]!;
    const {
      ms = 1,
      computeMs = 0,
      outcome = "success",
      trouble,
      isUncounted,
      isShared,
      isRefusedCall,
    } = task.handler();
    task.starts.push(this.now);
    task.isRunning = true;
    this.#after(ms, () => {
      this.member.now += computeMs;
      // All handlers that are due compute before the event loop turns.
      this.#after(0, () => {
        task.isRunning = false;
        if (outcome === "success") Object.assign(task, { end: "executed", endedAt: this.now });
        const handlerMs = this.now - task.starts.at(-1)!;
        const ends = { offsets: Float64Array.of(offset), outcomes: Uint8Array.of(AttemptResult[outcome]) };
        const errorHints = new Map(trouble === undefined ? [] : [[offset, trouble]]);
        if (isRefusedCall) this.#step({ type: "call-refused", partitionId, retryAfterMs: trouble?.retryAfterMs ?? 0 });
        this.#step({
          type: "results",
          partitionId,
          ...ends,
          runMs: Uint32Array.of(handlerMs),
          handlerMs,
          errorHints,
          retryHints: new Map(isUncounted ? [[offset, "uncounted"]] : []),
          shared: new Set(isShared ? [offset] : []),
        });
      });
    });
  }

  #pull({ key, count }: Extract<CoreEffect, { type: "pull" }>): void {
    const own = [...this.backlog.keys()].filter((task) => task.key === key);
    const tasks = own.sort((a, b) => a.firstOffset! - b.firstOffset!).slice(0, count);
    if (tasks.length > 0)
      this.#deliver(toPartitionId(tasks[0]!.topic, LATER_FROM + 1), tasks, this.backlog.get(tasks[0]!));
    for (const task of tasks) this.backlog.delete(task);
  }

  #moveToSideTopic({
    partitionId,
    offset,
    kind,
    reason,
    attempts,
    waitMs = 0,
    uncountedRetries,
    runs,
    isBacklog,
  }: Extract<CoreEffect, { type: "side-topic-write" }>) {
    const task = this.#logs.get(partitionId)![offset]!;
    this.#after(SERVER_MS, () => this.#step({ type: "side-topic-result", partitionId, offset, acknowledged: true }));
    if (kind !== "later") {
      Object.assign(task, { end: reason, endedAt: this.now });
      return;
    }
    task.moves++;
    task.isSuspect = reason !== "later";
    const wait = {
      attempts,
      ms: 0,
      ...(runs && { runs }),
      ...(uncountedRetries && { uncountedRetries: { ...uncountedRetries, agoMs: uncountedRetries.agoMs + waitMs } }),
    };
    if (isBacklog)
      this.backlog.set(task, { attempts, ms: 0, isBacklog, ...(uncountedRetries && { uncountedRetries }) });
    else
      this.#after(waitMs, () => this.#deliver(toPartitionId(topicIndexOf(partitionId), LATER_FROM + 1), [task], wait));
  }
}

/** How many tasks have each end. "" counts those without one. */
export function endsOf(tasks: readonly Task[]): Record<string, number> {
  return Object.fromEntries([...Map.groupBy(tasks, ({ end }) => end)].map(([end, some]) => [end, some.length]));
}

export function startsIn(tasks: readonly Task[], from: number, to: number): number {
  return tasks.flatMap(({ starts }) => starts).filter((at) => at >= from && at < to).length;
}
