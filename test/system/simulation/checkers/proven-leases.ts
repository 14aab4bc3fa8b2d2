/**
 * How long each node's lease lasts at least, by its messages and its starts. Checkers excuse a node that has no lease or
 * has passed its isolation deadline. They ask here, so that a node's own word is not enough for that.
 *
 * An "ack" gives a lease from the time of its report (R9). But a node ignores an "ack" on a link that it has dropped.
 * So the "ack" counts only once the node has sent another report of that epoch on the same connection. A leader sends
 * no reports over a connection. Its starts show that it had a lease then (I9).
 */
import type { CoreEffect } from "../../../../src/core/protocol/effects.ts";
import type { CoreEvent } from "../../../../src/core/protocol/events.ts";
import type { Observer, SimulatedNode } from "../observer.ts";
import { ROUNDING_MS, shared } from "./checker.ts";

/** Times are those of the node's own clock. */
interface Proof {
  connection: number;
  epoch: number;
  /** When the unanswered reports of this connection and epoch were sent, by their numbers. */
  readonly reports: Map<number, number>;
  /** The end of the lease from the last "ack". It moves to `until` with the next report. */
  offeredUntil: number;
  until: number;
  /** Like `until`, but neither a new epoch nor a clock jump takes it back. */
  lastUntil: number;
  jumpedAt: number;
}

class ProvenLeases implements Observer {
  readonly quietSteps = ["message", "clock-jump"] as const;
  readonly #proofs = new Map<string, Proof>();

  onStep(node: SimulatedNode, event: CoreEvent, effects: readonly CoreEffect[], now: number): void {
    const proof = this.#of(node);
    if (event.type === "clock-jump") {
      proof.until = proof.offeredUntil = -Infinity;
      proof.jumpedAt = now;
    } else if (event.type === "message" && event.message.kind === "ack" && event.connection === proof.connection) {
      const { number, epoch, leaseMs } = event.message;
      const sentAt = proof.reports.get(number) ?? -Infinity;
      for (const earlier of proof.reports.keys()) if (earlier <= number) proof.reports.delete(earlier);
      const until = sentAt + leaseMs - ROUNDING_MS;
      if (epoch === proof.epoch && sentAt > proof.jumpedAt && until > now) proof.offeredUntil = until;
    }
    for (const effect of effects) {
      if (effect.type === "execute") proof.lastUntil = Math.max(proof.lastUntil, now);
      if (effect.type !== "send" || effect.message.kind !== "report") continue;
      const { number, epoch } = effect.message;
      if (effect.connection !== proof.connection || epoch !== proof.epoch) {
        Object.assign(proof, { connection: effect.connection, epoch, offeredUntil: -Infinity, until: -Infinity });
        proof.reports.clear();
      }
      proof.until = Math.max(proof.until, proof.offeredUntil);
      proof.lastUntil = Math.max(proof.lastUntil, proof.until);
      proof.reports.set(number, now);
    }
  }

  /** Whether the node says that it has no lease, and has not been seen to have one. */
  lacksLease(node: SimulatedNode): boolean {
    const now = node.process.monotonicMs();
    const { until, epoch } = this.#of(node);
    return !node.core!.member.state.lease.valid(now) && (now >= until || epoch !== node.core!.epoch);
  }

  /** Whether the node says that it has passed its isolation deadline (R12), and its leases allow that. */
  isIsolated(node: SimulatedNode): boolean {
    const { member, ctx } = node.core!;
    const earliest = this.#of(node).lastUntil + (ctx.settings.aloneGraceMs ?? ctx.settings.isolationGraceMs);
    return node.process.monotonicMs() >= Math.max(member.isolationDeadline, earliest);
  }

  #of({ incarnation }: SimulatedNode): Proof {
    return this.#proofs.getOrInsertComputed(incarnation, newProof);
  }
}

function newProof(): Proof {
  const times = { offeredUntil: -Infinity, until: -Infinity, lastUntil: -Infinity, jumpedAt: -Infinity };
  return { connection: -1, epoch: 0, reports: new Map(), ...times };
}

export const provenLeasesOf = shared(() => new ProvenLeases());
