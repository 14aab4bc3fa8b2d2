/**
 * Each commit reserves ("names", in the steps) the offsets that may run until the next commit. One partition with two
 * records, and two nodes that may own it. The leader's table is lost when all nodes die.
 *
 * Covers: rules C1 to C5, R14 and R15. A rebalance can come at any moment, and the former owner lives on without a last
 * commit. That is also what happens when the leader removes a living member from the group.
 *
 * Does not cover: runs that end unknown in a living process (attempt-model), handlers that go on after the table was
 * lost (start-model), a clean stop while the outcome of a commit is unknown.
 *
 * With `headroom`, commits also pre-reserve records that do not exist yet. Then it matters that a former owner still
 * gets grants until the leader has the new owner's report, so that report is a step of its own.
 *
 * If the connection breaks during a commit, Kafka may store that commit late: after the next commit of the node, but
 * not after the one that follows.
 */
import { ahead, type Bounds, deposed, RULES } from "./may-run-rules.ts";
import { defineModel, type Turn as ModelTurn } from "./model.ts";
import { bit, has, layout, many, one, type StateOf, values } from "./packed.ts";

const nodes: readonly number[] = [0, 1];
const offsets: readonly number[] = [0, 1];
const ALL = 3;
const subsets: readonly number[] = [0, 1, 2, 3];
const said = (mask: number): string => `{${offsets.filter((offset) => has(mask, offset)).join(", ")}}`;

const Fate = values("none open stored refused");

/**
 * Sets of offsets are bit masks.
 *
 * - `named`: the offsets in the node's last acknowledged commit.
 * - `carried`: the offsets that the node read in the stored commit when it became the owner.
 * - `seen`: the records that the log had at that time. Kept only until the node has reported to the leader.
 * - `read`: the records that a commit says were read. Kept only with `deposed`.
 * - `acted`: the tasks that had their effect and still run.
 */
const mayRunLayout = layout({
  commit: one("names final ours read"),
  group: one("owner generation reported"),
  log: one("written"),
  entry: many(offsets.length, "holder dirty final"),
  truth: one("acted twice mayBeDropped lost twin"),
  budget: one(
    "powerLosses survivors cleanStops crashes rebalances failures unknowns resets arrivals outageArrivals twins",
  ),
  node: many(
    nodes.length,
    "down generation named carried seen final granted failed running acted",
    "read sentRead sent sentNames sentFinal later unknown unknownNames unknownFinal unknownAcked",
  ),
});
export type MayRunState = StateOf<typeof mayRunLayout>;
type State = MayRunState;
type Rules = Turn["rules"];
type Turn = ModelTurn<State, keyof typeof RULES, Bounds>;

export const mayRunModel = defineModel<State, Bounds, keyof typeof RULES>({
  name: "may-run",
  layout: mayRunLayout,
  rules: RULES,
  proofs: [
    [{ records: 2, powerLosses: 1, failures: 1 }, 2_712],
    [{ records: 2, powerLosses: 1, unknowns: 1 }, 13_326],
    [{ records: 2, powerLosses: 1, rebalances: 1 }, 100_416],
    [{ records: 2, checks: 1, powerLosses: 1, crashes: 1, failures: 1 }, 11_165],
    [{ records: 2, powerLosses: 1, crashes: 1, resets: 1 }, 27_626],
    [{ records: 1, powerLosses: 1, rebalances: 2, unknowns: 1 }, 39_141],
    [{ records: 1, cleanStops: 1, rebalances: 2 }, 2_261],
    [{ records: 2, cleanStops: 1, crashes: 1 }, 6_227],
    [{ records: 1, powerLosses: 1, arrivals: 1 }, 1_006],
    [{ records: 1, checks: 1, survivors: 1, rebalances: 2 }, 2_476],
    [{ records: 2, checks: 1, powerLosses: 1, twins: 1 }, 1_853],
    [{ ...ahead, powerLosses: 1 }, 1_371],
    [{ ...ahead, cleanStops: 1, crashes: 1 }, 10_636],
    [{ ...ahead, checks: 1, powerLosses: 1, unknowns: 1 }, 17_867],
    [{ ...ahead, checks: 1, powerLosses: 1, rebalances: 1 }, 187_014],
    [{ ...ahead, checks: 1, survivors: 1, rebalances: 1 }, 208_701],
    [{ ...deposed, crashes: 1 }, 22_304],
    [{ records: 1, headroom: 1, checks: 1, powerLosses: 1, outageArrivals: 1, twins: 1 }, 1_818],
  ],
  start(state, { records, checks }) {
    state.log.written = records === 1 ? 1 : ALL;
    state.truth.mayBeDropped = checks ? ALL : 0; // a check drops only executed tasks, so no drop is a loss
    state.commit.ours = 1;
    state.group.generation = state.node(0).generation = 1;
  },
  moves(turn) {
    const { from } = turn;
    faultMoves(turn);
    lossMoves(turn);
    twinMoves(turn);
    for (const i of nodes) {
      if (from.node(i).down) continue;
      commitMoves(turn, i);
      unknownMoves(turn, i);
      if (from.node(i).seen) reportMoves(turn, i);
      else if (turn.bounds.headroom ? from.group.reported === i && from.node(i).generation : owns(from, i))
        settleMoves(turn, i);
      runMoves(turn, i);
    }
  },
  violation: ({ truth }) => (truth.twice ? "double" : truth.lost ? "loss" : undefined),
  isSettled: ({ commit, log }) => commit.final === log.written,
});

const owns = ({ group, node }: State, i: number): boolean =>
  group.owner === i && node(i).generation === group.generation;

/** If the stored commit is not this cell's, every offset counts as reserved. */
const namedNow = ({ commit, log }: State): number => (commit.ours ? commit.names & ~commit.final : log.written);

const readNames = (rules: Rules, state: State): number =>
  state.commit.ours || rules.c5AllWithoutACommit ? namedNow(state) : 0;

function join({ rules, bounds }: Turn, to: State, i: number): void {
  const me = to.node(i);
  to.group.owner = i;
  to.group.generation++;
  const { running, acted } = me;
  const final = me.final | to.commit.final;
  me.clear();
  Object.assign(me, { running, acted, final, generation: to.group.generation });
  Object.assign(me, { named: to.commit.names, carried: readNames(rules, to) });
  if (bounds.headroom) me.seen = to.log.written;
  if (!rules.c2HeadroomUntilTheLeaderAnswers) me.carried &= to.log.written;
}

function reportMoves({ from, moves }: Turn, i: number): void {
  if (!owns(from, i)) return;
  const { holder, dirty, final } = from.entry(1);
  const kept = holder || dirty || final ? ALL : from.node(i).seen;
  moves.step(`n${i} reports to the leader, and carries on ${said(from.node(i).carried & kept)}`, (to) => {
    to.group.reported = i;
    to.node(i).carried &= kept;
    to.node(i).seen = 0;
  });
}

function faultMoves(turn: Turn): void {
  const { rules, from, moves } = turn;
  const { group, budget } = from;
  if (budget.arrivals) {
    moves.step("the record of o1 is written", (to) => {
      to.budget.arrivals--;
      to.log.written = ALL;
    });
  }
  moves.fault("resets", "another tool resets the offset: our commit is gone", (to) => to.commit.clear());
  if (nodes.some((i) => from.node(i).down)) return;
  const other = 1 - group.owner;
  moves.fault("rebalances", `REBALANCE to n${other}, which reads ${said(readNames(rules, from))}`, (to) =>
    join(turn, to, other),
  );
  for (const i of nodes) {
    moves.fault("crashes", `n${i} CRASHES`, (to) => {
      to.node(i).clear();
      to.node(i).down = 1;
      if (group.owner === i) join(turn, to, 1 - i);
      to.truth.mayBeDropped |= to.node(1 - i).carried;
    });
  }
}

function lossMoves(turn: Turn): void {
  const { rules, from, moves } = turn;
  const { commit, log, group } = from;
  const named = namedNow(from);
  const read = commit.ours ? (rules.c4OnlyWhatIsNamed ? named : ALL) : rules.c4AllWithoutACommit ? named : 0;
  const inDoubt = read & ~commit.final;
  moves.fault("powerLosses", `ALL NODES DIE, in doubt ${said(inDoubt)}`, (to) => {
    to.truth.mayBeDropped |= named & log.written;
    startAgain(turn, to, inDoubt);
  });
  if (turn.bounds.deposed) {
    const told = rules.c4AllIfTheLogSeemsShort && commit.read === ALL ? inDoubt : inDoubt & 1;
    moves.fault("powerLosses", `ALL NODES DIE, a deposed broker hides o1, in doubt ${said(told)}`, (to) =>
      startAgain(turn, to, told),
    );
  }
  if (from.budget.outageArrivals) {
    moves.fault("powerLosses", `ALL NODES DIE, then o1 is written, in doubt ${said(inDoubt)}`, (to) => {
      to.budget.outageArrivals--;
      to.truth.mayBeDropped |= named & log.written;
      to.log.written = ALL;
      startAgain(turn, to, inDoubt);
    });
  }
  for (const i of nodes) {
    const me = from.node(i);
    if (!me.generation) continue;
    const exists = rules.c4LogEndOfThisEpoch ? ALL : me.seen || ALL;
    const told = (rules.r15WhatWasReadIsShown ? named : me.named | me.carried) & ~commit.final & exists;
    moves.fault("survivors", `every process but n${i} dies, it tells that ${said(told)} may run`, (to) => {
      to.truth.mayBeDropped |= named;
      startAgain(turn, to, told, i);
    });
  }
  const owner = from.node(group.owner);
  if (!owns(from, group.owner) || !nodes.every((i) => isIdle(from, i))) return;
  const open = rules.c3LeaderSaysWhatIsOpen ? openEntries(from) : ALL;
  const carried = rules.c2CarriedThroughACleanStop ? owner.carried & open : 0;
  const next = rules.c3NothingNextAfterACleanStop ? 0 : owner.named;
  const names = (carried | next) & ~owner.final;
  moves.fault("cleanStops", `all nodes drain, the last commit names ${said(names)}`, (to) => {
    Object.assign(to.commit, { names, final: owner.final, ours: 1 });
    startAgain(turn, to, names);
  });
}

const isIdle = ({ node }: State, i: number): boolean =>
  !(node(i).running || node(i).acted || node(i).sent || node(i).unknown);

function openEntries({ entry, node }: State): number {
  let open = 0;
  for (const offset of offsets) {
    const { holder, dirty, final } = entry(offset);
    const isHeld = holder > 0 && (node(holder - 1).down === 1 || has(node(holder - 1).final, offset));
    if (dirty || final || isHeld) open |= bit(offset);
  }
  return open;
}

function startAgain(turn: Turn, to: State, named: number, survivor = -1): void {
  const inDoubt = turn.rules.c4OnlyRecordsThatExist ? named & to.log.written : named;
  for (const i of nodes) if (i !== survivor) to.node(i).clear();
  const { running, acted, final } = to.node(Math.max(survivor, 0));
  for (const offset of offsets) {
    const runs = has(running | acted, offset);
    Object.assign(to.entry(offset), {
      holder: runs ? survivor + 1 : 0,
      dirty: has(inDoubt & ~final, offset) && !runs ? 1 : 0,
      final: has(to.commit.final | final, offset) ? 1 : 0,
    });
  }
  to.truth.twin = 0;
  join(turn, to, Math.max(survivor, 0));
}

function twinMoves({ rules, from, moves }: Turn): void {
  const { holder, dirty, final } = from.entry(0);
  if (!from.budget.twins || holder || (dirty && rules.r15IdsWaitForDoubts)) return;
  moves.step(
    `the record with the id of o0: ${final ? "executed, dropped" : "unseen, GRANTED, has its EFFECT"}`,
    (to) => {
      to.budget.twins--;
      if (final) return;
      to.truth.twin = 1;
      if (has(from.truth.acted, 0)) to.truth.twice = 1;
    },
  );
}

function commitMoves(turn: Turn, i: number): void {
  const { from, moves } = turn;
  const me = from.node(i);
  if (!me.generation) return;
  if (me.sent === Fate.none) {
    sendMoves(turn, i);
  } else if (me.sent === Fate.open) {
    const accepted = isAccepted(turn, i);
    moves.step(`n${i}'s commit that names ${said(me.sentNames)} is ${accepted ? "stored" : "refused"}`, (to) => {
      Object.assign(to.node(i), { sent: accepted ? Fate.stored : Fate.refused, sentFinal: 0 });
      if (!accepted) return;
      Object.assign(to.commit, { names: me.sentNames, final: me.sentFinal, ours: 1, read: me.sentRead });
      // The connection of the commit without an answer is closed, so Kafka can no longer store that commit.
      if (me.later) Object.assign(to.node(i), { unknown: Fate.stored, unknownFinal: 0 });
    });
  } else if (me.sent === Fate.stored) {
    moves.step(`n${i} hears that it is`, (to) => {
      Object.assign(to.node(i), {
        named: me.sentNames,
        read: me.sentRead,
        unknownAcked: me.unknown ? 1 : 0,
        ...noCommit,
      });
      if (me.later) Object.assign(to.node(i), { unknown: Fate.none, unknownNames: 0, unknownAcked: 0 });
    });
  } else {
    moves.step(`n${i} hears that it is`, (to) => {
      const { running, acted, final } = me;
      to.node(i).clear();
      Object.assign(to.node(i), { running, acted, final });
    });
  }
}

const noCommit = { sent: Fate.none, sentNames: 0, sentFinal: 0, sentRead: 0, later: 0 };

const isAccepted = ({ rules, from }: Turn, i: number): boolean =>
  from.group.generation === from.node(i).generation || !rules.r14CommitsOfTheirGeneration;

function sendMoves({ rules, bounds, from, moves }: Turn, i: number): void {
  const me = from.node(i);
  const must = (me.running | me.acted | (rules.c2CarriedOn ? me.carried : 0)) & ~me.final;
  const may = must | ((rules.c3NoHeadroomWhereDoubtsDrop && !bounds.headroom ? from.log.written : ALL) & ~me.final);
  const read = bounds.deposed ? from.log.written : 0;
  for (const names of subsets) {
    if ((names & must) !== must || (names & ~may) !== 0) continue;
    const isKnown = names === from.commit.names && me.final === from.commit.final && names === me.named;
    if (isKnown && read === me.read && !me.unknown) continue;
    moves.step(`n${i} sends a commit that names ${said(names)}`, (to) => {
      Object.assign(to.node(i), { sent: Fate.open, sentNames: names, sentFinal: me.final, later: me.unknownAcked });
      to.node(i).sentRead = read;
    });
  }
}

/** The answer to a commit never comes. Kafka has stored the commit, will store it later, or never stores it. */
function unknownMoves(turn: Turn, i: number): void {
  const { from, moves } = turn;
  const me = from.node(i);
  if (me.sent !== Fate.none && !me.unknown) {
    moves.fault("unknowns", `n${i} loses the connection: the outcome of its commit is unknown`, (to) => {
      const unknown = me.sent === Fate.open ? Fate.open : Fate.stored;
      Object.assign(to.node(i), { unknown, unknownNames: me.sentNames, unknownFinal: me.sentFinal, ...noCommit });
    });
  }
  if (me.unknown !== Fate.open || !isAccepted(turn, i)) return;
  moves.unlimitedFault(`n${i}'s UNKNOWN commit that names ${said(me.unknownNames)} is stored now`, (to) => {
    Object.assign(to.node(i), { unknown: Fate.stored, unknownFinal: 0 });
    Object.assign(to.commit, { names: me.unknownNames, final: me.unknownFinal, ours: 1 });
  });
}

function settleMoves(turn: Turn, i: number): void {
  const { from } = turn;
  const { final, granted, failed, running, acted } = from.node(i);
  for (const offset of offsets) {
    const known = final | granted | failed | running | acted;
    if (!has(from.log.written, offset) || has(known, offset)) continue;
    if (from.entry(offset).holder === 2 - i) heldMoves(turn, i, offset);
    else freeMoves(turn, i, offset);
  }
}

function heldMoves({ rules, from, moves }: Turn, i: number, offset: number): void {
  const mask = bit(offset);
  const other = from.node(1 - i);
  const isReserved = has(from.node(i).carried, offset);
  const free = (why: string, change: (to: State) => void): void =>
    moves.step(`o${offset} is free, for n${1 - i} ${why}`, (to) => {
      to.entry(offset).holder = 0;
      change(to);
    });
  if (other.down) {
    const mayHaveRun = isReserved || !rules.c5NotNamedNeverStarted;
    free(`is dead and ${mayHaveRun ? "may have started it" : "never started it"}`, (to) => {
      if (mayHaveRun) to.entry(offset).dirty = 1;
    });
    return;
  }
  if (!isReserved || !rules.c5OnlyWhatIsNotNamed) free("is silent", () => {});
  if (has(other.final, offset)) free("executed it", (to) => (to.entry(offset).final = 1));
  if (has(other.final | other.running | other.acted, offset)) return;
  free("gives it back", (to) => {
    to.node(1 - i).granted &= ~mask;
    to.node(1 - i).failed &= ~mask;
  });
}

function freeMoves({ bounds, from, moves }: Turn, i: number, offset: number): void {
  const mask = bit(offset);
  const { dirty, final } = from.entry(offset);
  const { acted, mayBeDropped, twin } = from.truth;
  const drop = (why: string): void =>
    moves.step(`n${i} drops o${offset}: ${why}`, (to) => {
      to.node(i).final |= mask;
      to.node(i).carried &= ~mask;
      Object.assign(to.entry(offset), { holder: 0, dirty: 0, final: 1 });
      if (!final && !has(mayBeDropped, offset)) to.truth.lost = 1;
    });
  const grant = (why: string): void =>
    moves.step(`o${offset} is GRANTED to n${i}${why}`, (to) => {
      to.node(i).granted |= mask;
      to.node(i).carried &= ~mask;
      Object.assign(to.entry(offset), { holder: i + 1, dirty: 0 });
    });
  if (final) drop("it is final");
  else if (offset === 0 && twin) drop("its task id was executed");
  else if (!dirty) grant("");
  else if (!bounds.checks) drop("it is in doubt");
  else if (has(acted, offset)) drop("it is in doubt, and its check says executed");
  else grant(": it was in doubt, and its check says not executed");
}

function runMoves({ rules, bounds, from, moves }: Turn, i: number): void {
  const me = from.node(i);
  let allowed = rules.c1NamedBeforeItRuns ? me.named : ALL;
  if (bounds.deposed && rules.c1ReadBeforeItRunsAfterAnElection) allowed &= me.read;
  if (me.sent && rules.c1ByEveryCommitUnderWay) allowed &= me.sentNames;
  if (me.unknown && (rules.c1ByAnUnknownCommit || !me.unknownAcked)) allowed &= me.unknownNames;
  for (const offset of offsets) {
    const mask = bit(offset);
    const isRetry = has(me.failed, offset);
    const mayStart = has(allowed, offset) || (isRetry && !rules.c1AtEveryAttempt);
    if (me.generation && (isRetry || has(me.granted, offset)) && mayStart) {
      moves.step(`n${i} STARTS o${offset}${isRetry ? " again" : ""}`, (to) => {
        to.node(i).granted &= ~mask;
        to.node(i).failed &= ~mask;
        to.node(i).running |= mask;
        to.truth.mayBeDropped |= mask;
      });
    }
    if (has(me.running, offset)) {
      moves.step(`o${offset} has its EFFECT on n${i}`, (to) => {
        to.node(i).running &= ~mask;
        to.node(i).acted |= mask;
        if (has(from.truth.acted, offset)) to.truth.twice = 1;
        to.truth.acted |= mask;
      });
      moves.fault("failures", `o${offset} fails on n${i} and waits for its next attempt`, (to) => {
        to.node(i).running &= ~mask;
        to.node(i).failed |= mask;
      });
    }
    if (has(me.acted, offset)) {
      moves.step(`o${offset} ends on n${i}`, (to) => {
        to.node(i).acted &= ~mask;
        to.node(i).final |= mask;
      });
    }
  }
}
