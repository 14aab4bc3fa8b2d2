/**
 * Two decisions of operators about one task: they rerun or close a dead letter, or they cancel or reschedule a requeued
 * record ("copy" in the steps). A node that falls silent can write its row at any later time, and the leader reads the
 * journal late.
 *
 * Covers: J14, which decision takes effect, and which result its sender reads in the journal. A copy that waits in
 * doubt keeps its doubt and its counts through a reschedule, also with an owner or a leader of 0.5.0. Its cancel
 * counts only if its check finds no effect.
 *
 * Does not cover: the dedup window and the index of unresolved tasks (J13), what "did not happen" overrules (J8:
 * dead-letter-model), and the further life of a rescheduled task, whose new record is requeued like the first.
 */
import { defineModel, type Limits, needed, type Turn as ModelTurn } from "./model.ts";
import { layout, many, one, type StateOf, values } from "./packed.ts";

type Bounds = Limits<State> & {
  readonly actions: readonly ("rerun" | "close" | "cancel" | "reschedule")[];
  /** The copy has moved in doubt. Its row lies at or after the decisions' journal offset, or before it (0.5.0). */
  readonly doubtRow?: "covered" | "passed";
  /** The topic has a check, so a cancel of the copy in doubt can count. */
  readonly hasCheck?: true;
};

const twice: Bounds = { actions: ["rerun", "rerun"], silences: 1 };
const mixed: Bounds = { actions: ["rerun", "close"], silences: 2 };
const cancel: Bounds = { actions: ["cancel"], silences: 2, restarts: 1 };
const cancels: Bounds = { actions: ["cancel", "cancel"], silences: 1, restarts: 1 };
const reschedule: Bounds = { actions: ["reschedule"], silences: 2, restarts: 1 };
const reschedules: Bounds = { actions: ["reschedule", "reschedule"], silences: 1, restarts: 1 };
const opposed: Bounds = { actions: ["reschedule", "cancel"], silences: 1, restarts: 1 };
const inDoubt: Bounds = { ...reschedule, doubtRow: "covered", oldLeaders: 1, failures: 1 };
const opposedInDoubt: Bounds = { ...inDoubt, ...opposed };
const oldSender: Bounds = { ...inDoubt, doubtRow: "passed" };
const checkedCancel: Bounds = { ...inDoubt, actions: ["cancel"], hasCheck: true, silences: 1, uselessChecks: 1 };
const checkedOpposed: Bounds = { ...checkedCancel, actions: ["reschedule", "cancel"], restarts: 0, oldLeaders: 0 };

const RULES = {
  j14AnnouncesFirst: needed("announcing a decision before it takes effect", mixed, "broken in 3 steps"),
  j14FirstCounts: needed(
    "comparing an announcement with the earlier ones",
    twice,
    "double in 8 steps",
    "1 is told to write announced ... 1 is told to write ended",
  ),
  j14OnlyEarlierOnes: needed(
    "ignoring the announcements that came later",
    mixed,
    "loss in 10 steps",
    "rerun 0 is told to write stale ... close 1 is told to write stale",
  ),
  j14OwnRowEnds: needed(
    "ending a rerun whose record has a row",
    twice,
    "double in 7 steps",
    "gets the row ended ... falls silent",
  ),
  j14CopiesWait: needed(
    "requeued records that wait for the result of a cancel",
    cancel,
    "broken in 7 steps",
    "the leader reads ... the copy is granted",
  ),
  j14Revokes: needed(
    "revoking the grant of a requeued record before a cancel counts",
    cancel,
    "broken in 7 steps",
    "the copy is granted ... told to write counted",
  ),
  j14FirstResult: needed(
    "requeued records that go by the first result of a cancel",
    cancel,
    "loss in 12 steps",
    "falls silent ... gets the row tooLate ... writes counted",
  ),
  j14NoRivalOfReschedule: needed(
    "a reschedule and another open decision that exclude each other",
    opposed,
    "broken in 10 steps",
    "gets the row counted ... gets the row counted",
  ),
  j14MovesByFirstResult: needed(
    "writing the new requeued record only if the first result of a reschedule counts",
    reschedule,
    "broken in 12 steps",
    "gets the row tooLate ... writes the new copy",
  ),
  j14CommitsAfterMove: needed(
    "committing a reschedule only after the row of its new requeued record",
    reschedule,
    "loss in 7 steps",
    "gets the row counted ... is committed",
  ),
  j14CoversDoubt: needed(
    "a reschedule in doubt whose journal offset covers the row of that doubt",
    oldSender,
    "double in 7 steps",
    "gets the row counted ... writes the new copy",
  ),
  j14NoNewerRun: needed(
    "a reschedule in doubt that is too late after a newer run",
    inDoubt,
    "broken in 7 steps",
    "fails in doubt ... gets the row counted",
  ),
  j14ChecksAgain: needed(
    "asking the check again after the announcement of a cancel in doubt",
    checkedCancel,
    "broken in 8 steps",
    "finds no effect ... after its effect ... gets the row counted",
  ),
};

const Row = values("none announced counted stale tooLate ended moved");
const ROW_NAMES = Object.keys(Row);
const Copy = values("unasked granted executed dropped");
const ROWS_MAX = 10;

/**
 * - `decision`: `writes` is the row that its node is writing, and `late` that of a node that fell silent. `wrote` is
 *   the last row of its present node. `runs` counts the runs of a rerun, each of which fails cleanly. `wasRequeued`: a
 *   reschedule has requeued the task with the new time. `checks`: how often its present node has heard "not-executed".
 * - `journal`: the leader has `read` so many of its rows.
 * - `copy`: with `hasFailed`, it has had a run that the records of the decisions do not count. With `hasEffect`,
 *   that run had its effect, and only the check knows.
 */
const decisionLayout = layout({
  budget: one("silences restarts oldLeaders failures uselessChecks"),
  journal: one("end read"),
  row: many(ROWS_MAX, "of says"),
  decision: many(2, "writes late wrote runs hasCopy isDone checks"),
  copy: one("phase isDirty hasFailed hasEffect"),
});
type State = StateOf<typeof decisionLayout>;
type Turn = ModelTurn<State, keyof typeof RULES, Bounds>;

export const decisionModel = defineModel({
  name: "decision",
  layout: decisionLayout,
  rules: RULES,
  proofs: [
    [twice, 2_702],
    [mixed, 22_800],
    [cancel, 2_152],
    [cancels, 41_540],
    [reschedule, 3_284],
    [reschedules, 68_412],
    [opposed, 57_708],
    [inDoubt, 16_565],
    [opposedInDoubt, 63_104],
    [oldSender, 840],
    [checkedCancel, 9_824],
    [checkedOpposed, 212_025],
  ],
  moves(turn: Turn) {
    const { bounds, from, moves } = turn;
    if (from.journal.read < from.journal.end) moves.step("the leader reads a row", (to) => to.journal.read++);
    for (const i of bounds.actions.keys()) decisionMoves(turn, i);
    if (isAboutCopy(bounds.actions)) copyMoves(turn);
  },
  violation(state: State, { actions, doubtRow }: Bounds) {
    const all = [...actions.keys()];
    const results = all.map((i) => resultsOf(state, i, state.journal.end)[0]);
    const counted = results.filter((result) => result === Row.counted).length;
    if (isAboutCopy(actions)) {
      for (const i of all.filter((each) => actions[each] === "reschedule")) {
        const { hasCopy: wasRequeued, isDone } = state.decision(i);
        if (results[i] === Row.counted ? counted > 1 : wasRequeued) return "broken";
        if (results[i] === Row.counted && isDone && !wasRequeued) return "loss";
        // An owner of 0.5.0 leaves the doubt out of the new copy's headers. Only its journal offset shows it then (J13).
        if (wasRequeued && doubtRow === "passed") return "double";
        if (results[i] === Row.counted && state.copy.hasFailed) return "broken";
      }
      if (results.every((result) => result === Row.stale)) return "loss";
      if (counted > 0) return state.copy.phase === Copy.executed || state.copy.hasEffect ? "broken" : undefined;
      return state.copy.phase === Copy.dropped ? "loss" : undefined;
    }
    const runs = all.reduce((sum, i) => sum + state.decision(i).runs, 0);
    if (runs + counted > 1) return runs > 1 ? "double" : "broken";
    return results.every((result) => result === Row.stale) ? "loss" : undefined;
  },
  isSettled: (state: State, { actions }: Bounds) =>
    actions.every((_, i) => state.decision(i).isDone) && (!isAboutCopy(actions) || state.copy.phase >= Copy.executed),
});

function isAboutCopy([action]: Bounds["actions"]): boolean {
  return action === "cancel" || action === "reschedule";
}

function rowsOf(state: State, end: number): readonly { readonly of: number; readonly says: number }[] {
  return Array.from({ length: end }, (_, at) => ({ of: state.row(at).of, says: state.row(at).says }));
}

function resultsOf(state: State, i: number, end: number): readonly number[] {
  return rowsOf(state, end).flatMap(({ of, says }) => (of === i && says !== Row.announced ? says : []));
}

function append(to: State, of: number, says: number): void {
  Object.assign(to.row(to.journal.end++), { of, says });
}

function decisionMoves(turn: Turn, i: number): void {
  const { bounds, from, moves } = turn;
  const { writes, late, isDone } = from.decision(i);
  const name = `${bounds.actions[i]} ${i}`;
  if (late !== Row.none)
    moves.step(`the silent node of ${name} writes ${ROW_NAMES[late]}`, (to) => {
      append(to, i, late);
      to.decision(i).late = Row.none;
    });
  if (isDone) return;
  if (writes === Row.none) verdictMoves(turn, i, name);
  else
    moves.step(`${name} gets the row ${ROW_NAMES[writes]}`, (to) => {
      append(to, i, writes);
      to.decision(i).writes = Row.none;
    });
  // A run without a row leaves the task in doubt, and then the check or an operator decides (R20). That is not
  // modelled.
  if (late === Row.none && writes !== Row.ended)
    moves.fault("silences", `the node of ${name} falls silent`, (to) => {
      Object.assign(to.decision(i), { late: writes, writes: Row.none, wrote: Row.none, checks: 0 });
      // The next node gets a task that has run only as a doubt, long after its row was written (R12, J4).
      if (from.decision(i).runs > 0) to.journal.read = to.journal.end;
    });
}

function verdictMoves(turn: Turn, i: number, name: string): void {
  const { rules, bounds, from, moves } = turn;
  const { wrote } = from.decision(i);
  const action = bounds.actions[i];
  const write = (row: number): void => {
    if (wrote === row || (wrote !== Row.none && wrote !== Row.announced)) return;
    moves.step(`${name} is told to write ${ROW_NAMES[row]}`, (to) => {
      Object.assign(to.decision(i), { writes: row, wrote: row });
      if (row === Row.ended) to.decision(i).runs++;
    });
  };
  const results = resultsOf(from, i, from.journal.read);
  const hasCounted = rules.j14MovesByFirstResult ? results[0] === Row.counted : results.includes(Row.counted);
  if (action === "reschedule" && hasCounted && !results.includes(Row.moved)) {
    if (wrote !== Row.moved)
      moves.step(`${name} writes the new copy`, (to) => {
        Object.assign(to.decision(i), { hasCopy: 1, writes: Row.moved, wrote: Row.moved });
      });
    if (rules.j14CommitsAfterMove) return;
  }
  if (results.some((result) => result !== Row.ended || rules.j14OwnRowEnds || wrote === Row.ended))
    return moves.step(`${name} is committed`, (to) => (to.decision(i).isDone = 1));
  const announcements = rowsOf(from, from.journal.read).filter(({ says }) => says === Row.announced);
  const own = announcements.findIndex(({ of }) => of === i);
  const rivals = own >= 0 && rules.j14OnlyEarlierOnes ? announcements.slice(0, own) : announcements;
  if (isAboutCopy(bounds.actions)) {
    const hasOpenRival = rivals.some(({ of }) => of !== i && resultsOf(from, of, from.journal.read).length === 0);
    if (hasOpenRival && bounds.actions.includes("reschedule") && rules.j14NoRivalOfReschedule) return write(Row.stale);
    if (bounds.doubtRow !== undefined && !isCancelled(turn)) {
      if (action === "cancel" ? !bounds.hasCheck : !keepsDoubt(turn)) return write(Row.tooLate);
      if (wrote === Row.none || wrote === Row.announced)
        moves.fault("oldLeaders", `a leader of 0.5.0 tells ${name} to write tooLate`, (to) => {
          Object.assign(to.decision(i), { writes: Row.tooLate, wrote: Row.tooLate });
        });
      if (action === "cancel") return checkMoves(turn, i, own >= 0, write);
    }
    return cancelMoves(turn, own >= 0, write);
  }
  if (rivals.some(({ of }) => of !== i) && (own < 0 || rules.j14FirstCounts)) return write(Row.stale);
  if (own < 0 && rules.j14AnnouncesFirst) return write(Row.announced);
  write(action === "rerun" ? Row.ended : Row.counted);
}

function keepsDoubt({ rules, bounds, from }: Turn): boolean {
  if (bounds.doubtRow === "passed" && rules.j14CoversDoubt) return false;
  return from.copy.phase !== Copy.granted && !(from.copy.hasFailed && rules.j14NoNewerRun);
}

/** Nothing holds the copy back before the announcement here, because a cancel can lose its grant at any time. */
function checkMoves({ rules, from, moves }: Turn, i: number, isAnnounced: boolean, write: (row: number) => void): void {
  const { checks, wrote } = from.decision(i);
  if (wrote !== Row.none && wrote !== Row.announced) return;
  // The node writes the result of the second check without asking the leader again.
  if (checks === 2) return write(Row.counted);
  if (from.copy.phase === Copy.granted)
    return moves.step("the copy is revoked", (to) => (to.copy.phase = Copy.unasked));
  if (from.copy.phase === Copy.executed) return write(Row.tooLate);
  if (checks === 1 && !isAnnounced) return write(Row.announced);
  if (checks === 1 && !rules.j14ChecksAgain) return write(Row.counted);
  if (from.copy.hasEffect) return write(Row.tooLate);
  moves.step(`the check of cancel ${i} finds no effect`, (to) => to.decision(i).checks++);
  moves.fault("uselessChecks", `the check of cancel ${i} cannot tell`, (to) => {
    Object.assign(to.decision(i), { writes: Row.tooLate, wrote: Row.tooLate });
  });
}

function cancelMoves(turn: Turn, isAnnounced: boolean, write: (row: number) => void): void {
  const { rules, from, moves } = turn;
  const { phase, isDirty } = from.copy;
  if (isCancelled(turn)) return write(Row.stale);
  if (phase === Copy.granted && rules.j14Revokes)
    return moves.step("the copy is revoked", (to) => (to.copy.phase = Copy.unasked));
  if (phase === Copy.executed || isDirty) return write(Row.tooLate);
  write(isAnnounced ? Row.counted : Row.announced);
}

function isCancelled({ rules, bounds, from }: Turn): boolean {
  return bounds.actions.some((_, i) => {
    const results = resultsOf(from, i, from.journal.read);
    return rules.j14FirstResult ? results[0] === Row.counted : results.includes(Row.counted);
  });
}

function copyMoves(turn: Turn): void {
  const { rules, from, moves } = turn;
  const { phase } = from.copy;
  if (phase >= Copy.executed) return;
  moves.fault("restarts", "all nodes restart, and the last commit names the copy", (to) => {
    Object.assign(to.copy, { phase: Copy.unasked, isDirty: 1 });
    to.journal.read = to.journal.end;
  });
  if (phase === Copy.granted)
    moves.fault("failures", "the copy fails in doubt, and is requeued", (to) => {
      Object.assign(to.copy, { phase: Copy.unasked, hasFailed: 1 });
    });
  if (phase === Copy.granted && turn.bounds.hasCheck)
    moves.fault("failures", "the copy fails after its effect, and is requeued", (to) => {
      Object.assign(to.copy, { phase: Copy.unasked, hasFailed: 1, hasEffect: 1 });
    });
  if (phase === Copy.granted) return moves.step("the copy runs", (to) => (to.copy.phase = Copy.executed));
  if (isCancelled(turn)) return moves.step("the copy is dropped", (to) => (to.copy.phase = Copy.dropped));
  const { read } = from.journal;
  const isOpen = rowsOf(from, read).some(({ of }) => resultsOf(from, of, read).length === 0);
  if (!isOpen || !rules.j14CopiesWait) moves.step("the copy is granted", (to) => (to.copy.phase = Copy.granted));
}
