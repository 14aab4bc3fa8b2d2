/**
 * Deadlocks among redriven records. A redriven dead letter ("letter" in the steps) waits for the original record of its
 * task ("first record"). After a log was lost, other records have the positions that such records name, so the waits
 * can form a cycle. The search first writes every possible log, and then works it off. No task has an id of its own,
 * and a check is always right about the present moment.
 *
 * Covers: the waits of J6, and how the leader finds a cycle among them.
 *
 * Does not cover: rows, commits and runs that fail (dead-letter-model), two dead letters of one task, a log that grows
 * meanwhile.
 */
import { defineModel, type Limits, needed, type Turn as ModelTurn } from "./model.ts";
import { layout, many, one, type StateOf, values } from "./packed.ts";

type Bounds = Limits<State> & {
  /** How many records each partition gets. */
  readonly records: readonly number[];
  /** How many records a partition reads from its first unfinished one on. */
  readonly span: number;
  /** The first partitions, as many as this, have not lost their log: they are replayed. */
  readonly kept?: number;
  /** The log also has letters of its own records, which are of the present dedup epoch. */
  readonly newLetters?: boolean;
  /** The log was lost, and the dedup epoch has stayed. */
  readonly sameEpoch?: boolean;
};

const pair: Bounds = { records: [1, 1], span: 1 };
const narrow: Bounds = { records: [2, 2], span: 1 };
const wide: Bounds = { records: [2, 2], span: 2 };
const mixed: Bounds = { records: [2, 1], span: 2, newLetters: true };
const large: Bounds = { records: [2, 2, 1], span: 1, newLetters: true };
const partly: Bounds = { records: [2, 1], span: 2, kept: 1 };
const alone: Bounds = { records: [2], span: 2, sameEpoch: true };

const RULES = {
  j6BreaksCircles: needed(
    "ending the wait of a letter that closes a cycle",
    pair,
    "stuck in 2 steps",
    "0:0 is an old letter of 1:0 ... 1:0 is an old letter of 0:0",
  ),
  j6BehindEarlierRecords: needed(
    "counting a record as behind the earlier ones of its partition",
    narrow,
    "stuck in 2 steps",
    "0:0 is an old letter of 1:0 ... 1:0 is an old letter of 0:1",
  ),
  j6FollowsTheFirstLetter: needed(
    "following the first letter that waits in a partition",
    wide,
    "stuck in 6 steps",
    "0:1 waits ... 1:1 waits",
  ),
  j6ForgetsFinishedLetters: needed(
    "forgetting the wait of a finished letter",
    large,
    "stuck in 6 steps",
    "1:1 is a new letter of 0:1 ... 1:0 waits for 2:0",
  ),
  j6ParksInACircle: needed(
    "parking a letter that closes a cycle, unless another letter has the position that it names",
    partly,
    "double in 8 steps",
    "closes a circle, and is checked",
  ),
  j6NoWaitForALaterRecord: needed(
    "a letter that never waits for a later record of its partition",
    alone,
    "stuck in 2 steps",
    "0:0 is an old letter of 0:1",
  ),
};

const Phase = values("absent waiting running finished");
const Kind = values("task oldLetter newLetter");
const PARTITION_SIZE = 3;

/**
 * A position is `partition * PARTITION_SIZE + offset`.
 *
 * - `record`: `names` is the position of a redriven record's original. `effects` counts for the task that began here.
 * - `partition`: `first` is the position of the first record that the leader has seen waiting, if `isKnown`.
 */
const circleLayout = layout({
  budget: one("elections"),
  record: many(3 * PARTITION_SIZE, "phase kind names effects"),
  partition: many(3, "isKnown first"),
});
type State = StateOf<typeof circleLayout>;
type Turn = ModelTurn<State, keyof typeof RULES, Bounds>;

const partitionOf = (place: number): number => Math.floor(place / PARTITION_SIZE);
const nameOf = (place: number): string => `${partitionOf(place)}:${place % PARTITION_SIZE}`;
const PLACES = Array.from({ length: 3 * PARTITION_SIZE }, (_, place) => place);
const placesOf = ({ records }: Bounds): readonly number[] =>
  PLACES.filter((place) => place % PARTITION_SIZE < (records[partitionOf(place)] ?? 0));
const isKept = ({ kept = 0 }: Bounds, place: number): boolean => partitionOf(place) < kept;

export const circleModel = defineModel({
  name: "circle",
  layout: circleLayout,
  rules: RULES,
  proofs: [
    [{ ...narrow, newLetters: true, elections: 1 }, 24_622],
    [wide, 24_797],
    [mixed, 1_252],
    [partly, 258],
    [{ records: [1, 1, 1], span: 1, newLetters: true, elections: 1 }, 3_088],
    [{ ...wide, newLetters: true, kept: 2 }, 3_349],
    [{ ...alone, records: [3], newLetters: true }, 609],
    [large, 485_514],
  ],
  moves(turn) {
    const { bounds, from, moves } = turn;
    const places = placesOf(bounds);
    const absent = places.filter((place) => from.record(place).phase === Phase.absent);
    for (const place of absent)
      if (place % PARTITION_SIZE === 0 || !absent.includes(place - 1)) writeMoves(turn, place, places);
    if (absent.length > 0) return;
    for (const place of places) {
      const { phase } = from.record(place);
      if (phase === Phase.waiting && isInSpan(turn, place)) verdictMoves(turn, place);
      if (phase !== Phase.running) continue;
      moves.step(`${nameOf(place)} is executed`, (to) => {
        to.record(place).phase = Phase.finished;
        to.record(taskOf(turn, place)).effects++;
      });
    }
    moves.fault("elections", "a new leader knows no waits", (to) => {
      for (const partition of bounds.records.keys()) to.partition(partition).clear();
    });
  },
  violation: ({ record }) => (PLACES.some((place) => record(place).effects > 1) ? "double" : undefined),
  isSettled: ({ record }, bounds) => placesOf(bounds).every((place) => record(place).phase === Phase.finished),
});

/** A dead letter is written after its original. Only in a lost log can it name any position at all. */
function writeMoves(turn: Turn, place: number, places: readonly number[]): void {
  const { bounds, from, moves } = turn;
  const writes = (what: string, kind: number, names: number): void =>
    moves.step(`${nameOf(place)} is ${what}`, (to) =>
      Object.assign(to.record(place), { phase: Phase.waiting, kind, names }),
    );
  writes("a task", Kind.task, 0);
  for (const first of places) {
    if (first === place) continue; // such a letter asks as a task does
    const { phase, kind } = from.record(first);
    const hasDeadLetter = places.some((other) => other !== first && taskOf(turn, other) === first);
    const mayGetLetter = phase !== Phase.absent && kind === Kind.task && !hasDeadLetter;
    if (mayGetLetter || !isKept(bounds, first)) writes(`an old letter of ${nameOf(first)}`, Kind.oldLetter, first);
    if (mayGetLetter && bounds.newLetters) writes(`a new letter of ${nameOf(first)}`, Kind.newLetter, first);
  }
}

/** The position of the task's original record in the present log. The leader cannot know this. */
function taskOf({ bounds, from }: Turn, place: number): number {
  const { kind, names } = from.record(place);
  return kind === Kind.newLetter || (kind === Kind.oldLetter && isKept(bounds, names)) ? names : place;
}

function isInSpan({ bounds, from }: Turn, place: number): boolean {
  for (let before = partitionOf(place) * PARTITION_SIZE; before <= place - bounds.span; before++)
    if (from.record(before).phase !== Phase.finished) return false;
  return true;
}

function verdictMoves(turn: Turn, place: number): void {
  const { rules, bounds, from, moves } = turn;
  const { kind, names } = from.record(place);
  const goesOn = (why: string): void => {
    const wasExecuted = from.record(taskOf(turn, place)).effects > 0;
    moves.step(`${nameOf(place)}${why}: ${wasExecuted ? "dropped" : "granted"}`, (to) => {
      to.record(place).phase = wasExecuted ? Phase.finished : Phase.running;
    });
  };
  const isLater = partitionOf(names) === partitionOf(place) && names > place && rules.j6NoWaitForALaterRecord;
  if (kind === Kind.task || isLater || from.record(names).phase === Phase.finished) return goesOn("");
  const mayStop = kind === Kind.oldLetter && !bounds.sameEpoch;
  if (mayStop && rules.j6BreaksCircles && closesCircle(turn, place)) {
    const named = from.partition(partitionOf(names));
    if ((named.isKnown && named.first === names) || !rules.j6ParksInACircle)
      return goesOn(" closes a circle, and is checked");
    return moves.step(
      `${nameOf(place)} closes a circle, and is parked`,
      (to) => (to.record(place).phase = Phase.finished),
    );
  }
  const { isKnown, first } = from.partition(partitionOf(place));
  const isStale = from.record(first).phase === Phase.finished && rules.j6ForgetsFinishedLetters;
  if (isKnown && !isStale && !(place < first && rules.j6FollowsTheFirstLetter)) return;
  moves.step(`${nameOf(place)} waits for ${nameOf(names)}`, (to) =>
    Object.assign(to.partition(partitionOf(place)), { isKnown: 1, first: place }),
  );
}

/** The leader follows the waits that it has seen, also those that have ended since. */
function closesCircle({ rules, bounds, from }: Turn, letter: number): boolean {
  const isBehind = (place: number, other: number): boolean =>
    rules.j6BehindEarlierRecords ? place >= other : place === other;
  let place = from.record(letter).names;
  for (let steps = 0; steps <= bounds.records.length; steps++) {
    if (partitionOf(place) === partitionOf(letter)) return isBehind(place, letter);
    const { isKnown, first } = from.partition(partitionOf(place));
    if (!isKnown || !isBehind(place, first)) return false;
    place = from.record(first).names;
  }
  return false;
}
