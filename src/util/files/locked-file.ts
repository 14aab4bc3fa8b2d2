/**
 * A file with an exclusive lock that only `close` or the end of the process gives up.
 *
 * The lock is `flock`'s, which belongs to the descriptor. A POSIX lock, such as SQLite's, belongs to the process, and
 * is dropped when a handler opens and closes the same file. The descriptor is a plain number, so the garbage collector
 * cannot close it either.
 */
import { dlopen } from "bun:ffi";
import {
  closeSync,
  constants,
  fchmodSync,
  fstatSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  readSync,
  writeSync,
} from "node:fs";
import { dirname } from "node:path";

export interface LockedFile {
  /** The device and the inode. While the file is open, no other file of this kernel has the same. */
  readonly identity: string;
  read(): string;
  write(text: string): void;
  close(): void;
}

const MODE = 0o600;
const BYTES_MAX = 4_096;
const LOCK_EX = 2;
const LOCK_NB = 4;

/**
 * Creates the file and its folder if they are missing.
 * @throws if the file cannot be written or locked, for example because another process has the lock
 */
export function lockFile(path: string): LockedFile {
  mkdirSync(dirname(path), { recursive: true });
  const descriptor = open(path);
  try {
    const stats = fstatSync(descriptor, { bigint: true });
    if (!stats.isFile() || Number(stats.uid) !== process.geteuid?.())
      throw new Error("expected a plain file of this user, got something else");
    if (!tryLock(descriptor)) throw new Error("another process has the lock, or the file system has no locks");
    assertExcludes(path);
    // `node --permission` forbids this call, so it is left out where it would change nothing.
    if (Number(stats.mode & 0o777n) !== MODE) fchmodSync(descriptor, MODE);
    return {
      identity: `${stats.dev}:${stats.ino}`,
      read() {
        const bytes = Buffer.alloc(BYTES_MAX);
        return bytes.toString("utf8", 0, readSync(descriptor, bytes, 0, BYTES_MAX, 0));
      },
      write: (text) => ftruncateSync(descriptor, writeSync(descriptor, text, 0)),
      close: () => closeSync(descriptor),
    };
  } catch (error) {
    closeSync(descriptor);
    throw error;
  }
}

function open(path: string): number {
  return openSync(path, constants.O_RDWR | constants.O_CREAT | constants.O_NOFOLLOW, MODE);
}

/** Tests that the lock works, by trying to take it a second time. Some file systems grant every lock. */
function assertExcludes(path: string): void {
  const second = open(path);
  try {
    if (tryLock(second)) throw new Error("the file system grants an exclusive lock twice");
  } finally {
    closeSync(second);
  }
}

function tryLock(descriptor: number): boolean {
  // musl also answers to glibc's name for the library.
  const libc = dlopen("libc.so.6", { flock: { args: ["i32", "i32"], returns: "i32" } });
  try {
    return libc.symbols.flock(descriptor, LOCK_EX | LOCK_NB) === 0;
  } finally {
    libc.close();
  }
}
