/**
 * Looks for the programs that the tests need, and installs the missing ones with apt: at once as root, and otherwise
 * through sudo, after asking. Where it cannot, it prints the command to type, and exits with 1.
 */
import { captureOutput, type Program, PROGRAMS, SEARCH_PATH } from "./programs.ts";

export interface Host {
  /** Where programs are looked for, in the form of the variable PATH. */
  readonly path: string;
  readonly isRoot: boolean;
  /** Asks the user. null without a terminal. */
  readonly confirm: ((question: string) => boolean) | null;
  readonly print: (line: string) => void;
}

/** Returns whether all programs are there in the end. */
export function installPrograms(host: Host): boolean {
  const missing = findMissing(host);
  if (missing.length === 0) return true;
  host.print(`The tests need ${listNames(missing)}, which this machine lacks.`);
  if (!mayUseApt(host) || !installWithApt(host, missing)) {
    host.print(`No test has run. Type this, and then try again:\n\n${commandToType(host, missing)}\n`);
    return false;
  }
  const stillMissing = findMissing(host);
  if (stillMissing.length === 0) return true;
  host.print(
    `No test has run: apt succeeded, but ${listNames(stillMissing)} cannot be found or started. ` +
      `An older version may come first in PATH, which is ${host.path}`,
  );
  return false;
}

function findMissing({ path }: Host): Program[] {
  return PROGRAMS.filter((program) => !program.isInstalled(path));
}

function listNames(programs: readonly Program[]): string {
  return new Intl.ListFormat("en-GB").format(programs.map(({ name }) => name));
}

function has({ path }: Host, command: string): boolean {
  return Bun.which(command, { PATH: path }) !== null;
}

function mayUseApt(host: Host): boolean {
  if (!has(host, "apt-get")) return false;
  return host.isRoot || (has(host, "sudo") && host.confirm?.("Install now, with sudo apt-get?") === true);
}

function installWithApt(host: Host, missing: readonly Program[]): boolean {
  const apt = (...args: string[]): boolean => {
    // sudo resets the environment, so `env` sets the variable after it.
    const argv = [...(host.isRoot ? [] : ["sudo"]), "env", "DEBIAN_FRONTEND=noninteractive", "apt-get", ...args];
    host.print(`Running apt-get ${args.join(" ")}`);
    const env = { ...process.env, PATH: host.path };
    return Bun.spawnSync(argv, { env, stdio: ["inherit", "ignore", "inherit"] }).success;
  };
  // The result is ignored: the update fails if any one source is broken, but the others may still have the packages.
  apt("update");
  return apt("install", "-y", "--no-install-recommends", ...aptPackages(host, missing));
}

function aptPackages({ path }: Host, missing: readonly Program[]): string[] {
  const isOffered = (name: string): boolean =>
    /Candidate: \d/.test(captureOutput(["apt-cache", "policy", name], path) ?? "");
  return missing.map(({ apt }) => apt.slice(0, -1).find(isOffered) ?? apt.at(-1)!);
}

/** On a machine that has neither apt nor Homebrew, both commands show what to ask its package manager for. */
function commandToType(host: Host, missing: readonly Program[]): string {
  const sudo = host.isRoot ? "" : "sudo ";
  const packages = aptPackages(host, missing).join(" ");
  const apt = `  ${sudo}apt-get update && ${sudo}apt-get install --no-install-recommends ${packages}`;
  const brew = `  brew install ${missing.map(({ homebrew }) => homebrew).join(" ")}`;
  if (has(host, "apt-get")) return apt;
  return has(host, "brew") ? brew : `${apt}\n\nor, with Homebrew:\n\n${brew}`;
}

if (import.meta.main) {
  const isComplete = installPrograms({
    path: SEARCH_PATH,
    isRoot: process.getuid?.() === 0,
    confirm: process.stdin.isTTY ? (question) => /^y(es)?$/i.test(prompt(`${question} [y/N]`)?.trim() ?? "") : null,
    print: (line) => process.stderr.write(`${line}\n`),
  });
  process.exitCode = isComplete ? 0 : 1;
}
