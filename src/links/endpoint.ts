/**
 * All peer links of a node: its listening port and the links that it dials.
 *
 * Guarantees: `onLink` is called only for peers with the same cell, cluster, version and parameters. A dial fails if
 * another node answers at the address. After disposal no socket, port or timer is left.
 */
import type { Socket, TCPSocketListener } from "bun";
import assert from "node:assert/strict";
import { describeError, listenError, VouchError } from "../support/errors.ts";
import { incarnationOf } from "../core/protocol/identity.ts";
import type { PeerMessage } from "../core/protocol/messages.ts";
import { type ClockFrame, decodeClock } from "../wire/clock-frame.ts";
import { decodeMessage } from "../wire/codec.ts";
import { decodeHello, encodeHello, encodeRefusal } from "../wire/hello.ts";
import { formatAddress, parseAddress, requireSafeBind } from "./address.ts";
import { Connection, type ConnectionOwner } from "./connection.ts";
import { helloTo, judgeHello, type ExpectedPeer, type Judgement, type PeerIdentity } from "./handshake.ts";
import { Link } from "./link.ts";
import { newLinkCounters, type LinkCounters, type LinkSettings } from "./link-settings.ts";

const SWEEP_INTERVAL_MS = 200;
const STARTING = "this node is still starting";

export interface EndpointHandlers {
  onLink(link: Link): void;
  /** `receiverBootId`: the boot id of the node that the sender meant (R2). */
  onMessage(link: Link, receiverBootId: string, message: PeerMessage): void;
  onClock?(link: Link, frame: ClockFrame): void;
  onClosed(link: Link, reason: string): void;
  /** An accepted socket closed before its handshake was complete. */
  onRefused(remoteAddress: string, reason: string): void;
}

interface Dial {
  readonly expected: ExpectedPeer;
  readonly resolve: (link: Link) => void;
  readonly reject: (error: Error) => void;
}

export interface EndpointOptions {
  readonly listen: string; // host:port; port 0 takes any free port
  readonly insecure: boolean; // allows an address that is not loopback
  readonly settings: LinkSettings;
  readonly handlers: EndpointHandlers;
}

export class PeerEndpoint {
  readonly counters: LinkCounters = newLinkCounters();
  readonly #settings: LinkSettings;
  readonly #handlers: EndpointHandlers;
  readonly #listener: TCPSocketListener<Connection>;
  readonly #host: string;
  readonly #connections = new Set<Connection>();
  readonly #links = new Map<Connection, Link>();
  /** Dials that have neither succeeded nor failed yet. */
  readonly #dialling = new Set<Dial>();
  /** Dials whose socket is open and whose handshake is not complete. */
  readonly #dials = new Map<Connection, Dial>();
  readonly #owner: ConnectionOwner;
  readonly #sweeper: ReturnType<typeof setInterval>;
  #identity: PeerIdentity | null = null;
  #lastNumber = 0;
  #disposed: PromiseWithResolvers<void> | null = null;

  /**
   * Refuses all peers until `identify` is called.
   * @throws VouchError "configuration" if the address cannot be bound, or is not loopback without `insecure`.
   */
  constructor(options: EndpointOptions) {
    const { host, port } = parseAddress(options.listen);
    requireSafeBind(host, options.insecure);
    this.#host = host;
    this.#settings = options.settings;
    this.#handlers = options.handlers;
    this.#owner = {
      onHello: (connection, body) => this.#onHello(connection, body),
      onMessage: (connection, body) => this.#onMessage(connection, body),
      onClock: (connection, body) => this.#onClock(connection, body),
      onClosed: (connection, reason) => this.#onClosed(connection, reason),
      onEnded: (connection) => this.#onEnded(connection),
    };
    try {
      this.#listener = Bun.listen<Connection>({
        hostname: host,
        port,
        socket: { ...socketHandlers, open: (socket) => this.#accept(socket) },
      });
    } catch (error) {
      throw listenError("peer-listen", options.listen, error);
    }
    this.#sweeper = setInterval(() => this.#sweep(), SWEEP_INTERVAL_MS);
  }

  get address(): string {
    return formatAddress({ host: this.#host, port: this.#listener.port });
  }

  get linkCount(): number {
    return this.#links.size;
  }

  identify(identity: PeerIdentity): void {
    this.#identity = identity;
  }

  /**
   * Resolves after `onLink` was called for the link.
   * @throws VouchError "unavailable" if there is no answer in time, "refused" if the handshake fails, "closed" after
   * disposal.
   */
  async dial(address: string, expected: ExpectedPeer): Promise<Link> {
    if (this.#disposed !== null) throw new VouchError("closed", "the peer endpoint is closed");
    const { host, port } = parseAddress(address);
    const { promise, resolve, reject } = Promise.withResolvers<Link>();
    const deadline = setTimeout(
      () =>
        reject(new VouchError("unavailable", `${address} did not answer in ${this.#settings.handshakeTimeoutMs} ms`)),
      this.#settings.handshakeTimeoutMs,
    );
    const dial: Dial = { expected, resolve, reject };
    this.#dialling.add(dial);
    try {
      Bun.connect<Connection>({
        hostname: host,
        port,
        socket: {
          ...socketHandlers,
          open: (socket) => {
            if (this.#dialling.has(dial)) this.#dialled(socket, dial);
            else socket.terminate();
          },
          connectError: (_socket, error) => reject(error),
        },
      }).catch(reject);
      return await promise;
    } catch (error) {
      // The caller learns that the dial failed. So its connection must not become a link later.
      for (const [connection, other] of this.#dials) if (other === dial) connection.destroy("the dial failed");
      if (error instanceof VouchError) throw error;
      throw new VouchError("unavailable", `${address} cannot be reached`, { cause: error });
    } finally {
      this.#dialling.delete(dial);
      clearTimeout(deadline);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#disposed === null) {
      this.#disposed = Promise.withResolvers();
      this.#listener.stop();
      for (const dial of this.#dialling) dial.reject(new VouchError("closed", "the peer endpoint is closed"));
      for (const connection of this.#connections) connection.close("this node closes its links");
      this.#settleDisposal();
    }
    await this.#disposed.promise;
  }

  #accept(socket: Socket<Connection>): void {
    if (this.#disposed !== null) {
      socket.terminate();
      return;
    }
    this.counters.accepted++;
    this.#add(socket, false);
  }

  #dialled(socket: Socket<Connection>, dial: Dial): void {
    this.counters.dialled++;
    const connection = this.#add(socket, true);
    this.#dials.set(connection, dial);
    if (this.#identity === null) connection.close(STARTING);
    else connection.send(encodeHello("hello", helloTo(this.#identity, dial.expected)));
  }

  #add(socket: Socket<Connection>, outgoing: boolean): Connection {
    const number = ++this.#lastNumber;
    const connection = new Connection(number, socket, outgoing, this.#owner, this.#settings, this.counters);
    socket.data = connection;
    socket.setNoDelay(true);
    this.#connections.add(connection);
    return connection;
  }

  #onHello(connection: Connection, body: Uint8Array): void {
    const self = this.#identity;
    const dial = this.#dials.get(connection);
    const frame = decodeHello(body);
    if (frame.type === "refused") throw new VouchError("refused", `the other end refused: ${frame.reason}`);
    if (frame.type !== (dial === undefined ? "hello" : "accepted")) {
      throw new VouchError("protocol", `"${frame.type}" is not this end's turn`);
    }
    const judgement: Judgement =
      self === null
        ? { accepted: false, reason: STARTING, told: STARTING }
        : judgeHello(self, frame, dial?.expected ?? null);
    if (!judgement.accepted) {
      connection.send(encodeRefusal(judgement.told));
      throw new VouchError("refused", judgement.reason);
    }
    const { nodeId, bootId } = judgement.hello;
    assert(self !== null);
    if (dial === undefined) connection.send(encodeHello("accepted", helloTo(self, { nodeId, bootId })));
    connection.open();
    const link = new Link(connection, incarnationOf(nodeId, bootId));
    this.#links.set(connection, link);
    this.#dials.delete(connection);
    this.#handlers.onLink(link);
    dial?.resolve(link);
  }

  #onMessage(connection: Connection, body: Uint8Array): void {
    const link = this.#links.get(connection);
    assert(link !== undefined);
    const { receiverBootId, message } = decodeMessage(body);
    this.#handlers.onMessage(link, receiverBootId, message);
  }

  #onClock(connection: Connection, body: Uint8Array): void {
    const link = this.#links.get(connection);
    assert(link !== undefined);
    const frame = decodeClock(body);
    this.#handlers.onClock?.(link, frame);
  }

  #onClosed(connection: Connection, reason: string): void {
    const link = this.#links.get(connection);
    this.#links.delete(connection);
    if (link !== undefined) {
      this.#handlers.onClosed(link, reason);
      return;
    }
    const dial = this.#dials.get(connection);
    this.#dials.delete(connection);
    this.counters.handshakesRefused++;
    if (dial === undefined) this.#handlers.onRefused(connection.remoteAddress, reason);
    else dial.reject(new VouchError("refused", `no link to ${dial.expected.nodeId}: ${reason}`));
  }

  #onEnded(connection: Connection): void {
    this.#connections.delete(connection);
    this.#settleDisposal();
  }

  #sweep(): void {
    const now = performance.now();
    for (const connection of this.#connections) connection.sweep(now);
    this.#makeRoom();
  }

  /**
   * Closes the oldest connections that have sent no hello, so that strangers cannot keep nodes out. Runs on a timer,
   * not per accepted socket: otherwise a stranger could keep the event loop busy.
   */
  #makeRoom(): void {
    const { unauthenticatedMax } = this.#settings;
    if (this.#connections.size <= unauthenticatedMax) return;
    const waiting = [...this.#connections].filter(({ outgoing, state }) => !outgoing && state === "hello");
    for (const oldest of waiting.slice(0, Math.max(0, waiting.length - unauthenticatedMax))) {
      this.counters.unauthenticatedRejected++;
      oldest.destroy("too many connections without a handshake: the oldest makes room");
    }
  }

  #settleDisposal(): void {
    if (this.#disposed === null || this.#connections.size > 0) return;
    clearInterval(this.#sweeper);
    this.#disposed.resolve();
  }
}

/** `socket.data` is undefined if no `Connection` was made for the socket. */
const socketHandlers = {
  data(socket: Socket<Connection>, chunk: Buffer): void {
    (socket.data as Connection | undefined)?.received(chunk);
  },
  drain(socket: Socket<Connection>): void {
    (socket.data as Connection | undefined)?.drained();
  },
  close(socket: Socket<Connection>, error?: Error): void {
    (socket.data as Connection | undefined)?.ended(error);
  },
  error(socket: Socket<Connection>, error: Error): void {
    // Bun also reports errors here that our own handlers threw. Such an error is a bug and must end the process.
    if (/^E[A-Z]+$/.test(errorCode(error))) (socket.data as Connection | undefined)?.destroy(describeError(error));
    else queueMicrotask(() => endProcess(error));
  },
};

function errorCode(error: Error): string {
  return "code" in error && typeof error.code === "string" ? error.code : "";
}

function endProcess(cause: Error): never {
  throw new Error(`a handler of a peer link failed: ${cause.message}`, { cause });
}
