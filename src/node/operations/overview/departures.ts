/**
 * Remembers the nodes that have left the coordinator's list of members without a clean stop, for the overview.
 * `CellMonitor` polls it all the time, so a crash is noticed even if no dashboard is open.
 */
import type { MemberInfo } from "../../../backends/coordinator/coordinator.ts";
import { type Incarnation, toIncarnation } from "../../../core/protocol/identity.ts";
import { memberUrl } from "../../../admin/requests/node-request.ts";
import { CRASH_SHOWN_MS } from "../../../admin/api/node-status.ts";
import type { LostNode } from "../../../admin/cell-health/cell-facts.ts";

/** How long to wait for the shutdown marker of a node that has left. */
const MARKER_MS = 2_000;
const MARKER_POLL_MS = 50;

export class Departures {
  readonly #hasStopped: (incarnation: Incarnation) => boolean;
  #listed = new Map<Incarnation, MemberInfo>();
  readonly #left = new Map<Incarnation, { readonly member: MemberInfo; readonly at: number; hasReturned: boolean }>();

  /**
   * `hasStopped` returns whether the journal has the node's shutdown marker, which may be read after the node has left.
   */
  constructor(hasStopped: (incarnation: Incarnation) => boolean) {
    this.#hasStopped = hasStopped;
  }

  /** Call this regularly. */
  poll(members: readonly MemberInfo[], now: number): void {
    const listed = new Map(members.map((member) => [toIncarnation(member.nodeId, member.bootId), member]));
    for (const [incarnation, member] of this.#listed) {
      if (!listed.has(incarnation)) this.#left.set(incarnation, { member, at: now, hasReturned: false });
    }
    this.#listed = listed;
    for (const [incarnation, left] of this.#left) {
      left.hasReturned ||= members.some(({ nodeId }) => nodeId === left.member.nodeId);
      if (listed.has(incarnation) || this.#hasStopped(incarnation) || now - left.at >= CRASH_SHOWN_MS)
        this.#left.delete(incarnation);
    }
  }

  /**
   * Like `lost`, but first waits for the markers of the nodes that have just left. A node writes its marker right
   * before it leaves the list, and the others pause between their reads of the journal. So the list often changes
   * first, and for that moment a clean stop would look like a crash. `readOn` lets this node read the journal for the
   * given time.
   */
  async confirmed(now: number, readOn: (waitMs: number) => Promise<void>): Promise<LostNode[]> {
    for (let waitedMs = 0; ; waitedMs += MARKER_POLL_MS) {
      const lost = this.lost(now);
      if (lost.every(({ agoMs }) => agoMs + waitedMs >= MARKER_MS)) return lost;
      await readOn(MARKER_POLL_MS);
    }
  }

  /** The nodes that had left by `now` and whose marker has not been read, the newest first. */
  lost(now: number): LostNode[] {
    const unmarked = [...this.#left].filter(([incarnation, { at }]) => at <= now && !this.#hasStopped(incarnation));
    return unmarked.reverse().map(([, { member, at, hasReturned }]) => {
      return { nodeId: member.nodeId, url: memberUrl(member), agoMs: now - at, hasReturned };
    });
  }
}
