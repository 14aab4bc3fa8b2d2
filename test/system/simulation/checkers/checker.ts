/** Helpers that all checkers use. */
import { NO_RANGES, type Ranges } from "../../../../src/core/collections/ranges.ts";
import { parseMetadata } from "../../../../src/core/member/partition/metadata.ts";
import { LocalTaskState } from "../../../../src/core/member/partition/task-life.ts";
import { AttemptResult } from "../../../../src/core/protocol/events.ts";
import type { CoreEffect } from "../../../../src/core/protocol/effects.ts";
import { nodeIdOf, type Incarnation, type PartitionId } from "../../../../src/core/protocol/identity.ts";
import { type FaultKind, Violation } from "../history.ts";
import type { Observer, Run, SimulatedNode, World } from "../observer.ts";
import { partitionOf } from "../partition-numbers.ts";

type Effect<T> = Extract<CoreEffect, { type: T }>;
export type Commit = Effect<"commit">;

/** Simulated clocks count fractions of a millisecond, so sums are not exact. */
export const ROUNDING_MS = 1e-6;
/** Each clock may be wrong by 1 %. */
export const DRIFT = 0.01;

export function violated(id: string, message: string): never {
  throw new Violation(id, message);
}

export function keyOf(partition: number, offset: number): string {
  return `${partition}:${offset}`;
}

/** `keyOf` for a partition as the core names it. */
export function placeOf(partitionId: PartitionId, offset: number): string {
  return keyOf(partitionOf(partitionId), offset);
}

/** The key of the record that the log has at this position. */
export function recordKeyOf({ log }: World, { partition, offset }: RecordPosition): string | null {
  const key = log[partition]?.[offset]?.key ?? null;
  return key === null ? null : Buffer.from(key).toString();
}

export function describeRun(run: Run): string {
  const { number, node, pid, partition, offset, attempt, epoch, grantNumber, startedAt, endedAt, effectAt, outcome } =
    run;
  return (
    `run ${number} of ${partition}:${offset} on ${node} (process ${pid}, attempt ${attempt}, token ${epoch}-${grantNumber}), ` +
    `started ${startedAt}, ended ${endedAt}, effect ${effectAt}, ${outcome}`
  );
}

export function isLive(node: SimulatedNode): boolean {
  return node.process.state !== "dead" && node.core !== null && node.core.role !== "stopped";
}

export function nodeOf(world: World, incarnation: Incarnation): SimulatedNode | null {
  const node = world.nodes.get(nodeIdOf(incarnation));
  return node !== undefined && node.incarnation === incarnation && node.core !== null ? node : null;
}

/** A task's state in its partition on this node, and the state that the node has kept since it lost that partition. */
export function statesOf(
  { core }: SimulatedNode,
  partitionId: PartitionId,
  offset: number,
): [here: number, kept: number] {
  const { partitions, revoked } = core!.member.state;
  const here = partitions.get(partitionId)?.stateOf(offset) ?? LocalTaskState.absent;
  return [here, revoked.get(partitionId, offset)?.state ?? LocalTaskState.absent];
}

/** The offsets that a commit reserves. */
export function reservedBy({ metadata, position }: { readonly metadata: string; readonly position: number }): Ranges {
  return parseMetadata(metadata, position)?.mayRun ?? NO_RANGES;
}

/** The living members of the in-sync set that have a replica of the grant table. */
export function inSyncReplicas(world: World): SimulatedNode[] {
  return world.inSync.flatMap((incarnation) => {
    const node = nodeOf(world, incarnation);
    return node !== null && node.process.state !== "dead" && node.core!.replica.appliedEpoch > 0 ? [node] : [];
  });
}

/** The active leader with the highest epoch whose deadline has not passed, or null. */
export function actingLeader(world: World): SimulatedNode | null {
  let found: SimulatedNode | null = null;
  for (const node of world.nodes.values()) {
    const leader = node.core?.leader;
    if (leader == null || !isLive(node)) continue;
    if (!leader.state.active || node.process.monotonicMs() >= leader.state.deadline) continue;
    if (found === null || leader.state.epoch > found.core!.leader!.state.epoch) found = node;
  }
  return found;
}

/**
 * Returns a getter for an observer that several checkers share. The first call for a world creates and attaches it. So
 * it sees each event before the checkers that use it. The getters' names end in `Of`.
 */
export function shared<T extends Observer>(make: (world: World) => T): (world: World) => T {
  const made = new WeakMap<World, T>();
  return (world) => {
    const known = made.get(world);
    if (known !== undefined) return known;
    const observer = make(world);
    made.set(world, observer);
    world.attach(observer);
    return observer;
  };
}

/** Calls `judge` for each effect of this type that a core has. */
export function observeEffects<T extends CoreEffect["type"]>(
  type: T,
  judge: (node: SimulatedNode, effect: Effect<T>) => void,
): Observer {
  return {
    quietSteps: [],
    onStep(node, _event, effects) {
      for (const effect of effects) if (effect.type === type) judge(node, effect as Effect<T>);
    },
  };
}

export interface RecordPosition {
  readonly partition: number;
  readonly offset: number;
}

/** The base of classes that follow a world. Their fields can be initialised from it. */
export abstract class Tracker {
  protected readonly world: World;

  constructor(world: World) {
    this.world = world;
  }
}

/** After these faults an offset can have another task, or an operator has asked for everything to run again. */
export const REWINDING: readonly FaultKind[] = ["truncation", "replay"];
/** After these faults, a new owner may not read the last commit. */
export const LOSING_COMMITS: readonly FaultKind[] = [
  ...REWINDING,
  "foreign-commit",
  "offsets-lost",
  "stale-commit-accepted",
];

/**
 * Returns a function to call after each step of a leader. It returns the leader's grant number at the previous call, so
 * entries with a higher number have changed since.
 */
export function trackPreviousGrantNumber(): (node: SimulatedNode) => number {
  const known = new Map<string, number>();
  return (node) => {
    const before = known.get(node.incarnation) ?? Infinity;
    known.set(node.incarnation, node.core!.leader!.state.grants.grantNumber);
    return before;
  };
}

/** Whether the effect is the log line of a new leader that begins without the state of the last in-sync set. */
export function losesState(effect: CoreEffect): boolean {
  return effect.type === "log" && effect.message.startsWith("every member of the last in-sync set is gone");
}

/** The event with which a node starts a task. Rates count these: a batch then passes its tasks on all at once. */
export function startEventOf({ settings }: World): "handler-start" | "batch-join" {
  return settings.batches === undefined ? "handler-start" : "batch-join";
}

/** The results of attempts that may have had an effect. */
export const UNCERTAIN: ReadonlySet<number> = new Set([
  AttemptResult.unknown,
  AttemptResult.threw,
  AttemptResult.threwForGood,
  AttemptResult.returnedError,
  AttemptResult.aborted,
  AttemptResult.snoozedInDoubt,
]);
