/** Finds the TCP connections of a process in /proc. The chaos proxies use this to learn which node has connected. */
import { readdirSync, readFileSync, readlinkSync } from "node:fs";

const INODE_COLUMN = 9;

/** Whether the process has a TCP connection over IPv4 from the one port to the other. Needs Linux. */
export function connectsFrom(pid: number, ownPort: number, otherPort: number): boolean {
  return socketsTo(pid, otherPort, ownPort) > 0;
}

/** Counts such connections. Without `ownPort`, they may come from any port. */
export function socketsTo(pid: number, otherPort: number, ownPort?: number): number {
  const portOf = (address = ""): number => Number.parseInt(address.split(":")[1] ?? "", 16);
  const rows = readFileSync("/proc/net/tcp", "latin1")
    .split("\n")
    .map((line) => line.trim().split(/\s+/));
  const sockets = rows
    .filter(([, own, other]) => (ownPort === undefined || portOf(own) === ownPort) && portOf(other) === otherPort)
    .map((row) => `socket:[${row[INODE_COLUMN]}]`);
  const files = unlessGone(() => readdirSync(`/proc/${pid}/fd`)) ?? [];
  return files.filter((file) => sockets.includes(unlessGone(() => readlinkSync(`/proc/${pid}/fd/${file}`)) ?? ""))
    .length;
}

/** A process or one of its files can disappear at any time. */
function unlessGone<T>(read: () => T): T | null {
  try {
    return read();
  } catch {
    return null;
  }
}
