/**
 * Reads the operating system's rules for a time zone: a TZif file of version 2 or later (RFC 8536).
 * `schedule-warnings.ts` compares them with Bun's built-in rules, which may be out of date.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";

/** How far the zone's clocks are ahead of UTC at a moment. Both are milliseconds. */
export type ZoneOffsets = (ms: number) => number;

const HEADER_BYTES = 44;
const HOUR_MS = 3_600_000;
const NAME = "(?:<[^>]+>|[A-Za-z]+)";
const CLOCK = String.raw`([+-]?[\d:]+)`;
const CHANGE = String.raw`,M(\d+\.\d\.\d)(?:/${CLOCK})?`;
/** The file's last line, such as `PST8PDT,M3.2.0,M11.1.0`. It holds after the last listed transition. */
const FOOTER = new RegExp(`\n${NAME}${CLOCK}(?:${NAME}${CLOCK}?${CHANGE}${CHANGE})?\n$`);

/** Returns null if `folder` has no such zone, or has it in another form. */
export function systemZone(zone: string, folder: string): ZoneOffsets | null {
  try {
    return offsetsIn(readFileSync(join(folder, zone)));
  } catch {
    return null;
  }
}

function offsetsIn(file: Buffer): ZoneOffsets | null {
  const footer = FOOTER.exec(file.toString("latin1"));
  if (footer === null || file.toString("latin1", 0, 4) !== "TZif") return null;
  // The data of version 1 comes first. Its header counts six kinds of items, which have these sizes.
  const header = [1, 1, 8, 5, 6, 1].reduce(
    (at, size, kind) => at + size * file.readUInt32BE(20 + 4 * kind),
    HEADER_BYTES,
  );
  const count = file.readUInt32BE(header + 32);
  const times = header + HEADER_BYTES;
  const offsetOfType = (type: number): number => 1_000 * file.readInt32BE(times + 9 * count + 6 * type);
  const firstOffset = offsetOfType(0);
  const transitions = Array.from({ length: count }, (_, index) => ({
    atMs: 1_000 * Number(file.readBigInt64BE(times + 8 * index)),
    offset: offsetOfType(file.readUInt8(times + 8 * count + index)),
  }));
  return (ms) => {
    const index = transitions.findLastIndex(({ atMs }) => atMs <= ms);
    return index === count - 1 ? offsetByFooter(footer, ms) : (transitions[index]?.offset ?? firstOffset);
  };
}

/** POSIX counts offsets westwards. */
function offsetByFooter(footer: RegExpExecArray, ms: number): number {
  const [, standardText, summerText, startDay, startTime = "2", endDay, endTime = "2"] = footer;
  const standard = -clockMs(standardText!);
  if (startDay === undefined) return standard;
  const summer = summerText === undefined ? standard + HOUR_MS : -clockMs(summerText);
  const year = new Date(ms).getUTCFullYear();
  const startMs = dayMs(year, startDay) + clockMs(startTime) - standard;
  const endMs = dayMs(year, endDay!) + clockMs(endTime) - summer;
  const isSummer = startMs < endMs ? ms >= startMs && ms < endMs : ms >= startMs || ms < endMs;
  return isSummer ? summer : standard;
}

function clockMs(text: string): number {
  const ms = text.split(":").reduce((sum, part, index) => sum + (Math.abs(Number(part)) * HOUR_MS) / 60 ** index, 0);
  return text.startsWith("-") ? -ms : ms;
}

/** `3.2.0` is the second Sunday of March. Week 5 is the last. */
function dayMs(year: number, rule: string): number {
  const [month, week, weekday] = rule.split(".").map(Number) as [number, number, number];
  const weekStart = new Date(week === 5 ? Date.UTC(year, month, -6) : Date.UTC(year, month - 1, 7 * week - 6));
  return weekStart.getTime() + ((weekday - weekStart.getUTCDay() + 7) % 7) * 24 * HOUR_MS;
}
