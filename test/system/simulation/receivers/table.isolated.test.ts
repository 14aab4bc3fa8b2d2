import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { TABLE } from "./table.ts";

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
