/** Derives a node's role in its cell, and what it waits for, for logs and `status`. */
import type { Context } from "./context.ts";
import type { Election } from "./election.ts";
import type { LeaderLink } from "./leader-link.ts";
import type { LeaderMonitor } from "./leader-monitor.ts";
import type { Leader } from "./leader/leader.ts";
import type { Member } from "./member/member.ts";
import type { Role } from "./protocol/effects.ts";
import { nodeIdOf } from "./protocol/identity.ts";

/** The parts of `NodeCore`, for the files that it imports. */
export interface NodeParts {
  readonly ctx: Context;
  readonly member: Member;
  readonly leader: Leader | null;
  readonly election: Election;
  readonly link: LeaderLink;
  readonly watch: LeaderMonitor;
  readonly epoch: number;
}

/**
 * `admitted` means that the node is in the in-sync set and may claim tasks, and `welcomed` that the leader has accepted
 * its link. The lease is its permission to start handlers. `group` is Kafka's consumer group. `epoch` is 0 until the
 * node has learned of a leader.
 */
export function deriveRole({ ctx, member: { state }, leader, election, link, epoch }: NodeParts): Role {
  if (state.draining) return "draining";
  if (leader !== null) return leader.state.active ? "leader" : "activating";
  const isLongOut = state.group.standing === "out" && ctx.now - state.lease.lastUntil >= ctx.settings.isolateAfterMs;
  if (isLongOut && epoch > 0 && !state.admitted && !link.welcomed) return "isolated";
  if (state.admitted) return state.lease.valid(ctx.now) ? "member" : "suspended";
  if (link.welcomed) return "learner";
  if (election.candidate) return "candidate";
  if (epoch > 0 && state.group.standing !== "out") return "suspended";
  return "observer";
}

/** What keeps a node from working. `text` continues "waiting for …", and is "" if nothing does. */
export interface NodeWait {
  readonly code: "coordinator" | "leader-link" | "other";
  readonly text: string;
}

/** `watch` waits for a leader that seems to have failed. */
export function describeWait({ member, leader, election, link, watch }: NodeParts): NodeWait {
  if (leader !== null)
    return { code: "other", text: leader.state.active ? "" : leader.activation.waitingFor || "the last in-sync set" };
  if (election.connected && watch.waitingFor !== "") return { code: "leader-link", text: watch.waitingFor };
  if (member.state.admitted) return { code: "other", text: "" };
  // This is the cell's coordinator, not Kafka's group coordinator.
  if (!election.connected) return { code: "coordinator", text: "the coordinator" };
  if (election.leader === null) return { code: "other", text: "an election" };
  if (link.welcomed) return { code: "other", text: "synchronisation with the leader" };
  return { code: "leader-link", text: `a link to the leader ${nodeIdOf(election.leader.incarnation)}` };
}
