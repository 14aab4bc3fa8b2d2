/** Rules for the source tree. To allow a new import between folders, add it to `ROOMS`. */
import { describe, expect, test } from "bun:test";
import { Glob } from "bun";
import { dirname, join, relative } from "node:path";
import { newCounters, newTopicCounters } from "../src/core/counters.ts";

const ROOT = join(import.meta.dir, "..");
const COUNTERS = new Set(Object.keys({ ...newCounters(), ...newTopicCounters() }));

/**
 * What each folder or file may import. If several entries match a file, the longest path counts. All but the core
 * and `native-ish` may import `src/util`.
 */
const ROOMS: Readonly<Record<string, readonly string[]>> = {
  "node.ts": ["src/adapters/postgres", "src/cli", "src/index.ts", "src/task-types"],
  "native-ish/bloom": [],
  "native-ish/crc32c.ts": [],
  "native-ish": ["native-ish/bloom"],
  lib: [],
  "src/util": [],
  "src/definitions.ts": ["src/api", "src/core"],
  "src/outside-bun.ts": ["src/definitions.ts"],
  "src/core": ["native-ish/bloom"],
  "src/config": ["src/core"],
  "src/wire": ["src/core"],
  "src/links": ["src/core", "src/wire"],
  "src/task-log": [],
  "src/task-log/kafka": ["native-ish/crc32c.ts", "src/task-log"],
  "src/task-log/embedded": ["src/task-log"],
  "src/coordinator": [],
  "src/coordinator/zookeeper": ["src/coordinator"],
  "src/coordinator/embedded": ["src/coordinator"],
  "src/coordinator/kafka": ["src/coordinator", "src/task-log"],
  "src/api": ["src/core", "src/task-log"],
  "src/records": ["src/api", "src/core", "src/task-log"],
  "src/task-types": ["src/api", "src/core", "src/records", "src/task-log"],
  "src/client": ["src/api", "src/config", "src/http-api", "src/records", "src/task-log", "src/task-log/kafka"],
  "src/execution": ["lib", "src/api", "src/client", "src/core", "src/records", "src/task-log", "src/task-types"],
  "src/adapters/http": ["src/api", "src/execution", "src/task-log", "src/task-types"],
  "src/adapters/postgres": [
    "src/api",
    "src/client",
    "src/core",
    "src/execution",
    "src/records",
    "src/task-log",
    "src/task-types",
  ],
  "src/http-api": ["src/coordinator", "src/core"],
  "src/text": ["src/core", "src/http-api"],
  "src/inspect": ["src/core", "src/http-api", "src/text"],
  "src/reports": ["src/coordinator", "src/core", "src/http-api", "src/text"],
  "src/admin": [
    "lib",
    "src/api",
    "src/client",
    "src/coordinator",
    "src/core",
    "src/execution",
    "src/http-api",
    "src/inspect",
    "src/records",
    "src/reports",
    "src/runtime",
    "src/task-log",
    "src/text",
    "src/wire",
  ],
  "src/dashboard": ["src/http-api", "src/text"],
  "src/runtime": [
    "native-ish",
    "src/api",
    "src/coordinator",
    "src/core",
    "src/http-api",
    "src/links",
    "src/records",
    "src/task-log",
    "src/task-types",
    "src/text",
    "src/wire",
  ],
  "src/node": [
    "native-ish",
    "package.json",
    "src/admin",
    "src/api",
    "src/config",
    "src/coordinator",
    "src/coordinator/embedded",
    "src/coordinator/kafka",
    "src/coordinator/zookeeper",
    "src/core",
    "src/execution",
    "src/http-api",
    "src/inspect",
    "src/links",
    "src/records",
    "src/reports",
    "src/runtime",
    "src/task-log",
    "src/task-log/embedded",
    "src/task-log/kafka",
    "src/task-types",
    "src/text",
    "src/wire",
  ],
  "src/testing": [
    "src/api",
    "src/client",
    "src/config",
    "src/core",
    "src/execution",
    "src/http-api",
    "src/records",
    "src/task-types",
  ],
  "src/testing/node": [
    "src/admin",
    "src/api",
    "src/client",
    "src/config",
    "src/coordinator/embedded",
    "src/core",
    "src/http-api",
    "src/inspect",
    "src/node",
    "src/records",
    "src/runtime",
    "src/task-log",
    "src/task-log/embedded",
    "src/task-types",
    "src/testing",
    "src/text",
  ],
  "src/testing/rehearsal": ["src/api", "src/client", "src/core", "src/execution", "src/task-types", "src/testing"],
  "src/cli": [
    "package.json",
    "src/admin",
    "src/api",
    "src/client",
    "src/config",
    "src/coordinator",
    "src/coordinator/embedded",
    "src/coordinator/kafka",
    "src/coordinator/zookeeper",
    "src/core",
    "src/http-api",
    "src/node",
    "src/records",
    "src/reports",
    "src/runtime",
    "src/task-log",
    "src/task-log/embedded",
    "src/task-log/kafka",
    "src/task-types",
    "src/testing/rehearsal",
    "src/text",
    "src/wire",
  ],
  "src/index.ts": ["src/api", "src/config", "src/definitions.ts", "src/node", "src/task-types"],
};

const NOT_IN_THE_CORE = ["async", "await", "process.", "Bun.", "Date.now", "Math.random"];

async function sources(): Promise<Map<string, string>> {
  const files = new Map<string, string>();
  for (const pattern of ["node.ts", "src/**/*.{ts,tsx}", "native-ish/**/*.ts"]) {
    for await (const path of new Glob(pattern).scan(ROOT)) files.set(path, await Bun.file(join(ROOT, path)).text());
  }
  return files;
}

function codeOf(text: string): string {
  return text.replace(/\/\*[\s\S]*?\*\//g, (comment) => comment.replace(/[^\n]/g, "")).replace(/(^|\s)\/\/.*$/gm, "$1");
}

function importsOf(path: string, text: string): string[] {
  const found = [...codeOf(text).matchAll(/(?:\bfrom|\bimport|import\(|\brequire\()\s*"(\.{1,2}\/[^"]+)"/g)];
  return found.map((match) => relative(ROOT, join(ROOT, dirname(path), match[1]!)));
}

function roomOf(path: string): string {
  if (path.startsWith("native-ish/bloom")) return "native-ish/bloom";
  const fitting = Object.keys(ROOMS).filter((room) => path === room || path.startsWith(`${room}/`));
  return fitting.toSorted((a, b) => b.length - a.length)[0] ?? path;
}

function mayImport(from: string, to: string): boolean {
  const target = roomOf(to);
  if (roomOf(from) === target) return true;
  if (target === "src/util") return !/^(src\/core|native-ish)/.test(from);
  const allowed = ROOMS[roomOf(from)] ?? [];
  return allowed.includes(target) || (target === "native-ish/bloom" && allowed.includes("native-ish"));
}

function cyclesIn(graph: ReadonlyMap<string, readonly string[]>): string[] {
  const cycles: string[] = [];
  const state = new Map<string, "open" | "done">();
  const path: string[] = [];
  const visit = (file: string): void => {
    state.set(file, "open");
    path.push(file);
    for (const next of graph.get(file) ?? []) {
      if (state.get(next) === "open") cycles.push([...path.slice(path.indexOf(next)), next].join(" -> "));
      else if (state.get(next) === undefined) visit(next);
    }
    path.pop();
    state.set(file, "done");
  };
  for (const file of graph.keys()) if (state.get(file) === undefined) visit(file);
  return cycles;
}

/**
 * An import ties the two entries of one folder at which the paths part. An entry is a folder or a file, so a circle that
 * leads from one folder through a file beside it and back is found too.
 */
function siblingGraph(files: ReadonlyMap<string, string>): Map<string, string[]> {
  const graph = new Map<string, string[]>();
  for (const [path, text] of files) {
    for (const imported of importsOf(path, text)) {
      const [from, to] = [path.split("/"), imported.split("/")];
      const depth = from.findIndex((name, i) => name !== to[i]) + 1;
      const [folder, sibling] = [from.slice(0, depth).join("/"), to.slice(0, depth).join("/")];
      graph.set(folder, [...new Set(graph.get(folder)).add(sibling)]);
    }
  }
  return graph;
}

test("every import is allowed by the table", async () => {
  const forbidden: string[] = [];
  for (const [path, text] of await sources()) {
    for (const to of importsOf(path, text)) if (!mayImport(path, to)) forbidden.push(`${path} imports ${to}`);
  }
  expect(forbidden).toEqual([]);
});

test("every file is in the table, and every allowed import is used", async () => {
  const files = await sources();
  expect([...files.keys()].filter((path) => ROOMS[roomOf(path)] === undefined)).toEqual([]);
  const used = new Set<string>();
  for (const [path, text] of files)
    for (const to of importsOf(path, text)) used.add(`${roomOf(path)} -> ${roomOf(to)}`);
  const rooms = new Set([...files.keys()].map(roomOf));
  const idle = Object.entries(ROOMS).flatMap(([room, allowed]) =>
    allowed
      .filter((to) => rooms.has(room) && (rooms.has(to) || to === "package.json") && !used.has(`${room} -> ${to}`))
      .map((to) => `${room} -> ${to}`),
  );
  expect(idle).toEqual([]);
});

test("no files import each other in a cycle, not even for types", async () => {
  const graph = new Map<string, string[]>();
  for (const [path, text] of await sources()) graph.set(path, importsOf(path, text));
  expect(cyclesIn(graph)).toEqual([]);
});

test("there is no circle between the folders and files of one folder, not even for types", async () => {
  expect(cyclesIn(siblingGraph(await sources()))).toEqual([]);
});

test("the core does not wait, read a clock, use random numbers or do I/O", async () => {
  const found: string[] = [];
  for (const [path, text] of await sources()) {
    if (!path.startsWith("src/core/")) continue;
    codeOf(text)
      .split("\n")
      .forEach((line, i) => {
        for (const word of NOT_IN_THE_CORE) {
          const pattern = new RegExp(`\\b${word.replace(".", "\\.")}${word.endsWith(".") ? "" : "\\b"}`);
          if (pattern.test(line)) found.push(`${path}:${i + 1}: ${word}`);
        }
      });
    for (const [, name] of text.matchAll(/from "((?!\.)[^"]+)"/g)) found.push(`${path} imports ${name}`);
  }
  expect(found).toEqual([]);
});

function writtenFields(code: string): string[] {
  const after = code.matchAll(/([\w)\]]+)!?\.(\w+)(?:\[[^\]]*\])?!?(?:\+\+|--| (?:[-+*|&]|\?\?|\|\|)?= )/g);
  const before = code.matchAll(/(?:\+\+|--)(?:\w+\.)*(\w+)\.(\w+)/g);
  return [...after, ...before].filter(([, of, name]) => of !== "this" && name !== "length").map((match) => match[2]!);
}

test("no file of the core writes a field that another file declares", async () => {
  const foreign: string[] = [];
  for (const [path, text] of await sources()) {
    if (!path.startsWith("src/core/")) continue;
    const code = codeOf(text);
    for (const field of writtenFields(code))
      if (!COUNTERS.has(field) && !new RegExp(`^\\s+(readonly )?${field}[?!]?(:| =)`, "m").test(code))
        foreign.push(`${path} writes ${field}`);
  }
  expect(foreign).toEqual([]);
});

function longSignatures(text: string): { readonly name: string; readonly comment: string }[] {
  const found: { name: string; comment: string }[] = [];
  for (const match of text.matchAll(
    /^(?: {2}|export function |function )(#?\w+)\(([^()]*(?:\([^()]*\)[^()]*)*)\)(?:: [^\n]*)? \{$/gm,
  )) {
    let parameters = match[2]!;
    for (let left = 0; left !== parameters.length;) {
      left = parameters.length;
      parameters = parameters.replace(/[{<([][^{}<>()[\]]*[}>)\]]/g, "");
    }
    const before = text.slice(0, match.index).trimEnd();
    const comment = before.endsWith("*/") ? before.slice(before.lastIndexOf("/**")) : "";
    if (parameters.split(",").filter((parameter) => parameter.trim() !== "").length > 4)
      found.push({ name: match[1]!, comment });
  }
  return found;
}

test("a function of the core has at most four parameters, unless it is called for each task", async () => {
  const long: string[] = [];
  for (const [path, text] of await sources()) {
    if (!path.startsWith("src/core/")) continue;
    for (const { name, comment } of longSignatures(text))
      if (!/takes\s+(?:\* )?numbers/i.test(comment)) long.push(`${path}: ${name}`);
  }
  expect(long).toEqual([]);
});

describe("these tests can fail", () => {
  test("each test finds a violation in an example", () => {
    expect(mayImport("src/core/node.ts", "native-ish/bloom.ts")).toBe(true);
    expect(mayImport("src/core/node.ts", "native-ish/key-hash.ts")).toBe(false);
    expect(mayImport("src/core/node.ts", "src/wire/codec.ts")).toBe(false);
    expect(mayImport("src/task-log/task-log.ts", "src/task-log/kafka/index.ts")).toBe(false);
    expect(mayImport("native-ish/bloom.ts", "src/util/errors.ts")).toBe(false);
    expect(
      cyclesIn(
        new Map([
          ["a", ["b"]],
          ["b", ["c"]],
          ["c", ["b"]],
        ]),
      ),
    ).toEqual(["b -> c -> b"]);
    const tied = new Map([
      ["src/a/deep/x.ts", 'import "../../b/y.ts";'],
      ["src/b/z.ts", 'import "../a/w.ts";'],
    ]);
    expect(cyclesIn(siblingGraph(tied))).toEqual(["src/a -> src/b -> src/a"]);
    const tiedThroughFile = new Map([
      ["src/a/x.ts", 'import "../shared.ts";'],
      ["src/shared.ts", 'import "./a/y.ts";'],
    ]);
    expect(cyclesIn(siblingGraph(tiedThroughFile))).toEqual(["src/a -> src/shared.ts -> src/a"]);
    expect(codeOf('const a = 1; // Date.now\n/* await */ const url = "http://x";')).not.toMatch(/Date|await/);
    expect(writtenFields("window.base = 3; this.base = 3; a.b.count++; ++doubt.asks; a.length = 0;")).toEqual([
      "base",
      "count",
      "asks",
    ]);
    expect(longSignatures("function f(a: A, b: B, c: C, d: D, e: E): void {\n}\n")).toHaveLength(1);
    expect(longSignatures("function f({ a, b, c, d, e }: A, b: Map<K, V>): void {\n}\n")).toEqual([]);
    expect(codeOf('const url = "http://x";')).toContain("http://x");
    expect(importsOf("src/a/b.ts", 'import {\n  c,\n} from "../d.ts";\nimport("./e.ts");')).toEqual([
      "src/d.ts",
      "src/a/e.ts",
    ]);
    expect(importsOf("src/a.ts", 'import type { B } from "./b.ts";')).toEqual(["src/b.ts"]);
  });
});
