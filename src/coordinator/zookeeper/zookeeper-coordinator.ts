/** The coordinator on a ZooKeeper ensemble. It gives the guarantees that `coordinator.ts` lists. */
import { VouchError } from "../../support/errors.ts";
import type { CellView, Coordinator } from "../coordinator.ts";
import { SessionCoordinator } from "../session-coordinator.ts";
import { CellPaths, parseConnectString } from "./connect-string.ts";
import type { ZooKeeperMachine } from "./connection-port.ts";
import { realMachine } from "./machine.ts";
import { ZooKeeperPresence, failureText } from "./presence.ts";
import { type SessionOptions, ZooKeeperSession } from "./session.ts";
import { ZooKeeperCell } from "./zookeeper-cell.ts";

export interface ZooKeeperCoordinatorOptions {
  /** `host:port,host:port/chroot` */
  readonly connectString: string;
  /** The folder of all cells, below the chroot: e.g. "/vouch". */
  readonly root: string;
  readonly cell: string;
  readonly sessionMs: number;
  /** E.g. `{ scheme: "digest", credentials: "user:password" }`. Only this user can then access the cell's records. */
  readonly auth?: { readonly scheme: string; readonly credentials: string };
  readonly onWarning?: (message: string) => void;
  readonly machine?: ZooKeeperMachine;
}

export function openZooKeeperCoordinator(options: ZooKeeperCoordinatorOptions): Coordinator {
  const { sessionMs, auth = null, machine = realMachine, onWarning = () => undefined } = options;
  const { servers, chroot } = parseConnectString(options.connectString);
  const paths = new CellPaths(chroot, options.root, options.cell);
  const session: SessionOptions = { servers, sessionMs, auth, probePath: paths.base, machine };
  return new SessionCoordinator({
    sessionMs,
    join: (self, onEvent) => new ZooKeeperPresence({ session, paths, self, onEvent }),
    observe: () => observe(session, paths, onWarning),
  });
}

async function observe(
  options: SessionOptions,
  paths: CellPaths,
  onWarning: (message: string) => void,
): Promise<CellView> {
  const connected = Promise.withResolvers<string>();
  const session = new ZooKeeperSession(options, {
    connected: (ticket) => connected.resolve(ticket.id),
    suspended: () => undefined,
    lost: () => undefined,
    failed: (server, attempt, reason) => onWarning(failureText(server, attempt, reason)),
  });
  const giveUp = setTimeout(() => {
    connected.reject(new VouchError("unavailable", "no ZooKeeper server answers"));
  }, options.sessionMs);
  try {
    return await new ZooKeeperCell(session, await connected.promise, paths).observe();
  } finally {
    clearTimeout(giveUp);
    await session.close();
  }
}
