/**
 * A cell under a steady load, in virtual time: 60 tasks a second on six partitions, the default options, and
 * each node on a host of its own. A request to Kafka takes 1 to 3 ms each way. All invariants are checked. Tests use it
 * to measure how long tasks wait after a fault.
 */
import { expect } from "bun:test";
import { checkers } from "./checkers/index.ts";
import type { CoordinatorKind } from "./coordinator.ts";
import type { HistoryEvent, HistoryEventOf } from "./history.ts";
import type { SimulationSettings } from "./observer.ts";
import { Random } from "./random.ts";
import { Simulation } from "./simulation.ts";
import { withCoordinator } from "./swarm.ts";
import { createBehaviour, createSettings } from "./traffic.ts";

const PER_SECOND = 60;
const LIMIT_MS = 120_000;
/** A cut loses the resets that are still on their way. */
export const RESET_MS = 10;

export interface Load {
  readonly seed?: number;
  readonly coordinator?: CoordinatorKind;
  readonly perSecond?: number;
  readonly handlerMs?: number;
  readonly handlerTimeoutMs?: number;
  /** Every second task has no id. */
  readonly hasUnnamedTasks?: boolean;
  readonly settings?: Partial<SimulationSettings>;
}

export class LoadedCell {
  readonly cell: Simulation;
  /** By task id. */
  readonly sentAt = new Map<string, number>();
  readonly #load: Load;

  constructor(cell: Simulation, load: Load) {
    this.cell = cell;
    this.#load = load;
  }

  get leader(): string {
    return [...this.cell.nodes.values()].find(({ name, core }) => this.cell.isAlive(name) && core?.leader)!.name;
  }

  /** A node that does not lead. */
  get member(): string {
    return this.cell.names.find((name) => name !== this.leader)!;
  }

  /** Sends tasks for this long. */
  work(ms: number): void {
    const { cell, sentAt } = this;
    for (const end = cell.now + ms; cell.now < end; cell.advance(1_000 / (this.#load.perSecond ?? PER_SECOND))) {
      const partition = sentAt.size % cell.log.length;
      const isUnnamed = this.#load.hasUnnamedTasks === true && Math.floor(sentAt.size / cell.log.length) % 2 === 1;
      const offset = cell.produce(partition, isUnnamed ? null : `task-${sentAt.size}`, 1);
      sentAt.set(cell.taskIdOf(partition, offset), cell.now);
    }
  }

  /** Waits until every task is committed. */
  finish(): void {
    const { cell } = this;
    const isCommitted = (): boolean => cell.log.every(({ length }, partition) => cell.committed[partition] === length);
    if (!cell.until(isCommitted, LIMIT_MS)) throw new Error("not all tasks were committed");
  }

  /** The longest time from sending to the first start, among the tasks that were sent from `since` on. */
  longestWaitMs(since: number): number {
    const startOf = (taskId: string): number => this.cell.runsByTask.get(taskId)?.[0]?.startedAt ?? Infinity;
    return Math.max(...[...this.sentAt].flatMap(([taskId, at]) => (at >= since ? [startOf(taskId) - at] : [])));
  }

  events<Type extends HistoryEvent["type"]>(type: Type, since = 0): HistoryEventOf<Type>[] {
    return this.cell.history.events.filter(
      (event): event is HistoryEventOf<Type> => event.type === type && event.at >= since,
    );
  }
}

/** Calls `use` with a cell that has worked for some seconds. */
export function underLoad<T>(load: Load, use: (loaded: LoadedCell) => T): T {
  const { seed = 1, coordinator = "zookeeper", handlerMs = 300 } = load;
  const random = new Random(seed);
  const work = { tasks: 9_999, handlerMs, slots: 100 };
  const defaults = withCoordinator(coordinator, createSettings(work));
  const { handlerTimeoutMs = defaults.timing.handlerTimeoutMs } = load;
  const settings = { ...defaults, timing: { ...defaults.timing, handlerTimeoutMs }, oneHost: false, ...load.settings };
  const behaviour = createBehaviour(work, random.split("handlers"));
  const cell = new Simulation({ random, settings, behaviour, observers: checkers, withNotes: true });
  Object.assign(cell.network.settings, { splitChance: 0, partialWriteChance: 0 });
  Object.assign(cell.kafka.settings, { latencyMs: [1, 3], batchRecords: [5e3, 5e3], brokers: 1, prefetchChance: 0 });
  return cell.within(() => {
    for (const name of cell.names) cell.start(name);
    const isReady = (): boolean =>
      cell.inSync.length === settings.nodes && new Set(cell.owner.filter(Boolean)).size === settings.nodes;
    if (!cell.until(isReady, LIMIT_MS)) throw new Error("the cell has not formed");
    const loaded = new LoadedCell(cell, load);
    loaded.work(3_500 + 2_000 * random.split("moment").next());
    return use(loaded);
  });
}

export function kill(loaded: LoadedCell, name: string): void {
  loaded.cell.fault("kill", name);
  loaded.cell.kill(name);
}

export function freeze(loaded: LoadedCell, name: string): void {
  loaded.cell.fault("stop", name);
  loaded.cell.stop(name);
}

export function deploy(loaded: LoadedCell, name: string): void {
  loaded.cell.fault("drain", name);
  loaded.cell.drain(name);
  while (loaded.cell.isAlive(name)) loaded.work(500);
  loaded.cell.start(name);
  loaded.work(2_000);
  expect(loaded.cell.owner).toContain(name);
}

export function cutFromPeers({ cell }: LoadedCell, name: string, how: "closed" | "silent"): void {
  cell.fault("cut-peers", name);
  if (how === "closed") {
    cell.network.dropConnections(name);
    cell.advance(RESET_MS);
  }
  for (const other of cell.names) if (other !== name) cell.network.cut(name, other);
}
