/**
 * A task without an id of its own, and its records in the side topics: dead letters and requeued records. This model
 * calls both "letters". The table and the journal know the task's original record, r0, only by its position. There is
 * no check, so a task in doubt is parked, or runs with `executes`. Each record has a partition of its own.
 *
 * Covers: J6, J8, and rule C4 in a new dedup epoch.
 *
 * Does not cover: several nodes, dead letters of other groups, other payloads, lost rows (journal-model), records that
 * wait for each other (circle-model).
 */
import { defineModel, type Limits, needed, type Turn as ModelTurn } from "./model.ts";
import { layout, many, one, type StateOf, values } from "./packed.ts";

type Bounds = Limits<State> & {
  /** The records after r0: the letter of the record before, that letter with a decision, or the record before again. */
  readonly others: readonly ("letter" | "decision" | "again")[];
  /**
   * Why a new dedup epoch begins: the journal was deleted, r0 is replayed, or another task has taken the position of
   * r0.
   */
  readonly cure?: "journal" | "replay" | "log";
  /** The retention deletes r0 before a letter is compared with it. */
  readonly unreadable?: boolean;
  /** A tool has dropped the task id from the letters. */
  readonly stripped?: boolean;
  /** `onUnknown` is "execute". No run ends unknown, so no task may run twice. */
  readonly executes?: boolean;
  /** Nothing goes wrong after the decision, so one decision must be enough. */
  readonly calm?: boolean;
};

const delayed: Bounds = { others: ["letter"], failures: 1, restarts: 1 };
const stripped: Bounds = { others: ["letter", "again"], failures: 1, stripped: true };
const forgotten: Bounds = { others: ["letter"], aborts: 1, forgets: 1 };
const deleted: Bounds = { others: ["letter"], failures: 1, epochs: 1, cure: "journal" };
const replayed: Bounds = { ...deleted, cure: "replay" };
const replayedUnread: Bounds = { ...replayed, unreadable: true };
const replayedBlindly: Bounds = { ...replayed, executes: true };
const replayedAndForgotten: Bounds = { ...replayed, failures: 2, forgets: 1 };
const replaced: Bounds = { ...deleted, cure: "log" };
const replacedAndDecided: Bounds = { ...replaced, others: ["letter", "decision"] };
const parkedTwice: Bounds = { others: ["letter", "decision"], aborts: 1, calm: true };
const decidedAborts: Bounds = { others: ["decision", "letter"], aborts: 2 };
const decidedTwice: Bounds = { others: ["decision", "again"], aborts: 1, failures: 1, restarts: 1 };

const RULES = {
  c4InTheNewEpochToo: needed(
    "what the commits of the last dedup epoch name",
    deleted,
    "double in 9 steps",
    "the journal is deleted",
  ),
  j6WaitsForTheFirstRecord: needed("a letter that waits for its first record", delayed, "double in 13 steps"),
  j6WaitsForItsCommit: needed(
    "a letter that waits until a commit has ended its original record",
    delayed,
    "double in 13 steps",
    "r0 is delayed ... r1: granted ... all nodes die ... r0: granted",
  ),
  j6RowHasTheLettersId: needed(
    "the letter's id in the row of an original record that runs after all",
    delayed,
    "double in 16 steps",
    "all nodes die ... r0 is executed ... the watermark passes r0 ... r1: granted",
  ),
  j6OriginNamesTheTask: needed(
    "the origin as the id of a letter that has lost its own",
    stripped,
    "double in 13 steps",
  ),
  j6ParkedStaysInDoubt: needed(
    "doubting a parked letter whose row is forgotten",
    forgotten,
    "double in 15 steps",
    "the cell forgets ... r1: granted",
  ),
  j6EarlierLetterIsInDoubt: needed(
    "doubting a letter of an earlier dedup epoch that has no row",
    replayedUnread,
    "double in 20 steps",
    "r0 is replayed ... the watermark passes r0 ... r1: granted",
  ),
  j6ComparesTheFirstRecord: needed(
    "comparing an earlier letter with the record in its original position",
    replayedBlindly,
    "double in 17 steps",
    "r0 is replayed ... r0 is executed ... r1: in doubt, runs",
  ),
  j6SearchesForgottenRows: needed(
    "searching the journal before a missing row proves that the original record was executed",
    replayedAndForgotten,
    "loss in 18 steps",
    "r0 is replayed ... the cell forgets ... r1: dropped",
  ),
  j6PlaceIsNoEvidence: needed(
    "doubting that an earlier letter's original record still has its position",
    replaced,
    "loss in 14 steps",
    "another task takes ... r1: dropped",
  ),
  j6NamesItsFirstEpoch: needed(
    "the original record's dedup epoch in a new letter of an old task",
    replacedAndDecided,
    "loss in 19 steps",
    "another task takes ... r0 is executed ... r1: in doubt ... a person decides ... r2: dropped",
  ),
  j8WaitsForTheRow: needed("a decision that waits for the row of its parked record", parkedTwice, "broken in 12 steps"),
  j8OverrulesEntries: needed("a decision that overrules entries too", parkedTwice, "broken in 14 steps"),
  j8NewerRowsCount: needed("counting the rows after the parked record's", decidedTwice, "double in 19 steps"),
  j8ParkedLetterLacksIt: needed(
    "leaving the decision out of the next parked letter",
    decidedAborts,
    "double in 20 steps",
  ),
};

/** From `ended` to `committed` the record has a final entry in the table. `written`: the journal has its row. */
const Phase = values("absent waiting granted running lettering ended written committed passed");
const Word = values("none failed unknown executed");

/**
 * `record`
 * - `named`: the last commit reserves the task, so it may have run.
 * - `row`, `rowAt`: the strongest class in the record's rows with the task id, and the end of the row with that word.
 * - `letter`, `letterEpoch`: the word and the dedup epoch of the record's newest letter.
 * - `says`, `epoch`, `decided`: the same of the letter that this record is, and whether it has a decision.
 * - `hasFirstEpoch`: that letter names an earlier dedup epoch in `vouch-first-epoch`.
 *
 * `world`
 * - `before`: r0 was committed before the present dedup epoch began. `stranger`: r0 is another task now.
 * - `forgotten`: the journal has a row of r0 from this dedup epoch that the window has lost.
 */
const deadLetterLayout = layout({
  world: one("effects epoch before stranger forgotten lost misjudged"),
  budget: one("failures aborts restarts forgets epochs"),
  journal: one("end read"),
  record: many(3, "phase word dirty named row rowAt letter letterEpoch says epoch decided hasFirstEpoch"),
});
type State = StateOf<typeof deadLetterLayout>;
type Turn = ModelTurn<State, keyof typeof RULES, Bounds>;

const recordsOf = ({ others }: Bounds): readonly number[] => [0, ...others.map((_, k) => k + 1)];
/** The record whose letter record `k` is. */
const sourceOf = ({ others }: Bounds, k: number): number => (others[k - 1] === "again" ? k - 2 : k - 1);
const isFinal = (phase: number): boolean => phase >= Phase.ended && phase < Phase.passed;

export const deadLetterModel = defineModel({
  name: "dead-letter",
  layout: deadLetterLayout,
  rules: RULES,
  proofs: [
    [{ ...delayed, failures: 2 }, 717],
    [{ ...stripped, restarts: 1 }, 5_337],
    [forgotten, 200],
    [deleted, 372],
    [replayed, 152],
    [replayedUnread, 156],
    [replayedBlindly, 152],
    [replayedAndForgotten, 686],
    [replaced, 112],
    [replacedAndDecided, 240],
    [{ ...replacedAndDecided, cure: "journal" }, 1_091],
    [{ ...replayed, others: ["letter", "letter"], failures: 3 }, 2_083],
    [{ ...replaced, others: ["letter", "letter"], failures: 2 }, 586],
    [parkedTwice, 190],
    [decidedAborts, 300],
    [decidedTwice, 16_589],
  ],
  start: (state) => void (state.record(0).phase = Phase.waiting),
  moves(turn) {
    const { from, moves, bounds } = turn;
    if (from.journal.read < from.journal.end) moves.step("the leader reads a row", (to) => to.journal.read++);
    for (const k of recordsOf(bounds)) {
      const { phase } = from.record(k);
      if (phase === Phase.absent) arrivalMoves(turn, k);
      else if (phase === Phase.waiting) verdictMoves(turn, k);
      else if (phase < Phase.lettering) runMoves(turn, k);
      else endMoves(turn, k);
    }
    faultMoves(turn);
  },
  violation({ world }) {
    if (world.effects > 1) return "double";
    if (world.lost) return "loss";
    return world.misjudged ? "broken" : undefined;
  },
  isSettled: ({ record }, bounds) =>
    recordsOf(bounds).every((k) => record(k).phase === Phase.absent || record(k).phase === Phase.passed),
});

function arrivalMoves({ rules, bounds, from, moves }: Turn, k: number): void {
  const kind = bounds.others[k - 1];
  const before = from.record(k - 1);
  const isOfOldTask = kind !== "again" && k > 1 && before.epoch < before.letterEpoch && rules.j6NamesItsFirstEpoch;
  const hasFirstEpoch = isOfOldTask ? 1 : before.hasFirstEpoch;
  const arrives = (label: string, says: number, epoch: number, decided: number): void =>
    moves.step(label, (to) =>
      Object.assign(to.record(k), { phase: Phase.waiting, says, epoch, decided, hasFirstEpoch }),
    );
  if (kind === "again") {
    if (before.phase !== Phase.absent)
      arrives(`r${k - 1} comes again as r${k}`, before.says, before.epoch, before.decided);
    return;
  }
  // A delayed task can be due at once. An operator is slower than the row of a parked record.
  if (before.letter === Word.none || (before.letter === Word.unknown && before.phase < Phase.written)) return;
  if (kind === "letter") {
    const keeps = before.letter === Word.unknown && !rules.j8ParkedLetterLacksIt ? before.decided : 0;
    arrives(`the letter of r${k - 1} comes as r${k}`, before.letter, before.letterEpoch, keeps);
  } else if (before.letter === Word.unknown && from.world.effects === 0) {
    arrives(`a person decides that r${k - 1} runs, as r${k}`, before.letter, before.letterEpoch, 1);
  }
}

function verdictMoves(turn: Turn, k: number): void {
  const { bounds, from, moves } = turn;
  const { dirty, decided } = from.record(k);
  const past = k === 0 ? Word.none : pastOf(turn, k);
  if (past === "wait") return;
  if (past === Word.executed) {
    moves.step(`r${k}: dropped as a duplicate`, (to) => {
      Object.assign(to.record(k), { phase: Phase.ended, word: Word.executed });
      if (from.world.effects === 0) to.world.lost = 1;
    });
  } else if (bounds.executes && (past === Word.unknown || dirty)) {
    moves.step(`r${k}: in doubt, runs`, (to) => (to.record(k).phase = Phase.granted));
  } else if (past === Word.unknown || dirty) {
    moves.step(`r${k}: in doubt, to be parked`, (to) => {
      Object.assign(to.record(k), { phase: Phase.lettering, word: Word.unknown });
      if (bounds.calm && decided) to.world.misjudged = 1;
    });
  } else moves.step(`r${k}: granted`, (to) => (to.record(k).phase = Phase.granted));
}

/** J5, J6 and J8: what the journal, the table and the letter itself say about the task of letter `k`. */
function pastOf(turn: Turn, k: number): number | "wait" {
  const { rules, bounds, from } = turn;
  if (bounds.stripped && !rules.j6OriginNamesTheTask) return Word.none;
  const { says, epoch, decided, hasFirstEpoch } = from.record(k);
  const isFromEarlierDedupEpoch = epoch < from.world.epoch;
  const overrules = decided === 1 && !isFromEarlierDedupEpoch;
  const parked = from.record(sourceOf(bounds, k));
  const isRead = (rowAt: number): boolean => rowAt > 0 && rowAt <= from.journal.read;
  if (overrules && isFinal(parked.phase) && !isRead(parked.rowAt) && rules.j8WaitsForTheRow) return "wait";
  const isOverruled = (rowAt: number): boolean =>
    overrules && isRead(parked.rowAt) && isRead(rowAt) && (rowAt <= parked.rowAt || !rules.j8NewerRowsCount);
  const isSame = !from.world.stranger && !bounds.unreadable && rules.j6ComparesTheFirstRecord;
  let past =
    says === Word.unknown && !decided && (isFromEarlierDedupEpoch || rules.j6ParkedStaysInDoubt)
      ? Word.unknown
      : Word.none;
  for (const o of recordsOf(bounds)) {
    const { phase, word, dirty, row, rowAt } = from.record(o);
    if (isRead(rowAt) && !isOverruled(rowAt)) past = Math.max(past, row);
    if (o === k || (o === 0 && hasFirstEpoch && !isFromEarlierDedupEpoch)) continue;
    if (o === 0 ? waitsForFirst(turn) : phase > Phase.waiting && phase < Phase.ended) return "wait";
    if (phase === Phase.waiting && dirty) past = Math.max(past, Word.unknown);
    const isDecided = overrules && o === sourceOf(bounds, k) && word !== Word.executed;
    if (!isFinal(phase) || isDecided || (rules.j8OverrulesEntries && isOverruled(rowAt))) continue;
    const isOnlyItsPlace = o === 0 && isFromEarlierDedupEpoch && !isSame && rules.j6PlaceIsNoEvidence;
    past = Math.max(past, isOnlyItsPlace ? Math.min(word, Word.unknown) : word);
  }
  const first = from.record(0);
  const hasNoRow = first.phase === Phase.passed && !from.world.before && first.row === Word.none;
  const hadRow = from.world.forgotten === 1 && rules.j6SearchesForgottenRows;
  if (isFromEarlierDedupEpoch && hasNoRow && isSame && !hadRow) return Word.executed;
  return isFromEarlierDedupEpoch && hasNoRow && rules.j6EarlierLetterIsInDoubt ? Math.max(past, Word.unknown) : past;
}

function waitsForFirst({ rules, from }: Turn): boolean {
  const { phase, word } = from.record(0);
  if (phase < Phase.ended) return rules.j6WaitsForTheFirstRecord;
  return phase < Phase.committed && word === Word.failed && rules.j6WaitsForItsCommit;
}

function runMoves({ from, moves }: Turn, k: number): void {
  const { phase, named } = from.record(k);
  const isStranger = k === 0 && from.world.stranger === 1;
  const ends = (to: State, next: number, word: number, effect: number): void => {
    Object.assign(to.record(k), { phase: next, word });
    if (!isStranger) to.world.effects += effect;
  };
  if (phase === Phase.granted) {
    if (named) moves.step(`r${k} STARTS`, (to) => (to.record(k).phase = Phase.running));
    else moves.step(`a commit names r${k}`, (to) => (to.record(k).named = 1));
    // No commit reserves a task that waits for its time, or for its next attempt (rule C3).
    if (!named && !isStranger)
      moves.fault("failures", `r${k} is delayed`, (to) => ends(to, Phase.lettering, Word.failed, 0));
    return;
  }
  moves.step(`r${k} is executed`, (to) => ends(to, Phase.ended, Word.executed, 1));
  if (isStranger) return;
  moves.fault("failures", `r${k} fails`, (to) => ends(to, Phase.lettering, Word.failed, 0));
  for (const effect of [0, 1]) {
    const label = `r${k} ends unknown, ${effect ? "after" : "before"} its effect`;
    moves.fault("aborts", label, (to) => ends(to, Phase.lettering, Word.unknown, effect));
  }
}

/** J2: letter, row, commit. */
function endMoves({ rules, from, moves }: Turn, k: number): void {
  const { phase, word, row, rowAt, letter, letterEpoch } = from.record(k);
  const next = (label: string, change: Partial<ReturnType<State["record"]>> = {}): void =>
    moves.step(label, (to) => Object.assign(to.record(k), { phase: phase + 1 }, change));
  if (phase === Phase.lettering)
    next(`the letter of r${k} is written`, { letter: word, letterEpoch: from.world.epoch });
  if (phase === Phase.ended) {
    const mayHaveSideRecord = letter !== Word.none && letterEpoch === from.world.epoch && rules.j6RowHasTheLettersId;
    const hasId = k > 0 || word !== Word.executed || mayHaveSideRecord;
    moves.step(`the row of r${k} is written`, (to) => {
      to.record(k).phase = Phase.written;
      if (hasId && word > row) Object.assign(to.record(k), { row: word, rowAt: ++to.journal.end });
    });
  }
  if (phase === Phase.written) next(`a commit ends r${k}`, { named: 0, dirty: 0 });
  if (phase === Phase.committed && rowAt <= from.journal.read) next(`the watermark passes r${k}`, { word: Word.none });
}

function faultMoves({ rules, bounds, from, moves }: Turn): void {
  const records = recordsOf(bounds);
  const restart = (to: State): void => {
    to.journal.read = to.journal.end;
    for (const record of records.map(to.record)) {
      if (record.phase === Phase.absent) continue;
      const phase = record.phase >= Phase.committed ? Phase.passed : Phase.waiting;
      Object.assign(record, { phase, word: Word.none, dirty: record.named });
    }
  };
  const forget = (to: State): void => {
    to.journal.clear();
    for (const k of records) Object.assign(to.record(k), { row: Word.none, rowAt: 0 });
  };
  moves.fault("restarts", "all nodes die and start again", restart);
  const isDrained = records.every(
    (k) => from.record(k).phase <= Phase.waiting || from.record(k).phase === Phase.passed,
  );
  if (isDrained)
    moves.fault("forgets", "the cell forgets the task id", (to) => {
      if (from.world.epoch > 0 && from.record(0).row !== Word.none) to.world.forgotten = 1;
      forget(to);
    });
  const begins = (label: string, change: (to: State) => void): void =>
    moves.fault("epochs", `${label}: a new dedup epoch begins`, (to) => {
      if (!rules.c4InTheNewEpochToo) for (const k of records) to.record(k).named = 0;
      restart(to);
      forget(to);
      to.world.epoch++;
      change(to);
    });
  if (bounds.cure === "journal")
    begins("the journal is deleted", (to) => (to.world.before = Number(to.record(0).phase === Phase.passed)));
  if (!isDrained || from.record(0).phase !== Phase.passed) return;
  const again = (to: State, world: Partial<State["world"]>): void => {
    to.record(0).phase = Phase.waiting;
    Object.assign(to.world, world);
  };
  // A replay asks for one more run.
  if (bounds.cure === "replay") begins("r0 is replayed", (to) => again(to, { effects: 0 }));
  if (bounds.cure === "log") begins("another task takes the place of r0", (to) => again(to, { stranger: 1 }));
}
