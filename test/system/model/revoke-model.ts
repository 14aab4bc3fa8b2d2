/**
 * A grant is taken back while verdicts, revokes and refusals may overtake each other. Two nodes, one task, a leader
 * without faults, and no crashes.
 *
 * Covers: R8, R9, R11, R14, R22 and R24.
 *
 * Does not cover: elections and replication, dirty entries, attempts.
 *
 * The violation `broken` means that the leader takes the task from one node, gives it to the other, and so on without end.
 */
import { defineModel, type Limits, needed, secondLine, type NodeTurn } from "./model.ts";
import { layout, many, one, type StateOf, values } from "./packed.ts";

const rebalanced: Limits<State> = { rebalances: 3, resends: 1 };
const drained: Limits<State> = { rebalances: 2, drains: 1 };
const once: Limits<State> = { rebalances: 1 };
const askedTwice: Limits<State> = { rebalances: 2, resends: 1, repeats: 1 };
const waited: Limits<State> = { rebalances: 1, waits: 2, repeats: 1 };

const RULES = {
  r8JoinsWhatRuns: needed(
    "joining a repeated delivery to the run that it belongs to",
    rebalanced,
    "double in 14 steps",
    "n0 STARTS ... to n0 ... n0 is delivered the task ... n0 claims ... leader grants s2 to n0 ... n0 STARTS",
  ),
  r8JoinsWhatItExecuted: needed(
    "recognising a repeated delivery of a task that the node has executed",
    rebalanced,
    "double in 14 steps",
    "n0 has executed ... to n0 ... n0 is delivered the task ... leader grants s2 to n0 ... n0 STARTS",
  ),
  r11RefusedSequence: needed("remembering the highest refused sequence", rebalanced, "double in 14 steps"),
  r11RefusesTheUnknown: needed("refusing a task that the node does not know", rebalanced, "stuck in 4 steps"),
  r11RefusalGivesUp: needed("giving up a refused grant in the same step", rebalanced, "double in 14 steps"),
  r11GivesUpUnasked: needed("giving up the grant of a task that waits in the same step", waited, "double in 14 steps"),
  r11RefusalNamesItsGrant: needed(
    "refusals that name the grant they refuse",
    askedTwice,
    "double in 19 steps",
    "refuses s1 again ... leader grants s2 to n1 ... refuse s1 again: free ... n1 STARTS ... s3 to n0 ... n0 STARTS",
  ),
  // Without this rule a node still ignores every grant up to the highest number that it has refused.
  r11OtherOwnership: secondLine([rebalanced, 16_684]),
  r22NothingRunsWhenItSaysSo: needed(
    "waiting for the last handler before a node says it runs nothing",
    drained,
    "double in 13 steps",
  ),
  r24RefusesOldGenerations: needed("refusing claims of an old group generation", once, "broken in 15 steps"),
};

const nodes: readonly number[] = [0, 1];
const slots: readonly number[] = [0, 1];
const Copy = values("none held claimed granted");

/**
 * `holder` and a verdict's `node` are the node's number + 1, or 0 for none. `sequence` is the number of a grant.
 *
 * - `grant`: the grant that the node has, while it may still give one back unasked.
 * - `refusing`: the grant that the node refuses. The refusal is on its way to the leader.
 * - `repeated`: the grant that the node refuses once more, because the leader has asked twice.
 */
const revokeLayout = layout({
  world: one("owner ownerships committed effects holder sequence executed"),
  budget: one("rebalances resends repeats drains waits"),
  node: many(nodes.length, "ownership copy grant running done refused refusing repeated draining"),
  verdict: many(slots.length, "node sequence ownership"),
});
type State = StateOf<typeof revokeLayout>;

type Turn = NodeTurn<State, keyof typeof RULES>;

export const revokeModel = defineModel({
  name: "revoke",
  layout: revokeLayout,
  rules: RULES,
  proofs: [
    [rebalanced, 16_684],
    [drained, 3_978],
    [askedTwice, 7_282],
    [once, 110],
    [waited, 3_910],
  ],
  start(state) {
    Object.assign(state.world, { owner: 0, ownerships: 1 });
    Object.assign(state.node(0), { ownership: 1, copy: Copy.held });
  },
  moves(all) {
    if (all.from.world.committed) return;
    for (const i of nodes) {
      const turn = { ...all, i };
      ownershipMoves(turn);
      verdictMoves(turn);
      runMoves(turn);
      settleMoves(turn);
      drainMoves(turn);
    }
  },
  violation({ world }, bounds) {
    if (world.effects > 1) return "double";
    const faults = Object.values(bounds).reduce((sum, count) => sum + count, 0);
    return world.sequence > 1 + 2 * faults ? "broken" : undefined;
  },
  isSettled: ({ world, node }) => world.committed === 1 || node(world.owner).draining === 1,
});

function ownershipMoves({ rules, from, moves, i }: Turn): void {
  const { world } = from;
  const me = from.node(i);
  if (world.owner !== i && !me.draining) {
    moves.fault("rebalances", `Kafka moves the partition to n${i}`, (to) => (to.world.owner = i));
  }
  if (world.owner !== i && me.ownership) {
    moves.step(`n${i} learns that it lost the partition`, (to) => {
      to.node(i).ownership = 0;
      to.node(i).copy = Copy.none; // R14: a rebalance discards copies that were not started
    });
  }
  if (world.owner === i && !me.ownership) {
    const runs = me.running > 0;
    const joins = (runs && rules.r8JoinsWhatRuns) || (!runs && me.done === 1 && rules.r8JoinsWhatItExecuted);
    moves.step(`n${i} is delivered the task${joins ? ", which it runs or ran" : ""}`, (to) => {
      to.node(i).ownership = ++to.world.ownerships;
      if (!joins && me.copy === Copy.none) to.node(i).copy = Copy.held;
    });
  }
}

function verdictMoves({ rules, from, moves, i }: Turn): void {
  const me = from.node(i);
  if (me.copy === Copy.held && me.ownership && !me.draining) {
    moves.step(`n${i} claims`, (to) => (to.node(i).copy = Copy.claimed));
  }
  if (me.copy === Copy.claimed && slots.some((k) => from.verdict(k).node === i + 1)) {
    moves.fault("resends", `n${i} does not wait for the verdict and will claim again`, (to) => {
      to.node(i).copy = Copy.held;
    });
  }
  for (const k of slots) {
    const { node, sequence, ownership } = from.verdict(k);
    if (node !== i + 1) continue;
    const refused = rules.r11RefusedSequence && sequence <= me.refused;
    const foreign = rules.r11OtherOwnership && ownership !== me.ownership;
    const ignored = refused || foreign || me.copy !== Copy.claimed;
    moves.step(`n${i} ${ignored ? "ignores" : "receives"} grant s${sequence} for its ownership ${ownership}`, (to) => {
      to.verdict(k).clear();
      if (!ignored) Object.assign(to.node(i), { copy: Copy.granted, grant: from.budget.waits ? sequence : 0 });
    });
  }
}

function runMoves({ rules, from, moves, i }: Turn): void {
  const me = from.node(i);
  if (me.copy === Copy.granted && !me.refusing) {
    moves.fault("waits", `the task must wait, and n${i} gives s${me.grant} back unasked`, (to) => {
      to.node(i).refusing = me.grant;
      if (rules.r11GivesUpUnasked) to.node(i).copy = Copy.held;
    });
  }
  if (me.copy === Copy.granted && me.ownership) {
    moves.step(`n${i} STARTS${me.running ? " a second copy" : ""}`, (to) => {
      to.node(i).copy = Copy.none;
      to.node(i).running++;
    });
  }
  if (me.running) {
    moves.step(`n${i} has executed (effect)`, (to) => {
      to.node(i).running--;
      to.node(i).done = 1;
      to.world.effects++;
    });
  }
  if (me.done && !me.running && from.world.owner === i && me.ownership) {
    moves.step(`n${i} commits`, (to) => (to.world.committed = 1));
  }
}

function settleMoves(turn: Turn): void {
  const { rules, from, moves, i } = turn;
  const { world } = from;
  const me = from.node(i);
  if (me.refusing) {
    const frees = world.holder === i + 1 && world.sequence === me.refusing;
    moves.step(`leader hears the refusal of n${i}${frees ? ": free" : ""}`, (to) => {
      to.node(i).refusing = 0;
      if (frees) to.world.holder = 0;
    });
    if (!me.repeated) {
      moves.fault("repeats", `leader asks n${i} again, which refuses s${me.refusing} again`, (to) => {
        to.node(i).repeated = me.refusing;
      });
    }
  }
  if (me.repeated && !me.refusing) {
    const frees = rules.r11RefusalNamesItsGrant
      ? world.holder === i + 1 && world.sequence === me.repeated
      : world.holder > 0;
    moves.step(`leader hears n${i} refuse s${me.repeated} again${frees ? ": free" : ""}`, (to) => {
      to.node(i).repeated = 0;
      if (frees) to.world.holder = 0;
    });
  }
  const newest = Math.max(...nodes.map((j) => from.node(j).ownership));
  if (rules.r24RefusesOldGenerations && me.copy === Copy.claimed && me.ownership < newest) {
    moves.step(`leader refuses the claim of n${i}: an old group generation`, (to) => {
      to.node(i).copy = Copy.held;
    });
    return;
  }
  const waiting = slots.every((k) => from.verdict(k).node !== i + 1 || from.verdict(k).sequence !== world.sequence);
  const slot = slots.find((k) => !from.verdict(k).node);
  if (me.copy !== Copy.claimed || me.draining) return;
  if (world.executed) {
    moves.step(`leader: executed -> n${i} drops and commits`, (to) => (to.world.committed = 1));
  } else if (!world.holder || (world.holder === i + 1 && waiting)) {
    if (slot === undefined) return;
    moves.step(`leader grants s${world.sequence + 1} to n${i}`, (to) => {
      to.world.holder = i + 1;
      const sequence = ++to.world.sequence;
      Object.assign(to.verdict(slot), { node: i + 1, sequence, ownership: me.ownership });
    });
  } else if (world.holder !== i + 1) {
    revokeMoves({ ...turn, i: world.holder - 1 });
  }
}

function revokeMoves({ rules, from, moves, i }: Turn): void {
  const { world } = from;
  const me = from.node(i);
  if (me.refusing || me.running) return;
  if (me.done) {
    moves.step(`leader asks n${i}: executed`, (to) => {
      to.world.executed = 1;
      to.world.holder = 0;
    });
    return;
  }
  const knows = me.copy === Copy.granted;
  if (!knows && !rules.r11RefusesTheUnknown) return;
  moves.step(`leader revokes s${world.sequence} at n${i}: refused`, (to) => {
    const node = to.node(i);
    node.refusing = world.sequence;
    node.refused = Math.max(me.refused, world.sequence);
    if (knows && rules.r11RefusalGivesUp) node.copy = Copy.held;
  });
}

function drainMoves({ rules, from, moves, i }: Turn): void {
  const me = from.node(i);
  if (nodes.every((j) => !from.node(j).draining)) {
    moves.fault("drains", `n${i} begins to drain and leaves the group`, (to) => {
      to.node(i).draining = 1;
      to.node(i).copy = Copy.none;
      if (from.world.owner === i) to.world.owner = 1 - i;
      to.node(i).ownership = 0;
    });
  }
  const mayRun = me.running > 0 || me.done === 1;
  if (me.draining && from.world.holder === i + 1 && !(mayRun && rules.r22NothingRunsWhenItSaysSo)) {
    moves.step(`n${i} says "I run nothing more": its entry is free`, (to) => (to.world.holder = 0));
  }
}
