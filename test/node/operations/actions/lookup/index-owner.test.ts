/** What a node reads for a cancel while many tasks wait. */
import { expect, test } from "bun:test";
import type { AdminServices } from "../../../../../src/node/operations/admin-services.ts";
import type { NodeConfig } from "../../../../../src/config/node-config.ts";
import { runtimeOptions } from "../../../../../src/node/lifecycle/node.ts";
import { startRuntime } from "../../../../../src/node/lifecycle/running-node.ts";
import { type TaskLog, TASKS_POOL } from "../../../../../src/backends/task-log/task-log.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../../support/embedded-cell.ts";
import { waitUntil } from "../../../../support/servers/processes.ts";

const TOPIC = "reminders";
const WAITING = 600;

interface CountingNode {
  readonly services: AdminServices;
  readonly url: string;
  /** Of partition 0 of `<topic>.later`, and of the admin client. */
  readonly counts: { records: number; reads: number; logEnds: number };
}

function counting(log: TaskLog, counts: CountingNode["counts"]): TaskLog {
  return {
    consumer: (options) => log.consumer(options),
    producer: () => log.producer(),
    close: () => log.close(),
    admin() {
      const admin = log.admin();
      const logEnds = admin.logEnds.bind(admin);
      admin.logEnds = (name) => {
        if (name === `${TOPIC}.later`) counts.logEnds++;
        return logEnds(name);
      };
      return admin;
    },
    journal(name, pool) {
      const topic = log.journal(name, pool);
      if (name !== `${TOPIC}.later` || pool !== TASKS_POOL) return topic;
      const read = topic.read.bind(topic);
      topic.read = async (position, maxWaitMs, bytesMax, partition) => {
        const part = await read(position, maxWaitMs, bytesMax, partition);
        if (partition !== 0) return part;
        counts.reads++;
        counts.records += part.records.length;
        return part;
      };
      return topic;
    },
  };
}

async function startTwo(
  stack: AsyncDisposableStack,
  more: Partial<NodeConfig>,
): Promise<Record<"owner" | "other", CountingNode>> {
  const cell = stack.use(await EmbeddedCell.open());
  const runAt = String(Date.now() + 3_600_000);
  await cell.produce(
    TOPIC,
    Array.from({ length: WAITING }, (_, n) => ({ value: "{}", headers: { "task-id": `r-${n}`, "run-at": runAt } })),
    2,
  );
  const start = async (nodeId: string) => {
    const config = cell.config({ ...more, nodeId, singleNode: false });
    const options = runtimeOptions(config, tasksOf({ topic: TOPIC, execute: () => undefined }), {
      logger: cell.logger,
    });
    const counts = { records: 0, reads: 0, logEnds: 0 };
    let services!: AdminServices;
    const node = await startRuntime(
      { ...options, taskLog: counting(options.taskLog, counts) },
      (own) => (services = own),
    );
    stack.defer(async () => {
      await node.stop();
    });
    return { services, counts, url: `http://${node.httpAddress}`, status: () => node.status()! };
  };
  const nodes = await Promise.all(["a", "b"].map(start));
  const findOwner = () =>
    nodes.find(({ services }) => services.node.parts.unresolvedTasks.delayedTasks[TOPIC] === WAITING);
  const isSettled = async (): Promise<boolean> => {
    const isCommitted = (await cell.offsets(TOPIC)).every(({ committed, logEnd }) => (committed ?? 0) === logEnd);
    const [one, other] = nodes.map(({ status }) => status().core.partitions[0]?.generation);
    return isCommitted && one !== undefined && one === other && findOwner() !== undefined;
  };
  await waitUntil("all tasks to wait", isSettled, 90_000, 100);
  return { owner: findOwner()!, other: nodes.find((node) => node !== findOwner())! };
}

async function cancel({ services }: CountingNode, ids: readonly string[]): Promise<unknown> {
  const progress = services.act({ action: "cancel", topic: TOPIC, ids, by: "ann" }, new AbortController().signal);
  return (await Array.fromAsync(progress)).at(-1)!.outcomes;
}

test("the first cancel through any node asks the owner, and reads only the task's entry and the log's end", async () => {
  await using stack = new AsyncDisposableStack();
  const { owner, other } = await startTwo(stack, { httpListen: LOCAL, journalIds: "hashed" });
  for (const [n, node] of [other, owner].entries()) {
    expect(await cancel(node, [`r-${n}`])).toMatchObject({ cancelled: 1 });
    expect(node.counts.records).toBeLessThan(10);
    // Only a node's first cancel fetches the ends twice, to learn the number of partitions.
    expect(node.counts).toMatchObject({ reads: 2, logEnds: 2 });
  }
  // These take two requests to the owner.
  const many = Array.from({ length: 300 }, (_, n) => `r-${n}`);
  expect(await cancel(other, [...many, "unknown"])).toMatchObject({ cancelled: 298, "not-open": 3 });
  expect(other.services.failed.indexOf(TOPIC).index.updatedAtMs).toBe(-Infinity);
  expect((await fetch(`${owner.url}/task/entries?topic=${TOPIC}&hashes=r-1`)).status).toBe(400);
});

test("the owner cannot be asked: the node reads all waiting tasks itself, and the cancel works", async () => {
  await using stack = new AsyncDisposableStack();
  const { other } = await startTwo(stack, { httpListen: null });
  expect(await cancel(other, ["r-7"])).toMatchObject({ cancelled: 1 });
  expect(other.counts.records).toBeGreaterThanOrEqual(WAITING);
});
