/** The check of `vouch doctor` that a node is not process 1 of its container, where it would have no kill timer. */
import { readFileSync } from "node:fs";
import { PROCESS_ONE_WARNING } from "../../node/lifecycle/start-log.ts";
import { type Finding, finding } from "./finding.ts";

/** `vouch run` as the executable, or as `bun [flags] node.ts run`. It does not match `tini -- vouch run`. */
const NODE_COMMAND = /^([^\0]*\/)?(vouch|bun(\.exe)?\0(-[^\0]*\0)*[^\0]*node\.ts)\0run\0/;

/** The doctor runs either in the node's place (`docker run`), or beside it (`docker exec`). */
export function checkInitProcess(): readonly Finding[] {
  const lacksInit = process.pid === 1 || NODE_COMMAND.test(readCommandOfProcessOne());
  return lacksInit ? [finding("warning", "files", PROCESS_ONE_WARNING)] : [];
}

function readCommandOfProcessOne(): string {
  try {
    return readFileSync("/proc/1/cmdline", "utf8");
  } catch {
    return "";
  }
}
