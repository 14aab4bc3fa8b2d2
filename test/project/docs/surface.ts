/** Lists what the library and the commands offer, so that the reference can be compared with it. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

function named(kind: string, names: Iterable<string>): string[] {
  return [...names].map((name) => `${kind} ${name}`);
}

function matches(text: string, pattern: RegExp): string[] {
  return [...text.matchAll(pattern)].map((match) => match[1] ?? match[0]);
}

export async function librarySurface(root: string): Promise<string[]> {
  const load = (path: string) => import(join(root, "src", path));
  const source = (path: string): string => readFileSync(join(root, "src", path), "utf8");
  const membersOf = (path: string, name: string): string[] => {
    const [body = ""] = new RegExp(`interface ${name}\\b[^]*?\\n}`).exec(source(path)) ?? [];
    return matches(body, /^ {2}(?:readonly )?(\w+)[?(:]/gm);
  };
  const exported = matches(source("index.ts") + source("definitions.ts"), /^export (?:type )?{([^}]+)}/gm);
  const define = "tasks/definition/define.ts";
  const { ExitCode } = await load("util/exit-code.ts");
  const node = Object.getOwnPropertyNames((await load("node/lifecycle/running-node.ts")).RunningNode.prototype);
  return [
    ...named("export", Object.keys(await load("index.ts"))),
    ...named("export", matches(exported.join(), /(\w+)\s*(?:,|$)/g)),
    ...named("export", matches(source("index.ts"), /^export (?:interface|type) (\w+)/gm)),
    ...named("definition", membersOf(define, "TaskDefinition")),
    ...named("context", membersOf(define, "TaskContext")),
    ...named(
      "node",
      node.filter((name) => name !== "constructor" && name !== "start"),
    ),
    ...named("option", Object.keys((await load("config/option-table.ts")).nodeOptions)),
    ...named(
      "exit-code",
      Object.entries(ExitCode).map((entry) => entry.join("=")),
    ),
  ];
}

export async function commandSurface(root: string): Promise<string[]> {
  const { runCli } = await import(join(root, "src/cli/cli.ts"));
  const outputOf = async (...argv: string[]): Promise<string> => {
    let output = "";
    await runCli({ argv, environment: {}, out: (text: string) => (output += text) });
    return output;
  };
  const found: string[] = [];
  for (const name of matches(await outputOf("--help"), /^ {2}([a-z-]+) {2}/gm)) {
    const help = await outputOf(name, "--help", "all");
    found.push(`command ${name}`, ...named(`flag ${name}`, matches(help, /^ +(--[a-z-]+)/gm)));
    found.push(...named("variable", matches(help, /\b(?:VOUCH|KAFKA|ZOOKEEPER)_[A-Z_]+/g)));
  }
  return found;
}
