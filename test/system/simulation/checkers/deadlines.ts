/**
 * R12: what may move a node's isolation deadline. `goneIsGone` sees a late deadline only if the leader has a task of
 * that node to give away. This checker sees it at once.
 */
import { quarantineEnd } from "../../../../src/core/leader/quarantine/quarantine.ts";
import type { Observer, SimulatedNode, World } from "../observer.ts";
import { aloneGraceOf } from "../swarm.ts";
import { actingLeader, DRIFT, isLive, violated } from "./checker.ts";

const ROUNDING_MS = 1;

function hasSlots({ core }: SimulatedNode): boolean {
  return core!.member.state.slots.topics.some(({ share }) => Number.isFinite(share?.slots) && share!.slots > 0);
}

export function deadlinesHold(world: World): Observer {
  const known = new Map<string, { readonly lastUntil: number; readonly deadline: number }>();
  /** By receiver: when the last message of a redial was sent to it. */
  const sentAt = new Map<string, number>();

  const judgeMeeting = ({ name, incarnation }: SimulatedNode, leftMs: number, graceMs: number): void => {
    const agoMs = world.now - (sentAt.get(incarnation) ?? -Infinity);
    if (leftMs > world.settings.timing.leaseMs + graceMs - (1 - DRIFT) * agoMs + ROUNDING_MS)
      violated("R12", `${name} may run for ${leftMs} ms from ${world.now}, by a message that is ${agoMs} ms old`);
  };

  const judgeQuarantine = ({ name, incarnation, core, process }: SimulatedNode): void => {
    const leftMs = core!.member.isolationDeadline - process.monotonicMs();
    const leader = actingLeader(world);
    if (leader === null) return;
    const { state } = leader.core!.leader!;
    if (state.epoch < core!.epoch || state.connected(incarnation)) return;
    const waitsMs = quarantineEnd(state, incarnation, 0) - leader.process.monotonicMs();
    if (leftMs > Math.max(0, waitsMs))
      violated("R12", `${name} may run for ${leftMs} ms from ${world.now}, but ${leader.name} waits ${waitsMs} ms`);
  };

  return {
    quietSteps: ["message"],
    onStep(node, event, effects, now) {
      const { name, incarnation, core } = node;
      const { lastUntil } = core!.member.state.lease;
      const deadline = core!.member.isolationDeadline;
      for (const effect of effects)
        if (effect.type === "send" && (effect.message.kind === "attach" || effect.message.kind === "refused"))
          sentAt.set(effect.to, world.now);
      // The effects of a timer come from a pass, in which the node gives up its shares.
      if (now >= deadline && event.type === "timer" && effects.length > 0 && hasSlots(node))
        violated("R12", `${name} still has a share of a limit at ${world.now}, after its deadline`);
      if (event.type === "in-sync-written")
        for (const other of world.nodes.values())
          if (isLive(other) && core!.leader?.state.inSync.evicted.includes(other.incarnation)) judgeQuarantine(other);
      const before = known.get(incarnation);
      if (before?.lastUntil === lastUntil && before.deadline === deadline) return;
      known.set(incarnation, { lastUntil, deadline });
      const graceMs = aloneGraceOf(world.settings, name) ?? world.settings.timing.isolationGraceMs;
      if (deadline < lastUntil + graceMs)
        violated("R12", `${name} has a grace of ${deadline - lastUntil} ms, and its options give it ${graceMs} ms`);
      if (before?.lastUntil !== lastUntil) return;
      if (now >= before.deadline) violated("R12", `${name} moves a deadline that has passed, at ${world.now}`);
      judgeMeeting(node, deadline - now, graceMs);
      judgeQuarantine(node);
    },
  };
}
