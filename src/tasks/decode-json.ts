import { notUtf8, REPLACEMENT, utf8Of, withoutByteOrderMark } from "../support/utf8.ts";
import type { TaskRecord } from "../task-log/task-log.ts";

const NO_BYTES = new Uint8Array(0);
const MAY_BE_LARGE = /\d{16}/;
const INTEGER = /^-?\d+$/;

export function decodeJson(record: TaskRecord): unknown {
  const text = textOf(record);
  if (text === "") throw new Error("the record has no value; to work without one, set `decode`");
  try {
    return MAY_BE_LARGE.test(text) ? JSON.parse(text, refuseLarge) : JSON.parse(text);
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw new Error(`the value is not JSON (${error.message}); for another format, set \`decode\``, { cause: error });
  }
}

function textOf(record: TaskRecord): string {
  const quick = record.valueText?.();
  if (quick !== undefined && !quick.includes(REPLACEMENT)) return quick;
  const bytes = record.value ?? NO_BYTES;
  const text = utf8Of(bytes);
  if (text === null) throw new Error(`the value is not JSON: ${notUtf8(bytes)}; for another format, set \`decode\``);
  return withoutByteOrderMark(text);
}

/** A JavaScript number holds only 53 bits. A larger integer, such as an account number, would silently change. */
function refuseLarge(key: string, value: unknown, context?: { readonly source?: string }): unknown {
  if (typeof value !== "number" || Number.isSafeInteger(value)) return value;
  const source = context?.source ?? "";
  if (!INTEGER.test(source)) return value;
  const field = key === "" ? "the value" : `the field "${key}"`;
  throw new RangeError(
    `${field} is ${source}, which a number cannot hold exactly; read it with \`decode\`, or send it as a text`,
  );
}
