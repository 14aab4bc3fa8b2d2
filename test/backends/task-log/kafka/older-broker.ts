/** A proxy for the first connection of a client. It lowers the versions that the broker behind it offers. */
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { upstreamOf } from "../../../support/zookeeper-relay.ts";

const API_VERSIONS = 18;
const UNUSED_KEY = 9_999;

/** @param highest the highest version by API key; null: the broker does not offer this request */
export async function olderBroker(port: number, highest: Readonly<Record<number, number | null>>) {
  const sockets = new Set<Socket>();
  const server = createServer((client) => {
    const upstream = upstreamOf(client, "127.0.0.1", port, sockets);
    const asked = new Set<number>();
    forward(client, upstream, (frame) => {
      if (frame.readInt16BE(4) === API_VERSIONS) asked.add(frame.readInt32BE(8));
    });
    forward(upstream, client, (frame) => {
      if (!asked.delete(frame.readInt32BE(4))) return;
      for (let index = 0, at = 14; index < frame.readInt32BE(10); index++, at += 6) {
        const version = highest[frame.readInt16BE(at)];
        if (version === null) frame.writeInt16BE(UNUSED_KEY, at);
        else if (version !== undefined) frame.writeInt16BE(version, at + 4);
      }
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    brokers: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    [Symbol.dispose]() {
      for (const socket of sockets) socket.destroy();
      server.close();
    },
  };
}

function forward(from: Socket, to: Socket, change: (frame: Buffer) => void): void {
  let bytes = Buffer.alloc(0);
  from.on("data", (chunk: Buffer) => {
    bytes = Buffer.concat([bytes, chunk]);
    while (bytes.length >= 4 && bytes.length >= 4 + bytes.readInt32BE(0)) {
      const frame = bytes.subarray(0, 4 + bytes.readInt32BE(0));
      bytes = bytes.subarray(frame.length);
      change(frame);
      to.write(frame);
    }
  });
}
