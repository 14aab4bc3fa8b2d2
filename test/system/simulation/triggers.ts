/**
 * Moments of the protocol at which a fault can come. Faults at random times would seldom hit a moment that lasts one
 * round trip.
 */
import type { CoreEffect } from "../../../src/core/protocol/effects.ts";
import { AttemptResult, type CoreEvent } from "../../../src/core/protocol/events.ts";
import { nodeIdOf, type Incarnation } from "../../../src/core/protocol/identity.ts";
import { partitionOf } from "./partition-numbers.ts";
import {
  DIRTY_FLAG,
  GrantPhase,
  PHASE_MASK,
  ClaimVerdict,
  type Delta,
  type PeerMessage,
} from "../../../src/core/protocol/messages.ts";
import type { SimulatedNode, World } from "./observer.ts";

export const MOMENTS = [
  "asks",
  "asks-doubts",
  "reports-facts",
  "reports-commit",
  "claim-arrives",
  "doubts-arrive",
  "facts-arrive",
  "delta-sent",
  "delta-arrives",
  "delta-acknowledged",
  "grant-sent", // the leader sends the grant to the in-sync set
  "own-grant-sent",
  "adoption-sent",
  "fact-sent",
  "watermark-sent",
  "grant-arrives",
  "adoption-arrives",
  "fact-arrives",
  "verdicts-sent",
  "verdicts-arrive",
  "granted-sent", // the leader tells a node that it may run a task
  "granted-arrives",
  "doubtful-sent",
  "starts",
  "ended",
  "ended-well",
  "check-begins",
  "check-ended",
  "commit-sent",
  "commit-answered",
  "commit-refused",
  "delivered",
  "revoked",
  "assigned",
  "in-sync-write",
  "in-sync-written",
  "elected",
  "activating",
  "state-chunk-sent",
  "state-chunk-arrives",
  "sync-chunk-sent",
  "admitted",
  "question-sent",
  "question-arrives",
  "answer-arrives",
  "refusal-sent", // a node gives back a task that it did not start
  "set-aside-begins",
  "set-aside-acknowledged",
  "leaves-group",
  "watermarks-write",
] as const;
/** "redial-refused": a former leader refuses a node. That is too rare for ordinary faults to wait for. */
export type Moment = (typeof MOMENTS)[number] | "redial-refused";

/** A fault can wait until some, or all, followers in the in-sync set have applied the delta. */
export type Spread = "some" | "all";

/**
 * Where a moment happened. `actor` made the step. `subject` is the other node that it concerns, or "" if there is none.
 * `partition` is -1 if the moment has none.
 */
export interface Scene {
  readonly actor: string;
  readonly subject: string;
  readonly partition: number;
}

interface Sighting {
  readonly subject: Incarnation;
  readonly partition: number;
}

const NOBODY: Sighting = { subject: "", partition: -1 };

function changeIn(
  delta: Delta,
  what: "grant" | "own-grant" | "adoption" | "fact",
  leader: Incarnation,
): Sighting | null {
  for (const { partitionId, holder, phases } of delta.entries) {
    const flags = phases[0] ?? 0;
    const phase = flags & PHASE_MASK;
    const isDirty = (flags & DIRTY_FLAG) !== 0;
    const isGrant = phase === GrantPhase.granted && holder !== "";
    const found =
      what === "fact"
        ? phase === GrantPhase.executed
        : isGrant && isDirty === (what === "adoption") && (what === "own-grant") === (holder === leader);
    if (found) return { subject: holder, partition: partitionOf(partitionId) };
  }
  return null;
}

function inDelta(moment: Moment, delta: Delta, leader: Incarnation): Sighting | null {
  switch (moment) {
    case "grant-sent":
    case "grant-arrives":
      return changeIn(delta, "grant", leader);
    case "own-grant-sent":
      return changeIn(delta, "own-grant", leader);
    case "adoption-sent":
    case "adoption-arrives":
      return changeIn(delta, "adoption", leader);
    case "fact-sent":
    case "fact-arrives":
      return changeIn(delta, "fact", leader);
    case "watermark-sent":
      return delta.watermarks.length > 0 ? NOBODY : null;
    default:
      return null;
  }
}

function sent(moment: Moment, to: Incarnation, message: PeerMessage, self: Incarnation): Sighting | null {
  const seen = (is: boolean, partition = -1): Sighting | null => (is ? { subject: to, partition } : null);
  switch (message.kind) {
    case "report": {
      const { claims, doubts, finished, commits } = message;
      if (moment === "asks") return seen(claims.length > 0, claims[0] && partitionOf(claims[0].partitionId));
      if (moment === "asks-doubts") return seen(doubts.length > 0, doubts[0] && partitionOf(doubts[0].partitionId));
      if (moment === "reports-facts") return seen(finished.length > 0);
      return seen(moment === "reports-commit" && commits.length > 0);
    }
    case "delta":
      if (moment === "delta-sent") return seen(true);
      return moment.endsWith("-sent") ? inDelta(moment, message.delta, self) : null;
    case "verdicts": {
      if (moment === "verdicts-sent") return seen(true);
      const wanted = moment === "granted-sent" ? ClaimVerdict.granted : ClaimVerdict.doubtful;
      if (moment !== "granted-sent" && moment !== "doubtful-sent") return null;
      const batch = message.batches.find(({ results }) => results.includes(wanted));
      return seen(batch !== undefined, batch && partitionOf(batch.partitionId));
    }
    case "state-chunk":
      return seen(moment === "state-chunk-sent" || (moment === "sync-chunk-sent" && message.purpose === "sync"));
    case "question":
      return seen(moment === "question-sent");
    case "refused":
      return seen(moment === "redial-refused" && message.reason === "not-leader");
    case "answer": {
      const item = moment === "refusal-sent" ? message.items.find(({ status }) => status === "refused") : undefined;
      return seen(item !== undefined, item && partitionOf(item.partitionId));
    }
    default:
      return null;
  }
}

function arrived(moment: Moment, message: PeerMessage, leader: Incarnation): Sighting | null {
  const seen = (is: boolean): Sighting | null => (is ? NOBODY : null);
  switch (message.kind) {
    case "report":
      if (moment === "claim-arrives") return seen(message.claims.length > 0);
      if (moment === "doubts-arrive") return seen(message.doubts.length > 0);
      if (moment === "facts-arrive") return seen(message.finished.length > 0);
      return seen(moment === "delta-acknowledged");
    case "delta":
      if (moment === "delta-arrives") return NOBODY;
      return moment.endsWith("-arrives") ? inDelta(moment, message.delta, leader) : null;
    case "verdicts": {
      if (moment === "verdicts-arrive") return NOBODY;
      const batch = message.batches.find(({ results }) => results.includes(ClaimVerdict.granted));
      if (moment !== "granted-arrives" || batch === undefined) return null;
      return { subject: "", partition: partitionOf(batch.partitionId) };
    }
    case "state-chunk":
      return seen(moment === "state-chunk-arrives");
    case "admitted":
      return seen(moment === "admitted");
    case "question":
      return seen(moment === "question-arrives");
    case "answer":
      return seen(moment === "answer-arrives");
    default:
      return null;
  }
}

function ofEvent(moment: Moment, event: CoreEvent, leader: Incarnation): Sighting | null {
  const seen = (is: boolean, partition = -1): Sighting | null => (is ? { subject: "", partition } : null);
  switch (event.type) {
    case "message":
      return arrived(moment, event.message, leader);
    case "results":
      if (moment === "ended-well")
        return seen(event.outcomes.includes(AttemptResult.success), partitionOf(event.partitionId));
      return seen(moment === "ended", partitionOf(event.partitionId));
    case "check-result":
      return seen(moment === "check-ended", partitionOf(event.partitionId));
    case "delivered":
      return seen(moment === "delivered", partitionOf(event.batch.partitionId));
    case "commit-result":
      return seen(moment === (event.outcome === "committed" ? "commit-answered" : "commit-refused"));
    case "revoked":
    case "assigned":
    case "in-sync-written":
      return seen(moment === event.type);
    case "election":
      return seen(moment === "elected" && event.outcome === "won");
    case "side-topic-result":
      return seen(moment === "set-aside-acknowledged");
    default:
      return null;
  }
}

function ofEffect(moment: Moment, effect: CoreEffect, self: Incarnation): Sighting | null {
  const seen = (is: boolean, partition = -1): Sighting | null => (is ? { subject: "", partition } : null);
  switch (effect.type) {
    case "send":
      return sent(moment, effect.to, effect.message, self);
    case "execute":
      return seen(moment === "starts", partitionOf(effect.partitionId));
    case "check":
      return seen(moment === "check-begins", partitionOf(effect.partitionId));
    case "commit":
      return seen(moment === "commit-sent");
    case "write-in-sync":
      return seen(moment === "in-sync-write");
    case "write-watermarks":
      return seen(moment === "watermarks-write");
    case "side-topic-write":
      return seen(moment === "set-aside-begins", partitionOf(effect.partitionId));
    case "leave-group":
      return seen(moment === "leaves-group");
    case "role":
      return seen(moment === "activating" && effect.role === "activating");
    default:
      return null;
  }
}

/** Returns where `moment` happened if this step of the node is such a moment, and null otherwise. */
export function detectMoment(
  moment: Moment,
  node: SimulatedNode,
  event: CoreEvent,
  effects: readonly CoreEffect[],
  world: World,
): Scene | null {
  const leader = world.leader?.incarnation ?? "";
  let found = ofEvent(moment, event, leader);
  for (const effect of effects) found ??= ofEffect(moment, effect, node.incarnation);
  if (found === null) return null;
  const subject = found.subject === "" ? "" : nodeIdOf(found.subject);
  return { actor: node.name, subject, partition: found.partition };
}

export function hasSpread(spread: Spread, event: CoreEvent, world: World): boolean {
  if (event.type !== "message" || event.message.kind !== "delta") return false;
  const { epoch, seq } = event.message.delta;
  const leads = world.leader === null ? undefined : world.nodes.get(nodeIdOf(world.leader.incarnation));
  const state = leads?.core?.leader?.state;
  if (state === undefined || state.epoch !== epoch) return false;
  let need = 0;
  let have = 0;
  for (const incarnation of state.inSync.required()) {
    const follower = world.nodes.get(nodeIdOf(incarnation));
    if (incarnation === leads!.incarnation) continue;
    need++;
    const replica = follower?.incarnation === incarnation ? follower.core?.replica : undefined;
    if (replica?.appliedEpoch === epoch && replica.appliedSeq >= seq) have++;
  }
  return spread === "all" ? have === need : have > 0 && have < need;
}
