/** Proxies for all links of the nodes, and for those between brokers. They pass bytes, hold them back, or break the connections. */
import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";
import { freePort } from "../../support/servers/processes.ts";

export type Service = "peers" | "kafka" | "zookeeper" | "replication" | "controller";

/** "cut" breaks and refuses connections. The others hold bytes back: all, those from the node, or those to it. */
export type Impairment = "cut" | "stalled" | "mute" | "deaf";

export interface Route {
  readonly service: Service;
  readonly host: string;
  readonly port: number;
  /** The port of the real server, at 127.0.0.1. */
  readonly target: number;
  /** Names the nodes at the two ends of a connection, given the port from which the client connects, and its first bytes. */
  readonly ends: (
    clientPort: number,
    first: Buffer,
  ) => { readonly client?: string | undefined; readonly server?: string };
}

interface Rule {
  readonly service: Service;
  readonly node: string;
  readonly how: Impairment;
}

/** One direction of a connection. */
interface Flow {
  readonly service: Service;
  readonly sender: string | undefined;
  readonly receiver: string | undefined;
  readonly to: Socket;
  /** null stands for the end of the stream. */
  readonly held: (Buffer | null)[];
}

export class Network implements Disposable {
  readonly #servers: Server[] = [];
  readonly #flows = new Set<Flow>();
  readonly #rules = new Set<Rule>();

  async proxy(route: Route): Promise<void> {
    const server = createServer((client) => {
      client.on("error", () => undefined);
      client.once("data", (first: Buffer) => this.#connect(route, client, first));
    });
    this.#servers.push(server);
    await once(server.listen(route.port, route.host), "listening");
  }

  /** For a broker's listener REPLICATION. Returns the port to advertise. */
  async proxyReplication(target: number): Promise<number> {
    const port = await freePort();
    // Each request carries the client id, which for a follower is like "broker-2-fetcher-0".
    const ends: Route["ends"] = (_, first) => ({
      client: /broker-\d+(?=-fetcher)/.exec(first.toString("latin1"))?.[0],
    });
    await this.proxy({ service: "replication", host: "127.0.0.1", port, target, ends });
    return port;
  }

  /** The broker falls behind in all partitions that it follows. It still answers clients, and leads its own partitions. */
  stallFollower(brokerId: number): Disposable {
    return this.impair({ service: "replication", node: `broker-${brokerId}`, how: "stalled" });
  }

  /** Lasts until the result is disposed. Then the bytes that were held back arrive. */
  impair(rule: Rule): Disposable {
    this.#rules.add(rule);
    for (const flow of this.#flows) this.#pass(flow);
    return {
      [Symbol.dispose]: () => {
        this.#rules.delete(rule);
        for (const flow of this.#flows) this.#pass(flow);
      },
    };
  }

  [Symbol.dispose](): void {
    for (const server of this.#servers) server.close();
    for (const { to } of this.#flows) to.destroy();
  }

  #connect({ service, target, ends }: Route, near: Socket, first: Buffer): void {
    const { client, server } = ends(near.remotePort!, first);
    const far = connect({ host: "127.0.0.1", port: target }).on("error", () => undefined);
    this.#pump(far, { service, sender: server, receiver: client, to: near, held: [] });
    this.#pump(near, { service, sender: client, receiver: server, to: far, held: [first] });
  }

  #pump(from: Socket, flow: Flow): void {
    const take = (bytes: Buffer | null): void => {
      flow.held.push(bytes);
      this.#pass(flow);
    };
    from.setNoDelay(true).on("data", take);
    from.on("close", () => take(null));
    this.#flows.add(flow);
    this.#pass(flow);
  }

  #pass(flow: Flow): void {
    const rules = [...this.#rules].filter((rule) => hits(rule, flow));
    if (rules.some(({ how }) => how === "cut")) {
      flow.to.destroy();
      this.#flows.delete(flow);
    }
    if (rules.length > 0) return;
    for (const bytes of flow.held.splice(0)) {
      if (bytes === null) this.#flows.delete(flow);
      if (!flow.to.writable) continue;
      if (bytes === null) flow.to.end();
      else flow.to.write(bytes);
    }
  }
}

function hits({ service, node, how }: Rule, flow: Flow): boolean {
  if (service !== flow.service) return false;
  return (flow.sender === node && how !== "deaf") || (flow.receiver === node && how !== "mute");
}
