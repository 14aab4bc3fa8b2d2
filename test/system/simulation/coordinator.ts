/**
 * What a simulation needs of its coordinator: the product's client for a process, the true state of the cell's records
 * for the checkers, and the switches for faults. `zookeeper/cell.ts` and `cell-topic/cell.ts` implement it.
 */
import type { Coordinator, LeaderInfo } from "../../../src/backends/coordinator/coordinator.ts";
import type { CellStep } from "./observer.ts";
import type { SimulatedProcess } from "./virtual-time.ts";

export const CELL = "cell";

export type CoordinatorKind = "zookeeper" | "kafka";

export interface SimulatedCoordinator {
  /** Call this within the process. */
  open(process: SimulatedProcess, times: { readonly sessionMs: number; readonly leaseMs?: number }): Coordinator;

  readonly epoch: number;
  readonly leader: LeaderInfo | null;
  readonly inSyncVersion: number;
  readonly steps: readonly CellStep[];
  /** Returns "" if there is no such record. */
  read(name: "in-sync" | "pauses" | "topic-list" | "watermarks"): string;
  readTopic(name: string): string;
  isRegistered(nodeId: string): boolean;

  /** False: ZooKeeper has no quorum, or the partition of the cell's topic has no leader. */
  isAvailable: boolean;
  /** Chances, 0..1, for each request. */
  readonly troubleChance: { answerLost: number; requestLost: number };
  setStaleReads(isOn: boolean): void;
  /** Nodes learn of a change up to this much later. */
  setWatchDelay(ms: number): void;
  expireSessionOf(nodeId: string): void;
  /** All records are lost. */
  wipe(): void;
}
