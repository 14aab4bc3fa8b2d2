/** Refuses a start under `node --permission` that would fail later, with all the flags that are missing. */
import { ConfigurationError } from "../../util/errors.ts";

interface Need {
  readonly scope: string;
  readonly path?: string;
  readonly flag: string;
  readonly why: string;
}

const ON_LINUX: readonly Need[] = [
  { scope: "addon", flag: "--allow-addons", why: "the kill timer is an addon" },
  { scope: "fs.read", path: "/proc/uptime", flag: "--allow-fs-read=/proc", why: "it has the clock and the processes" },
];
const FOR_BUN: Need = {
  scope: "child",
  flag: "--allow-child-process",
  why: "Bun prepares the node's code in a child process",
};
const NEEDS: readonly Need[] = [
  { scope: "worker", flag: "--allow-worker", why: "the watchdog is a thread" },
  { scope: "net", flag: "--allow-net", why: "a node listens for its peers" },
  ...(process.platform === "linux" ? ON_LINUX : []),
];

/** @throws ConfigurationError */
export function assertPermitted({ needsBun }: { readonly needsBun: boolean }): void {
  const needs = needsBun ? [FOR_BUN, ...NEEDS] : NEEDS;
  const missing = needs.filter(({ scope, path }) => process.permission?.has(scope, path) === false);
  if (missing.length > 0)
    throw new ConfigurationError(missing.map(({ flag, why }) => `node --permission: add ${flag}, because ${why}`));
}
