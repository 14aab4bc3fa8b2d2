import { expect, test } from "bun:test";
import { join } from "node:path";
import { createClient } from "../../../src/sdk/client/index.ts";
import { PaymentCell } from "../../system/releases/cell.ts";
import { sharedServers, TEST_TIMING } from "../../support/cluster-servers.ts";

const module = join(import.meta.dir, "heap-tasks.ts");
const defaults = Object.fromEntries(Object.keys(TEST_TIMING).map((name) => [name, undefined]));
/** The last runs are kept in two maps of 50,000. This many keys stop just before both are full. */
const KEYS_PER_ROUND = 49_990;
const ROUNDS = 21;

/** Runs a task for each of a million keys on one node, and returns its live heap after each round. */
async function measureHeaps(coalesce: boolean): Promise<number[]> {
  await using cell = await PaymentCell.open(`coalesce-heap-${coalesce}`, await sharedServers());
  await cell.admin.createTopic(cell.name, 6);
  const variables = { COALESCE: String(coalesce) };
  const node = cell.start("n1", { module, options: { ...defaults, singleNode: true }, variables });
  await cell.waitFor("the cell", () => cell.isReady(node));
  const client = createClient({ kafkaBrokers: cell.servers!.kafka.brokers });
  try {
    for (let round = 1; round <= ROUNDS; round++) {
      const tasks = Array.from({ length: KEYS_PER_ROUND }, (_, i) => ({ payload: {}, key: `user-${round}-${i}` }));
      await client.sendMany(cell.name, tasks);
      await cell.settled();
      await client.send(cell.name, { round }, { key: "measure" });
      await cell.waitFor("the measurement", () => cell.paid().length === round);
    }
  } finally {
    await client.close();
  }
  return (cell.paid() as unknown as { heapBytes: number }[]).map(({ heapBytes }) => heapBytes);
}

test("on a real node, `coalesce` adds at most 40 MB for a million keys", async () => {
  const plain = await measureHeaps(false);
  const added = (await measureHeaps(true)).map((bytes, round) => bytes - plain[round]!);
  console.log(`added MB, by round: ${added.map((bytes) => (bytes / 1e6).toFixed(1)).join(" ")}`);
  expect(Math.max(...added)).toBeWithin(1_000_000, 40_000_000);
}, 900_000);
