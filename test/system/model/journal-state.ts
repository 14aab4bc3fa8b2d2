import type { Bounds, Kind, RULES } from "./journal-rules.ts";
import type { Turn as ModelTurn } from "./model.ts";
import { layout, many, one, type StateOf, values } from "./packed.ts";

/** Ordered from weak to strong. `forgotten`: the row was lost, and an operator gave it up. */
export const Word = values("none forgotten failed unknown executed");
/** `suspect`: after the loss of all nodes, the record is in doubt, and the leader does not know its task id yet. */
export const Status = values("absent suspect free held final");
/** `lettering`: the letter is not written yet. `ended`: the row is not written yet. `journaled`: the row is written. */
export const Phase = values("none granted executing lettering ended journaled");
export const Letter = values("none open sentBack");
export const Life = values("down frozen up");
/** `before`: the record was committed before the cell moved to its present Kafka cluster. */
export const Committed = values("no yes before");
/** A row with this `record` is a shutdown marker. Its `word` is the number of the stop. */
export const CLOSING = 255;
/** A row with this `before` says that no earlier row of its partition is missing. */
export const NOTHING_MISSING = 255;

/**
 * `world`
 * - `closing`: the number of the shutdown marker that a copied journal must have.
 * - `forgiven`: an operator gave up lost rows. After that, the model allows that a task runs twice.
 * - `misjudged`: a task was parked without a good reason.
 *
 * `journal`
 * - `read`: the leader has read all rows below this offset.
 * - `mustRead`: the end of the journal when the leader was elected.
 * - `complete`: the leader has read enough to decide about task ids.
 *
 * `partition`
 * - `rowsEnd`: the end of the partition's newest row, as the owner knows it. The next row has this number in `before`.
 * - `committedEnd`: the same end, as the last commit says it.
 * - `readEnd`: the end of the newest row that the leader has read.
 * - `lacks`: the leader has noticed that a row is missing.
 *
 * `record`
 * - `status`, `holder`, `dirty`, `word`: the record's entry in the table.
 * - `passed`: the watermark has passed the record.
 * - `named`: the last commit says that the task may have run.
 * - `known`: the strongest class about the record in the leader's index.
 * - `overruled`: the word about the record that an operator's decision overrules.
 *
 * `rowAt` and `decidedAt` are used only without the rule `j8RecordsNotPositions`.
 */
export const journalLayout = layout({
  world: one("effects stops closing decided decidedAt forgiven misjudged"),
  budget: one("crashes freezes rebalances elections restarts failures losses stops moves"),
  journal: one("end read mustRead complete"),
  row: many(14, "record word before"),
  node: many(2, "life"),
  partition: many(2, "owner rowsEnd committedEnd readEnd lacks"),
  record: many(3, "delivered committed named status holder dirty word passed known overruled rowAt"),
  truth: many(3, "effects letter"),
  copy: many(6, "phase word owesLetter"),
});
export type JournalState = StateOf<typeof journalLayout>;

export interface Turn extends ModelTurn<JournalState, keyof typeof RULES, Bounds> {
  readonly records: readonly number[];
}

export const nodes: readonly number[] = [0, 1];
export const partitions: readonly number[] = [0, 1];
const RECORDS: readonly (readonly number[])[] = [[0], [0, 1], [0, 1, 2]];
export const recordsOf = (bounds: Bounds): readonly number[] => RECORDS[bounds.others.length]!;
/** Returns undefined for r0. */
export const kindOf = (bounds: Bounds, k: number): Kind | undefined => bounds.others[k - 1];

export const copyOf = (state: JournalState, i: number, k: number): ReturnType<JournalState["copy"]> =>
  state.copy(3 * i + k);
export const isUp = (state: JournalState, i: number): boolean => state.node(i).life === Life.up;

export const partitionOf = (k: number): number => k % 2;
export const ownerOf = (state: JournalState, k: number): number => state.partition(partitionOf(k)).owner;

export function append(to: JournalState, record: number, word: number, before: number): void {
  Object.assign(to.row(to.journal.end), { record, word, before });
  to.journal.end++;
}

/** Whether the leader has read the shutdown marker of this stop. Without `stop`, any shutdown marker counts. */
export function hasClosingRow(state: JournalState, stop?: number): boolean {
  for (let n = 0; n < state.journal.read && n < state.journal.end; n++) {
    const { record, word } = state.row(n);
    if (record === CLOSING && (stop === undefined || word === stop)) return true;
  }
  return false;
}
