import type { Bounds } from "./journal-rules.ts";
import { copyOf, isUp, kindOf, ownerOf, Phase, Status, type Turn, Word } from "./journal-state.ts";

const hasOtherPayload = (bounds: Bounds, k: number): boolean =>
  kindOf(bounds, k) === "conflict" || kindOf(bounds, k) === "repaired";

function haveOneId({ rules, bounds }: Turn, k: number, o: number): boolean {
  const isApart = (x: number): boolean => {
    const kind = kindOf(bounds, x);
    if (kind === "stranger") return rules.j5FullIdsAreCompared;
    if (kind === "foreign") return rules.j6OtherGroupsPassBy;
    return (kind === "letter" || kind === "repaired") && !rules.j6LettersCarryTheId;
  };
  return k === o || !(isApart(k) || isApart(o));
}

/** Whether an operator's decision has led to this record. */
const followsDecision = (bounds: Bounds, k: number): boolean =>
  kindOf(bounds, k) === "decision" || (kindOf(bounds, k) === "delayed" && kindOf(bounds, k - 1) === "decision");

/** J5: how the leader answers when node `i` asks for record `k`. */
export function settleMoves(turn: Turn, i: number, k: number): void {
  const { rules, bounds, from, moves, records } = turn;
  const entry = from.record(k);
  const say = (what: string): string => `leader, r${k} for n${i}: ${what}`;
  if (entry.status === Status.final) {
    moves.step(say("it is final"), (to) => {
      const word = rules.j2ExactWordForOthers ? entry.word : Word.executed;
      Object.assign(copyOf(to, i, k), { phase: rules.j2RowForOthers ? Phase.ended : Phase.journaled, word });
    });
    return;
  }
  if (entry.status === Status.held && entry.holder !== i + 1) return releaseMoves(turn, k, say);
  if (kindOf(bounds, k) === "foreign" && rules.j6OtherGroupsPassBy) return drop(turn, i, k, say("passed by"));
  for (const o of records) {
    if (o === k || !haveOneId(turn, k, o)) continue;
    const { status } = from.record(o);
    if (status === Status.held && rules.j5UnfinishedIsWaitedFor) return releaseMoves(turn, o, say);
    if (status === Status.suspect && rules.j7SuspectsAreNamedFirst) return;
  }
  if (!from.journal.complete) return;
  const { word, samePayload, isUnread } = evidenceFor(turn, k);
  if (isUnread) return;
  const conflicts = !samePayload && word > Word.none && (word === Word.executed || !rules.j9FailedIsNoConflict);
  if (conflicts && bounds.onConflict !== "drop" && rules.j9OtherPayloadIsParked) {
    return park(turn, i, k, Word.failed, say("its id has another payload: to be parked"));
  }
  const isOthersDoubt = word === Word.unknown && !samePayload && entry.dirty === 0;
  if (isOthersDoubt && bounds.onConflict !== "drop" && rules.j9DoubtConflicts) {
    return moves.step(say("another payload is in doubt: to be parked"), (to) => {
      Object.assign(to.record(k), { status: Status.held, holder: i + 1, dirty: 0 });
      Object.assign(copyOf(to, i, k), { phase: Phase.lettering, word: Word.failed });
    });
  }
  if (word === Word.executed) return drop(turn, i, k, say("its id was executed: drops"));
  if (entry.dirty === 0 && (word !== Word.unknown || !rules.j5UnknownIsCheckedFirst)) {
    return give(turn, i, k, say("granted"));
  }
  if (!bounds.checked) park(turn, i, k, Word.unknown, say("nobody knows: to be parked"));
  else if (from.world.effects > 0) drop(turn, i, k, say("adopted, its check says executed: drops"));
  else give(turn, i, k, say("adopted, its check says not executed"));
}

function give({ moves }: Turn, i: number, k: number, label: string): void {
  moves.step(label, (to) => {
    Object.assign(to.record(k), { status: Status.held, holder: i + 1, dirty: 0 });
    copyOf(to, i, k).phase = Phase.granted;
  });
}

function drop({ moves }: Turn, i: number, k: number, label: string): void {
  moves.step(label, (to) => {
    Object.assign(to.record(k), { status: Status.final, holder: i + 1, dirty: 0, word: Word.executed });
    Object.assign(copyOf(to, i, k), { phase: Phase.ended, word: Word.executed });
  });
}

/**
 * Sets `misjudged` if the task is parked for a conflict but no task was executed, or for a doubt but no fault happened,
 * at all or since the decision.
 */
function park({ bounds, from, moves }: Turn, i: number, k: number, word: number, label: string): void {
  const { crashes, freezes, restarts, losses, stops, moves: moved } = bounds;
  const hadNoFault = !crashes && !freezes && !restarts && !losses && !stops && !moved;
  moves.step(label, (to) => {
    Object.assign(to.record(k), { status: Status.held, holder: i + 1, dirty: 1 });
    Object.assign(copyOf(to, i, k), { phase: Phase.lettering, word });
    if (word === Word.failed ? from.world.effects === 0 : hadNoFault) to.world.misjudged = 1;
    if (bounds.calm && followsDecision(bounds, k)) to.world.misjudged = 1;
  });
}

interface Evidence {
  readonly word: number;
  readonly samePayload: boolean;
  /** The leader has not yet read the row that tells the payload of the executed record. */
  readonly isUnread: boolean;
}

/** J3, J8 and J9: returns what the index and the other table entries say about the task id of record `k`. */
function evidenceFor(turn: Turn, k: number): Evidence {
  const { rules, bounds, from, records } = turn;
  const isDecided = followsDecision(bounds, k) && (kindOf(bounds, k) === "decision" || rules.j8DecisionIsKept);
  let strongest: number = Word.none;
  let samePayload = false;
  let isUnread = false;
  for (const o of records) {
    if (!haveOneId(turn, k, o)) continue;
    const { status, dirty, word, known } = from.record(o);
    const isSame = hasOtherPayload(bounds, o) === hasOtherPayload(bounds, k);
    const told = o !== k && status === Status.final ? word : Word.none;
    let said = isDecided ? notOverruled(turn, o, told) : Math.max(known, told);
    if (kindOf(bounds, k) === "foreign" && o === 0 && said === Word.unknown) said = Word.none; // the other group's decision
    if (o !== k && status === Status.free && dirty) said = Math.max(said, Word.unknown);
    if (!isSame && said === Word.executed && known < said) isUnread = true;
    if (said >= strongest && said > Word.none) samePayload = isSame || (samePayload && said === strongest);
    strongest = Math.max(strongest, said);
  }
  return { word: strongest, samePayload, isUnread };
}

/** J8: returns the word about record `o`, or `none` if the operator already knew it at the decision. */
function notOverruled({ rules, from }: Turn, o: number, told: number): number {
  const { known, overruled, rowAt } = from.record(o);
  if (!rules.j8AsOfTheDecision) return Word.none;
  if (!rules.j8RecordsNotPositions) {
    const isOwnLetter = o === 0 && told < Word.executed;
    return Math.max(rowAt > from.world.decidedAt ? known : Word.none, isOwnLetter ? Word.none : told);
  }
  const said = Math.max(known, told);
  return said > overruled ? said : Word.none;
}

/**
 * Another node or another record of the task waits for record `o`. The holder gives it back, or is found to be gone.
 */
function releaseMoves({ from, moves }: Turn, o: number, say: (what: string) => string): void {
  const { holder } = from.record(o);
  const j = holder - 1;
  if (!isUp(from, j)) {
    moves.step(say(`n${j}, the holder of r${o}, is gone: free, dirty`), (to) => {
      Object.assign(to.record(o), { status: Status.free, holder: 0, dirty: 1 });
    });
    return;
  }
  if (ownerOf(from, o) === j || copyOf(from, j, o).phase > Phase.granted) return;
  moves.step(say(`n${j} gives r${o} back`), (to) => {
    Object.assign(to.record(o), { status: Status.free, holder: 0 });
    copyOf(to, j, o).clear();
  });
}
