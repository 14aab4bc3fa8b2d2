/**
 * Streams the tasks for `vouch produce` from a file or from standard input: bytes become text, then JSON values or CSV
 * rows, then records. The format is detected from the beginning of the content.
 */
import { createReadStream } from "node:fs";
import { VouchError } from "../../util/errors.ts";
import { JsonScanner, JsonSyntaxError, type ScannedValue } from "../../config/json-scanner.ts";
import { LineError, NOT_UTF8, TextFileDecoder } from "../../util/files/text-file.ts";
import type { OutgoingRecord } from "../../backends/task-log/task-log.ts";
import { type CsvOptions, CsvTable } from "./csv-table.ts";
import { formatNames, parsePlainObject, parseTaskLine, quoted } from "./task-object.ts";

export interface InputOptions extends CsvOptions {
  readonly encoding: string;
  readonly partitions: number;
  /** Returns what is wrong with a task, or "". */
  readonly check: (task: OutgoingRecord, line: number) => string;
}

type Reader = Pick<JsonScanner, "scan" | "end">;

interface ScannedPiece {
  readonly values: Iterable<ScannedValue>;
  readonly isCsv: boolean;
}

/** The header of CSV must end within so many characters. */
const HEAD_LENGTH = 262_144;

export function inputName(path: string): string {
  return path === "-" ? "standard input" : path;
}

/** @throws VouchError "usage" at the first task that cannot be read */
export function readTasks(path: string, options: InputOptions): AsyncGenerator<OutgoingRecord> {
  return parseTasks(readChunks(path), inputName(path), options);
}

export async function* parseTasks(
  chunks: AsyncIterable<Buffer>,
  name: string,
  options: InputOptions,
): AsyncGenerator<OutgoingRecord> {
  const { idField, partitions, check } = options;
  let hasWarned = false;
  try {
    for await (const { values, isCsv } of scanValues(decodeText(chunks, options.encoding), options)) {
      for (const { text, line } of values) {
        const onTaskKeys = (keys: readonly string[]): void => {
          // CSV always needs --id, and "value" or "text" is an ordinary name for a column.
          if (hasWarned || (isCsv && !keys.includes("runAt"))) return;
          hasWarned = true;
          options.warn(`${name}, line ${line}: ${taskKeysWarning(keys)}`);
        };
        const task = idField === "" ? parseTaskLine(text, partitions) : parsePlainObject(text, options, onTaskKeys);
        if (typeof task === "string") throw new LineError(line, task);
        const wrong = check(task, line);
        if (wrong !== "") throw new LineError(line, wrong);
        yield task;
      }
    }
  } catch (error) {
    throw error instanceof LineError ? new VouchError("usage", `${name}, ${faultText(error)}`) : error;
  }
}

function taskKeysWarning(keys: readonly string[]): string {
  const delay = keys.includes("runAt") ? ', and "runAt" does not delay it' : "";
  return `this looks like a task (${formatNames(keys)}), but with --id all of it is the payload${delay}; to send tasks, give JSON objects without --id`;
}

function faultText(error: LineError): string {
  if (error.why === NOT_UTF8) return `${error.message}; to read that, give --encoding windows-1252`;
  if (!(error instanceof JsonSyntaxError)) return error.message;
  const fault = error.line === error.firstLine ? error.why : error.message;
  return `line ${error.firstLine}: expected a JSON object, got no JSON (${fault})`;
}

async function* readChunks(path: string): AsyncGenerator<Buffer> {
  try {
    yield* (path === "-" ? process.stdin : createReadStream(path)) as AsyncIterable<Buffer>;
  } catch (error) {
    throw new VouchError("usage", `${inputName(path)} cannot be read`, { cause: error });
  }
}

async function* decodeText(chunks: AsyncIterable<Buffer>, encoding: string): AsyncGenerator<string> {
  const decoder = new TextFileDecoder(encoding);
  for await (const chunk of chunks) yield* decoder.decode(chunk);
  yield* decoder.decode(null);
}

async function* scanValues(pieces: AsyncIterable<string>, options: CsvOptions): AsyncGenerator<ScannedPiece> {
  // Collect text in `head` until it shows the format.
  let head = "";
  let reader: Reader | null = null;
  const scanned = (values: Iterable<ScannedValue>): ScannedPiece => ({ values, isCsv: reader instanceof CsvTable });
  for await (const piece of pieces) {
    if (reader !== null) yield scanned(reader.scan(piece));
    else {
      head += piece;
      reader = chooseReader(head, head.length >= HEAD_LENGTH, options);
      if (reader !== null) yield scanned(reader.scan(head));
    }
  }
  if (reader === null) yield scanned((reader = chooseReader(head, true, options)!).scan(head));
  yield scanned(reader.end());
}

/** Chooses the parser by the first character after white space and comments. Returns null if more text is needed. */
function chooseReader(head: string, mustDecide: boolean, options: CsvOptions): Reader | null {
  const skipped = head.length - head.replace(/\s+|(?:#|\/\/).*|\/\*[^]*?(?:\*\/|$)/gy, "").length;
  const first = head[skipped];
  // Still undecided: nothing but comments so far, a "/" that may begin one, or CSV, whose header needs the whole head.
  const isUndecided =
    first === undefined || first === "/" || (options.idField !== "" && first !== "{" && first !== "[");
  if (isUndecided && !mustDecide) return null;
  const isBlank = first === undefined && (options.idField === "" || head.trim() === "");
  if (first === "{" || first === "[" || isBlank) {
    if (options.numbers.length > 0) options.warn("--numbers is not used, because the input is not CSV");
    return new JsonScanner({ opensLists: true });
  }
  if (options.idField !== "") return new CsvTable(head, options);
  const line = head.slice(0, skipped).split("\n").length;
  const hint = "for CSV, name the column of the task id with --id FIELD";
  throw new LineError(line, `expected a JSON object or array, got a line that begins with ${quoted(first!)}; ${hint}`);
}
