/** A test must not change the machine's packages. So PATH is a folder of scripts, and its `apt-get` installs into it. */
import { expect, test } from "bun:test";
import { existsSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Host, installPrograms } from "../../../scripts/setup/install-programs.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";

const COMPLETE = {
  java: "echo openjdk 25.0.3 2026-04-21",
  javac: "echo javac 25.0.3",
  ...Object.fromEntries(
    ["mvn", "postgres", "pgbouncer", "chromium", "python3", "openssl", "jq", "ps"].map((name) => [name, "true"]),
  ),
};
const APT = {
  "apt-get": `echo "$DEBIAN_FRONTEND apt-get $*" >> "$PATH/calls"
    case "$*" in *chromium*) echo '#!/bin/sh' > "$PATH/chromium"; chmod +x "$PATH/chromium" ;; esac`,
  sudo: `echo sudo >> "$PATH/calls"; exec "$@"`,
};
const UPDATE = "noninteractive apt-get update";
const INSTALL = "noninteractive apt-get install -y --no-install-recommends chromium";
const TO_TYPE = "sudo apt-get update && sudo apt-get install --no-install-recommends chromium";

/** A script that is null is missing. */
async function setUp(scripts: Record<string, string | null>, host: Partial<Host> = {}) {
  await using folder = await temporaryFolder("vouch-setup");
  const { path } = folder;
  for (const name of ["env", "chmod"]) symlinkSync(Bun.which(name)!, join(path, name));
  for (const [name, script] of Object.entries<string | null>({ ...COMPLETE, ...scripts }))
    if (script !== null) writeFileSync(join(path, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  const lines: string[] = [];
  const print = (line: string) => lines.push(line);
  const isComplete = installPrograms({ path, isRoot: false, confirm: null, print, ...host });
  const calls = existsSync(join(path, "calls")) ? readFileSync(join(path, "calls"), "utf8").trim().split("\n") : [];
  return { isComplete, calls, output: lines.join("\n") };
}

test("with all programs there, nothing is printed or installed", async () => {
  expect(await setUp(APT, { isRoot: true })).toEqual({ isComplete: true, calls: [], output: "" });
});

test("the Chrome of macOS counts as Chromium", async () => {
  expect(await setUp({ chromium: null, "Google Chrome": "true" })).toMatchObject({ isComplete: true });
});

test("as root, a missing program is named, and installed without a question", async () => {
  const result = await setUp({ ...APT, chromium: null }, { isRoot: true, confirm: () => false });
  expect(result).toMatchObject({ isComplete: true, calls: [UPDATE, INSTALL] });
  expect(result.output).toStartWith("The tests need Chromium");
});

test("a user who agrees gets it through sudo", async () => {
  const result = await setUp({ ...APT, chromium: null }, { confirm: () => true });
  expect(result).toMatchObject({ isComplete: true, calls: ["sudo", UPDATE, "sudo", INSTALL] });
});

test.each<[string, Record<string, string | null>, Host["confirm"]]>([
  ["says no", APT, () => false],
  ["has no terminal", APT, null],
  ["has no sudo", { ...APT, sudo: null }, () => true],
  ["has an apt that fails", { ...APT, sudo: "exit 1" }, () => true],
])("a user who %s gets the command to type", async (_, scripts, confirm) => {
  const result = await setUp({ ...scripts, chromium: null }, { confirm });
  expect(result).toEqual({ isComplete: false, calls: [], output: expect.stringContaining(TO_TYPE) });
});

test("with Homebrew, one command names all that is missing, and a JDK that is too old counts", async () => {
  const { isComplete, output } = await setUp({ brew: "exit 1", mvn: null, javac: "echo javac 21.0.4" });
  expect(isComplete).toBe(false);
  expect(output).toContain("a JDK (25 or newer) and Maven");
  expect(output).toEndWith("\n\n  brew install temurin maven\n");
});

test("the packages have the names that the distribution offers", async () => {
  const policy = `case $2 in chromium-browser) echo "Candidate: 1:85" ;; *) echo "Candidate: (none)" ;; esac`;
  const { output } = await setUp({ ...APT, "apt-cache": policy, javac: null, chromium: "exit 1" });
  expect(output).toEndWith(" default-jdk-headless chromium-browser\n");
});

test("if a program is still missing after apt has succeeded, the set-up fails", async () => {
  const { isComplete, output } = await setUp({ ...APT, mvn: null }, { isRoot: true });
  expect(isComplete).toBe(false);
  expect(output).toContain("Maven cannot be found");
});
