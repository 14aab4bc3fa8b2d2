/** One started contestant, and the ways in which rows time it. It also checks that every task has run. */
import type { Pool } from "pg";
import { type Meter, now } from "../harness/meter.ts";
import { median, percentile, sum } from "../harness/report.ts";
import { exactCpuMs } from "../harness/vouch-process.ts";
import { type Driver, expectEqual, type Kind, type NewTask, type Setting } from "./driver.ts";
import type { Feature, Payload } from "./work.ts";

const START_LIMIT_MS = 60_000;
/** A series of calls ends early after this time, but not before `CALLS_MIN`. */
const SERIES_MS = 500;
const CALLS_MIN = 10;
const COUNTING_MS = 30;
/** The clocks of two processes agree only to about this. */
export const CLOCK_SLACK_MS = 3;
const HOUR_MS = 3_600_000;

export interface Figure {
  readonly value: number;
  readonly p90?: number;
}

export interface Sizes {
  readonly rounds: number;
  /** Multiplies the number of tasks or callers in each row that has many. */
  readonly scale: number;
  /** Of a payload's text. */
  readonly bytes: number;
}

export interface Parts extends Setting, Sizes {
  readonly kind: Kind;
  readonly driver: Driver;
  /** Records the runs of the HTTP service. */
  readonly serviceMeter: Meter;
  readonly pool: Pool;
}

export interface Series {
  readonly calls: number;
  /** They call at the same time. Default: 1. */
  readonly callers?: number;
  /** The mean of a random pause before each call. With it, the series never ends early. */
  readonly gapMs?: number;
}

type TaskOptions = Omit<Payload, "n"> & Pick<NewTask, "key" | "runAt">;

export class Trial {
  readonly parts: Parts;
  readonly driver: Driver;
  round = 1;
  readonly #meters: readonly Meter[];
  readonly #text: string;
  readonly #kept = new Map<string, Promise<unknown>>();
  #stock: NewTask[] = [];
  #nextNumber = 0;
  #expectedRuns = 0;

  constructor(parts: Parts) {
    this.parts = parts;
    this.driver = parts.driver;
    this.#meters = [...parts.driver.crew.meters, parts.serviceMeter];
    this.#text = randomText(parts.bytes);
  }

  /** Rows prepare and warm up in their first round. */
  get isFirstRound(): boolean {
    return this.round === 1;
  }

  scaled(count: number): number {
    return Math.ceil(count * this.parts.scale);
  }

  /** Also reserves the numbers of its follow-ups. */
  task({ key, runAt, ...more }: TaskOptions = {}): NewTask {
    const payload = { n: this.#nextNumber, text: this.#text, ...more };
    this.#nextNumber += runsOf(payload);
    if (this.#nextNumber > this.parts.job.tasks) throw new Error("the meter has no room for more tasks");
    return {
      id: `task-${payload.n}`,
      payload,
      ...(key !== undefined && { key }),
      ...(runAt !== undefined && { runAt }),
    };
  }

  tasks(count: number, optionsOf: (index: number) => TaskOptions = () => ({})): NewTask[] {
    return Array.from({ length: count }, (_, index) => this.task(optionsOf(index)));
  }

  /** When the task's latest run began or ended. 0 if it has had none. */
  timeOf(kind: "starts" | "ends", n: number): number {
    return this.#meters.reduce((latest, meter) => Math.max(latest, meter[kind][n]!), 0);
  }

  /** Waits until the tasks and their follow-ups have run after `since`. Returns the last start. */
  async lastStart(tasks: readonly NewTask[], since = 0): Promise<number> {
    let last = 0;
    for (const { payload } of tasks)
      for (let n = payload.n; n < payload.n + runsOf(payload); n++) {
        for (const limit = now() + START_LIMIT_MS; this.timeOf("starts", n) <= since; await Bun.sleep(1))
          if (now() > limit) throw new Error(`task ${n} has not run:\n${this.driver.crew.output().slice(-3_000)}`);
        last = Math.max(last, this.timeOf("starts", n));
        this.#expectedRuns++;
      }
    return last;
  }

  /** The time from the call of `send` until the last of the tasks has started. */
  async msToStart(tasks: readonly NewTask[], send: () => Promise<unknown>): Promise<number> {
    const sentAt = now();
    await send();
    return (await this.lastStart(tasks, sentAt)) - sentAt;
  }

  sendToStart(feature: Feature, options?: TaskOptions): Promise<number> {
    const task = this.task(options);
    return this.msToStart([task], () => this.driver.send(feature, task));
  }

  /** Times a backlog, from its first send to its last start. */
  async backlog(feature: Feature, count: number, optionsOf?: (index: number) => TaskOptions): Promise<Figure> {
    const run = async (tasks: readonly NewTask[]): Promise<number> => {
      const ms = await this.msToStart(tasks, () => this.driver.sendMany(feature, tasks));
      for (const [key, own] of Map.groupBy(tasks, (task) => task.key)) if (key !== undefined) this.#assertInTurn(own);
      return ms;
    };
    if (this.isFirstRound) await run(this.tasks(this.scaled(count / 2), optionsOf));
    return { value: await run(this.tasks(this.scaled(count), optionsOf)) };
  }

  #assertInTurn(tasks: readonly NewTask[]): void {
    const runs = tasks.map(({ payload: { n } }) => ({ start: this.timeOf("starts", n), end: this.timeOf("ends", n) }));
    runs.sort((left, right) => left.start - right.start);
    const overlaps = runs.filter(({ start }, index) => start + CLOCK_SLACK_MS < (runs[index - 1]?.end ?? 0));
    expectEqual("runs that overlap another of their key", overlaps.length, 0);
  }

  /** Returns the median and p90 of what `call` returns. Its index stays below twice the number of calls. */
  async series({ calls, callers = 1, gapMs }: Series, call: (index: number) => Promise<number>): Promise<Figure> {
    let index = 0;
    const run = async (count: number): Promise<number[]> => {
      const values: number[] = [];
      const [end, endAt] = [index + count, gapMs === undefined ? now() + SERIES_MS : Infinity];
      const caller = async (): Promise<void> => {
        while (index < end && (now() < endAt || values.length < CALLS_MIN)) {
          const own = index++;
          if (gapMs !== undefined) await Bun.sleep(gapMs * (0.5 + Math.random()));
          values.push(await call(own));
        }
      };
      await Promise.all(Array.from({ length: callers }, caller));
      return values;
    };
    if (this.isFirstRound) await run(gapMs === undefined ? calls : Math.ceil(calls / 3));
    return quantiles(await run(calls));
  }

  /** Sends tasks to the topic "plain", and waits until they have run. */
  async finished(count: number, optionsOf?: (index: number) => TaskOptions): Promise<readonly NewTask[]> {
    const tasks = this.tasks(count, optionsOf);
    await this.msToStart(tasks, () => this.driver.sendMany("plain", tasks));
    await this.#untilStored();
    return tasks;
  }

  /** Sends tasks to the topic "plain" that are due in an hour. */
  async delayed(count: number): Promise<readonly NewTask[]> {
    const tasks = this.tasks(count, () => ({ runAt: Date.now() + HOUR_MS }));
    await this.driver.sendMany("plain", tasks);
    await this.#untilStored();
    return tasks;
  }

  /** Returns tasks that a round uses up. The first round makes those of all rounds. */
  async stock(count: number, make: (count: number) => Promise<readonly NewTask[]>): Promise<readonly NewTask[]> {
    if (this.isFirstRound) this.#stock = [...(await make(count * this.parts.rounds))];
    return this.#stock.splice(0, count);
  }

  /** By then the workers have stored what they did with the tasks. */
  #untilStored(): Promise<void> {
    return Bun.sleep(this.parts.kind === "vouch" ? 1_200 : 100);
  }

  /** Rows and rounds share what `make` returns. */
  keep<Value>(name: string, make: () => Promise<Value>): Promise<Value> {
    if (!this.#kept.has(name)) this.#kept.set(name, make());
    return this.#kept.get(name) as Promise<Value>;
  }

  /** The CPU time of all workers, in ms. */
  async cpuMsDuring(work: () => Promise<unknown>): Promise<number> {
    const { pids } = this.driver.crew;
    const before = sum(pids.map(exactCpuMs));
    await work();
    return sum(pids.map(exactCpuMs)) - before;
  }

  /** Sends backlogs until every worker takes a part of one. */
  async untilAllWork(): Promise<void> {
    const { crew } = this.driver;
    await crew.until("work on every worker", async () => {
      const tasks = this.tasks(300 * crew.meters.length, () => ({ ms: 20, text: "" }));
      await this.msToStart(tasks, () => this.driver.sendMany("plain", tasks));
      return crew.meters.every((meter) => tasks.some(({ payload }) => meter.has(payload.n)));
    });
    await this.acceptRuns();
  }

  /** For rows in which the number of runs is not known beforehand. */
  async acceptRuns(): Promise<void> {
    // A worker counts a run just after it has noted its start.
    await Bun.sleep(COUNTING_MS);
    this.#expectedRuns = sum(this.#meters.map(({ handled }) => handled));
  }

  /** Throws if Vouch has made a run that no row has waited for. The peers do not promise to run a task only once. */
  async assertNoOtherRuns(): Promise<void> {
    const expected = this.#expectedRuns;
    await this.acceptRuns();
    if (this.parts.kind === "vouch") expectEqual("runs", this.#expectedRuns, expected);
  }
}

export async function msOf(call: () => Promise<unknown>): Promise<number> {
  const beganAt = performance.now();
  await call();
  return performance.now() - beganAt;
}

export function quantiles(values: readonly number[]): Figure {
  return { value: median(values), p90: percentile(values, 90) };
}

/** It is random, so that no server can compress it away. */
export function randomText(length: number): string {
  return Buffer.from(crypto.getRandomValues(new Uint8Array(length)))
    .toString("base64url")
    .slice(0, length);
}

function runsOf({ chain = 0, fan = 0 }: Payload): number {
  return 1 + chain + fan;
}
