/**
 * Declares tests that need what not every machine can give:
 *
 *     needs(PID_NAMESPACE).test("ends process 1 of a container", async () => { ... });
 *
 * Where that is missing, the test is skipped, and its title ends with "[not run: the reason]". With `CI=true` it fails.
 */
import { describe, test } from "bun:test";
import { existsSync } from "node:fs";

/** Returns why this machine cannot run the test, or null if it can. */
export type Need = () => string | null;

interface Declarations {
  test(title: string, body: () => void | Promise<unknown>, timeoutMs?: number): void;
  describe(title: string, body: () => void): void;
}

/** Without root, a process needs a user name space to get any other. */
export const UNSHARE: readonly string[] = ["unshare", ...(process.getuid?.() === 0 ? [] : ["--map-root-user"])];

export const LINUX: Need = () => {
  if (process.platform !== "linux") return `needs Linux, and this is ${process.platform}`;
  return existsSync("/proc/uptime") ? null : "needs /proc";
};
export const ROOT_USER: Need = () => (process.getuid?.() === 0 ? null : "needs root");
export const PID_NAMESPACE: Need = probe("a pid name space", [...UNSHARE, "--pid", "--fork", "--mount-proc", "true"]);
export const NETWORK_NAMESPACE: Need = probe("a network name space", [
  ...UNSHARE,
  "--net",
  "ip",
  "link",
  "set",
  "lo",
  "up",
]);

export function program(name: string): Need {
  return () => (Bun.which(name) === null ? `needs ${name}, which is not on the PATH` : null);
}

/** The machine has `what` if the command succeeds. */
export function probe(what: string, command: readonly string[]): Need {
  return () => {
    if (Bun.which(command[0]!) === null) return `needs ${what}: ${command[0]} is not on the PATH`;
    const { success, exitCode, stderr } = Bun.spawnSync([...command]);
    return success ? null : `needs ${what}: ${stderr.toString().split("\n")[0] || `exit code ${exitCode}`}`;
  };
}

export function needs(...all: readonly Need[]): Declarations {
  const reason = all.map((need) => need()).find((found) => found !== null);
  if (reason === undefined) return { test: (...args) => test(...args), describe: (...args) => describe(...args) };
  if (process.env["CI"] === "true") {
    const fail = (title: string): void =>
      test(title, () => {
        throw new Error(`with CI=true every test must run, but this one ${reason}`);
      });
    return { test: fail, describe: fail };
  }
  return {
    test: (title, body) => test.skip(`${title} [not run: ${reason}]`, body),
    describe: (title, body) => describe.skip(`${title} [not run: ${reason}]`, body),
  };
}
