/**
 * A POSIX timer whose signal is SIGKILL. The kernel sends it also while the process is stopped, and a child process does
 * not inherit it. Its clock is CLOCK_BOOTTIME, which goes on while the machine is suspended.
 *
 * The structures below are those of 64-bit little-endian Linux, where glibc and musl agree. Bun runs on no other Linux.
 */
import { dlopen, type Library } from "bun:ffi";
import assert from "node:assert/strict";
import type { KernelTimer, MissingTimer } from "./kill-timer.ts";

const CLOCK_BOOTTIME = 7;
const TIMER_ABSTIME = 1;
const SIGKILL = 9;

/** musl also answers to the first name. Before 2.34, glibc had its timers in the second. */
const LIBRARIES = ["libc.so.6", "librt.so.1"];
const FUNCTIONS = {
  clock_gettime: { args: ["i32", "ptr"], returns: "i32" },
  timer_create: { args: ["i32", "ptr", "ptr"], returns: "i32" },
  timer_settime: { args: ["i64", "i32", "ptr", "ptr"], returns: "i32" },
  timer_delete: { args: ["i64"], returns: "i32" },
} as const;
type Libc = Library<typeof FUNCTIONS>;

// The length of each C structure, and the place of the fields that are not 0, in 32-bit words.
const SIGEVENT = { words: 16, signal: 2 };
const TIMESPEC = { words: 4, seconds: 0, nanoseconds: 2 };
const ITIMERSPEC = { words: 8, seconds: 4, nanoseconds: 6 };

export const PROCESS_ONE: MissingTimer = {
  cause: "process 1 ignores its signal",
  remedy: 'start the node under an init process, such as tini or "docker run --init"',
};

export function openKernelTimer(): KernelTimer | MissingTimer {
  if (process.platform !== "linux")
    return { cause: "only Linux has one", remedy: "use Linux in production", isUnsupported: true };
  if (process.pid === 1) return PROCESS_ONE;
  // `terminate` ends a Worker's handlers, but runs none of its code. Its timer would stay, and kill an innocent process.
  if (!Bun.isMainThread) return { cause: "it runs in a Worker", remedy: "start the node in the main thread" };
  const libc = openLibc();
  if (libc === null)
    return {
      cause: `timer_create is not in ${LIBRARIES.join(" or ")}`,
      remedy: "use an image with glibc or musl",
      isUnsupported: true,
    };
  const event = new Uint32Array(SIGEVENT.words);
  event[SIGEVENT.signal] = SIGKILL;
  const id = new BigInt64Array(1);
  if (libc.symbols.timer_create(CLOCK_BOOTTIME, event, id) === 0) return new PosixTimer(libc, id[0]!);
  libc.close();
  return { cause: "the kernel refused timer_create", remedy: 'allow that system call, or raise "ulimit -i"' };
}

function openLibc(): Libc | null {
  for (const name of LIBRARIES) {
    try {
      return dlopen(name, FUNCTIONS);
    } catch {
      // The library is missing, or lacks one of the functions.
    }
  }
  return null;
}

class PosixTimer implements KernelTimer {
  readonly #libc: Libc;
  readonly #id: bigint;
  readonly #now = new Uint32Array(TIMESPEC.words);
  readonly #expiry = new Uint32Array(ITIMERSPEC.words);

  constructor(libc: Libc, id: bigint) {
    this.#libc = libc;
    this.#id = id;
  }

  nowMs(): number {
    assert(this.#libc.symbols.clock_gettime(CLOCK_BOOTTIME, this.#now) === 0, "the kernel refused clock_gettime");
    return this.#now[TIMESPEC.seconds]! * 1_000 + this.#now[TIMESPEC.nanoseconds]! / 1e6;
  }

  killAt(atMs: number): void {
    // To the kernel, the time 0 means never.
    const expiryMs = atMs === Infinity ? 0 : Math.max(1, Math.floor(atMs));
    this.#expiry[ITIMERSPEC.seconds] = Math.floor(expiryMs / 1_000);
    this.#expiry[ITIMERSPEC.nanoseconds] = (expiryMs % 1_000) * 1e6;
    const result = this.#libc.symbols.timer_settime(this.#id, TIMER_ABSTIME, this.#expiry, null);
    assert(result === 0, "the kernel refused timer_settime");
  }

  close(): void {
    this.#libc.symbols.timer_delete(this.#id);
    this.#libc.close();
  }
}
