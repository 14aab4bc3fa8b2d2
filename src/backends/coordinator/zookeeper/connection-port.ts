/**
 * The interface to one connection to one ZooKeeper server, which `session.ts` uses. `connection.ts` implements it with
 * a socket, and the simulation has its own implementation.
 */
import type { Address } from "../../../util/address.ts";
import type { TlsFiles } from "../../../util/files/tls-files.ts";
import type { NodeData, Operation, Reply } from "./requests.ts";
import type { Acl } from "./acl.ts";
import type { SessionTicket } from "../coordinator.ts";
import type { Machine } from "../machine.ts";

export interface ConnectionListener {
  /** The server has opened or resumed a session. The ticket has that session's id and password. */
  handshake(ticket: SessionTicket): void;
  expired(): void;
  /** A `multi` has passed the quorum of the ensemble (see `hasPassedQuorum`). Other requests are not reported. */
  answered(sentAtMs: number): void;
  /** The connection has failed or was closed by the server. The session may still live. */
  ended(reason: string): void;
}

export interface Credentials {
  /** Each line of `credentials` is one user. */
  readonly auth: { readonly scheme: string; readonly credentials: string } | null;
  /** With a client certificate, its subject is a user too. */
  readonly tls?: TlsFiles | undefined;
}

export function hasCredentials({ auth, tls }: Credentials): boolean {
  return auth !== null || Boolean(tls?.certificate);
}

/** "shared": a persistent folder above the cell's own. */
export type CreateMode = "persistent" | "ephemeral" | "shared";

export interface ConnectionOptions extends Credentials {
  readonly server: Address;
  readonly sessionMs: number;
  /** The session to go on with; null opens a new one. */
  readonly resume: SessionTicket | null;
  /** The newest transaction that this session has seen. A server that lacks this transaction refuses the connection. */
  readonly zxid: bigint;
  /** Used only with credentials. By default, only this connection's users may access a new record. */
  readonly aclOfNewRecords?: (() => Acl) | undefined;
  readonly nowMs: () => number;
}

/**
 * Each request has exactly one outcome: "unsent" if there is no connection, "unknown" if the connection ends before the
 * response.
 */
export interface Connection {
  /** The id of the newest transaction that this session has seen, for the next connection. */
  readonly zxid: bigint;

  /** Drops the connection without ending the session. The listener is not called afterwards. */
  dispose(): void;
  /** Asks the server to end the session. Resolves when the session has ended, or after `withinMs`. */
  endSession(withinMs: number): Promise<void>;

  create(path: string, text: string, mode: CreateMode): Promise<Reply<void>>;
  exists(path: string, watcher?: () => void): Promise<Reply<boolean>>;
  getData(path: string, watcher?: () => void): Promise<Reply<NodeData>>;
  getChildren(path: string, watcher?: () => void): Promise<Reply<readonly string[]>>;
  setData(path: string, text: string, version: number | "any"): Promise<Reply<number>>;
  getAcl(path: string): Promise<Reply<Acl>>;
  setAcl(path: string, acl: Acl): Promise<Reply<void>>;
  /**
   * Applies all operations or none. Returns the new version of each "set", and 0 for other operations.
   * @throws RangeError for version 0, because the library would send 0 as "any version"
   */
  multi(operations: readonly Operation[]): Promise<Reply<readonly number[]>>;
}

/** Adds the network, which the simulation replaces too. */
export interface ZooKeeperMachine extends Machine {
  /** The listener is called only after this function has returned. */
  readonly connect: (options: ConnectionOptions, listener: ConnectionListener) => Connection;
}
