/** Vouch and BullMQ, used through their clients and commands. Nothing here chooses a task's partition or node. */
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { Queue } from "bullmq";
import { freeListeners } from "../../../src/cli/demo/cell.ts";
import { createClient } from "../../../src/sdk/client/index.ts";
import { startRedis } from "../../compare/redis.ts";
import { startCell } from "../../harness/cell.ts";
import { Crew } from "../../harness/crew.ts";
import type { Job } from "../../harness/job.ts";
import type { Team } from "../../harness/sample.ts";
import type { Stage } from "../../harness/stage.ts";
import { statusOf, untilReady, VouchProcesses } from "../../harness/vouch-process.ts";
import type { SlowPayload } from "./work.ts";

/** BullMQ's limiter counts starts in windows. With a short one, an urgent job soon gets its turn. */
const LIMITER_MS = 100;

export interface Layout {
  readonly nodes: number;
  readonly partitions: number;
}

interface SendOptions {
  readonly runAt?: number;
  readonly key?: string;
}

export interface TaskQueue extends Team {
  send(payloads: readonly SlowPayload[], options?: SendOptions): Promise<void>;
  sendUrgent(payload: SlowPayload): Promise<void>;
  /** Limits the starts of all nodes together. Null lifts the limit. */
  limit(perSecond: number | null): Promise<void>;
  countFailed(): Promise<number>;
  rerunAll(): Promise<void>;
}

export interface Contestant {
  readonly name: string;
  /** What it starts ends with `stack`. */
  start(stage: Stage, job: Job, layout: Layout, stack: AsyncDisposableStack): Promise<TaskQueue>;
}

const vouch: Contestant = {
  name: "Vouch",
  async start(stage, job, { nodes, partitions }, stack) {
    const { name, topic } = job;
    await stage.admin.createTopic(topic, partitions);
    const listeners = Array.from({ length: nodes }, freeListeners);
    const urls = listeners.map(({ url }) => url);
    const cell = stack.use(
      startCell(stage, job, { nodes, listeners, module: join(import.meta.dir, "vouch-tasks.ts") }),
    );
    const client = stack.adopt(createClient({ kafkaBrokers: [stage.brokers] }), (own) => own.close());
    const throughNode = stack.adopt(createClient({ node: urls }), (own) => own.close());
    const commands = new VouchProcesses(mkdtempSync(join(stage.folder, "commands-")));
    return {
      ...cell,
      async begin() {
        await cell.begin();
        await Promise.all(urls.map(untilReady));
      },
      async isSettled() {
        const [own, later] = await Promise.all(
          [topic, `${topic}.later`].map((each) => stage.admin.groupOffsets(name, each)),
        );
        // Nobody commits in the first partition of `.later`.
        return [...own!, ...later!.slice(1)].every(({ committed, logEnd }) => (committed ?? 0) === logEnd);
      },
      async send(payloads, options) {
        await Promise.all(payloads.map((each) => client.send(topic, each, { ...options, id: crypto.randomUUID() })));
      },
      async sendUrgent(payload) {
        await throughNode.send(topic, payload, { id: crypto.randomUUID(), urgent: true });
      },
      limit(perSecond) {
        const how = perSecond === null ? ["--clear"] : ["--per-second", String(perSecond)];
        return commands.run(["limit", topic, ...how, "--node", urls[0]!]);
      },
      async countFailed() {
        const statuses = await Promise.all(urls.map(statusOf));
        return Math.max(...statuses.map((status) => status?.openLetters?.[topic]?.dead ?? 0));
      },
      rerunAll: () => commands.run(["rerun", topic, "--all", "--node", urls[0]!]),
    };
  },
};

/** All workers take from one queue. A job has no key. */
const bullmq: Contestant = {
  name: "BullMQ",
  async start(stage, job, { nodes }, stack) {
    const { pid, port } = await startRedis(stack);
    const queue = stack.adopt(new Queue(job.name, { connection: { host: "127.0.0.1", port } }), (own) => own.close());
    const commands = Array.from({ length: nodes }, () => [join(import.meta.dir, "bullmq-process.ts")]);
    const crew = stack.use(new Crew(stage, { ...job, redisPort: port }, commands));
    return {
      crew,
      servers: { redis: pid },
      begin: () => crew.release(),
      isSettled: async () => (await queue.getCompletedCount()) === job.tasks,
      async send(payloads, { runAt } = {}) {
        const timestamp = Date.now();
        const times = { timestamp, delay: (runAt ?? timestamp) - timestamp };
        await queue.addBulk(
          payloads.map((data) => ({ name: "task", data, opts: { ...times, jobId: crypto.randomUUID() } })),
        );
      },
      async sendUrgent(data) {
        // A job without a priority goes before all that have one, so only `lifo` can pass the backlog.
        await queue.add("task", data, { jobId: crypto.randomUUID(), lifo: true });
      },
      async limit(perSecond) {
        if (perSecond === null) await queue.removeGlobalRateLimit();
        else await queue.setGlobalRateLimit((perSecond * LIMITER_MS) / 1_000, LIMITER_MS);
      },
      countFailed: () => queue.getFailedCount(),
      rerunAll: () => queue.retryJobs({ state: "failed" }),
      [Symbol.asyncDispose]: () => crew[Symbol.asyncDispose](),
    };
  },
};

export const CONTESTANTS: readonly Contestant[] = [vouch, bullmq];
