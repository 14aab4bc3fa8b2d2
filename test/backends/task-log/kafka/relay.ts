import { connect, createServer, type Socket } from "node:net";
import { freePort } from "../../../support/servers/processes.ts";

export const API = {
  produce: 0,
  fetch: 1,
  listOffsets: 2,
  metadata: 3,
  offsetFetch: 9,
  heartbeat: 12,
  describeGroups: 15,
  apiVersions: 18,
  createTopics: 19,
  initProducerId: 22,
  saslAuthenticate: 36,
};

/** What happens to a response. "silence": the connection stays open, and never passes anything again. */
type Fault = "close" | "close halfway" | "silence";

/** A proxy between Kafka's clients and a broker, which spoils the next response to a chosen kind of request. */
export class KafkaRelay {
  readonly #faults = new Map<number, Fault>();
  readonly #sockets = new Set<Socket>();
  readonly #server = createServer((client) => this.#accept(client));
  #target = 0;
  port = 0;
  /** Sees each request with its response. */
  onAnswer: (request: Buffer, answer: Buffer) => void = () => undefined;
  /** May change a request before the broker gets it. */
  onRequest: (request: Buffer) => void = () => undefined;

  get brokers(): string {
    return `127.0.0.1:${this.port}`;
  }

  get connections(): number {
    return [...this.#sockets].filter(({ destroyed }) => !destroyed).length / 2;
  }

  /** Includes those that are closed. */
  get connectionsEver(): number {
    return this.#sockets.size / 2;
  }

  /** True until every fault has met its request. */
  get isArmed(): boolean {
    return this.#faults.size > 0;
  }

  async listen(target: number): Promise<number> {
    this.#target = target;
    this.port = await freePort();
    await new Promise<void>((resolve) => this.#server.listen(this.port, "127.0.0.1", resolve));
    return this.port;
  }

  spoilNext(apiKey: number, fault: Fault): void {
    this.#faults.set(apiKey, fault);
  }

  [Symbol.dispose](): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #accept(client: Socket): void {
    const broker = connect({ host: "127.0.0.1", port: this.#target });
    const asked: Buffer[] = [];
    let isSpoiled = false;
    for (const socket of [client, broker]) {
      this.#sockets.add(socket.setNoDelay(true));
      socket.on("error", () => undefined).on("close", () => [client, broker].forEach((each) => each.end()));
    }
    onFrames(client, (request) => {
      this.onRequest(request);
      asked.push(request);
      if (!isSpoiled) broker.write(request);
    });
    onFrames(broker, (answer) => {
      if (isSpoiled) return;
      const request = asked.shift()!;
      this.onAnswer(request, answer);
      const apiKey = request.readInt16BE(4);
      const fault = this.#faults.get(apiKey);
      if (fault === undefined) return void client.write(answer);
      this.#faults.delete(apiKey);
      isSpoiled = true;
      if (fault !== "silence") client.end(answer.subarray(0, fault === "close" ? 0 : answer.length >> 1));
    });
  }
}

function onFrames(socket: Socket, take: (frame: Buffer) => void): void {
  let rest = Buffer.alloc(0);
  socket.on("data", (chunk: Buffer) => {
    rest = Buffer.concat([rest, chunk]);
    while (rest.length >= 4 && rest.length >= 4 + rest.readInt32BE(0)) {
      const end = 4 + rest.readInt32BE(0);
      take(rest.subarray(0, end));
      rest = rest.subarray(end);
    }
  });
}
