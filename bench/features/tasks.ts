/** The task module of Vouch's nodes. */
import { setTimeout as sleep } from "node:timers/promises";
import { findsOnlySuccesses } from "../../test/support/checks.ts";
import { Pool } from "pg";
import { batched, defineTasks, FailedForGood, httpTasks, NothingHappened } from "vouch";
import { outboxRelay, postgresTasks } from "vouch/postgres";
import {
  BATCH,
  CONCURRENCY_LIMIT,
  ownWork,
  type Payload,
  PER_SECOND,
  POOL_SIZE,
  QUOTA,
  RETRY_MS,
  topicOf,
} from "./work.ts";

const { job, record, handle } = ownWork();
const pool = new Pool({ connectionString: job.postgresUrl, max: POOL_SIZE, connectionTimeoutMillis: 5_000 });
const retry = { attempts: 5, delaysMs: [RETRY_MS] };

function definitionOf(feature: string): unknown {
  const topic = topicOf(job, feature);
  const plain = defineTasks<Payload>({
    topic,
    retry,
    onUnknown: "park",
    check: findsOnlySuccesses,
    execute: ({ payload }, context) =>
      handle(payload, {
        isFirst: context.attempt === 1,
        send: (all) => Promise.all(all.map((each) => context.send(topic, each, { name: String(each.n) }))),
        Retriable: NothingHappened,
        Final: FailedForGood,
      }),
  });
  switch (feature) {
    case "unchecked":
      return { ...plain, check: undefined, onError: "retry" };
    case "order":
      return { ...plain, order: "key" };
    case "per-key":
      return { ...plain, limits: { perKey: { concurrency: 1 } } };
    case "concurrency":
      return { ...plain, limits: { concurrency: CONCURRENCY_LIMIT } };
    case "rate":
      return { ...plain, limits: { perSecond: PER_SECOND } };
    case "quota":
      return { ...plain, limits: { perSecond: QUOTA } };
    case "key-quota":
      return { ...plain, limits: { perKey: { perSecond: QUOTA } } };
    case "coalesce":
      return { ...plain, coalesce: true };
    case "batch":
      return { ...plain, execute: batched(runBatch, { size: BATCH.size }) };
    case "http":
      return httpTasks({ topic, retry, onUnknown: "park", execute: job.serviceUrl, check: `${job.serviceUrl}check` });
    case "postgres":
      return postgresTasks<Payload>({
        topic,
        retry,
        pool,
        concurrency: POOL_SIZE,
        async execute({ payload }, tx) {
          await tx.query("INSERT INTO effects VALUES ($1)", [payload.n]);
          record(payload);
        },
      });
    default:
      return plain;
  }
}

async function runBatch(tasks: readonly { readonly payload: Payload }[]): Promise<void> {
  for (const { payload } of tasks) record(payload);
  await sleep(BATCH.ms);
}

export default [...job.topics.map(definitionOf), ...(job.topics.includes("outbox") ? [outboxRelay({ pool })] : [])];
