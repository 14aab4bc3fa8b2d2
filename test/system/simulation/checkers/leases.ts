/** R9, R16 and R17: how long the leases of leaders and members last, and what a node may do without one. */
import type { CoreEvent } from "../../../../src/core/protocol/events.ts";
import type { PartitionId } from "../../../../src/core/protocol/identity.ts";
import { LocalTaskState } from "../../../../src/core/member/partition/task-life.ts";
import type { Observer, SimulatedNode, World } from "../observer.ts";
import { ROUNDING_MS, violated } from "./checker.ts";
import { replacementsOf } from "./replacements.ts";

/**
 * R17: a leader gives no lease that outlasts its own deadline, and that deadline is at most one lease after the leader
 * was replaced.
 */
export function leasesAreTheLeadersToGive(world: World): Observer {
  const { leaseMs, sessionMs } = world.settings.timing;
  const replacements = replacementsOf(world);
  const endsWithinALease = (node: SimulatedNode, now: number): void => {
    const state = node.core!.leader?.state;
    const replacedAt = replacements.byEpoch.get(state?.epoch ?? 0)?.at;
    if (state === undefined || replacedAt === undefined) return;
    const afterMs = (world.now - replacedAt) * node.process.drift + state.deadline - now;
    if (afterMs > leaseMs + ROUNDING_MS)
      violated("R17", `${node.name} was replaced at ${replacedAt}, and may lead for ${afterMs} ms after that`);
  };
  replacements.listeners.push((node) => endsWithinALease(node, node.process.monotonicMs()));
  return {
    quietSteps: ["coordinator-deadline"],
    onStep(node, event, effects, now) {
      endsWithinALease(node, now);
      if (event.type === "coordinator-deadline" && event.at - now > (sessionMs * 2) / 3 + ROUNDING_MS)
        violated(
          "R17",
          `${node.name} relies on its session until ${event.at} at ${now}, which is ${sessionMs} ms long`,
        );
      for (const effect of effects) {
        if (effect.type !== "send" || effect.message.kind !== "ack") continue;
        const { leaseMs: given, number } = effect.message;
        const state = node.core!.leader?.state;
        if (state === undefined) continue;
        const right = Math.min(leaseMs, state.deadline - now);
        if (right <= 0 || given > right + ROUNDING_MS)
          violated("R17", `${node.name} answers report ${number} with ${given} ms at ${world.now}; it has ${right} ms`);
      }
    },
  };
}

const REPORTS_KEPT = 4_096;

interface Known {
  led: boolean;
  until: number;
  leaseGeneration: number;
  epoch: number;
  readonly reports: Map<number, { readonly at: number; readonly connection: number }>;
}

/**
 * R9: a lease begins when the node sends the report, not when the leader's answer arrives. Leaders are not checked,
 * because they send no reports over a connection.
 */
export function leasesRunFromTheReport(world: World): Observer {
  const nodes = new Map<string, Known>();
  const granted = (node: SimulatedNode, known: Known, event: CoreEvent, until: number): void => {
    if (event.type !== "message" || event.message.kind !== "ack")
      violated(
        "R9",
        `the lease of ${node.name} was ${known.until} and is ${until} at ${world.now}, after ${event.type}`,
      );
    const { number, leaseMs } = event.message;
    const report = known.reports.get(number);
    if (report === undefined || report.connection !== event.connection)
      violated("R9", `${node.name} takes a lease from the answer to report ${number}, not of this connection`);
    if (until > report.at + leaseMs + ROUNDING_MS)
      violated(
        "R9",
        `the lease of ${node.name} ends at ${until}; report ${number} left at ${report.at} for ${leaseMs} ms`,
      );
  };
  return {
    onStep(node, event, effects, now) {
      const { leader, member } = node.core!;
      const { lease, leaseGeneration, epoch, partitions } = member.state;
      const known = nodes.getOrInsertComputed(node.incarnation, () => ({
        led: false,
        until: lease.until,
        leaseGeneration,
        epoch,
        reports: new Map(),
      }));
      const leads = leader !== null || known.led;
      known.led = leader !== null;
      if (lease.until > known.until && !leads && now < lease.until) granted(node, known, event, lease.until);
      const began = now >= known.until && now < lease.until;
      if (leaseGeneration === known.leaseGeneration && (began || epoch > known.epoch))
        violated(
          "R9",
          `${node.name} has a new lease or epoch at ${world.now}, and what was granted before stays startable`,
        );
      const isVerdict = event.type === "message" && event.message.kind === "verdicts";
      if (leaseGeneration !== known.leaseGeneration && !leads && !isVerdict)
        for (const partition of partitions.values())
          for (const { offset } of partition.doubts.values())
            if (partition.stateOf(offset) === LocalTaskState.adopted)
              violated(
                "R9",
                `${node.name} keeps its adoption of ${partition.partitionId}:${offset} under a new lease or epoch at ${world.now}`,
              );
      known.until = lease.until;
      known.leaseGeneration = leaseGeneration;
      known.epoch = epoch;
      for (const effect of effects) {
        if (effect.type !== "send" || effect.message.kind !== "report") continue;
        known.reports.set(effect.message.number, { at: now, connection: effect.connection });
        known.reports.delete(effect.message.number - REPORTS_KEPT);
      }
    },
  };
}

/** For how many timer events a node may still fetch after its lease has ended. */
const TICKS_MAX = 3;

/** R16: a node without a lease fetches nothing. R22: a node that drains starts nothing. */
export function idleWithoutALease(world: World): Observer {
  const fetching = new Map<string, number>();
  /** The processes that were told to drain. */
  const draining = new Set<string>();
  /** By process: the partitions that it has told its consumer to fetch. */
  const resumed = new Map<string, Set<PartitionId>>();
  return {
    onStep(node, event, effects, now) {
      const { state } = node.core!.member;
      if (event.type === "drain") draining.add(node.incarnation);
      const drains = draining.has(node.incarnation);
      const fetched = resumed.getOrInsertComputed(node.incarnation, () => new Set());
      for (const effect of effects)
        if (effect.type === "pause") fetched.delete(effect.partitionId);
        else if (effect.type === "resume") fetched.add(effect.partitionId);
        else if (effect.type === "positions")
          for (const { partitionId, paused } of effect.partitions) fetched[paused ? "delete" : "add"](partitionId);
      if (drains || state.draining)
        for (const effect of effects)
          if (effect.type === "execute" || effect.type === "check")
            violated("R16", `${node.name} drains, and begins another ${effect.type} at ${world.now}`);
      if (event.type === "membership-lost" && state.group.isMember && !drains && !state.lease.valid(now))
        violated("R16", `the group has dropped ${node.name}, and it joins again without a lease at ${world.now}`);
      // A draining node that has joined again reads for its last commit, also without a leader (R22).
      if (event.type !== "timer" || (drains && state.group.readsToCommit)) return;
      const fetches =
        !state.lease.valid(now) &&
        [...state.partitions.values()].some(
          ({ fetching, partitionId }) => !fetching.paused || fetched.has(partitionId),
        );
      const ticks = fetches ? (fetching.get(node.incarnation) ?? 0) + 1 : 0;
      fetching.set(node.incarnation, ticks);
      if (ticks > TICKS_MAX) violated("R16", `${node.name} has no lease, and fetches at ${world.now}`);
    },
  };
}
