/** Validates the key `schedules` of a task definition, and fills in its defaults. */
import { isUint8Array } from "node:util/types";
import { describeError } from "../../../util/errors.ts";
import { isJsonObject, kindOf, shownField } from "../../../util/values.ts";
import { choiceViolations, unknownKeyViolations } from "../violations.ts";
import { Cron } from "./cron.ts";
import { fromAws } from "./dialects.ts";

export interface ScheduleDefinition {
  /**
   * Minute, hour, day of the month, month and day of the week, such as "0 3 * * *". A sixth field in front is the
   * second.
   */
  readonly cron: string;
  /** A name like "Europe/Berlin". Default: "UTC". */
  readonly timeZone?: string | undefined;
  /** The value of each tick's record: bytes as they are, anything else as JSON. Default: null. */
  readonly payload?: unknown;
  /** The key of each tick's record. With `order: "key"`, a tick then waits until the one before it has ended. */
  readonly key?: string | undefined;
  /** "skip" leaves out a tick while the one before it waits or runs. Default: "allow". */
  readonly overlap?: "allow" | "skip" | undefined;
}

/** A validated `ScheduleDefinition`. All of its fields can be written as JSON. */
export interface Schedule {
  readonly name: string;
  readonly cron: string;
  readonly timeZone: string;
  readonly valueBase64: string;
  readonly key: string | null;
  readonly overlap?: "skip";
}

const KEYS = ["cron", "timeZone", "payload", "key", "overlap"];
const NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/;
const SCHEDULES_MAX = 100;
const CRON_LENGTH_MAX = 200;
const KEY_LENGTH_MAX = 1_000;
/** A tick's record has some more headers, and Kafka takes about 1 MB. */
const PAYLOAD_BYTES_MAX = 900_000;
const CRON = 'five fields (minute, hour, day, month, weekday) such as "0 3 * * *", or six with the second in front';

/** Fills in the defaults. `scheduleViolations(given)` must be empty. */
export function resolveSchedules(given: Readonly<Record<string, ScheduleDefinition>> = {}): readonly Schedule[] {
  return Object.entries(given).map(([name, { cron, timeZone = "UTC", payload, key = null, overlap }]) => {
    return {
      name,
      cron: splitCronFields(cron).join(" "),
      timeZone,
      valueBase64: encodePayload(payload).toString("base64"),
      key,
      ...(overlap === "skip" && { overlap }),
    };
  });
}

export function scheduleViolations(given: unknown): string[] {
  if (given === undefined) return [];
  if (!isJsonObject(given))
    return [`schedules: expected an object like { nightly: { cron: "0 3 * * *" } }, got ${shownField(given)}`];
  const all = Object.entries(given);
  if (all.length > SCHEDULES_MAX) return [`schedules: expected at most ${SCHEDULES_MAX}, got ${all.length}`];
  return all.flatMap(([name, schedule]) => {
    if (!NAME.test(name))
      return `schedules: expected names of 1 to 64 letters, digits, ".", "_" or "-" that begin with a letter or digit, got ${shownField(name)}`;
    if (!isJsonObject(schedule))
      return `schedules.${name}: expected an object like { cron: "0 3 * * *" }, got ${shownField(schedule)}`;
    return [
      ...unknownKeyViolations(": ", schedule, KEYS),
      ...cronViolations(schedule["cron"]),
      ...zoneViolations(schedule["timeZone"]),
      ...payloadViolations(schedule["payload"]),
      ...keyViolations(schedule["key"]),
      ...choiceViolations(".overlap", schedule["overlap"], ["allow", "skip"]),
    ].map((violation) => `schedules.${name}${violation}`);
  });
}

function splitCronFields(cron: string): readonly string[] {
  return cron.trim().split(/\s+/);
}

function cronViolations(cron: unknown): string[] {
  const wrong = (why: string): string[] => [`.cron: expected ${CRON}, got ${shownField(cron)}${why}`];
  if (typeof cron !== "string") return wrong("");
  if (cron.length > CRON_LENGTH_MAX) return wrong(`, which has more than ${CRON_LENGTH_MAX} characters`);
  if (/^\s*(CRON_)?TZ=/.test(cron)) return wrong("; name the zone in timeZone");
  const meant = fromAws(cron);
  if (meant !== null)
    return wrong(`, which ends with a year as in AWS; for these times in every year, write "${meant}"`);
  const fields = splitCronFields(cron);
  if (fields.length !== 5 && fields.length !== 6 && !/^@\w+$/.test(cron.trim())) return wrong("");
  try {
    return new Cron(fields.join(" "), "UTC").after(Date.now()) < Infinity
      ? []
      : wrong(", which names no day that exists");
  } catch (error) {
    return wrong(`: ${describeError(error).replace(/^.*?CronPattern: /, "")}`);
  }
}

/** An abbreviation such as "EST" or "BST" is a fixed offset or another place, and runtimes disagree about it. */
function zoneViolations(zone: unknown): string[] {
  if (zone === undefined || zone === "UTC") return [];
  const wrong = [`.timeZone: expected "UTC" or a name like "Europe/Berlin", got ${shownField(zone)}`];
  if (typeof zone !== "string" || !zone.includes("/")) return wrong;
  try {
    new Intl.DateTimeFormat("en-US", { timeZone: zone }).format();
    return [];
  } catch {
    return wrong;
  }
}

function keyViolations(key: unknown): string[] {
  if (key === undefined || (typeof key === "string" && key.length <= KEY_LENGTH_MAX)) return [];
  return [`.key: expected a text of at most ${KEY_LENGTH_MAX} characters, got ${shownField(key)}`];
}

function payloadViolations(payload: unknown): string[] {
  try {
    const { length } = encodePayload(payload);
    return length <= PAYLOAD_BYTES_MAX ? [] : [`.payload: expected at most ${PAYLOAD_BYTES_MAX} bytes, got ${length}`];
  } catch (error) {
    const advice = typeof payload === "function" ? "; the handler finds the tick's time in task.timestampMs" : "";
    return [`.payload: expected a JSON value or bytes: ${describeError(error)}${advice}`];
  }
}

/** @throws Error for what JSON would silently change or leave out */
function encodePayload(payload: unknown = null): Buffer {
  if (isUint8Array(payload)) return Buffer.from(payload);
  return Buffer.from(
    JSON.stringify(payload, function (this: Record<string, unknown>, name: string, value: unknown) {
      const given = this[name];
      const isLeftOut = value === undefined && !Array.isArray(this);
      const isJson = value === null ? given === null : ["string", "boolean"].includes(typeof value) || isLeftOut;
      const isNested = (Array.isArray(value) || kindOf(value) === "Object") && !ArrayBuffer.isView(given);
      if (isJson || isNested || Number.isFinite(value)) return value;
      const kind = typeof given === "number" ? given : kindOf(given);
      throw new Error(`${name === "" ? "it" : JSON.stringify(name)} is ${kind}`);
    }),
  );
}
