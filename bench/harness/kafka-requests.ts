/** Counts the requests that pass a proxy on their way to Kafka. */
import type { Socket } from "node:net";

const API_NAMES: Readonly<Record<number, string>> = {
  0: "Produce",
  1: "Fetch",
  2: "ListOffsets",
  3: "Metadata",
  8: "OffsetCommit",
  9: "OffsetFetch",
  10: "FindCoordinator",
  12: "Heartbeat",
};
/** A request begins with the length of its rest, and with the key of its API. */
const LENGTH_BYTES = 4;
const HEAD_BYTES = 6;

export class KafkaRequests {
  readonly #counts: Record<string, number> = {};

  watch(client: Socket): void {
    let rest = Buffer.alloc(0);
    let nextAt = 0;
    client.on("data", (chunk: Buffer) => {
      const bytes = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
      for (; nextAt + HEAD_BYTES <= bytes.length; nextAt += LENGTH_BYTES + bytes.readInt32BE(nextAt)) {
        const name = API_NAMES[bytes.readInt16BE(nextAt + LENGTH_BYTES)] ?? "other";
        this.#counts[name] = (this.#counts[name] ?? 0) + 1;
      }
      rest = Buffer.from(bytes.subarray(nextAt));
      nextAt = Math.max(0, nextAt - bytes.length);
    });
  }

  /** Returns the number of requests by API. */
  async during(work: () => Promise<unknown>): Promise<Readonly<Record<string, number>>> {
    const before = { ...this.#counts };
    await work();
    const added = Object.entries(this.#counts).map(([name, count]) => [name, count - (before[name] ?? 0)] as const);
    return Object.fromEntries(added.filter(([, count]) => count > 0));
  }
}
