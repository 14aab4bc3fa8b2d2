/**
 * The journal's column `notes`: details about a task that do not fit the numeric columns, such as the errors of its
 * failed attempts. No decision about a task depends on it. So it is decoded only when an operator looks at a task, or
 * a task has died. A note that is damaged or does not fit into the record is left out.
 */
import { MOVE_REASONS, namesOperator, type RowNote } from "../../../core/protocol/runs.ts";
import { parseTrigger } from "../../../core/protocol/operator.ts";
import { isCount, isOneOf, isText, listOf, orAbsent, tupleOf } from "../../../util/shapes.ts";
import { isTime } from "./stored-value.ts";

interface Line extends RowNote {
  /** The indexes of the rows that have this note: the first and the last of each range. */
  readonly rows: [first: number, last: number][];
}

/** The last line of a column that has lost follow-ups. It applies to the rows that have no line of their own. */
const OTHER_ROWS = JSON.stringify({ rows: [[0, 2 ** 20]], mayLackSent: true } satisfies Line);

/** Caches the parsed lines of each column, because a search can ask for each row of a record. */
const parsed = new WeakMap<Uint8Array, readonly Line[]>();

/** Writes one line of JSON for all rows with an equal note. `notes` is keyed by row index, in rising order. */
export function packNotes(notes: ReadonlyMap<number, RowNote>): Uint8Array {
  const lines = new Map<string, Line>();
  for (const [row, note] of notes) {
    const { rows } = lines.getOrInsertComputed(JSON.stringify(note), () => ({ rows: [], ...note }));
    const range = rows.at(-1);
    if (range?.[1] === row - 1) range[1] = row;
    else rows.push([row, row]);
  }
  return Buffer.from([...lines.values()].map((line) => `${JSON.stringify(line)}\n`).join(""));
}

/** Leaves notes out until the columns of one record fit into `bytes`. Those that name an operator are the last to go. */
export function truncateNotes(columns: readonly Uint8Array[], bytes: number): readonly Uint8Array[] {
  let excess = columns.reduce((sum, { length }) => sum + length, -bytes);
  if (excess <= 0) return columns;
  const kept = columns.map((column) => new TextDecoder().decode(column).split("\n").slice(0, -1));
  const lacksSent = new Set<string[]>();
  for (const sparesOperators of [true, false])
    for (const lines of kept.toReversed())
      for (let i = lines.length - 1; i >= 0 && excess > 0; i--) {
        if (sparesOperators && parseLine(lines[i]!).some(namesOperator)) continue;
        const [dropped = ""] = lines.splice(i, 1);
        excess -= Buffer.byteLength(dropped) + 1;
        if (lacksSent.has(lines) || !parseLine(dropped).some((line) => line.sent ?? line.mayLackSent)) continue;
        lacksSent.add(lines);
        excess += OTHER_ROWS.length + 1;
      }
  for (const lines of lacksSent) lines.push(OTHER_ROWS);
  return kept.map((lines) => Buffer.from(lines.map((line) => `${line}\n`).join("")));
}

export function noteAt(column: Uint8Array | undefined, row: number): RowNote | undefined {
  return linesOf(column).find(({ rows }) => rows.some(([first, last]) => first <= row && row <= last));
}

/** Returns `noteAt` of each of `count` rows, in one pass. */
export function notesByRow(column: Uint8Array | undefined, count: number): readonly (RowNote | undefined)[] {
  const notes = Array.from<RowNote | undefined>({ length: count });
  // The first line that has a row counts.
  for (const line of linesOf(column).toReversed())
    for (const [first, last] of line.rows) notes.fill(line, first, last + 1);
  return notes;
}

function linesOf(column: Uint8Array | undefined): readonly Line[] {
  if (column === undefined) return [];
  return parsed.getOrInsertComputed(column, () => new TextDecoder().decode(column).split("\n").flatMap(parseLine));
}

const isMove = tupleOf(isOneOf(...MOVE_REASONS), orAbsent(isTime));
const isPosition = tupleOf(isCount, isCount);
const areRanges = listOf(tupleOf(isCount, isCount));
const areCalls = listOf(tupleOf(isTime, isCount, isCount, isText, isText));
const areSends = listOf(tupleOf(isText, isText, orAbsent(isText)));

/** Returns the line as a list of one, or an empty list if it is damaged. */
function parseLine(text: string): Line[] {
  try {
    const { moved, trigger, letter, origin, ...rest } = JSON.parse(text) as Line;
    // A later release may have a reason that this one does not know.
    const line: Line = {
      ...rest,
      ...(moved && isMove(moved) && { moved }),
      ...(trigger && { trigger: parseTrigger(trigger) }),
      ...(Array.isArray(letter) && letter.length === 3 && letter.every(isCount) && { letter }),
      ...(origin && isPosition(origin) && { origin }),
    };
    const { rows, calls = [], sent = [], abortedBy = "", abortedWhy = "", heldBack } = line;
    const operators = [line.takenBack, line.stopped, line.cancelled];
    const texts = [abortedBy, abortedWhy, ...operators.flatMap((each) => (each ? [each.by, each.why ?? ""] : []))];
    const isWhole = areRanges(rows) && areCalls(calls) && areSends(sent) && texts.every(isText);
    return isWhole && isCount(heldBack ?? 0) ? [line] : [];
  } catch {
    return [];
  }
}
