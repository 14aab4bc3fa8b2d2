/**
 * A streaming CSV parser for `vouch produce`: RFC 4180, with any line ends, and with spaces around cells. We do not use
 * the package `csv-parse`: it takes twice the time, and its `max_record_size` does not limit a row of empty cells.
 */
import { VALUE_LENGTH_MAX } from "../../config/json-scanner.ts";
import { LineError } from "../../util/files/text-file.ts";

/** As many as a sheet of Excel has. */
const COLUMNS_MAX = 16_384;

export interface CsvRow {
  readonly cells: readonly string[];
  readonly line: number;
}

/** `="007"` is the form in which Excel keeps leading zeros. The cell's value is the text within the quotes. */
const EXCEL_TEXT = /^="([^"]*)"$/;

export class CsvRows {
  readonly #separator: string;
  readonly #special: RegExp;
  /**
   * - "plain": not within quotes.
   * - "quoted": within quotes.
   * - "quote": the last character was a quote within quotes. It ends the cell, unless another quote follows.
   * - "closed": white space has followed the closing quote. Only a separator or a line end may come next.
   */
  #state: "plain" | "quoted" | "quote" | "closed" = "plain";
  #cell = "";
  /** True while the cell has only white space, so that a quote still opens it. */
  #isBlank = true;
  #cells: string[] = [];
  /** The characters of the current row so far. */
  #length = 0;
  #line = 1;
  /** The line in which the current row began. */
  #firstLine = 1;
  /** True if the last character was "\r". A "\n" then belongs to the same line end. */
  #afterReturn = false;

  constructor(separator: string) {
    this.#separator = separator;
    this.#special = new RegExp(`["\\r\\n${separator}]`, "g");
  }

  /** Yields the rows that this piece of text completes. @throws LineError, after the rows before the error */
  *scan(piece: string): Generator<CsvRow> {
    for (let from = 0; from < piece.length;) {
      this.#special.lastIndex = from;
      const to = this.#special.test(piece) ? this.#special.lastIndex - 1 : piece.length;
      this.#length += to - from + 1;
      if (this.#length > VALUE_LENGTH_MAX) throw this.#tooLong();
      if (to > from) this.#takeText(piece.slice(from, to));
      const row = to < piece.length ? this.#takeSpecial(piece[to]!) : null;
      if (row !== null) yield row;
      from = to + 1;
    }
  }

  *end(): Generator<CsvRow> {
    if (this.#state === "quoted") throw new LineError(this.#firstLine, "expected a closing quote before the end");
    yield this.#endRow();
  }

  #takeText(text: string): void {
    this.#afterReturn = false;
    // DOS marks the end of a file with Ctrl-Z.
    if (text === "\x1a" && this.#state === "plain" && this.#isBlank) return;
    const isBlank = text.trim() === "";
    if (this.#state === "plain" || this.#state === "quoted") this.#cell += text;
    else if (isBlank) this.#state = "closed";
    else throw this.#afterQuote();
    this.#isBlank &&= isBlank;
  }

  #takeSpecial(character: string): CsvRow | null {
    const isSecondHalf = character === "\n" && this.#afterReturn;
    this.#afterReturn = character === "\r";
    if (isSecondHalf) return null;
    const endsLine = character === "\n" || character === "\r";
    if (endsLine) this.#line++;
    if (character === '"') this.#takeQuote();
    // Line ends within quotes become "\n", so that a task has the same payload whichever system has saved the file.
    else if (this.#state === "quoted") this.#cell += endsLine ? "\n" : character;
    else if (endsLine) return this.#endRow();
    else this.#endCell();
    return null;
  }

  #takeQuote(): void {
    if (this.#state === "closed") throw this.#afterQuote();
    if (this.#state === "quoted") this.#state = "quote";
    else if (this.#state === "quote") {
      this.#state = "quoted";
      this.#cell = `${this.#cell}"`;
    } else if (this.#isBlank) {
      this.#state = "quoted";
      this.#cell = "";
    } else this.#cell += '"';
  }

  #endCell(): void {
    const cell = this.#state === "plain" ? this.#cell.trim() : this.#cell;
    if (this.#cells.push(EXCEL_TEXT.exec(cell)?.[1] ?? cell) > COLUMNS_MAX)
      throw new LineError(this.#firstLine, `expected at most ${COLUMNS_MAX} columns, got more`);
    this.#state = "plain";
    this.#cell = "";
    this.#isBlank = true;
  }

  #endRow(): CsvRow {
    this.#endCell();
    const row = { cells: this.#cells, line: this.#firstLine };
    this.#cells = [];
    this.#length = 0;
    this.#firstLine = this.#line;
    return row;
  }

  #afterQuote(): LineError {
    const separator = JSON.stringify(this.#separator);
    return new LineError(this.#line, `expected ${separator} after a closing quote; write a quote within quotes as ""`);
  }

  #tooLong(): LineError {
    const hint = this.#state === "quoted" ? "; is a closing quote missing?" : "";
    return new LineError(this.#firstLine, `expected a row of at most ${VALUE_LENGTH_MAX} characters, got more${hint}`);
  }
}
