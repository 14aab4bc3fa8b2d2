/**
 * Failed attempts, runs that end unknown, and tasks that can never succeed. Two nodes, one task, a leader without
 * faults.
 *
 * Covers: R23a, R23b, and the evidence that `drop` needs (R20).
 *
 * Does not cover: the length of back-offs, elections, messages in flight (revoke-model), and the count of unknown runs
 * after the loss of all nodes (I34 of the simulation).
 */
import type { ViolationKind } from "./explore.ts";
import { defineModel, type Limits, needed, type NodeTurn } from "./model.ts";
import { layout, many, one, type StateOf, values } from "./packed.ts";

type Bounds = Limits<State> & {
  readonly check: "truthful" | "none";
  readonly onUnknown: "execute" | "drop" | "park";
  /** The Bloom filter knows the new task by mistake. */
  readonly falsePositive?: boolean;
};

const checked: Bounds = { check: "truthful", onUnknown: "park", crashes: 1, aborts: 1, rebalances: 2 };
const calm: Bounds = { ...checked, crashes: 0, aborts: 0, rebalances: 3 };
const poison: Bounds = { ...checked, crashes: 0, aborts: 3, rebalances: 1 };
const dropping: Bounds = { ...checked, check: "none", onUnknown: "drop" };
const falselySeen: Bounds = { ...dropping, falsePositive: true };

const RULES = {
  r20DropNeedsExactEvidence: needed("exact evidence for a drop", falselySeen, "loss in 2 steps"),
  r23EveryAttemptIsAStart: needed("the start check before a retry", calm, "double in 10 steps"),
  r23AttemptsTravel: needed("the number of attempts when a task is given back", calm, "broken in 10 steps"),
  r23AbortedIsUnknown: needed("telling an aborted run from a failed one", checked, "double in 5 steps"),
  r23CheckAfterThrow: needed("the check after an attempt that threw", calm, "double in 5 steps"),
  r23UnknownEndsAreLimited: needed("a limit for runs that end unknown", poison, "broken in 13 steps"),
  r23DeadWhenAcknowledged: needed("waiting until a dead letter is acknowledged", checked, "loss in 7 steps"),
};

const nodes: readonly number[] = [0, 1];
const attemptsMax = 2;
const unknownMax = 2;
const Status = values("free held executed final");
const Phase = values("none waiting adopted running executed unknown exhausted parking threw");
const isUnstarted = (phase: number): boolean => phase === Phase.waiting || phase === Phase.adopted;
/** The handler has ended, and its effect may have happened or not. */
const isUncertain = (phase: number): boolean => phase === Phase.unknown || phase === Phase.threw;
const isWriting = (phase: number): boolean => phase === Phase.exhausted || phase === Phase.parking;

const attemptLayout = layout({
  world: one("owner committed effects unknownEnds failures deadLetters parked dropped"),
  budget: one("crashes aborts rebalances"),
  entry: one("status holder dirty attempts unknowns bloomOnly"),
  node: many(nodes.length, "up phase attempts"),
});
type State = StateOf<typeof attemptLayout>;

type Turn = NodeTurn<State, keyof typeof RULES, Bounds>;

export const attemptModel = defineModel<State, Bounds, keyof typeof RULES>({
  name: "attempt",
  layout: attemptLayout,
  rules: RULES,
  proofs: [
    [checked, 2_116],
    [calm, 333],
    [poison, 329],
    [{ ...checked, check: "none", onUnknown: "execute" }, 1_713],
    [dropping, 653],
    [{ ...checked, check: "none" }, 775],
    [falselySeen, 58],
  ],
  start(state, { falsePositive }) {
    state.entry.bloomOnly = falsePositive ? 1 : 0;
    for (const i of nodes) state.node(i).up = 1;
  },
  moves(all) {
    const { from } = all;
    for (const i of nodes) {
      if (!from.node(i).up) continue;
      const turn = { ...all, i };
      faultMoves(turn);
      if (from.world.committed) continue;
      runMoves(turn);
      endMoves(turn);
      if (from.world.owner === i && from.node(i).phase === Phase.adopted) checkMoves(turn);
      if (from.world.owner === i) settleMoves(turn);
    }
  },
  violation: violationOf,
  isSettled: ({ world, node }) => world.committed === 1 || !node(world.owner).up,
});

function violationOf(state: State, bounds: Bounds): ViolationKind | undefined {
  const { world, budget } = state;
  const crashed = (bounds.crashes ?? 0) - budget.crashes;
  const uncounted = bounds.check === "none" ? world.unknownEnds : 0;
  if (world.effects > 1 + uncounted) return "double";
  const ended = world.effects + world.deadLetters + world.parked + world.dropped > 0;
  const writing = nodes.some((i) => isWriting(state.node(i).phase));
  if (world.committed && !ended && !writing) return "loss";
  const storms =
    world.failures > attemptsMax * (1 + crashed) ||
    world.unknownEnds > unknownMax ||
    world.deadLetters + world.parked > 1 + crashed;
  return storms ? "broken" : undefined;
}

function faultMoves({ rules, from, moves, i }: Turn): void {
  const { phase } = from.node(i);
  const end = (to: State, effect: number): void => {
    to.world.effects += effect;
    to.world.unknownEnds++;
  };
  const running = phase === Phase.running;
  for (const effect of running ? [0, 1] : [0]) {
    const how = running ? (effect ? " after the effect" : " before the effect") : "";
    moves.fault("crashes", `n${i} crashes${how}`, (to) => {
      to.node(i).clear();
      if (running || phase === Phase.executed || phase === Phase.unknown) end(to, effect);
      if (phase === Phase.unknown) to.world.unknownEnds--;
    });
    if (!running) continue;
    moves.fault("aborts", `the handler of n${i} is aborted${how}`, (to) => {
      end(to, effect);
      if (rules.r23AbortedIsUnknown) to.node(i).phase = Phase.unknown;
      else Object.assign(to.node(i), { phase: Phase.waiting, attempts: 1 });
    });
  }
  if (from.world.owner === i) return;
  moves.fault("rebalances", `the partition moves to n${i}`, (to) => (to.world.owner = i));
}

function runMoves({ rules, bounds, from, moves, i }: Turn): void {
  const { world, entry } = from;
  const me = from.node(i);
  const isRetry = me.attempts > 0;
  const mayStart = world.owner === i && entry.holder === i + 1;
  if (me.phase === Phase.waiting && (mayStart || (isRetry && !rules.r23EveryAttemptIsAStart))) {
    moves.step(`n${i} STARTS attempt ${me.attempts + 1}`, (to) => (to.node(i).phase = Phase.running));
  }
  if (me.phase !== Phase.running) return;
  moves.step(`n${i} has executed (effect)`, (to) => {
    to.world.effects++;
    to.node(i).phase = Phase.executed;
  });
  const attempts = me.attempts + 1;
  moves.step(`attempt ${attempts} of n${i} reports failure`, (to) => {
    to.world.failures++;
    Object.assign(to.node(i), { attempts, phase: afterFailure(attempts) });
  });
  if (bounds.check === "none") return;
  for (const effect of [0, 1]) {
    moves.step(`attempt ${attempts} of n${i} throws ${effect ? "after" : "before"} the effect`, (to) => {
      to.world.effects += effect;
      to.world.failures++;
      Object.assign(to.node(i), { attempts, phase: rules.r23CheckAfterThrow ? Phase.threw : afterFailure(attempts) });
    });
  }
}

const afterFailure = (attempts: number): number => (attempts < attemptsMax ? Phase.waiting : Phase.exhausted);

function endMoves({ rules, from, moves, i }: Turn): void {
  const { world } = from;
  const { phase } = from.node(i);
  const owns = world.owner === i;
  if (phase === Phase.executed && owns) moves.step(`n${i} commits`, (to) => (to.world.committed = 1));
  if (!isWriting(phase) || !owns) return;
  const what = phase === Phase.parking ? "parked" : "dead";
  moves.step(`n${i}: the write of the ${what} record is acknowledged, it is final`, (to) => {
    if (phase === Phase.parking) to.world.parked++;
    else to.world.deadLetters++;
    Object.assign(to.entry, { status: Status.final, holder: 0, dirty: 0 });
    to.node(i).phase = Phase.none;
  });
  if (!rules.r23DeadWhenAcknowledged) {
    moves.step(`n${i} reports ${what} before its write is acknowledged and commits`, (to) => {
      to.world.committed = 1;
    });
  }
}

function checkMoves({ rules, bounds, from, moves, i }: Turn): void {
  const { world, entry } = from;
  const become = (label: string, phase: number): void =>
    moves.step(`n${i} ${label}`, (to) => (to.node(i).phase = phase));
  if (bounds.check === "truthful") {
    if (world.effects === 0) become("checks: not executed", afterFailure(from.node(i).attempts));
    else moves.step(`n${i} checks: executed -> drops and commits`, (to) => (to.world.committed = 1));
    return;
  }
  const exact = entry.bloomOnly === 0;
  if (bounds.onUnknown === "execute") become("has no check, policy: execute", afterFailure(from.node(i).attempts));
  else if (bounds.onUnknown === "drop" && (exact || !rules.r20DropNeedsExactEvidence)) {
    moves.step(`n${i} has no check, policy: drops and commits${exact ? "" : " for a Bloom bit"}`, (to) => {
      to.world.committed = 1;
      if (exact) to.world.dropped = 1;
    });
  } else become("has no check, policy: parks", Phase.parking);
}

function settleMoves(turn: Turn): void {
  const { rules, from, moves, i } = turn;
  const { entry } = from;
  const h = entry.holder - 1;
  if (from.node(i).phase !== Phase.none && !(h === i && isUncertain(from.node(i).phase))) return;
  const release = (label: string, dirty: boolean, attempts: number, unknownRun = dirty): void =>
    moves.step(`leader: ${label}`, (to) => {
      Object.assign(to.entry, { status: Status.free, holder: 0, attempts });
      if (dirty) {
        Object.assign(to.entry, { dirty: 1, bloomOnly: 0 });
        if (unknownRun) to.entry.unknowns++;
      }
      const given = to.node(h);
      if (isUnstarted(given.phase) && !rules.r23EveryAttemptIsAStart && given.attempts) return;
      Object.assign(given, { phase: Phase.none, attempts: 0 });
    });
  if (entry.status === Status.executed || entry.status === Status.final) {
    moves.step(`n${i} drops and commits what is final`, (to) => (to.world.committed = 1));
  } else if (entry.status === Status.free) {
    giveMoves(turn);
  } else if (!from.node(h).up) {
    release(`holder n${h} is gone: free, dirty`, true, entry.attempts);
  } else if (from.node(h).phase === Phase.unknown) {
    release(`the run of n${h} ended unknown: free, dirty`, true, from.node(h).attempts);
  } else if (from.node(h).phase === Phase.threw) {
    release(`the run of n${h} threw: free, dirty`, true, from.node(h).attempts, false);
  } else if (from.node(h).phase === Phase.executed) {
    moves.step(`leader: n${h} executed`, (to) => (to.entry.status = Status.executed));
  } else if (h !== i && from.node(h).phase !== Phase.running) {
    const attempts = rules.r23AttemptsTravel ? from.node(h).attempts : 0;
    release(`n${h} refuses, ${attempts} attempts made`, false, attempts);
  }
}

function giveMoves({ rules, from, moves, i }: Turn): void {
  const { entry } = from;
  const poison = rules.r23UnknownEndsAreLimited && entry.unknowns >= unknownMax;
  const phase = poison ? Phase.parking : entry.dirty || entry.bloomOnly ? Phase.adopted : afterFailure(entry.attempts);
  const what = poison ? "poison, to be parked by" : phase === Phase.adopted ? "adoption for" : "grant for";
  moves.step(`leader: ${what} n${i}`, (to) => {
    Object.assign(to.entry, { status: Status.held, holder: i + 1 });
    Object.assign(to.node(i), { phase, attempts: entry.attempts });
  });
}
