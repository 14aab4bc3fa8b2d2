/**
 * The part `takeover` of `bench waiting`: what a rolling deploy and a kill of the owner cost the tasks that become due
 * meanwhile, and the cancels. The owner is the node that owns partition 0 of `<topic>.later`.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { createClient } from "../../src/sdk/client/index.ts";
import { waitUntil } from "../../test/support/servers/processes.ts";
import { median, sum } from "../harness/report.ts";
import { PATIENCE_MS } from "./reminders.ts";
import type { WaitingCell } from "./waiting-cell.ts";

/** The meters of the cell must have room for so many due tasks. */
export const PROBES_MAX = 20_000;
const PROBE_EVERY_MS = 100;
/** The probes begin so long before the event, and go on so long after it. */
const MARGIN_MS = 1_000;
const UNDISTURBED_MS = 8_000;

export interface Delays {
  /** The time from a task's due time to its start. */
  readonly dueTaskMs: number;
  readonly cancelMs: number;
}

export class Probes {
  readonly #cell: WaitingCell;
  /** By the number of the task. */
  readonly #dueAtMs: number[] = [];

  constructor(cell: WaitingCell) {
    this.#cell = cell;
  }

  /** Returns the worst times. */
  async during(event: () => Promise<void>): Promise<Delays> {
    const { dueTasksMs, cancelsMs } = await this.#measure(event);
    return { dueTaskMs: Math.max(...dueTasksMs), cancelMs: Math.max(...cancelsMs) };
  }

  /** Returns the median times while nothing happens to the cell. */
  async undisturbed(): Promise<Delays> {
    const { dueTasksMs, cancelsMs } = await this.#measure(() => sleep(UNDISTURBED_MS));
    return { dueTaskMs: median(dueTasksMs), cancelMs: median(cancelsMs) };
  }

  /**
   * While `event` runs, a task becomes due ten times a second, and a client cancels one waiting task after another.
   * @throws unless each due task runs once
   */
  async #measure(event: () => Promise<void>): Promise<Record<"dueTasksMs" | "cancelsMs", number[]>> {
    const { crew } = this.#cell;
    const first = this.#dueAtMs.length;
    const over = new AbortController();
    const run = async (): Promise<void> => {
      await sleep(MARGIN_MS);
      await event();
      await sleep(MARGIN_MS);
    };
    const [cancelsMs] = await Promise.all([
      this.#cancelUntil(over.signal),
      this.#makeDueUntil(over.signal),
      run().finally(() => over.abort()),
    ]);
    const count = this.#dueAtMs.length;
    await waitUntil("the last due task", () => crew.handled >= count, PATIENCE_MS);
    const runs = this.#dueAtMs.map((_, n) => sum(crew.meters.map((meter) => Number(meter.has(n)))));
    if (crew.handled > count || runs.some((each) => each !== 1))
      throw new Error(`expected one run of each of ${count} due tasks, got ${crew.handled} runs`);
    const starts = crew.times("starts");
    return { cancelsMs, dueTasksMs: this.#dueAtMs.map((atMs, n) => starts[n]! - atMs).slice(first) };
  }

  async #makeDueUntil(over: AbortSignal): Promise<void> {
    for (; !over.aborted && this.#dueAtMs.length < PROBES_MAX; await sleep(PROBE_EVERY_MS)) {
      const dueAtMs = Date.now();
      await this.#cell.write([{ n: this.#dueAtMs.push(dueAtMs) - 1, dueAtMs }]);
    }
  }

  /** Returns the time of each cancel. */
  async #cancelUntil(over: AbortSignal): Promise<number[]> {
    const client = createClient({ node: this.#cell.urls, timeoutMs: PATIENCE_MS });
    await using _ = { [Symbol.asyncDispose]: () => client.close() };
    const timesMs: number[] = [];
    for (; !over.aborted; await sleep(PROBE_EVERY_MS)) {
      const beganMs = performance.now();
      await this.#cell.cancelNext(client);
      timesMs.push(performance.now() - beganMs);
    }
    return timesMs;
  }
}
