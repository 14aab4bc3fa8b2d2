/**
 * A month of invoices in which everything happens, on two nodes. Of every `period` invoices, the first ones have the
 * `FATES`, and all others succeed at once. The receiver keeps its own books.
 */
import { expect } from "bun:test";
import { COUNTED_STATES, type TaskCount, type Totals } from "../../../../src/admin/api/task-count.ts";
import { FailedForGood, NothingHappened, OutcomeUnknown } from "../../../../src/index.ts";
import type { OutgoingRecord } from "../../../../src/backends/task-log/task-log.ts";
import { runHere } from "../../../cli/run-here.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../support/embedded-cell.ts";
import { waitUntil } from "../../../support/servers/processes.ts";

/** Each fate, and the state in which it ends. */
export const FATES = {
  "fails once": "executed",
  "dies, and is rerun": "executed",
  "dies, and is sent again": "executed",
  "is sent twice": "executed",
  "is sent with another payload": "executed",
  "is replayed": "executed",
  "is closed as happened": "executed",
  "dies twice": "dead",
  "is closed as not happened": "closed",
  "is parked, and sent again": "parked",
  "is cancelled": "cancelled",
  "is planned": "delayed",
  "fails for an hour": "retrying",
} as const;
type Fate = keyof typeof FATES;

const HOUR_MS = 3_600_000;
const PARTITIONS = 2;
const PATIENCE_MS = 200_000;

export function totals(some: Partial<Totals>): Totals {
  const total = Object.values(some).reduce((sum, count) => sum + count, 0);
  return { ...Object.fromEntries(COUNTED_STATES.map((state) => [state, 0])), ...some, total } as Totals;
}

export function recordsOf(ids: readonly string[], value = "{}", headers = {}): OutgoingRecord[] {
  return ids.map((id, i) => ({ partition: i % PARTITIONS, value, headers: { "task-id": id, ...headers } }));
}

export async function countIn(cell: EmbeddedCell, ...argv: string[]): Promise<TaskCount & { readonly code: number }> {
  const { code, out, err } = await vouch(cell, "list", ...argv, "--count", "--json");
  if (out === "") throw new Error(err);
  return { ...JSON.parse(out), code };
}

export function vouch(cell: EmbeddedCell, ...argv: string[]) {
  return runHere([...argv, "--data-dir", cell.path, "--timeout-ms", "60000"]);
}

export class Billing {
  readonly ids: readonly string[];
  /** The ids that the receiver has booked. */
  readonly booked = new Set<string>();
  /** How often it has booked an id again. */
  repeats = 0;
  readonly #cell: EmbeddedCell;
  readonly #period: number;
  readonly #tried = new Set<string>();

  constructor(cell: EmbeddedCell, invoices: number, period: number) {
    this.#cell = cell;
    this.#period = period;
    this.ids = Array.from({ length: invoices }, (_, i) => `jan-${i}`);
  }

  idsThat(...fates: Fate[]): string[] {
    return this.ids.filter((id) => fates.includes(this.#fateOf(id)!));
  }

  async start(...more: Parameters<typeof tasksOf>) {
    const tasks = tasksOf(
      { topic: "invoices", onError: "retry", retry: { delaysMs: [20, HOUR_MS] }, execute: ({ id }) => this.#bill(id) },
      ...more,
    );
    for (const { topic } of tasks) await this.#cell.produce(topic, [], PARTITIONS);
    return this.#cell.startTogether(tasks, ["a", "b"], { httpListen: LOCAL, startAt: "earliest" });
  }

  async send(): Promise<void> {
    const planned = new Set(this.idsThat("is planned", "is cancelled"));
    await this.#cell.produce("invoices", [
      ...recordsOf(this.ids.filter((id) => !planned.has(id))),
      ...recordsOf([...planned], "{}", { "run-at": String(Date.now() + 24 * HOUR_MS) }),
    ]);
  }

  /** Plays the producers and operators, until each invoice has met its fate. */
  async settle(): Promise<void> {
    await this.#committed();
    await this.#cell.produce("invoices", [
      ...recordsOf(this.idsThat("is sent twice", "dies, and is sent again", "dies twice", "is parked, and sent again")),
      ...recordsOf(this.idsThat("is sent with another payload"), '{"amount":2}'),
    ]);
    await this.#committed();
    const act = async (action: string, fate: Fate, ...flags: string[]): Promise<void> => {
      const { code, err, out } = await vouch(this.#cell, action, "invoices", ...this.idsThat(fate), ...flags);
      expect(code, out + err).toBe(0);
    };
    await Promise.all([
      act("rerun", "dies, and is rerun"),
      act("close", "is closed as happened", "--happened"),
      act("close", "is closed as not happened", "--did-not-happen"),
      act("cancel", "is cancelled"),
      act("replay", "is replayed", "--did-not-happen"),
    ]);
  }

  /** What the receiver's books say. It has no entry for an invoice that an operator has booked by hand. */
  expected() {
    const each = this.idsThat("dies twice").length;
    const executed = this.booked.size + this.idsThat("is closed as happened").length;
    const others = { dead: each, closed: each, parked: each, cancelled: each, delayed: each, retrying: each };
    return { topic: "invoices", tasks: totals({ executed, ...others }), replays: totals({ executed: this.repeats }) };
  }

  #committed(): Promise<void> {
    const isDone = async () =>
      (await this.#cell.offsets("invoices")).every(({ committed, logEnd }) => committed === logEnd);
    return waitUntil("the commits", isDone, PATIENCE_MS, 50);
  }

  #fateOf(id: string): Fate | undefined {
    return id.startsWith("jan-") ? (Object.keys(FATES)[Number(id.slice(4)) % this.#period] as Fate) : undefined;
  }

  #bill(id: string): void {
    const fate = this.#fateOf(id);
    const isFirst = !this.#tried.has(id);
    this.#tried.add(id);
    if (fate === "fails for an hour" || (fate === "fails once" && isFirst)) throw new NothingHappened("locked");
    if (fate === "is parked, and sent again" || fate === "is closed as happened") throw new OutcomeUnknown("no answer");
    if (fate === "dies twice" || fate === "is closed as not happened" || (fate?.startsWith("dies,") && isFirst))
      throw new FailedForGood("declined");
    if (this.booked.has(id)) this.repeats++;
    else if (id.startsWith("jan-")) this.booked.add(id);
  }
}
