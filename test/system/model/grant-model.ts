/**
 * The life of one grant under every kind of fault. Three nodes, one task, and messages that may be lost or late.
 *
 * Covers: R1, R3, R5, R6, R9 to R13 and R17, also while a replaced leader and its members go on.
 *
 * Does not cover: time, restarts, several tasks, positions and watermarks. The other models in this folder cover these.
 */
import type { ViolationKind } from "./explore.ts";
import { electionMoves } from "./grant-leader.ts";
import {
  type Bounds,
  grantLayout,
  type GrantState,
  nodes,
  Phase,
  PROOFS,
  RULES,
  type Turn,
  Up,
} from "./grant-state.ts";
import { workerMoves } from "./grant-worker.ts";
import { crashesOf, defineModel } from "./model.ts";

const everyone = (1 << nodes.length) - 1;

export const grantModel = defineModel({
  name: "grant",
  layout: grantLayout,
  rules: RULES,
  proofs: PROOFS,
  start(state, { owner }: Bounds) {
    Object.assign(state.world, { owner, zkLeader: 1, zkEpoch: 1, zkInSync: everyone });
    for (const i of nodes) Object.assign(state.node(i), { up: Up.running, epoch: 1, leader: 1 });
    Object.assign(state.node(0), { leads: 1, votes: 1, synced: everyone, inSync: everyone });
  },
  moves(all) {
    if (all.from.world.oldLeases) all.moves.step("the replaced leader's leases end", (to) => (to.world.oldLeases = 0));
    for (const i of nodes) {
      const turn = { ...all, i };
      faultMoves(turn);
      if (all.from.node(i).up !== Up.running) continue;
      electionMoves(turn);
      workerMoves(turn);
    }
  },
  violation: violationOf,
  isSettled,
});

/** True if the task is committed, or can never be committed within these bounds. */
function isSettled(state: GrantState): boolean {
  const { world, budget } = state;
  if (world.committed || nodes.filter((j) => state.node(j).up !== Up.down).length < 2) return true;
  if (budget.elections) return false;
  if (!world.zkLeader) return true;
  const leader = state.node(world.zkLeader - 1);
  return leader.up === Up.down || leader.leads !== world.zkEpoch;
}

function violationOf(state: GrantState): ViolationKind | undefined {
  const { world } = state;
  if (world.effects > 1) return "double";
  if (!world.committed || world.effects > 0) return undefined;
  const mayRun: number[] = [Phase.granted, Phase.executing, Phase.decided];
  const hope = nodes.some((j) => state.node(j).up !== Up.down && mayRun.includes(state.node(j).phase));
  return hope ? undefined : "loss";
}

function faultMoves(turn: Turn): void {
  const { from, moves, i } = turn;
  const me = from.node(i);
  if (me.up !== Up.down) {
    for (const { how, effect } of crashesOf(me.phase === Phase.executing)) {
      moves.fault("crashes", `n${i} crashes${how}`, (to) => {
        to.world.effects = Math.min(3, to.world.effects + effect);
        to.node(i).clear();
      });
    }
  }
  if (me.up === Up.running) moves.fault("pauses", `n${i} is paused`, (to) => (to.node(i).up = Up.paused));
  if (me.up === Up.paused) {
    moves.step(`n${i} goes on`, (to) => (to.node(i).up = Up.running));
  }
  if (me.up === Up.running && !me.cut) {
    moves.fault("partitions", `n${i} is cut off from peers, ZooKeeper and the Kafka coordinator`, (to) => {
      to.node(i).cut = 1;
    });
  }
  if (me.cut) {
    moves.step(`n${i} is connected again`, (to) => (to.node(i).cut = 0));
  }
  const sick = me.up !== Up.running || me.cut === 1;
  if (sick && from.world.zkLeader === i + 1) {
    moves.step(`the ZooKeeper session of n${i} expires`, (to) => (to.world.zkLeader = 0));
  }
  rebalanceMoves(turn, sick);
}

function rebalanceMoves({ from, moves, i }: Turn, sick: boolean): void {
  if (from.world.owner !== i) return;
  for (const j of nodes) {
    if (j === i || from.node(j).up !== Up.running || from.node(j).cut) continue;
    const move = (to: GrantState): void => void (to.world.owner = j);
    if (sick) moves.step(`Kafka moves the partition from silent n${i} to n${j}`, move);
    else moves.fault("rebalances", `Kafka moves the partition n${i} -> n${j}`, move);
  }
}
