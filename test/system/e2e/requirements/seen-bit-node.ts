/**
 * A node that adds one task id to its own Bloom filter only. With it, a test shows that the cell asks the filter of
 * every node (S2).
 */
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { loadNodeConfig } from "../../../../src/config/node-config.ts";
import { NodeCore } from "../../../../src/core/node.ts";
import { BatchHasher } from "../../../../src/node/hashing/batch-hasher.ts";
import { runtimeOptions } from "../../../../src/node/lifecycle/node.ts";
import { startRuntime } from "../../../../src/node/lifecycle/running-node.ts";
import { resolveTasks } from "../../../../src/tasks/loading/resolve.ts";
import { readSetting, testTasks } from "../harness/tasks.ts";
import { createCoreQueries } from "../../../../src/node/inspect/core-queries.ts";

export const SEEN_ID_ENVIRONMENT = "TEST_SEEN_ID";
export const BIT_IS_PUT = "the bit is put";

const POLL_MS = 10;

if (import.meta.main) await main(process.env[SEEN_ID_ENVIRONMENT] ?? "");

async function main(seenId: string): Promise<void> {
  const { config } = loadNodeConfig({ argv: process.argv.slice(2), environment: process.env, positionals: [] });
  const tasks = resolveTasks([{ name: "test", exported: testTasks(readSetting()) }], config);
  let core: NodeCore | null = null;
  const node = await startRuntime({
    ...runtimeOptions(config, tasks),
    core(settings, random, now) {
      const made = new NodeCore(settings, random, now);
      core = made;
      return {
        step: (event, at) => made.step(event, at),
        ...createCoreQueries(made),
      };
    },
  });
  process.once("SIGTERM", () => void node.stop());
  while (node.status()?.core.role !== "member") await Bun.sleep(POLL_MS);
  const [high, low] = await hashOf(seenId, tasks[0]!.topic, config);
  (core as NodeCore | null)?.replica.ids.testAndAddGrant(high, low);
  process.stdout.write(`${BIT_IS_PUT}\n`);
  const { clean } = await node.ended;
  process.exitCode = clean ? 0 : 3;
}

async function hashOf(
  id: string,
  name: string,
  config: { filterSeed: number; dedupEpoch: number },
): Promise<[number, number]> {
  const topic = { name, generation: 1, taskId: () => id };
  const hasher = new BatchHasher(await loadKeyHash(config.filterSeed), config.dedupEpoch, [topic]);
  const record = { offset: 0, key: null, value: null, headers: {}, timestampMs: 0 };
  const { hashes } = hasher.hash(0, 0, [record]);
  return [hashes[0]!, hashes[1]!];
}
