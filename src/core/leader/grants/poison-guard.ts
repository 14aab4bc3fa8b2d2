/**
 * R23: one task that kills its process must not make harmless tasks poison too. So a task that is one run away from
 * poison does not run beside other suspicious tasks on the same node. A task is suspicious if it is one run away from
 * poison, or if a dead process may have run it.
 */
import type { Incarnation, PartitionId } from "../../protocol/identity.ts";
import { isFinalPhase } from "../../replica/partition-table.ts";
import type { SharedState } from "../shared-state.ts";

type Needs = Pick<SharedState, "ctx" | "replica" | "waiting" | "connected">;

/** After this time, a waiting task starts beside the others. They may run for hours, and new ones may keep coming. */
export const ALONE_MS = 5_000;

interface Given {
  readonly partitionId: PartitionId;
  readonly offset: number;
  readonly at: number;
}

interface GivenTo {
  last: Given | null; // the newest task that is one run away from poison
  readonly suspicious: Set<Given>; // the other suspicious tasks, in the order in which they were given
  lastWaitsSince: number; // Infinity if no task that is one run away from poison waits
  othersWaitSince: number; // Infinity if no other suspicious task waits
}

export class PoisonGuard {
  readonly #leader: Needs;
  readonly #given = new Map<Incarnation, GivenTo>();

  constructor(leader: Needs) {
    this.#leader = leader;
  }

  mustWait(node: Incarnation, partitionId: PartitionId, offset: number, isLast: boolean): boolean {
    const given = this.#given.get(node);
    if (given === undefined) return false;
    const { now } = this.#leader.ctx;
    const isInTheWay = (other: Given): boolean =>
      (other.partitionId !== partitionId || other.offset !== offset) && this.#runs(node, other);
    let found = given.last !== null && isInTheWay(given.last) ? given.last : undefined;
    if (isLast) {
      found ??= given.suspicious.values().find(isInTheWay);
      given.lastWaitsSince = found === undefined ? Infinity : Math.min(given.lastWaitsSince, now);
    } else given.othersWaitSince = found === undefined ? Infinity : Math.min(given.othersWaitSince, now);
    const since = isLast ? given.lastWaitsSince : given.othersWaitSince;
    if (found === undefined || now >= since + ALONE_MS) return false;
    this.#leader.waiting.waitFor(found.partitionId, found.offset, node, partitionId);
    return true;
  }

  #runs(node: Incarnation, { partitionId, offset, at }: Given): boolean {
    const { ctx, replica } = this.#leader;
    const table = replica.table.partition(partitionId);
    return ctx.now < at + ALONE_MS && table.holderOf(offset) === node && !isFinalPhase(table.phaseOf(offset));
  }

  given(node: Incarnation, partitionId: PartitionId, offset: number, isLast: boolean): void {
    const given = this.#given.get(node) ?? this.#begin(node);
    const task = { partitionId, offset, at: this.#leader.ctx.now };
    if (isLast) {
      given.last = task;
      given.lastWaitsSince = Infinity;
      return;
    }
    for (const other of given.suspicious) {
      if (this.#runs(node, other)) break;
      given.suspicious.delete(other);
    }
    given.suspicious.add(task);
  }

  #begin(node: Incarnation): GivenTo {
    for (const other of this.#given.keys()) if (!this.#leader.connected(other)) this.#given.delete(other);
    const given = { last: null, suspicious: new Set<Given>(), lastWaitsSince: Infinity, othersWaitSince: Infinity };
    this.#given.set(node, given);
    return given;
  }
}
