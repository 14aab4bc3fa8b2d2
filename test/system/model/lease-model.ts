/**
 * Leases, with time as a number. One member holds a grant of its leader, and another node may take the task over. The
 * clock may advance between any two steps, so a process may sleep, and a message may be late.
 *
 * With `replaceable`, another leader can be elected at any time, and the old leader never learns of it. The new leader
 * gives leases from its election on. Only once it is active does a member of the old set refuse the old leader.
 *
 * Covers: R9, R12, R16 and R17.
 *
 * Does not cover: clock drift, a watchdog that fails, the new leader's own lease.
 */
import { defineModel, needed, type Turn as ModelTurn } from "./model.ts";
import { layout, many, one, type StateOf, values } from "./packed.ts";

interface Bounds {
  readonly ticks: number;
  readonly requests: number;
  readonly reports: number;
  readonly inFlight: 1 | 2;
  readonly watch: "double" | "lease";
  /** Default: 3. The search with `watch: "lease"` uses 4, because rounding to ticks can shorten a lease by one tick. */
  readonly leaseTicks?: number;
  readonly replaceable?: true;
}

const doubles: Bounds = { ticks: 10, requests: 1, reports: 2, inFlight: 1, watch: "double" };
const cutOffLeader: Bounds = { ticks: 13, requests: 0, reports: 3, inFlight: 1, watch: "double" };
const pipelined: Bounds = { ticks: 7, requests: 1, reports: 2, inFlight: 2, watch: "double" };
const leases: Bounds = { ticks: 8, requests: 1, reports: 2, inFlight: 1, watch: "lease", leaseTicks: 4 };
const replaced: Bounds = { ticks: 8, requests: 1, reports: 1, inFlight: 1, watch: "double", replaceable: true };
const replacedLate: Bounds = { ...replaced, requests: 2, reports: 0 };

const RULES = {
  r9LeaseIsChecked: needed("looking at the lease before a start", doubles, "double in 14 steps"),
  r9LeaseNumber: needed("a new number for a lease that was renewed too late", doubles, "double in 17 steps"),
  r12QuarantineFromLastFrame: needed("counting the quarantine from the last message", doubles, "double in 17 steps"),
  r12QuarantineFromActivation: needed("counting the quarantine from the activation", doubles, "double in 15 steps"),
  r12HandlersAreAborted: needed("aborting handlers after the isolation grace", doubles, "double in 14 steps"),
  r12QuarantineIsConfirmed: needed(
    "a check of the epoch after the end of a quarantine",
    replacedLate,
    "double in 16 steps",
    "STARTS ... replaces the leader ... the new leader gives the member a lease ... the leader believes",
  ),
  r17RequestChecksEpoch: needed("a replaceable leader that checks its epoch", replaced, "double in 19 steps"),
  r17RightOfOneLease: needed("a replaceable leader that leads for only one lease", replaced, "double in 19 steps"),
  r17DeadlineFromSendTime: needed("counting the deadline from the request's send time", leases, "broken in 13 steps"),
  r17NoAnswerPastDeadline: needed("a leader that falls silent at its deadline", cutOffLeader, "double in 24 steps"),
  r17AcknowledgementNamesReport: needed("acknowledgements that name one report", pipelined, "double in 18 steps"),
  r17LeaseFromSendTime: needed("counting the lease from the report's send time", doubles, "double in 17 steps"),
  r17LeaseWithinDeadline: needed("limiting a lease to the leader's remaining time", leases, "broken in 10 steps"),
};

/** The product's defaults in seconds. Only the isolation grace is shorter, which keeps the model small. */
const sessionTicks = 6;
const deadlineTicks = 4;
const graceTicks = 3;

const Run = values("held granted executing over");
const Report = values("none sent acknowledged");
const Ping = values("none sent applied");
const Takeover = values("none adopted checked over");

/** `activeSince`: the tick at which a new leader became active, + 1; 0 before that. */
const leaseLayout = layout({
  world: one("now effects zkHeard isReplaced activeSince takeover requests reports"),
  leader: one("deadline ping pingSentAt lastFrame"),
  member: one("run leaseEnd newest hasNewEpoch"),
  report: many(2, "state sentAt value"),
});
type State = StateOf<typeof leaseLayout>;

type Turn = ModelTurn<State, keyof typeof RULES, Bounds>;

export const leaseModel = defineModel({
  name: "lease",
  layout: leaseLayout,
  rules: RULES,
  proofs: [
    [doubles, 289_779],
    [cutOffLeader, 41_396],
    [pipelined, 733_350],
    [leases, 89_089],
    [replaced, 327_532],
    [replacedLate, 79_696],
  ],
  start(state, bounds) {
    Object.assign(state.world, { requests: bounds.requests, reports: bounds.reports });
    state.leader.deadline = bounds.replaceable ? leaseTicksOf(bounds) : deadlineTicks;
    Object.assign(state.member, { run: Run.granted, leaseEnd: leaseTicksOf(bounds) });
  },
  moves(turn) {
    if (turn.from.world.now < turn.bounds.ticks) tickMove(turn);
    zooKeeperMoves(turn);
    if (turn.bounds.replaceable) replacementMoves(turn);
    reportMoves(turn);
    memberMoves(turn);
    takeoverMoves(turn);
  },
  violation({ world, member }, { watch }) {
    if (watch === "double") return world.effects > 1 ? "double" : undefined;
    const mayStart = member.run === Run.granted && world.now < member.leaseEnd;
    return world.activeSince > 0 && mayStart ? "broken" : undefined;
  },
});

const leaseTicksOf = (bounds: Bounds): number => bounds.leaseTicks ?? 3;
const rightTicks = (bounds: Bounds, rules: Turn["rules"]): number =>
  bounds.replaceable && rules.r17RightOfOneLease ? leaseTicksOf(bounds) : deadlineTicks;

function tickMove({ rules, from, moves }: Turn): void {
  const { world, member } = from;
  const now = world.now + 1;
  const running = member.run === Run.executing;
  const aborts = rules.r12HandlersAreAborted && running && now >= member.leaseEnd + graceTicks;
  moves.step(`the clock shows ${now}${aborts ? ", the member's handler is aborted" : ""}`, (to) => {
    to.world.now = now;
    if (aborts) to.member.run = Run.over;
  });
}

function zooKeeperMoves({ bounds, rules, from, moves }: Turn): void {
  const { world, leader } = from;
  const expired = world.now >= world.zkHeard + sessionTicks;
  if (leader.ping === Ping.none && world.requests && !expired) {
    moves.step("the leader sends a request to ZooKeeper", (to) => {
      to.world.requests--;
      Object.assign(to.leader, { ping: Ping.sent, pingSentAt: world.now });
    });
  }
  if (leader.ping === Ping.sent && !expired && !(world.isReplaced && rules.r17RequestChecksEpoch)) {
    moves.step("ZooKeeper hears it", (to) => {
      to.leader.ping = Ping.applied;
      to.world.zkHeard = world.now;
    });
  }
  if (leader.ping === Ping.applied) {
    const since = rules.r17DeadlineFromSendTime ? leader.pingSentAt : world.now;
    const deadline = since + rightTicks(bounds, rules);
    moves.step(`the leader has the answer, its deadline is ${deadline}`, (to) => {
      Object.assign(to.leader, { ping: Ping.none, pingSentAt: 0, deadline });
    });
  }
  if (expired && !world.activeSince && !bounds.replaceable) {
    moves.step("the session has expired, a new leader is active", (to) => (to.world.activeSince = world.now + 1));
  }
}

function replacementMoves({ bounds, from: { world, member }, moves }: Turn): void {
  if (!world.isReplaced) moves.step("another node replaces the leader", (to) => (to.world.isReplaced = 1));
  if (!world.isReplaced || world.activeSince) return;
  moves.step("the new leader is active", (to) => (to.world.activeSince = world.now + 1));
  if (member.hasNewEpoch) return;
  moves.step("the new leader gives the member a lease", (to) => {
    Object.assign(to.member, { hasNewEpoch: 1, leaseEnd: world.now + leaseTicksOf(bounds) });
    if (member.run === Run.granted) to.member.run = Run.held;
  });
}

function reportMoves({ bounds, rules, from, moves }: Turn): void {
  const { world, leader, member } = from;
  if (member.hasNewEpoch) return;
  for (let k = 0; k < bounds.inFlight; k++) {
    const { state, sentAt, value } = from.report(k);
    if (state === Report.none && world.reports) {
      moves.step(`the member sends report ${k}`, (to) => {
        to.world.reports--;
        Object.assign(to.report(k), { state: Report.sent, sentAt: world.now });
        to.member.newest = k;
      });
    }
    if (state === Report.sent && (world.now < leader.deadline || !rules.r17NoAnswerPastDeadline)) {
      const left = Math.max(0, leader.deadline - world.now);
      const capped = rules.r17LeaseWithinDeadline && rules.r17NoAnswerPastDeadline;
      const given = capped ? Math.min(leaseTicksOf(bounds), left) : leaseTicksOf(bounds);
      moves.step(`the leader acknowledges report ${k}, worth ${given}`, (to) => {
        Object.assign(to.report(k), { state: Report.acknowledged, value: given });
        to.leader.lastFrame = world.now;
      });
    }
    if (state !== Report.acknowledged) continue;
    const named = rules.r17AcknowledgementNamesReport ? sentAt : from.report(member.newest).sentAt;
    const end = Math.max(member.leaseEnd, (rules.r17LeaseFromSendTime ? named : world.now) + value);
    // A lease that is renewed after its end gets a new number. This makes unstarted grants void.
    const renumbered = rules.r9LeaseNumber && world.now >= member.leaseEnd && member.run === Run.granted;
    const lost = renumbered ? ", a new lease number: the grant is only held" : "";
    moves.step(`the member hears it, its lease ends at ${end}${lost}`, (to) => {
      to.report(k).clear();
      to.member.leaseEnd = end;
      if (renumbered) to.member.run = Run.held;
    });
  }
}

function memberMoves({ rules, from, moves }: Turn): void {
  const { world, member } = from;
  if (member.run === Run.granted && (world.now < member.leaseEnd || !rules.r9LeaseIsChecked)) {
    moves.step("the member STARTS", (to) => (to.member.run = Run.executing));
  }
  if (member.run === Run.executing) {
    moves.step("the member's handler ends (effect)", (to) => {
      to.member.run = Run.over;
      to.world.effects++;
    });
  }
}

function takeoverMoves({ bounds, rules, from, moves }: Turn): void {
  const quarantineTicks = leaseTicksOf(bounds) + graceTicks;
  const { world, leader, member } = from;
  if (world.takeover === Takeover.none) {
    const silentSince = rules.r12QuarantineFromLastFrame ? leader.lastFrame : 0;
    const leads = world.now < leader.deadline && !world.activeSince;
    const mustConfirm = bounds.replaceable && rules.r12QuarantineIsConfirmed;
    const knownUntil = mustConfirm ? leader.deadline - rightTicks(bounds, rules) : world.now;
    if (leads && member.run === Run.held && world.now < member.leaseEnd && !member.hasNewEpoch) {
      moves.step("the leader grants the task to the member again", (to) => (to.member.run = Run.granted));
    }
    if (leads && Math.min(world.now, knownUntil) >= silentSince + quarantineTicks) {
      moves.step("the leader believes that the silent member has stopped: adoption by another", (to) => {
        to.world.takeover = Takeover.adopted;
      });
    }
    const active = world.activeSince > 0;
    const since = rules.r12QuarantineFromActivation ? world.activeSince - 1 : 0;
    if (active && world.now >= since + quarantineTicks) {
      moves.step("the new leader believes that the silent member has stopped: adoption by another", (to) => {
        to.world.takeover = Takeover.adopted;
      });
    }
  }
  if (world.takeover === Takeover.adopted) {
    const executed = world.effects > 0;
    moves.step(`the other checks: ${executed ? "executed, drops" : "not executed"}`, (to) => {
      to.world.takeover = executed ? Takeover.over : Takeover.checked;
    });
  }
  if (world.takeover === Takeover.checked) {
    moves.step("the other EXECUTES (effect)", (to) => {
      to.world.takeover = Takeover.over;
      to.world.effects++;
    });
  }
}
