/**
 * Turns CSV into one JSON object per task, for `vouch produce --id COLUMN`. `input.ts` feeds it the text in pieces.
 *
 * The input is usually an export of a spreadsheet or a database shell, so it is rarely clean:
 *
 *     Refunds of March        a title: skipped, with a message
 *     id;cents                the header
 *     ---;-----               a ruled line: skipped, with a message
 *     order-1;500             the task {"id":"order-1","cents":"500"}
 *     (1 row)                 a footer: skipped; another task may only follow after a new header
 *
 * Neither the separator nor the header's line is given. `findHeader` parses the first lines with each possible
 * separator, and takes the widest row that has the name of the id column.
 *
 * A task has real effects, so a row that is probably misread stops the command with its line number: for example a row
 * of sums, an id that a spreadsheet has rounded, or an ambiguous number.
 */
import type { ScannedValue } from "../../config/json-scanner.ts";
import { LineError } from "../../util/files/text-file.ts";
import { isFooter, isMissingValue, isRuledLine, joinsRows } from "./csv-artifacts.ts";
import { type CsvRow, CsvRows } from "./csv-rows.ts";
import { type FieldNames, findName, formatNames, quoted } from "./task-object.ts";
import { shellWord } from "../../util/shell.ts";

export interface CsvOptions extends FieldNames {
  /** The columns that are numbers. All others are texts. */
  readonly numbers: readonly string[];
  readonly warn: (message: string) => void;
}

const SEPARATORS = [",", ";", "\t", "|"];
const HEADER_LINE_MAX = 20;
const JSON_NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?(e[+-]?\d+)?$/i;
/** What a spreadsheet makes of a long number: 1.23457E+15. */
const ROUNDED = /^\d([.,]\d+)?E\+\d+$/i;
const SUM = /^((grand |sub)?totals?|sum|summe|gesamt):?$/i;

export class CsvTable {
  /** The options, with the column names spelled as in the header. */
  readonly #options: CsvOptions;
  readonly #separator: string;
  readonly #rows: CsvRows;
  readonly #headerLine: number;
  /** The column names, without the empty cells at the header's end. */
  readonly #names: readonly string[];
  /** True if the header is quoted. A program that quotes its header also escapes the quotes in its cells. */
  readonly #quotesCells: boolean;
  /** The subjects of the warnings that were already printed. */
  readonly #warnedSubjects = new Set<string>();
  /** The line of the footer that has ended the table; 0 within a table. */
  #footerLine = 0;
  #isFirst = true;

  /**
   * `head` is the beginning of the input. It is only searched for the header, so pass it to `scan` too.
   * @throws LineError
   */
  constructor(head: string, options: CsvOptions) {
    const { separator, header } = findHeader(head, options.idField);
    const names = header.cells.slice(0, header.cells.findLastIndex((name) => name !== "") + 1);
    const twice = names.find((name, index) => name !== "" && names.indexOf(name) < index);
    if (twice !== undefined) throw new LineError(header.line, `expected each column once, got ${quoted(twice)} twice`);
    const column = (flag: string, wanted: string): string => {
      const name = findName(names, wanted);
      if (name === undefined) throw new LineError(header.line, noColumn(flag, wanted, names));
      return name;
    };
    this.#options = {
      idField: column("--id", options.idField),
      keyField: options.keyField === "" ? "" : column("--key", options.keyField),
      numbers: options.numbers.map((name) => column("--numbers", name)),
      warn: options.warn,
    };
    this.#quotesCells = head
      .split(/\r\n?|\n/, header.line)
      .at(-1)!
      .includes(`"${this.#options.idField}"`);
    this.#separator = separator;
    this.#rows = new CsvRows(separator);
    this.#headerLine = header.line;
    this.#names = names;
  }

  scan(piece: string): Generator<ScannedValue> {
    return this.#objects(this.#rows.scan(piece));
  }

  end(): Generator<ScannedValue> {
    return this.#objects(this.#rows.end());
  }

  *#objects(rows: Iterable<CsvRow>): Generator<ScannedValue> {
    for (const row of rows) if (this.#isTask(row)) yield { text: this.#rowToJson(row), line: row.line };
  }

  #isTask(row: CsvRow): boolean {
    const { cells, line } = row;
    const { warn } = this.#options;
    const text = cells.join(this.#separator);
    if (countFilledCells(row) === 0 || /^sep=.?$/i.test(text)) return false;
    if (text.startsWith("-[ RECORD "))
      throw new LineError(line, "expected a table, got psql's expanded display; export with psql --csv");
    if (line < this.#headerLine) warn(`line ${line} stands above the header, and is left out`);
    else if (this.#isHeader(cells)) this.#footerLine = 0;
    else if (isRuledLine(cells)) warn(`line ${line} only draws a line, and is left out`);
    else if (cells.length === 1 && isFooter(text)) {
      warn(`line ${line} is the footer ${quoted(text)}, and is left out`);
      this.#footerLine = line;
    } else if (this.#footerLine === 0) return true;
    else
      throw new LineError(line, `expected the end after the footer in line ${this.#footerLine}, got ${quoted(text)}`);
    return false;
  }

  /**
   * Concatenated files repeat their header. With a single column the case must match, because `ID` could be a task id.
   */
  #isHeader(cells: readonly string[]): boolean {
    const names = this.#names;
    if (names.length === 1) return cells[0] === names[0];
    return names.every((name, index) => cells[index]?.toLowerCase() === name.toLowerCase());
  }

  #checkQuotes({ cells, line }: CsvRow): void {
    const names = this.#names;
    const separator = this.#separator;
    const joins = joinsRows(cells, {
      separator,
      columns: names.length,
      idColumn: names.indexOf(this.#options.idField),
    });
    if (joins === "no" || this.#quotesCells) return;
    const quote = `a quote that closes only in line ${line + cells.join("").split("\n").length - 1}`;
    if (joins === "possibly") return this.#warnOnce("quote", `line ${line} has ${quote}; these lines are one task`);
    const advice = "export with quotes around all cells and the header, or as JSON";
    throw new LineError(line, `expected one row, got ${quote}, which looks like a row of its own; ${advice}`);
  }

  /** Refuses an id or a key that was rounded or is a missing value, because different tasks would share it. */
  #checkCell(name: string, cell: string, line: number): void {
    const { idField, keyField, numbers } = this.#options;
    const role = name === idField ? "id" : name === keyField ? "key" : null;
    if (role !== null && ROUNDED.test(cell))
      throw new LineError(line, `the ${role} ${cell} was rounded by a spreadsheet; format its column as text`);
    if (!isMissingValue(cell)) return;
    if (role !== null)
      throw new LineError(line, `expected the task's ${role}, got ${quoted(cell)}, which stands for a missing value`);
    if (!numbers.includes(name))
      this.#warnOnce(
        `column ${name}`,
        `line ${line}: ${quoted(cell)} in ${quoted(name)} is sent as a text, not as null`,
      );
  }

  #warnOnce(subject: string, message: string): void {
    if (!this.#warnedSubjects.has(subject)) this.#options.warn(message);
    this.#warnedSubjects.add(subject);
  }

  #rowToJson({ cells, line }: CsvRow): string {
    const names = this.#names;
    const { idField, numbers, warn } = this.#options;
    const refusal = (why: string): LineError => new LineError(line, why);
    this.#checkQuotes({ cells, line });
    if (cells.length < names.length || cells.slice(names.length).some((cell) => cell !== "")) {
      const hint = cells.length < names.length ? "" : `; a cell with ${quoted(this.#separator)} needs double quotes`;
      throw refusal(`expected ${names.length} cells, as in line ${this.#headerLine}, got ${cells.length}${hint}`);
    }
    if (names.length > 1 && names.every((name) => findName(cells, name) !== undefined))
      throw refusal(`expected a task, got a header with another order than in line ${this.#headerLine}`);
    const id = cells[names.indexOf(idField)]!;
    if (SUM.test(id)) throw refusal(`expected a task, got a row of sums (${quoted(id)}); delete it`);
    const members = names.flatMap((name, index) => {
      const cell = cells[index]!;
      if (name === "" && cell === "") return [];
      if (name === "") throw refusal(`column ${index + 1} has a value, but no name in line ${this.#headerLine}`);
      this.#checkCell(name, cell, line);
      if (numbers.includes(name) && ROUNDED.test(cell))
        throw refusal(`${quoted(name)}: a spreadsheet may have rounded ${cell}; format its column as a plain number`);
      const value = numbers.includes(name) ? parseNumber(cell, this.#separator) : JSON.stringify(cell);
      if (value === null)
        throw refusal(`${quoted(name)}: expected a number such as 1234 or 1234.5, got ${quoted(cell)}`);
      return `${JSON.stringify(name)}:${value}`;
    });
    if (this.#isFirst && numbers.length === 0) {
      const numeric = names.filter((name, index) => name !== idField && JSON_NUMBER.test(cells[index]!));
      if (numeric.length > 0)
        warn(`all cells are sent as texts; for numbers, give --numbers ${shellWord(numeric.join(","))}`);
    }
    this.#isFirst = false;
    return `{${members.join(",")}}`;
  }
}

function countFilledCells({ cells }: CsvRow): number {
  return cells.filter((cell) => cell !== "").length;
}

/** Tries each separator, and returns the widest row that has the id column. Among equals, the exact spelling wins. */
function findHeader(head: string, idField: string): { readonly separator: string; readonly header: CsvRow } {
  const readings = SEPARATORS.map((separator) => ({ separator, ...firstRows(head, separator) }));
  const hasId = ({ cells }: CsvRow): boolean => findName(cells, idField) !== undefined;
  const headersBy = (fits: (row: CsvRow) => boolean): { separator: string; header: CsvRow }[] =>
    readings.flatMap(({ separator, rows }) => {
      // A title that is just the name of the id column must not be taken for the header below it.
      const isTitle = (row: CsvRow, next?: CsvRow): boolean =>
        next !== undefined && countFilledCells(row) === 1 && countFilledCells(next) > 1 && fits(next);
      const header = rows.find((row, index) => fits(row) && !isTitle(row, rows[index + 1]));
      if (header === undefined) return [];
      // Rows above the header must be narrower than it. A row that is as wide may be a task, which would be lost.
      const titles = rows.filter(({ cells, line }) => line < header.line && !/^sep=/i.test(cells[0]!));
      return titles.every((row) => countFilledCells(row) < countFilledCells(header)) ? [{ separator, header }] : [];
    });
  const [best] = [...headersBy(({ cells }) => cells.includes(idField)), ...headersBy(hasId)].sort(
    (a, b) => b.header.cells.length - a.header.cells.length,
  );
  if (best !== undefined) return best;
  const rows = readings.flatMap((reading) => reading.rows);
  const [widest] = rows.sort((a, b) => countFilledCells(b) - countFilledCells(a) || a.line - b.line);
  if (widest === undefined) throw readings[0]!.fault ?? new LineError(1, noColumn("--id", idField, []));
  if (!rows.some(hasId)) throw new LineError(widest.line, noColumn("--id", idField, widest.cells));
  throw new LineError(widest.line, "expected the header or a title, got a full row above the header");
}

/** Parses the first lines with one separator. A wrong separator can cause a syntax error, so errors are returned. */
function firstRows(head: string, separator: string): { readonly rows: CsvRow[]; readonly fault: LineError | null } {
  const rows: CsvRow[] = [];
  try {
    for (const row of new CsvRows(separator).scan(`${head}\n`)) {
      if (row.line > HEADER_LINE_MAX) break;
      if (countFilledCells(row) > 0 && !isRuledLine(row.cells)) rows.push(row);
    }
  } catch (error) {
    if (!(error instanceof LineError)) throw error;
    return { rows, fault: error };
  }
  return { rows, fault: null };
}

function noColumn(flag: string, name: string, names: readonly string[]): string {
  return `expected a header with the column ${quoted(name)} (${flag}), got ${formatNames(names)}`;
}

/**
 * Converts a cell such as `1.234,50` to a JSON number, keeping all digits. An empty cell gives the JSON text "null".
 * Returns null if the cell is no number, or is ambiguous.
 */
function parseNumber(cell: string, separator: string): string | null {
  if (cell === "") return "null";
  // In 1,234 the comma may be decimal or separate thousands. 1.234 is as ambiguous, unless commas separate the cells.
  if (/^[+-]?[1-9]\d{0,2}[.,]\d{3}$/.test(cell) && (separator !== "," || cell.includes(","))) return null;
  const grouped = /^([+-]?[1-9]\d{0,2}([.,' \u00a0\u202f])\d{3}(?:\2\d{3})*)((?!\2)[.,]\d+)?$/.exec(cell);
  const plain =
    grouped === null || JSON_NUMBER.test(cell) ? cell : grouped[1]!.replaceAll(grouped[2]!, "") + (grouped[3] ?? "");
  const number = plain.replace(",", ".").replace(/^\+(?=\d)/, "");
  return JSON_NUMBER.test(number) ? number : null;
}
