/**
 * One simulated cell: real nodes in simulated processes, a network, Kafka and a coordinator, all in virtual time. Faults
 * and tests act on the cell through this class. It turns what happens into history events, and checkers read the true
 * state from it as a `World`.
 */
import { AssertionError } from "../../../src/core/assert.ts";
import type { PausesRecord } from "../../../src/backends/coordinator/pauses-record.ts";
import { decodeInSync, decodePauses, decodeTopic, INITIAL_PAUSES } from "../../../src/backends/coordinator/records.ts";
import type { CoreEffect } from "../../../src/core/protocol/effects.ts";
import type { CoreEvent } from "../../../src/core/protocol/events.ts";
import { toIncarnation, LATER_FROM, type PartitionId } from "../../../src/core/protocol/identity.ts";
import { CANCELLABLE_HEADER, RUN_AT, RUN_FIRST, readHeaderText } from "../../../src/tasks/records/headers.ts";
import { DeadLetterHeader, WAITING_SINCE_HEADER } from "../../../src/tasks/records/dead-letter.ts";
import {
  LATER_BEFORE_NEW,
  laterTopicPartitionOf,
  FIRST_TOPIC,
  NEW_TOPIC,
  NODE_NAMES,
  partitionOf,
  partitionIdOf,
  topicPartitionOf,
  shortId,
} from "./partition-numbers.ts";
import { describeError } from "../../../src/util/errors.ts";
import type { NodeConfig } from "../../../src/config/option-table.ts";
import type { TaskType } from "../../../src/tasks/definition/task-type.ts";
import { parseDecisionKey } from "../../../src/tasks/records/decision-key.ts";
import { parseRunAt } from "../../../src/tasks/records/later.ts";
import { resolveTasks } from "../../../src/tasks/loading/resolve.ts";
import type { ProcessState } from "../../../src/node/membership/process-identity.ts";
import { CellInKafka } from "./cell-topic/cell.ts";
import { CELL, type SimulatedCoordinator } from "./coordinator.ts";
import { Disks } from "./disks.ts";
import { Dispatch } from "./dispatch.ts";
import { withMachine } from "./globals.ts";
import { Handlers, type Behaviour } from "./handlers.ts";
import { History, Violation, type FaultKind } from "./history.ts";
import { KILLED_BY } from "./killers.ts";
import { SimulatedNetwork } from "./network.ts";
import type {
  CellStep,
  LogRecordTruth,
  Observer,
  ObserverFactory,
  Run,
  SimulatedNode,
  SimulationSettings,
  World,
  WrittenRow,
} from "./observer.ts";
import { journalEntries, pauseChanges } from "./operator-traces.ts";
import type { Random } from "./random.ts";
import { type Schedules, schedulesOfVersion, withSchedules } from "./schedules.ts";
import { losesState } from "./checkers/checker.ts";
import { Past } from "./checkers/past.ts";
import { NodeInProcess } from "./simulated-node.ts";
import { JOURNAL, SimulatedKafka } from "./task-log/kafka.ts";
import type { AppendedRecord } from "./task-log/topic-store.ts";
import { configWithGrace } from "./grace.ts";
import { beginTrimming } from "./trimming.ts";
import { isTroubled } from "./troubles.ts";
import { SimulatedProcess, VirtualTime } from "./virtual-time.ts";
import { watchdogThreads } from "./watchdog-thread.ts";
import { WrittenRows } from "./written-rows.ts";
import { CellInZooKeeper } from "./zookeeper/cell.ts";

interface SimulationOptions {
  readonly random: Random;
  readonly settings: SimulationSettings;
  readonly behaviour: Behaviour;
  readonly observers: Iterable<ObserverFactory>;
  /** Whether the nodes' log lines go into the history. */
  readonly withNotes: boolean;
  /** A test's own task definitions, in place of those that follow `behaviour`. Checkers do not see their runs. */
  readonly definitions?: readonly object[];
}

export interface RecordExtras {
  readonly key?: string;
  readonly delayMs?: number;
  readonly isCancellable?: boolean;
  /** Default: drawn by the world's share of urgent records. */
  readonly isUrgent?: boolean;
}

export class Simulation implements World {
  readonly settings: SimulationSettings;
  readonly random: Random;
  #keys: Random | undefined;
  #urgency: Random | undefined;
  readonly time: VirtualTime;
  readonly history = new History();
  readonly network: SimulatedNetwork;
  readonly coordinator: SimulatedCoordinator;
  readonly kafka: SimulatedKafka;
  readonly disks = new Disks();
  readonly handlers: Handlers;
  readonly nodes = new Map<string, NodeInProcess>();
  readonly names: readonly string[];
  /** By partition: the highest position that a node has committed, even if the group has lost that commit since. */
  readonly highestCommit: number[] = [];
  /** The pauses as the coordinator has stored them. Only runs with an operator keep this up to date. */
  pauses: PausesRecord = INITIAL_PAUSES;
  readonly lastingFaults: FaultKind[] = [];
  failure: Violation | null = null;
  readonly past: Past = new Past(this);
  readonly #observers: Observer[] = [this.past];
  readonly #rows = new WrittenRows();
  readonly #dispatch: Dispatch;
  /** By node: how far the wall clock of each new process is ahead. */
  readonly wallOffsetsMs = new Map<string, number>();
  readonly #processes = new Map<number, SimulatedProcess>();
  readonly #withNotes: boolean;
  readonly #tasks: readonly TaskType[];
  readonly #cutFromCoordinator = new Set<string>();
  readonly #cutFromLog = new Set<string>();
  readonly #leading = new Map<string, number>();
  readonly #overrides = new Map<string, Partial<NodeConfig>>();
  /** Nodes that start without the new topic. */
  readonly #lacksNew = new Set<string>();
  /** By node: the schedules of its next starts, in place of those of the settings. */
  readonly schedules = new Map<string, Schedules>();
  /** The task ids of the schedules' ticks, by the offset that stands in for their original record. */
  readonly #ticks = new Map<number, string>();
  /** Called when Kafka has accepted the record of a tick from this node. */
  onTick: ((taskId: string, node: string) => void) | null = null;
  onDeadLetter: ((partition: number, letter: AppendedRecord) => void) | null = null;
  /** Called before the effects of a step are carried out. */
  onMoment: ((node: SimulatedNode, event: CoreEvent, effects: readonly CoreEffect[]) => void) | null = null;
  #pids = 100;
  #pausesText = "";
  #inSync: { readonly version: number; readonly incarnations: readonly string[] } = { version: -1, incarnations: [] };

  constructor(options: SimulationOptions) {
    const { random, settings } = options;
    this.settings = settings;
    this.random = random;
    this.#withNotes = options.withNotes;
    this.names = Array.from({ length: settings.nodes }, (_, i) => NODE_NAMES[i] ?? `n${i}`);
    this.time = new VirtualTime(random.split("time"));
    this.network = new SimulatedNetwork(this.time, random.split("network"));
    this.network.settings.latencyMs = settings.latencyMs;
    this.kafka = new SimulatedKafka(this.time, random.split("kafka"), {
      topic: FIRST_TOPIC,
      partitions: settings.partitions,
      ...(settings.newPartitions === 0 ? {} : { second: { topic: NEW_TOPIC, partitions: settings.newPartitions } }),
      settings: { recordBytes: settings.recordBytes },
    });
    this.kafka.brokers.link.reaches = (process) => !this.#cutFromLog.has(process.name);
    this.coordinator = this.#createCoordinator();
    this.handlers = new Handlers(this.time, this.history, settings, options.behaviour);
    const topics = settings.newPartitions === 0 ? [FIRST_TOPIC] : [FIRST_TOPIC, NEW_TOPIC];
    const exported = options.definitions ?? topics.map((topic) => this.handlers.createDefinition(topic));
    this.#tasks = resolveTasks([{ name: "simulation", exported }]);
    if (settings.newPartitions > 0 && !settings.startsWithNew) for (const name of this.names) this.deploy(name, false);
    for (const create of options.observers) this.attach(create(this));
    this.#dispatch = new Dispatch(this.#observers);
    this.#wire();
    beginTrimming(this);
  }

  #createCoordinator(): SimulatedCoordinator {
    const { time, random, kafka, settings } = this;
    const reaches = ({ name }: SimulatedProcess): boolean => !this.#cutFromCoordinator.has(name);
    const { coordinator, snapshotEveryBytes } = settings;
    if (coordinator !== "kafka") return new CellInZooKeeper(time, random.split("zookeeper"), reaches);
    return new CellInKafka({ brokers: kafka.brokers, random: random.split("cell topic"), reaches, snapshotEveryBytes });
  }

  attach(observer: Observer): void {
    this.#observers.push(observer);
  }

  #wire(): void {
    const { history, kafka } = this;
    const dispatch = this.#dispatch;
    history.onEvent((event) => {
      try {
        dispatch.history(event);
      } catch (error) {
        this.#failed(error);
      }
    });
    this.time.onEvent = (process) => {
      if (process === null && this.settings.operator.length > 0) this.#readPauses();
      try {
        dispatch.after(process, this.time.now);
      } catch (error) {
        this.#failed(error);
      }
    };
    this.handlers.isCancelAt = ({ name }, { partitionId, offset }) =>
      this.nodes.get(name)?.core?.member.state.partitions.get(partitionId)?.requeued.decisionAt(offset)?.action ===
      "cancel";
    this.handlers.onKill = (node, taskId) => {
      this.fault("kill", node, KILLED_BY + taskId);
      this.kill(node);
    };
    kafka.onCommitted = ({ node, pid, partition, position, before, metadata }) => {
      if (node !== "") this.highestCommit[partition] = Math.max(this.highestCommit[partition] ?? 0, position);
      history.add({ type: "committed", at: this.now, node, pid, partition, position, before, metadata });
    };
    kafka.onTick = ({ process, partition, offset, letter: { taskId, payload } }) => {
      const isNew = !this.#ticks.has(offset) || this.#mayRepeatTicks();
      this.#ticks.set(offset, taskId);
      if (isNew)
        history.add({
          type: "produced",
          at: this.now,
          partition,
          offset,
          taskId,
          payload,
          runAt: 0,
          isTroubled: false,
        });
      this.onTick?.(taskId, process.name);
    };
    kafka.onSideTopicWrite = ({ process, kind, partition, offset, reason, letter }) => {
      const rescheduled = readHeaderText(letter.headers, DeadLetterHeader.rescheduled);
      history.add({
        type: "set-aside",
        at: this.now,
        node: process.name,
        pid: process.pid,
        kind,
        dueAt: kind === "later" ? this.now + kafka.dueInMs(letter) : 0,
        ...(rescheduled !== "" && { reschedule: Number(rescheduled.split(":").at(-1)) }),
        ...(readHeaderText(letter.headers, WAITING_SINCE_HEADER) !== "" && { isMove: true }),
        partition,
        offset,
        reason,
        taskId: kafka.hadPowerCut
          ? shortId(readHeaderText(letter.headers, DeadLetterHeader.taskId))
          : this.taskIdOf(partition, offset),
      });
      if (kind === "dead") this.onDeadLetter?.(partition, letter);
    };
    const hasOperator = this.settings.operator.length > 0;
    const origins: Parameters<typeof journalEntries>[2] = new Map();
    kafka.brokers.onJournalRecord = (value) => {
      this.#rows.add(value, this.now);
      if (hasOperator) for (const event of journalEntries(value, this.now, origins)) history.add(event);
    };
    if (!hasOperator) return;
    kafka.onDue = (topic, number, { key, value, offset, taskId }) => {
      const decision = value === null ? null : parseDecisionKey(key, "vouch");
      if (decision === null) return;
      const partition = LATER_FROM + number + (topic === `${FIRST_TOPIC}.later` ? 0 : LATER_BEFORE_NEW);
      const { action, by } = decision;
      history.add({ type: "decision", at: this.now, partition, offset, taskId, action, by });
    };
  }

  /**
   * A schedule whose record in the coordinator was lost or removed counts as new. If the clock has also gone back, its
   * ticks are sent again.
   */
  #mayRepeatTicks(): boolean {
    const faults = this.history.events.filter((event) => event.type === "fault");
    const mayBeNew = this.settings.newPartitions > 0 || faults.some(({ kind }) => kind === "coordinator-wipe");
    return mayBeNew && faults.some(({ kind }) => kind === "clock-jump");
  }

  #readPauses(): void {
    const text = this.coordinator.read("pauses");
    if (text === this.#pausesText) return;
    const before = this.pauses;
    this.#pausesText = text;
    this.pauses = decodePauses(text) ?? INITIAL_PAUSES;
    for (const event of pauseChanges(before, this.pauses, this.now)) this.history.add(event);
  }

  /**
   * Calls `run` with Bun's clocks, timers and sockets replaced. All code that touches nodes must run in such a call.
   */
  within<T>(run: () => T): T {
    const Worker = watchdogThreads(this.time, (process, verdict) => this.#onWatchdogKill(process, verdict));
    const listen = (options: never): unknown => this.network.listen(options);
    const connect = (options: never): unknown => this.network.connect(options);
    return withMachine({ time: this.time, listen, connect, Worker }, run);
  }

  get now(): number {
    return this.time.now;
  }

  get journalEnd(): number {
    return this.kafka.journal(JOURNAL).length;
  }

  get rows(): readonly WrittenRow[] {
    return this.#rows.all;
  }

  advance(ms: number): void {
    const end = this.time.now + ms;
    while (this.time.step(end)) if (this.failure !== null) throw this.failure;
    this.time.now = end;
    if (this.failure !== null) throw this.failure;
  }

  /** Sets all wall clocks forward, so that a test need not simulate days of waiting in `<topic>.later`. */
  skipWallTime(ms: number): void {
    const { wallMs } = this.kafka.settings;
    this.kafka.settings.wallMs = (nowMs) => wallMs(nowMs) + ms;
    this.time.skippedMs += ms;
  }

  until(condition: () => boolean, limitMs: number, everyMs = 50): boolean {
    for (const end = this.now + limitMs; this.now < end;) {
      if (condition()) return true;
      this.advance(Math.min(everyMs, end - this.now));
    }
    return condition();
  }

  fail(violation: Violation): void {
    if (this.failure !== null) return;
    this.failure = violation;
    this.history.add({
      type: "violation",
      at: this.now,
      invariant: violation.invariant,
      message: violation.message,
    });
  }

  #failed(error: unknown): void {
    this.fail(error instanceof Violation ? error : new Violation("checker", describeStack(error)));
  }

  atRest(): void {
    for (const observer of this.#observers) observer.atRest?.();
  }

  atEnd(): void {
    for (const observer of this.#observers) observer.atEnd?.();
  }

  isAlive(name: string): boolean {
    const state = this.nodes.get(name)?.process.state;
    return state !== undefined && state !== "dead";
  }

  processOf(name: string): SimulatedProcess {
    return this.#node(name).process;
  }

  #node(name: string): NodeInProcess {
    const node = this.nodes.get(name);
    if (node === undefined) throw new Error(`no node ${name}`);
    return node;
  }

  configure(name: string, overrides: Partial<NodeConfig>): void {
    this.#overrides.set(name, { ...this.#overrides.get(name), ...overrides });
  }

  /** From its next start on, the node has the version of the tasks with or without the new topic. */
  deploy(name: string, hasNew: boolean): void {
    if (hasNew) this.#lacksNew.delete(name);
    else this.#lacksNew.add(name);
  }

  start(name: string): void {
    if (this.isAlive(name)) throw new Error(`${name} is alive`);
    const pid = ++this.#pids;
    const random = this.random.split(`process ${pid}`);
    const host = this.settings.oneHost ? "host" : `host-${name}`;
    const process = new SimulatedProcess(this.time, { name, pid, host, random });
    if (this.settings.drifts) process.drift = 1 + (random.next() - 0.5) * 0.018;
    process.wallOffsetMs = this.wallOffsetsMs.get(name) ?? 0;
    this.#processes.set(pid, process);
    const node = new NodeInProcess(process, !this.#lacksNew.has(name));
    this.nodes.set(name, node);
    this.history.add({ type: "process", at: this.now, node: name, pid, what: "started", detail: node.incarnation });
    const config = this.#config(name);
    const boot = (): void =>
      node.start({
        config,
        limits: this.settings.limits,
        snapshotLimits: this.settings.laterSnapshots,
        isSealed: this.settings.isSealed === true,
        tasks: this.#tasksOf(node),
        coordinator: this.coordinator.open(process, config),
        taskLog: this.kafka.taskLogOf(process),
        readProcess: (other, host) => this.#readProcess(other, host),
        lockFile: () => this.disks.lockFile(process),
        onStep: (stepped, event, effects, now) => this.#onStep(stepped, event, effects, now),
        onNote: (_, message) => this.#onNote(process, message),
        onExit: (_, reason) => this.#onExit(process, reason),
        onCrash: (_, error) =>
          this.fail(
            new Violation(error instanceof AssertionError ? "assertion" : "crash", `${name}: ${describeStack(error)}`),
          ),
      });
    // Within a callback of another process, the node's first microtasks would run there, and so would their timers.
    if (this.time.current === null) process.enter(boot);
    else this.time.after(0, boot, process);
  }

  #tasksOf({ name, knowsNew }: SimulatedNode): readonly TaskType[] {
    return (knowsNew ? this.#tasks : this.#tasks.slice(0, 1)).map((task) => {
      const drawn = this.settings.hasSchedules ? schedulesOfVersion(task.topic, knowsNew) : {};
      return withSchedules(task, this.schedules.get(name) ?? drawn);
    });
  }

  kill(name: string, why = "SIGKILL"): void {
    const { process } = this.#node(name);
    if (process.state === "dead") return;
    this.#gone(process, "killed", why);
  }

  #gone(process: SimulatedProcess, what: "killed" | "exited", detail: string): void {
    process.kill();
    this.history.add({ type: "process", at: this.now, node: process.name, pid: process.pid, what, detail });
    this.handlers.died(process);
  }

  /** SIGSTOP. */
  stop(name: string): void {
    const { process } = this.#node(name);
    if (process.state !== "running") return;
    process.stop();
    this.history.add({ type: "process", at: this.now, node: name, pid: process.pid, what: "stopped", detail: "" });
  }

  continue(name: string): void {
    const { process } = this.#node(name);
    if (process.state !== "stopped") return;
    this.history.add({ type: "process", at: this.now, node: name, pid: process.pid, what: "continued", detail: "" });
    process.continue();
  }

  /** SIGTERM. */
  drain(name: string): void {
    if (this.isAlive(name)) this.#node(name).drain();
  }

  setReach(name: string, what: "coordinator" | "log", reaches: boolean): void {
    const cut = what === "coordinator" ? this.#cutFromCoordinator : this.#cutFromLog;
    if (reaches) cut.delete(name);
    else cut.add(name);
  }

  fault(kind: FaultKind, node: string, detail = ""): void {
    this.history.add({ type: "fault", at: this.now, kind, node, detail });
  }

  healed(kind: FaultKind, node: string, detail = ""): void {
    this.history.add({ type: "heal", at: this.now, kind, node, detail });
  }

  #config(name: string): NodeConfig {
    const { settings } = this;
    return configWithGrace(settings, name, {
      startAt: "earliest",
      ...configOf(settings),
      nodeId: name,
      ...this.#overrides.get(name),
    });
  }

  #readProcess(pid: number, host: string): ProcessState {
    const process = this.#processes.get(pid);
    if (process === undefined || process.host !== host || process.state === "dead") return null;
    return { startTime: String(pid), zombie: false };
  }

  #onWatchdogKill(process: SimulatedProcess, verdict: string): void {
    if (process.state !== "dead") this.#gone(process, "killed", `watchdog: ${verdict}`);
  }

  #onExit(process: SimulatedProcess, reason: string): void {
    if (process.state !== "dead") this.#gone(process, "exited", reason);
  }

  #onNote(process: SimulatedProcess, message: string): void {
    if (!this.#withNotes) return;
    this.history.add({ type: "note", at: this.now, node: process.name, pid: process.pid, message });
  }

  #onStep(node: SimulatedNode, event: CoreEvent, effects: readonly CoreEffect[], now: number): void {
    for (const effect of effects) this.#recordEffect(node, effect);
    for (const effect of effects) if (effect.type === "execute") this.handlers.willStart(effect);
    const { leader } = node.core!;
    if (leader?.state.active === true && this.#leading.get(node.incarnation) !== leader.state.epoch) {
      this.#leading.set(node.incarnation, leader.state.epoch);
      this.history.add({
        type: "leads",
        at: this.now,
        node: node.name,
        pid: node.process.pid,
        epoch: leader.state.epoch,
      });
    }
    try {
      this.#dispatch.step(node, event, effects, now);
    } catch (error) {
      this.#failed(error);
    }
    this.onMoment?.(node, event, effects);
  }

  #recordEffect(node: SimulatedNode, effect: CoreEffect): void {
    const who = { at: this.now, node: node.name, pid: node.process.pid };
    if (effect.type === "role") this.history.add({ type: "role", ...who, role: effect.role, epoch: effect.epoch });
    else if (effect.type === "alarm") {
      const { code, message } = effect;
      this.history.add({
        type: "alarm",
        ...who,
        code,
        message,
        partition: effect.partitionId < 0 ? -1 : partitionOf(effect.partitionId),
      });
    } else if (losesState(effect)) this.history.add({ type: "state-lost", ...who });
    else if (effect.type === "no-run") {
      const partition = partitionOf(effect.partitionId);
      for (const offset of effect.offsets) {
        const taskId = this.taskIdOf(partition, offset);
        this.history.add({ type: "dropped", ...who, partition, offset, taskId, reason: effect.reason });
      }
    }
  }

  produce(partition: number, taskId: string | null, payload: number, extras: RecordExtras = {}): number {
    const { key, delayMs, isCancellable, isUrgent = this.#drawUrgency() } = extras;
    const headers: Record<string, string> = taskId === null ? {} : { "task-id": taskId };
    if (delayMs !== undefined) headers[RUN_AT] = String(Math.ceil(this.kafka.settings.wallMs(this.now + delayMs)));
    if (isCancellable === true) headers[CANCELLABLE_HEADER] = "true";
    if (isUrgent) headers[RUN_FIRST] = "true";
    return this.append(partition, { key: key ?? this.#keyIn(partition, extras), value: String(payload), headers });
  }

  #drawUrgency(): boolean {
    return (this.#urgency ??= this.random.split("urgent records")).chance(this.settings.urgent ?? 0);
  }

  /** Most records have a key, if the world has keys. With an order, a record with a key may have no `run-at`. */
  #keyIn(partition: number, { delayMs }: RecordExtras): string | null {
    const { keys, isOrdered } = this.settings;
    if (keys === 0 || (isOrdered && delayMs !== undefined)) return null;
    this.#keys ??= this.random.split("keys");
    return this.#keys.chance(0.9) ? `k${partition}-${this.#keys.below(keys)}` : null;
  }

  append(partition: number, record: AppendedRecord): number {
    const offset = this.kafka.append(partition, record);
    const stored = this.kafka.log[partition]![offset]!;
    this.history.add({
      type: "produced",
      at: this.now,
      partition,
      offset,
      taskId: this.taskIdOf(partition, offset),
      payload: stored.payload,
      runAt: Math.max(0, parseRunAt(stored) - this.kafka.settings.wallMs(0)),
      isTroubled: isTroubled(stored.key),
    });
    return offset;
  }

  get runs(): readonly Run[] {
    return this.handlers.runs;
  }

  get runsByTask(): ReadonlyMap<string, readonly Run[]> {
    return this.handlers.runsByTask;
  }

  get log(): readonly (readonly LogRecordTruth[])[] {
    return this.kafka.log;
  }

  get committed(): readonly (number | null)[] {
    return this.kafka.committed;
  }

  get metadata(): readonly string[] {
    return this.kafka.metadata;
  }

  get logStart(): readonly number[] {
    return this.kafka.logStart;
  }

  get owner(): readonly (string | null)[] {
    return this.kafka.owner;
  }

  get groupMembers(): readonly SimulatedProcess[] {
    return this.kafka.members;
  }

  get groupGeneration(): number {
    return this.kafka.generation;
  }

  get cellSteps(): readonly CellStep[] {
    return this.coordinator.steps;
  }

  get epoch(): number {
    return this.coordinator.epoch;
  }

  /** Cached by version, because checkers read the set after every event. */
  get inSync(): readonly string[] {
    const version = this.inSyncVersion;
    if (this.#inSync.version !== version)
      this.#inSync = { version, incarnations: decodeInSync(this.coordinator.read("in-sync"))?.incarnations ?? [] };
    return this.#inSync.incarnations;
  }

  get inSyncVersion(): number {
    return this.coordinator.inSyncVersion;
  }

  get laterProgress(): World["laterProgress"] {
    return decodeTopic(this.coordinator.readTopic(`${FIRST_TOPIC}@copies`))?.copies;
  }

  get leader(): World["leader"] {
    const { leader } = this.coordinator;
    return leader === null ? null : { incarnation: toIncarnation(leader.nodeId, leader.bootId), epoch: leader.epoch };
  }

  taskIdOf(partition: number, offset: number): string {
    const hasNewTopic = this.settings.newPartitions > 0;
    if (partition >= LATER_FROM) return this.kafka.laterTaskId(laterTopicPartitionOf(partition, hasNewTopic), offset);
    const named = this.kafka.log[partition]?.[offset]?.taskId ?? this.#ticks.get(offset) ?? "";
    if (named !== "") return named;
    const place = topicPartitionOf(partition, hasNewTopic);
    return `${place.topic}:${place.partition}:${offset}`;
  }

  partitionIdOf(partition: number): PartitionId {
    return partitionIdOf(partition, this.settings.newPartitions > 0);
  }

  effects(taskId: string): number {
    return this.handlers.effects(taskId);
  }

  linked(a: string, b: string): boolean {
    return this.network.isOpen(a, b);
  }

  reachesCoordinator(node: string): boolean {
    return !this.#cutFromCoordinator.has(node) && this.coordinator.isAvailable;
  }

  reachesLog(node: string): boolean {
    return !this.#cutFromLog.has(node);
  }
}

function configOf(settings: SimulationSettings): Partial<NodeConfig> {
  return {
    ...settings.timing,
    cell: CELL,
    ...(settings.coordinator === "kafka" ? { coordinator: "kafka" } : { zookeeper: "simulated:2181" }),
    kafkaBrokers: ["simulated:9092"],
    peerListen: { host: "127.0.0.1", port: 0 },
    httpListen: null,
    dataDir: settings.hasDataDir === true ? "/data" : "",
    minInSync: settings.minInSync,
    singleNode: settings.nodes === 1,
    retryInPlaceMs: settings.retryInPlaceMs,
    hangMaxMs: 3 * settings.timing.handlerTimeoutMs,
    remember: settings.remember,
    filterFalsePositiveRate: settings.filterFalsePositiveRate,
    concurrency: settings.concurrency,
    uncommittedSpanMax: settings.spanMax,
    claimBatchMax: Math.min(settings.claimBatchMax, settings.spanMax),
    checkConcurrency: settings.checkConcurrency,
    deltaLogMax: settings.deltaLogMax,
    recordBytesMax: settings.recordBytesMax,
  };
}

function describeStack(error: unknown): string {
  return error instanceof Error ? `${describeError(error)}\n${error.stack ?? ""}` : String(error);
}
