/** The input and the result of one seed. They travel between the pool and its worker processes. */
import type { CoordinatorKind } from "./coordinator.ts";
import type { SimulationSettings } from "./observer.ts";
import type { WorldSet } from "./worlds.ts";

export interface SeedOptions {
  /**
   * Without a set, the world stays as the seed draws it, and can be in either set. Mutations need both sets. Such a
   * world has ZooKeeper, unless `overrides` names the coordinator.
   */
  readonly set?: WorldSet;
  readonly overrides?: Partial<SimulationSettings>;
  readonly trace?: boolean;
}

export interface SeedResult {
  readonly seed: number;
  readonly coordinator: CoordinatorKind;
  /** The cell had two nodes and `minInSync` 1. */
  readonly isPair: boolean;
  readonly violation: { readonly invariant: string; readonly message: string; readonly at: number } | null;
  readonly hash: string;
  readonly virtualMs: number;
  /** For how many records a handler was started. */
  readonly tasks: number;
  readonly runs: number;
  /** For how many runs the checker V10 could judge whether they started in time. */
  readonly judged: number;
  /** How many limits of an operator were confirmed. */
  readonly limits?: number;
  /** How many aborts got the answer "aborted". */
  readonly aborts: number;
  readonly faults: Readonly<Record<string, number>>;
  /** The history as readable lines. Empty if nothing was violated, unless `trace` is set. */
  readonly story: readonly string[];
}
