/**
 * One TCP connection to one ZooKeeper server, with its own `node-zookeeper-client` object. The library's own reconnect
 * is turned off, because it never notices a silent server and forgets the callbacks of queued requests.
 *
 * Guarantees:
 * - Z4: each request has exactly one outcome. When the connection ends, the outcome of unanswered requests is
 *   "unknown".
 * - Z5: nothing is queued before the handshake is answered, so authentication is sent first.
 * - Z8: a frame that is unreadable or longer than FRAME_BYTES_MAX ends the connection.
 */
import zookeeper, { type Client, type ErrorOnly, type Stat } from "node-zookeeper-client";
import { describeError } from "../../support/errors.ts";
import { endsWithin } from "../../support/waiting.ts";
import type { Connection, ConnectionListener, ConnectionOptions } from "./connection-port.ts";
import {
  type NodeData,
  type Operation,
  type Reply,
  SESSION_EXPIRED,
  assertGuards,
  hasPassedQuorum,
  ownerOf,
  replyOf,
  versionNumber,
} from "./requests.ts";
import type { SessionTicket } from "./session-supervisor.ts";

/** Answers are smaller: by default a ZooKeeper node holds at most 1 MiB. */
const FRAME_BYTES_MAX = 4 * 1024 * 1024;

/** The library throws at error numbers that it does not know, and so loses the answer. */
const NEWER_ERRORS: Readonly<Record<string, string>> = {
  "-118": "the session has moved to another server (SESSION_MOVED)",
  "-124": "it wants a kind of authentication that this node does not use (SESSION_CLOSED_REQUIRE_SASL)",
  "-125": "a quota of the cell's folder is used up (QUOTA_EXCEEDED)",
  "-127": "it is overloaded and drops requests (THROTTLED)",
};

function unreadableReason(thrown: unknown): string {
  const text = describeError(thrown);
  return NEWER_ERRORS[/^Unknown code: (-\d+)$/.exec(text)?.[1] ?? ""] ?? `it sent something unreadable: ${text}`;
}

export class ZooKeeperConnection implements Connection {
  readonly #client: Client;
  readonly #options: ConnectionOptions;
  readonly #acl: readonly unknown[];
  readonly #unanswered = new Set<() => void>();
  #listener: ConnectionListener | null;
  #ready = false;

  constructor(options: ConnectionOptions, listener: ConnectionListener) {
    this.#options = options;
    this.#listener = listener;
    this.#acl = options.auth === null ? zookeeper.ACL.OPEN_ACL_UNSAFE : zookeeper.ACL.CREATOR_ALL_ACL;
    this.#client = zookeeper.createClient(`${options.server.host}:${options.server.port}`, {
      sessionTimeout: options.sessionMs,
      spinDelay: 0,
      retries: 0,
      ...(options.resume === null
        ? {}
        : {
            sessionId: Buffer.from(options.resume.id, "hex"),
            sessionPassword: Buffer.from(options.resume.password, "hex"),
          }),
    });
    this.#open();
  }

  get zxid(): bigint {
    const seen = this.#client.connectionManager.zxid;
    const value = seen.length === 8 ? seen.readBigInt64BE() : 0n;
    return value > this.#options.zxid ? value : this.#options.zxid;
  }

  #open(): void {
    const { auth, server, zxid } = this.#options;
    const manager = this.#client.connectionManager;
    if (auth !== null) this.#client.addAuthInfo(auth.scheme, Buffer.from(auth.credentials));
    manager.zxid = Buffer.alloc(8);
    manager.zxid.writeBigInt64BE(zxid);
    // Call back synchronously. Otherwise the library could open the connection after `dispose`.
    manager.findNextServer = (callback) => callback({ host: server.host, port: server.port });
    this.#guardFrames();
    this.#client.on("connected", () => this.#onHandshake());
    this.#client.on("expired", () => this.#finish((listener) => listener.expired()));
    this.#client.on("authenticationFailed", () =>
      this.#finish((listener) => listener.ended("it refuses the credentials")),
    );
    this.#client.connect();
    manager.connect = () => undefined; // turns off the library's own reconnect
    let reason = "the connection was closed";
    manager.socket?.on("error", (error: Error) => {
      reason = describeError(error);
    });
    manager.socket?.on("close", () => this.#finish((listener) => listener.ended(reason)));
  }

  /**
   * Ends the connection at a bad frame. The library would trust any declared length, and throw inside a socket event.
   */
  #guardFrames(): void {
    const manager = this.#client.connectionManager;
    const read = manager.onSocketData.bind(manager);
    manager.onSocketData = (chunk) => {
      if (this.#listener === null) return;
      const pending = manager.pendingBuffer ?? Buffer.alloc(0);
      const head = pending.length >= 4 ? pending : Buffer.concat([pending, chunk.subarray(0, 4)]);
      const declared = head.length >= 4 ? head.readInt32BE(0) : 0;
      if (declared < 0 || declared > FRAME_BYTES_MAX) {
        this.#finish((listener) => listener.ended(`it sent a frame of ${declared} bytes (limit ${FRAME_BYTES_MAX})`));
        return;
      }
      try {
        read(chunk);
      } catch (error) {
        this.#finish((listener) => listener.ended(unreadableReason(error)));
      }
    };
  }

  #onHandshake(): void {
    const client = this.#client;
    const ticket: SessionTicket = {
      id: client.getSessionId().toString("hex"),
      password: client.getSessionPassword().toString("hex"),
      timeoutMs: client.getSessionTimeout(),
    };
    // The library is still handling the handshake. Send nothing before the library has finished.
    queueMicrotask(() => {
      if (this.#listener === null) return;
      this.#ready = true;
      this.#listener.handshake(ticket);
    });
  }

  #finish(tell: (listener: ConnectionListener) => void): void {
    const listener = this.#listener;
    if (listener === null) return;
    this.dispose();
    tell(listener);
  }

  dispose(): void {
    this.#listener = null;
    this.#ready = false;
    const manager = this.#client.connectionManager;
    if (manager.connectTimeoutHandler !== null) clearTimeout(manager.connectTimeoutHandler);
    this.#client.removeAllListeners();
    manager.removeAllListeners();
    manager.pendingBuffer = null;
    manager.socket?.setTimeout(0); // stops the library's ping timer
    manager.socket?.destroy();
    for (const settle of this.#unanswered) settle();
  }

  async endSession(withinMs: number): Promise<void> {
    const socket = this.#client.connectionManager.socket;
    this.#listener = null;
    if (this.#ready && socket !== undefined) {
      this.#ready = false;
      const closed = Promise.withResolvers<void>();
      socket.once("close", () => closed.resolve());
      this.#client.close();
      await endsWithin(closed.promise, withinMs);
    }
    this.dispose();
  }

  create(path: string, text: string, mode: "persistent" | "ephemeral"): Promise<Reply<void>> {
    const flags = mode === "ephemeral" ? zookeeper.CreateMode.EPHEMERAL : zookeeper.CreateMode.PERSISTENT;
    return this.#request((settle) => {
      this.#client.create(path, Buffer.from(text), this.#acl, flags, (error) => settle(error, () => undefined));
    });
  }

  exists(path: string, watcher?: () => void): Promise<Reply<boolean>> {
    return this.#request((settle) => {
      const answer = (error: ErrorOnly, stat?: Stat | null): void => settle(error, () => (stat ?? null) !== null);
      if (watcher === undefined) this.#client.exists(path, answer);
      else this.#client.exists(path, watcher, answer);
    });
  }

  getData(path: string): Promise<Reply<NodeData>> {
    return this.#request((settle) => {
      this.#client.getData(path, (error, data, stat) =>
        settle(error, () => ({
          text: data?.toString("utf8") ?? "",
          version: stat?.version ?? 0,
          owner: ownerOf(stat),
        })),
      );
    });
  }

  getChildren(path: string, watcher?: () => void): Promise<Reply<readonly string[]>> {
    return this.#request((settle) => {
      const answer = (error: ErrorOnly, names?: readonly string[]): void => settle(error, () => names ?? []);
      if (watcher === undefined) this.#client.getChildren(path, answer);
      else this.#client.getChildren(path, watcher, answer);
    });
  }

  setData(path: string, text: string, version: number | "any"): Promise<Reply<number>> {
    return this.#request((settle) => {
      this.#client.setData(path, Buffer.from(text), versionNumber(version), (error, stat) =>
        settle(error, () => stat?.version ?? 0),
      );
    });
  }

  multi(operations: readonly Operation[]): Promise<Reply<readonly number[]>> {
    for (const operation of operations) assertGuards(operation);
    return this.#request((settle) => {
      const transaction = this.#client.transaction();
      for (const operation of operations) {
        switch (operation.type) {
          case "create-ephemeral": {
            const { path, text } = operation;
            transaction.create(path, Buffer.from(text), this.#acl, zookeeper.CreateMode.EPHEMERAL);
            break;
          }
          case "check":
            transaction.check(operation.path, versionNumber(operation.version));
            break;
          case "set":
            transaction.setData(operation.path, Buffer.from(operation.text), versionNumber(operation.version));
            break;
          case "remove":
            transaction.remove(operation.path, versionNumber(operation.version));
            break;
          default:
            operation satisfies never;
        }
      }
      transaction.commit((error, results) => {
        const failed = results?.findIndex((result) => result.err !== undefined && result.err !== 0) ?? -1;
        settle(error, () => (results ?? []).map((result) => result.stat?.version ?? 0), failed);
      });
    }, "multi");
  }

  #request<T>(
    send: (settle: (error: ErrorOnly, value: () => T, operation?: number) => void) => void,
    kind: "single" | "multi" = "single",
  ): Promise<Reply<T>> {
    if (!this.#ready) return Promise.resolve({ kind: "unsent" });
    return new Promise((resolve) => {
      const sentAtMs = this.#options.nowMs();
      const abandon = (): void => {
        this.#unanswered.delete(abandon);
        resolve({ kind: "unknown" });
      };
      this.#unanswered.add(abandon);
      send((error, value, operation = -1) => {
        if (!this.#unanswered.delete(abandon)) return;
        const reply = replyOf(error, value, operation);
        resolve(reply);
        if (error?.getCode() === SESSION_EXPIRED) this.#finish((listener) => listener.expired());
        else if (kind === "multi" && hasPassedQuorum(reply)) this.#listener?.answered(sentAtMs);
      });
    });
  }
}
