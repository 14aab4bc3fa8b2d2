import { type Limits, needed, secondLine, type Turn as ModelTurn } from "./model.ts";
import { layout, many, one, type StateOf, values } from "./packed.ts";

export type Bounds = Limits<MemoryState> & {
  /** The two records have the same task id and are in two partitions. Default: two tasks in one partition. */
  readonly twins?: boolean;
  /** There is no check, and `onUnknown` is "execute". */
  readonly unchecked?: boolean;
};

const redelivered: Bounds = { elections: 1, rebalances: 1, foreignCommits: 1, crashes: 1 };
const moved: Bounds = { foreignCommits: 2, elections: 1, rebalances: 1 };
const movedTwins: Bounds = { ...redelivered, twins: true };
const late: Bounds = { cuts: 1, elections: 1, rebalances: 1, lapses: 1 };
const waiting: Bounds = { twins: true, unchecked: true, rebalances: 2, lapses: 1 };

export const PROOFS: readonly (readonly [Bounds, number])[] = [
  [waiting, 29_835],
  [redelivered, 167_260],
  [moved, 158_804],
  [movedTwins, 286_514],
  [late, 130_692],
  [{ twins: true, cuts: 1, rebalances: 1, lapses: 1 }, 65_969],
  [{ ...moved, crashes: 1, lapses: 1 }, 1_008_888],
  [{ ...movedTwins, foreignCommits: 2, crashes: 0 }, 469_698],
  [{ ...late, crashes: 1 }, 374_814],
];

export const RULES = {
  r6CommittedBelowW: needed(
    "the answer `committed` for tasks below the watermark",
    redelivered,
    "broken in 12 steps",
    "n0 has executed r0 ... another tool commits 0 ... the leader hears of the commit of 1 ... r0 for n1: granted",
  ),
  r6LeavesWhenWPasses: needed(
    "keeping an executed entry until the watermark passes it",
    redelivered,
    "double in 11 steps",
    "moves n0 -> n1 ... n0 has executed r0 ... n0 reports r0 executed ... r0 for n1: granted",
  ),
  r6WaitedOutcomeIsKept: needed(
    "keeping the outcome for which a duplicate waited",
    waiting,
    "broken in 10 steps",
    "r1 for n1: waits for r0 ... the leader hears of the commit ... r1 for n1: adopted",
  ),
  r13FactsBeforeCommits: needed(
    "reporting outcomes before commits in each report",
    waiting,
    "broken in 9 steps",
    "r1 for n1: waits for r0 ... the leader hears of the commit ... r1 for n1: adopted",
  ),
  r7WaitsForHeldEntries: needed(
    "waiting for held entries before `from` moves",
    movedTwins,
    "double in 12 steps",
    "n0 STARTS r0 ... another tool commits 1 ... not ours: from and W are there ... n1 checks r1: not executed ... n1 STARTS r1",
  ),
  r7BelowFromStops: needed(
    "stopping at a position below `from`",
    moved,
    "broken in 14 steps",
    "another tool commits 1 ... not ours: from and W are there ... another tool commits 0 ... r0 for n1: granted",
  ),
  r13ExecutedRemembered: needed(
    "the executor's memory until the watermark has passed the task",
    redelivered,
    "double in 12 steps",
    "n0 has executed r0 ... n0 commits 1 ... another tool commits 0 ... r0 for n0: granted",
  ),
  r13InSyncSetHasW: needed(
    "replicating the watermark to the in-sync set before the executor forgets",
    redelivered,
    "double in 15 steps",
    "the leader hears of the commit of 1 ... forgets r0 ... the leader dies ... r0 for n0: granted",
  ),
  r7AnchorAfterTheAnswer: needed(
    "an anchor that waits for the leader's answer",
    moved,
    "loss in 10 steps",
    "another tool commits 1 ... anchor with the from it knows ... another tool commits 0 ... r0 for n0: committed -> drops",
  ),
  // Without this rule a new leader can lack the newest `from`. Then it handles the other tool's commit a second time,
  // which does no harm.
  r7FromReplicatedFirst: secondLine([moved, 191_657]),
  r13ReportedIsRemembered: needed(
    "the executor's memory after its report",
    redelivered,
    "double in 13 steps",
    "moves n0 -> n1 ... n0 reports r0 executed ... the leader dies ... n0 is asked for r0 and refuses it ... r0 for n1: granted",
  ),
  r13FactEndsAnyEntry: needed(
    "a report `executed` that also ends an entry given to another node",
    late,
    "broken in 14 steps",
    "n0 is cut off ... n0 has executed r0 ... n0, the holder of r0, is gone ... r0 for n1: adopted" +
      " ... n0 reports r0 executed: acknowledged ... r0 for n1: adopted",
  ),
};

export const Status = values("absent free held executed");
/** `final`: executed or dropped by this node, and not committed yet. */
export const Phase = values("none held granted adopted executing final");

export const nodes: readonly number[] = [0, 1];
export const records: readonly number[] = [0, 1];

export interface Shape {
  readonly twins: boolean;
  readonly unchecked: boolean;
  readonly end: number;
  partition(k: number): number;
  offset(k: number): number;
}

export const shapeOf = ({ twins = false, unchecked = false }: Bounds): Shape =>
  twins
    ? { twins, unchecked, end: 1, partition: (k) => k, offset: () => 0 }
    : { twins, unchecked, end: 2, partition: () => 0, offset: (k) => k };
export const partitionsOf = (shape: Shape): readonly number[] => (shape.twins ? [0, 1] : [0]);

/**
 * The fields `kept...` are the in-sync set's copy of the leader's state.
 *
 * - `metaFrom`: a node writes the partition's `from` into the metadata of each commit. This field is the `from` of the
 *   last commit, plus 1. It is 0 if another tool made the last commit.
 * - `note`: the position of a commit whose report is on its way to the leader. It is 0 if no report is on its way.
 */
export const memoryLayout = layout({
  world: one("bit givenAgain"),
  budget: one("crashes cuts elections rebalances foreignCommits lapses"),
  node: many(2, "up cut"),
  partition: many(2, "owner informed committed metaFrom note stopped from watermark keptFrom keptWatermark"),
  record: many(2, "effects skipped acknowledged waited outcome status holder dirty keptStatus keptHolder keptDirty"),
  copy: many(4, "phase remembers"),
});
export type MemoryState = StateOf<typeof memoryLayout>;

export interface Turn extends ModelTurn<MemoryState, keyof typeof RULES, Bounds> {
  readonly shape: Shape;
}

export const copyOf = (state: MemoryState, i: number, k: number): ReturnType<MemoryState["copy"]> =>
  state.copy(2 * i + k);

export const isUnstarted = (phase: number): boolean => phase < Phase.executing;
export const isReachable = (state: MemoryState, i: number): boolean =>
  state.node(i).up === 1 && state.node(i).cut === 0;

export function discard(shape: Shape, to: MemoryState, i: number, p: number): void {
  for (const k of records) {
    const copy = copyOf(to, i, k);
    if (shape.partition(k) === p && copy.phase !== Phase.executing) copy.phase = Phase.none;
  }
}

export function passedByW(shape: Shape, to: MemoryState, p: number): void {
  for (const k of records) {
    if (shape.partition(k) !== p || shape.offset(k) >= to.partition(p).watermark) continue;
    Object.assign(to.record(k), { status: Status.absent, holder: 0, dirty: 0 });
  }
}

export function keepAll(to: MemoryState): void {
  for (const p of [0, 1]) {
    const { from, watermark } = to.partition(p);
    Object.assign(to.partition(p), { keptFrom: from, keptWatermark: watermark });
  }
  for (const k of records) {
    const { status, holder, dirty } = to.record(k);
    Object.assign(to.record(k), { keptStatus: status, keptHolder: holder, keptDirty: dirty });
    if (status === Status.executed) to.record(k).acknowledged = 1;
  }
}

export function restoreAll(to: MemoryState): void {
  for (const p of [0, 1]) {
    const { keptFrom, keptWatermark } = to.partition(p);
    Object.assign(to.partition(p), { from: keptFrom, watermark: keptWatermark, informed: 0, note: 0 });
  }
  for (const k of records) {
    const { keptStatus, keptHolder, keptDirty } = to.record(k);
    Object.assign(to.record(k), { status: keptStatus, holder: keptHolder, dirty: keptDirty, waited: 0, outcome: 0 });
  }
}

export function sameKept(state: MemoryState): boolean {
  return (
    [0, 1].every((p) => {
      const { from, watermark, keptFrom, keptWatermark } = state.partition(p);
      return from === keptFrom && watermark === keptWatermark;
    }) &&
    records.every((k) => {
      const { status, holder, dirty, keptStatus, keptHolder, keptDirty } = state.record(k);
      return status === keptStatus && holder === keptHolder && dirty === keptDirty;
    })
  );
}
