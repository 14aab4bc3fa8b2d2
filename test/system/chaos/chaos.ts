/**
 * `bun run chaos --minutes 20 --seed 1 --json` uses all features on a real cluster while faults happen, and accounts
 * for every task. The exit code is 0 only if the run is clean. docs/internals/testing.md describes it.
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { compileNodes } from "../../support/compiled-nodes.ts";
import { Random } from "../simulation/random.ts";
import { drawPlan, FAULTS, type Step } from "./faults.ts";
import { HEALTHY_TOPIC } from "./features.ts";
import type { Standstill, ChaosVerdict } from "./judge.ts";
import { ChaosRun } from "./run.ts";

const EXAMPLES = 5;
const TRACED_MAX = 200;

const { values } = parseArgs({
  options: {
    minutes: { type: "string", default: "3" },
    seed: { type: "string", default: "1" },
    rate: { type: "string", default: "200" }, // tasks per second
    coordinator: { type: "string", default: "zookeeper" }, // or "kafka": then no ZooKeeper runs
    faults: { type: "string" }, // steps instead of the seed's plan: "node-kill,broker-restart+node-pause"
    remember: { type: "string" }, // a small dedup window, such as 100
    compiled: { type: "boolean", default: false }, // the nodes are machine code, with their handlers compiled in
    nodejs: { type: "boolean", default: false }, // one of the three nodes runs on Node.js
    json: { type: "boolean", default: false },
    keep: { type: "boolean", default: false },
  },
});
const minutes = Number(values.minutes);
const seed = Number(values.seed);
const rate = Number(values.rate);
const given = values.faults?.split(",").map((step) => step.split("+"));
if (!(minutes > 0 && Number.isFinite(minutes))) refuse(`--minutes: expected a number above 0, got ${values.minutes}`);
if (!Number.isSafeInteger(seed)) refuse(`--seed: expected a whole number, got ${values.seed}`);
if (!(rate > 0 && Number.isFinite(rate))) refuse(`--rate: expected a number above 0, got ${values.rate}`);
const remember = values.remember === undefined ? undefined : Number(values.remember);
if (remember !== undefined && !(Number.isSafeInteger(remember) && remember > 0))
  refuse(`--remember: expected a whole number above 0, got ${values.remember}`);
const { coordinator, nodejs } = values;
if (coordinator !== "zookeeper" && coordinator !== "kafka")
  refuse(`--coordinator: expected zookeeper or kafka, got ${coordinator}`);
const kinds = Object.keys(FAULTS[coordinator]);
for (const name of given?.flat() ?? [])
  if (!kinds.includes(name)) refuse(`--faults: expected some of ${kinds.join(", ")}, got ${name}`);

const plan = given ?? drawPlan(FAULTS[coordinator], minutes, new Random(seed).split("plan"));
await using _compiled = values.compiled ? await compileNodes([join(import.meta.dir, "task-module.ts")]) : null;
const folder = mkdtempSync(join(tmpdir(), "vouch-chaos-"));
const run = new ChaosRun(folder, { seed, rate, coordinator, remember, nodejs });
run.say(`files are in ${folder}; the plan is ${plan.map((step) => step.join("+")).join()}`);
const verdict = await run.carryOut(plan, minutes * 60_000);
const clean = verdict.clean && run.troubles.length === 0;
const isKept = !clean || values.keep;
const violations = Object.entries(verdict.violations);
const standstills = Object.fromEntries(
  Object.entries(verdict.standstills).map(([topic, each]) => [topic, shown(each)]),
);
const report = {
  clean,
  seed,
  rate,
  coordinator,
  remember,
  compiled: values.compiled,
  nodejs,
  seconds: Math.round(performance.now() / 1_000),
  acknowledged: verdict.acknowledged,
  ...Object.fromEntries(violations.map(([name, tasks]) => [name, tasks.length])),
  stalls: verdict.stalls,
  longestStandstillSeconds: standstills[HEALTHY_TOPIC]?.seconds,
  longestStandstillFrom: standstills[HEALTHY_TOPIC]?.from,
  longestStandstillFaults: standstills[HEALTHY_TOPIC]?.faults,
  standstills,
  drainsWithLongHandlers: verdict.drainsWithLongHandlers,
  sparedHandlers: verdict.sparedHandlers,
  earlyAfterKill: verdict.earlyAfterKill,
  examples: Object.fromEntries(
    violations.flatMap(([name, tasks]) => (tasks.length > 0 ? [[name, tasks.slice(0, EXAMPLES)]] : [])),
  ),
  troubles: run.troubles,
  confirmedPauses: verdict.confirmedPauses,
  decisions: verdict.decisions,
  policies: verdict.policies,
  failures: verdict.failures,
  remedies: verdict.remedies,
  neverOccurred: verdict.neverOccurred,
  outcomes: verdict.outcomes,
  features: verdict.features,
  batchCalls: verdict.batchCalls,
  faultsAlone: coverage(run.met.filter((step) => step.length === 1)),
  faultsInPairs: coverage(run.met.filter((step) => step.length > 1)),
  folder: isKept ? folder : null,
};
if (isKept) {
  writeFileSync(join(folder, "report.json"), JSON.stringify(report, null, 2));
  writeFileSync(join(folder, "violations.log"), traces(verdict));
} else rmSync(folder, { recursive: true });
console.log(JSON.stringify(report, null, values.json ? 0 : 2));
process.exitCode = clean ? 0 : 1;

function refuse(message: string): never {
  console.error(message);
  process.exit(2);
}

function shown({ from, to, faults }: Standstill): { seconds: number; from: Date; faults: string[] } {
  return {
    seconds: (to - from) / 1_000,
    from: new Date(from),
    faults: faults.map(({ name, hit }) => `${name} (${hit})`),
  };
}

function coverage(steps: readonly Step[]): { met: string[]; notMet: string[] } {
  const met = new Set(steps.flat());
  return { met: kinds.filter((kind) => met.has(kind)), notMet: kinds.filter((kind) => !met.has(kind)) };
}

/** The history of each bad task, with times as in the timeline and in the nodes' logs. */
function traces({ violations: found }: ChaosVerdict): string {
  const lines = Object.entries(found).flatMap(([name, tasks]) =>
    tasks
      .slice(0, TRACED_MAX)
      .flatMap((task) => [
        `${name}: task ${task}`,
        ...run.record
          .historyOf(task)
          .map(({ at, ...event }) => `  ${new Date(at).toISOString()}  ${JSON.stringify(event)}`),
      ]),
  );
  return lines.map((line) => `${line}\n`).join("");
}
