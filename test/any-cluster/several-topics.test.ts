import { isLater } from "../../src/core/protocol/identity.ts";
import { expect, test } from "bun:test";
import { join } from "node:path";
import { judge } from "../../src/cli/demo/proof.ts";
import type { TaskReport } from "../../src/inspect/task/task-answer.ts";
import { openKafkaTaskLog } from "../../src/task-log/kafka/index.ts";
import { type Cluster, withCluster } from "../support/cluster.ts";
import { vouch } from "../support/vouch-command.ts";

const TASK_MODULE = join(import.meta.dir, "several-topics-tasks.ts");
const PARTITIONS = { own: 3, other: 8 };
const TASKS = 3_000;
const BATCH = 500;

test("a task id in two topics is two tasks, and both run", async () => {
  await withCluster({ nodes: 0, partitions: PARTITIONS.own }, async (cluster) => {
    const brokers = [cluster.servers.kafka.brokers];
    const log = openKafkaTaskLog({ brokers, clientId: "several", onWarning: () => undefined });
    try {
      const [admin, producer] = [log.admin(), log.producer()];
      const other = `${cluster.topic}.other`;
      await admin.createTopic(other, PARTITIONS.other);
      for (let i = 0; i < 3; i++) await cluster.addNode({ tasks: TASK_MODULE, waitUntilReady: false });
      await cluster.waitFor("every partition of both topics with an owner", async () => {
        const owned = await partitionsOf(cluster);
        return (
          owned.length === 3 && owned.every((count) => count >= 3) && sum(owned) === sum(Object.values(PARTITIONS))
        );
      });

      const ids: string[] = [];
      for (let from = 0; from < TASKS; from += BATCH) {
        for (const topic of [cluster.topic, other]) {
          const batch = Array.from({ length: BATCH }, (_, index) => `order-${from + index}`);
          const value = (index: number): string => JSON.stringify(index % 2 === 0 ? {} : { topic });
          await producer.send(
            topic,
            batch.map((id, index) => ({ value: value(index), headers: { "task-id": id } })),
          );
          ids.push(...batch.map((id) => `${topic}/${id}`));
        }
      }
      await cluster.settled();
      await cluster.waitFor("every record of the other topic committed", async () => {
        return (await admin.groupOffsets(cluster.group, other)).every(({ committed, logEnd }) => committed === logEnd);
      });
      const tasks = 2 * TASKS;
      const once = { tasks, executed: tasks, executedTwice: 0, lost: 0, foreign: 0, starts: tasks };
      expect(judge(cluster.effects(), ids)).toMatchObject(once);
      expect(new Set(cluster.effects().map(({ node }) => node)).size).toBe(3);
      expect([cluster.counter("parked"), cluster.counter("dead"), cluster.counter("dropped")]).toEqual([0, 0, 0]);

      const whom = ["--zookeeper", cluster.servers.zookeeper.address, "--cell", cluster.cell];
      const ask = async (...more: string[]): Promise<TaskReport> => {
        const { out } = await vouch(["task", "order-17", "--json", ...more, ...whom]);
        return JSON.parse(out) as TaskReport;
      };
      const found = async (...more: string[]) => (await ask(...more)).records.map(({ topic, state }) => [topic, state]);
      expect((await found()).map(String).toSorted()).toEqual(
        [`${cluster.topic},executed`, `${other},executed`].toSorted(),
      );
      expect(await found("--topic", other)).toEqual([[other, "executed"]]);
    } finally {
      await log.close();
    }
  });
}, 240_000);

const sum = (numbers: readonly number[]): number => numbers.reduce((total, each) => total + each, 0);

async function partitionsOf(cluster: Cluster): Promise<number[]> {
  const statuses = [...(await cluster.statuses()).values()];
  return statuses.map(({ partitions }) => partitions.filter(({ pid }) => !isLater(pid)).length);
}
