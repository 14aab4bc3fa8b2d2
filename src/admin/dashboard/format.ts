/** Formats numbers, times and payloads for the dashboard, and parses what the user types. */
import type { TimeRange } from "../api/overview.ts";
import { durationText } from "../text/words.ts";
import { MONTHS, parseIsoTime, parseZonedTime } from "../../util/iso-time.ts";

const TIME_UNITS = { h: 3_600_000, min: 60_000, s: 1_000 };
const INDENT_MAX = 16;

export function duration(ms: number): string {
  return ms < 9_950 ? `${Number((Math.max(0, ms) / 1_000).toFixed(1))} s` : durationText(ms);
}

/** "under 10 ms", "25 – 50 ms", "500 ms – 1 s", "over 24 h". */
export function timeRange({ fromMs, toMs }: TimeRange): string {
  const inUnit = (ms: number): readonly [number, string] => {
    const [unit, unitMs] = Object.entries(TIME_UNITS).find(([, each]) => ms >= each) ?? ["ms", 1];
    return [ms / unitMs, unit];
  };
  const [from, fromUnit] = inUnit(fromMs);
  if (toMs === null) return `over ${from} ${fromUnit}`;
  const [to, unit] = inUnit(toMs);
  return fromMs === 0 ? `under ${to} ${unit}` : `${from}${fromUnit === unit ? "" : ` ${fromUnit}`} – ${to} ${unit}`;
}

/** Formats a share from 0 to 1. Rounding never makes it 0 % or 100 %. */
export function percent(share: number): string {
  if (share > 0 && share < 0.001) return "< 0.1 %";
  if (share < 0.1) return `${Number((100 * share).toFixed(1))} %`;
  return `${share < 1 ? Math.min(99, Math.round(100 * share)) : Math.round(100 * share)} %`;
}

export function relativeTime(at: string, nowMs: number): string {
  const ms = nowMs - Date.parse(at);
  if (Math.abs(ms) < 3_000) return "just now";
  const whole = duration(Math.round(Math.abs(ms) / 1_000) * 1_000);
  return ms > 0 ? `${whole} ago` : `in ${whole}`;
}

/** In the browser's time zone, with the date unless it is today's. Like `timeText`, it cuts off no milliseconds. */
export function clockTime(at: string, nowMs: number): string {
  const date = new Date(at);
  const fraction = date.getMilliseconds() === 0 ? "" : `.${String(date.getMilliseconds()).padStart(3, "0")}`;
  const time = date.toLocaleTimeString("en-GB") + fraction;
  if (date.toDateString() === new Date(nowMs).toDateString()) return time;
  return `${date.toLocaleDateString("en-GB", { dateStyle: "medium" })}, ${time}`;
}

/** For a time that belongs to no task, and is never the bound of a period. */
export function wholeSecond(at: string): string {
  return at.replace(/\.\d+Z$/, "Z");
}

/** The name of the zone in which the dashboard shows all times, such as "Europe/Berlin". */
export function zoneName(): string {
  return new Intl.DateTimeFormat().resolvedOptions().timeZone;
}

/** A quoted text, or a time as `timeText` writes it. Alarms of the lower layers have ISO 8601. */
const QUOTED_OR_TIME =
  /"(?:[^"\\]|\\.)*"|(\d{4}-\d\d-\d\d) (\d\d:\d\d:\d\d(?:\.\d{3})?) UTC|(?<=(?:written|token of .* expired) at )(\d{4}-\d\d-\d\dT[\d:.]{12}Z)/g;

/** Writes the times in a sentence of Vouch as `clockTime` does. What it quotes, such as an error, is a user's text. */
export function inLocalTime(sentence: string, nowMs: number = Date.now()): string {
  return sentence.replace(QUOTED_OR_TIME, (found, date?: string, time?: string, iso?: string) =>
    (date ?? iso) === undefined ? found : clockTime(iso ?? `${date}T${time}Z`, nowMs),
  );
}

/** The next of 1, 2, 4, 6, 8, 10, 20, 40 and so on, for the top of an axis. */
export function roundUp(value: number): number {
  const unit = 10 ** Math.floor(Math.log10(Math.max(1, value)));
  return unit * ([1, 2, 4, 6, 8].find((step) => step * unit >= value) ?? 10);
}

/**
 * Indents JSON by changing only white space, since parsing and printing would round large numbers. Other text is kept.
 */
export function indentJson(text: string): string {
  try {
    JSON.parse(text);
  } catch {
    return text;
  }
  let depth = 0;
  const newLine = (): string => `\n${"  ".repeat(Math.min(depth, INDENT_MAX))}`;
  return text.replace(/"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g, (token) => {
    if (token === "{" || token === "[") depth++;
    if (token === "}" || token === "]") depth--;
    if (token === "{" || token === "[" || token === ",") return token + newLine();
    if (token === "}" || token === "]") return newLine() + token;
    return token === ":" ? ": " : token.trim();
  });
}

/** Removes the white space from typed JSON, so that it has the bytes that a client would send. @throws SyntaxError */
export function compactJson(text: string): string {
  JSON.parse(text);
  return text.replace(/("(?:[^"\\]|\\.)*")|\s+/g, "$1");
}

/** A time as the page writes it: "31 Jan 2027, 03:00:00", "31 Jan 03:00", or "03:00:00" for today. */
const SHOWN_TIME = /^(?:(\d\d?) ([a-z]{3})[a-z]*(?: (\d{4}))?,? )?(\d\d:\d\d(?::\d\d(?:\.\d{3})?)?)$/i;

/**
 * Converts a typed time for a request. One without a zone, such as "2027-01-31 03:00" or a time that the page shows, is
 * in the browser's time zone. Any other text stays as it is, for the node to read or refuse.
 */
export function typedTime(typed: string, nowMs: number = Date.now()): string {
  const text = withIsoDate(typed, new Date(nowMs));
  const lacksZone = Number.isNaN(parseZonedTime(text)) && !Number.isNaN(parseIsoTime(text));
  if (!lacksZone) return typed;
  // `Date` would read a date alone as UTC.
  const [date, time = "00:00"] = text.split(/[T ]/i);
  return new Date(`${date}T${time.replace(",", ".")}`).toISOString();
}

/** Rewrites a `SHOWN_TIME`. Without a year, it is of the last twelve months. */
function withIsoDate(typed: string, now: Date): string {
  const [, day = now.getDate(), name, year, time] = SHOWN_TIME.exec(typed) ?? [];
  if (time === undefined) return typed;
  const month = name === undefined ? now.getMonth() : MONTHS.indexOf(name.toLowerCase());
  const twoDigits = (number: number | string): string => String(number).padStart(2, "0");
  return `${year ?? now.getFullYear() - Number(month > now.getMonth())}-${twoDigits(month + 1)}-${twoDigits(day)} ${time}`;
}

/** The reverse of `idText`, so that an id can be searched for as it is shown. */
export function typedId(typed: string): string {
  const text = typed.trim();
  try {
    return text.startsWith('"') ? (JSON.parse(text) as string) : text;
  } catch {
    return text;
  }
}
