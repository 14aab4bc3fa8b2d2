/** What an operator does to a stopped broker. */
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { once } from "node:events";
import { join } from "node:path";
import type { KafkaServer } from "./kafka.ts";

const UNREGISTER_BROKER = 64;

/** Leaves what `kafka-storage.sh format` writes onto a new disk: the same ids of node and cluster, and no data. */
export function replaceDisk({ dataFolder }: KafkaServer): void {
  const file = join(dataFolder, "meta.properties");
  const directoryId = Buffer.from(`disk-${Date.now()}`.slice(-16)).toString("base64url");
  const identity = readFileSync(file, "utf8").replace(/^directory\.id=.*$/m, `directory.id=${directoryId}`);
  for (const name of readdirSync(dataFolder)) rmSync(join(dataFolder, name), { recursive: true });
  writeFileSync(file, identity);
}

/**
 * Like `kafka-cluster.sh unregister`. KRaft gives replicas to a stopped broker until then. A cluster on ZooKeeper
 * forgets it at once.
 */
export async function unregisterBroker(stopped: KafkaServer, running: KafkaServer): Promise<void> {
  // Length, API key, version 0, correlation id, an empty client id, no tags; the broker's id, no tags.
  const request = Buffer.alloc(20);
  request.writeInt32BE(request.length - 4, 0);
  request.writeInt16BE(UNREGISTER_BROKER, 4);
  request.writeInt32BE(stopped.nodeId, 15);
  const socket = connect(running.port, "127.0.0.1");
  try {
    socket.write(request);
    const [response] = (await once(socket, "data")) as [Buffer];
    const errorCode = response.readInt16BE(13);
    if (errorCode !== 0) throw new Error(`unregistering broker ${stopped.nodeId} failed with error ${errorCode}`);
  } finally {
    socket.destroy();
  }
}
