/**
 * `bun run model [MODEL]... [--stories]`: prints the result of each search. Exits with 1 if a search has another result
 * than expected.
 */
import { parseArgs } from "node:util";
import { problemOf } from "./model.ts";
import { models, notModelled } from "./models.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { stories: { type: "boolean", default: false } },
});
const unknown = positionals.filter((wanted) => models.every(({ name }) => name !== wanted));
if (unknown.length > 0) {
  console.error(`no such model: ${unknown.join(", ")}; there are ${models.map(({ name }) => name).join(", ")}`);
  process.exit(2);
}

const secondsOf = (ms: number): string => `${(ms / 1_000).toFixed(2)} s`;
let problems = 0;
const began = performance.now();
for (const { name, claims } of models) {
  if (positionals.length > 0 && !positionals.includes(name)) continue;
  console.log(`\n${name} model`);
  for (const claim of claims) {
    const result = claim.run();
    const states = result.states.toLocaleString("en-US").padStart(10);
    console.log(`${states} states ${secondsOf(result.elapsedMs).padStart(8)}  ${claim.title}`);
    const problem = problemOf(claim, result);
    if (problem !== undefined) console.log(`UNEXPECTED: ${problem}`);
    else if (values.stories) for (const step of result.violation?.story ?? []) console.log(`    ${step}`);
    if (problem !== undefined) problems++;
  }
}
if (positionals.length === 0) {
  console.log("\nnot modelled");
  for (const [rule, reason] of Object.entries(notModelled)) console.log(`${rule.padEnd(4)} ${reason}`);
}
console.log(`\n${problems} unexpected, ${secondsOf(performance.now() - began)}`);
process.exitCode = problems === 0 ? 0 : 1;
