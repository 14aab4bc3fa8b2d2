/**
 * Order by key. One partition, whose owner changes while handlers run, and perhaps a rerun in a due partition. The
 * leader and the check are never wrong, and every task is reserved. A commit whose answer was lost can be applied late.
 *
 * Covers: R26.
 *
 * Does not cover: grants on their way (revoke-model), what commits reserve (may-run-model), `onUnknown: "execute"`.
 */
import { defineModel, type Limits, needed, type Turn as AnyTurn } from "./model.ts";
import { bit, has, layout, many, one, type StateOf, values } from "./packed.ts";

/** `keys` and `ids` have one letter for each task. `rerun`: the last task lies in a due partition. */
type Bounds = Limits<State> & { readonly keys: string; readonly ids: string; readonly rerun?: boolean };

const faults: Bounds = { keys: "aaa", ids: "xyz", failures: 2, rebalances: 2, blackouts: 1, lostAnswers: 1 };
const crossed: Bounds = { keys: "abab", ids: "xyyx", failures: 1, rebalances: 1 };
const rerun: Bounds = { keys: "aaa", ids: "xyz", rerun: true, failures: 1, rebalances: 2 };

const RULES = {
  r26OnlyTheFirstStarts: needed("waiting for the earlier tasks of the key", faults, "broken in 4 steps"),
  r26DoubtKeepsTheKey: needed("waiting for a task that runs on a former owner", faults, "broken in 5 steps"),
  r26RetryStays: needed("keeping a failed task in its place", faults, "broken in 7 steps"),
  r26DeadNeedsACommit: needed("a commit between a dead task and the next", faults, "broken in 8 steps"),
  r26NoCommitIsUncertain: needed("waiting until no lost commit can replace that one", faults, "broken in 11 steps"),
  r26GivesWay: needed("giving back a task id while the task is behind", crossed, "stuck in 2 steps"),
  r26RerunTakesTheKey: needed("one key for a partition and its reruns", rerun, "broken in 4 steps"),
  r26ReadsFirst: needed("reading what the other partition's commit names", rerun, "broken in 5 steps"),
};

/** `setAside`: moved to a side topic. `committed`: the owner knows that every readable commit lists it as final. */
const Phase = values("open granted running done setAside committed");

/**
 * `world` has sets of tasks. `stored`: final by the last commit that was applied. `late`: final by a commit that may
 * still be applied, for `lateFor` more acknowledged ones. `dead` is what the leader knows.
 */
const orderLayout = layout({
  world: one("started executed dead moved elsewhere stored late lateFor unread broken"),
  budget: one("failures rebalances blackouts lostAnswers"),
  task: many(4, "phase gaveWay"),
});
type State = StateOf<typeof orderLayout>;
type Turn = AnyTurn<State, keyof typeof RULES, Bounds>;

const tasksOf = ({ keys }: Bounds): number[] => Array.from(keys, (_, t) => t);
const isRerun = (bounds: Bounds, t: number): boolean => bounds.rerun === true && t === bounds.keys.length - 1;
const withKeyOf = (bounds: Bounds, t: number): number[] =>
  tasksOf(bounds).filter((other) => other !== t && bounds.keys[other] === bounds.keys[t]);

export const orderModel = defineModel({
  name: "order",
  layout: orderLayout,
  rules: RULES,
  proofs: [
    [faults, 26_693],
    [crossed, 4_760],
    [rerun, 3_248],
  ],
  moves(turn: Turn) {
    for (const t of tasksOf(turn.bounds)) {
      leaderMoves(turn, t);
      handlerMoves(turn, t);
    }
    commitMoves(turn);
    ownerMoves(turn);
  },
  violation: ({ world }) => (world.broken ? "broken" : undefined),
  isSettled: ({ world }, bounds) => tasksOf(bounds).every((t) => has(world.stored, t)),
});

function hasTurn({ rules, bounds, from }: Turn, t: number): boolean {
  const mayRun = (other: number): boolean =>
    from.task(other).phase === Phase.running || has(from.world.elsewhere, other);
  return withKeyOf(bounds, t).every((other) => {
    if (isRerun(bounds, t) || isRerun(bounds, other)) {
      if (isRerun(bounds, other) && from.world.unread) return !rules.r26ReadsFirst;
      return !rules.r26RerunTakesTheKey || !mayRun(other);
    }
    if (other > t || !rules.r26OnlyTheFirstStarts) return true;
    if (has(from.world.elsewhere, other)) return !rules.r26DoubtKeepsTheKey;
    const { phase } = from.task(other);
    return (
      phase === Phase.done || phase === Phase.committed || (phase === Phase.setAside && !rules.r26DeadNeedsACommit)
    );
  });
}

function leaderMoves(turn: Turn, t: number): void {
  const { rules, bounds, from, moves } = turn;
  const { world } = from;
  if (from.task(t).phase !== Phase.open || has(world.elsewhere, t) || (isRerun(bounds, t) && world.unread)) return;
  if (from.task(t).gaveWay && !hasTurn(turn, t)) return;
  const answer = (label: string, phase: number): void =>
    moves.step(`t${t} ${label}`, (to) => Object.assign(to.task(t), { phase, gaveWay: 0 }));
  const sameId = tasksOf(bounds).filter((other) => bounds.ids[other] === bounds.ids[t]);
  if (has(world.dead, t)) return answer("was set aside elsewhere", Phase.setAside);
  if (sameId.some((other) => has(world.executed, other))) return answer("was executed, or is a duplicate", Phase.done);
  if (sameId.some((other) => from.task(other).phase === Phase.running || has(world.elsewhere, other))) return;
  const holder = sameId.find((other) => from.task(other).phase === Phase.granted);
  if (holder === undefined) return answer("is granted", Phase.granted);
  if (rules.r26GivesWay && !hasTurn(turn, holder))
    moves.step(`t${holder} gives way to t${t}`, (to) =>
      Object.assign(to.task(holder), { phase: Phase.open, gaveWay: 1 }),
    );
}

function handlerMoves(turn: Turn, t: number): void {
  const { rules, bounds, from, moves } = turn;
  const { phase } = from.task(t);
  const start = (to: State): void => {
    const isWrong = (other: number): boolean =>
      from.task(other).phase === Phase.running ||
      has(from.world.elsewhere, other) ||
      (other > t && !isRerun(bounds, other) && has(from.world.started, other));
    if (withKeyOf(bounds, t).some(isWrong)) to.world.broken = 1;
    to.world.started |= bit(t);
  };
  if (has(from.world.moved, t)) moves.step(`the copy of t${t} STARTS`, start);
  if (phase === Phase.granted && hasTurn(turn, t)) {
    moves.step(`t${t} STARTS`, (to) => {
      start(to);
      to.task(t).phase = Phase.running;
    });
  }
  const isHere = phase === Phase.running;
  if (!isHere && !has(from.world.elsewhere, t)) return;
  const where = isHere ? "" : " on the former owner";
  const end = (to: State, next: number): void => {
    if (isHere) to.task(t).phase = next;
    to.world.elsewhere &= ~bit(t);
  };
  moves.step(`t${t} succeeds${where}`, (to) => {
    to.world.executed |= bit(t);
    end(to, Phase.done);
  });
  moves.fault("failures", `t${t} is dead${where}`, (to) => {
    to.world.dead |= bit(t);
    end(to, Phase.setAside);
  });
  moves.fault("failures", `t${t} fails${where}${rules.r26RetryStays ? "" : ", and moves"}`, (to) => {
    if (!rules.r26RetryStays) to.world.moved |= bit(t);
    end(to, rules.r26RetryStays ? Phase.granted : Phase.setAside);
  });
}

function commitMoves({ rules, bounds, from, moves }: Turn): void {
  const { world } = from;
  const finals = tasksOf(bounds).filter((t) => from.task(t).phase >= Phase.done);
  const set = finals.reduce((bits, t) => bits | bit(t), 0);
  moves.step("a commit is acknowledged", (to) => {
    to.world.stored = set;
    if (world.lateFor > 0 && --to.world.lateFor === 0) to.world.late = 0;
    if (to.world.lateFor > 0 && rules.r26NoCommitIsUncertain) return;
    for (const t of finals) if (from.task(t).phase === Phase.setAside) to.task(t).phase = Phase.committed;
  });
  moves.fault("lostAnswers", "a commit gets no answer", (to) => Object.assign(to.world, { late: set, lateFor: 2 }));
  if (world.lateFor > 0) moves.unlimitedFault("that commit is applied late", (to) => (to.world.stored = world.late));
}

function ownerMoves({ bounds, from, moves }: Turn): void {
  const assign = (to: State): void => {
    Object.assign(to.world, { late: 0, lateFor: 0, unread: bounds.rerun === true ? 1 : 0 });
    for (const t of tasksOf(bounds))
      Object.assign(to.task(t), { phase: has(from.world.stored, t) ? Phase.committed : Phase.open, gaveWay: 0 });
  };
  moves.fault("rebalances", "the partition gets a new owner", (to) => {
    for (const t of tasksOf(bounds)) if (from.task(t).phase === Phase.running) to.world.elsewhere |= bit(t);
    assign(to);
  });
  moves.fault("blackouts", "all nodes die", (to) => {
    Object.assign(to.world, { dead: 0, elsewhere: 0 });
    assign(to);
  });
  if (from.world.unread) moves.step("the due partition is read", (to) => (to.world.unread = 0));
}
