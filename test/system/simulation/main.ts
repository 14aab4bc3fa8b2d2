/**
 * The command `bun run simulate`. Exit code 1: a seed violated an invariant, crashed or hung. 2: the command line is
 * wrong.
 */
import { parseArgs } from "node:util";
import { seededBugs } from "./mutations/list.ts";
import { runSeeds, type SeedOutcome } from "./pool.ts";
import type { SeedOptions } from "./seed-result.ts";
import { addOutcome, readGitCommit, newSummary } from "./summary.ts";
import { FULL_SIZE } from "./swarm.ts";

const USAGE = `bun run simulate [options]: a whole cell under faults in virtual time, one seed after another
  --seeds N      how many seeds (default 200; with --minutes: as many as fit)
  --from S       the first seed (default 0)
  --minutes M    starts no seed after this time
  --workers N    processes (default 2)
  --json         the last line is the summary as one JSON object
  --trace        prints every event of each seed (default: what concerns a violation)
  --beyond       worlds beyond the promise, such as lost Kafka data together with further faults
  --full-size    cells with real limits and 50,000 tasks; a seed takes minutes
  --override J   settings of every seed in place of its own, as JSON: '{"nodes":2,"coordinator":"kafka"}'
  --mutation ID  puts this bug of mutations/list.ts into the product; the worlds are of both sets`;

const PROGRESS_MS = 5_000;
/** Each seed that is a multiple of this number runs twice. Both runs must have the same history (X4). */
const TWICE_EVERY = 25;
const VIOLATIONS_MAX = 100;

function parse() {
  const text = { type: "string" } as const;
  const flag = { type: "boolean", default: false } as const;
  const options = { seeds: text, from: text, minutes: text, workers: text, mutation: text, override: text };
  const { values } = parseArgs({ options: { ...options, json: flag, trace: flag, beyond: flag, "full-size": flag } });
  const number = (name: "seeds" | "from" | "minutes" | "workers", fallback: number): number => {
    const value = Number(values[name] ?? fallback);
    if (!(value >= 0)) throw new RangeError(`--${name}: expected a number, got "${values[name]}"`);
    return value;
  };
  return {
    ...values,
    override: JSON.parse(values.override ?? "{}") as SeedOptions["overrides"],
    seeds: number("seeds", values.minutes === undefined ? 200 : Infinity),
    from: number("from", 0),
    minutes: number("minutes", Infinity),
    workers: number("workers", 2),
  };
}

async function main(args: ReturnType<typeof parse>): Promise<number> {
  const startedAt = performance.now();
  const { beyond, from, json, mutation, trace } = args;
  const isFullSize = args["full-size"];
  const bug = seededBugs.find(({ id }) => id === mutation);
  const options: SeedOptions = {
    trace,
    ...((beyond || mutation === undefined) && { set: beyond ? "beyond" : "promise" }),
    overrides: { ...(isFullSize ? FULL_SIZE : {}), ...bug?.overrides, ...args.override },
  };
  const summary = newSummary();
  const seconds = (): number => Math.round((performance.now() - startedAt) / 1_000);
  const printOutcome = (outcome: SeedOutcome): void => {
    if ("result" in outcome) for (const line of outcome.result.story) console.log(line);
    const failure = addOutcome(summary, outcome);
    if (failure === null) return;
    const more = `${isFullSize ? " --full-size" : ""}${mutation === undefined ? "" : ` --mutation ${mutation}`}`;
    console.log(`VIOLATION in seed ${failure.seed}: ${failure.invariant}: ${failure.message}`);
    console.log(
      `  every event: bun run simulate --from ${failure.seed} --seeds 1${beyond ? " --beyond" : ""}${more} --trace`,
    );
  };

  let seed = from;
  const next = () => {
    const isOver = seed >= from + args.seeds || performance.now() >= startedAt + args.minutes * 60_000;
    if (isOver || summary.violations >= VIOLATIONS_MAX) return null;
    return { seed, options, isTwice: seed++ % TWICE_EVERY === 0 };
  };
  const progress = setInterval(() => {
    console.error(`${seconds()} s: ${summary.seeds} seeds, ${summary.violations} violations`);
  }, PROGRESS_MS);
  const workers = Math.min(args.workers, args.seeds);
  await runSeeds({ workers, seedMsMax: isFullSize ? 1_800_000 : 180_000, mutation }, next, printOutcome);
  clearInterval(progress);

  const command = `bun run simulate ${process.argv.slice(2).join(" ")}`;
  const all = { commit: await readGitCommit(), command, from, ...summary, seconds: seconds() };
  console.log(JSON.stringify(all, null, json ? 0 : 2));
  if (!json) console.log(`V10 judged ${Math.round((100 * summary.judged) / (summary.runs || 1))} % of the starts`);
  if (!json) console.log(`${summary.seeds} seeds, ${summary.violations} violations, digest ${summary.digest}`);
  return summary.violations === 0 ? 0 : 1;
}

let args: ReturnType<typeof parse> | null = null;
try {
  args = parse();
} catch (error) {
  console.error(`${error instanceof Error ? error.message : String(error)}\n${USAGE}`);
}
process.exitCode = args === null ? 2 : await main(args);
