/**
 * Ends the ZooKeeper session of this node's previous process, which is proven dead (rule R12). Otherwise that session
 * would hold the node id until it expires, and `presence.ts` could not register.
 */
import type { Predecessor } from "../coordinator.ts";
import { predecessorLeasesMs } from "../replacement.ts";
import type { ZooKeeperSession } from "./session.ts";
import type { ZooKeeperCell } from "./zookeeper-cell.ts";

const LOOK_EVERY_MS = 100;

export class PredecessorSession {
  readonly #predecessor: Predecessor;
  readonly #session: ZooKeeperSession;
  /**
   * A lease is a leader's permission for a node to start tasks for a while. The predecessor died before this object was
   * made. So each lease that it granted is over by this time.
   */
  readonly #leasesEndAtMs: number;

  constructor(predecessor: Predecessor, session: ZooKeeperSession) {
    this.#predecessor = predecessor;
    this.#session = session;
    this.#leasesEndAtMs = session.nowMs() + predecessorLeasesMs(predecessor);
  }

  /**
   * Does nothing unless the predecessor still holds the member record of `nodeId`.
   *
   * If the predecessor was the leader, its session also holds the leader's record. That record must not vanish while
   * its leases run, because a pause of a topic assumes that no task can start in a cell without a leader (R25). So this
   * waits until another node has replaced the record, which has usually happened already, or until the leases are over.
   * The reads cannot be stale: this node's session was created after the death, by a transaction of the quorum.
   */
  async end(cell: ZooKeeperCell, nodeId: string): Promise<void> {
    const owner = await cell.readOwner(cell.paths.member(nodeId));
    const ticket = this.#predecessor.sessions.find(({ id }) => id === owner);
    if (ticket === undefined) return;
    while (this.#session.nowMs() < this.#leasesEndAtMs && (await cell.readOwner(cell.paths.leader)) === owner)
      await Bun.sleep(LOOK_EVERY_MS);
    await this.#session.endOther(ticket);
  }
}
