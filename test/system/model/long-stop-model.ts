/**
 * A cell stops, and Kafka forgets its commit. The last leader has stored the partition's grant end: the offset from
 * which no task can have run. One partition has two tasks. Leaders of this release and of 0.4.0, which knows no grant
 * ends, follow each other with or without the table. Each can die after any step, and the commit can vanish at any time.
 *
 * "double": a task that has run is granted as new. "broken": the commit is gone, and a task at or above the end that a
 * drain has stored is put in doubt, although no leader of 0.4.0 was active since, and no owner has committed.
 *
 * Covers: R15f.
 *
 * Does not cover: how a doubt ends, reservations (may-run-model), records in side topics (dead-letter-model), and a
 * coordinator that loses acknowledged writes or applies the writes of one leader out of order.
 */
import { defineModel, type Limits, needed, type Turn as ModelTurn } from "./model.ts";
import { layout, many, one, type StateOf, values } from "./packed.ts";

const twoStops: Limits<State> = { elections: 2, expiries: 2 };
const threeStops: Limits<State> = { elections: 3, expiries: 2 };

const RULES = {
  r15EndIsAboveRuns: needed("an end of its own, beside the watermark of the drain", twoStops, "double in 14 steps"),
  r15EndIsAboveSuspects: needed("an end above the suspects of an earlier start", twoStops, "double in 17 steps"),
  r15EndIsAboveCommit: needed("an end above a commit that the watermark lags", twoStops, "double in 18 steps"),
  r15LastLeaderGrantsNoMore: needed("an end of all grants before the write", twoStops, "double in 14 steps"),
  r15ErasedBeforeGrant: needed("erasing the end before the next grant", twoStops, "double in 16 steps"),
  r15OlderLeaderVoids: needed("distrust of an end after a leader of 0.4.0", twoStops, "double in 17 steps"),
  r15SetKeepsEnds: needed("a set that vouches for the ends", twoStops, "broken in 8 steps"),
  r15WritesKeepEnds: needed("repeating the end until the first commit", twoStops, "broken in 7 steps"),
};

const offsets = [0, 1] as const;
const LOG_END = offsets.length;
const NO_END = 255;
const Phase = values("elected active closed");
/** A grant that was given back unstarted leaves no entry here. `committed` is `lostEnd` below a commit's position. */
const Entry = values("none granted executed suspect committed");

/**
 * `record` and `set` are the coordinator's watermarks and in-sync set. `leader.end` is the stored end that the leader
 * trusts and has not erased. `isListed`: the commit reserves the task or marks it as final. `world` is for the judge.
 */
const longStopLayout = layout({
  budget: one("elections expiries"),
  world: one("promisedEnd isDoubtNeedless"),
  record: one("watermark end epoch"),
  set: one("epoch keepsEndsOf"),
  commit: one("exists position"),
  leader: one("epoch isOld phase hasTable watermark end hasCommitted"),
  task: many(2, "runs entry isListed"),
});
type State = StateOf<typeof longStopLayout>;

type Turn = ModelTurn<State, keyof typeof RULES>;

export const longStopModel = defineModel({
  name: "long-stop",
  layout: longStopLayout,
  rules: RULES,
  proofs: [[threeStops, 130_032]],
  start({ world, record, set, commit, leader }) {
    world.promisedEnd = record.end = leader.end = NO_END;
    set.epoch = leader.epoch = commit.exists = leader.hasTable = leader.hasCommitted = 1;
    leader.phase = Phase.active;
  },
  moves(turn) {
    faultMoves(turn);
    if (turn.from.leader.phase === Phase.elected) return activationMove(turn);
    recordMoves(turn);
    if (!turn.from.leader.hasTable) return restoreMove(turn);
    commitMoves(turn);
    for (const offset of offsets) taskMoves(turn, offset);
  },
  violation({ world, task }) {
    if (offsets.some((offset) => task(offset).runs > 1)) return "double";
    return world.isDoubtNeedless ? "broken" : undefined;
  },
});

function faultMoves({ rules, from: { record, set, commit, leader }, moves }: Turn): void {
  if (commit.exists)
    moves.fault("expiries", "the commit expires", (to) => {
      to.commit.clear();
      for (const offset of offsets) to.task(offset).isListed = 0;
    });
  const isTrusted = record.epoch === set.epoch || record.epoch === set.keepsEndsOf || !rules.r15OlderLeaderVoids;
  for (const isOld of [0, 1]) {
    const who = isOld ? "a node of 0.4.0" : "a node";
    const elect = (to: State): void => {
      const end = isTrusted && !isOld ? record.end : NO_END;
      Object.assign(to.leader, { epoch: leader.epoch + 1, isOld, phase: Phase.elected, end, hasCommitted: 0 });
    };
    if (leader.hasTable) moves.fault("elections", `${who} takes over with the table`, elect);
    moves.fault("elections", `all nodes end, and ${who} is elected`, (to) => {
      elect(to);
      Object.assign(to.leader, { hasTable: 0, watermark: record.watermark });
      for (const offset of offsets) to.task(offset).entry = Entry.none;
    });
  }
}

function activationMove({ rules, from: { record, leader }, moves }: Turn): void {
  moves.step("the leader writes its set", (to) => {
    to.leader.phase = Phase.active;
    to.set.epoch = leader.epoch;
    to.set.keepsEndsOf = leader.end !== NO_END && rules.r15SetKeepsEnds ? record.epoch : 0;
    if (leader.isOld) to.world.promisedEnd = NO_END;
  });
}

function recordMoves(turn: Turn): void {
  const { rules, moves } = turn;
  const { leader } = turn.from;
  if (leader.phase === Phase.active && !leader.isOld)
    moves.step("the leader drains", (to) => (to.leader.phase = Phase.closed));
  const kept = leader.hasCommitted || !rules.r15WritesKeepEnds ? NO_END : leader.end;
  const isLast = leader.phase === Phase.closed && leader.hasTable === 1;
  const end = kept === NO_END && isLast ? grantEnd(turn) : kept;
  const write = (to: State): void => {
    Object.assign(to.record, { watermark: leader.watermark, end, epoch: end === NO_END ? 0 : leader.epoch });
    if (isLast) to.world.promisedEnd = end;
  };
  const label = `the leader stores the watermark ${leader.watermark} and ${end === NO_END ? "no end" : `the end ${end}`}`;
  moves.step(`${label}, and gets no answer`, write);
  moves.step(label, (to) => {
    write(to);
    to.leader.end = kept;
  });
}

function grantEnd({ rules, from: { leader, task } }: Turn): number {
  const counts = {
    [Entry.granted]: rules.r15EndIsAboveRuns,
    [Entry.executed]: rules.r15EndIsAboveRuns,
    [Entry.suspect]: rules.r15EndIsAboveSuspects,
    [Entry.committed]: rules.r15EndIsAboveCommit,
  };
  return Math.max(leader.watermark, 1 + offsets.findLastIndex((offset) => counts[task(offset).entry]));
}

function restoreMove({ from: { world, commit, leader, task }, moves }: Turn): void {
  moves.step(`the owner reports ${commit.exists ? "the" : "no"} commit`, (to) => {
    to.leader.hasTable = 1;
    for (let offset = leader.watermark; offset < LOG_END; offset++) {
      if (offset < commit.position) to.task(offset).entry = Entry.committed;
      else if (commit.exists ? task(offset).isListed : offset < leader.end) {
        to.task(offset).entry = Entry.suspect;
        if (!commit.exists && offset >= world.promisedEnd) to.world.isDoubtNeedless = 1;
      }
    }
  });
}

function commitMoves({ from: { commit, leader, task }, moves }: Turn): void {
  let position = Math.max(commit.position, leader.watermark);
  while (position < LOG_END && task(position).entry === Entry.executed) position++;
  moves.step(`the owner commits ${position}`, (to) => {
    Object.assign(to.commit, { exists: 1, position });
    for (const offset of offsets)
      to.task(offset).isListed = Number(offset >= position && task(offset).entry !== Entry.none);
    to.leader.hasCommitted = 1;
    to.world.promisedEnd = NO_END;
  });
  if (commit.position > leader.watermark)
    moves.step("the watermark follows the commit", (to) => {
      to.leader.watermark = commit.position;
      for (let offset = 0; offset < commit.position; offset++) to.task(offset).entry = Entry.none;
    });
}

function taskMoves({ rules, from: { leader, task }, moves }: Turn, offset: number): void {
  const { entry, isListed } = task(offset);
  const isOpen = leader.phase === Phase.active || !rules.r15LastLeaderGrantsNoMore;
  const isErased = leader.end === NO_END || !rules.r15ErasedBeforeGrant;
  if (entry === Entry.none && offset >= leader.watermark && leader.hasCommitted && isOpen && isErased)
    moves.step(`task ${offset} is granted`, (to) => (to.task(offset).entry = Entry.granted));
  if (entry !== Entry.granted) return;
  moves.step(`task ${offset} is given back`, (to) => (to.task(offset).entry = Entry.none));
  if (isListed)
    moves.step(`task ${offset} RUNS`, (to) => {
      to.task(offset).entry = Entry.executed;
      to.task(offset).runs++;
    });
}
