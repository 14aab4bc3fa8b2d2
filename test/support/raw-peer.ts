/** Connects to a test node's peer port with hand-made frames, to test its handshake and its limits. */
import { Encoder } from "@msgpack/msgpack";
import { Database } from "bun:sqlite";
import { join } from "node:path";
import { coreSettings, nodeConfig, parameterSet } from "../../src/config/node-config.ts";
import { helloTo, type ExpectedPeer, type PeerIdentity } from "../../src/node/peers/links/handshake.ts";
import type { NodeConfig } from "../../src/config/option-table.ts";
import { KEY_FORMAT } from "../../src/node/hashing/batch-hasher.ts";
import { CODEC_NAME } from "../../src/node/peers/wire/codec.ts";
import { LENGTH_BYTES, writeLength } from "../../src/node/peers/wire/frame.ts";
import { decodeHello, encodeHello } from "../../src/node/peers/wire/hello.ts";
import { RawSocket } from "../node/peers/links/support.ts";
import { until } from "./until.ts";

export function frame(body: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(LENGTH_BYTES + body.length);
  writeLength(bytes, 0, body.length);
  bytes.set(body, LENGTH_BYTES);
  return bytes;
}

/** Returns an incomplete frame: the length of the body, and the body's first two bytes. */
export function incompleteFrame(bodyBytes: number, kind: number): Uint8Array {
  const bytes = new Uint8Array(LENGTH_BYTES + 2);
  writeLength(bytes, 0, bodyBytes);
  bytes.set([0x9a, kind], LENGTH_BYTES);
  return bytes;
}

/** Returns an identity that the embedded cell in `dataDir` accepts. */
export function strangerIdentity(dataDir: string, topic: string, options: Partial<NodeConfig> = {}): PeerIdentity {
  const database = new Database(join(dataDir, "coordinator-default.sqlite"), { readonly: true });
  const row = database.query<{ value: string }, []>("SELECT value FROM records WHERE name = 'uuid'").get();
  database.close();
  const bootId = "ab".repeat(16);
  const config = nodeConfig({ ...options, dataDir });
  const policies = { onUnknown: "park", onConflict: "park", hasCheck: false, startAt: "earliest" } as const;
  const topics = [{ ...config, ...policies, name: topic, topicGeneration: 1, partitions: 0, laterPartitions: 0 }];
  const settings = coreSettings(config, topics, row!.value, bootId);
  const formats = [
    { name: "codec", value: CODEC_NAME },
    { name: "key format", value: KEY_FORMAT },
  ];
  const parameters = [...parameterSet(settings, config), ...formats];
  return { cell: config.cell, clusterUuid: row!.value, nodeId: "stranger", bootId, parameters };
}

export function helloFrame(self: PeerIdentity, peer: ExpectedPeer, version?: number): Uint8Array {
  if (version !== undefined) return frame(new Encoder().encode([1, "vouch-peer", version, "other fields"]));
  return frame(encodeHello("hello", helloTo(self, peer)));
}

/** The answer is "accepted", "refused: …", or "closed" if the node only closes the connection. */
export async function knock(address: string, bytes: Uint8Array): Promise<{ socket: RawSocket; answer: string }> {
  const socket = await RawSocket.open(address);
  let closed = false;
  void socket.closed.then(() => (closed = true));
  socket.write(bytes);
  await until(() => closed || socket.bytes.length > LENGTH_BYTES);
  if (socket.bytes.length <= LENGTH_BYTES) return { socket, answer: "closed" };
  const answer = decodeHello(
    new Uint8Array(socket.bytes.subarray(LENGTH_BYTES, LENGTH_BYTES + socket.bytes.readUInt32BE(0))),
  );
  return { socket, answer: answer.type === "refused" ? `refused: ${answer.reason}` : answer.type };
}
