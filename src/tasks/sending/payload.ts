/** Writes a payload as JSON. Refuses what `JSON.stringify` would silently change or leave out. */
import { asDigits, isRawNumber } from "../../util/exact-numbers.ts";
import { isJsonObject, kindOf, shown } from "../../util/values.ts";
import { badInput } from "./send-error.ts";

export const TASK_BYTES_MAX = 1_000_000;
const DEPTH_MAX = 500;
const PATH_SHOWN_MAX = 12;
/** From here on, JSON has an exponent, and nobody takes the number for an exact integer. */
const PRINTED_AS_INTEGER_MAX = 1e21;

/** The state of the validation, which visits each value of the payload. `path` leads to the present one. */
interface Walk {
  readonly path: (string | number)[];
  readonly parents: unknown[];
  values: number;
  hasBigInt: boolean;
}

/** A property whose value is undefined is left out, as an optional one is. @throws SendError */
export function encodeJsonPayload(payload: unknown, name: string): string {
  const walk: Walk = { path: [name], parents: [], values: 0, hasBigInt: false };
  check(payload, walk);
  return JSON.stringify(payload, walk.hasBigInt ? (_, value: unknown) => asDigits(value) : undefined);
}

function check(given: unknown, walk: Walk): void {
  // A small payload that refers to the same objects many times can expand to a huge JSON text.
  if (++walk.values > TASK_BYTES_MAX) throw badInput(String(walk.path[0]), `at most ${TASK_BYTES_MAX} bytes`, "more");
  const value = applyToJson(given, walk);
  if (value === null || typeof value === "string" || typeof value === "boolean") return;
  if (typeof value === "number") {
    if (!Number.isFinite(value)) throw invalidValue(walk, "a finite number", shown(value));
    if (Math.abs(value) > Number.MAX_SAFE_INTEGER && Math.abs(value) < PRINTED_AS_INTEGER_MAX)
      throw invalidValue(walk, "an integer that a number holds exactly", `${value}; send its digits as a text`);
    return;
  }
  walk.hasBigInt ||= typeof value === "bigint";
  if (typeof value === "bigint" || isRawNumber(value)) return;
  if (!Array.isArray(value) && !isJsonObject(value))
    throw invalidValue(walk, "a JSON value", shown(value) + adviceFor(value));
  if (walk.parents.includes(value)) throw invalidValue(walk, "a JSON value", "an object that contains itself");
  if (walk.parents.push(value) > DEPTH_MAX) throw invalidValue(walk, `at most ${DEPTH_MAX} levels`, "more");
  if (Array.isArray(value)) for (let index = 0; index < value.length; index++) checkAt(index, value[index], walk);
  else for (const name of Object.keys(value)) if (value[name] !== undefined) checkAt(name, value[name], walk);
  walk.parents.pop();
}

function checkAt(step: string | number, value: unknown, walk: Walk): void {
  walk.path.push(step);
  check(value, walk);
  walk.path.pop();
}

/**
 * Applies the value's `toJSON`, as `JSON.stringify` will. Bytes and invalid dates are exempt, and are refused: their
 * `toJSON` would silently make an object or null of them.
 */
function applyToJson(value: unknown, walk: Walk): unknown {
  if ((typeof value !== "object" && typeof value !== "bigint") || value === null) return value;
  const { toJSON } = value as { readonly toJSON?: unknown };
  if (typeof toJSON !== "function" || ArrayBuffer.isView(value)) return value;
  if (kindOf(value) === "Date" && Number.isNaN(Number(value))) throw invalidValue(walk, "a JSON value", shown(value));
  return toJSON.call(value, "");
}

function adviceFor(value: unknown): string {
  if (ArrayBuffer.isView(value)) return "; send it in base64";
  return kindOf(value) === "Promise" ? "; is an await missing?" : "";
}

function invalidValue({ path: [name, ...steps] }: Walk, expected: string, got: string): Error {
  const texts = steps
    .slice(0, PATH_SHOWN_MAX)
    .map((step) =>
      typeof step === "string" && /^[A-Za-z_$][\w$]{0,79}$/.test(step) ? `.${step}` : `[${shown(step)}]`,
    );
  return badInput(`${name}${texts.join("")}${steps.length > PATH_SHOWN_MAX ? "…" : ""}`, expected, got);
}
