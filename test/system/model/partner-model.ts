/**
 * The short quarantine. An old leader and one of its members both run a handler. Once the leader has stepped down, they
 * can meet, which postpones their deadlines. A third node is elected at any time, and becomes active with either, both
 * or neither of them. Each leader gives the task of a silent node away. A process may sleep between any two steps, so a
 * handler can have its effect whenever the clock is before its node's deadline.
 *
 * Covers: R12.
 *
 * Does not cover: a lease, which takes no time here, and a replaced leader that still acts (both in the lease model);
 * a third leader; clock drift.
 */
import { defineModel, needed, type Turn as ModelTurn } from "./model.ts";
import { bit, has, layout, many, one, type StateOf, values } from "./packed.ts";

interface Bounds {
  readonly ticks: number;
  readonly dials: number;
  readonly renewals?: number;
  /** The old leader was draining when it chose its set, and is not in it. */
  readonly leaderOutside?: true;
  /** The member promises nothing, like a node of 0.4.0. */
  readonly mixed?: true;
}

const plain: Bounds = { ticks: 3, dials: 1 };
const outside: Bounds = { ...plain, leaderOutside: true };
const mixed: Bounds = { ...plain, mixed: true };
const longer: Bounds = { ticks: 4, dials: 2, renewals: 1 };

const RULES = {
  r12OnlyWithPromise: needed("the long quarantine for a node that promises nothing", mixed, "double in 4 steps"),
  r12OnlyOneMissing: needed("the long quarantine for two missing nodes", plain, "double in 10 steps"),
  r12LastLeaderCounts: needed("counting a last leader outside its own set as missing", outside, "double in 11 steps"),
  r12EvictedWaitLong: needed("the long quarantine for a node that was evicted before", plain, "double in 13 steps"),
  r12MeetingFromOpening: needed("counting a meeting from the opening of its link", plain, "double in 11 steps"),
  r12MeetingInOneEpoch: needed("meetings only within the partners' epoch", plain, "double in 10 steps"),
  r12PassedDeadlineStays: needed("keeping a deadline that has passed", plain, "double in 9 steps"),
  r12PartnerInBothLists: needed("partners that are in the old and in the pending set", plain, "double in 12 steps"),
  r12NeverBeyondLongGrace: needed("the long grace as the limit of all meetings", longer, "double in 15 steps"),
};

const SHORT_TICKS = 2;
const LONG_TICKS = 3;
const LEADER = 0;
const MEMBER = 1;
const NODES = [LEADER, MEMBER] as const;
const NAMES = ["the old leader", "the member"] as const;

/** The old leader's write that removes the member from the set. */
const Eviction = values("none sent stored known");
const Link = values("none open attachSent refusalSent");
const Successor = values("none elected active");

/** `partnerless`: the nodes for which the successor may use the short quarantine, as bits. */
const partnerLayout = layout({
  world: one("now isDouble eviction hasSteppedDown"),
  budget: one("dials renewals"),
  successor: one("state activeAt partnerless"),
  link: one("state openedAt carriesNewEpoch"),
  node: many(2, "renewedAt metAt hasNewEpoch isGivenAway"),
});
type State = StateOf<typeof partnerLayout>;

type Turn = ModelTurn<State, keyof typeof RULES, Bounds>;

export const partnerModel = defineModel({
  name: "partner",
  layout: partnerLayout,
  rules: RULES,
  proofs: [
    [plain, 22_174],
    [outside, 22_174],
    [mixed, 19_805],
    [longer, 334_783],
  ],
  moves(turn) {
    const { world } = turn.from;
    if (world.now < turn.bounds.ticks) turn.moves.step(`the clock shows ${world.now + 1}`, (to) => to.world.now++);
    if (world.hasSteppedDown) meetingMoves(turn);
    else oldLeaderMoves(turn);
    coordinatorMoves(turn);
    if (turn.from.successor.state !== Successor.none) successorMoves(turn);
    for (const i of NODES)
      if (turn.from.node(i).isGivenAway && world.now < deadlineOf(turn, i))
        turn.moves.step(`the handler of ${NAMES[i]} goes on (effect)`, (to) => (to.world.isDouble = 1));
  },
  violation: ({ world }) => (world.isDouble ? "double" : undefined),
});

const promises = ({ bounds }: Turn, i: number): boolean => !(bounds.mixed && i === MEMBER);

function deadlineOf(turn: Turn, i: number): number {
  const { renewedAt, metAt } = turn.from.node(i);
  if (!promises(turn, i)) return renewedAt + LONG_TICKS;
  const alone = Math.max(renewedAt, metAt) + SHORT_TICKS;
  return turn.rules.r12NeverBeyondLongGrace ? Math.min(alone, renewedAt + LONG_TICKS) : alone;
}

function giveAwayMove(turn: Turn, i: 0 | 1, by: { name: string; activeAt: number; partnerless: number }): void {
  const { rules, from, moves } = turn;
  const isShort = has(by.partnerless, i) && (promises(turn, i) || !rules.r12OnlyWithPromise);
  const end = Math.max(from.node(i).renewedAt, by.activeAt) + (isShort ? SHORT_TICKS : LONG_TICKS);
  if (from.world.now < end || from.node(i).isGivenAway) return;
  moves.step(`${by.name} gives away the task of ${NAMES[i]}`, (to) => (to.node(i).isGivenAway = 1));
}

/** A node that gets a lease after its deadline has aborted its handler, and is of no further interest. */
const mayRenew = (turn: Turn, i: number): boolean => turn.from.world.now < deadlineOf(turn, i);

function oldLeaderMoves(turn: Turn): void {
  const { from, moves } = turn;
  const { world } = from;
  moves.step("the old leader steps down", (to) => (to.world.hasSteppedDown = 1));
  if (world.eviction === Eviction.stored)
    moves.step("the old leader learns that the eviction is stored", (to) => (to.world.eviction = Eviction.known));
  if (from.successor.state !== Successor.none) return;
  if (world.eviction === Eviction.none)
    moves.step("the old leader begins to evict the member", (to) => (to.world.eviction = Eviction.sent));
  for (const i of NODES)
    if (mayRenew(turn, i))
      moves.fault("renewals", `${NAMES[i]} gets a lease`, (to) => (to.node(i).renewedAt = world.now));
  giveAwayMove(turn, MEMBER, { name: "the old leader", activeAt: 0, partnerless: bit(MEMBER) });
}

function coordinatorMoves({ from, moves }: Turn): void {
  if (from.successor.state !== Successor.none) return;
  if (from.world.eviction === Eviction.sent)
    moves.step("the coordinator stores the eviction", (to) => (to.world.eviction = Eviction.stored));
  moves.step("a successor is elected", (to) => (to.successor.state = Successor.elected));
}

function meetingMoves(turn: Turn): void {
  const { rules, from, moves } = turn;
  const { world, link } = from;
  const meet = (to: State, i: number): void => {
    if (rules.r12MeetingInOneEpoch && (link.carriesNewEpoch || from.node(i).hasNewEpoch)) return;
    if (rules.r12PassedDeadlineStays && world.now >= deadlineOf(turn, i)) return;
    to.node(i).metAt = rules.r12MeetingFromOpening ? link.openedAt : world.now;
  };
  if (link.state === Link.none) {
    moves.fault("dials", "the member opens a link to the old leader", (to) => {
      Object.assign(to.link, { state: Link.open, openedAt: world.now });
    });
  } else if (link.state === Link.open) {
    moves.step("the member asks to attach", (to) => {
      Object.assign(to.link, { state: Link.attachSent, carriesNewEpoch: from.node(MEMBER).hasNewEpoch });
    });
  } else if (link.state === Link.attachSent) {
    const isPartner = world.eviction < (rules.r12PartnerInBothLists ? Eviction.sent : Eviction.known);
    moves.step("the old leader reads that, and refuses", (to) => {
      if (isPartner) meet(to, LEADER);
      Object.assign(to.link, { state: Link.refusalSent, carriesNewEpoch: from.node(LEADER).hasNewEpoch });
    });
  } else {
    moves.step("the member reads the refusal", (to) => {
      meet(to, MEMBER);
      to.link.clear();
    });
  }
}

function successorMoves(turn: Turn): void {
  const { from, moves } = turn;
  const { world, successor } = from;
  for (const i of NODES) {
    if (from.node(i).hasNewEpoch || from.node(i).isGivenAway) continue;
    moves.step(`${NAMES[i]} joins the successor's set`, (to) => {
      Object.assign(to.node(i), { hasNewEpoch: 1, renewedAt: world.now });
      to.successor.partnerless |= bit(i);
      if (i === LEADER) to.world.hasSteppedDown = 1;
    });
  }
  if (successor.state === Successor.active) {
    const { activeAt, partnerless } = successor;
    for (const i of NODES) giveAwayMove(turn, i, { name: "the successor", activeAt, partnerless });
    return;
  }
  moves.step("the successor is active", (to) => {
    Object.assign(to.successor, { state: Successor.active, activeAt: world.now });
    for (const i of missingWithoutPartner(turn)) to.successor.partnerless |= bit(i);
  });
}

function missingWithoutPartner({ bounds, rules, from }: Turn): number[] {
  const isEvicted = from.world.eviction >= Eviction.stored;
  const counts = (i: number): boolean =>
    i === MEMBER ? !isEvicted : !bounds.leaderOutside || rules.r12LastLeaderCounts;
  const missing = NODES.filter((i) => counts(i) && !from.node(i).hasNewEpoch);
  const alone = missing.length === 1 || !rules.r12OnlyOneMissing ? missing : [];
  return isEvicted && !rules.r12EvictedWaitLong ? [...alone, MEMBER] : alone;
}
