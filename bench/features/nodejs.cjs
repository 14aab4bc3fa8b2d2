/** Runs on Node.js. Reads an order as JSON, makes one call for each of its tasks, and prints their times in ms. */
const { strictEqual } = require("node:assert");
const { once } = require("node:events");
const { json } = require("node:stream/consumers");

/** Each function returns the call. A call may return a function that cleans up, which is not timed. */
const CALLS = {
  async vouch({ call, root, node, kafkaBrokers, topic }) {
    if (call === "test") {
      const { startTestCell } = require(`${root}/lib/test.cjs`);
      return async ({ payload }) => {
        const cell = await startTestCell({ topic, onUnknown: "park", onError: "retry", execute() {} });
        strictEqual((await cell.run(topic, payload)).result, "executed");
        return () => cell.close();
      };
    }
    const client = require(`${root}/lib/client.cjs`).createClient(call === "http" ? { node } : { node, kafkaBrokers });
    return async ({ id, payload }) => {
      await client.send(topic, payload, { id });
      if (call === "wait") strictEqual((await client.wait(topic, id)).outcome, "executed");
    };
  },

  async bullmq({ call, connection, topic }) {
    const { Queue, QueueEvents, Worker } = require("bullmq");
    if (call === "test")
      return async ({ id, payload }) => {
        const [queue, worker] = [new Queue(id, { connection }), new Worker(id, async () => {}, { connection })];
        await Promise.all([once(worker, "completed"), queue.add("task", payload)]);
        return () => Promise.all([worker.close(), queue.close()]);
      };
    const queue = new Queue(topic, { connection });
    const lastEventId = String(Date.now() - 1);
    const events = call === "wait" ? new QueueEvents(topic, { connection, lastEventId }) : undefined;
    await events?.waitUntilReady();
    return async ({ id, payload }) => {
      const job = await queue.add("task", payload, { jobId: id });
      if (events !== undefined) await job.waitUntilFinished(events);
    };
  },

  async kafkajs({ brokers, topic }) {
    const { Kafka, logLevel } = require("kafkajs");
    const producer = new Kafka({ brokers, logLevel: logLevel.NOTHING }).producer();
    await producer.connect();
    return async ({ id, payload }) => {
      await producer.send({ topic, messages: [{ value: JSON.stringify(payload), headers: { id } }] });
    };
  },
};

async function main() {
  const order = await json(process.stdin);
  const call = await CALLS[order.kind](order);
  const times = [];
  for (const task of order.tasks) {
    const beganAt = performance.now();
    const cleanUp = await call(task);
    times.push(performance.now() - beganAt);
    await cleanUp?.();
  }
  process.stdout.write(JSON.stringify(times), () => process.exit(0));
}

void main();
