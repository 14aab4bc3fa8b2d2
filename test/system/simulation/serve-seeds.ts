/** The worker's side of pool.ts: receives seeds from the parent process, runs them, and sends the results back. */
import type { SeedOptions, SeedResult } from "./seed-result.ts";

export interface Job {
  readonly seed: number;
  readonly options: SeedOptions;
  /** Runs the seed twice: both runs must give the same history (X4). */
  readonly isTwice?: boolean;
}

export type Answer = { readonly result: SeedResult } | { readonly invariant: string; readonly message: string };

type RunSeed = (seed: number, options: SeedOptions) => SeedResult;

function answerTo(run: RunSeed, { seed, options, isTwice }: Job): Answer {
  try {
    const result = run(seed, options);
    if (isTwice !== true || result.violation !== null) return { result };
    const again = run(seed, options);
    if (again.hash === result.hash) return { result };
    const message = `one seed gave two histories: ${result.hash}, then ${again.hash}`;
    return { result: { ...result, violation: { invariant: "X4", message, at: result.virtualMs } } };
  } catch (error) {
    return { invariant: "crash", message: error instanceof Error ? (error.stack ?? error.message) : String(error) };
  }
}

export function serve(run: RunSeed, ready: Promise<void>): void {
  const answer = async (job: Job): Promise<void> => {
    await ready;
    process.send?.(answerTo(run, job));
  };
  process.on("message", (job: Job) => void answer(job));
  process.on("disconnect", () => process.exit(0));
}
