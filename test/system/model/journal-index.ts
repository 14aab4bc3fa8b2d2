import {
  append,
  CLOSING,
  Committed,
  copyOf,
  hasClosingRow,
  isUp,
  type JournalState,
  nodes,
  NOTHING_MISSING,
  partitionOf,
  partitions,
  Phase,
  Status,
  type Turn,
  Word,
} from "./journal-state.ts";

/** The leader reads the journal into its index, and the watermark follows the index. */
export function indexMoves(turn: Turn): void {
  const { rules, from, moves, records } = turn;
  const { end, read, complete } = from.journal;
  if (read < end) {
    moves.step("the leader reads a row", (to) => {
      const { record: k, word } = from.row(read);
      followRow(turn, to);
      if (k === CLOSING) return;
      const record = to.record(k);
      if (word >= record.known || !rules.j3StrongestWord) record.known = word;
      if (!rules.j8RecordsNotPositions) record.rowAt = read + 1;
    });
  }
  if (read > end) moves.step("the journal is shorter: the leader reads on at its end", (to) => (to.journal.read = end));
  if (!complete && isComplete(turn)) moves.step("the leader's index is complete", (to) => (to.journal.complete = 1));
  for (const k of records) {
    if (from.record(k).status !== Status.suspect) continue;
    moves.step(`the leader reads the record of r${k}, which is in doubt`, (to) => (to.record(k).status = Status.free));
  }
  for (const k of records) watermarkMoves(turn, k);
  if (read === end) for (const p of partitions) lostRowMoves(turn, p);
  const { closing } = from.world;
  if (closing && read === end && !hasClosingRow(from, closing)) {
    moves.step("a person gives up what the copied journal lacks", (to) => {
      append(to, CLOSING, closing, 0);
      to.world.forgiven = 1;
    });
  }
}

/** J10: each row names the previous row of its partition. So the leader notices if a row is missing. */
export function followRow({ rules }: Turn, to: JournalState): void {
  const { record, word, before } = to.row(to.journal.read);
  to.journal.read++;
  if (record === CLOSING) {
    if (word === to.world.closing) for (const p of partitions) Object.assign(to.partition(p), { readEnd: 0, lacks: 0 });
    return;
  }
  const partition = to.partition(partitionOf(record));
  if (before === NOTHING_MISSING) partition.lacks = 0;
  else if (before > partition.readEnd && rules.j10RowsNameTheRowBefore) partition.lacks = 1;
  partition.readEnd = to.journal.read;
}

/** J10: whether the leader has read the rows of all committed tasks of partition `p`. */
function isIndexed({ rules, from }: Turn, p: number): boolean {
  const { readEnd, committedEnd, lacks } = from.partition(p);
  return (rules.j10TheRowItself ? readEnd : from.journal.read) >= committedEnd && !lacks;
}

function watermarkMoves(turn: Turn, k: number): void {
  const { rules, from, moves, records } = turn;
  const isDue = (o: number): boolean => from.record(o).committed === Committed.yes && !from.record(o).passed;
  if (!isDue(k) || records.some((o) => o < k && partitionOf(o) === partitionOf(k) && isDue(o))) return;
  // A node reports how a task ended before it reports the commit (R13).
  const isUntold = nodes.some((i) => isUp(from, i) && copyOf(from, i, k).phase === Phase.journaled);
  if (from.record(k).status !== Status.final && isUntold) return;
  if (rules.j4WatermarkWaitsForIndex && !isIndexed(turn, partitionOf(k))) return;
  moves.step(`the watermark passes r${k}`, (to) => {
    Object.assign(to.record(k), { passed: 1, status: Status.absent, holder: 0, dirty: 0, word: Word.none });
  });
}

/** J4, J10 and J11: whether a new leader has read enough of the journal to decide about task ids. */
export function isComplete(turn: Turn): boolean {
  const { rules, from, records } = turn;
  const { end, read, mustRead } = from.journal;
  const { closing } = from.world;
  if (!rules.j4NewLeaderReadsToTheEnd) return true;
  if (read < Math.min(mustRead, end)) return false;
  if (closing && rules.j11ClosingRowIsNeeded) {
    if (!hasClosingRow(from, rules.j11ExactlyThatClosingRow ? closing : undefined)) return false;
  }
  if (!rules.j10NewLeaderComparesCommits) return true;
  return records.every((k) => !from.record(k).passed || isIndexed(turn, partitionOf(k)));
}

/** J10: if the journal has lost rows of partition `p`, the owner writes all rows of the partition again. */
function lostRowMoves(turn: Turn, p: number): void {
  const { rules, bounds, from, moves, records } = turn;
  const done = records.filter((k) => partitionOf(k) === p && from.record(k).committed === Committed.yes);
  if (done.length === 0 || isIndexed(turn, p)) return;
  const writeAgain = (to: JournalState, wordOf: (k: number) => number): void => {
    for (const k of done) append(to, k, wordOf(k), NOTHING_MISSING);
    Object.assign(to.partition(p), { rowsEnd: to.journal.end, committedEnd: to.journal.end });
    for (const k of records) {
      const copy = copyOf(to, from.partition(p).owner, k);
      if (partitionOf(k) === p && copy.phase === Phase.journaled && !from.record(k).committed) copy.phase = Phase.ended;
    }
  };
  if (!bounds.recordsGone && rules.j10LostRowsAreWrittenAgain) {
    moves.step(`the rows of partition ${p} are written again`, (to) => {
      // If the leader's table does not say how the task ended, the index may know only an earlier run that failed. Then
      // the new row says `unknown`, so that the task does not run unchecked.
      writeAgain(to, (k) => from.record(k).word || Math.max(from.record(k).known, Word.unknown));
    });
  }
  if (bounds.recordsGone && rules.j10APersonCanForget) {
    moves.step(`a person gives up the lost rows of partition ${p}`, (to) => {
      writeAgain(to, () => Word.forgotten);
      to.world.forgiven = 1;
    });
  }
}
