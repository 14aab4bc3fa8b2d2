/**
 * A node starts from a lock file that names an earlier process. That process holds a grant, and may have led. It can
 * die, or stop while its process lives on. The file can be the original, or a copy on this machine or on another.
 *
 * Covers: R12 (a), and what R25 needs of the leader's record.
 *
 * Does not cover: a kernel that is cloned with its processes, a session that expires, clock drift.
 */
import { defineModel, needed, type Turn as ModelTurn } from "./model.ts";
import { layout, one, type StateOf, values } from "./packed.ts";

interface Bounds {
  /** As the leader, the earlier process has given another member a lease. */
  readonly was: "member" | "leader";
}

const member: Bounds = { was: "member" };
const leader: Bounds = { was: "leader" };

const RULES = {
  r12ProofNeedsLock: needed("the lock, so that the node id is the proof", member, "double in 7 steps"),
  r12SameFile: needed("comparing the device and the inode", member, "double in 7 steps", "a copy on this machine"),
  r12SameKernel: needed("comparing the kernel", member, "double in 7 steps", "a clone of the disk"),
  r12LockOutlivesHandlers: needed("keeping the lock while a handler hangs", member, "double in 8 steps", "stops"),
  r12ProofSettles: needed("waiting for late effects after a proof", member, "double in 8 steps"),
  r12LeaderRecordOutlivesLeases: needed("keeping a dead leader's record while leases run", leader, "broken in 5 steps"),
};

const Process = values("alive stopped dead");
/** `sent`: the effect is under way, and can happen also after the process has died. */
const Run = values("granted executing sent over");
const File = values("none original copy clone");
const Takeover = values("none proven adopted checked over");
const LeaderRecord = values("none old replaced");

const successorLayout = layout({
  world: one("effects record lease isPaused startsInPause"),
  old: one("process run hasLock"),
  next: one("file takeover hasEndedSession"),
});
type State = StateOf<typeof successorLayout>;

type Turn = ModelTurn<State, keyof typeof RULES, Bounds>;

export const successorModel = defineModel({
  name: "successor",
  layout: successorLayout,
  rules: RULES,
  proofs: [
    [member, 67],
    [leader, 328],
  ],
  start(state, { was }) {
    state.old.hasLock = 1;
    if (was === "leader") Object.assign(state.world, { record: LeaderRecord.old, lease: 1 });
  },
  moves(turn) {
    oldMoves(turn);
    startMoves(turn);
    takeoverMoves(turn);
    if (turn.bounds.was === "leader") leaseMoves(turn);
  },
  violation({ world }) {
    if (world.effects > 1) return "double";
    return world.startsInPause ? "broken" : undefined;
  },
});

function oldMoves({ rules, from: { old }, moves }: Turn): void {
  if (old.run === Run.granted && old.process === Process.alive)
    moves.step("the old node STARTS", (to) => (to.old.run = Run.executing));
  if (old.run === Run.executing) moves.step("its handler sends its request", (to) => (to.old.run = Run.sent));
  if (old.run === Run.sent) {
    moves.step("the request has its effect", (to) => {
      to.old.run = Run.over;
      to.world.effects++;
    });
  }
  if (old.process === Process.alive) {
    const unlocks = old.run !== Run.executing || !rules.r12LockOutlivesHandlers;
    // The file is left as it is here. A node clears it too, but a restored file would bring the name back.
    moves.step(`the old node stops, and its process lives on${unlocks ? " without the lock" : ""}`, (to) => {
      to.old.process = Process.stopped;
      if (unlocks) to.old.hasLock = 0;
    });
  }
  if (old.process !== Process.dead) {
    moves.step("the old process dies", (to) => {
      Object.assign(to.old, { process: Process.dead, hasLock: 0, run: old.run === Run.sent ? Run.sent : Run.over });
    });
  }
}

function startMoves({ rules, from: { old, next }, moves }: Turn): void {
  if (next.file !== File.none) return;
  const start = (file: number, from: string, hasProof: boolean): void =>
    moves.step(`the new node starts from ${from}${hasProof ? ", and has its proof" : ""}`, (to) => {
      to.next.file = file;
      if (hasProof) to.next.takeover = Takeover.proven;
    });
  start(File.original, "the same file", !old.hasLock || !rules.r12ProofNeedsLock);
  start(File.copy, "a copy on this machine", !rules.r12SameFile);
  start(File.clone, "a clone of the disk on another machine", !rules.r12SameKernel);
}

function takeoverMoves({ rules, from: { world, old, next }, moves }: Turn): void {
  // `effectSettleMs` is longer than a request can be under way. It says nothing about a handler that still runs.
  if (next.takeover === Takeover.proven && (old.run !== Run.sent || !rules.r12ProofSettles))
    moves.step("the effects have settled: adoption by another", (to) => (to.next.takeover = Takeover.adopted));
  if (next.takeover === Takeover.adopted) {
    const executed = world.effects > 0;
    moves.step(`the other checks: ${executed ? "executed, drops" : "not executed"}`, (to) => {
      to.next.takeover = executed ? Takeover.over : Takeover.checked;
    });
  }
  if (next.takeover === Takeover.checked) {
    moves.step("the other EXECUTES (effect)", (to) => {
      to.next.takeover = Takeover.over;
      to.world.effects++;
    });
  }
}

/** The member with the lease is cut off from the coordinator, so it does not hear of the pause. */
function leaseMoves({ rules, from: { world, old, next }, moves }: Turn): void {
  if (world.lease) moves.step("the member's lease ends", (to) => (to.world.lease = 0));
  else if (old.process === Process.alive && world.record === LeaderRecord.old)
    moves.step("the old leader gives the member a lease", (to) => (to.world.lease = 1));
  if (world.record === LeaderRecord.old)
    moves.step("a majority replaces the leader's record", (to) => (to.world.record = LeaderRecord.replaced));
  const waits = rules.r12LeaderRecordOutlivesLeases && world.record === LeaderRecord.old && world.lease === 1;
  if (next.takeover !== Takeover.none && !next.hasEndedSession && !waits) {
    moves.step("the new node ends the old session", (to) => {
      to.next.hasEndedSession = 1;
      if (world.record === LeaderRecord.old) to.world.record = LeaderRecord.none;
    });
  }
  if (world.record === LeaderRecord.none && !world.isPaused)
    moves.step("a pause finds no leader, and is confirmed", (to) => (to.world.isPaused = 1));
  if (world.isPaused && world.lease) moves.step("the member STARTS a task", (to) => (to.world.startsInPause = 1));
}
