/** "Topics without a key for each receiver" in docs/tasks/retries.md: the price, and its recipe. */
import { afterAll, beforeAll, expect, setDefaultTimeout, test } from "bun:test";
import { join } from "node:path";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import type { Task } from "../../../../src/tasks/definition/define.ts";
import { recipe } from "../../../project/docs/recipes.ts";
import { temporaryFolder } from "../../../support/servers/processes.ts";
import { FIRST_TOPIC, NEW_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell, PARTITIONS, readLetters } from "./default-cell.ts";
import { ERRORS } from "./outage.ts";

const ROOT = join(import.meta.dir, "../../../..");
const BROKEN_URL = "https://broken.example/";
const folder = await temporaryFolder("vouch-outage-recipe");

beforeAll(loadKeyHash);
afterAll(() => folder.remove());
setDefaultTimeout(300_000);

interface Webhook {
  readonly url: string;
  readonly sentAt: number;
}

type Define = (deliver: (webhook: Webhook) => Promise<void>) => object[];

async function importRecipe(): Promise<Define> {
  const source = recipe("keyed-deliveries.ts")
    .replace('from "vouch"', `from "${ROOT}/src/definitions.ts"`)
    .replace("export default", "export default (deliver) =>")
    .replace('"events"', `"${FIRST_TOPIC}"`)
    .replaceAll('"deliveries"', `"${NEW_TOPIC}"`);
  const path = join(folder.path, "recipe.ts");
  await Bun.write(path, source);
  return (await import(path)).default;
}

/** 3,000 events for a receiver that times out, and then one healthy event a second. */
function play(define: Define, seconds: number, hasKeys: boolean): { parked: number; healthyWaits: number[] } {
  const healthyWaits: number[] = [];
  let now = (): number => 0;
  const definitions = define(async ({ url, sentAt }) => {
    if (url !== BROKEN_URL) return void healthyWaits.push((now() - sentAt) / 1_000);
    await Bun.sleep(10_000);
    throw ERRORS.timeout();
  });
  return inDefaultCell({ definitions }, (cell) => {
    now = () => cell.now;
    for (let i = 0; i < 3_000 + seconds; i++) {
      const url = i < 3_000 ? BROKEN_URL : `https://shop-${i % 10}.example/`;
      const value = JSON.stringify({ url, sentAt: cell.now });
      cell.append(i % PARTITIONS, { key: hasKeys ? `event-${i}` : null, value, headers: {} });
      if (url !== BROKEN_URL) cell.advance(1_000);
    }
    return {
      parked: [FIRST_TOPIC, NEW_TOPIC].flatMap((topic) => readLetters(cell, "parked", topic)).length,
      healthyWaits,
    };
  });
}

test.each([
  ["without keys", false],
  ["with a key for each event", true],
])("%s, all 3,000 events are parked, and healthy ones wait about 300 s [long]", (_, hasKeys) => {
  const define: Define = (deliver) => [
    {
      topic: FIRST_TOPIC,
      onUnknown: "park",
      onError: "retry",
      execute: ({ payload }: Task<Webhook>) => deliver(payload),
    },
  ];
  const { parked, healthyWaits } = play(define, 400, hasKeys);
  expect(parked).toBe(3_000);
  expect(Math.max(...healthyWaits)).toBeWithin(270, 360);
});

test("with the recipe, five minutes park fewer than 50 events, and healthy ones wait less than 5 s [long]", async () => {
  const { parked, healthyWaits } = play(await importRecipe(), 300, false);
  expect(parked).toBeWithin(20, 50);
  expect(healthyWaits).toHaveLength(300);
  expect(Math.max(...healthyWaits)).toBeLessThan(5);
});
