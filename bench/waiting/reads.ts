/** What a cell on real Kafka reads of its waiting tasks. The nodes run in this process. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { runtimeOptions } from "../../src/node/lifecycle/node.ts";
import { type RunningNode, startRuntime } from "../../src/node/lifecycle/running-node.ts";
import { openKafkaTaskLog } from "../../src/backends/task-log/kafka/index.ts";
import type { TaskLog } from "../../src/backends/task-log/task-log.ts";
import { EmbeddedCell, tasksOf } from "../../test/support/embedded-cell.ts";
import { LaterReads } from "../../test/support/later-reads.ts";
import { startKafka } from "../../test/support/servers/kafka.ts";
import { waitUntil } from "../../test/support/servers/processes.ts";
import { BENCH_PARTITIONS, BENCH_TOPIC } from "../harness/topic.ts";

const HOST = "127.0.0.1";
const PATIENCE_MS = 900_000;
const WEEK_MS = 7 * 24 * 3_600_000;
const BATCH_RECORDS = 5_000;
const VALUE = "{}".padEnd(100);
/** The scattered tasks begin to be due after this time, and then one is due in each `APART_MS` on average. */
const LEAD_MS = 10_000;
const APART_MS = 5;

export interface Reads {
  readonly recordsReadAgain: number;
  readonly bytesPerDueTask: number;
  readonly taskBytes: number;
}

/** Counts the bytes that a broker's listener sends. */
export class CountingProxy implements Disposable {
  bytes = 0;
  port = 0;
  readonly #server = createServer({ noDelay: true });

  async listen(brokerPort: number): Promise<number> {
    this.#server.removeAllListeners("connection").on("connection", (near) => {
      const far = connect({ host: HOST, port: brokerPort, noDelay: true });
      far.on("data", ({ length }) => (this.bytes += length));
      near.on("error", () => far.destroy()).pipe(far);
      far.on("error", () => near.destroy()).pipe(near);
    });
    if (!this.#server.listening) await once(this.#server.listen(0, HOST), "listening");
    return (this.port = (this.#server.address() as AddressInfo).port);
  }

  [Symbol.dispose](): void {
    this.#server.close();
  }
}

export async function produce(log: TaskLog, count: number, dueAtMs: () => number): Promise<void> {
  const producer = log.producer();
  for (let first = 0; first < count; first += BATCH_RECORDS) {
    const length = Math.min(BATCH_RECORDS, count - first);
    const records = Array.from({ length }, () => ({ value: VALUE, headers: { "run-at": String(dueAtMs()) } }));
    await producer.send(BENCH_TOPIC, records);
  }
}

/** `waiting` tasks wait for a week while a node joins. Then `due` more tasks become due in random order. */
export async function measureReads(waiting: number, due: number): Promise<Reads> {
  await using stack = new AsyncDisposableStack();
  const proxy = stack.use(new CountingProxy());
  const { brokers } = stack.use(await startKafka({ proxied: { COUNTED: (port) => proxy.listen(port) } }));
  const cell = stack.use(await EmbeddedCell.open());
  const open = (address: string, clientId: string): TaskLog =>
    stack.adopt(openKafkaTaskLog({ brokers: [address], clientId, onWarning: console.error }), (log) => log.close());
  const log = open(brokers, "bench");
  const reader = open(`${HOST}:${proxy.port}`, "reader");
  const reads = new LaterReads();
  let executed = 0;
  const tasks = tasksOf({
    topic: BENCH_TOPIC,
    execute: () => {
      executed++;
    },
  });
  const start = async (nodeId: string): Promise<RunningNode> => {
    const config = cell.config({
      nodeId,
      singleNode: false,
      startAt: "earliest",
      retryInPlaceMs: 1_000,
      drainTimeoutMs: 10_000,
    });
    const options = runtimeOptions(config, tasks, { logger: cell.logger });
    const node = await startRuntime({ ...options, taskLog: reads.watch(open(brokers, `vouch-${nodeId}`), reader) });
    stack.defer(async () => {
      await node.stop();
    });
    await waitUntil(`node ${nodeId} in the group`, () => node.status()!.groupJoined, PATIENCE_MS);
    return node;
  };
  const waitsAt = (node: RunningNode): boolean =>
    (node.status()!.waitingTasks[`${BENCH_TOPIC}.later`] ?? -1) >= waiting && node.status()!.core.inFlight === 0;

  await log.admin().createTopic(BENCH_TOPIC, BENCH_PARTITIONS);
  const inWeekMs = Date.now() + WEEK_MS;
  await produce(log, waiting, () => inWeekMs);
  const nodes = await Promise.all([start("a"), start("b")]);
  await waitUntil(`${waiting} waiting tasks`, () => nodes.some(waitsAt), PATIENCE_MS, 200);
  const owner = nodes.find(waitsAt)!;
  const againBefore = reads.recordsAgain;
  await start("c");
  const enough = reads.reads + 3;
  await waitUntil("the owner to keep its partition", () => reads.reads >= enough && waitsAt(owner), PATIENCE_MS);
  const recordsReadAgain = reads.recordsAgain - againBefore;

  const before = { bytes: proxy.bytes, tasks: reads.tasks, taskBytes: reads.taskBytes };
  const fromMs = Date.now() + LEAD_MS;
  await produce(log, due, () => fromMs + Math.floor(Math.random() * due * APART_MS));
  await waitUntil(`${due} executed tasks`, () => executed >= due, PATIENCE_MS, 200);
  const count = reads.tasks - before.tasks;
  const size = reads.taskBytes - before.taskBytes;
  // The owner reads each task once when it arrives. That is no cost of becoming due.
  return { recordsReadAgain, bytesPerDueTask: (proxy.bytes - before.bytes - size) / count, taskBytes: size / count };
}
