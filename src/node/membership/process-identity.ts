/** Identifies a process, so that other nodes on the same machine can tell whether it lives (R12). */
import { readFileSync, readlinkSync } from "node:fs";
import { bootClockId } from "../../util/boot-clock.ts";
import { codeOf } from "../../util/errors.ts";
import type { ProcessIdentity } from "../../backends/coordinator/coordinator.ts";

/** null: there is no such process. "unreadable": nothing is known. */
export type ProcessState = { readonly startTime: string; readonly zombie: boolean } | null | "unreadable";

/**
 * Indexes of the fields after the command in `/proc/<pid>/stat`. The command is in parentheses and may contain spaces.
 */
const STATE_FIELD = 0;
const START_TIME_FIELD = 19;

export function parseStat(text: string): ProcessState {
  const fields = text
    .slice(text.lastIndexOf(")") + 1)
    .trim()
    .split(" ");
  const state = fields[STATE_FIELD];
  const startTime = fields[START_TIME_FIELD];
  if (state === undefined || startTime === undefined || !/^\d+$/.test(startTime)) return "unreadable";
  return { startTime, zombie: state === "Z" || state === "X" || state === "x" };
}

export function readProcess(pid: number): ProcessState {
  let text: string;
  try {
    text = readFileSync(`/proc/${pid}/stat`, "latin1");
  } catch (error) {
    // ESRCH: the process ended during the read. Other errors prove nothing.
    const code = codeOf(error);
    return code === "ENOENT" || code === "ESRCH" ? null : "unreadable";
  }
  return parseStat(text);
}

/** Fields that this platform cannot fill are "". Then no other node can prove the death of this process. */
export function ownIdentity(): ProcessIdentity {
  const own = readProcess(process.pid);
  return {
    kernelBootId: bootClockId(),
    pidNamespace: pidNamespace(),
    pid: process.pid,
    startTime: own === null || own === "unreadable" ? "" : own.startTime,
  };
}

/** Whether that process still runs. null if this process cannot find out, for example from another container. */
export function isRunning(other: ProcessIdentity): boolean | null {
  const own = ownIdentity();
  const isHere = own.kernelBootId === other.kernelBootId && own.pidNamespace === other.pidNamespace;
  const state = isHere && own.startTime !== "" && other.startTime !== "" ? readProcess(other.pid) : "unreadable";
  return state === "unreadable" ? null : state !== null && !state.zombie && state.startTime === other.startTime;
}

function pidNamespace(): string {
  try {
    return readlinkSync("/proc/self/ns/pid");
  } catch (error) {
    if (codeOf(error) !== "") return "";
    throw error;
  }
}
