import { settleMoves } from "./journal-settle.ts";
import {
  append,
  Committed,
  copyOf,
  isUp,
  kindOf,
  Letter,
  ownerOf,
  partitionOf,
  Phase,
  Status,
  type Turn,
  Word,
} from "./journal-state.ts";

const nameOf = (word: number): string => Object.keys(Word)[word]!;

/** What node `i` does with record `k`. Writes that a frozen node has already sent can still arrive. */
export function workMoves(turn: Turn, i: number, k: number): void {
  const { phase } = copyOf(turn.from, i, k);
  const { committed, delivered } = turn.from.record(k);
  const owns = isUp(turn.from, i) && ownerOf(turn.from, k) === i;
  if (phase === Phase.none) {
    if (owns && delivered && !committed) settleMoves(turn, i, k);
  } else if (phase < Phase.ended) runMoves(turn, i, k);
  else endMoves(turn, i, k, owns);
}

function runMoves({ rules, bounds, from, moves }: Turn, i: number, k: number): void {
  const { phase } = copyOf(from, i, k);
  if (phase === Phase.granted) {
    moves.step(`n${i} STARTS r${k}`, (to) => {
      copyOf(to, i, k).phase = Phase.executing;
      to.record(k).named = 1;
    });
  } else if (phase === Phase.executing) {
    moves.step(`n${i} has executed r${k} (effect)`, (to) => {
      if (kindOf(bounds, k) !== "stranger") to.world.effects++;
      to.truth(k).effects++;
      Object.assign(copyOf(to, i, k), { phase: Phase.ended, word: Word.executed });
    });
    moves.fault("failures", `r${k} fails for good on n${i}`, (to) => {
      const next = rules.j2LetterFirst ? { phase: Phase.lettering } : { phase: Phase.ended, owesLetter: 1 };
      Object.assign(copyOf(to, i, k), next, { word: Word.failed });
    });
  } else {
    moves.step(`n${i} writes the letter of r${k}`, (to) => {
      to.truth(k).letter = Letter.open;
      if (from.record(k).committed) copyOf(to, i, k).clear();
      else copyOf(to, i, k).phase = Phase.ended;
    });
  }
}

/** J2: a node writes the letter first, then the row, then the commit. */
function endMoves({ rules, from, moves, records }: Turn, i: number, k: number, owns: boolean): void {
  const { phase, word, owesLetter } = copyOf(from, i, k);
  const { committed, status, holder } = from.record(k);
  const up = isUp(from, i);
  if (phase === Phase.ended && (owns || !up)) {
    moves.step(`n${i} writes the row of r${k}: ${nameOf(word)}`, (to) => {
      const partition = to.partition(partitionOf(k));
      append(to, k, word, owns ? partition.rowsEnd : 0);
      if (owns) partition.rowsEnd = to.journal.end;
      if (owns) copyOf(to, i, k).phase = Phase.journaled;
      else copyOf(to, i, k).clear();
    });
  }
  const isNext = records.every((o) => o >= k || partitionOf(o) !== partitionOf(k) || from.record(o).committed > 0);
  if (owns && !committed && isNext && (phase === Phase.journaled || !rules.j2RowBeforeCommit)) {
    moves.step(`n${i} commits r${k}`, (to) => {
      Object.assign(to.record(k), { committed: Committed.yes, named: 0 });
      const partition = to.partition(partitionOf(k));
      partition.committedEnd = partition.rowsEnd;
      // A node reports how a task ended before it reports the commit (R13).
      if (status === Status.final) copyOf(to, i, k).clear();
      if (owesLetter) Object.assign(copyOf(to, i, k), { phase: Phase.lettering, word });
    });
  }
  const isHolder = status === Status.held && holder === i + 1;
  const counts = status !== Status.absent && status !== Status.final && (word === Word.executed || isHolder);
  if (!up || (owns && !counts)) return;
  moves.step(`n${i} reports r${k}: ${nameOf(word)}`, (to) => {
    if (counts) Object.assign(to.record(k), { status: Status.final, holder: i + 1, dirty: 0, word });
    if (!owns || committed) copyOf(to, i, k).clear();
  });
}
