/**
 * A node restarts as a new incarnation. Two nodes, one task, and a leader without faults. Messages may be in flight
 * across the restart, and an effect may happen after its process died.
 *
 * Covers: R2, R6 and R12.
 *
 * Does not cover: the in-sync set across restarts (membership-model), elections, time as numbers, the death of all
 * nodes (may-run-model, start-model).
 */
import { defineModel, type Limits, needed, type NodeTurn } from "./model.ts";
import { layout, many, one, type StateOf, values } from "./packed.ts";

const restarted: Limits<State> = { crashes: 2, restarts: 2, rebalances: 2 };

const RULES = {
  r2HolderIsAnIncarnation: needed(
    "telling a restarted holder from its former incarnation",
    restarted,
    "double in 11 steps",
  ),
  r2RevokeNamesTheIncarnation: needed("naming the incarnation in a revoke", restarted, "double in 14 steps"),
  r2VerdictNamesTheIncarnation: needed("naming the incarnation in a verdict", restarted, "double in 16 steps"),
  r6GoneIsDirty: needed("marking the entry of a holder that is gone dirty", restarted, "double in 12 steps"),
  r12SettleBeforeTheCheck: needed("the settle time between a death and the check", restarted, "double in 14 steps"),
};

const nodes: readonly number[] = [0, 1];
const Status = values("absent free held executed");
const Phase = values("none claimed granted adopted checked executing executed");

/** `inAir`: the effects that were sent and have not happened yet. */
const restartLayout = layout({
  world: one("owner committed effects inAir"),
  budget: one("crashes restarts rebalances"),
  entry: one("status holder incarnation dirty"),
  node: many(nodes.length, "up incarnation phase"),
  verdict: many(nodes.length, "incarnation adopts"),
  revoke: one("node incarnation"),
});
type State = StateOf<typeof restartLayout>;

type Turn = NodeTurn<State, keyof typeof RULES>;

export const restartModel = defineModel({
  name: "restart",
  layout: restartLayout,
  rules: RULES,
  proofs: [[restarted, 3_159]],
  start(state) {
    for (const i of nodes) Object.assign(state.node(i), { up: 1, incarnation: 1 });
  },
  moves(all) {
    const { from, moves } = all;
    if (from.world.committed && !from.world.inAir) return;
    if (from.world.inAir) {
      moves.step("an effect of a dead process reaches the sink", (to) => {
        to.world.inAir--;
        to.world.effects++;
      });
    }
    for (const i of nodes) {
      const turn = { ...all, i };
      lifeMoves(turn);
      messageMoves(turn);
      if (!from.node(i).up || from.world.committed) continue;
      workMoves(turn);
      if (from.node(i).phase === Phase.claimed) settleMoves(turn);
    }
  },
  violation: ({ world }) => (world.effects > 1 ? "double" : undefined),
  isSettled: ({ world, node }) => world.committed === 1 || !node(world.owner).up,
});

function lifeMoves({ from, moves, i }: Turn): void {
  const { world } = from;
  const me = from.node(i);
  if (me.up) {
    const crash = (how: string, change: (to: State) => void): void =>
      moves.fault("crashes", `n${i} crashes${how}`, (to) => {
        Object.assign(to.node(i), { up: 0, phase: Phase.none });
        change(to);
      });
    if (me.phase !== Phase.executing) crash("", () => {});
    else {
      crash(" in the handler, before the effect", () => {});
      crash(" in the handler, after the effect", (to) => to.world.effects++);
      crash(" in the handler, its effect under way", (to) => to.world.inAir++);
    }
  }
  if (!me.up) {
    moves.fault("restarts", `n${i} restarts as incarnation ${me.incarnation + 1}`, (to) => {
      Object.assign(to.node(i), { up: 1, incarnation: me.incarnation + 1 });
    });
  }
  if (me.up && world.owner !== i) {
    moves.fault("rebalances", `the partition moves to n${i}`, (to) => {
      to.world.owner = i;
      const before = to.node(world.owner);
      if (before.phase < Phase.executing) before.phase = Phase.none;
    });
  }
}

function messageMoves(turn: Turn): void {
  const { rules, from, moves, i } = turn;
  const me = from.node(i);
  const { incarnation, adopts } = from.verdict(i);
  if (incarnation && me.up) {
    const foreign = rules.r2VerdictNamesTheIncarnation && incarnation !== me.incarnation;
    const taken = !foreign && me.phase === Phase.claimed && from.world.owner === i;
    moves.step(`n${i}#${me.incarnation} ${taken ? "receives" : "ignores"} the verdict for #${incarnation}`, (to) => {
      to.verdict(i).clear();
      if (taken) to.node(i).phase = adopts ? Phase.adopted : Phase.granted;
    });
  }
  if (from.revoke.node !== i + 1) return;
  if (!me.up) {
    moves.step(`the revoke finds n${i} gone`, (to) => to.revoke.clear());
  } else if (rules.r2RevokeNamesTheIncarnation && from.revoke.incarnation !== me.incarnation) {
    moves.step(`n${i}#${me.incarnation} does not answer the revoke for #${from.revoke.incarnation}`, (to) =>
      to.revoke.clear(),
    );
  } else {
    answerRevoke(turn);
  }
}

function answerRevoke({ from, moves, i }: Turn): void {
  const me = from.node(i);
  if (me.phase === Phase.executing) {
    moves.step(`n${i}#${me.incarnation} answers the revoke: running`, (to) => to.revoke.clear());
  } else {
    const executed = me.phase === Phase.executed;
    moves.step(`n${i}#${me.incarnation} answers the revoke: ${executed ? "executed" : "refused"}`, (to) => {
      to.revoke.clear();
      Object.assign(to.entry, { status: executed ? Status.executed : Status.free, holder: 0, incarnation: 0 });
      if (executed) return;
      // The node has refused this grant, so it will ignore the verdict that is on its way.
      if (from.verdict(i).incarnation === me.incarnation) to.verdict(i).clear();
      if (me.phase !== Phase.claimed) to.node(i).phase = Phase.none;
    });
  }
}

function workMoves({ from, moves, i }: Turn): void {
  const { world } = from;
  const me = from.node(i);
  const name = `n${i}#${me.incarnation}`;
  const owns = world.owner === i;
  const become = (label: string, phase: number): void =>
    moves.step(`${name} ${label}`, (to) => (to.node(i).phase = phase));
  if (owns && me.phase === Phase.none) become("is delivered the task and claims", Phase.claimed);
  if (owns && me.phase === Phase.adopted) {
    if (world.effects > 0) {
      moves.step(`${name} checks: executed -> drops and commits`, (to) => (to.world.committed = 1));
    } else {
      become("checks: not executed", Phase.checked);
    }
  }
  if (owns && (me.phase === Phase.granted || me.phase === Phase.checked)) become("STARTS", Phase.executing);
  if (me.phase === Phase.executing) {
    moves.step(`${name} has executed (effect)`, (to) => {
      to.world.effects++;
      to.node(i).phase = Phase.executed;
    });
  }
  if (owns && me.phase === Phase.executed) moves.step(`${name} commits`, (to) => (to.world.committed = 1));
}

function settleMoves({ rules, from, moves, i }: Turn): void {
  const { entry, revoke } = from;
  const me = from.node(i);
  const h = entry.holder - 1;
  if (entry.status === Status.executed) {
    moves.step(`leader: executed -> n${i} drops and commits`, (to) => (to.world.committed = 1));
    return;
  }
  const give = (): void => {
    if (from.verdict(i).incarnation === me.incarnation) return;
    moves.step(`leader gives ${entry.dirty ? "an adoption" : "a grant"} to n${i}#${me.incarnation}`, (to) => {
      Object.assign(to.entry, { status: Status.held, holder: i + 1, incarnation: me.incarnation });
      Object.assign(to.verdict(i), { incarnation: me.incarnation, adopts: entry.dirty });
    });
  };
  if (h < 0) return give();
  if (h === i && (!rules.r2HolderIsAnIncarnation || entry.incarnation === me.incarnation)) return give();
  const holder = from.node(h);
  const sameLife = entry.incarnation === holder.incarnation || !rules.r2RevokeNamesTheIncarnation;
  if (holder.up && h !== i && sameLife) {
    if (revoke.node) return;
    moves.step(`leader revokes at n${h}#${entry.incarnation}`, (to) => {
      Object.assign(to.revoke, { node: h + 1, incarnation: entry.incarnation });
    });
  } else if (!rules.r12SettleBeforeTheCheck || from.world.inAir === 0) {
    moves.step(`leader: n${h}#${entry.incarnation} is gone: free${rules.r6GoneIsDirty ? ", dirty" : ""}`, (to) => {
      Object.assign(to.entry, { status: Status.free, holder: 0, incarnation: 0 });
      if (rules.r6GoneIsDirty) to.entry.dirty = 1;
    });
  }
}
