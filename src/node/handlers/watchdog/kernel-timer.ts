/**
 * A POSIX timer whose signal ends the process. The kernel sends it also while the process is stopped, and a child process does
 * not inherit it. Its clock is CLOCK_BOOTTIME, which goes on while the machine is suspended.
 *
 * The structures below are those of 64-bit little-endian Linux, where glibc and musl agree. Bun runs on no other Linux.
 */
import { dlopen, type FFIFunction, type Library } from "bun:ffi";
import assert from "node:assert/strict";
import { isMainThread } from "node:worker_threads";
import { ConfigurationError, TO_DO } from "../../../util/errors.ts";
import type { KernelTimer, MissingTimer } from "./kill-timer.ts";

const CLOCK_BOOTTIME = 7;
const TIMER_ABSTIME = 1;
const SIGKILL = 9;
const SIGRTMAX = 64;
const SIGEV_SIGNAL = 0;
const SIGEV_THREAD_ID = 4;

/** musl also answers to the first name. Before 2.34, glibc had its timers in the second, and `dlsym` in the third. */
const LIBRARIES = ["libc.so.6", "librt.so.1", "libdl.so.2"];
const FUNCTIONS = {
  clock_gettime: { args: ["i32", "ptr"], returns: "i32" },
  timer_create: { args: ["i32", "ptr", "ptr"], returns: "i32" },
  timer_settime: { args: ["i64", "i32", "ptr", "ptr"], returns: "i32" },
  timer_delete: { args: ["i64"], returns: "i32" },
} as const;
const SIGNAL_FUNCTIONS = {
  dlsym: { args: ["i64", "ptr"], returns: "i64" },
  signal: { args: ["i32", "i64"], returns: "i64" },
  sigrelse: { args: ["i32"], returns: "i32" },
} as const;
type Libc = Library<typeof FUNCTIONS>;

// The length of each C structure, and the place of the fields that are not 0, in 32-bit words.
const SIGEVENT = { words: 16, signal: 2 };
const TIMESPEC = { words: 4, seconds: 0, nanoseconds: 2 };
const ITIMERSPEC = { words: 8, seconds: 4, nanoseconds: 6 };

/**
 * Returns the number of the signal that ends this process at once.
 *
 * In a container, the node is often process 1. From inside, and from its own timers, the kernel gives that process only
 * the signals that it handles, and SIGKILL can have no handler. So process 1 makes libc's `_exit` the handler of a signal
 * that nothing else uses. A handler's argument is the signal's number, so the exit code is 64.
 *
 * @throws ConfigurationError if process 1 cannot get such a handler
 */
export function prepareKillSignal(): number {
  if (process.pid !== 1) return SIGKILL;
  const libc = openLibrary(SIGNAL_FUNCTIONS)?.symbols;
  const exit = libc?.dlsym(0, Buffer.from("_exit\0")) ?? 0;
  if (Number(exit) === 0 || Number(libc!.signal(SIGRTMAX, exit)) === -1 || libc!.sigrelse(SIGRTMAX) !== 0)
    refuseProcessOne("libc's _exit cannot be made the handler of a signal");
  return SIGRTMAX;
}

/** @throws ConfigurationError if process 1 can have no timer */
export function openKernelTimer(): KernelTimer | MissingTimer {
  if (process.platform !== "linux")
    return { cause: "only Linux has one", remedy: "use Linux in production", isUnsupported: true };
  // `terminate` ends a Worker's handlers, but runs none of its code. Its timer would stay, and kill an innocent process.
  if (!isMainThread) return { cause: "it runs in a Worker", remedy: "start the node in the main thread" };
  const signal = prepareKillSignal();
  const libc = openLibrary(FUNCTIONS);
  if (libc === null) return { cause: "libc has no timer_create", remedy: "use glibc or musl", isUnsupported: true };
  const event = new Uint32Array(SIGEVENT.words);
  // After a freeze, the main thread must run `_exit` itself. Otherwise it could run a handler while another thread does.
  event.set(signal === SIGKILL ? [signal, SIGEV_SIGNAL] : [signal, SIGEV_THREAD_ID, process.pid], SIGEVENT.signal);
  const id = new BigInt64Array(1);
  if (libc.symbols.timer_create(CLOCK_BOOTTIME, event, id) === 0) return new PosixTimer(libc, id[0]!);
  libc.close();
  const cause = "the kernel refused timer_create";
  if (signal !== SIGKILL) refuseProcessOne(cause);
  return { cause, remedy: 'allow that system call, or raise "ulimit -i"' };
}

function refuseProcessOne(why: string): never {
  const remedy = 'start it under an init process, such as tini or "docker run --init"';
  throw new ConfigurationError([`as process 1, this node could not end itself in time: ${why}${TO_DO}${remedy}`]);
}

function openLibrary<Functions extends Record<string, FFIFunction>>(functions: Functions): Library<Functions> | null {
  for (const name of LIBRARIES) {
    try {
      return dlopen(name, functions);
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
