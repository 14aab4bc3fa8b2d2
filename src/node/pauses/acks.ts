/** Which nodes a cell has, and which change of the pauses (R25) or limits (R27a) each has acknowledged. */
import type { Coordinator, MemberRecord } from "../../backends/coordinator/coordinator.ts";
import type { PausesRecord } from "../../backends/coordinator/pauses-record.ts";
import { type Incarnation, nodeIdOf, toIncarnation } from "../../core/protocol/identity.ts";

/** A record has no list for limits until a node has acknowledged one. */
export type Acks = PausesRecord["confirmed"] | undefined;

export interface CellNodes {
  readonly members: readonly MemberRecord[];
  /** The nodes that are registered, or in the in-sync set. */
  readonly present: ReadonlySet<Incarnation>;
  readonly evicted: readonly Incarnation[];
}

const ACKS_MAX = 256;

/** Returns the number of the newest change that this node has acknowledged; 0 if none. */
export function confirmedBy(acks: Acks, incarnation: Incarnation): number {
  return acks?.find(([name]) => name === incarnation)?.[1] ?? 0;
}

/** The node's earlier process is no longer registered, so its row is removed too. */
export function withAck(acks: Acks, incarnation: Incarnation, number: number): NonNullable<Acks> {
  const others = (acks ?? []).filter(([name]) => nodeIdOf(name) !== nodeIdOf(incarnation));
  return [...others, [incarnation, number] as const].slice(-ACKS_MAX);
}

/**
 * The order of the reads matters. A node that has lost its registration by the first is either in the in-sync set that
 * is read next, or has left that set, and then only its lease must run out.
 */
export async function readNodes(coordinator: Pick<Coordinator, "observe" | "readInSync">): Promise<CellNodes> {
  const { members } = await coordinator.observe();
  const { incarnations, evicted = [] } = (await coordinator.readInSync()).value;
  return { members, present: new Set([...members.map(nameOf), ...incarnations]), evicted };
}

export function nameOf({ nodeId, bootId }: MemberRecord): Incarnation {
  return toIncarnation(nodeId, bootId);
}
