/**
 * When a new leader may start without any state at once. It waits neither a lease before its election, nor for members
 * of the last set to come back. Two nodes form the set. A node without a registration may be alive, and so may one whose
 * leader was replaced. A newcomer takes over at any time at which its shortcut applies.
 *
 * "broken": it does so while a member of the last set lives and has not drained. That node can still run tasks, or lead
 * with the only table. The start model shows that a start without the last set is safe when no such node grants more.
 *
 * Covers: the shortcut of R4.
 *
 * Does not cover: how a death is proven, evicted nodes (start-model), the waits themselves.
 */
import { defineModel, type Limits, needed, type Turn as ModelTurn } from "./model.ts";
import { layout, many, one, type StateOf, values } from "./packed.ts";

const restarted: Limits<State> = { crashes: 3, expiries: 2, restarts: 1 };

const RULES = {
  r4AbsenceIsNoProof: needed("a proof, for a member that is not registered", restarted, "broken in 5 steps"),
  r4EveryMemberIsGone: needed("a reason for each member of the last set", restarted, "broken in 5 steps"),
  r4ProofNamesProcess: needed("proofs that name a process, not a node", restarted, "broken in 8 steps"),
  r4NoteFollowsAllDrains: needed("noting the drain only when all have drained", restarted, "broken in 7 steps"),
  r4NoteNamesEpoch: needed("a note of the drain that names its epoch", restarted, "broken in 9 steps"),
  r4SetIsReadAfterElection: needed("judging again after the election", restarted, "broken in 8 steps"),
};

const nodes = [0, 1] as const;
const Life = values("working drained dead");
const Newcomer = values("waits competes elected started");

/**
 * A restart of the cell makes a new set of new processes, in the next epoch. `provenIn`: the last epoch whose process of
 * this node is proven dead. `notedIn`: the epoch that the note of a drain names.
 */
const coldStartLayout = layout({
  budget: one("crashes expiries restarts"),
  world: one("epoch notedIn newcomer"),
  node: many(2, "life isRegistered provenIn"),
});
type State = StateOf<typeof coldStartLayout>;

type Turn = ModelTurn<State, keyof typeof RULES>;

export const coldStartModel = defineModel({
  name: "cold-start",
  layout: coldStartLayout,
  rules: RULES,
  proofs: [[restarted, 9_632]],
  start: formSet,
  moves(turn) {
    for (const i of nodes) nodeMoves(turn, i);
    cellMoves(turn);
    newcomerMoves(turn);
  },
  violation: ({ world, node }) =>
    world.newcomer === Newcomer.started && nodes.some((i) => node(i).life === Life.working) ? "broken" : undefined,
});

function formSet(state: State): void {
  state.world.epoch++;
  for (const i of nodes) Object.assign(state.node(i), { life: Life.working, isRegistered: 1 });
}

function nodeMoves({ from, moves }: Turn, i: number): void {
  const { life, isRegistered, provenIn } = from.node(i);
  const { epoch } = from.world;
  if (life === Life.working) {
    moves.step(`n${i} drains`, (to) => (to.node(i).life = Life.drained));
    moves.fault("crashes", `n${i} is killed`, (to) => (to.node(i).life = Life.dead));
    if (isRegistered) moves.fault("expiries", `the session of n${i} expires`, (to) => (to.node(i).isRegistered = 0));
    else moves.step(`n${i} registers again`, (to) => (to.node(i).isRegistered = 1));
    return;
  }
  if (life === Life.drained) moves.step(`n${i} exits`, (to) => (to.node(i).life = Life.dead));
  if (isRegistered) moves.step(`the session of n${i} ends`, (to) => (to.node(i).isRegistered = 0));
  if (life === Life.dead && provenIn < epoch)
    moves.step(`the death of n${i} is proven`, (to) => (to.node(i).provenIn = epoch));
}

/** Node 0 leads. Its writes are fenced from the newcomer's election on, but it may not know that. */
function cellMoves({ rules, from: { world, node }, moves }: Turn): void {
  if (world.newcomer >= Newcomer.elected) return;
  const haveDrained = node(0).life === Life.drained && (node(1).life === Life.drained || !rules.r4NoteFollowsAllDrains);
  if (haveDrained && world.notedIn < world.epoch)
    moves.step("the leader notes that all have drained", (to) => (to.world.notedIn = world.epoch));
  if (nodes.every((i) => node(i).life !== Life.working))
    moves.fault("restarts", "other processes form a set in the next epoch", formSet);
}

function newcomerMoves(turn: Turn): void {
  const { rules, from, moves } = turn;
  const become = (label: string, next: number): void => moves.step(label, (to) => (to.world.newcomer = next));
  const { newcomer } = from.world;
  if (newcomer === Newcomer.waits && isLastSetGone(turn)) become("the newcomer competes at once", Newcomer.competes);
  if (newcomer === Newcomer.competes) become("the newcomer is elected", Newcomer.elected);
  if (newcomer === Newcomer.elected && (isLastSetGone(turn) || !rules.r4SetIsReadAfterElection))
    become("the newcomer STARTS without state", Newcomer.started);
}

function isLastSetGone({ rules, from: { world, node } }: Turn): boolean {
  const isNoted = rules.r4NoteNamesEpoch ? world.notedIn === world.epoch : world.notedIn > 0;
  const isGone = (i: number): boolean => {
    const { isRegistered, provenIn } = node(i);
    const isProven = rules.r4ProofNamesProcess ? provenIn === world.epoch : provenIn > 0;
    return isProven || (!isRegistered && (isNoted || !rules.r4AbsenceIsNoProof));
  };
  return rules.r4EveryMemberIsGone ? nodes.every(isGone) : nodes.some(isGone);
}
