/** Helpers that all checkers use. */
import { AttemptResult } from "../../../../src/core/protocol/events.ts";
import type { CoreEffect } from "../../../../src/core/protocol/effects.ts";
import { nodeIdOf, type Incarnation } from "../../../../src/core/protocol/identity.ts";
import { Violation, type HistoryEvent } from "../history.ts";
import type { Observer, Run, SimulatedNode, World } from "../observer.ts";

export function violated(id: string, message: string): never {
  throw new Violation(id, message);
}

export function keyOf(partition: number, offset: number): string {
  return `${partition}:${offset}`;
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

export interface RecordPosition {
  readonly partition: number;
  readonly offset: number;
}

/** The positions of all records that were produced with each task id. */
class Records implements Observer {
  readonly #world: World;
  readonly #byTask = new Map<string, RecordPosition[]>();

  constructor(world: World) {
    this.#world = world;
  }

  onHistory(event: HistoryEvent): void {
    if (event.type !== "produced") return;
    const known = this.#byTask.get(event.taskId);
    if (known === undefined) this.#byTask.set(event.taskId, [event]);
    else known.push(event);
  }

  of(taskId: string): readonly RecordPosition[] {
    const places = this.#byTask.get(taskId) ?? [];
    return places.filter(({ partition, offset }) => this.#world.taskIdOf(partition, offset) === taskId);
  }
}

export const recordsOf = shared((world) => new Records(world));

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
