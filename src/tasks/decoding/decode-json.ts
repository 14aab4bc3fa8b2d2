/** The default `decode` of a task definition: reads the record's value as JSON. Its errors end up in a dead letter. */
import { parseJson } from "../definition/json.ts";
import { notUtf8, REPLACEMENT, decodeUtf8Strictly, withoutByteOrderMark } from "../../util/utf8.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";

const NO_BYTES = new Uint8Array(0);

export function decodeJson(record: TaskRecord): unknown {
  const text = readValueText(record);
  if (text === "") throw new Error("the record has no value; to work without one, set `decode`");
  try {
    return parseJson(text);
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw new Error(`the value is not JSON (${error.message}); for another format, set \`decode\``, { cause: error });
  }
}

function readValueText(record: TaskRecord): string {
  // The fast decoder replaces invalid bytes with U+FFFD. If that character appears, decode again strictly.
  const quick = record.valueText?.();
  if (quick !== undefined && !quick.includes(REPLACEMENT)) return quick;
  const bytes = record.value ?? NO_BYTES;
  const text = decodeUtf8Strictly(bytes);
  if (text === null) throw new Error(`the value is not JSON: ${notUtf8(bytes)}; for another format, set \`decode\``);
  return withoutByteOrderMark(text);
}
