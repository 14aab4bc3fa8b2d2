/** Runs seeds in several processes. When a process crashes or hangs, only its seed fails, and a new process goes on. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { seededBugs } from "./mutations/list.ts";
import type { SeedResult } from "./seed-result.ts";
import type { Answer, Job } from "./serve-seeds.ts";

/** After this many seeds a new process takes over, so that memory leaks cannot add up. */
const SEEDS_PER_PROCESS_MAX = 4_000;
/** Collecting garbage less often saves a tenth of the time. */
const HEAP = { BUN_JSC_largeHeapSize: String(256 * 1_024 * 1_024) };
const STDERR_CHARS_MAX = 4_000;

export interface SeedFailure {
  readonly seed: number;
  readonly invariant: string;
  readonly message: string;
}

export type SeedOutcome = { readonly result: SeedResult } | { readonly failure: SeedFailure };

interface PoolOptions {
  readonly workers: number;
  /** Real time for one seed, including the start of its process. */
  readonly seedMsMax: number;
  readonly mutation?: string | undefined;
  readonly command?: readonly string[];
}

const HERE = import.meta.dir;

function commandOf({ command, mutation }: PoolOptions): string[] {
  if (command !== undefined) return [...command];
  const preload = mutation === undefined ? [] : ["--preload", join(HERE, "mutations/plugin.ts")];
  return [process.execPath, ...preload, join(HERE, "worker.ts")];
}

function serializeMutation(mutation: string): string {
  const bug = seededBugs.find(({ id }) => id === mutation);
  if (bug === undefined) throw new Error(`expected a bug of mutations/list.ts, got ${mutation}`);
  return JSON.stringify({ find: bug.find, replace: bug.replace });
}

class Worker {
  isOver = false;
  #seeds = 0;
  #onAnswer: (answer: Answer) => void = () => {};
  readonly #seedMsMax: number;
  readonly #child: Bun.Subprocess<"ignore", "ignore", "pipe">;

  constructor(options: PoolOptions) {
    const { mutation } = options;
    this.#seedMsMax = options.seedMsMax;
    this.#child = Bun.spawn(commandOf(options), {
      env: {
        ...HEAP,
        ...process.env,
        ...(mutation === undefined ? {} : { SIMULATION_MUTATION: serializeMutation(mutation) }),
      },
      stdio: ["ignore", "ignore", "pipe"],
      serialization: "json",
      ipc: (answer: Answer) => this.#onAnswer(answer),
    });
    void this.#watch();
  }

  async #watch(): Promise<void> {
    const stderr = await new Response(this.#child.stderr).text();
    const code = await this.#child.exited;
    this.isOver = true;
    const message = `its process ended with ${this.#child.signalCode ?? code}: ${stderr.trim().slice(-STDERR_CHARS_MAX)}`;
    this.#onAnswer({ invariant: "crash", message });
  }

  async run(job: Job): Promise<SeedOutcome> {
    const { promise, resolve } = Promise.withResolvers<Answer>();
    this.#onAnswer = resolve;
    const began = this.#clockMs();
    const timer = setInterval(() => {
      if (this.#clockMs() - began < this.#seedMsMax) return;
      resolve({ invariant: "hang", message: `no result after ${this.#seedMsMax / 1_000} s` });
      this.end();
    }, this.#seedMsMax / 4);
    this.#child.send(job);
    const answer = await promise;
    clearInterval(timer);
    if (++this.#seeds >= SEEDS_PER_PROCESS_MAX) this.end();
    return "result" in answer ? answer : { failure: { seed: job.seed, ...answer } };
  }

  /** On Linux this clock stands still while the process waits for a core. So a busy machine makes no seed hang. */
  #clockMs(): number {
    try {
      const waitedNs = Number(readFileSync(`/proc/${this.#child.pid}/schedstat`, "utf8").split(" ")[1]);
      return performance.now() - waitedNs / 1e6;
    } catch {
      return performance.now();
    }
  }

  end(): void {
    this.isOver = true;
    this.#child.kill("SIGKILL");
  }
}

export async function runSeeds(
  options: PoolOptions,
  next: () => Job | null,
  onOutcome: (outcome: SeedOutcome) => void,
): Promise<void> {
  const work = async (): Promise<void> => {
    let worker: Worker | null = null;
    for (let job = next(); job !== null; job = next()) {
      if (worker === null || worker.isOver) worker = new Worker(options);
      onOutcome(await worker.run(job));
    }
    worker?.end();
  };
  await Promise.all(Array.from({ length: options.workers }, work));
}
