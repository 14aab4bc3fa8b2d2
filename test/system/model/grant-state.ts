import { type Limits, needed, secondLine, type NodeTurn } from "./model.ts";
import { has, layout, many, one, type StateOf, values } from "./packed.ts";

/** At first node 0 leads, and node `owner` owns the partition. */
export type Bounds = Limits<GrantState> & { readonly owner: 0 | 1 };

const crashAndRebalance: Bounds = { crashes: 1, rebalances: 1, elections: 1, owner: 1 };
const crashAndPartition: Bounds = { crashes: 1, partitions: 1, elections: 1, owner: 1 };
const crashAndPartitionOfTheOwner: Bounds = { ...crashAndPartition, owner: 0 };
const crashAndPause: Bounds = { crashes: 1, pauses: 1, elections: 1, owner: 1 };
const partitionAndRebalance: Bounds = { partitions: 1, rebalances: 1, elections: 1, owner: 1 };
const twoRebalances: Bounds = { rebalances: 2, owner: 1 };
const replacedOwner: Bounds = { replacements: 1, rebalances: 1, owner: 0 };
const replacedAndCut: Bounds = { replacements: 1, partitions: 1, owner: 0 };

export const PROOFS: readonly (readonly [Bounds, number])[] = [
  [crashAndRebalance, 8_323],
  [crashAndPartition, 39_010],
  [crashAndPartitionOfTheOwner, 176_402],
  [crashAndPause, 37_070],
  [partitionAndRebalance, 355_949],
  [{ pauses: 1, rebalances: 1, elections: 1, owner: 1 }, 334_656],
  [{ crashes: 1, partitions: 1, rebalances: 1, elections: 1, owner: 1 }, 1_265_136],
  [twoRebalances, 10_065],
  [replacedOwner, 38_466],
  [{ ...replacedOwner, owner: 1 }, 55_484],
  [replacedAndCut, 90_678],
];

export const RULES = {
  r1RefuseLowerEpochs: needed("refusing lower epochs", crashAndPause, "double in 28 steps"),
  r3InSyncSetAcknowledges: needed(
    "acknowledgements of the whole in-sync set",
    crashAndPartitionOfTheOwner,
    "double in 22 steps",
  ),
  r5GrantTable: needed("a grant table beside the Bloom filter", crashAndRebalance, "double in 19 steps"),
  r5OnlyTheLastSetGivesEntries: needed(
    "ignoring the table of a joiner or returning leader",
    crashAndPartition,
    "double in 28 steps",
  ),
  r6OnlyExecutedLicensesDrop: needed(
    "waiting for a node that runs the task or is about to",
    crashAndRebalance,
    "loss in 14 steps",
  ),
  r6Adoption: needed("giving an adoption to one node at a time", crashAndRebalance, "double in 25 steps"),
  r6OneKeyAtATime: needed(
    "deciding one claim at a time and comparing it with the table again at its release",
    partitionAndRebalance,
    "double in 28 steps",
  ),
  r9StartCheck: needed("the check right before the start", crashAndPartitionOfTheOwner, "double in 24 steps"),
  r10GrantDiesWithEpoch: needed(
    "giving up unstarted grants when a higher epoch begins",
    partitionAndRebalance,
    "double in 26 steps",
  ),
  r11RevokeBeforeGiving: needed("revoking an outstanding grant", crashAndRebalance, "double in 19 steps"),
  r12Quarantine: needed("the quarantine of a silent node", crashAndPause, "double in 20 steps"),
  r17OldLeasesEndFirst: needed(
    "a replaced leader whose leases end before the new leader's quarantine",
    replacedOwner,
    "double in 22 steps",
  ),
  r13LedgerReplicated: needed(
    "replicating a report about an executed task before it is acknowledged",
    crashAndRebalance,
    "double in 21 steps",
  ),
  // In this model nothing goes wrong without the rule, because a node that gets a committed task again also learns the
  // watermark. In the memory model a task runs twice without the rule.
  r13ExecutedRemembered: secondLine([crashAndRebalance, 8_331], [twoRebalances, 10_321]),
};

const nodeCount = 3;

/**
 * `decided` is possible only while the rule r6Adoption is off: the node runs the task after its own check, without a
 * grant.
 */
export const Phase = values("none held claimed granted executing executed doubtful decided");

export const Up = values("down running paused");

/** A verdict as one number: 0 for none, else 1 + epoch, and 8 more if the verdict is "doubtful". */
export const Verdict = {
  none: 0,
  pack: (doubtful: boolean, epoch: number): number => 1 + (doubtful ? 8 : 0) + epoch,
  isDoubtful: (verdict: number): boolean => ((verdict - 1) & 8) !== 0,
  epoch: (verdict: number): number => (verdict - 1) & 7,
} as const;

/**
 * Fields that name a node have the node's number + 1, or 0 for none. Sets are bit masks.
 *
 * - `oldLeases`: a leader was replaced, and the leases that it gives are not over yet.
 * - `leads`: the epoch that the node leads, or 0. `votes`: the node is active as the leader.
 * - `synced`: the nodes whose state a new leader has merged.
 * - `table`: the task's holder, as the node knows it. `ledger`: the node knows that the task was executed.
 * - `claimant`, `seen`, `again`, `acks`: the claim that the leader is about to answer.
 */
export const grantLayout = layout({
  world: one("owner committed effects zkLeader zkEpoch zkInSync oldLeases"),
  budget: one("crashes pauses partitions rebalances elections replacements"),
  node: many(
    nodeCount,
    "up cut leads votes synced inSync epoch leader bloom phase owns table ledger claimant seen again acks verdict",
  ),
});
export type GrantState = StateOf<typeof grantLayout>;
export type GrantNode = ReturnType<GrantState["node"]>;

export type Turn = NodeTurn<GrantState, keyof typeof RULES, Bounds>;

export const nodes: readonly number[] = Array.from({ length: nodeCount }, (_, i) => i);
export const sizeOf = (set: number): number => nodes.filter((i) => has(set, i)).length;
export const without = (set: number, i: number): number => set & ~(1 << i);
export const showSet = (set: number): string =>
  `{${nodes
    .filter((i) => has(set, i))
    .map((i) => `n${i}`)
    .join()}}`;

export const isRunning = (node: GrantNode): boolean => node.up === Up.running;

export function connected(state: GrantState, i: number, j: number): boolean {
  const a = state.node(i);
  const b = state.node(j);
  return i === j ? isRunning(a) : isRunning(a) && isRunning(b) && !a.cut && !b.cut;
}

/** Whether the node can have a lease (R17). */
export function hasLease({ world, node }: GrantState, i: number): boolean {
  return world.oldLeases === 1 || node(i).epoch === world.zkEpoch;
}

/** While a replaced leader goes on, a node that could reach the new one may still follow the old one. */
export function answers(state: GrantState, l: number, j: number): boolean {
  return connected(state, l, j) && !(state.world.oldLeases && state.node(j).epoch < state.node(l).leads);
}

export function depose(node: GrantNode): void {
  node.leads = node.votes = node.synced = node.inSync = 0;
  clearPending(node);
}

export function clearPending(leader: GrantNode): void {
  leader.claimant = leader.seen = leader.again = leader.acks = 0;
}

export function acceptEpoch(rules: Turn["rules"], node: GrantNode, epoch: number): void {
  if (rules.r10GrantDiesWithEpoch && epoch > node.epoch) {
    const unstarted: number[] = [Phase.claimed, Phase.granted, Phase.decided];
    if (unstarted.includes(node.phase)) node.phase = Phase.held;
    node.verdict = Verdict.none;
  }
  node.epoch = epoch;
}

export function setAnswers(state: GrantState, l: number, set: number): boolean {
  const epoch = state.node(l).leads;
  return nodes.every((k) => k === l || !has(set, k) || (connected(state, l, k) && state.node(k).epoch <= epoch));
}
