/**
 * The concurrency of a topic in the whole cell. Node A is far away: its messages are late or lost, and it may stand
 * still for any time. Node B hears each leader at once, from its first report on. The leader may give any share that
 * fits. Time is the age of a report: the lease that it gave is valid, then over, and then its node is cut off.
 *
 * Covers: R27, also through two elections in a row, with a leader that hears no node of the last set, and with a
 * replaced leader that goes on giving A shares and leases.
 *
 * Does not cover: the rate, fairness, how leases and the quarantine are timed (the lease model has that).
 */
import { defineModel, needed, type Turn as ModelTurn } from "./model.ts";
import { layout, one, type StateOf, values } from "./packed.ts";

interface Bounds {
  readonly limit: number;
  readonly elections: number;
  readonly reconnects: number;
  readonly replacements?: number;
}

const oneLeader: Bounds = { limit: 1, elections: 0, reconnects: 1 };
const threeLeaders: Bounds = { limit: 1, elections: 2, reconnects: 0 };
const twoSlots: Bounds = { limit: 2, elections: 2, reconnects: 0 };
const replaced: Bounds = { limit: 1, elections: 0, reconnects: 0, replacements: 2 };
const replacedTwoSlots: Bounds = { limit: 2, elections: 0, reconnects: 0, replacements: 1 };

const RULES = {
  r17ReplacedLeaderStops: needed("a replaced leader whose leases end within a lease", replaced, "broken in 11 steps"),
  r27Confirmed: needed("waiting for a report that confirms the last share", oneLeader, "broken in 7 steps"),
  r27HandlersCount: needed("counting the handlers beyond a lowered share", oneLeader, "broken in 12 steps"),
  r27Quarantine: needed("keeping a silent node's slots for its quarantine", oneLeader, "broken in 7 steps"),
  r27NodeForgets: needed("a node that gives up its share when it is cut off", oneLeader, "broken in 11 steps"),
  r27EveryShareFits: needed("fitting also a share that is not raised", oneLeader, "broken in 14 steps"),
  r27WaitsForLastSet: needed("a new leader that waits for the last set", threeLeaders, "broken in 8 steps"),
  r27OnlyMembers: needed("giving slots only to the in-sync set", threeLeaders, "broken in 14 steps"),
  r27InheritedOnce: needed("inheriting only what a node's first report has", twoSlots, "broken in 15 steps"),
};

const Age = values("fresh leaseOver cutOff");

/**
 * Numbers of shares are 1 and 2 in turn, because one is under way at a time. `isListed`: the coordinator names A, in
 * the set or beside it. `awaitsA`: it did so at the election. `silence`: the age of what the leader last heard from A.
 * `old`: a replaced leader to which A is still linked, and the most that it can give A.
 */
const limitLayout = layout({
  budget: one("elections reconnects replacements"),
  a: one("age slots used number isListed"),
  b: one("slots used"),
  report: one("isSent age slots used number"),
  ack: one("isSent age"),
  share: one("number slots isBeforeAck"),
  leader: one("heardA heardB awaitsA knowsAll inherited silence charged slots number isConfirmed"),
  old: one("isLinked leads room"),
});
type State = StateOf<typeof limitLayout>;

type Turn = ModelTurn<State, keyof typeof RULES, Bounds>;

export const limitModel = defineModel({
  name: "limit",
  layout: limitLayout,
  rules: RULES,
  proofs: [
    [oneLeader, 15_457],
    [threeLeaders, 54_718],
    [twoSlots, 316_206],
    [replaced, 56_618],
    [replacedTwoSlots, 178_294],
  ],
  start({ a, leader }) {
    a.isListed = 1;
    Object.assign(leader, { heardA: 1, heardB: 1, knowsAll: 1, isConfirmed: 1 });
  },
  moves(turn) {
    handlerMoves(turn);
    timeMoves(turn);
    reportMoves(turn);
    answerMoves(turn);
    dealMoves(turn);
    faultMoves(turn);
    oldLeaderMoves(turn);
  },
  violation: ({ a, b }, { limit }) => (a.used + b.used > limit ? "broken" : undefined),
});

function handlerMoves({ from: { a, b, leader }, moves }: Turn): void {
  if (a.age === Age.fresh && a.number > 0 && a.used < a.slots) moves.step("A STARTS", (to) => to.a.used++);
  if (leader.heardB && b.used < b.slots) moves.step("B STARTS", (to) => to.b.used++);
  if (a.used > 0) moves.step("a handler ends on A", (to) => to.a.used--);
  if (b.used > 0) moves.step("a handler ends on B", (to) => to.b.used--);
}

function timeMoves({ rules, from: { a, report, leader }, moves }: Turn): void {
  const older = (age: number): number => Math.min(Age.cutOff, age + 1);
  const pass = (to: State): void => {
    to.a.age = older(a.age);
    to.leader.silence = older(leader.silence);
    if (rules.r17ReplacedLeaderStops) to.old.leads = 0;
    for (const message of [to.report, to.ack]) if (message.isSent) message.age = older(message.age);
    if (to.a.age === Age.cutOff) to.a.used = 0;
  };
  moves.step(a.age === Age.fresh ? "A's lease ends" : "A is cut off, and its handlers are ended", pass);
  if (a.age === Age.leaseOver && report.isSent && report.age === Age.fresh)
    moves.step("A is cut off just after its report", (to) => {
      pass(to);
      to.report.age = Age.fresh;
    });
  if (leader.silence < (rules.r27Quarantine ? Age.cutOff : Age.leaseOver)) return;
  moves.step("the leader takes A for gone", (to) => {
    Object.assign(to.leader, { charged: 0, slots: 0, awaitsA: 0 });
    to.a.isListed = 0;
  });
}

function forget({ a }: State, { rules }: Turn): void {
  if (rules.r27NodeForgets && a.age === Age.cutOff) a.slots = 0;
}

function reportMoves(turn: Turn): void {
  const { rules, from, moves } = turn;
  const { a, b, report, ack, leader } = from;
  if (!report.isSent && !ack.isSent && !from.old.isLinked)
    moves.step("A reports", (to) => {
      forget(to, turn);
      Object.assign(to.report, { isSent: 1, slots: to.a.slots, used: a.used, number: a.number });
    });
  if (report.isSent)
    moves.step(`the leader hears that A has ${report.slots} and runs ${report.used}`, (to) => {
      const held = Math.max(report.slots, rules.r27HandlersCount ? report.used : 0);
      const isConfirmed = report.number === leader.number;
      if (!leader.heardA || !rules.r27InheritedOnce) inherit(to, turn, report.slots);
      Object.assign(to.leader, { heardA: 1, awaitsA: 0, silence: Age.fresh, isConfirmed: Number(isConfirmed) });
      to.leader.charged = isConfirmed || !rules.r27Confirmed ? held : Math.max(leader.charged, held);
      if (isConfirmed) to.leader.slots = report.slots;
      Object.assign(to.ack, { isSent: 1, age: report.age });
      to.share.isBeforeAck = Number(to.share.number > 0);
      to.report.clear();
    });
  if (!leader.heardB)
    moves.step(`the leader hears that B has ${b.slots}`, (to) => {
      to.leader.heardB = 1;
      inherit(to, turn, b.slots);
    });
  if (leader.heardA && !a.isListed) moves.step("A joins the in-sync set", (to) => (to.a.isListed = 1));
  if (!leader.knowsAll && leader.heardB && (!leader.awaitsA || !rules.r27WaitsForLastSet))
    moves.step("the leader has heard all", (to) => Object.assign(to.leader, { knowsAll: 1, inherited: 0 }));
}

function inherit({ leader }: State, { bounds }: Turn, slots: number): void {
  if (!leader.knowsAll) leader.inherited = Math.min(bounds.limit, leader.inherited + slots);
}

/** The link keeps the order of an acknowledgement and a share. */
function answerMoves(turn: Turn): void {
  const { a, ack, share } = turn.from;
  if (ack.isSent && !share.isBeforeAck)
    turn.moves.step(`A gets ${ack.age === Age.fresh ? "a lease" : "an answer that is too late"}`, (to) => {
      forget(to, turn);
      to.a.age = ack.age === Age.fresh ? Age.fresh : a.age;
      to.ack.clear();
    });
  if (share.number > 0 && (share.isBeforeAck || !ack.isSent))
    turn.moves.step(`A takes a share of ${share.slots}`, (to) => {
      Object.assign(to.a, { slots: share.slots, number: share.number });
      to.share.clear();
    });
}

function dealMoves({ bounds, rules, from: { a, b, leader }, moves }: Turn): void {
  const total = leader.knowsAll ? bounds.limit : leader.inherited;
  const roomOfA = total - (leader.heardB ? Math.max(b.slots, b.used) : 0);
  const mostOfA =
    a.isListed || !rules.r27OnlyMembers ? Math.max(roomOfA, rules.r27EveryShareFits ? 0 : leader.slots) : 0;
  for (let slots = 0; slots <= bounds.limit; slots++) {
    if (leader.heardA && leader.isConfirmed && slots <= mostOfA)
      moves.step(`the leader sends A a share of ${slots}`, (to) => {
        const number = (leader.number % 2) + 1;
        Object.assign(to.leader, { number, slots, isConfirmed: 0, charged: Math.max(leader.charged, slots) });
        Object.assign(to.share, { number, slots });
      });
    if (leader.heardB && slots !== b.slots && slots <= Math.max(0, total - leader.charged))
      moves.step(`B gets a share of ${slots}`, (to) => (to.b.slots = slots));
  }
}

function faultMoves({ bounds, from: { a, b, leader, old, share }, moves }: Turn): void {
  const closeLink = (to: State): void => {
    for (const message of [to.report, to.ack, to.share]) message.clear();
    to.a.number = 0;
  };
  moves.fault("reconnects", "A's link breaks", (to) => {
    closeLink(to);
    Object.assign(to.leader, { number: 0, isConfirmed: 0 });
  });
  moves.fault("elections", "a new leader is active", (to) => {
    closeLink(to);
    to.leader.clear();
    to.leader.awaitsA = a.isListed;
  });
  // To A, a share that is still on its way is the same as one that the old leader sends afterwards, or has sent before.
  if (share.number > 0) return;
  moves.fault("replacements", "a new leader is active, and the old one goes on", (to) => {
    const total = leader.knowsAll
      ? bounds.limit
      : leader.inherited + (leader.heardA || a.age === Age.cutOff ? 0 : a.slots);
    const left = Math.min(bounds.limit, total) - (leader.heardB ? Math.max(b.slots, b.used) : 0);
    const room = a.isListed ? Math.max(left, 0) : 0;
    if (!old.isLinked) Object.assign(to.old, { isLinked: 1, leads: 1, room });
    for (const part of [to.report, to.ack, to.leader]) part.clear();
    to.leader.awaitsA = a.isListed;
  });
}

/** A share of the old leader can arrive at any time, also after that leader has stopped. */
function oldLeaderMoves(turn: Turn): void {
  const { a, old } = turn.from;
  if (!old.isLinked) return;
  for (let slots = 0; slots <= old.room; slots++)
    turn.moves.step(`A takes a share of ${slots} from the old leader`, (to) =>
      Object.assign(to.a, { slots, number: 1 }),
    );
  if (old.leads && a.age !== Age.fresh)
    turn.moves.step("A gets a lease from the old leader", (to) => {
      forget(to, turn);
      to.a.age = Age.fresh;
    });
  turn.moves.step("A turns to the new leader", (to) => {
    to.old.clear();
    to.a.number = 0;
  });
}
