/** `bun worker.ts PEER`: one worker of a peer, with the handlers that `tasks.ts` gives Vouch. It loads only that peer. */
import type { EachBatchPayload, KafkaMessage } from "kafkajs";
import type { Pool } from "pg";
import { type Attempt, BATCH, ownWork, type Payload, PER_SECOND, POOL_SIZE, topicOf } from "./work.ts";

/** graphile-worker finds a job that is due, or whose key is free, only by polling. So it polls often if there are such. */
const POLL_MS = { often: 10, usual: 2_000 };

const { job, record, handle } = ownWork();
const pool = job.topics.includes("postgres")
  ? new (await import("pg")).Pool({ connectionString: job.postgresUrl, max: POOL_SIZE })
  : undefined;

async function run(feature: string, payload: Payload, attempt: Attempt): Promise<void> {
  if (feature === "postgres") return writeOnce(pool!, payload);
  if (feature !== "http") return handle(payload, attempt);
  await (await fetch(job.serviceUrl, { method: "POST", body: JSON.stringify(payload) })).text();
}

/** Does what `postgresTasks` does: records the task in the transaction of its effect. */
async function writeOnce(connections: Pool, payload: Payload): Promise<void> {
  const tx = await connections.connect();
  try {
    await tx.query("BEGIN");
    const done = await tx.query("INSERT INTO done VALUES ($1) ON CONFLICT DO NOTHING", [`${job.name}/${payload.n}`]);
    if (done.rowCount === 1) await tx.query("INSERT INTO effects VALUES ($1)", [payload.n]);
    record(payload);
    await tx.query("COMMIT");
  } finally {
    tx.release();
  }
}

/** Each function starts a worker, and returns the function that stops it. */
const PEERS: Readonly<Record<string, () => Promise<() => Promise<unknown>>>> = {
  async bullmq() {
    const { Queue, UnrecoverableError, Worker } = await import("bullmq");
    const connection = { host: "127.0.0.1", port: job.redisPort! };
    const workers = job.topics.map((feature) => {
      const queue = new Queue(topicOf(job, feature), { connection });
      const send: Attempt["send"] = (all) => queue.addBulk(all.map((data) => ({ name: "task", data })));
      const errors = { Retriable: Error, Final: UnrecoverableError };
      const limit = feature === "rate" ? { limiter: { max: PER_SECOND / 10, duration: 100 } } : {};
      return new Worker<Payload>(
        queue.name,
        ({ data, attemptsMade }) => run(feature, data, { isFirst: attemptsMade === 0, send, ...errors }),
        { connection, concurrency: feature === "postgres" ? POOL_SIZE : job.slots, ...limit },
      );
    });
    return () => Promise.all(workers.map((worker) => worker.close()));
  },

  async graphile() {
    const { Logger, run: start } = await import("graphile-worker");
    const hasKeys = job.topics.includes("order") || job.topics.includes("per-key");
    // Its settings for speed. A local queue would run the jobs of one key at the same time.
    const batches = { localQueue: { size: job.slots + 1 }, completeJobBatchDelay: 0, failJobBatchDelay: 0 };
    const runner = await start({
      connectionString: job.postgresUrl!,
      schema: job.name,
      concurrency: hasKeys ? POOL_SIZE : job.slots,
      maxPoolSize: POOL_SIZE,
      pollInterval: hasKeys || job.topics.includes("delayed") ? POLL_MS.often : POLL_MS.usual,
      noHandleSignals: true,
      logger: new Logger(() => () => {}),
      preset: { worker: hasKeys ? {} : batches },
      taskList: Object.fromEntries(
        job.topics.map((identifier) => [
          identifier,
          (payload, helpers) =>
            run(identifier, payload as Payload, {
              isFirst: helpers.job.attempts === 1,
              send: (all) => helpers.addJobs(all.map((each) => ({ identifier, payload: each }))),
              Retriable: Error,
              Final: Error,
            }),
        ]),
      ),
    });
    return () => runner.stop();
  },

  async kafkajs() {
    const { Kafka, logLevel } = await import("kafkajs");
    await import("../harness/calm-kafkajs.ts");
    const kafka = new Kafka({ brokers: [job.brokers!], logLevel: logLevel.NOTHING });
    const consumer = kafka.consumer({ groupId: job.name, heartbeatInterval: 1_000, maxWaitTimeInMs: 1_000 });
    const producer = kafka.producer();
    const payloadOf = ({ value }: KafkaMessage): Payload => JSON.parse(String(value)) as Payload;
    const eachBatch = async ({ batch: { topic, messages } }: EachBatchPayload): Promise<void> => {
      const feature = topic.slice(job.name.length + 1);
      if (feature === "batch") return runInBatches(messages.map(payloadOf));
      const send: Attempt["send"] = (all) =>
        producer.send({ topic, messages: all.map((each) => ({ value: JSON.stringify(each) })) });
      const attempt = { isFirst: true, send, Retriable: Error, Final: Error };
      // The messages of a lane run one after another. Those with one key share a lane.
      const lanes = Map.groupBy(messages, ({ key }, index) => key?.toString() ?? index % job.slots);
      const runLane = async (lane: readonly KafkaMessage[]): Promise<void> => {
        for (const message of lane) await run(feature, payloadOf(message), attempt);
      };
      await Promise.all([...lanes.values()].map(runLane));
    };
    await Promise.all([consumer.connect(), producer.connect()]);
    await consumer.subscribe({ topics: job.topics.map((feature) => topicOf(job, feature)), fromBeginning: true });
    await consumer.run({ partitionsConsumedConcurrently: 6, eachBatch });
    return () => consumer.disconnect();
  },
};

async function runInBatches(payloads: readonly Payload[]): Promise<void> {
  const waits = [];
  for (let first = 0; first < payloads.length; first += BATCH.size) {
    for (const payload of payloads.slice(first, first + BATCH.size)) record(payload);
    waits.push(Bun.sleep(BATCH.ms));
  }
  await Promise.all(waits);
}

const starting = PEERS[process.argv[2]!]!();
process.on("SIGTERM", () => void starting.then((stop) => stop()).finally(() => process.exit(0)));
await starting;
