import {
  copyOf,
  discard,
  isReachable,
  keepAll,
  type MemoryState,
  nodes,
  partitionsOf,
  passedByW,
  Phase,
  records,
  restoreAll,
  Status,
  type Turn,
} from "./memory-state.ts";
import { releaseMoves } from "./memory-work.ts";
import { crashesOf } from "./model.ts";

export function budgetFaults(turn: Turn): void {
  const { shape, from, moves } = turn;
  moves.fault("elections", "the leader dies, its follower leads with what it has", (to) => restoreAll(to));
  for (const i of nodes) if (from.node(i).up) nodeFaults(turn, i);
  for (const p of partitionsOf(shape)) {
    if (from.partition(p).stopped) continue;
    rebalanceMoves(turn, p);
    foreignMoves(turn, p);
  }
}

function leaveGroup({ shape, from }: Turn, to: MemoryState, i: number): void {
  for (const p of partitionsOf(shape)) {
    discard(shape, to, i, p);
    if (from.partition(p).owner === i + 1) Object.assign(to.partition(p), { owner: 0, informed: 0, note: 0 });
  }
}

function nodeFaults(turn: Turn, i: number): void {
  const { from, moves } = turn;
  const running = records.find((k) => copyOf(from, i, k).phase === Phase.executing);
  for (const { how, effect } of crashesOf(running !== undefined)) {
    moves.fault("crashes", `n${i} crashes${how}`, (to) => {
      leaveGroup(turn, to, i);
      to.node(i).up = 0;
      for (const k of records) copyOf(to, i, k).clear();
      if (running !== undefined) to.record(running).effects += effect;
    });
  }
  if (!from.node(i).cut) {
    moves.fault("cuts", `n${i} is cut off and loses its partitions`, (to) => {
      to.node(i).cut = 1;
      leaveGroup(turn, to, i);
    });
  }
  if (from.node(i).cut) moves.step(`n${i} is connected again`, (to) => (to.node(i).cut = 0));
  const given: number[] = [Phase.granted, Phase.adopted];
  if (records.some((k) => given.includes(copyOf(from, i, k).phase))) {
    moves.fault("lapses", `the lease of n${i} lapses: what it had not started is only held`, (to) => {
      for (const k of records) if (given.includes(copyOf(to, i, k).phase)) copyOf(to, i, k).phase = Phase.held;
    });
  }
}

function rebalanceMoves({ shape, from, moves }: Turn, p: number): void {
  const { owner } = from.partition(p);
  for (const j of nodes) {
    if (!isReachable(from, j) || owner === j + 1) continue;
    const join = (to: MemoryState): void => {
      if (owner) discard(shape, to, owner - 1, p);
      Object.assign(to.partition(p), { owner: j + 1, informed: 0 });
    };
    if (owner) moves.fault("rebalances", `partition ${p} moves n${owner - 1} -> n${j}`, join);
    else moves.step(`partition ${p} is given to n${j}`, join);
  }
}

/** An operator who moves the offset forward skips tasks on purpose. That is no loss. */
function foreignMoves({ shape, from, moves }: Turn, p: number): void {
  const { committed, owner } = from.partition(p);
  for (let offset = 0; offset <= shape.end; offset++) {
    if (offset === committed) continue;
    moves.fault("foreignCommits", `the group is empty, another tool commits ${offset} in partition ${p}`, (to) => {
      if (owner) discard(shape, to, owner - 1, p);
      Object.assign(to.partition(p), { owner: 0, informed: 0, committed: offset, metaFrom: 0 });
      for (const k of records) {
        if (shape.partition(k) !== p) continue;
        const at = shape.offset(k);
        if (at >= committed && at < offset) to.record(k).skipped = 1;
        if (at >= offset) to.record(k).skipped = 0;
      }
    });
  }
}

export function joinMoves(turn: Turn, p: number): void {
  const { rules, shape, from, moves } = turn;
  const { owner, informed, committed, metaFrom, note, stopped, from: first, watermark } = from.partition(p);
  // A report has the executed tasks before the commits (R13).
  const factsAreKnown = records.every((k) => {
    const executed = shape.partition(k) === p && nodes.some((i) => copyOf(from, i, k).remembers === 1);
    return !executed || shape.offset(k) >= note || from.record(k).status === Status.executed;
  });
  if (note && (factsAreKnown || !shape.unchecked || !rules.r13FactsBeforeCommits)) {
    moves.step(`the leader hears of the commit of ${note} in partition ${p}`, (to) => {
      to.partition(p).note = 0;
      if (note >= first && note > watermark) to.partition(p).watermark = note;
      passedByW(shape, to, p);
    });
  }
  if (!owner || informed || stopped || !isReachable(from, owner - 1)) return;
  const ours = metaFrom === first + 1;
  const name = `n${owner - 1} reports ${committed} in partition ${p}`;
  if (committed < first && rules.r7BelowFromStops) {
    moves.step(`${name}: below from, stopped with an alarm`, (to) => (to.partition(p).stopped = 1));
    return;
  }
  const jumps = committed > watermark && !ours;
  if (jumps && !rules.r7AnchorAfterTheAnswer) {
    moves.step(`n${owner - 1} commits its anchor with the from it knows`, (to) => {
      to.partition(p).metaFrom = first + 1;
    });
  }
  if (jumps && rules.r7WaitsForHeldEntries) {
    const held = records.filter((k) => shape.partition(k) === p && from.record(k).status === Status.held);
    for (const k of held) releaseMoves(turn, k, true);
    if (held.length > 0) return;
  }
  moves.step(`${name}${jumps ? ", not ours: from and W are there" : ""}, and is told from and W`, (to) => {
    const partition = to.partition(p);
    for (const k of records) {
      const twin = to.record(1 - k);
      if (shape.partition(k) === p && shape.offset(k) < committed && !twin.outcome) twin.waited = 0;
    }
    if (committed > watermark) partition.watermark = committed;
    if (jumps) partition.from = committed;
    passedByW(shape, to, p);
    if (!jumps || rules.r7FromReplicatedFirst) keepAll(to);
    Object.assign(partition, { informed: 1, metaFrom: partition.from + 1 });
  });
}
