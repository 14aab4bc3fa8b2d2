/**
 * Positions, commits, and the watermark with its `from`. One partition with three records, two possible owners, and a
 * leader without faults.
 *
 * Covers: R7 and R14.
 *
 * Does not cover: crashes of the leader, the reservations in commits (may-run-model), grants and handlers.
 */
import type { ViolationKind } from "./explore.ts";
import { defineModel, type Limits, needed, type Turn as ModelTurn } from "./model.ts";
import { bit, has, layout, many, one, type StateOf } from "./packed.ts";

const ordinary: Limits<State> = { staleBatches: 1, rebalances: 3 };
const moved: Limits<State> = { foreignCommits: 2, rebalances: 1 };
const oldEpoch: Limits<State> = { foreignCommits: 1, oldEpochCommits: 1, rebalances: 1 };
const restarted: Limits<State> = { foreignCommits: 2, restarts: 1 };

const RULES = {
  r7ForeignJumpMovesFrom: needed("moving `from` when another tool moved the offset", moved, "loss in 8 steps"),
  r7MetadataOfThisDedupEpoch: needed("comparing the dedup epoch of the metadata", oldEpoch, "loss in 8 steps"),
  r7MetadataOfThisFrom: needed("comparing the `from` of the metadata", restarted, "loss in 10 steps"),
  r7BelowFromStops: needed("stopping at a position below `from`", moved, "double in 9 steps"),
  r14ContinuousDelivery: needed("discarding batches that do not continue the last", ordinary, "loss in 5 steps"),
  r14PositionedAtTheJoin: needed("an explicit position at each join", ordinary, "loss in 8 steps"),
  r14CommitsTheFinalPrefix: needed("committing only up to the first unfinished record", ordinary, "loss in 7 steps"),
  r14CommitsOfTheirGeneration: needed("refusing commits of an old group generation", moved, "loss in 7 steps"),
};

const nodes: readonly number[] = [0, 1];
const logEnd = 3;
const offsets: readonly number[] = [0, 1, 2];
const dedupEpoch = 2;
const below = (offset: number): number => bit(offset) - 1;

/**
 * `table`: the executed records above the watermark. `skipped`: an operator moved the offset past these records on
 * purpose. `sent`: the position of the node's commit under way, + 1.
 */
const positionLayout = layout({
  kafka: one("committed metaFrom metaEpoch generation"),
  leader: one("from watermark table forgot"),
  truth: one("executed skipped stopped twice"),
  budget: one("foreignCommits oldEpochCommits staleBatches rebalances restarts"),
  node: many(nodes.length, "generation position open final sent sentGeneration"),
});
type State = StateOf<typeof positionLayout>;

type Turn = ModelTurn<State, keyof typeof RULES>;

export const positionModel = defineModel({
  name: "position",
  layout: positionLayout,
  rules: RULES,
  proofs: [
    [ordinary, 28_649],
    [moved, 267_506],
    [oldEpoch, 222_101],
    [restarted, 108_706],
  ],
  moves(turn) {
    const { from } = turn;
    if (from.truth.stopped) return;
    foreignMoves(turn);
    restartMoves(turn);
    for (const i of nodes) {
      joinMoves(turn, i);
      if (isOwner(from, i)) workMoves(turn, i);
      commitMoves(turn, i);
    }
  },
  violation: violationOf,
  isSettled: ({ kafka, truth }) => kafka.committed === logEnd || truth.stopped === 1,
});

const isOwner = (state: State, i: number): boolean =>
  state.kafka.generation > 0 && state.node(i).generation === state.kafka.generation;

const discard = (state: State, i: number): void => void Object.assign(state.node(i), { open: 0, final: 0 });

function violationOf(state: State): ViolationKind | undefined {
  const { kafka, truth } = state;
  if (truth.twice) return "double";
  const open = nodes.reduce((mask, i) => mask | (isOwner(state, i) ? state.node(i).open : 0), 0);
  const accounted = truth.executed | truth.skipped | open;
  return (below(kafka.committed) & ~accounted) === 0 ? undefined : "loss";
}

/** Kafka lets other tools commit only while the group has no members. */
function foreignMoves({ from, moves }: Turn): void {
  const { kafka } = from;
  for (let offset = 0; offset <= logEnd; offset++) {
    if (offset === kafka.committed) continue;
    const move = (to: State): void => {
      to.kafka.generation++;
      for (const i of nodes) discard(to, i);
      to.kafka.committed = offset;
      if (offset > kafka.committed) to.truth.skipped |= below(offset) & ~below(kafka.committed);
      else to.truth.skipped &= below(offset);
    };
    moves.fault("foreignCommits", `the group is empty, another tool commits ${offset}`, (to) => {
      move(to);
      Object.assign(to.kafka, { metaFrom: 0, metaEpoch: 0 });
    });
    if (offset < kafka.committed) continue;
    moves.fault("oldEpochCommits", `a process of the old dedup epoch commits ${offset}`, (to) => {
      move(to);
      Object.assign(to.kafka, { metaFrom: 0, metaEpoch: dedupEpoch - 1 });
    });
  }
}

function restartMoves({ from, moves }: Turn): void {
  const { leader, kafka } = from;
  const tells = kafka.committed === leader.watermark && !leader.table;
  if (!tells || nodes.some((i) => from.node(i).sent)) return;
  moves.fault("restarts", "the whole cell restarts and knows neither from nor W", (to) => {
    to.leader.clear();
    to.leader.forgot = 1;
    to.kafka.generation++;
    for (const i of nodes) discard(to, i);
  });
}

function joinMoves({ rules, from, moves }: Turn, i: number): void {
  const { kafka, leader } = from;
  const vacant = nodes.every((j) => !isOwner(from, j));
  if (isOwner(from, i)) return;
  const ours =
    (kafka.metaEpoch === dedupEpoch || !rules.r7MetadataOfThisDedupEpoch) &&
    (kafka.metaFrom === leader.from || !rules.r7MetadataOfThisFrom) &&
    kafka.metaEpoch > 0;
  const ahead = kafka.committed > leader.watermark;
  const label = `n${i} joins at ${kafka.committed}${ahead && !ours ? ", which is not ours" : ""}`;
  const join = (to: State): void => {
    const generation = ++to.kafka.generation;
    if (ahead) to.leader.watermark = kafka.committed;
    if (ahead && !ours && rules.r7ForeignJumpMovesFrom) to.leader.from = kafka.committed;
    to.leader.table &= ~below(to.leader.watermark);
    // R15c: the leader knows nothing of the partition and finds no metadata of ours, so it raises an alarm.
    if (leader.forgot && kafka.metaEpoch !== dedupEpoch) to.truth.stopped = 1;
    to.leader.forgot = 0;
    if (kafka.committed < to.leader.from && rules.r7BelowFromStops) to.truth.stopped = 1;
    discard(to, 1 - i);
    const node = to.node(i);
    const position = rules.r14PositionedAtTheJoin ? kafka.committed : Math.max(kafka.committed, node.position);
    Object.assign(node, { generation, position, open: 0, final: 0 });
    // The new owner commits the same offset again, now with our metadata.
    Object.assign(to.kafka, { metaFrom: to.leader.from, metaEpoch: dedupEpoch });
  };
  if (vacant) moves.step(label, join);
  else moves.fault("rebalances", label, join);
}

function workMoves({ rules, from, moves }: Turn, i: number): void {
  const { leader, truth } = from;
  const me = from.node(i);
  for (const offset of offsets) {
    const continues = offset === me.position;
    const accepts = continues || !rules.r14ContinuousDelivery;
    const deliver = (to: State): void => {
      if (!accepts) return;
      to.node(i).open |= bit(offset);
      to.node(i).position = offset + 1;
    };
    if (continues) moves.step(`n${i} is delivered r${offset}`, deliver);
    else moves.fault("staleBatches", `n${i} gets a stale batch, r${offset}${accepts ? "" : ": discarded"}`, deliver);
  }
  for (const offset of offsets) {
    if (!has(me.open, offset)) continue;
    const end = (label: string, change: (to: State) => void): void =>
      moves.step(`n${i} ${label} r${offset}`, (to) => {
        to.node(i).open &= ~bit(offset);
        to.node(i).final |= bit(offset);
        change(to);
      });
    if (offset >= leader.from && offset < leader.watermark) end("is told committed: drops", () => {});
    else if (has(leader.table, offset)) end("is told executed: drops", () => {});
    else {
      end("EXECUTES", (to) => {
        if (has(truth.executed, offset)) to.truth.twice = 1;
        to.truth.executed |= bit(offset);
        if (offset >= leader.watermark) to.leader.table |= bit(offset);
      });
    }
  }
}

function commitMoves({ rules, from, moves }: Turn, i: number): void {
  const { kafka, leader } = from;
  const me = from.node(i);
  if (isOwner(from, i) && !me.sent && me.final) {
    const firstUnfinished = offsets.find((offset) => has(me.open, offset));
    const highest = offsets.findLast((offset) => has(me.final, offset)) ?? 0;
    const position = rules.r14CommitsTheFinalPrefix ? (firstUnfinished ?? me.position) : highest + 1;
    if (position > kafka.committed || kafka.committed > me.position) {
      moves.step(`n${i} sends a commit of ${position}`, (to) => {
        Object.assign(to.node(i), { sent: position + 1, sentGeneration: me.generation });
      });
    }
  }
  if (!me.sent) return;
  const accepted = me.sentGeneration === kafka.generation || !rules.r14CommitsOfTheirGeneration;
  const position = me.sent - 1;
  moves.step(`the commit of ${position} by n${i} is ${accepted ? "accepted" : "refused, an old generation"}`, (to) => {
    Object.assign(to.node(i), { sent: 0, sentGeneration: 0 });
    if (!accepted) return;
    Object.assign(to.kafka, { committed: position, metaFrom: leader.from, metaEpoch: dedupEpoch });
    to.leader.watermark = Math.max(leader.watermark, position);
    to.leader.table &= ~below(to.leader.watermark);
  });
}
