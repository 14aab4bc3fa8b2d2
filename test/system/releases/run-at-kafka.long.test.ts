/** Delayed tasks on real nodes with Kafka. The last release starts each record of a due partition at once (R23c). */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { PartitionReader } from "../../../src/backends/task-log/partition-reader.ts";
import { createClient } from "../../../src/sdk/client/index.ts";
import { parseRunAt } from "../../../src/tasks/records/later.ts";
import { sharedServers } from "../../support/cluster-servers.ts";
import { LAST_RELEASE, PaymentCell, TODAY } from "./cell.ts";

const module = join(import.meta.dir, "timed-tasks.ts");
const DELAY_MS = 3_000;
const APART_MS = 50;

async function hasMovedEarly({ name, log }: PaymentCell): Promise<boolean> {
  const later = { name: `${name}.later`, topic: log.journal(`${name}.later`) };
  await using _ = { [Symbol.asyncDispose]: () => later.topic.close() };
  const { logStart, logEnd } = await later.topic.ends(1);
  const parts = await Array.fromAsync(new PartitionReader(later, 1).readRange(logStart, logEnd));
  return parts.some(({ records }) => records.some((record) => record.timestampMs < parseRunAt(record)));
}

test("no delayed task starts early when the last release joins, leaves, or replaces all nodes", async () => {
  await using cell = await PaymentCell.open("run-at-rollback", await sharedServers());
  const old = await cell.checkOut(LAST_RELEASE);
  await cell.admin.createTopic(cell.name, 2);
  const start = async (root: string, ...nodeIds: string[]): Promise<void> => {
    const nodes = nodeIds.map((nodeId) => cell.start(nodeId, { module, root }));
    for (const node of nodes) await cell.waitFor("the new node", () => cell.isReady(node));
    await Bun.sleep(DELAY_MS + 1_000);
  };
  const client = createClient({ kafkaBrokers: cell.servers!.kafka.brokers });
  const runAts = new Map<string, number>();
  const sends: Promise<unknown>[] = [];
  const sender = setInterval(() => {
    const [id, runAt] = [`pay-${runAts.size}`, Date.now() + DELAY_MS];
    runAts.set(id, runAt);
    sends.push(client.send(cell.name, id, { id, runAt }));
  }, APART_MS);
  await using _ = { [Symbol.asyncDispose]: () => (clearInterval(sender), client.close()) };

  await start(TODAY, "n1", "n2");
  await cell.waitFor("an early move", () => hasMovedEarly(cell));
  await start(old, "n3");
  const oldNode = cell.nodes.pop()!;
  oldNode.kill("SIGTERM");
  await oldNode.exited;
  await Bun.sleep(DELAY_MS);
  // These start while the others stop, as in a deployment that replaces all nodes at once.
  await Promise.all([cell.stop("SIGTERM"), start(old, "n3", "n4")]);
  clearInterval(sender);
  await Promise.all(sends);

  await cell.settled([...runAts.keys()]);
  const runs = cell.paid() as unknown as readonly { id: string; atMs: number }[];
  expect(runs.filter(({ id, atMs }) => atMs < runAts.get(id)!)).toEqual([]);
  expect(runs).toHaveLength(runAts.size);
});
