/** Ends the session of a node's dead predecessor, so that the node need not wait for it to expire (R12). */
import type { Predecessor } from "../coordinator.ts";
import type { ZooKeeperSession } from "./session.ts";
import type { ZooKeeperCell } from "./zookeeper-cell.ts";

const LOOK_EVERY_MS = 100;
/** The clocks of other nodes may be slower than this one. */
const DRIFT_FACTOR = 1.05;

export class PredecessorSession {
  readonly #predecessor: Predecessor;
  readonly #session: ZooKeeperSession;
  /** The predecessor was dead before this object was made. So each lease that it gave is over by then. */
  readonly #leasesEndAtMs: number;

  constructor(predecessor: Predecessor, session: ZooKeeperSession) {
    this.#predecessor = predecessor;
    this.#session = session;
    this.#leasesEndAtMs = session.nowMs() + predecessor.leaseMs * DRIFT_FACTOR;
  }

  /**
   * Does nothing unless the predecessor still holds the member record of `nodeId`.
   *
   * If the predecessor led, its session also holds the leader's record. That record must not vanish while leases run: a
   * pause takes a cell without a leader for one in which no task can start (R25). So this waits until the other nodes
   * have replaced the record, which they mostly have already, or else until the leases are over. The reads are new
   * enough, because this node's session began after the death, and its beginning passed the quorum.
   */
  async end(cell: ZooKeeperCell, nodeId: string): Promise<void> {
    const owner = await cell.ownerOf(cell.paths.member(nodeId));
    const ticket = this.#predecessor.sessions.find(({ id }) => id === owner);
    if (ticket === undefined) return;
    while (this.#session.nowMs() < this.#leasesEndAtMs && (await cell.ownerOf(cell.paths.leader)) === owner)
      await Bun.sleep(LOOK_EVERY_MS);
    await this.#session.endOther(ticket);
  }
}
