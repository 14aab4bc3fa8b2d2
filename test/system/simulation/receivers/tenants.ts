/** Tenants with backlogs keep a topic busy, and small customers send one task each. */
import { batched } from "../../../../src/tasks/batches/batched.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import type { Simulation } from "../simulation.ts";
import { inDefaultCell } from "./default-cell.ts";

export interface Tenants {
  /** Of the task definition. */
  readonly options: object;
  readonly tenants: number;
  readonly backlog: number;
  readonly handlerMs: number;
  readonly runMs: number;
  /** When the small customers come. Their tasks are in partition 0. */
  readonly smallAtMs: readonly number[];
  readonly nodes?: number;
  /** Over how many partitions the tenants are spread. */
  readonly spread?: number;
  /** Handlers take between half and one and a half of `handlerMs`, so they do not end together. */
  readonly isUneven?: boolean;
  readonly isBatched?: boolean;
  readonly seed?: number;
  readonly prepare?: (cell: Simulation) => void;
}

export interface Turns {
  /** For each small customer: how long it has waited, and how many tasks of its partition have started meanwhile. */
  readonly waits: readonly { readonly ms: number; readonly starts: number }[];
  readonly startsByTenant: readonly number[];
  readonly starts: number;
  readonly calls: number;
}

export function playTenants(plan: Tenants): Turns {
  const { options, tenants, backlog, handlerMs, nodes = 1, spread = 1, seed } = plan;
  const started: { readonly customer: number; readonly at: number }[] = [];
  let simulation: Simulation;
  let calls = 0;
  const run = (tasks: readonly { readonly payload: number }[]): Promise<void> => {
    calls++;
    for (const { payload } of tasks) started.push({ customer: payload, at: simulation.now });
    return Bun.sleep(handlerMs * (plan.isUneven ? 0.5 + ((calls * 0.618) % 1) : 1));
  };
  const execute = plan.isBatched ? batched<number>(run) : (task: { payload: number }): Promise<void> => run([task]);
  const definitions = [{ topic: FIRST_TOPIC, onUnknown: "park", onError: "retry", execute, ...options }];
  return inDefaultCell({ definitions, nodes, partitions: 6, hasOperator: true, seed }, (cell) => {
    simulation = cell;
    plan.prepare?.(cell);
    const beganAt = cell.now;
    for (let tenant = 0; tenant < tenants; tenant++)
      for (let i = 0; i < backlog; i++) cell.produce(tenant % spread, `${tenant}-${i}`, tenant, { key: `t${tenant}` });
    const sent = plan.smallAtMs.map((ms, i) => {
      cell.advance(beganAt + ms - cell.now);
      cell.produce(0, `small-${i}`, tenants + i, { key: `small-${i}` });
      return { at: cell.now, before: started.length };
    });
    cell.advance(beganAt + plan.runMs - cell.now);
    const waits = sent.map(({ at, before }, i) => {
      const index = started.findIndex(({ customer }) => customer === tenants + i);
      if (index < 0) return { ms: Infinity, starts: Infinity };
      const ahead = started.slice(before, index).filter(({ customer }) => customer % spread === 0);
      return { ms: started[index]!.at - at, starts: ahead.length };
    });
    const countStarts = (tenant: number): number => started.filter(({ customer }) => customer === tenant).length;
    const startsByTenant = Array.from({ length: tenants }, (_, tenant) => countStarts(tenant));
    return { waits, startsByTenant, starts: started.length, calls };
  });
}
