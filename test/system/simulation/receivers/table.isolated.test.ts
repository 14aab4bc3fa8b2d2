import { beforeAll, expect, test } from "bun:test";
import { join } from "node:path";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { type Range, TABLE } from "./table.ts";

beforeAll(loadKeyHash);

const IN_GATE: ReadonlySet<string> = new Set([
  "plain, all keys, timeout, no check",
  "bulk, 200 keys, quota, a check",
  "batched, one key, timeout, a check",
]);

for (const row of TABLE)
  test(`an outage stays within its bounds: ${row.title}${IN_GATE.has(row.title) ? "" : " [long]"}`, () => {
    const cost = row.play();
    for (const count of ["dead", "parked", "waiting"] as const)
      expect(cost[count], count).toBeWithin(row[count][0], row[count][1] + 1);
    for (const most of ["effects", "requests", "healthyWait"] as const)
      expect(cost[most], most).toBeLessThanOrEqual(row[most]);
  });

test("the rows in docs/reference/automatic-retries.md are those of the table", async () => {
  const page = await Bun.file(join(import.meta.dir, "../../../../docs/reference/automatic-retries.md")).text();
  const [, , ...lines] = page
    .split("## What an outage costs")[1]!
    .split("\n")
    .filter((line) => line.startsWith("|"));
  const checks: Record<string, string[]> = { yes: ["a check"], no: ["no check"], either: ["a check", "no check"] };
  const show = ([least, most]: Range): string => (least === most ? `${most}` : `${least}–${most}`);
  expect(lines).not.toBeEmpty();
  for (const line of lines) {
    const [topic, broken, failure, check, ...costs] = line
      .slice(1, -1)
      .split("|")
      .map((cell) => cell.trim());
    for (const each of checks[check!]!) {
      const row = TABLE.find(({ title }) => title === `${topic}, ${broken}, ${failure}, ${each}`)!;
      expect(costs, row.title).toEqual([show(row.dead), show(row.parked), `${row.effects}`, `${row.healthyWait} s`]);
    }
  }
});
