/** Reads the JUnit report of `bun test`. */
import { relative } from "node:path";

export interface ReportedTest {
  readonly file: string;
  readonly name: string;
  /** The name, behind those of its `describe` blocks. */
  readonly title: string;
  /** "not-run" is a test that `needs` of support/needs.ts has skipped. Its title has the reason. */
  readonly outcome: "passed" | "failed" | "skipped" | "not-run";
}

export interface FileTime {
  readonly file: string;
  readonly seconds: number;
}

const ENTITIES: Readonly<Record<string, string>> = { amp: "&", lt: "<", gt: ">", quot: '"', apos: "'" };

export function readReport(xml: string): ReportedTest[] {
  return xml.split("<testcase").slice(1).map(readTest);
}

/** A `describe` block is a suite too, but only a file's suite has the file's name. */
export function readFileTimes(xml: string): FileTime[] {
  return (xml.match(/<testsuite [^>]*/g) ?? [])
    .filter((suite) => attribute(suite, "name") === attribute(suite, "file"))
    .map((suite) => ({ file: relative(".", attribute(suite, "file")), seconds: Number(attribute(suite, "time")) }));
}

export function describeSlowest(times: readonly FileTime[], count: number): string[] {
  const slowest = times.toSorted((a, b) => b.seconds - a.seconds).slice(0, count);
  const lines = slowest.map(({ file, seconds }) => `${seconds.toFixed(0).padStart(5)} s  ${file}`);
  return lines.length === 0 ? [] : ["The slowest files:", ...lines];
}

function readTest(xml: string): ReportedTest {
  const name = attribute(xml, "name");
  const title = [attribute(xml, "classname"), name].filter(Boolean).join(" > ");
  const skipped = title.includes("[not run: ") ? "not-run" : "skipped";
  const outcome = /<(failure|error)\b/.test(xml) ? "failed" : xml.includes("<skipped") ? skipped : "passed";
  return { file: relative(".", attribute(xml, "file")), name, title, outcome };
}

function attribute(xml: string, name: string): string {
  const [, value = ""] = new RegExp(` ${name}="([^"]*)"`).exec(xml) ?? [];
  return value.replace(/&#?(\w+);/g, (_, entity: string) => ENTITIES[entity] ?? String.fromCodePoint(Number(entity)));
}
