/** Reads customers from a CSV file as people save it. What cannot be read without a guess gets a message. */
import { isUtf8 } from "node:buffer";
import { type Info, parse } from "csv-parse/sync";

/** `line` is where the row begins in the file, from 1. */
export type Row = { line: number; email: string; name: string } | { line: number; error: string };

interface Header {
  /** The line in which it ends. A title can stand above it, and a cell can have several lines. */
  readonly lastLine: number;
  readonly delimiter: string;
  readonly columns: readonly string[];
  /** A program that quotes every cell of its header also escapes the quotes in its rows. */
  readonly isQuoted: boolean;
}

interface Parsed {
  readonly record: string[];
  readonly info: Info;
}

const COLUMNS = ["email", "name"];
const DELIMITERS = [",", ";", "\t", "|"];
const ENCODING_OF_MARK: Record<string, "utf-16le" | "utf-16be"> = { fffe: "utf-16le", feff: "utf-16be" };
const HEADER_LINE_MAX = 20;

/** Throws if the file as a whole is unreadable. A broken quote counts as that, because it can swallow other rows. */
export function readRows(bytes: Uint8Array): Row[] {
  const lines = decodeLines(bytes);
  const header = findHeader(lines);
  const { lastLine, delimiter, columns } = header;
  // The title and the header become empty lines, so that the parser's line numbers are those of the file.
  const text = lines.fill("", 0, lastLine).join("\n");
  const options = { delimiter, trim: true, relax_column_count: true, skip_records_with_empty_values: true, info: true };
  return (parse(text, options) as unknown as Parsed[]).flatMap(({ record, info }) => {
    const line = info.lines - record.join("").split("\n").length + 1;
    if (isHeader(record) || columnName(record[columns.indexOf("email")] ?? "") === "email") {
      // Files that were joined have their header again.
      const [expected, got] = [columns, record.map(columnName)].map((names) => names.join().replace(/,+$/, ""));
      if (got === expected) return [];
      throw new Error(
        `line ${line}: expected the columns ${expected}, got a header with ${got}. Import each file alone`,
      );
    }
    if (line < info.lines && !header.isQuoted && joinsRows(record, header))
      throw new Error(`line ${line}: expected one row, got a quote that closes only in the row of line ${info.lines}`);
    return toRow(record, columns, line);
  });
}

function decodeLines(bytes: Uint8Array): string[] {
  const utf16 = ENCODING_OF_MARK[bytes.subarray(0, 2).toHex()];
  const utf8 = utf16 ? Buffer.from(new TextDecoder(utf16, { fatal: true }).decode(bytes)) : Buffer.from(bytes);
  // Latin-1 keeps every byte, so that each line can be tested alone.
  const lines = utf8.toString("latin1").split(/\r\n|\r|\n/);
  return lines.map((text, index) => {
    const line = Buffer.from(text, "latin1");
    if (isUtf8(line) && !line.includes(0)) return line.toString().replace(/^\uFEFF/, "");
    throw new Error(`line ${index + 1}: expected text in UTF-8, got other bytes. Save the file as "CSV UTF-8"`);
  });
}

function findHeader(lines: readonly string[]): Header {
  for (const [index, line] of lines.slice(0, HEADER_LINE_MAX).entries()) {
    for (const delimiter of DELIMITERS) {
      const text = lines.slice(index, index + HEADER_LINE_MAX).join("\n");
      const cells = parseFirstRow(text, delimiter);
      if (!isHeader(cells) || cells.some((cell) => /\n.*\S@/.test(cell))) continue; // a stray quote took a customer
      const lastLine = index + cells.join("").split("\n").length;
      const isQuoted = text.startsWith(cells.map((cell) => `"${cell}"`).join(delimiter));
      return { lastLine, delimiter, columns: cells.map(columnName), isQuoted };
    }
    if (line.includes("@")) break; // this may be a customer, who must not be skipped as a title
  }
  const got = JSON.stringify(lines[0]!.slice(0, 80));
  throw new Error(`expected a header with one column "email" and one "name" above the first address, got ${got}`);
}

function parseFirstRow(text: string, delimiter: string): string[] {
  try {
    return parse(text, { delimiter, trim: true, to: 1 })[0] ?? [];
  } catch {
    return []; // a title need not be CSV, and the delimiter is only a guess
  }
}

/**
 * Two stray quotes, as in `a@example.org,"Ann` and `b@example.org,Bob"`, make one cell of all between them. Unlike the
 * lines of a postal address, its lines then have customers of their own, or the exact shape of rows.
 */
function joinsRows(cells: readonly string[], { delimiter, columns }: Header): boolean {
  const lines = cells
    .join(delimiter)
    .split("\n")
    .map((line) => line.split(delimiter));
  const isCustomer = (line: string[]) =>
    line.length > 1 && /^\s*\S+@\S+\s*$/.test(line[columns.indexOf("email")] ?? "");
  const isRow = (line: string[]) => line.length === columns.length && !line.some((cell) => cell.startsWith(" "));
  return lines.filter(isCustomer).length > 1 || lines.every(isRow);
}

function isHeader(cells: readonly string[]): boolean {
  const names = cells.map(columnName);
  return COLUMNS.every((column) => names.filter((name) => name === column).length === 1);
}

/** "E-Mail " becomes "email". */
function columnName(cell: string): string {
  return cell.toLowerCase().replace(/[\s_-]/g, "");
}

function toRow(cells: readonly string[], columns: readonly string[], line: number): Row {
  // Without quotes, `Doe, Jane` is two cells. Empty cells at the end are harmless, unless `Jane` could have
  // moved into a column that is not imported.
  const width = columns.findLastIndex((name) => name !== "") + 1;
  const mayHaveShifted = width > COLUMNS.length && cells.length > columns.length;
  if (mayHaveShifted || cells.slice(width).some((cell) => cell !== ""))
    return { line, error: `expected ${width} cells, got ${cells.length}. A text with the separator needs quotes` };
  const cell = (name: string): string => cells[columns.indexOf(name)]?.trim() ?? "";
  return { line, email: cell("email"), name: cell("name") };
}
