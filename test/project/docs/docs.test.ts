import { describe, expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { Glob } from "bun";
import { sideTopicForOutcome, reasonForOutcome, JournalOutcome } from "../../../src/core/protocol/outcomes.ts";
import type { Command, CommandContext } from "../../../src/cli/command.ts";
import { loadCommands } from "../../../src/cli/commands.ts";
import { actionCommands } from "../../../src/cli/operate/actions.ts";
import { loadOptions } from "../../../src/config/load.ts";
import { environmentNames, flagName, type OptionTable, prefixed } from "../../../src/config/option.ts";
import { ALARM_NAMES } from "../../../src/admin/api/alarms.ts";
import { ConfigurationError } from "../../../src/util/errors.ts";
import { anchors, blocks, links, ownCommands } from "./markdown.ts";

const ROOT = resolve(import.meta.dir, "../../..");
const FILES = ["README.md", "CHANGELOG.md", "CONTRIBUTING.md", "docs/**/*.md", "examples/**/README.md"];

const documents = new Map<string, string>();
for (const pattern of FILES) {
  for await (const file of new Glob(pattern).scan(ROOT)) {
    if (!file.includes("node_modules")) documents.set(file, await Bun.file(join(ROOT, file)).text());
  }
}

const COMMANDS = await loadCommands();
const tables = COMMANDS.flatMap(({ options }) => Object.entries(options));
const flags = new Set([
  "--help",
  "--version",
  "--config",
  "--env-file",
  ...tables.map(([key, entry]) => `--${flagName(key, entry)}`),
]);
const names = new Set(
  tables.flatMap(([key, entry]) => environmentNames(key, entry)).flatMap((name) => [name, prefixed(name)]),
);

/** Matches lines with flags of other programs. */
const FOREIGN =
  /^.*(kafka-[a-z-]+\.sh|bash setup\.sh|curl -s --retry|docker|COPY |kubectl create|buildah|pg_(dump|restore) |npm |node --test|bun build|bun test|bun run (simulate|mutations|bench|model|chaos|cases)|npx bun|git ).*$/gm;

async function sourceText(): Promise<string> {
  const texts: string[] = [];
  for await (const file of new Glob("src/**/*.ts").scan(ROOT)) texts.push(await Bun.file(join(ROOT, file)).text());
  return texts.join("\n");
}

/** What an action refuses in these arguments. It contacts no node, because the added `--node` is no URL. */
async function refusalsOf(command: Command, argv: readonly string[]): Promise<readonly string[]> {
  const sources = { argv: ["--node", "http://[", ...argv], environment: {}, positionals: command.positionals };
  const context = { load: (options: OptionTable) => loadOptions(options, sources), warn: () => undefined };
  const error: unknown = await command.run(context as unknown as CommandContext).catch((thrown: unknown) => thrown);
  if (!(error instanceof ConfigurationError)) throw error;
  return error.violations.filter((violation) => !violation.startsWith("--node: "));
}

test("an action without a flag that it requires is found", async () => {
  const pause = actionCommands.find(({ name }) => name === "pause")!;
  expect(await refusalsOf(pause, ["payments"])).toEqual([expect.stringContaining("expected --why")]);
});

describe.each([...documents.keys()].sort())("%s", (file) => {
  const text = documents.get(file)!;

  test("its command lines are accepted", () => {
    for (const [name, ...argv] of ownCommands(text)) {
      if (name === undefined || /^[-<.…]/.test(name)) continue;
      const command = COMMANDS.find((candidate) => candidate.name === name);
      expect({ name, isCommand: command !== undefined }).toEqual({ name, isCommand: true });
      if (argv.includes("--help") || argv.includes("…")) continue;
      const { positionals, options } = command!;
      const { violations } = loadOptions(options, { argv, environment: {}, positionals });
      const wrong = violations.filter((violation) => !/^the argument <.+> is missing$/.test(violation));
      expect({ name, argv, wrong }).toEqual({ name, argv, wrong: [] });
    }
  });

  test("each action that names a topic has the flags and ids that it requires", async () => {
    // The advice of an alarm has no backticks, and `xargs` adds the ids.
    const advised = text.replace(/: (vouch [^.`\n]+)\./g, ": `$1`.").replace(/^.*\| xargs .*$/gm, "");
    for (const [name, ...argv] of ownCommands(advised)) {
      const command = actionCommands.find((candidate) => candidate.name === name);
      if (command === undefined || !/^\w/.test(argv[0] ?? "") || argv.includes("…")) continue;
      expect({ name, argv, refusals: await refusalsOf(command, argv) }).toEqual({ name, argv, refusals: [] });
    }
  });

  test("every option and environment variable that it mentions exists", () => {
    // The changelog names what a release has removed.
    const ours = file === "CHANGELOG.md" ? "" : text.replace(FOREIGN, "");
    const unknown = [...ours.matchAll(/(?<![-\w/])--[a-z][a-z-]*(?![a-z-]*…)/g)].map(([flag]) => flag);
    expect(unknown.filter((flag) => !flags.has(flag) && !flags.has(flag.replace(/^--no-/, "--")))).toEqual([]);
    const mentioned = [...ours.matchAll(/\b(?:KAFKA|ZOOKEEPER|VOUCH)_[A-Z_]+\b/g)].map(([name]) => name);
    const known = (name: string): boolean => names.has(name) || names.has(name.replace(/_FILE$/, ""));
    expect(mentioned.filter((name) => !known(name) && name !== "VOUCH_CONFIG")).toEqual([]);
  });

  test("every file and heading that it links to exists", () => {
    for (const { path, anchor } of links(text)) {
      const target = path === "" ? file : relative(ROOT, join(ROOT, dirname(file), path));
      expect({ target, exists: existsSync(join(ROOT, target)) }).toEqual({ target, exists: true });
      if (anchor === "") continue;
      const there = documents.get(target) ?? "";
      expect({ target, anchor, exists: anchors(there).includes(anchor) }).toEqual({ target, anchor, exists: true });
    }
  });

  test("its shell blocks have no comments, since zsh would take them for arguments", () => {
    const lines = blocks(text, "sh").flatMap((block) => block.split("\n"));
    expect(lines.filter((line) => /(^|\s)#(\s|$)/.test(line))).toEqual([]);
  });

  test('it has "exactly once" only as a question, never as a promise', () => {
    expect(text).not.toMatch(/exactly[- ]once(?!\?)/i);
  });
});

test("each example is short enough to be copied, its task module even more, and imports no other file of the repository", async () => {
  for (const path of new Glob("examples/*/*.ts").scanSync(ROOT)) {
    const text = await Bun.file(join(ROOT, path)).text();
    expect(text.split("\n").length, path).toBeLessThanOrEqual(path.endsWith("/tasks.ts") ? 61 : 90);
    expect(text, path).not.toMatch(/from "\.\.?\//);
  }
});

test("every metric and header that the documents name exists", async () => {
  const sources = await sourceText();
  // The changelog names what a release has removed.
  const all = [...documents].flatMap(([file, text]) => (file === "CHANGELOG.md" ? [] : text)).join("\n");
  const metrics = new Set([...all.matchAll(/\bvouch_[a-z_]+\b/g)].map(([name]) => name));
  expect(metrics.size).toBeGreaterThan(8);
  expect([...metrics].filter((name) => !new RegExp(`"${name}"|\\b${name}: `).test(sources))).toEqual([]);
  const headers = new Set(
    [...all.matchAll(/`(vouch-(?:reason|attempts|origin|error|payload-hash|conflict-[a-z-]+))`/g)].map(
      (match) => match[1]!,
    ),
  );
  expect([...headers].filter((name) => !sources.includes(`"${name}"`))).toEqual([]);
  const values = [...all.matchAll(/vouch_[a-z_]+\{[a-z]+="([\w-]+)"\}/g)].map((match) => match[1]!);
  // A label's value can be the name of a counter: `by-policy` is `byPolicy`.
  const spellings = (value: string): string => `${value}|${value.replace(/-(\w)/g, (_, first) => first.toUpperCase())}`;
  expect(values.filter((value) => !new RegExp(`["\\s](${spellings(value)})[":\\s+(]`).test(sources))).toEqual([]);
});

test("every alarm that the source logs is in the list", async () => {
  const sources = await sourceText();
  const logged = [...sources.matchAll(/\balarm"?\]? ?[:=] ["'`]([^"'`]*)/g)].map((match) => match[1]!);
  expect(logged).toContain("handler-hangs");
  const listed: readonly string[] = ALARM_NAMES;
  expect(logged.filter((name) => !listed.includes(name))).toEqual([]);
});

test("docs/reference/alarms.md has a heading, a cause and a remedy for exactly the alarms of the list", () => {
  const alarms = documents.get("docs/reference/alarms.md")!.split("\n## ").slice(1);
  const explained = alarms.map((text) => /^`([\w-]+)`\n\n[^*-][\s\S]+\n\*\*To do:\*\* \S/.exec(text)?.[1]);
  expect(explained).toEqual([...ALARM_NAMES]);
});

test("docs/operate/actions.md explains every reason for parked and dead tasks", () => {
  const given = Object.values(JournalOutcome)
    .filter((outcome) => sideTopicForOutcome(outcome) === "dead" || sideTopicForOutcome(outcome) === "parked")
    .map(reasonForOutcome);
  expect(given.length).toBeGreaterThanOrEqual(5);
  const explained = [...documents.get("docs/operate/actions.md")!.matchAll(/^\| `\.(?:dead|parked)` +\| `([\w-]+)`/gm)];
  expect([...new Set(explained.map((match) => match[1]!))].sort()).toEqual([...new Set(given)].sort());
});

test("every page and heading that the source or the files in deploy quote exists", async () => {
  const deployed = [...new Glob("deploy/*").scanSync(ROOT)].map((file) => Bun.file(join(ROOT, file)).text());
  const texts = await Promise.all([sourceText(), ...deployed]);
  const quoted = texts.join("\n").match(/\bdocs\/[\w/-]+\.md(#[\w-]+)?/g)!;
  const missing = quoted.filter((link) => {
    const [path = "", anchor] = link.split("#");
    const page = documents.get(path);
    return page === undefined || (anchor !== undefined && !anchors(page).includes(anchor));
  });
  expect(missing).toEqual([]);
});
