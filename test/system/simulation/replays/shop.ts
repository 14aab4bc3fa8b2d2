/** A shop in virtual time whose handler can have a bad deploy: it then returns success without paying. */
import type { Task, TaskContext, TaskDefinition } from "../../../../src/tasks/definition/define.ts";
import { createClient } from "../../../../src/sdk/client/client.ts";
import type { CancelOptions } from "../../../../src/sdk/client/task-actions.ts";
import type { NodeConfig } from "../../../../src/config/option-table.ts";
import type { Action, ActionProgress } from "../../../../src/admin/api/actions.ts";
import type { FailedReport } from "../../../../src/admin/api/failures.ts";
import type { Attempt } from "../../../../src/node/handlers/attempt.ts";
import { hashedTaskId } from "../../../../src/tasks/records/task-id.ts";
import { nodeUrls, runApplication } from "../http.ts";
import { act } from "../lives/live.ts";
import { FIRST_TOPIC, NEW_TOPIC } from "../partition-numbers.ts";
import { type CellPlan, inDefaultCell, QUICK_RETRY, PARTITIONS } from "../receivers/default-cell.ts";
import type { Simulation } from "../simulation.ts";

export type Replay = Omit<Extract<Action, { action: "replay" }>, "action"> & { dryRun?: boolean; why?: string };

export const now = (): string => new Date(Date.now()).toISOString();

export const idsOf = (name: string, count: number): string[] => Array.from({ length: count }, (_, i) => `${name}-${i}`);

export class Shop {
  cell!: Simulation;
  isBroken = false;
  /** One task for each payment that was made. */
  readonly payments: Task<number>[] = [];
  /** The id of each follow-up that has run. */
  readonly receipts: string[] = [];
  readonly refunds: string[] = [];
  /** Runs in the handler before the payment. */
  before: (task: Task<number>, context: TaskContext) => unknown = () => {};
  /** Runs after it, also in a bad deploy, and in a check that finds the payment. */
  after: (task: Task<number>, context: TaskContext) => unknown = () => {};
  cannotTell = false;
  /** As in a cell that has worked before its bad deploy, the check passes its test with the first success (R33). */
  hasTestedCheck = true;
  #sent = 0;
  readonly #idsByHash = new Map<string, string>();

  readonly execute = async (task: Task<number>, context: TaskContext): Promise<void> => {
    await this.before(task, context);
    if (!this.isBroken) this.payments.push(task);
    await this.after(task, context);
  };

  readonly check = async (task: Task<number>, context: TaskContext) => {
    if (this.hasTestedCheck && (context as Attempt).isSample) return context.send(NEW_TOPIC, 0).then(() => "executed");
    if (this.cannotTell) return "unknown";
    if (!this.payments.some(({ reference }) => reference === task.reference)) return "not-executed";
    await this.after(task, context);
    return "executed";
  };

  /** The ids as they were sent, also if the cell hashes them. */
  get paid(): string[] {
    return this.payments.map(({ id }) => this.#idsByHash.get(id) ?? id).sort();
  }

  get client() {
    return createClient({ node: nodeUrls(this.cell) });
  }

  /** Waits until the tasks have had time to run. An id of null sends a task without one. */
  async send(ids: readonly (string | null)[], extras: { key?: string; delayMs?: number; payload?: number } = {}) {
    for (const id of ids) if (id !== null) this.#idsByHash.set(hashedTaskId(id), id);
    for (const id of ids)
      this.cell.produce(extras.key ? 0 : this.#sent++ % PARTITIONS, id, extras.payload ?? 100, extras);
    await Bun.sleep(4_000);
  }

  /** Returns the period of the bad deploy. */
  async badDeploy(during: () => Promise<unknown>): Promise<{ since: string; until: string }> {
    const since = now();
    this.isBroken = true;
    await during();
    this.isBroken = false;
    return { since, until: now() };
  }

  /** Pushes all ids out of the dedup windows of a cell that remembers 100. */
  async forget(): Promise<void> {
    const { before, after, isBroken } = this;
    Object.assign(this, { before() {}, after() {}, isBroken: true });
    const receipts = idsOf(`other-${this.#sent}`, 150).map((id) => ({ id, payload: 0 }));
    await this.client.sendMany(NEW_TOPIC, receipts);
    await this.send(receipts.map(({ id }) => id));
    Object.assign(this, { before, after, isBroken });
  }

  act(action: Action, topic?: string): Promise<ActionProgress> {
    return act(this.cell, action, topic);
  }

  replay(request: Replay): Promise<ActionProgress> {
    return this.act({ action: "replay", ...request });
  }

  /** As an application does it. Returns the different outcomes. */
  async cancel(ids: readonly string[], options: CancelOptions, topic = FIRST_TOPIC): Promise<string[]> {
    const { client } = this;
    const answers = await Promise.all(ids.map((id) => client.cancel(topic, id, options)));
    return [...new Set(answers.map(({ outcome }) => outcome))];
  }

  async failed(): Promise<string[]> {
    await Bun.sleep(5_000);
    const { groups } = (await (await fetch(`${nodeUrls(this.cell)[0]}/failed`, {})).json()) as FailedReport;
    const mark = (cancelled?: number): string => (cancelled === undefined ? "" : `, ${cancelled} cancelled`);
    return groups.map(({ kind, count, cancelledCount }) => `${count} ${kind}${mark(cancelledCount)}`);
  }
}

export interface ShopPlan {
  readonly definition?: (shop: Shop) => Partial<Record<keyof TaskDefinition<number>, unknown>>;
  /** Changes the definition of the second topic. */
  readonly receipts?: object;
  readonly config?: Partial<NodeConfig>;
  readonly nodes?: number;
  readonly world?: CellPlan["world"];
}

export function inShop(
  { definition, config = {}, nodes, world, ...plan }: ShopPlan,
  play: (shop: Shop) => Promise<void>,
): void {
  const shop = new Shop();
  const payments = {
    topic: FIRST_TOPIC,
    onUnknown: "park",
    onError: "retry",
    retry: QUICK_RETRY,
    effectSettleMs: 2_000,
    execute: shop.execute,
    check: shop.check,
    onFailed: ({ id }: { id: string }) => void shop.refunds.push(id),
    ...definition?.(shop),
  };
  const receipts = {
    topic: NEW_TOPIC,
    onUnknown: "park",
    onError: "retry",
    execute: ({ id, payload }: Task<number>) => {
      if (payload > 0) shop.receipts.push(id);
    },
    ...plan.receipts,
  };
  const prepare = (cell: Simulation): void => {
    shop.cell = cell;
    for (const name of cell.names) cell.configure(name, config);
  };
  inDefaultCell({ definitions: [payments, receipts], nodes, world, hasHttp: true, prepare }, (cell) =>
    runApplication(cell, () => play(shop)),
  );
}

export function textsOf({ tasks }: ActionProgress): Record<string, string> {
  return Object.fromEntries(tasks.map(({ id, outcome, text }) => [id, `${outcome}: ${text}`]));
}
