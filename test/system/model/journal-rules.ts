import type { JournalState } from "./journal-state.ts";
import { type Limits, needed, type Rules } from "./model.ts";

/**
 * How a later record is related to the original record, r0:
 *
 * - duplicate: it has the same task id and payload.
 * - letter: it is the dead letter of r0, which an operator has redriven.
 * - repaired: it is the dead letter of r0, redriven with another payload.
 * - decision: it is the dead letter of r0, or of r0's requeued record, redriven with the decision that the task must
 *   run.
 * - delayed: it is the record before it, requeued through `<topic>.later`.
 * - foreign: it is another group's dead letter of r0, redriven with a decision about that group's run.
 * - conflict: it has the same task id and another payload.
 * - stranger: it has another task id with the same hash.
 */
export type Kind = "duplicate" | "letter" | "repaired" | "decision" | "delayed" | "foreign" | "conflict" | "stranger";

export type Bounds = Limits<JournalState> & {
  readonly others: readonly Kind[];
  /** The tasks have a check that always knows the truth. Default: no check, so tasks in doubt are parked. */
  readonly checked?: boolean;
  readonly onConflict?: "drop";
  /** The topic has deleted the records whose rows the journal lost. So the owner cannot write these rows again. */
  readonly recordsGone?: boolean;
  /**
   * The operator decides when all records are committed, and no node fails afterwards. Then one decision must be
   * enough.
   */
  readonly calm?: boolean;
};

const duplicate: Bounds = { others: ["duplicate"] };
const letter: Bounds = { others: ["letter"], failures: 1 };
const twoLetters: Bounds = { others: ["letter", "letter"], failures: 1 };
const twoDecisions: Bounds = { others: ["decision", "decision"], restarts: 1 };
const parkedLater: Bounds = { others: ["delayed", "decision"], restarts: 1 };
const decidedFails: Bounds = { others: ["decision", "delayed"], restarts: 1, failures: 1 };
const foreign: Bounds = { others: ["foreign"], restarts: 1 };
const conflict: Bounds = { others: ["conflict"], crashes: 1, failures: 1 };
const checkedConflict: Bounds = { others: ["conflict"], checked: true, crashes: 1 };
const repaired: Bounds = { others: ["repaired"], crashes: 1, failures: 1 };
const withStranger: Bounds = { others: ["duplicate", "stranger"] };
const failedBefore: Bounds = { ...duplicate, checked: true, failures: 1, restarts: 1 };
const lossAndRestart: Bounds = { ...duplicate, losses: 1, restarts: 1 };
const recordsGone: Bounds = { ...duplicate, losses: 1, recordsGone: true };
const moved: Bounds = { ...duplicate, moves: 1 };

export const PROOFS: readonly (readonly [Bounds, number])[] = [
  [{ ...duplicate, crashes: 1, elections: 1 }, 17_273],
  [{ ...duplicate, freezes: 1, rebalances: 1 }, 54_265],
  [{ ...duplicate, crashes: 1, restarts: 1 }, 37_789],
  [{ ...duplicate, checked: true, freezes: 1, elections: 1, failures: 1 }, 58_787],
  [{ ...failedBefore, crashes: 1 }, 43_173],
  [{ ...letter, failures: 2, crashes: 1, restarts: 1 }, 56_326],
  [{ ...twoLetters, failures: 2 }, 3_272],
  [{ ...twoLetters, rebalances: 1 }, 21_928],
  [{ ...twoLetters, checked: true, crashes: 1 }, 31_399],
  [{ ...twoDecisions, failures: 1 }, 79_906],
  [{ ...twoDecisions, losses: 1 }, 21_309],
  [parkedLater, 1_346],
  [{ ...parkedLater, calm: true }, 318],
  [decidedFails, 9_991],
  [{ ...decidedFails, calm: true }, 360],
  [{ ...foreign, crashes: 1 }, 25_487],
  [conflict, 6_147],
  [checkedConflict, 1_459],
  [repaired, 2_759],
  [{ ...conflict, onConflict: "drop" }, 5_883],
  [{ others: ["conflict", "duplicate"], failures: 1 }, 3_500],
  [{ ...withStranger, losses: 1 }, 41_571],
  [{ ...lossAndRestart, crashes: 1 }, 298_138],
  [{ ...failedBefore, losses: 1 }, 30_069],
  [{ ...recordsGone, restarts: 1 }, 18_912],
  [{ ...moved, crashes: 1 }, 39_685],
  [{ ...moved, stops: 1 }, 9_610],
  [{ ...moved, losses: 1 }, 71_888],
  [{ ...twoLetters, moves: 1 }, 52_761],
  [{ ...duplicate, losses: 1, crashes: 1, elections: 1 }, 156_363],
  [{ ...failedBefore, losses: 1, restarts: 2 }, 160_279],
  [{ ...moved, checked: true, crashes: 1, failures: 1 }, 76_255],
];

export const RULES = {
  j2LetterFirst: needed(
    "writing the dead letter before the row and the commit",
    { ...letter, crashes: 1 },
    "loss in 6 steps",
    "r0 fails for good ... n0 commits r0 ... n0 crashes",
  ),
  j2RowBeforeCommit: needed(
    "writing the row before the commit",
    duplicate,
    "double in 8 steps",
    "n0 has executed r0 ... n0 commits r0 ... r1 for n1: granted",
  ),
  j2RowForOthers: needed(
    "a row about a task that another node finished",
    { ...duplicate, rebalances: 1 },
    "double in 11 steps",
    "n0 has executed r0 ... r0 for n1: it is final ... n1 commits r0 ... granted",
  ),
  j2ExactWordForOthers: needed(
    "the exact class in that row",
    { ...letter, rebalances: 1 },
    "loss in 14 steps",
    "r0 fails for good on n0 ... n1 writes the row of r0: executed ... r1 for n1: its id was executed: drops",
  ),
  j3StrongestWord: needed(
    "taking the strongest class instead of the last",
    { ...duplicate, checked: true, freezes: 1, failures: 1 },
    "double in 19 steps",
    "r0 fails for good on n0 ... n0 is frozen ... n1 writes the row of r0: executed ... n0 writes the row of r0: failed" +
      " ... r1 for n1: granted",
  ),
  j4WatermarkWaitsForIndex: needed(
    "a watermark that waits for the leader's index",
    duplicate,
    "double in 10 steps",
    "n0 writes the row of r0: executed ... the watermark passes r0 ... r1 for n1: granted",
  ),
  j4NewLeaderReadsToTheEnd: needed(
    "reading the journal to its end before a new leader answers for ids",
    { ...duplicate, elections: 1 },
    "double in 13 steps",
    "the watermark passes r0 ... another node leads ... r1 for n1: granted",
  ),
  j5UnfinishedIsWaitedFor: needed(
    "waiting for another record of the same id",
    duplicate,
    "double in 6 steps",
    "r0 for n0: granted ... r1 for n1: granted",
  ),
  j5UnknownIsCheckedFirst: needed(
    "checking or parking a task whose id ended unknown",
    { ...duplicate, restarts: 1 },
    "double in 9 steps",
    "n0 has executed r0 ... all nodes die ... r1 for n1: granted",
  ),
  j5FullIdsAreCompared: needed(
    "comparing full ids when hashes are equal",
    { others: ["stranger"] },
    "loss in 9 steps",
    "r1 for n1: its id was executed: drops",
  ),
  j6LettersCarryTheId: needed(
    "the task id in each dead letter",
    twoLetters,
    "double in 12 steps",
    "sent back as r1 ... sent back as r2 ... granted ... granted",
  ),
  j6OtherGroupsPassBy: needed(
    "skipping the dead letters of other groups",
    foreign,
    "double in 11 steps",
    "n0 has executed r0 ... all nodes die ... r1 for n1: granted",
  ),
  j7SuspectsAreNamedFirst: needed(
    "knowing the ids of all records in doubt",
    { ...duplicate, restarts: 1 },
    "double in 8 steps",
    "n0 has executed r0 ... all nodes die ... r1 for n1: granted",
  ),
  j8AsOfTheDecision: needed(
    "counting what happened after an operator's decision",
    twoDecisions,
    "double in 15 steps",
    "decides that r0 runs after all ... sent back as r1 ... sent back as r2 ... granted ... granted",
  ),
  j8RecordsNotPositions: needed(
    "a decision that names the records that it overrules, instead of a journal offset",
    { ...twoDecisions, losses: 1 },
    "double in 21 steps",
    "decides that r0 runs after all ... the journal keeps 0 of 1 rows ... granted ... granted",
  ),
  j8NamesTheParkedRecord: needed(
    "a dead letter that names the record that was parked, and not only its origin",
    { ...parkedLater, calm: true },
    "broken in 20 steps",
    "r0 is due as r1 ... decides that r0 runs after all ... r2 for n0: nobody knows",
  ),
  j8DecisionIsKept: needed(
    "keeping the decision while the task waits for its next attempt",
    { ...decidedFails, calm: true },
    "broken in 18 steps",
    "decides that r0 runs after all ... r1 fails ... r1 is due as r2 ... r2 for n0: nobody knows",
  ),
  j9OtherPayloadIsParked: needed(
    "comparing payloads",
    { others: ["conflict"] },
    "loss in 10 steps",
    "r1 for n1: its id was executed: drops",
  ),
  j9DoubtConflicts: needed(
    "comparing payloads before a check",
    checkedConflict,
    "loss in 10 steps",
    "its check says executed: drops",
  ),
  j9FailedIsNoConflict: needed(
    "running a repaired dead letter",
    repaired,
    "broken in 7 steps",
    "r0 fails for good ... sent back as r1 ... r1 for n1: its id has another payload: to be parked",
  ),
  j10TheRowItself: needed(
    "looking for the very row that a commit names",
    { ...withStranger, losses: 1 },
    "double in 16 steps",
    "the journal keeps 0 of 1 rows ... the leader reads a row ... the watermark passes ... granted",
  ),
  j10RowsNameTheRowBefore: needed(
    "rows that say where the row before them ends",
    { ...withStranger, losses: 1 },
    "double in 16 steps",
    "the journal keeps 0 of 1 rows ... n0 writes the row of r2 ... the watermark passes r0 ... r1 for n1: granted",
  ),
  j10NewLeaderComparesCommits: needed(
    "a new leader that compares the journal with the last commits",
    lossAndRestart,
    "double in 11 steps",
    "the journal keeps 0 of 1 rows ... n0 commits r0 ... all nodes die ... r1 for n1: granted",
  ),
  j10LossIsNoticed: needed(
    "beginning each read with the last row that was read before",
    { ...moved, losses: 1 },
    "double in 15 steps",
    "the leader reads a row ... the journal keeps 0 of 1 rows ... the cell moves ... granted",
  ),
  j10LostRowsAreWrittenAgain: needed(
    "writing lost rows again",
    { ...duplicate, losses: 1 },
    "stuck in 5 steps",
    "the journal keeps 0 of 1 rows",
  ),
  j10APersonCanForget: needed(
    "an operator who can give up what cannot be known",
    recordsGone,
    "stuck in 5 steps",
    "the journal keeps 0 of 1 rows",
  ),
  j11ClosingRowIsNeeded: needed(
    "asking for a closing row in a copied journal",
    moved,
    "double in 13 steps",
    "n0 has executed r0 ... the cell moves ... granted",
  ),
  j11ExactlyThatClosingRow: needed(
    "asking for the closing row of the last stop",
    { ...moved, stops: 1 },
    "double in 17 steps",
    "all nodes stop cleanly and start again ... n0 has executed r0 ... the cell moves ... granted",
  ),
  j11LostRowsBeforeTheClosingRow: needed(
    "writing lost rows again before the closing row",
    { ...moved, losses: 1 },
    "double in 13 steps",
    "the journal keeps 0 of 1 rows ... the cell moves ... granted",
  ),
  j11DoubtsBeforeTheClosingRow: needed(
    "writing what is not committed before the closing row",
    { ...moved, crashes: 1 },
    "double in 10 steps",
    "n0 has executed r0 ... n0 crashes ... the cell moves ... granted",
  ),
} satisfies Rules<Bounds>;
