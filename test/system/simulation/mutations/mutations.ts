/**
 * `bun run mutations [--json] [id or rule...]` puts each bug of `list.ts` into the product, and runs the simulation
 * until an invariant is violated, or else the bug's `coreTest`. Exit code 1: a bug was not found.
 *
 * `--table` writes `test/system/simulation/mutations/found-by.md`.
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { runSeeds } from "../pool.ts";
import { addOutcome, readGitCommit, newSummary } from "../summary.ts";
import { seededBugs, type SeededBug } from "./list.ts";

const ROOT = join(import.meta.dir, "../../../..");
const TABLE = join(import.meta.dir, "found-by.md");
const AT_ONCE = 2;
const SEEDS_MAX = 500;
const SEED_MS_MAX = 60_000;
const LOST_MAX = 20;
const NO_FINDING: ReadonlySet<string> = new Set(["crash", "hang", "checker", "X4"]);

interface Finding {
  readonly seed: number;
  readonly invariant: string;
}

const BY_CORE_TEST = { invariant: "core test", seed: "none" } as const;
type Finder = Finding | typeof BY_CORE_TEST;

async function firstViolation(
  { overrides }: SeededBug,
  [from, end]: readonly [number, number],
  mutation?: string,
): Promise<Finding | null> {
  const summary = newSummary();
  const found: Finding[] = [];
  let seed = from;
  await runSeeds(
    { workers: 1, seedMsMax: SEED_MS_MAX, mutation },
    () =>
      found.length > 0 || summary.violations >= LOST_MAX || seed >= end
        ? null
        : { seed: seed++, options: { overrides } },
    (outcome) => {
      const failure = addOutcome(summary, outcome);
      if (failure !== null && !NO_FINDING.has(failure.invariant)) found.push(failure);
    },
  );
  return found[0] ?? null;
}

/** The file must pass without the bug. With it, an expectation must fail: a file that does not load proves nothing. */
async function failsCoreTest(bug: SeededBug): Promise<boolean> {
  const run = async (...flags: string[]): Promise<Bun.$.ShellOutput> =>
    Bun.$`${process.execPath} test --timeout=${SEED_MS_MAX} ${flags} ./test/core/${bug.coreTest}.test.ts`
      .cwd(ROOT)
      .env({ ...process.env, NO_COLOR: "1", SIMULATION_MUTATION: JSON.stringify(bug) })
      .quiet()
      .nothrow();
  const { stderr } = await run("--preload", join(import.meta.dir, "plugin.ts"));
  return stderr.includes("error: expect(") && (await run()).exitCode === 0;
}

const clean = new Map<string, Promise<boolean>>();

function isClean(bug: SeededBug, seed: number): Promise<boolean> {
  const key = `${seed} ${JSON.stringify(bug.overrides)}`;
  let known = clean.get(key);
  if (known === undefined) {
    known = firstViolation(bug, [seed, seed + 1]).then((found) => found === null);
    clean.set(key, known);
  }
  return known;
}

/** `hint`: the seed that found the bug the last time, which is tried first. */
async function find(bug: SeededBug, hint: number | undefined): Promise<Finder | null> {
  if (bug.coreTest !== undefined) return (await failsCoreTest(bug)) ? BY_CORE_TEST : null;
  const ranges: (readonly [number, number])[] = hint === undefined ? [] : [[hint, hint + 1]];
  for (const [start, end] of [...ranges, [0, SEEDS_MAX] as const]) {
    for (let from = start; ;) {
      const found = await firstViolation(bug, [from, end], bug.id);
      if (found === null) break;
      if (await isClean(bug, found.seed)) return found;
      from = found.seed + 1;
    }
  }
  return null;
}

async function seedsOfTable(): Promise<ReadonlyMap<string, number>> {
  const rows = (await Bun.file(TABLE).text()).matchAll(/^\| (\S+) .*\| +(\d+) +\|$/gm);
  return new Map([...rows].map(([, id, seed]) => [id!, Number(seed)]));
}

async function tableOf(findings: ReadonlyMap<string, Finder | null>): Promise<string> {
  const rows = seededBugs.map(({ id, bug }) => {
    const { invariant, seed } = findings.get(id) ?? { invariant: "MISSED", seed: "" };
    return `| ${id} | ${bug} | ${invariant} | ${seed} |`;
  });
  return `# Seeded bugs, and what finds them

\`bun run mutations --table\` writes this page; it was made at commit ${await readGitCommit()}. Each bug is one changed line of the product. The simulation
runs the seed of this table, and then seed after seed from 0, until an invariant is violated.
\`bun run simulate --mutation ID --from SEED --seeds 1\` tells the story.

| bug | what is wrong | found by | seed |
| --- | --- | --- | --- |
${rows.join("\n")}
`;
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { json: { type: "boolean", default: false }, table: { type: "boolean", default: false } },
});
const startedAt = performance.now();
const chosen = seededBugs.filter(({ id }) => {
  const rule = id.slice(0, id.indexOf("-"));
  return positionals.length === 0 || positionals.some((name) => name === id || name.toLowerCase() === rule);
});
const hints = await seedsOfTable();
const findings = new Map<string, Finder | null>();
const left = [...chosen];
const work = async (): Promise<void> => {
  for (let bug = left.shift(); bug !== undefined; bug = left.shift()) {
    const found = await find(bug, hints.get(bug.id));
    findings.set(bug.id, found);
    console.error(`${bug.id.padEnd(26)} ${found === null ? "MISSED" : `${found.invariant}, seed ${found.seed}`}`);
  }
};
await Promise.all(Array.from({ length: AT_ONCE }, work));
if (values.table) await Bun.write(TABLE, await tableOf(findings));
const missed = chosen.filter(({ id }) => findings.get(id) === null).map(({ id }) => id);
const seconds = Math.round((performance.now() - startedAt) / 1_000);
const summary = { mutations: chosen.length, found: chosen.length - missed.length, missed, seconds };
console.log(JSON.stringify(summary, null, values.json ? 0 : 2));
process.exitCode = missed.length === 0 && chosen.length > 0 ? 0 : 1;
