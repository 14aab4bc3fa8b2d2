/** Reads customers from a CSV file as people save it. What cannot be read without a guess gets a message. */
import { type Info, parse } from "csv-parse/sync";

/** `line` is where the row begins in the file, from 1. */
export type Row = { line: number; email: string; name: string } | { line: number; error: string };

interface Header {
  /** The number of lines above it, such as a title. */
  readonly index: number;
  readonly delimiter: string;
  readonly columns: readonly string[];
}

const COLUMNS = ["email", "name"];
const DELIMITERS = [",", ";", "\t", "|"];
const ENCODING_OF_MARK: Record<string, Bun.Encoding> = { fffe: "utf-16le", feff: "utf-16be" };
const HEADER_LINE_MAX = 20;

/** Throws if the file as a whole is unreadable. A broken quote counts as that, because it can swallow other rows. */
export function readRows(bytes: Uint8Array): Row[] {
  const lines = decodeLines(bytes);
  const { index, delimiter, columns } = findHeader(lines);
  // The title and the header become empty lines, so that the parser's line numbers are those of the file.
  const text = lines.fill("", 0, index + 1).join("\n");
  const options = { delimiter, trim: true, relax_column_count: true, skip_records_with_empty_values: true, info: true };
  const records = parse(text, options) as unknown as { record: string[]; info: Info }[];
  return records
    .filter(({ record }) => !isHeader(record)) // files that were joined have it again
    .map(({ record, info }) => toRow(record, columns, info.lines - record.join("").split("\n").length + 1));
}

function decodeLines(bytes: Uint8Array): string[] {
  const encoding = ENCODING_OF_MARK[bytes.subarray(0, 2).toHex()] ?? "utf-8";
  const lines = new TextDecoder(encoding).decode(bytes).split(/\r\n|\r|\n/);
  const unreadable = lines.findIndex((line) => line.includes("\uFFFD") || line.includes("\0"));
  if (unreadable === -1) return lines;
  throw new Error(`line ${unreadable + 1}: expected text in UTF-8, got other bytes. Save the file as "CSV UTF-8"`);
}

function findHeader(lines: readonly string[]): Header {
  for (const [index, line] of lines.slice(0, HEADER_LINE_MAX).entries()) {
    for (const delimiter of DELIMITERS) {
      const [cells = []] = parse(line, { delimiter, trim: true, skip_records_with_error: true });
      if (isHeader(cells)) return { index, delimiter, columns: cells.map(columnName) };
    }
    if (line.includes("@")) break; // this may be a customer, who must not be skipped as a title
  }
  const got = JSON.stringify(lines[0]!.slice(0, 80));
  throw new Error(`expected a header with one column "email" and one "name" above the first address, got ${got}`);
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
