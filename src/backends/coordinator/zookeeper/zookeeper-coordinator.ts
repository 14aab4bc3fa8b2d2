/** The coordinator on a ZooKeeper ensemble. It gives the guarantees that `coordinator.ts` lists. */
import type { TlsFiles } from "../../../util/files/tls-files.ts";
import type { Coordinator } from "../coordinator.ts";
import { SessionCoordinator } from "../session-coordinator.ts";
import { CellExport } from "./cell-export.ts";
import { CellRestore } from "./cell-restore.ts";
import { CellPaths, parseConnectString } from "./connect-string.ts";
import type { ZooKeeperMachine } from "./connection-port.ts";
import { realMachine } from "./connection.ts";
import { ZooKeeperPresence, failureText } from "./presence.ts";
import { refuseMovedCell } from "./seal.ts";
import { inspectRecords, type ZooKeeperReport } from "./security/inspection.ts";
import { RecordProtection } from "./security/protection.ts";
import { type SessionOptions, withSession } from "./session.ts";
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
    join: (self, events, succession) =>
      new ZooKeeperPresence({ session, paths, self, succession, leaseMs: options.leaseMs }, events),
    observe: () =>
      withCell(options, async (cell) => {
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
  return withCell(options, async (cell, protection) => {
    await protection.detectOpenCell(cell);
    return use(new CellRestore(cell));
  });
}

function visitCell<T>(
  options: ZooKeeperCoordinatorOptions,
  use: (cell: ZooKeeperCell, uuid: string) => Promise<T>,
): Promise<T | null> {
  return withCell(options, async (cell, protection) => {
    const uuid = await cell.readUuid();
    if (uuid === null) return null;
    await protection.detectOpenCell(cell);
    return use(cell, uuid);
  });
}

/** `use` must call `detectOpenCell` before it creates a record. */
function withCell<T>(
  options: ZooKeeperCoordinatorOptions,
  use: (cell: ZooKeeperCell, protection: RecordProtection) => Promise<T>,
): Promise<T> {
  const { session, paths } = resolve(options);
  const warn = (message: string): void => options.onWarning?.(message);
  // This is for a command, which does not register. While anybody may change the cell's records, a new record must
  // stay open too, for nodes without credentials (Z12).
  const protection = new RecordProtection(session, warn);
  return withSession(
    { ...session, aclOfNewRecords: () => protection.aclOfNewRecords },
    (server, attempt, reason) => warn(failureText(server, attempt, reason)),
    (opened, id) => use(new ZooKeeperCell(opened, id, paths), protection),
  );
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
