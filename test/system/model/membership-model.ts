/**
 * The in-sync set while it changes. Four nodes, of which n3 is outside at first, and one task that is granted and never
 * run. A crash may fall between any two steps of a write to ZooKeeper.
 *
 * With `minInSync` 1, either of two nodes can go on alone. So there the leader also evicts living nodes, and any node
 * may replace a living leader, even one that was evicted since it decided to. The replaced leader goes on granting.
 *
 * Covers: R2 to R5.
 *
 * Does not cover: lost messages (grant-model), the loss of the whole set (merge-model), other tasks.
 */
import { defineModel, type Limits, needed, secondLine, type NodeTurn } from "./model.ts";
import { bit, has, layout, many, one, type StateOf, values } from "./packed.ts";

type Bounds = Limits<State> & { readonly nodes: number; readonly minInSync: number };

const faults: Bounds = { nodes: 4, minInSync: 2, crashes: 2, restarts: 1, elections: 2 };
const pair: Bounds = { nodes: 2, minInSync: 1, crashes: 2, restarts: 1, elections: 2, lags: 2, replacements: 2 };
/** A deploy adds a third node to a cell of two. */
const surge: Bounds = { nodes: 3, minInSync: 1, crashes: 1, elections: 1, lags: 2, replacements: 1 };

const RULES = {
  r2Incarnation: needed("comparing incarnations", faults, "double in 14 steps"),
  r3UnionWhileChanging: needed(
    "asking the old and the new set while a change is under way",
    { ...faults, crashes: 1 },
    "double in 14 steps",
  ),
  // Without this rule the set may shrink to one node. That does no harm here: a grant needs the acknowledgements of
  // `minInSync` nodes, so the leader then grants nothing.
  r3NeverBelowMinInSync: secondLine([faults, 94_137]),
  r3EvictionIsFenced: needed(
    "refusing the eviction that a replaced leader writes",
    pair,
    "double in 9 steps",
    "replaces ... evicts ... RELEASES ... RELEASES",
  ),
  r4LastSetIsReadAfterTheElection: needed(
    "reading the set again after a replacement",
    pair,
    "double in 9 steps",
    "evicts n1 ... n1 replaces ... RELEASES",
  ),
  r4MergeTheLastSet: needed("merging a member of the last set", faults, "double in 13 steps"),
  r4PushBeforeWrite: needed("pushing the merged state before the set is written", faults, "double in 17 steps"),
};

const nodeCount = 4;
const nodes: readonly number[] = Array.from({ length: nodeCount }, (_, i) => i);

const LeaderPhase = values("none merging choosing active written");
const Write = values("none sent applied");

/**
 * A set has the incarnation of each node, or 0 for a node outside. `registered`: the set in ZooKeeper. `proposed`: the
 * set of the write under way. `view`: the set as the leader knows it. `former`: a leader that was replaced and does not
 * know it; `required` and `acks` are bit masks.
 */
const membershipLayout = layout({
  world: one("leader epoch grants write"),
  budget: one("crashes restarts elections lags replacements"),
  former: one("leader epoch required waiting acks"),
  leader: one("phase waiting acks pushed"),
  node: many(nodeCount, "up incarnation epoch knows"),
  registered: many(nodeCount, "incarnation"),
  proposed: many(nodeCount, "incarnation"),
  view: many(nodeCount, "incarnation"),
});
type State = StateOf<typeof membershipLayout>;
type SetOf = (index: number) => { incarnation: number };

type Turn = NodeTurn<State, keyof typeof RULES, Bounds>;

const members = (set: SetOf): number[] => nodes.filter((j) => set(j).incarnation > 0);
const names = (list: readonly string[]): string => `{${list.filter((name) => name !== "").join()}}`;
const show = (incarnations: readonly number[]): string =>
  names(incarnations.map((life, j) => (life > 0 ? `n${j}${"'".repeat(life - 1)}` : "")));
const asList = (set: SetOf): number[] => nodes.map((j) => set(j).incarnation);
const write = (set: SetOf, incarnations: readonly number[]): void =>
  nodes.forEach((j) => (set(j).incarnation = incarnations[j]!));

function answers({ rules, from }: Turn, set: SetOf, j: number): boolean {
  const node = from.node(j);
  const { incarnation } = set(j);
  return node.up === 1 && incarnation > 0 && (!rules.r2Incarnation || incarnation === node.incarnation);
}

export const membershipModel = defineModel({
  name: "membership",
  layout: membershipLayout,
  rules: RULES,
  proofs: [
    [faults, 90_894],
    [pair, 73_488],
    [surge, 152_551],
  ],
  start(state, bounds) {
    Object.assign(state.world, { leader: 1, epoch: 1 });
    state.leader.phase = LeaderPhase.active;
    for (const i of nodes.slice(0, bounds.nodes)) Object.assign(state.node(i), { up: 1, incarnation: 1, epoch: 1 });
    const set = nodes.map((i) => (i <= bounds.minInSync ? 1 : 0));
    write(state.registered, set);
    write(state.view, set);
  },
  moves(all) {
    const { from, bounds } = all;
    for (let i = 0; i < bounds.nodes; i++) {
      const turn = { ...all, i };
      lifeMoves(turn);
      replaceMoves(turn);
      if (from.former.leader === i + 1 && from.former.epoch === from.node(i).epoch) formerLeaderMoves(turn);
      if (!from.node(i).up || from.world.leader !== i + 1) continue;
      if (from.leader.phase === LeaderPhase.active) leaderMoves(turn);
      else activationMoves(turn);
    }
  },
  violation: (state) => (state.world.grants > 1 ? "double" : undefined),
});

function lifeMoves({ from, moves, i }: Turn): void {
  const { world, budget } = from;
  const me = from.node(i);
  const leads = world.leader === i + 1;
  if (me.up) {
    const crash = (applied: boolean): void =>
      moves.fault("crashes", `n${i} crashes${applied ? ", its write of the in-sync set was applied" : ""}`, (to) => {
        to.node(i).clear();
        to.node(i).incarnation = me.incarnation;
        if (!leads) return;
        if (applied) write(to.registered, asList(from.proposed));
        endTerm(to);
      });
    crash(false);
    if (leads && world.write === Write.sent) crash(true);
  }
  if (!me.up) {
    moves.fault("restarts", `n${i} restarts empty, as a new incarnation`, (to) => {
      Object.assign(to.node(i), { up: 1, incarnation: me.incarnation + 1 });
    });
  }
  if (me.up && !world.leader && budget.elections) {
    moves.step(`n${i} is elected, epoch ${world.epoch + 1}`, (to) => {
      to.budget.elections--;
      beginTerm(to, i);
    });
  }
}

function endTerm(to: State): void {
  to.world.leader = to.world.write = 0;
  to.leader.clear();
  write(to.proposed, [0, 0, 0, 0]);
  write(to.view, [0, 0, 0, 0]);
}

function beginTerm(to: State, i: number): void {
  to.world.leader = i + 1;
  to.node(i).epoch = ++to.world.epoch;
  to.leader.phase = LeaderPhase.merging;
}

/** A write that ZooKeeper has not applied is refused from now on. So the old leader needs at least the stored set. */
function replaceMoves({ rules, from, moves, i }: Turn): void {
  const { leader, epoch } = from.world;
  if (!from.node(i).up || !leader || leader === i + 1) return;
  moves.fault("replacements", `n${i} replaces the living n${leader - 1}, epoch ${epoch + 1}`, (to) => {
    const { phase, waiting, acks } = from.leader;
    const required = members(from.registered).reduce((mask, j) => mask | bit(j), 0);
    if (phase === LeaderPhase.active) Object.assign(to.former, { leader, epoch, required, waiting, acks });
    endTerm(to);
    beginTerm(to, i);
    if (!rules.r4LastSetIsReadAfterTheElection) to.leader.phase = LeaderPhase.choosing;
  });
}

function formerLeaderMoves({ rules, from, moves, i }: Turn): void {
  const { epoch, required, waiting, acks } = from.former;
  if (!rules.r3EvictionIsFenced && required !== bit(i))
    moves.step(`the replaced n${i} evicts all others`, (to) => (to.former.required = bit(i)));
  if (!from.node(i).knows) {
    moves.step(`the replaced n${i} decides to grant, sends the delta`, (to) => {
      to.node(i).knows = to.former.waiting = 1;
      to.former.acks = bit(i);
    });
  }
  if (!waiting) return;
  const missing = nodes.filter((j) => has(required & ~acks, j));
  for (const j of missing) {
    if (from.node(j).epoch !== epoch) continue;
    moves.step(`n${j} acknowledges the delta of the replaced n${i}`, (to) => {
      to.node(j).knows = 1;
      to.former.acks |= bit(j);
    });
  }
  if (missing.length > 0) return;
  moves.step(`the replaced n${i} RELEASES the grant`, (to) => {
    to.world.grants++;
    to.former.waiting = 0;
  });
}

function activationMoves(turn: Turn): void {
  const { rules, from, moves, i } = turn;
  const me = from.node(i);
  const { phase, pushed } = from.leader;
  const chosen = members(from.view).length > 0;
  if (phase === LeaderPhase.merging) {
    for (const j of nodes) {
      const mayGive = rules.r4MergeTheLastSet ? answers(turn, from.registered, j) : from.node(j).up === 1;
      if (!mayGive || from.node(j).epoch > me.epoch) continue;
      moves.step(`n${i} merges n${j} (the last set is ${show(asList(from.registered))})`, (to) => {
        to.node(j).epoch = me.epoch;
        to.node(i).knows |= from.node(j).knows;
        to.leader.phase = LeaderPhase.choosing;
      });
    }
  }
  if (phase === LeaderPhase.choosing && !chosen) chooseMoves(turn);
  if (!chosen || phase === LeaderPhase.merging) return;
  for (const j of members(from.view)) {
    if (!answers(turn, from.view, j) || has(pushed, j) || from.node(j).epoch !== me.epoch) continue;
    moves.step(`n${i} pushes the merged state to n${j}`, (to) => {
      to.node(j).knows |= me.knows;
      to.leader.pushed |= bit(j);
    });
  }
  if (members(from.view).every((j) => has(pushed, j))) {
    const writes = rules.r4PushBeforeWrite ? `writes ${show(asList(from.view))} to ZooKeeper and ` : "";
    moves.step(`n${i} ${writes}is active`, (to) => {
      to.leader.phase = LeaderPhase.active;
      if (rules.r4PushBeforeWrite) write(to.registered, asList(from.view));
    });
  }
  if (phase === LeaderPhase.choosing && members(from.view).some((j) => !answers(turn, from.view, j))) {
    moves.step(`n${i} gives that set up`, (to) => {
      write(to.view, [0, 0, 0, 0]);
      to.leader.pushed = 0;
    });
  }
}

function chooseMoves({ rules, bounds, from, moves, i }: Turn): void {
  const me = from.node(i);
  for (let mask = 1; mask < 1 << nodeCount; mask++) {
    const chosen = nodes.filter((j) => has(mask, j));
    const reachable = chosen.every((j) => from.node(j).up && from.node(j).epoch <= me.epoch);
    if (!chosen.includes(i) || chosen.length < bounds.minInSync || !reachable) continue;
    const set = nodes.map((j) => (chosen.includes(j) ? from.node(j).incarnation : 0));
    const then = rules.r4PushBeforeWrite ? "" : ", then that set to ZooKeeper";
    moves.step(`n${i} writes its epoch to ${show(set)}${then}`, (to) => {
      for (const j of chosen) to.node(j).epoch = me.epoch;
      write(to.view, set);
      to.leader.pushed = bit(i);
      if (rules.r4PushBeforeWrite) return;
      write(to.registered, set);
      to.leader.phase = LeaderPhase.written;
    });
  }
}

function leaderMoves(turn: Turn): void {
  const { from, moves, i } = turn;
  const me = from.node(i);
  if (from.world.write === Write.none) changeMoves(turn);
  if (from.world.write === Write.sent) {
    moves.step(`ZooKeeper applies ${show(asList(from.proposed))}, the answer is under way`, (to) => {
      write(to.registered, asList(from.proposed));
      to.world.write = Write.applied;
    });
  }
  if (from.world.write === Write.applied) {
    moves.step(`n${i} hears it: in-sync ${show(asList(from.proposed))}`, (to) => {
      write(to.view, asList(from.proposed));
      write(to.proposed, [0, 0, 0, 0]);
      to.world.write = Write.none;
      for (const j of nodes) if (!answers(turn, to.view, j)) to.leader.acks &= ~bit(j);
    });
  }
  if (!me.knows && !from.leader.waiting) {
    moves.step(`n${i} e${me.epoch} decides to grant, sends the delta`, (to) => {
      to.node(i).knows = 1;
      to.leader.waiting = 1;
      to.leader.acks = bit(i);
    });
  }
  if (from.leader.waiting) releaseMoves(turn);
}

function changeMoves(turn: Turn): void {
  const { rules, from, moves, i } = turn;
  const me = from.node(i);
  const current = asList(from.view);
  const send = (label: string, set: number[], learner?: number): void =>
    moves.step(`n${i} ${label}, sends ${show(set)} to ZooKeeper`, (to) => {
      if (learner !== undefined) {
        to.node(learner).epoch = me.epoch;
        to.node(learner).knows |= me.knows;
      }
      write(to.proposed, set);
      to.world.write = Write.sent;
    });
  const gone = members(from.view).filter((j) => !answers(turn, from.view, j));
  for (const j of nodes) {
    const learner = from.node(j);
    if (!learner.up || current[j] === learner.incarnation || learner.epoch > me.epoch) continue;
    const joined = current.with(j, learner.incarnation);
    send(`has synchronised learner n${j}`, joined, j);
    for (const dead of gone) {
      if (dead !== j) send(`has synchronised learner n${j} in place of n${dead}`, joined.with(dead, 0), j);
    }
  }
  const floor = rules.r3NeverBelowMinInSync ? turn.bounds.minInSync : 1;
  if (members(from.view).length <= floor) return;
  for (const j of gone) send(`evicts n${j}`, current.with(j, 0));
  for (const j of members(from.view)) {
    if (j === i || gone.includes(j)) continue;
    moves.fault("lags", `n${i} evicts n${j}, which lives`, (to) => {
      write(to.proposed, current.with(j, 0));
      to.world.write = Write.sent;
    });
  }
}

/** R3: while the set changes, all members of the old set and of the new one must acknowledge a grant. */
function releaseMoves(turn: Turn): void {
  const { rules, from, moves, i } = turn;
  const me = from.node(i);
  const changing = from.world.write !== Write.none;
  for (const j of nodes) {
    const receives = answers(turn, from.view, j) || (changing && answers(turn, from.proposed, j));
    if (j === i || !receives || has(from.leader.acks, j) || from.node(j).epoch !== me.epoch) continue;
    moves.step(`n${j} acknowledges the delta`, (to) => {
      to.node(j).knows = 1;
      to.leader.acks |= bit(j);
    });
  }
  const union = rules.r3UnionWhileChanging && changing;
  const needed = nodes.filter((j) => from.view(j).incarnation || (union && from.proposed(j).incarnation));
  const acknowledged = needed.every((j) => has(from.leader.acks, j));
  const { minInSync } = turn.bounds;
  const enough = members(from.view).length >= minInSync && (!union || members(from.proposed).length >= minInSync);
  if (!acknowledged || !enough) return;
  moves.step(`n${i} e${me.epoch} RELEASES the grant, acknowledged by ${names(needed.map((j) => `n${j}`))}`, (to) => {
    to.world.grants++;
    to.leader.waiting = 0;
  });
}
