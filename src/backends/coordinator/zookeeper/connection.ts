/**
 * One TCP connection to one ZooKeeper server, with its own `node-zookeeper-client` object, which only encodes and
 * decodes. This class opens the socket, because the library has no TLS. It never reconnects, because the library's
 * reconnecting does not notice a silent server and forgets the callbacks of queued requests. `session.ts` opens a new
 * connection instead.
 *
 * Guarantees:
 * - Z4: each request has exactly one outcome. When the connection ends, the outcome of unanswered requests is
 *   "unknown".
 * - Z5: nothing is queued before the handshake is answered, so authentication is sent first.
 * - Z8: a frame that is unreadable or longer than FRAME_BYTES_MAX ends the connection.
 */
import { connect, isIP, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import zookeeper, { type Acl as LibraryAcl, type Client, type ErrorOnly } from "node-zookeeper-client";
import { describeError } from "../../../util/errors.ts";
import { HOST_LOOKUP } from "../../../util/host-lookup.ts";
import { endsWithin } from "../../../util/waiting.ts";
import {
  type Connection,
  type ConnectionListener,
  type ConnectionOptions,
  type CreateMode,
  hasCredentials,
  type ZooKeeperMachine,
} from "./connection-port.ts";
import {
  type NodeData,
  type Operation,
  type Reply,
  SESSION_EXPIRED,
  assertUsableVersion,
  hasPassedQuorum,
  parseOwner,
  toReply,
  versionNumber,
} from "./requests.ts";
import { type Acl, OPEN, PROTECTED, SHARED } from "./acl.ts";
import { NO_USER_CAUSE, noAuthCause, unansweredCause } from "./security/causes.ts";
import type { SessionTicket } from "../coordinator.ts";
import { THIS_MACHINE } from "../machine.ts";

/** Real responses are smaller: by default a ZooKeeper node holds at most 1 MiB. */
const FRAME_BYTES_MAX = 4 * 1024 * 1024;
/** The first two bytes of a TLS alert. */
const TLS_ALERT = 0x15_03;
/** The library's state in which it takes the next frame for the response to the handshake. */
const CONNECTING = 1;

/** Descriptions of error codes that the library does not know. It throws at them, and so loses the response. */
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

function openSocket({ server: { host, port }, tls }: ConnectionOptions, onOpen: () => void): Socket {
  const address = { host, port, ...HOST_LOOKUP };
  if (tls === undefined) return connect(address, onOpen);
  return connectTls({ ...address, ...(isIP(host) === 0 && { servername: host }), ...tls.options() }, onOpen);
}

function libraryAcl(acl: Acl): LibraryAcl[] {
  return acl.map(({ scheme, id, permissions }) => new zookeeper.ACL(permissions, new zookeeper.Id(scheme, id)));
}

export const realMachine: ZooKeeperMachine = {
  ...THIS_MACHINE,
  connect: (options, listener) => new ZooKeeperConnection(options, listener),
};

export class ZooKeeperConnection implements Connection {
  readonly #client: Client;
  readonly #options: ConnectionOptions;
  /** For each request in flight: a function that resolves it as "unknown". */
  readonly #unanswered = new Set<() => void>();
  /** null once the connection has ended. */
  #listener: ConnectionListener | null;
  #ready = false;

  constructor(options: ConnectionOptions, listener: ConnectionListener) {
    this.#options = options;
    this.#listener = listener;
    // The library never dials this address, because `#open` gives it a socket.
    this.#client = zookeeper.createClient("unused", {
      sessionTimeout: options.sessionMs,
      spinDelay: 0,
      retries: 0,
      ...(options.resume && {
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
    const { auth, tls, zxid } = this.#options;
    const manager = this.#client.connectionManager;
    if (auth !== null)
      for (const user of auth.credentials.split(/\r?\n/)) this.#client.addAuthInfo(auth.scheme, Buffer.from(user));
    manager.zxid = Buffer.alloc(8);
    manager.zxid.writeBigInt64BE(zxid);
    this.#guardFrames();
    this.#client.on("connected", () => this.#onHandshake());
    this.#client.on("expired", () => this.#end()?.expired());
    this.#client.on("authenticationFailed", () => this.#end()?.ended("it refuses the credentials"));
    manager.setState(CONNECTING);
    let wasOpen = false;
    const socket = openSocket(this.#options, () => {
      wasOpen = true;
      if (this.#listener !== null) manager.onSocketConnected();
    });
    manager.socket = socket;
    socket.setNoDelay();
    let hasAnswered = false;
    let failure: Error | null = null;
    socket.on("data", (chunk: Buffer) => {
      hasAnswered = true;
      manager.onSocketData(chunk);
    });
    socket.on("drain", () => manager.onSocketDrain());
    socket.on("error", (error: Error) => {
      failure ??= error;
    });
    socket.on("close", () => {
      const reason = failure === null ? "the connection was closed" : describeError(failure);
      this.#end()?.ended(hasAnswered ? reason : unansweredCause(failure, tls, wasOpen));
    });
  }

  /** Every record that is created gets its ACL here. */
  #aclFor(mode: CreateMode): LibraryAcl[] {
    if (!hasCredentials(this.#options)) return libraryAcl(OPEN);
    return libraryAcl(mode === "shared" ? SHARED : (this.#options.aclOfNewRecords?.() ?? PROTECTED));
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
        const reason =
          declared >>> 16 === TLS_ALERT
            ? "it expects TLS at this port (--zookeeper-tls)"
            : `it sent a frame of ${declared} bytes (limit ${FRAME_BYTES_MAX})${this.#ready ? "" : "; is this ZooKeeper's port?"}`;
        return this.#end()?.ended(reason);
      }
      try {
        read(chunk);
      } catch (error) {
        this.#end()?.ended(unreadableReason(error));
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

  /** Returns the listener, which the caller must tell why; null if the connection had ended before. */
  #end(): ConnectionListener | null {
    const listener = this.#listener;
    if (listener !== null) this.dispose();
    return listener;
  }

  dispose(): void {
    this.#listener = null;
    this.#ready = false;
    const manager = this.#client.connectionManager;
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

  create(path: string, text: string, mode: CreateMode): Promise<Reply<void>> {
    const flags = mode === "ephemeral" ? zookeeper.CreateMode.EPHEMERAL : zookeeper.CreateMode.PERSISTENT;
    return this.#request((settle) => {
      this.#client.create(path, Buffer.from(text), this.#aclFor(mode), flags, (error) => settle(error, undefined));
    });
  }

  exists(path: string, watcher?: () => void): Promise<Reply<boolean>> {
    return this.#request((settle) => {
      this.#client.exists(path, watcher, (error, stat) => settle(error, (stat ?? null) !== null));
    });
  }

  getData(path: string, watcher?: () => void): Promise<Reply<NodeData>> {
    return this.#request((settle) => {
      this.#client.getData(path, watcher, (error, data, stat) =>
        settle(error, { text: data?.toString("utf8") ?? "", version: stat?.version ?? 0, owner: parseOwner(stat) }),
      );
    });
  }

  getChildren(path: string, watcher?: () => void): Promise<Reply<readonly string[]>> {
    return this.#request((settle) => {
      this.#client.getChildren(path, watcher, (error, names) => settle(error, names ?? []));
    });
  }

  setData(path: string, text: string, version: number | "any"): Promise<Reply<number>> {
    return this.#request((settle) => {
      this.#client.setData(path, Buffer.from(text), versionNumber(version), (error, stat) =>
        settle(error, stat?.version ?? 0),
      );
    });
  }

  getAcl(path: string): Promise<Reply<Acl>> {
    return this.#request((settle) => {
      this.#client.getACL(path, (error, acl = []) => {
        const entries = acl.map(({ id: { scheme, id }, permission }) => ({ scheme, id, permissions: permission }));
        settle(error, entries);
      });
    });
  }

  setAcl(path: string, acl: Acl): Promise<Reply<void>> {
    return this.#request((settle) => {
      this.#client.setACL(path, libraryAcl(acl), versionNumber("any"), (error) => settle(error, undefined));
    });
  }

  multi(operations: readonly Operation[]): Promise<Reply<readonly number[]>> {
    // This throws for version 0, which the library would send as "any version".
    for (const operation of operations) assertUsableVersion(operation);
    return this.#request((settle) => {
      const transaction = this.#client.transaction();
      for (const operation of operations) {
        switch (operation.type) {
          case "create-ephemeral": {
            const { path, text } = operation;
            transaction.create(path, Buffer.from(text), this.#aclFor("ephemeral"), zookeeper.CreateMode.EPHEMERAL);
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
        settle(error, results?.map((result) => result.stat?.version ?? 0) ?? [], failed);
      });
    }, "multi");
  }

  /** Adds the likely cause to the text of a refusal that has to do with credentials. */
  #explained<T>(reply: Reply<T>): Reply<T> {
    if (reply.kind !== "refused") return reply;
    if (reply.refusal === "no-auth") return { ...reply, text: `${reply.text}: ${noAuthCause(this.#options)}` };
    return reply.text === "INVALID_ACL" ? { ...reply, text: `${reply.text}: ${NO_USER_CAUSE}` } : reply;
  }

  /**
   * Sends one request. `send` must call `settle` with the library's result. `operation` is the index of the operation
   * of a `multi` that failed, or -1. Only a `multi` is reported as `answered`, which prolongs the session's deadline: a
   * server without a quorum can still serve reads.
   */
  #request<T>(
    send: (settle: (error: ErrorOnly, value: T, operation?: number) => void) => void,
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
        const reply = toReply(error, value, operation);
        resolve(this.#explained(reply));
        if (error?.getCode() === SESSION_EXPIRED) this.#end()?.expired();
        else if (kind === "multi" && hasPassedQuorum(reply)) this.#listener?.answered(sentAtMs);
      });
    });
  }
}
