/**
 * One table entry through elections. A decision may have reached only some members when the leader dies, and the next
 * leader merges the copies that are left. Four nodes, one task.
 *
 * With `minInSync` 1, one crash can take the only table. A node outside the set then starts from the last commit.
 *
 * Covers: R3 to R6, R10, R13, R15d and rule C4.
 *
 * Does not cover: messages in flight (revoke-model), changes of the in-sync set (membership-model), several tasks.
 */
import { crashesOf, defineModel, type Limits, needed, secondLine, type Turn as ModelTurn } from "./model.ts";
import { has, layout, many, one, type StateOf, values } from "./packed.ts";

type Bounds = Limits<State> & {
  readonly check: "truthful" | "none";
  readonly nodes: number;
  readonly minInSync: number;
};

const truthful: Bounds = { check: "truthful", nodes: 4, minInSync: 2, crashes: 1, rebalances: 2 };
const none: Bounds = { check: "none", nodes: 4, minInSync: 2, crashes: 2, rebalances: 1 };
const lagging: Bounds = { ...none, lags: 1 };
const pair: Bounds = { check: "truthful", nodes: 2, minInSync: 1, crashes: 1, rebalances: 2, lags: 2 };
const uncheckedPair: Bounds = { ...pair, check: "none" };
/** The third node also stands for one of the two that has restarted. */
const surge: Bounds = { ...pair, nodes: 3, crashes: 2 };

const RULES = {
  r3WholeSetAcknowledges: needed("acknowledgements of the whole set", none, "double in 14 steps"),
  r3JoinerReplacesTheDead: needed("replacing dead members by a joiner in one write", lagging, "stuck in 4 steps"),
  r4PushTheMerged: needed("pushing the merged entry to the new set", lagging, "double in 19 steps"),
  // The members' entries differ at most by the newest decision, which no node was told yet. So it does not matter which
  // entry wins.
  r5HighestWins: secondLine([none, 60_088]),
  r6ReleaseKeepsDirty: needed("keeping an entry dirty when the task is given back", truthful, "double in 28 steps"),
  r6GoneIsDirty: needed("marking the entry of a holder that is gone dirty", truthful, "double in 19 steps"),
  r13AcknowledgedWhenReplicated: needed("replicating an executed report before its answer", none, "double in 21 steps"),
  r15SuspectsWaitForAllNodes: needed("asking all nodes before a suspect is adopted", surge, "double in 15 steps"),
  c4ReservedIsSuspect: needed(
    "doubting what the commit reserves, when the only table is lost",
    pair,
    "double in 13 steps",
    "evicts n1 ... n0 crashes ... without a table ... n1 STARTS",
  ),
};

const nodes: readonly number[] = [0, 1, 2, 3];
const Status = values("absent free held executed suspect");
const Phase = values("none granted adopted executing executed");
const noLeader = { leader: 0, leading: 0, deciding: 0, acks: 0, merged: 0 };
const Leading = values("none merging active");

/**
 * `set`: the in-sync set as a bit mask. `deciding`: the leader's newest entry waits for acknowledgements. `tableEnds`:
 * runs whose node has died, and whose end only the table knows.
 */
const mergeLayout = layout({
  world: one("leader leading epoch sequence set deciding acks merged"),
  truth: one("owner committed effects unknownEnds tableEnds"),
  budget: one("crashes rebalances lags"),
  entry: many(nodes.length, "epoch sequence holder status dirty"),
  node: many(nodes.length, "up phase acknowledged"),
});
type State = StateOf<typeof mergeLayout>;
type Entry = ReturnType<State["entry"]>;

type Turn = ModelTurn<State, keyof typeof RULES, Bounds>;

const alive = (state: State): number[] => nodes.filter((i) => state.node(i).up);
const isTableLost = (state: State): boolean => !alive(state).some((i) => has(state.world.set, i));
const copyEntry = (to: Entry, { epoch, sequence, holder, status, dirty }: Entry): void =>
  void Object.assign(to, { epoch, sequence, holder, status, dirty });

export const mergeModel = defineModel({
  name: "merge",
  layout: mergeLayout,
  rules: RULES,
  proofs: [
    [truthful, 38_221],
    [none, 57_096],
    [lagging, 175_052],
    [pair, 3_798],
    [uncheckedPair, 3_918],
    [surge, 236_593],
  ],
  start(state, bounds) {
    Object.assign(state.world, { leader: 1, leading: Leading.active, epoch: 1, set: (1 << bounds.nodes) - 1 });
    state.truth.owner = 1;
    for (const i of nodes.slice(0, bounds.nodes)) state.node(i).up = 1;
  },
  moves(turn) {
    const { from } = turn;
    if (from.truth.committed) return;
    faultMoves(turn);
    for (const i of alive(from)) workMoves(turn, i);
    if (!from.world.leader) electMoves(turn);
    else if (from.world.leading === Leading.merging) mergeMoves(turn);
    else {
      joinMoves(turn);
      if (from.world.deciding) voteMoves(turn);
      else decideMoves(turn);
    }
  },
  violation({ truth }, { check }) {
    const uncounted = check === "none" ? truth.unknownEnds : 0;
    return truth.effects > 1 + uncounted ? "double" : undefined;
  },
  isSettled,
});

/** True if the task is committed, or can never be committed. */
function isSettled(state: State, { minInSync }: Bounds): boolean {
  const { committed, owner } = state.truth;
  const leaderless = minInSync > 1 && isTableLost(state);
  return committed === 1 || alive(state).length < minInSync || !state.node(owner).up || leaderless;
}

function faultMoves({ bounds, from, moves }: Turn): void {
  for (const i of alive(from)) {
    const { phase, acknowledged } = from.node(i);
    for (const { how, effect } of crashesOf(phase === Phase.executing)) {
      moves.fault("crashes", `n${i} crashes${how}`, (to) => {
        to.truth.effects += effect;
        if (phase === Phase.executing || (phase === Phase.executed && !acknowledged)) to.truth.unknownEnds++;
        else if (phase === Phase.executed && bounds.minInSync === 1) to.truth.tableEnds++;
        to.node(i).clear();
        if (from.world.leader === i + 1) Object.assign(to.world, noLeader);
      });
    }
    if (from.truth.owner === i) continue;
    moves.fault("rebalances", `the partition moves n${from.truth.owner} -> n${i}`, (to) => {
      to.truth.owner = i;
      const before = to.node(from.truth.owner);
      if (before.phase < Phase.executing) before.phase = Phase.none;
    });
  }
}

function workMoves({ bounds, from, moves }: Turn, i: number): void {
  const { phase } = from.node(i);
  const owns = from.truth.owner === i;
  if (phase === Phase.adopted && bounds.check === "truthful" && from.truth.effects > 0 && owns) {
    moves.step(`n${i} checks: executed -> drops and commits`, (to) => (to.truth.committed = 1));
  } else if ((phase === Phase.granted || phase === Phase.adopted) && owns) {
    moves.step(
      `n${i} STARTS${phase === Phase.adopted ? ", adopted" : ""}`,
      (to) => (to.node(i).phase = Phase.executing),
    );
  }
  if (phase === Phase.executing) {
    moves.step(`n${i} has executed (effect)`, (to) => {
      to.truth.effects++;
      to.node(i).phase = Phase.executed;
    });
  }
  if (phase === Phase.executed && owns) {
    moves.step(`n${i} commits`, (to) => (to.truth.committed = 1));
  }
}

function electMoves({ bounds, from, moves }: Turn): void {
  const isUnclean = bounds.minInSync === 1 && isTableLost(from);
  for (const i of alive(from)) {
    if (!has(from.world.set, i) && !isUnclean) continue;
    moves.step(`n${i} is elected${isUnclean ? " without a table" : ""}, epoch ${from.world.epoch + 1}`, (to) => {
      Object.assign(to.world, { leader: i + 1, leading: Leading.merging, merged: 1 << i, sequence: 0 });
      to.world.epoch++;
    });
  }
}

/** The commit is read at the activation. It reserves the least that it may: a task that has started (rule C1). */
function startFromCommit({ rules, from }: Turn, to: State): void {
  const { effects, unknownEnds, tableEnds } = from.truth;
  const isReserved = effects + unknownEnds > 0 || hasStartedOnLivingNode(from);
  const entry = to.entry(from.world.leader - 1);
  entry.clear();
  if (isReserved && rules.c4ReservedIsSuspect) Object.assign(entry, { status: Status.suspect, dirty: 1 });
  Object.assign(to.truth, { unknownEnds: unknownEnds + tableEnds, tableEnds: 0 });
}

function hasStartedOnLivingNode(state: State): boolean {
  return nodes.some((i) => state.node(i).phase >= Phase.executing);
}

function mergeMoves(turn: Turn): void {
  const { rules, bounds, from, moves } = turn;
  const { world } = from;
  const l = world.leader - 1;
  const mine = from.entry(l);
  for (const j of alive(from)) {
    if (has(world.merged, j) || !has(world.set, j)) continue;
    const theirs = from.entry(j);
    const higher = theirs.epoch - mine.epoch || theirs.sequence - mine.sequence;
    const merge = (takes: boolean): void =>
      moves.step(`n${l} merges n${j}: ${takes ? "takes its entry" : "keeps its own"}`, (to) => {
        to.world.merged |= 1 << j;
        if (takes) copyEntry(to.entry(l), theirs);
      });
    if (!rules.r5HighestWins || higher > 0) merge(true);
    if (!rules.r5HighestWins || higher <= 0) merge(false);
  }
  const set = alive(from).reduce((mask, j) => mask | (1 << j), 0);
  if (alive(from).length < bounds.minInSync) return;
  moves.step(`n${l} ${rules.r4PushTheMerged ? "pushes the merged entry and " : ""}is active`, (to) => {
    Object.assign(to.world, { leading: Leading.active, set, merged: 0 });
    if (isTableLost(from)) startFromCommit(turn, to);
    for (const j of alive(from)) {
      if (rules.r4PushTheMerged) copyEntry(to.entry(j), to.entry(l));
      if (from.node(j).phase < Phase.executing) to.node(j).phase = Phase.none; // R10: unstarted grants are void
    }
  });
}

function joinMoves({ rules, from, moves }: Turn): void {
  const { world } = from;
  const l = world.leader - 1;
  const dead = nodes.filter((k) => has(world.set, k) && !from.node(k).up);
  for (const j of alive(from)) {
    if (has(world.set, j) || (dead.length > 0 && !rules.r3JoinerReplacesTheDead)) continue;
    moves.step(`n${j} joins the in-sync set`, (to) => {
      copyEntry(to.entry(j), from.entry(l));
      to.world.set = dead.reduce((set, k) => set & ~(1 << k), world.set | (1 << j));
      if (world.deciding) to.world.acks |= 1 << j;
    });
  }
}

function decideMoves(turn: Turn): void {
  const { rules, from, moves } = turn;
  const { world, truth } = from;
  const l = world.leader - 1;
  const entry = from.entry(l);
  const decide = (label: string, change: (entry: Entry, to: State) => void): void =>
    moves.step(`leader n${l} e${world.epoch}: ${label}`, (to) => {
      const next = to.entry(l);
      next.epoch = world.epoch;
      next.sequence = ++to.world.sequence;
      change(next, to);
      to.world.deciding = 1;
      to.world.acks = 1 << l;
    });
  for (const i of alive(from)) {
    if (from.node(i).phase !== Phase.executed || entry.status === Status.executed) continue;
    decide(`n${i} reports executed`, (next, to) => {
      next.status = Status.executed;
      if (!rules.r13AcknowledgedWhenReplicated) to.node(i).acknowledged = 1;
    });
  }
  const asker = truth.owner;
  if (!from.node(asker).up || from.node(asker).phase !== Phase.none) return;
  if (entry.status === Status.suspect && rules.r15SuspectsWaitForAllNodes && hasStartedOnLivingNode(from)) return;
  const give = (): void =>
    decide(`${entry.dirty ? "adoption" : "grant"} for n${asker}`, (next) => {
      next.status = Status.held;
      next.holder = asker + 1;
    });
  const holder = entry.holder - 1;
  if (entry.status === Status.executed) {
    moves.step(`leader n${l}: executed -> n${asker} drops and commits`, (to) => (to.truth.committed = 1));
  } else if (entry.status !== Status.held || holder === asker) {
    give();
  } else if (!from.node(holder).up) {
    decide(`holder n${holder} is gone: free, dirty`, (next) => {
      next.status = Status.free;
      next.holder = 0;
      if (rules.r6GoneIsDirty) next.dirty = 1;
    });
  } else if (from.node(holder).phase < Phase.executing) {
    decide(`n${holder} gives it back: free${entry.dirty ? ", dirty" : ""}`, (next, to) => {
      next.status = Status.free;
      next.holder = 0;
      if (!rules.r6ReleaseKeepsDirty) next.dirty = 0;
      to.node(holder).phase = Phase.none;
    });
  }
}

function voteMoves({ rules, bounds: { minInSync }, from, moves }: Turn): void {
  const { world } = from;
  const l = world.leader - 1;
  const entry = from.entry(l);
  for (const j of nodes) {
    if (!has(world.set, j) || has(world.acks, j)) continue;
    if (from.node(j).up) {
      moves.step(`n${j} applies and acknowledges`, (to) => {
        copyEntry(to.entry(j), entry);
        to.world.acks |= 1 << j;
      });
    }
    if (nodes.filter((k) => has(world.set, k)).length <= minInSync) continue;
    const evict = (to: State): void => void (to.world.set &= ~(1 << j));
    if (from.node(j).up) moves.fault("lags", `leader n${l} evicts n${j}, which lags`, evict);
    else moves.step(`leader n${l} evicts n${j}`, evict);
  }
  const acknowledged = nodes.filter((j) => has(world.set & world.acks, j)).length;
  const complete = rules.r3WholeSetAcknowledges ? (world.set & ~world.acks) === 0 : acknowledged >= minInSync;
  if (!complete) return;
  const holder = entry.holder - 1;
  moves.step(`leader n${l} releases the decision`, (to) => {
    to.world.deciding = to.world.acks = 0;
    if (entry.status === Status.executed) {
      for (const j of nodes) if (from.node(j).phase === Phase.executed) to.node(j).acknowledged = 1;
    }
    if (entry.status !== Status.held || from.truth.owner !== holder || !from.node(holder).up) return;
    if (from.node(holder).phase === Phase.none) {
      to.node(holder).phase = entry.dirty ? Phase.adopted : Phase.granted;
    }
  });
}
