import { CompressionTypes } from "kafkajs";
import type { ClusterServers } from "../../../support/cluster-servers.ts";
import { clientOf } from "../../../support/foreign-client.ts";

const BATCH = 10_000;

/** Writes records into partition 0. Returns a function that aborts their transaction, which takes one more offset. */
export async function openTransaction(servers: ClusterServers, topic: string, count = 1): Promise<() => Promise<void>> {
  const options = { transactionalId: crypto.randomUUID(), maxInFlightRequests: 1, transactionTimeout: 300_000 };
  const producer = clientOf(servers).producer({ ...options, idempotent: true });
  await producer.connect();
  const transaction = await producer.transaction();
  for (let left = count; left > 0; left -= BATCH) {
    const messages = Array.from({ length: Math.min(BATCH, left) }, () => ({ partition: 0, value: "{}" }));
    // Compress the records, so that one fetch reads past all of them.
    await transaction.send({ topic, messages, compression: CompressionTypes.GZIP });
  }
  return async () => {
    await transaction.abort();
    await producer.disconnect();
  };
}
