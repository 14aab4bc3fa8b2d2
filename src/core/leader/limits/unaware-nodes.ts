/**
 * Knows the nodes that have not reported an operator's limit yet (R27a). A node reports nothing of a topic without
 * limits, so such a node may run any number of its handlers.
 *
 * Example: n1 is idle, n2 runs 50 handlers, and an operator allows 10, as change 7. n1 reports first. If it got 10
 * slots, 60 handlers would run. So it gets none until n2 has reported change 7 too, or has certainly stopped (R12).
 */
import type { Incarnation } from "../../protocol/identity.ts";
import type { ReportMessage } from "../../protocol/messages.ts";
import { quarantineWithSettleMs, settleMs as settleMsOf } from "../quarantine/evicted.ts";
import {
  hasStopped,
  isProvenDead,
  isQuarantineOver,
  quarantineEnd,
  type QuarantineNeeds,
} from "../quarantine/quarantine.ts";
import type { SharedState } from "../shared-state.ts";

type Needs = Pick<SharedState, "peers"> & QuarantineNeeds;

export class UnawareNodes {
  readonly #leader: Needs;
  /** The newest change that each node has reported. */
  readonly #numbers = new Map<Incarnation, number>();

  constructor(leader: Needs) {
    this.#leader = leader;
  }

  get size(): number {
    return this.#numbers.size;
  }

  reported(node: Incarnation, { limitNumber, runsNothing }: ReportMessage): void {
    if (runsNothing) this.#numbers.delete(node);
    else if (limitNumber !== undefined) {
      this.#forgetStopped();
      this.#numbers.set(node, limitNumber);
    }
  }

  /** A node that comes back repeats its number in its first report. */
  #forgetStopped(): void {
    const leader = this.#leader;
    const settleMs = settleMsOf(leader.ctx);
    for (const node of this.#numbers.keys())
      if (!leader.peers.has(node) && hasStopped(leader, node, settleMs)) this.#numbers.delete(node);
  }

  /** Whether a node that has not reported this change may run handlers of the topic. */
  mayRun(topic: number, limitNumber: number): boolean {
    for (const [node, number] of this.#numbers) if (number < limitNumber && !this.#hasStopped(node, topic)) return true;
    return false;
  }

  #hasStopped(node: Incarnation, topic: number): boolean {
    const leader = this.#leader;
    const settleMs = leader.ctx.topics[topic]?.effectSettleMs ?? 0;
    const reportedAt = leader.peers.get(node)?.reportedAt ?? -Infinity;
    const end = Math.max(quarantineEnd(leader, node, settleMs), reportedAt + quarantineWithSettleMs(leader.ctx, topic));
    return isProvenDead(leader, node, settleMs) || isQuarantineOver(leader, end, settleMs);
  }
}
