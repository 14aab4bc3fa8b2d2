/** The coordinator on a ZooKeeper ensemble. It gives the guarantees that `coordinator.ts` lists. */
import type { TlsFiles } from "../../../util/files/tls-files.ts";
import type { Coordinator } from "../coordinator.ts";
import { SessionCoordinator } from "../session-coordinator.ts";
import { CellExport } from "./cell-export.ts";
import { CellRestore } from "./cell-restore.ts";
import { CellPaths, parseConnectString } from "./connect-string.ts";
import { hasCredentials, type ZooKeeperMachine } from "./connection-port.ts";
import { realMachine } from "./machine.ts";
import { ZooKeeperPresence, failureText } from "./presence.ts";
import { refuseMovedCell } from "./seal.ts";
import { inspectRecords, type ZooKeeperReport } from "./security/inspection.ts";
import { RecordProtection } from "./security/protection.ts";
import { type SessionListener, type SessionOptions, withSession } from "./session.ts";
import { ZooKeeperCell } from "./zookeeper-cell.ts";

export interface ZooKeeperCoordinatorOptions {
  /** `host:port,host:port/chroot` */
  readonly connectString: string;
  /** The folder of all cells, below the chroot: e.g. "/vouch". */
  readonly root: string;
  readonly cell: string;
  readonly sessionMs: number;
  /**
   * The node promises to stop leading once `epochConfirmedAgoMs` exceeds this (R17). Without this option, it is not
   * replaceable as a leader, and replaces no other.
   */
  readonly leaseMs?: number | undefined;
  /** E.g. `{ scheme: "digest", credentials: "user:password" }`. Only this user can then access the cell's records. */
  readonly auth?: { readonly scheme: string; readonly credentials: string };
  readonly tls?: TlsFiles | undefined;
  readonly onWarning?: (message: string) => void;
  /** The network, the clock and the randomness. The simulation passes its own. */
  readonly machine?: ZooKeeperMachine;
}

export function openZooKeeperCoordinator(options: ZooKeeperCoordinatorOptions): Coordinator {
  const { session, paths } = resolve(options);
  return new SessionCoordinator({
    sessionMs: options.sessionMs,
    join: (self, onEvent, succession) =>
      new ZooKeeperPresence({ session, paths, self, onEvent, succession, leaseMs: options.leaseMs }),
    observe: () =>
      withSession(session, warnOfFailure(options), async (opened, id) => {
        const cell = new ZooKeeperCell(opened, id, paths);
        const view = await cell.observe();
        if (view.members.length === 0) refuseMovedCell(paths.base, await cell.readUuid());
        return view;
      }),
    visit: (use) =>
      visitCell(options, (cell, uuid) => {
        refuseMovedCell(paths.base, uuid);
        return use(cell);
      }),
  });
}

/** For `vouch move-cell`. Returns null, and creates nothing, if there is no such cell. */
export function exportFromZooKeeper<T>(
  options: ZooKeeperCoordinatorOptions,
  use: (source: CellExport) => Promise<T>,
): Promise<T | null> {
  return visitCell(options, (cell) => use(new CellExport(cell)));
}

/** For `vouch recover`. The cell need not exist. */
export function restoreInZooKeeper<T>(
  options: ZooKeeperCoordinatorOptions,
  use: (target: CellRestore) => Promise<T>,
): Promise<T> {
  return withCell(options, async (cell, detectOpenCell) => {
    await detectOpenCell();
    return use(new CellRestore(cell));
  });
}

function visitCell<T>(
  options: ZooKeeperCoordinatorOptions,
  use: (cell: ZooKeeperCell, uuid: string) => Promise<T>,
): Promise<T | null> {
  return withCell(options, async (cell, detectOpenCell) => {
    const uuid = await cell.readUuid();
    if (uuid === null) return null;
    await detectOpenCell();
    return use(cell, uuid);
  });
}

/** `use` must call `detectOpenCell` before it creates a record. */
function withCell<T>(
  options: ZooKeeperCoordinatorOptions,
  use: (cell: ZooKeeperCell, detectOpenCell: () => Promise<void>) => Promise<T>,
): Promise<T> {
  const { session, paths } = resolve(options);
  // This is for a command, which does not register and so has no node id (""). While anybody may change the cell's
  // records, a new record must stay open too, for nodes without credentials (Z12).
  const protection = new RecordProtection(paths, "", (message) => options.onWarning?.(message));
  const visitor = { ...session, aclOfNewRecords: () => protection.aclOfNewRecords };
  return withSession(visitor, warnOfFailure(options), (opened, id) => {
    const cell = new ZooKeeperCell(opened, id, paths);
    return use(cell, async () => {
      if (hasCredentials(session)) await protection.detectOpenCell(cell.ask);
    });
  });
}

function warnOfFailure({ onWarning }: ZooKeeperCoordinatorOptions): SessionListener["failed"] {
  return (server, attempt, reason) => onWarning?.(failureText(server, attempt, reason));
}

/** Reports this user's permissions, for `vouch doctor`. Changes nothing. Waits at most `sessionMs` for a server. */
export function inspectZooKeeper(
  options: ZooKeeperCoordinatorOptions,
  topics: readonly string[] = [],
): Promise<ZooKeeperReport> {
  const { session, paths } = resolve(options);
  return inspectRecords(session, paths, topics);
}

function resolve(options: ZooKeeperCoordinatorOptions): { session: SessionOptions; paths: CellPaths } {
  const { sessionMs, auth = null, tls, machine = realMachine } = options;
  const { servers, chroot } = parseConnectString(options.connectString);
  const paths = new CellPaths(chroot, options.root, options.cell);
  return { session: { servers, sessionMs, auth, tls, probePath: paths.base, machine }, paths };
}
