import { Glob } from "bun";
import { type AnyCase, definedCases } from "./harness/case.ts";

async function load(pattern: string): Promise<readonly AnyCase[]> {
  const before = definedCases.length;
  for (const file of [...new Glob(pattern).scanSync(import.meta.dir)].sort()) await import(`./${file}`);
  return definedCases.slice(before);
}

/** Tasks that must not be delayed by the failures of other tasks. */
const schedulerCases = await load("scheduler/*.cases.ts");
const otherCases = await load("**/*.cases.ts");

export const cases: readonly AnyCase[] = [...otherCases, ...schedulerCases];

function named(names: string): readonly AnyCase[] {
  return names.split(/\s+/).map((name) => {
    const found = cases.filter((one) => one.name === name);
    if (found.length !== 1) throw new Error(`expected one case named ${name}, got ${found.length}`);
    return found[0]!;
  });
}

/** `test:all` runs these at their small size: the smallest forms of their kinds of fault. */
export const gateCases = named("power-cut kill-all open-transaction");

/** At full size these keep the processor busy, or measure speed or memory. The others mostly wait. */
export const busyCases = named(`kill-all kill-with-backlog large-memory false-positives quick-restarts slow-check
  large-records mixed-sizes many-partitions full-table slow-links letters-behind-backlog due-at-once computing-handlers`);

/** These need the machine for themselves until they end, or call `world.measured` before a long wait. */
export const measuringCases = named("slow-topic slow-failures cell-concurrency cell-rate");

/** At full size these take longest in their groups. The longest is first. */
export const longestCases = named(`deploys pauses troubled-topics long-drain lost-answers outage repeated-pauses
  moved-cluster repeated-kills retries-across-restarts long-backoff broker-away shutdown
  unreadable-after-crash quiet-outage refused-checks draining-node`);

/** Each case is in one group. */
export const GROUPS: Readonly<Record<string, readonly AnyCase[]>> = {
  scheduler: schedulerCases,
  busy: otherCases.filter((one) => busyCases.includes(one)),
  waiting: otherCases.filter((one) => !busyCases.includes(one)),
};
