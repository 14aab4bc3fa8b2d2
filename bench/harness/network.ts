/** Stands in for a network on one machine: proxies in the benchmark's process hold back each reply of a server. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { freePorts } from "../../test/support/servers/processes.ts";
import { KafkaRequests } from "./kafka-requests.ts";
import { UsageError } from "./options.ts";

/** The milliseconds that are added to each round trip. */
export type Delays = Readonly<Record<"kafka" | "redis" | "postgres" | "peers", number>>;

export const NO_DELAYS: Delays = { kafka: 0, redis: 0, postgres: 0, peers: 0 };
/** A managed Kafka, and everything else in the same region. */
export const USUAL_DELAYS: Delays = { kafka: 10, redis: 1, postgres: 1, peers: 1 };

const SERVER_HOST = "127.0.0.1";
/** A node can advertise another host, but no other port. So its proxies listen on a second loopback address. */
const NODE_PROXY_HOST = "127.0.0.2";

/** Reads `--delays kafka=10,peers=1`. */
export function delaysOf(text: string | undefined, byDefault: Delays): Delays {
  const given = (text?.split(",") ?? []).map((part) => {
    const [, kind, ms] = /^(kafka|redis|peers)=(\d+)$/.exec(part.trim()) ?? [];
    if (kind !== undefined) return [kind, Number(ms)] as const;
    throw new UsageError(`--delays: expected kafka=MS, redis=MS or peers=MS, got ${JSON.stringify(part)}`);
  });
  return { ...byDefault, ...Object.fromEntries(given) };
}

export function delaysText({ kafka, redis, peers }: Delays): string {
  return `replies of Kafka take ${kafka} ms longer, of Redis ${redis} ms, of other nodes ${peers} ms`;
}

export interface NodeListeners {
  readonly flags: readonly string[];
  /** The node's HTTP address, without a delay. */
  readonly url: string;
}

export class Network implements Disposable {
  readonly delays: Delays;
  /** Counts nothing unless Kafka has a delay. */
  readonly kafkaRequests = new KafkaRequests();
  readonly #proxies = new DisposableStack();

  constructor(delays: Delays) {
    this.delays = delays;
  }

  /** Returns the port that the clients of this server must use. */
  async portFor(kind: Exclude<keyof Delays, "peers">, serverPort: number): Promise<number> {
    return this.delays[kind] === 0 ? serverPort : this.#proxy({ host: SERVER_HOST, port: 0 }, serverPort, kind);
  }

  async nodeListeners(): Promise<NodeListeners> {
    const ports = await freePorts(2);
    const [peer, http] = ports.map((port) => `${SERVER_HOST}:${port}`);
    const flags = [`--peer-listen=${peer}`, `--http-listen=${http}`];
    if (this.delays.peers > 0) {
      for (const port of ports) await this.#proxy({ host: NODE_PROXY_HOST, port }, port, "peers");
      flags.push(`--advertise-host=${NODE_PROXY_HOST}`);
    }
    return { flags, url: `http://${http}` };
  }

  [Symbol.dispose](): void {
    this.#proxies.dispose();
  }

  async #proxy(
    at: { readonly host: string; readonly port: number },
    target: number,
    kind: keyof Delays,
  ): Promise<number> {
    const proxy = createServer((client) => forward(client, connect(target, SERVER_HOST), this.delays[kind]));
    if (kind === "kafka") proxy.on("connection", (client) => this.kafkaRequests.watch(client));
    await once(proxy.listen(at), "listening");
    this.#proxies.defer(() => void proxy.close());
    return (proxy.address() as AddressInfo).port;
  }
}

/** Timers of one length fire in the order of their creation, so the bytes keep their order. */
function forward(client: Socket, server: Socket, delayMs: number): void {
  const later = (step: () => void): void => void setTimeout(step, delayMs);
  for (const socket of [client, server]) socket.setNoDelay(true).on("error", () => socket.destroy());
  client.on("data", (request) => server.write(request)).on("close", () => server.end());
  server.on("data", (reply) => later(() => client.write(reply))).on("close", () => later(() => client.end()));
}
