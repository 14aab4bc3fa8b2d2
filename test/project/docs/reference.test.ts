/** The reference names everything that the code offers, and the guides quote the code's defaults. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { Glob } from "bun";
import { DeadLetterHeader } from "../../../src/tasks/records/dead-letter.ts";
import { fullScrape } from "../../../scripts/generate/reference/metrics-page.ts";
import { ALARM_NAMES } from "../../../src/admin/api/alarms.ts";
import { commandSurface, librarySurface } from "./surface.ts";

const ROOT = resolve(import.meta.dir, "../../..");
const read = (path: string): string => readFileSync(join(ROOT, path), "utf8");
const surface = [...(await librarySurface(ROOT)), ...(await commandSurface(ROOT))];

function offered(kind: string): string[] {
  return surface.filter((entry) => entry.startsWith(`${kind} `)).map((entry) => entry.slice(kind.length + 1));
}

function matches(text: string, pattern: RegExp): string[] {
  return [...text.matchAll(pattern)].map((match) => match[1]!);
}

/** The text below this heading, up to the next one. */
function section(page: string, heading: string): string {
  return read(page).split(`# ${heading}\n`)[1]?.split("\n#")[0] ?? "";
}

/** Each name must begin a span of code. */
function expectNamed(text: string, names: readonly string[]): void {
  expect(names).not.toBeEmpty();
  expect(names.filter((name) => !new RegExp(`\`${name}(?![\\w-])`).test(text))).toEqual([]);
}

test("docs/reference/api.md has every export and every error code", () => {
  expectNamed(read("docs/reference/api.md"), offered("export"));
  const codes = matches(read("src/util/errors.ts").split("export class")[0]!, /^ {2}\| "([\w-]+)"/gm);
  expectNamed(section("docs/reference/api.md", "`VouchError`"), codes);
});

test.each([
  ["TaskDefinition", offered("definition")],
  ["TaskContext", offered("context")],
  ["RunningNode", offered("node")],
  ["Task", matches(/interface Task<[^]*?\n}/.exec(read("src/tasks/definition/define.ts"))![0], /readonly (\w+)/g)],
  ["StartNodeOptions", matches(read("src/node/process/program-node.ts"), /^ {2}readonly (\w+)/gm)],
])("docs/reference/api.md has every member of %s", (type, members) => {
  expectNamed(section("docs/reference/api.md", `\`${type}\``), members);
});

/** A command's section, and the sections of shared flags that it links to. */
function withSharedFlags(own: string): string {
  return ["Whom a command asks", "Kafka flags", "ZooKeeper flags"].reduce((text, heading) => {
    const isLinked = text.includes(`(#${heading.toLowerCase().replaceAll(" ", "-")})`);
    return isLinked ? text + section("docs/reference/cli.md", heading) : text;
  }, own);
}

test("docs/reference/cli.md and docs/reference/configuration.md have every command, flag, key and variable", () => {
  const configuration = read("docs/reference/configuration.md");
  for (const command of offered("command")) {
    const own = section("docs/reference/cli.md", `\`${command}\``);
    expect(own).toContain(`vouch ${command}`);
    const flags = offered(`flag ${command}`).filter((flag) => flag !== "--config" && flag !== "--env-file");
    expectNamed(
      ["run", "doctor", "recover"].includes(command) ? configuration + own : withSharedFlags(own),
      flags.map((flag) => flag.replace("--no-", "--")),
    );
  }
  // The page states how a key and a variable follow from a flag. A flag that is followed by its variables has no others.
  const lists = configuration.match(/^(- )?`--.*/gm)!.join("\n");
  const items = [...lists.matchAll(/`--([a-z-]+)[^`]*`(, `[A-Z])?/g)];
  const keys = items.map(([, flag]) => flag!.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase()));
  const variables = items
    .filter(([, , variable]) => variable === undefined)
    .map(([, flag]) => `VOUCH_${flag!.toUpperCase().replaceAll("-", "_")}`);
  const derived = [...keys, ...variables].map((name) => `\`${name}\``).join();
  expectNamed(configuration + derived, offered("option"));
  expectNamed(configuration + derived + read("docs/reference/cli.md"), offered("variable"));
});

test("the reference has just the exit codes and the routes of the code", () => {
  const codes = offered("exit-code").map((entry) => entry.split("=")[1]!);
  expect(matches(section("docs/reference/cli.md", "Exit codes"), /^\| (\d+) /gm)).toEqual(codes);
  const sources = [...new Glob("src/**/*.ts").scanSync(ROOT)].filter((path) => path.includes("route"));
  const routes = matches(sources.map(read).join("\n"), /\busage: "(\/[\w/]+)/g);
  expect(routes).toContain("/livez");
  expect(matches(section("docs/reference/http-api.md", "Routes"), /^\| `(\/[\w/]+)/gm).toSorted()).toEqual(
    routes.toSorted(),
  );
});

test("docs/reference/metrics.md has every metric, and each alarm has a series", () => {
  const sources = [...new Glob("src/node/operations/metrics/*.ts").scanSync(ROOT)].map(read).join("\n");
  expectNamed(read("docs/reference/metrics.md"), matches(sources, /\b((?:vouch|process)_\w+)/g));
  expect(matches(fullScrape(), /^vouch_alarm\{alarm="([\w-]+)"/gm).toSorted()).toEqual(ALARM_NAMES.toSorted());
});

test("docs/operate/kafka.md has every header of a dead letter", () => {
  const written = matches(read("src/tasks/records/dead-letter.ts"), /^ +\[DeadLetterHeader\.(\w+),/gm);
  expectNamed(
    read("docs/operate/kafka.md"),
    written.map((key) => DeadLetterHeader[key as keyof typeof DeadLetterHeader]),
  );
});
