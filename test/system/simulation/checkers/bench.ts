/**
 * A small fake world for testing one checker. The cores are real, but the scenes set their state and emit the events.
 */
import type { CoreEffect } from "../../../../src/core/protocol/effects.ts";
import type { CoreEvent, EventOf } from "../../../../src/core/protocol/events.ts";
import { JournalOutcome } from "../../../../src/core/protocol/outcomes.ts";
import { NO_ROWS } from "../../../../src/core/protocol/rows.ts";
import { LocalTaskState } from "../../../../src/core/member/partition/task-life.ts";
import { PartitionState } from "../../../../src/core/member/partition/partition-state.ts";
import type { AnswerItem, EntryBatch, PeerMessage } from "../../../../src/core/protocol/messages.ts";
import { NodeCore } from "../../../../src/core/node.ts";
import { offsetsOf, settingsOf } from "../../../core/support.ts";
import type { FaultKind, HistoryEvent } from "../history.ts";
import type { PartitionId } from "../../../../src/core/protocol/identity.ts";
import type { LeaderState } from "../../../../src/core/leader/leader-state.ts";
import { FIRST_TOPIC, partitionIdOf } from "../partition-numbers.ts";
import type {
  CellStep,
  LogRecordTruth,
  Observer,
  Run,
  SimulatedNode,
  SimulationSettings,
  World,
  WrittenRow,
} from "../observer.ts";
import { Random } from "../random.ts";
import { swarmSettings } from "../swarm.ts";
import { SimulatedProcess, VirtualTime } from "../virtual-time.ts";
import type { Commit } from "./checker.ts";
import { invariants } from "./index.ts";
import { putEntry } from "../../../support/entries.ts";
import { partialFake, type PartsOf } from "../../../support/typed.ts";
import { Past } from "./past.ts";

const random = new Random(1);

export type BenchNode = SimulatedNode & { readonly core: NodeCore };

/** Plays a situation in which the invariant is broken if `isBad`, and kept otherwise. */
export type Scene = (bench: Bench, isBad: boolean) => void;

type UntimedEvent = HistoryEvent extends infer E ? (E extends HistoryEvent ? Omit<E, "at"> : never) : never;

export class Bench implements World {
  readonly journalEnd = 0;
  laterProgress: World["laterProgress"];
  now = 0;
  settings: SimulationSettings = {
    ...swarmSettings(new Random(3)),
    nodes: 3,
    partitions: 1,
    newPartitions: 0,
    trouble: null,
    drifts: false,
    recordBytes: 0,
    topicConcurrency: 100_000,
    cellLimits: [],
    minInSync: 2,
    hasCheck: true,
    checkIsTruthful: true,
    onUnknown: "park",
    headerIds: 0,
    effectSettleMs: 400,
    remember: 2,
    concurrency: 3,
  };
  readonly nodes = new Map<string, BenchNode>();
  readonly rows: WrittenRow[] = [];
  readonly runs: Run[] = [];
  readonly runsByTask = new Map<string, Run[]>();
  readonly log: LogRecordTruth[][] = [[]];
  readonly committed: (number | null)[] = [null];
  readonly metadata: string[] = [""];
  readonly logStart: number[] = [0];
  readonly owner: (string | null)[] = [null];
  readonly groupGeneration = 1;
  readonly lastingFaults: FaultKind[] = [];
  readonly cellSteps: CellStep[] = [];
  epoch = 1;
  inSync: readonly string[] = [];
  inSyncVersion = 1;
  leader: World["leader"] = null;
  readonly time = new VirtualTime(random);
  readonly past: Past = new Past(this);
  readonly #observers: Observer[] = [this.past];
  readonly #effects = new Map<string, number>();
  #checks = 0;

  constructor(id: string) {
    const [, , ...checkers] = invariants.find(([known]) => known === id)!;
    for (const checker of checkers) this.attach(checker(this));
  }

  get groupMembers(): readonly SimulatedProcess[] {
    return [...this.nodes.values()].map(({ process }) => process);
  }

  attach(observer: Observer): void {
    this.#observers.push(observer);
  }

  partitionIdOf(partition: number): PartitionId {
    return partitionIdOf(partition, false);
  }

  taskIdOf(partition: number, offset: number): string {
    const id = this.log[partition]?.[offset]?.taskId ?? "";
    return id === "" ? `tasks:${partition}:${offset}` : id;
  }

  effects(taskId: string): number {
    return this.#effects.get(taskId) ?? 0;
  }

  readonly linked = (): boolean => true;
  readonly reachesCoordinator = (): boolean => true;
  readonly reachesLog = (): boolean => true;

  configure(settings: Partial<SimulationSettings>): void {
    this.settings = { ...this.settings, ...settings };
  }

  pass(ms: number): void {
    this.time.advance(ms);
    this.now = this.time.now;
  }

  emit(event: UntimedEvent): void {
    for (const observer of this.#observers) observer.onHistory?.({ at: this.now, ...event } as HistoryEvent);
  }

  fault(kind: FaultKind, node = "", detail = ""): void {
    this.emit({ type: "fault", kind, node, detail });
  }

  process({ name, process }: SimulatedNode, what: "killed" | "stopped" | "continued" | "exited", detail = ""): void {
    if (what === "stopped") process.stop();
    if (what === "continued") process.state = "running";
    this.emit({ type: "process", what, node: name, pid: process.pid, detail });
  }

  step(node: SimulatedNode, event: CoreEvent, effects: readonly CoreEffect[] = []): void {
    for (const observer of this.#observers) observer.onStep?.(node, event, [...effects], node.process.monotonicMs());
  }

  tick(node: SimulatedNode, ...effects: readonly CoreEffect[]): void {
    this.step(node, { type: "timer" }, effects);
  }

  message(node: SimulatedNode, message: PeerMessage): void {
    this.step(node, { type: "message", connection: 1, to: node.incarnation, message });
  }

  afterEvent(): void {
    for (const observer of this.#observers) observer.afterEvent?.(null);
  }

  /** Lets the checkers look at the world after this time. */
  lookAfter(ms: number): void {
    this.pass(ms);
    this.afterEvent();
  }

  rest(): void {
    for (const observer of this.#observers) observer.atRest?.();
  }

  end(): void {
    for (const observer of this.#observers) observer.atEnd?.();
  }

  node(name: string, knowsNew = true): BenchNode {
    const process = new SimulatedProcess(this.time, { name, pid: 100 + this.nodes.size, host: "host", random });
    const settings = settingsOf(name);
    const filter = { ...settings.filter, remember: this.settings.remember };
    const core = new NodeCore({ ...settings, filter }, () => 0.5);
    const node = { name, process, incarnation: core.incarnation, knowsNew, core };
    this.nodes.set(name, node);
    core.epoch = 1;
    core.role = "member";
    core.replica.appliedEpoch = 1;
    const { state } = core.member;
    state.group.assigned(1);
    Object.assign(state, { epoch: 1, admitted: true, watchdogUntil: Infinity });
    Object.assign(state.lease, { until: 1e9, lastUntil: 1e9 });
    this.emit({ type: "process", what: "started", node: name, pid: process.pid, detail: core.incarnation });
    return node;
  }

  /** Two nodes that have no leader and no in-sync set. */
  pair(): [BenchNode, BenchNode] {
    return [this.node("a"), this.node("b")];
  }

  cell(): [BenchNode, BenchNode] {
    const [a, b] = this.pair();
    this.set(a, b);
    this.leads(a, 1);
    return [a, b];
  }

  set(...nodes: readonly SimulatedNode[]): void {
    this.inSync = nodes.map(({ incarnation }) => incarnation);
    this.inSyncVersion++;
  }

  setOf(members: readonly string[]): PartsOf<LeaderState["inSync"]> {
    return { members, last: this.inSync, required: () => members };
  }

  leads(node: BenchNode, epoch: number, more: PartsOf<LeaderState> = {}): void {
    node.core.epoch = epoch;
    const state: PartsOf<LeaderState> = {
      epoch,
      active: true,
      mayAct: () => true,
      deadline: Infinity,
      inSync: this.setOf(this.inSync),
      replication: { released: 0, seq: 0, log: { length: 0 }, waiting: [], builder: { empty: true } },
      grants: { grantNumber: 0, unknownEnds: 0 },
      waiting: { size: 0 },
      dedup: { isReady: true },
      journalBarrier: { hasLost: false, isComplete: () => true },
      coldStart: { isUnclean: false, hashedTopics: 0, storedRows: [], partitions: [] },
      owners: { of: () => ({ generation: -1, incarnation: "" }) },
      replica: node.core.replica,
      ...more,
    };
    node.core.leader = partialFake<NodeCore["leader"]>({ state });
  }

  /** Makes the node the owner of partition 0, with the records [0, count) delivered and in the given state. */
  partition(node: BenchNode, count: number, state: LocalTaskState = LocalTaskState.held): PartitionState {
    const partition = new PartitionState(0, 1, 1, { position: 0 });
    partition.fetchedTo(count);
    partition.reservedOffsets.inherit([0, count]);
    for (let offset = 0; offset < count; offset++) {
      partition.add(offset, 1, offset + 1, null, 0, 0);
      if (state === LocalTaskState.granted) partition.set(offset, LocalTaskState.asked);
      if (state === LocalTaskState.adopted) node.core.member.state.doubt(partition, offset, {});
      if (state !== LocalTaskState.held) partition.set(offset, state);
      partition.recorded(offsetsOf(offset), NO_ROWS);
      partition.leaseGenerations[partition.slot(offset)] = node.core.member.state.leaseGeneration;
    }
    node.core.member.state.partitions.set(0, partition);
    this.owner[0] = node.name;
    return partition;
  }

  /** Enters a grant of this offset to `holder` in the table of every node. */
  given(offset: number, holder: SimulatedNode, phase = 0): void {
    for (const { core } of this.nodes.values()) {
      const { table } = core.replica;
      table.partition(0).restartAt(0);
      putEntry(table.partition(0), offset, {
        holder: holder.incarnation,
        grantNumber: 7,
        phaseByte: phase,
        lo: offset + 1,
      });
    }
  }

  produce(...taskIds: readonly string[]): void {
    for (const taskId of taskIds) this.produceOne({ taskId });
  }

  produceOne({ taskId = "", runAt = 0, isTroubled = false, key = "" }): void {
    const offset =
      this.log[0]!.push({ taskId, payload: 1, isGap: false, ...(key !== "" && { key: Buffer.from(key) }) }) - 1;
    const task = { taskId: this.taskIdOf(0, offset), payload: 1, runAt, isTroubled };
    this.emit({ type: "produced", partition: 0, offset, ...task });
  }

  run(node: SimulatedNode, offset: number, key: string | null = null, attempt: number = 1): Run {
    const number = this.runs.length + 1;
    const who = { node: node.name, pid: node.process.pid, taskId: this.taskIdOf(0, offset) };
    const where = { partition: 0, offset, key, epoch: 1, grantNumber: number, attempt };
    const times = { startedAt: this.now, endedAt: Infinity, effectAt: Infinity };
    const run: Run = { number, ...who, ...where, ...times, hasWaited: false, outcome: "running", trouble: null };
    this.runs.push(run);
    this.runsByTask.set(run.taskId, [...(this.runsByTask.get(run.taskId) ?? []), run]);
    this.emit({ type: "handler-start", run: number, ...who, ...where });
    return run;
  }

  land(run: Run): void {
    run.effectAt = this.now;
    this.#effects.set(run.taskId, this.effects(run.taskId) + 1);
    this.emit({ type: "effect", run: run.number, taskId: run.taskId });
  }

  finish(run: Run, outcome: "success" | "failure" | "unknown" | "died"): void {
    run.endedAt = this.now;
    run.outcome = outcome;
    this.emit({ type: "handler-end", run: run.number, outcome: outcome === "unknown" ? "hang-ended" : outcome });
  }

  executed(node: SimulatedNode, offset: number): void {
    const run = this.run(node, offset);
    this.land(run);
    this.pass(1);
    this.finish(run, "success");
  }

  writeRows(...taskIds: readonly string[]): void {
    for (const taskId of taskIds)
      this.rows.push({ at: this.now, topic: "tasks", taskId, end: JournalOutcome.executed });
  }

  check(node: SimulatedNode, offset: number, answer: "executed" | "not-executed" | "unknown"): void {
    const check = ++this.#checks;
    const taskId = this.taskIdOf(0, offset);
    this.emit({ type: "check-start", check, taskId, node: node.name, pid: node.process.pid, partition: 0, offset });
    this.emit({ type: "check-end", check, answer, truth: this.effects(taskId) > 0 });
  }

  commit(node: SimulatedNode | null, position: number, metadata = ""): void {
    const who = { node: node?.name ?? "", pid: node?.process.pid ?? -1 };
    this.emit({ type: "committed", ...who, partition: 0, position, before: this.committed[0]!, metadata });
    this.committed[0] = position;
  }

  moveToSideTopic(offset = 0, kind: "dead" | "parked" | "later" = "parked", reason = "unknown", dueAt = 0): void {
    this.emit({ type: "set-aside", dueAt, kind, reason, ...this.#onFirstNode(offset) });
  }

  moveToIdleNode(offset = 0): void {
    this.emit({
      type: "set-aside",
      dueAt: this.now,
      kind: "later",
      reason: "later",
      isMove: true,
      ...this.#onFirstNode(offset),
    });
  }

  drop(offset: number, reason: string): void {
    this.emit({ type: "dropped", reason, ...this.#onFirstNode(offset) });
  }

  #onFirstNode(offset: number) {
    const { name: node, process } = this.nodes.get("a") ?? this.node("a");
    return { taskId: this.taskIdOf(0, offset), node, pid: process.pid, partition: 0, offset };
  }
}

export const CHECK = { type: "check", partitionId: 0, offset: 0, epoch: 1, grantNumber: 7 } as const;
export const COMMITTED = { type: "commit-result", number: 1, outcome: "committed", reason: "" } as const;
export const TOPIC_FAILS = { type: "topic-fails", partitionId: 0, offset: 0, isOver: false } as const;
/** The common part of an operator's requests and their responses. */
export const ASKED = { type: "action", node: "a", pid: 1, topic: FIRST_TOPIC, by: "ann", message: "" } as const;

export function commitOf(partitionId: PartitionId, position: number, metadata: string): Commit {
  return { type: "commit", number: 1, generation: 1, commits: [{ partitionId, position, metadata }] };
}

export function electionOf(epoch: number, version: number): CoreEvent {
  const watermarks = { clean: false, written: false, partitions: [] };
  return { type: "election", outcome: "won", epoch, inSync: { incarnations: [], version }, watermarks };
}

export function answerOf(status: AnswerItem["status"], attempts = 0): PeerMessage {
  const item = { partitionId: 0, offset: 0, grantNumber: 1, status, attempts, taskId: "", idKnown: true };
  return { kind: "answer", epoch: 1, number: 1, items: [{ ...item, payloadHi: 0, payloadLo: 0 }] };
}

export function entryOf(offset: number, holder: SimulatedNode, grantNumber: number): EntryBatch {
  return {
    partitionId: 0,
    offsets: offsetsOf(offset),
    holder: holder.incarnation,
    firstGrantNumber: grantNumber,
    phases: Uint8Array.of(0),
    unknownRuns: new Uint8Array(0),
    attempts: new Uint8Array(0),
    hashes: Uint32Array.of(1, offset + 1),
  };
}

export function executeOf(offset: number, grantNumber: number, attempt = 1): CoreEffect {
  return {
    type: "execute",
    partitionId: 0,
    ownership: 1,
    epoch: 1,
    validUntil: Infinity,
    offsets: Float64Array.of(offset),
    grantNumbers: Float64Array.of(grantNumber),
    attempts: Uint8Array.of(attempt),
    areUntried: true,
    afterSends: false,
  };
}

export function deltaTo(to: SimulatedNode, seq: number, entries: readonly EntryBatch[]): CoreEffect {
  const delta = { epoch: 1, seq, entries, watermarks: [] };
  return { type: "send", connection: 2, to: to.incarnation, message: { kind: "delta", epoch: 1, delta } };
}

export function resultOf(outcome: number, runMs = 0): EventOf<"results"> {
  return {
    type: "results",
    partitionId: 0,
    offsets: Float64Array.of(0),
    outcomes: Uint8Array.of(outcome),
    runMs: Uint32Array.of(runMs),
    handlerMs: runMs,
  };
}
