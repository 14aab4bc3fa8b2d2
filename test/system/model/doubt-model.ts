/**
 * How much evidence each decision about a task in doubt needs. Two nodes, two partitions with one record each, and a
 * leader without faults. Both records have the same hash.
 *
 * Covers: R6 and R20, with a filter that knows a new record by mistake.
 *
 * Does not cover: elections, the watermark (memory-model), attempts (attempt-model), messages in flight.
 *
 * As in `settle.ts`, a bit of a filter or an equal hash only makes the leader compare the full ids (J5). An entry is
 * dirty only if a run of its own task may have had an effect, so the policy `drop` loses no task.
 */
import type { ViolationKind } from "./explore.ts";
import { defineModel, type Limits, needed, type NodeTurn } from "./model.ts";
import { layout, many, one, type StateOf, values } from "./packed.ts";

type Bounds = Limits<State> & {
  /**
   * "equal": both records are one task. "different": they are two tasks whose ids have one hash. "keys": they have no
   * task ids.
   */
  readonly ids: "equal" | "different" | "keys";
  /** Which filters know the hash by mistake. "leader" means the leader's filter and a member's. */
  readonly falseBit?: "leader" | "member";
  readonly check: "truthful" | "none";
  readonly onUnknown: "execute" | "drop" | "park";
};

const base = { check: "none", onUnknown: "drop", crashes: 1, rebalances: 2 } as const;
const keysSeen: Bounds = { ...base, ids: "keys", falseBit: "leader" };
const different: Bounds = { ...base, ids: "different" };
const differentSeen: Bounds = { ...different, falseBit: "leader" };
const differentAtAMember: Bounds = { ...different, falseBit: "member" };
const equal: Bounds = { ...base, ids: "equal" };
const equalChecked: Bounds = { ...equal, check: "truthful" };

const RULES = {
  r6BitOfAKeyIsNoEvidence: needed(
    "ignoring the filter for a new record without a task id",
    keysSeen,
    "broken in 1 steps",
    "adopted for a bit",
  ),
  r6FullIdDecides: needed(
    "comparing full task ids when hashes are equal",
    { ...different, crashes: 0 },
    "loss in 6 steps",
    "n0 reports r0 executed ... n0 tells the id of r0 ... r0 has its hash and executed: drops",
  ),
  r6FreeEntryIsCompared: needed(
    "comparing task ids again for an entry that was given back",
    equalChecked,
    "double in 9 steps",
    "refuses r0: free ... r1 for n1: granted ... r0 for n1: granted",
  ),
  r6DoubtOfAnEqualIdCounts: needed(
    "doubting a record whose task has another dirty entry",
    equalChecked,
    "double in 8 steps",
    "crashes after the effect ... is gone: free, dirty ... r1 for n1: granted",
  ),
  r20BitIsNoExactEvidence: needed(
    "treating a bit of the filter as a mere hint",
    differentSeen,
    "loss in 2 steps",
    "adopted for a bit ... policy drop",
  ),
  r20MembersBitIsNoExactEvidence: needed(
    "treating a bit of a member's filter as a mere hint",
    differentAtAMember,
    "loss in 3 steps",
    "a member has seen it ... policy drop",
  ),
  r20HashIsNoExactEvidence: needed(
    "treating a dirty entry with an equal hash as a mere hint",
    different,
    "loss in 6 steps",
    "is gone: free, dirty ... r1 for n1: adopted ... n1, r1: policy drop",
  ),
  r20UnstartedEqualIdIsNone: needed(
    "ignoring an entry with an equal full id that was given back unstarted",
    equal,
    "loss in 5 steps",
    "n0 refuses r0: free ... r1 for n1: adopted ... n1, r1: policy drop",
  ),
};

const nodes: readonly number[] = [0, 1];
const records: readonly number[] = [0, 1];
const Status = values("absent free held executed dropped parked");
const Phase = values("none waiting adopted executing executed parking");
const isFinal = (status: number): boolean => status >= Status.executed;

const doubtLayout = layout({
  world: one("bit memberBit needless"),
  budget: one("crashes rebalances"),
  record: many(2, "owner committed status holder dirty idKnown"),
  truth: many(2, "effects dropped unknownRuns"),
  node: many(2, "up"),
  copy: many(4, "phase"),
});
type State = StateOf<typeof doubtLayout>;

type Turn = NodeTurn<State, keyof typeof RULES, Bounds>;

const copyOf = (state: State, i: number, k: number): { phase: number } => state.copy(2 * i + k);
const taskOf = (bounds: Bounds, k: number): number => (bounds.ids === "equal" ? 0 : k);

export const doubtModel = defineModel<State, Bounds, keyof typeof RULES>({
  name: "doubt",
  layout: doubtLayout,
  rules: RULES,
  proofs: [
    [keysSeen, 2_164],
    [{ ...keysSeen, falseBit: "member" }, 2_164],
    [different, 5_385],
    [differentSeen, 5_385],
    [differentAtAMember, 5_634],
    [{ ...different, onUnknown: "park" }, 6_073],
    [{ ...different, onUnknown: "execute" }, 7_545],
    [{ ...different, check: "truthful" }, 6_429],
    [equal, 1_691],
    [{ ...equal, falseBit: "leader" }, 1_691],
    [{ ...equal, onUnknown: "park" }, 1_979],
    [{ ...equal, onUnknown: "execute" }, 2_107],
    [equalChecked, 1_899],
  ],
  start(state, { falseBit }) {
    Object.assign(state.world, { bit: falseBit === "leader" ? 1 : 0, memberBit: falseBit ? 1 : 0 });
    for (const k of records) state.record(k).owner = k;
    for (const i of nodes) state.node(i).up = 1;
  },
  moves(all) {
    const { from } = all;
    for (const i of nodes) {
      if (!from.node(i).up) continue;
      const turn = { ...all, i };
      faultMoves(turn);
      for (const k of records) {
        workMoves(turn, k);
        const { owner, committed } = from.record(k);
        if (owner === i && !committed && copyOf(from, i, k).phase === Phase.none) settleMoves(turn, k);
      }
    }
  },
  violation: violationOf,
  isSettled: (state) => records.every((k) => state.record(k).committed || !state.node(state.record(k).owner).up),
});

function violationOf(state: State, bounds: Bounds): ViolationKind | undefined {
  for (const k of records) {
    const { effects, dropped, unknownRuns } = state.truth(taskOf(bounds, k));
    const licensed = bounds.check === "none" && bounds.onUnknown === "execute" ? unknownRuns : 0;
    if (effects > 1 + licensed) return "double";
    if (dropped && effects + unknownRuns === 0) return "loss";
  }
  return state.world.needless ? "broken" : undefined;
}

function faultMoves({ bounds, from, moves, i }: Turn): void {
  const running = records.filter((k) => copyOf(from, i, k).phase === Phase.executing);
  for (const effect of running.length === 1 ? [0, 1] : [0]) {
    moves.fault("crashes", `n${i} crashes${effect ? " after the effect" : ""}`, (to) => {
      to.node(i).up = 0;
      for (const k of records) {
        copyOf(to, i, k).phase = Phase.none;
        if (from.record(k).owner === i) to.record(k).owner = 1 - i;
        if (from.record(k).holder === i + 1) to.truth(taskOf(bounds, k)).unknownRuns++;
      }
      if (effect) to.truth(taskOf(bounds, running[0]!)).effects++;
    });
  }
  for (const k of records) {
    if (from.record(k).owner === i || from.record(k).committed) continue;
    moves.fault("rebalances", `the partition of r${k} moves to n${i}`, (to) => {
      to.record(k).owner = i;
      const copy = copyOf(to, 1 - i, k);
      if (copy.phase === Phase.waiting || copy.phase === Phase.adopted || copy.phase === Phase.parking) {
        copy.phase = Phase.none;
      }
    });
  }
}

function end(to: State, k: number, status: number, holder = 0): void {
  Object.assign(to.record(k), { status, holder, dirty: 0 });
}

function workMoves(turn: Turn, k: number): void {
  const { bounds, from, moves, i } = turn;
  const { phase } = copyOf(from, i, k);
  const owns = from.record(k).owner === i;
  const task = taskOf(bounds, k);
  if (phase === Phase.waiting && owns) {
    moves.step(`n${i} STARTS r${k}`, (to) => (copyOf(to, i, k).phase = Phase.executing));
  }
  if (phase === Phase.executing) {
    moves.step(`n${i} has executed r${k} (effect)`, (to) => {
      to.truth(task).effects++;
      copyOf(to, i, k).phase = Phase.executed;
    });
  }
  if (phase === Phase.executed) {
    moves.step(`n${i} reports r${k} executed`, (to) => {
      end(to, k, Status.executed, i + 1);
      copyOf(to, i, k).phase = Phase.none;
    });
  }
  if (phase === Phase.parking && owns) {
    moves.step(`n${i} parks r${k}, acknowledged`, (to) => {
      end(to, k, Status.parked);
      copyOf(to, i, k).phase = Phase.none;
    });
  }
  if (phase === Phase.adopted && owns) policyMoves(turn, k);
}

function policyMoves({ bounds, from, moves, i }: Turn, k: number): void {
  const task = taskOf(bounds, k);
  const become = (label: string, phase: number): void =>
    moves.step(`n${i}, r${k}: ${label}`, (to) => (copyOf(to, i, k).phase = phase));
  const drop = (label: string): void =>
    moves.step(`n${i}, r${k}: ${label}`, (to) => {
      copyOf(to, i, k).phase = Phase.none;
      end(to, k, Status.dropped);
      to.truth(task).dropped = 1;
    });
  if (bounds.check === "truthful") {
    if (from.truth(task).effects > 0) drop("its check says executed: drops");
    else become("its check says not executed", Phase.waiting);
  } else if (bounds.onUnknown === "execute") become("policy execute", Phase.waiting);
  else if (bounds.onUnknown === "park") become("policy park", Phase.parking);
  else drop("policy drop");
}

/** R6: the leader answers node `i` about record `k`. */
function settleMoves(turn: Turn, k: number): void {
  const { rules, bounds, from, moves, i } = turn;
  const { status, holder } = from.record(k);
  const say = (what: string): string => `leader, r${k} for n${i}: ${what}`;
  if (isFinal(status)) return moves.step(`n${i} commits r${k}`, (to) => (to.record(k).committed = 1));
  if (status === Status.held && holder !== i + 1) return releaseMoves(turn, k, say, true);
  const o = 1 - k;
  const other = from.record(o);
  const skipsComparison = status === Status.free && !rules.r6FreeEntryIsCompared;
  if (bounds.ids === "keys" || other.status === Status.absent || skipsComparison) return give(turn, k, say, false);
  if (other.status === Status.free && !other.dirty)
    return give(turn, k, say, bounds.ids === "equal" && !rules.r20UnstartedEqualIdIsNone);
  if (!other.idKnown) {
    const knower = other.holder > 0 && from.node(other.holder - 1).up ? other.holder - 1 : other.owner;
    return moves.step(say(`n${knower} tells the id of r${o}`), (to) => (to.record(o).idKnown = 1));
  }
  if (bounds.ids === "different" && rules.r6FullIdDecides)
    return give(turn, k, say, other.dirty === 1 && !rules.r20HashIsNoExactEvidence);
  if (other.status === Status.held) return releaseMoves(turn, o, say, other.owner !== other.holder - 1);
  if (other.status === Status.free || other.status === Status.parked)
    return give(turn, k, say, rules.r6DoubtOfAnEqualIdCounts);
  moves.step(say(`r${o} has its ${rules.r6FullIdDecides ? "id" : "hash"} and executed: drops`), (to) => {
    end(to, k, Status.dropped);
    to.truth(taskOf(bounds, k)).dropped = 1;
  });
}

/** `mayHaveRun`: the other record puts this one in doubt. */
function give(turn: Turn, k: number, say: (what: string) => string, mayHaveRun: boolean): void {
  const { rules, bounds, from, moves, i } = turn;
  const { world } = from;
  const own = from.record(k);
  const isKey = bounds.ids === "keys";
  const isNew = own.status === Status.absent;
  // If only a member's filter knows the hash, the leader takes the grant back before the node gets it.
  if (isNew && !isKey && world.bit === 0 && world.memberBit === 1) {
    return moves.step(say("granted, but a member has seen it: free"), (to) => {
      to.world.bit = 1;
      Object.assign(to.record(k), { status: Status.free, dirty: rules.r20MembersBitIsNoExactEvidence ? 0 : 1 });
    });
  }
  const trustsBit =
    isNew && world.bit === 1 && !(isKey ? rules.r6BitOfAKeyIsNoEvidence : rules.r20BitIsNoExactEvidence);
  const dirty = mayHaveRun || trustsBit ? 1 : own.dirty;
  moves.step(say(dirty ? `adopted${trustsBit ? " for a bit" : ""}` : "granted"), (to) => {
    if (!isKey) to.world.bit = 1;
    Object.assign(to.record(k), { status: Status.held, holder: i + 1, dirty });
    if (isKey && dirty && from.truth(k).unknownRuns === 0) to.world.needless = 1;
    copyOf(to, i, k).phase = dirty ? Phase.adopted : Phase.waiting;
  });
}

function releaseMoves(turn: Turn, o: number, say: (what: string) => string, mayRevoke: boolean): void {
  const { from, moves } = turn;
  const { holder } = from.record(o);
  const j = holder - 1;
  if (!from.node(j).up) {
    moves.step(say(`n${j}, the holder of r${o}, is gone: free, dirty`), (to) => {
      Object.assign(to.record(o), { status: Status.free, holder: 0, dirty: 1 });
    });
    return;
  }
  const { phase } = copyOf(from, j, o);
  if (phase === Phase.executing || phase === Phase.executed || !mayRevoke) return;
  moves.step(say(`n${j} refuses r${o}: free`), (to) => {
    Object.assign(to.record(o), { status: Status.free, holder: 0 });
    copyOf(to, j, o).phase = Phase.none;
  });
}
