/** A cell whose handler pays through a bank that a test can break, and the operator's actions on it. */
import { batched, type BatchOptions } from "../../../../src/tasks/batches/batched.ts";
import type { Task } from "../../../../src/tasks/definition/define.ts";
import { FailedForGood, OutcomeUnknown } from "../../../../src/tasks/errors/outcome-errors.ts";
import type { Action, ActionProgress } from "../../../../src/admin/api/actions.ts";
import { act } from "../one-node.ts";
import { FIRST_TOPIC as TOPIC } from "../partition-numbers.ts";
import { inDefaultCell, readLetters } from "../receivers/default-cell.ts";
import type { Simulation } from "../simulation.ts";
import { vouch } from "./terminal.ts";

export interface Bank {
  /** What each attempt throws. */
  error: Error | null;
  isCheckDown: boolean;
  callMs: number;
  readonly starts: string[];
  readonly paid: Set<string>;
}

export const idsOf = (prefix: string, length: number): string[] => Array.from({ length }, (_, i) => `${prefix}-${i}`);
export const TEN = idsOf("pay", 10);
export const NO_CHECK = { check: undefined, onError: "retry" };
export const run = (cell: Simulation, action: Action): ActionProgress => act(cell, "a", action, 3_000)();
export const force = (cell: Simulation, ids: string[]): ActionProgress =>
  run(cell, { action: "cancel", ids, force: true });
export const say = (cell: Simulation, ...argv: string[]): string => vouch(cell, ...argv).text.replaceAll(/\s+/g, " ");
export const stateOf = (cell: Simulation, id: string): string =>
  JSON.parse(vouch(cell, "task", id, "--json").text).state;

export function withBank(
  {
    batch,
    clocksMs,
    hasHttp = false,
    ...options
  }: Record<string, unknown> & {
    readonly batch?: BatchOptions;
    readonly clocksMs?: number[];
    readonly hasHttp?: boolean;
  },
  use: (cell: Simulation, bank: Bank) => void,
): void {
  const bank: Bank = {
    error: new OutcomeUnknown("no answer"),
    isCheckDown: false,
    callMs: 0,
    starts: [],
    paid: new Set(),
  };
  const pay = async (tasks: readonly Task<unknown>[]): Promise<void> => {
    bank.starts.push(...tasks.map(({ id }) => id));
    await Bun.sleep(bank.callMs);
    if (bank.error !== null) throw bank.error;
    for (const { id } of tasks) bank.paid.add(id);
  };
  const definition = {
    topic: TOPIC,
    onUnknown: "park",
    effectSettleMs: 2_000,
    retry: { delaysMs: [30_000, 30_000] },
    execute: batch ? batched(pay, batch) : (task: Task<unknown>) => pay([task]),
    check({ id }: Task<unknown>) {
      if (bank.isCheckDown) throw new Error("HTTP 503");
      return bank.paid.has(id) ? "executed" : "not-executed";
    },
    ...options,
  };
  inDefaultCell({ definitions: [definition], clocksMs, nodes: clocksMs?.length, hasHttp }, (cell) => use(cell, bank));
}

export function send(cell: Simulation, ids: readonly string[]): void {
  for (const [i, id] of ids.entries()) cell.produce(i % 3, id, 1, { key: id });
  cell.advance(6_000);
}

/** Returns the attempts that start once the bank works again. */
export function repair(cell: Simulation, bank: Bank, forMs = 45_000): string[] {
  const before = bank.starts.length;
  Object.assign(bank, { error: null, isCheckDown: false, callMs: 0 });
  run(cell, { action: "resume" });
  cell.advance(forMs);
  return bank.starts.slice(before);
}

export function fail(cell: Simulation, bank: Bank, ids: readonly string[]): void {
  bank.error = new FailedForGood("no such account");
  send(cell, ids);
  cell.until(() => readLetters(cell, "dead").length === ids.length, 120_000);
  cell.advance(3_000);
  bank.error = null;
}

export function restartWithHashedIds(cell: Simulation): void {
  cell.drain("a");
  cell.until(() => !cell.isAlive("a"), 60_000);
  cell.configure("a", { journalIds: "hashed" });
  cell.start("a");
  cell.advance(15_000);
}
