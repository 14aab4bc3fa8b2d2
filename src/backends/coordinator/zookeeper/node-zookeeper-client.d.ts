/**
 * Types for `node-zookeeper-client` 1.1.3, which ships none. `connectionManager` is not public, and may change in a
 * later version.
 */
declare module "node-zookeeper-client" {
  import type { Socket } from "node:net";

  interface ZooKeeperError extends Error {
    getCode(): number;
  }

  interface Stat {
    readonly version: number;
    readonly ephemeralOwner: Buffer; // 8 bytes; zeros for a persistent node
  }

  type ErrorOnly = ZooKeeperError | null | undefined;
  type Watcher = (() => void) | undefined;

  interface TransactionResult {
    readonly err?: number;
    readonly stat?: Stat;
  }

  interface Id {
    readonly scheme: string;
    readonly id: string;
  }

  interface Acl {
    readonly permission: number;
    readonly id: Id;
  }

  interface Transaction {
    create(path: string, data: Buffer, acls: readonly unknown[], mode: number): Transaction;
    check(path: string, version: number): Transaction;
    setData(path: string, data: Buffer, version: number): Transaction;
    remove(path: string, version: number): Transaction;
    commit(callback: (error: ErrorOnly, results?: readonly TransactionResult[]) => void): void;
  }

  interface ConnectionManager {
    socket: Socket | undefined;
    zxid: Buffer;
    pendingBuffer: Buffer | null;
    setState(state: number): void;
    onSocketConnected(): void;
    onSocketDrain(): void;
    onSocketData(chunk: Buffer): void;
    removeAllListeners(): void;
  }

  interface Client {
    readonly connectionManager: ConnectionManager;
    close(): void;
    on(event: "connected" | "expired" | "authenticationFailed", listener: () => void): void;
    removeAllListeners(): void;
    addAuthInfo(scheme: string, auth: Buffer): void;
    getSessionId(): Buffer;
    getSessionPassword(): Buffer;
    getSessionTimeout(): number;
    create(path: string, data: Buffer, acls: readonly Acl[], mode: number, callback: (error: ErrorOnly) => void): void;
    exists(path: string, watcher: Watcher, callback: (error: ErrorOnly, stat?: Stat | null) => void): void;
    getData(path: string, watcher: Watcher, callback: (error: ErrorOnly, data?: Buffer, stat?: Stat) => void): void;
    getChildren(path: string, watcher: Watcher, callback: (error: ErrorOnly, names?: readonly string[]) => void): void;
    setData(path: string, data: Buffer, version: number, callback: (error: ErrorOnly, stat?: Stat) => void): void;
    getACL(path: string, callback: (error: ErrorOnly, acls?: readonly Acl[]) => void): void;
    setACL(path: string, acls: readonly Acl[], version: number, callback: (error: ErrorOnly) => void): void;
    transaction(): Transaction;
  }

  interface ClientOptions {
    readonly sessionTimeout: number;
    readonly spinDelay: number;
    readonly retries: number;
    readonly sessionId?: Buffer;
    readonly sessionPassword?: Buffer;
  }

  const zookeeper: {
    createClient(connectString: string, options: ClientOptions): Client;
    readonly ACL: new (permission: number, id: Id) => Acl;
    readonly Id: new (scheme: string, id: string) => Id;
    readonly CreateMode: { readonly PERSISTENT: number; readonly EPHEMERAL: number };
  };
  export default zookeeper;
  export type { Acl, Client, ErrorOnly, Stat };
}
