/**
 * The last in-sync set is lost, and with it the table and the filter, while processes of the old cell may still run.
 * The last commit reserves the only record. So the record may have run: it is a suspect.
 *
 * Covers: R5, R12 and R15.
 *
 * Does not cover: which tasks a commit reserves (may-run-model), effects that happen after their process died
 * (restart-model), time as numbers (lease-model).
 *
 * Differs from the code in one detail: here nodes send the bits of their Bloom filters to a new leader. The code sends
 * no bits. It recognises the duplicates of earlier tasks by the journal (J7, journal-model).
 */
import type { ViolationKind } from "./explore.ts";
import { defineModel, type Limits, needed, type Turn as ModelTurn } from "./model.ts";
import { layout, many, one, type StateOf, values } from "./packed.ts";

const crashed: Limits<State> = { crashes: 2, rebalances: 1 };
const duplicated: Limits<State> = { crashes: 1, duplicates: 1 };
const lostTwice: Limits<State> = { crashes: 2, rebalances: 1, losses: 1 };

const RULES = {
  r5FactsOfAnyone: needed(
    "listening to facts of nodes outside the last set",
    crashed,
    "double in 11 steps",
    "STARTS ... unclean ... has told its facts ... suspect, adopted ... not executed ... has executed ... the owner STARTS",
  ),
  r5BitsOfAnyoneInAnUncleanStart: needed(
    "taking filter bits from nodes outside the last set",
    duplicated,
    "double in 5 steps",
    "has told its facts and bits ... a duplicate of an earlier task: granted",
  ),
  r12WatchdogBeforeTheQuarantineEnds: needed(
    "a watchdog that ends handlers in time",
    crashed,
    "double in 9 steps",
    "STARTS ... the quarantine since the activation is over ... suspect, adopted ... has executed ... the owner STARTS",
  ),
  r15SuspectsWaitForTheQuarantine: needed(
    "quarantine or proofs before a suspect is adopted",
    crashed,
    "double in 8 steps",
    "STARTS ... suspect, adopted ... not executed ... has executed ... the owner STARTS",
  ),
  r15EvictedCount: needed(
    "counting evicted incarnations among those that may run",
    crashed,
    "double in 11 steps",
    "the evicted one is granted the record and STARTS ... leaves the in-sync set ... proves the death of the last member" +
      " ... suspect, adopted ... not executed ... the evicted one has executed ... the owner STARTS",
  ),
  r15AllNodesAreAsked: needed(
    "asking all nodes before a suspect is adopted",
    crashed,
    "double in 10 steps",
    "attaches to the new leader ... since the activation is over ... suspect, adopted ... has executed ... the owner STARTS",
  ),
  r15BitmapIsOfFinalOnes: needed(
    "a bitmap that has only final records",
    crashed,
    "loss in 7 steps",
    "STARTS ... the bitmap calls it final ... dies ... final by the bitmap ... commits",
  ),
  r15BitmapIsRead: needed(
    "reading the bitmap of the commit",
    crashed,
    "broken in 7 steps",
    "has executed ... the bitmap calls it final ... suspect, adopted",
  ),
  r15BitmapIsCarriedOn: needed(
    "a new owner that starts from the bitmap it read",
    crashed,
    "broken in 8 steps",
    "the bitmap calls it final ... commits its anchor ... suspect, adopted",
  ),
  r15NamesStayUntilQuarantined: needed(
    "keeping the name of an evicted node until its quarantine is over",
    crashed,
    "double in 12 steps",
    "leaves the in-sync set ... its name leaves the record ... suspect, adopted ... has executed ... the owner STARTS",
  ),
  r15LostSetsAreCarriedOn: needed(
    "keeping the names of a lost set in the next record",
    lostTwice,
    "double in 9 steps",
    "the last set cannot be reached ... the new set dies ... suspect, adopted ... the owner STARTS",
  ),
};

/** Process 0 is a member of the last in-sync set. Process 1 was evicted before the set was lost. */
const member = 0;
const evicted = 1;
const olds: readonly number[] = [member, evicted];
const nameOf = (p: number): string => (p === member ? "the last member" : "the evicted one");
const Run = values("none executing executed");
const Link = values("oldCell cut attached told");
const Status = values("none suspect held executed");
const New = values("asks adopted granted executing final");

/** `listed`: the coordinator's record names the evicted node. `bitmap`: the last commit calls the record final. */
const startLayout = layout({
  truth: one("effects bitmapAcked givenAgain duplicateRuns"),
  old: one("granted owner bitmap ownBitmap over evicted listed"),
  budget: one("crashes rebalances duplicates losses"),
  world: one("status holder quarantined bits phase committed second"),
  process: many(2, "up link run proven"),
});
type State = StateOf<typeof startLayout>;

type Turn = ModelTurn<State, keyof typeof RULES>;

export const startModel = defineModel({
  name: "start",
  layout: startLayout,
  rules: RULES,
  proofs: [
    [crashed, 11_401],
    [duplicated, 5_232],
    [lostTwice, 23_067],
  ],
  start(state) {
    for (const p of olds) state.process(p).up = 1;
  },
  moves(turn) {
    const { from } = turn;
    for (const p of olds) {
      if (from.process(p).up) runMoves(turn, p);
      if (from.process(p).up && !from.old.over) oldMoves(turn, p);
      if (from.old.over) afterMoves(turn, p);
    }
    if (!from.old.over) overMoves(turn);
    else newMoves(turn);
  },
  violation: violationOf,
  // While the old cell lives, no state counts as stuck: the other models check that.
  isSettled: ({ world, old }) => world.committed === 1 || old.over === 0,
});

function violationOf({ truth, world, process }: State): ViolationKind | undefined {
  if (truth.effects > 1 || truth.duplicateRuns > 0) return "double";
  if (world.committed && truth.effects === 0 && olds.every((p) => process(p).run !== Run.executing)) return "loss";
  return truth.givenAgain ? "broken" : undefined;
}

function runMoves({ from, moves }: Turn, p: number): void {
  const { run, link } = from.process(p);
  if (run === Run.executing) {
    moves.step(`${nameOf(p)} has executed (effect)`, (to) => {
      to.truth.effects++;
      to.process(p).run = Run.executed;
    });
  }
  if (run === Run.executing && link === Link.cut) {
    for (const effect of [0, 1]) {
      const how = effect ? " after the effect" : " before the effect";
      moves.step(`the watchdog ends ${nameOf(p)}${how}`, (to) => die(to, p, effect));
    }
  }
  for (const effect of run === Run.executing ? [0, 1] : [0]) {
    moves.fault("crashes", `${nameOf(p)} dies${effect ? " after the effect" : ""}`, (to) => die(to, p, effect));
  }
}

function die(to: State, p: number, effect: number): void {
  to.process(p).up = 0;
  to.process(p).run = Run.none;
  to.truth.effects += effect;
}

function oldMoves({ rules, from, moves }: Turn, p: number): void {
  const { old } = from;
  const { run, link } = from.process(p);
  if (link !== Link.oldCell) return;
  const owner = old.owner === p;
  if (owner && !old.granted) {
    moves.step(`${nameOf(p)} is granted the record and STARTS`, (to) => {
      to.old.granted = 1;
      to.process(p).run = Run.executing;
    });
  }
  const final = run === Run.executed || (!rules.r15BitmapIsOfFinalOnes && run === Run.executing);
  if (owner && (final || old.ownBitmap) && !old.bitmap) {
    moves.step(`${nameOf(p)} commits below the record, the bitmap calls it final`, (to) => {
      Object.assign(to.old, { bitmap: 1, ownBitmap: 1 });
      if (from.truth.effects) to.truth.bitmapAcked = 1;
    });
  }
  if (!owner) {
    moves.fault("rebalances", `the partition moves to ${nameOf(p)}, which commits its anchor`, (to) => {
      to.old.owner = p;
      to.old.ownBitmap = rules.r15BitmapIsCarriedOn ? old.bitmap : 0;
      to.old.bitmap = to.old.ownBitmap;
    });
  }
  if (p === evicted && !old.evicted) {
    moves.unlimitedFault("the evicted one falls silent and leaves the in-sync set", (to) => {
      Object.assign(to.old, { evicted: 1, listed: 1 });
      to.old.owner = member;
      to.process(p).link = Link.cut;
      if (!owner) return;
      to.old.ownBitmap = rules.r15BitmapIsCarriedOn ? old.bitmap : 0;
      to.old.bitmap = to.old.ownBitmap;
    });
  }
}

function overMoves({ rules, from, moves }: Turn): void {
  if (!from.old.evicted) return;
  const mayRun = from.process(evicted).run === Run.executing;
  if (from.old.listed && !(mayRun && rules.r15NamesStayUntilQuarantined)) {
    moves.step("the evicted one's quarantine is over: its name leaves the record", (to) => (to.old.listed = 0));
  }
  moves.step("the last set cannot be reached: a new leader activates, unclean", (to) => {
    to.old.over = 1;
    for (const p of olds) to.process(p).link = Link.cut;
    to.world.status = from.old.bitmap ? Status.executed : Status.suspect;
  });
}

function afterMoves({ rules, from, moves }: Turn, p: number): void {
  const { up, link, run, proven } = from.process(p);
  if (!up) {
    if (!proven) moves.step(`a node of its host proves the death of ${nameOf(p)}`, (to) => (to.process(p).proven = 1));
    return;
  }
  if (link === Link.cut) {
    moves.step(`${nameOf(p)} attaches to the new leader`, (to) => (to.process(p).link = Link.attached));
  }
  if (link === Link.attached) {
    moves.step(`${nameOf(p)} has told its facts and bits`, (to) => {
      to.process(p).link = Link.told;
      if (rules.r5BitsOfAnyoneInAnUncleanStart) to.world.bits = 1;
      if (!rules.r5FactsOfAnyone) return;
      if (run === Run.executed) Object.assign(to.world, { status: Status.executed, holder: 0 });
      else if (run === Run.executing && from.world.status !== Status.executed) {
        Object.assign(to.world, { status: Status.held, holder: p + 1 });
      }
    });
  }
  if (link === Link.told && run === Run.executed && from.world.holder === p + 1 && rules.r5FactsOfAnyone) {
    moves.step(`${nameOf(p)} reports executed`, (to) => {
      Object.assign(to.world, { status: Status.executed, holder: 0 });
    });
  }
}

function newMoves(turn: Turn): void {
  const { rules, from, moves } = turn;
  const { world, truth, budget } = from;
  const mayRun = olds.some((p) => from.process(p).link === Link.cut && from.process(p).run === Run.executing);
  if (!world.quarantined && !(mayRun && rules.r12WatchdogBeforeTheQuarantineEnds)) {
    moves.step("the quarantine since the activation is over", (to) => (to.world.quarantined = 1));
  }
  if (budget.duplicates) {
    const toldOnce = olds.some((p) => from.process(p).link === Link.told);
    moves.step(`a duplicate of an earlier task: ${world.bits ? "seen, its check says executed" : "granted"}`, (to) => {
      to.budget.duplicates--;
      if (!world.bits && toldOnce) to.truth.duplicateRuns++;
    });
  }
  if (world.committed) return;
  if (world.phase === New.asks) {
    moves.fault("losses", "the new set dies, proven: the next leader activates, unclean", (to) => {
      Object.assign(to.world, { second: 1, quarantined: 0, bits: 0, holder: 0 });
      to.world.status = from.old.bitmap ? Status.executed : Status.suspect;
      for (const p of olds) to.process(p).link = Link.cut;
    });
  }
  const become = (label: string, phase: number): void => moves.step(label, (to) => (to.world.phase = phase));
  if (world.phase === New.asks) settleMoves(turn);
  if (world.phase === New.adopted) {
    if (truth.effects) become("the owner checks: executed -> drops", New.final);
    else become("the owner checks: not executed", New.granted);
  }
  if (world.phase === New.granted) become("the owner STARTS", New.executing);
  if (world.phase === New.executing) {
    moves.step("the owner has executed (effect)", (to) => {
      to.truth.effects++;
      to.world.phase = New.final;
    });
  }
  if (world.phase === New.final) moves.step("the owner commits", (to) => (to.world.committed = 1));
}

function settleMoves(turn: Turn): void {
  const { rules, from, moves } = turn;
  const { world, truth } = from;
  const adopt = (label: string): void =>
    moves.step(`leader: ${label}`, (to) => {
      if (truth.bitmapAcked) to.truth.givenAgain = 1;
      Object.assign(to.world, { phase: New.adopted, status: Status.none, holder: 0 });
    });
  if (world.status === Status.executed && (from.process(0).link === Link.told || from.process(1).link === Link.told)) {
    moves.step("leader: executed -> the owner drops", (to) => (to.world.phase = New.final));
  } else if (world.status === Status.executed && rules.r15BitmapIsRead) {
    moves.step("leader: final by the bitmap -> the owner drops", (to) => (to.world.phase = New.final));
  } else if (world.status === Status.held) {
    if (from.process(world.holder - 1).proven) adopt("its holder is dead: adopted");
  } else if (mayAdopt(turn)) adopt("suspect, adopted");
}

/** R15d: true if every connected node was asked, and no other node can still run the record. */
function mayAdopt({ rules, from }: Turn): boolean {
  const attached = olds.some((p) => from.process(p).up && from.process(p).link === Link.attached);
  if (attached && rules.r15AllNodesAreAsked) return false;
  if (!rules.r15SuspectsWaitForTheQuarantine) return true;
  if (from.world.quarantined) return true;
  const { second } = from.world;
  const carried = second === 0 || rules.r15LostSetsAreCarriedOn;
  const counts = [carried, carried && from.old.listed === 1 && rules.r15EvictedCount];
  return olds.every((p) => {
    const { proven, link } = from.process(p);
    // An evicted node need not be dead: it is enough that it has reported what it runs. At the second unclean start the
    // last member counts as evicted, too.
    const told = link === Link.told && (p === evicted || second === 1);
    return !counts[p] || proven === 1 || told;
  });
}
