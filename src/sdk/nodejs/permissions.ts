/** Refuses a start under `node --permission` that would fail later, with all the flags that are missing. */
import { ConfigurationError } from "../../util/errors.ts";

const NEEDS = [
  { scope: "child", flag: "--allow-child-process", why: "Bun prepares the node's code in a child process" },
  { scope: "worker", flag: "--allow-worker", why: "the watchdog is a thread" },
  { scope: "net", flag: "--allow-net", why: "a node listens for its peers" },
  ...(process.platform === "linux"
    ? [{ scope: "addon", flag: "--allow-addons", why: "the kill timer is an addon" }]
    : []),
];

/** @throws ConfigurationError */
export function assertPermitted(): void {
  const missing = NEEDS.filter(({ scope }) => process.permission?.has(scope) === false);
  if (missing.length > 0)
    throw new ConfigurationError(missing.map(({ flag, why }) => `node --permission: add ${flag}, because ${why}`));
}
