/** Tasks that show how long the cell makes tasks wait. All have an id, and they take turns among the topics. */
import { readFileSync, writeFileSync } from "node:fs";
import type { TaskProducer } from "../../src/backends/task-log/task-log.ts";
import { waitUntil } from "../../test/support/servers/processes.ts";
import { PATIENCE_MS } from "./nodes.ts";

const EVERY_MS = 100;
/** Every second probe is due so long after it is sent, and so passes through `<topic>.later`. */
const DELAY_MS = 2_000;

/** The longest time from the sending, or from the due time, to the start. */
export interface Waits {
  readonly waitMs: number;
  readonly delayedWaitMs: number;
}

export class Probes {
  readonly #producer: TaskProducer;
  readonly #topics: readonly string[];
  readonly #runsFile: string;
  /** By the number of the probe. */
  readonly #dueAtMs: number[] = [];

  constructor(producer: TaskProducer, topics: readonly string[], runsFile: string) {
    this.#producer = producer;
    this.#topics = topics;
    this.#runsFile = runsFile;
    writeFileSync(runsFile, "");
  }

  /** Sends one probe. Resolves when it has run, with the time until then. */
  async one(): Promise<number> {
    const n = this.#dueAtMs.length;
    await this.#send(0);
    return (await this.#untilAllRan()).get(n)! - this.#dueAtMs[n]!;
  }

  /** Sends ten probes a second while `event` runs. Resolves when all have run. */
  async during(event: () => Promise<void>): Promise<Waits> {
    const first = this.#dueAtMs.length;
    const over = new AbortController();
    const isDelayed = (n: number): boolean => (n - first) % 2 === 1;
    const send = async (): Promise<void> => {
      for (; !over.signal.aborted; await Bun.sleep(EVERY_MS))
        await this.#send(isDelayed(this.#dueAtMs.length) ? DELAY_MS : 0);
    };
    // So some delayed probes are due at the very beginning of the event.
    const happen = Bun.sleep(DELAY_MS).then(event);
    await Promise.all([send(), happen.finally(() => over.abort())]);
    const starts = [...(await this.#untilAllRan())].filter(([n]) => n >= first);
    const longest = (delayed: boolean): number =>
      Math.max(...starts.filter(([n]) => isDelayed(n) === delayed).map(([n, atMs]) => atMs - this.#dueAtMs[n]!));
    return { waitMs: longest(false), delayedWaitMs: longest(true) };
  }

  #send(delayMs: number): Promise<void> {
    const dueAtMs = Date.now() + delayMs;
    const n = this.#dueAtMs.push(dueAtMs) - 1;
    const headers = { "task-id": `probe-${n}`, ...(delayMs > 0 && { "run-at": String(dueAtMs) }) };
    return this.#producer.send(this.#topics[(n >> 1) % this.#topics.length]!, [{ value: `{"n":${n}}`, headers }]);
  }

  /** Returns when each probe started. @throws if one has run twice */
  async #untilAllRan(): Promise<ReadonlyMap<number, number>> {
    const readRuns = (): [n: number, atMs: number][] =>
      readFileSync(this.#runsFile, "latin1")
        .split("\n")
        .slice(1)
        .map((line) => line.split(" ").map(Number) as [number, number]);
    await waitUntil("the last probe", () => new Map(readRuns()).size >= this.#dueAtMs.length, PATIENCE_MS, EVERY_MS);
    const runs = readRuns();
    if (runs.length > this.#dueAtMs.length)
      throw new Error(`expected one run of each of ${this.#dueAtMs.length} probes, got ${runs.length} runs`);
    return new Map(runs);
  }
}
