/** The peers as contestants. Their workers are in `worker.ts`. */
import { join } from "node:path";
import { type JobsOptions, Queue, QueueEvents } from "bullmq";
import { Logger, makeWorkerUtils } from "graphile-worker";
import { Redis } from "ioredis";
import { Kafka, logLevel } from "kafkajs";
import { startRedis } from "../compare/redis.ts";
import { Crew, type Runtime } from "../harness/crew.ts";
import type { Job } from "../harness/job.ts";
import { type Contestant, type Driver, expectEqual, type NewTask, type Setting } from "./driver.ts";
import { CONCURRENCY_LIMIT, type Feature, RETRY_MS, topicOf } from "./work.ts";

const BULK = { tasks: 1_000, bytes: 900_000 };
/** Redis ends a blocking call only at a tick of this rate. At its default of 10, delayed jobs start 50 ms late. */
const REDIS_HZ_FOR_DELAYS = 100;

const bullmqOn = (runtime: "Bun" | "Node.js"): Contestant => ({
  name: runtime === "Bun" ? "bullmq" : "bullmq-nodejs",
  title: runtime === "Bun" ? "BullMQ" : "BullMQ on Node.js",
  kind: "bullmq",
  async open(setting, stack) {
    const { stage, job } = setting;
    const server = await startRedis(stack);
    const redisPort = await stage.network.portFor("redis", server.port);
    const connection = { host: "127.0.0.1", port: redisPort };
    const redis = stack.adopt(new Redis(connection), (own) => own.disconnect());
    if (job.topics.includes("delayed")) await redis.config("SET", "hz", REDIS_HZ_FOR_DELAYS);
    const open = (feature: string): Queue =>
      stack.adopt(new Queue(topicOf(job, feature), { connection }), (own) => own.close());
    const queues = new Map(job.topics.map((feature) => [feature, open(feature)]));
    await queues.get("concurrency")?.setGlobalConcurrency(CONCURRENCY_LIMIT);
    const plain = queues.get("plain")!.setMaxListeners(0);
    // Listening to events costs time, so it begins with the first wait.
    let events: QueueEvents | undefined;
    stack.defer(() => events?.close());

    const optionsOf = (feature: Feature, { id, key, runAt }: NewTask): JobsOptions => ({
      jobId: id,
      ...(runAt !== undefined && { delay: Math.max(0, runAt - Date.now()) }),
      ...(feature === "retry" && { attempts: 5, backoff: RETRY_MS }),
      ...(feature === "coalesce" && { deduplication: { id: key!, keepLastIfActive: true } }),
    });
    const send = (feature: Feature, task: NewTask) =>
      queues.get(feature)!.add("task", task.payload, optionsOf(feature, task));
    const remove = async (id: string): Promise<void> => expectEqual("removed jobs", await plain.remove(id), 1);
    const executable = runtime === "Bun" ? undefined : "node";
    const crew = startWorkers("bullmq", setting, stack, { redisPort, executable });
    return {
      crew,
      serverPids: [server.pid],
      address: { connection },
      send,
      sendMany: inBulks((feature, tasks) =>
        queues
          .get(feature)!
          .addBulk(tasks.map((task) => ({ name: "task", data: task.payload, opts: optionsOf(feature, task) }))),
      ),
      async sendAndWait(task) {
        // Without `lastEventId`, it misses the end of a job that comes before its first read.
        events ??= new QueueEvents(plain.name, { connection, lastEventId: String(Date.now() - 1) }).setMaxListeners(0);
        await (await send("plain", task)).waitUntilFinished(events);
      },
      expectFinished: async (id) => expectEqual("the state", await plain.getJobState(id), "completed"),
      cancel: remove,
      reschedule: async (id, runAt) => (await plain.getJob(id))!.changeDelay(runAt - Date.now()),
      async untilDead(ids) {
        for (const id of ids) await crew.until("a failure", async () => (await plain.getJobState(id)) === "failed");
      },
      async act(action, ids) {
        const retry = async (id: string): Promise<void> =>
          (await plain.getJob(id))!.retry(action === "rerun" ? "failed" : "completed");
        await Promise.all(ids.map(action === "close" ? remove : retry));
      },
      async view(view, { id }) {
        if (view === "overview") {
          await plain.getJobCounts();
          return;
        }
        if (view === "task" || view === "search") return expectEqual("the job", (await plain.getJob(id))?.id, id);
        const jobs = await plain.getJobs(view === "finished" ? "completed" : view, 0, 49);
        expectEqual("jobs are listed", jobs.length > 0, true);
      },
    };
  },
});

const graphile: Contestant = {
  name: "graphile",
  title: "graphile-worker",
  kind: "graphile",
  async open(setting, stack) {
    const { stage, job } = setting;
    const url = new URL(job.postgresUrl!);
    url.port = String(await stage.network.portFor("postgres", Number(url.port)));
    const options = { connectionString: url.href, schema: job.name, logger: new Logger(() => () => {}) };
    const utils = stack.adopt(await makeWorkerUtils(options), async (own) => own.release());
    await utils.migrate();
    const specOf = (feature: Feature, { key, runAt }: NewTask) => ({
      ...(runAt !== undefined && { runAt: new Date(runAt) }),
      ...(key !== undefined && (feature === "coalesce" ? { jobKey: key } : { queueName: key })),
    });
    const addAll = inBulks((identifier, tasks) =>
      utils.addJobs(tasks.map((task) => ({ identifier, payload: task.payload, ...specOf(identifier, task) }))),
    );
    return {
      crew: startWorkers("graphile", setting, stack, { postgresUrl: url.href }),
      send: (feature, task) => utils.addJob(feature, task.payload, specOf(feature, task)),
      async sendMany(feature, tasks) {
        await addAll(feature, tasks);
        // With the statistics of an empty table, each fetch would sort the whole backlog.
        if (tasks.length > BULK.tasks) await utils.withPgClient((pg) => pg.query(`ANALYZE ${job.name}._private_jobs`));
      },
      async enqueue(tx, tasks) {
        for (const { payload } of tasks)
          await tx.query(`SELECT ${job.name}.add_job('outbox', $1::json)`, [JSON.stringify(payload)]);
      },
    };
  },
};

const kafkajs: Contestant = {
  name: "kafkajs",
  title: "plain kafkajs",
  kind: "kafkajs",
  async open(setting, stack) {
    const { stage, job, partitions } = setting;
    await Promise.all(job.topics.map((feature) => stage.admin.createTopic(topicOf(job, feature), partitions)));
    const kafka = new Kafka({ brokers: [stage.brokers], logLevel: logLevel.NOTHING });
    const producer = stack.adopt(kafka.producer(), (own) => own.disconnect());
    await producer.connect();
    const messageOf = ({ id, key, payload }: NewTask) => ({
      key: key ?? null,
      value: JSON.stringify(payload),
      headers: { id },
    });
    const sendMany = inBulks((feature, tasks) =>
      producer.send({ topic: topicOf(job, feature), messages: tasks.map(messageOf) }),
    );
    return {
      crew: startWorkers("kafkajs", setting, stack, { brokers: stage.brokers }),
      address: { brokers: [stage.brokers] },
      send: (feature, task) => sendMany(feature, [task]),
      sendMany,
    };
  },
};

export const PEERS: readonly Contestant[] = [bullmqOn("Bun"), graphile, kafkajs];
export const BULLMQ_ON_NODEJS: Contestant = bullmqOn("Node.js");

function startWorkers(
  peer: string,
  setting: Setting,
  stack: AsyncDisposableStack,
  { executable, ...servers }: Partial<Job> & Runtime,
): Crew {
  const commands = Array.from({ length: setting.workers }, () => [join(import.meta.dir, "worker.ts"), peer]);
  return stack.use(new Crew(setting.stage, { ...setting.job, ...servers }, commands, { executable }));
}

function inBulks(send: Driver["sendMany"]): Driver["sendMany"] {
  return async (feature, tasks) => {
    const size = Math.min(BULK.tasks, Math.floor(BULK.bytes / (tasks[0]?.payload.text?.length ?? 1)) || 1);
    for (let first = 0; first < tasks.length; first += size) await send(feature, tasks.slice(first, first + size));
  };
}
