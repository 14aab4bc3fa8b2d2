const LINES_MAX = 8;
const CHARACTERS_MAX = 300;

export function interestingLines(node: string, lines: readonly string[]): string {
  const told = lines.filter((line) => line !== "").flatMap(shown);
  return [`--- ${node}`, ...told.slice(-LINES_MAX)].join("\n");
}

export function logEntries(lines: readonly string[]): Record<string, unknown>[] {
  return lines.map(parse).filter((entry) => entry !== null);
}

/** Turns "emails:0:15-17" into "emails:0:15", "emails:0:16" and "emails:0:17". */
export function positionsIn(text: string): string[] {
  const [, place = "", ranges = ""] = /^(\S+:\d+:)([\d -]+)/.exec(text) ?? [];
  return ranges
    .trim()
    .split(" ")
    .flatMap((range) => {
      const [first = 0, last = first] = range.split("-").map(Number);
      return range === "" ? [] : Array.from({ length: last - first + 1 }, (_, index) => `${place}${first + index}`);
    });
}

export function lastError(lines: readonly string[]): string {
  const isError = (line: string): boolean => line.startsWith("vouch watchdog") || parse(line)?.["level"] === "error";
  const line = lines.findLast(isError) ?? lines.findLast((each) => each !== "") ?? "it wrote nothing";
  const message = parse(line)?.["message"];
  return (typeof message === "string" ? message : line).slice(0, CHARACTERS_MAX);
}

function shown(line: string): string[] {
  const entry = parse(line);
  if (entry === null) return [line.slice(0, CHARACTERS_MAX)];
  const { time, level, message, node: _node, ...fields } = entry;
  if (level !== "warn" && level !== "error") return [];
  const rest = Object.keys(fields).length === 0 ? "" : ` ${JSON.stringify(fields)}`;
  return [`${String(time).slice(11, 23)} ${level} ${String(message)}${rest}`.slice(0, CHARACTERS_MAX)];
}

function parse(line: string): Record<string, unknown> | null {
  if (!line.startsWith("{")) return null;
  try {
    return JSON.parse(line) as Record<string, unknown>;
  } catch {
    return null; // the process was killed while it wrote this line
  }
}
