/**
 * The flags of actions that take a time. They read what `history` and `produce` read, and the request gets a fixed time
 * with its zone.
 */
import { type Option, option } from "../../../config/option.ts";
import { moment, parseFutureMoment, parsePastMoment, text } from "../../../config/option-types.ts";
import { parseTime } from "../../../tasks/records/later.ts";
import { escapedJson } from "../../../util/escape.ts";

/** Whether `15m` lies before now, or after it. */
type Direction = "past" | "future";

export function timeFlag(group: string, description: string): Option<string> {
  return option({ type: text(moment.placeholder, /\S/, "a time"), default: "", group, description, flagOnly: true });
}

/** Reads all times of one command with the same "now", and adds what it cannot read to `violations`. */
export class TimeReader {
  readonly #nowMs = Date.now();
  readonly #violations: string[];

  constructor(violations: string[]) {
    this.#violations = violations;
  }

  toIsoTime(flag: string, given: string, direction: Direction): string {
    const ms = parseMoment(given, this.#nowMs, direction);
    if (ms !== null) return new Date(ms).toISOString();
    const expected = "now, a span such as 15m, or a time such as 2027-01-31T08:00:00Z";
    this.#violations.push(`${flag}: expected ${expected}, got ${escapedJson(given)}`);
    return given;
  }

  /** Refuses `now` and `15m`, which mean another time whenever the command is repeated. */
  requireFixed(flag: string, given: string, why: string): void {
    const ms = parseMoment(given, this.#nowMs, "past");
    if (ms === null || ms === parseMoment(given, 0, "past")) return;
    const example = new Date(ms).toISOString();
    this.#violations.push(`${flag}: expected a fixed time such as ${example}, got ${escapedJson(given)}: ${why}`);
  }
}

/** Actions also take every form of the header `run-at`, which has milliseconds of 12 to 14 digits. */
function parseMoment(given: string, nowMs: number, direction: Direction): number | null {
  const ms = parseTime(given);
  if (!Number.isNaN(ms)) return ms;
  return direction === "past" ? parsePastMoment(given, nowMs) : parseFutureMoment(given, nowMs);
}
