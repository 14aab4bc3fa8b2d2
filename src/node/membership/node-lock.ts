/**
 * Lets a restarted node prove that its predecessor is dead (R12), also in a container, where no node sees the processes
 * of another.
 *
 * A node locks a file for as long as a handler of it can run, and writes its boot id there. The kernel frees the lock
 * when the process ends. So the process that the next holder finds in the file has ended, provided that it had locked
 * this very file. A copy has no lock, although the process that it names may live: a volume is cloned, or a disk is
 * attached to a second machine. That is why the file also names its kernel, its device and its inode.
 */
import type { LockRecord, Predecessor, SessionTicket, Succession } from "../../backends/coordinator/coordinator.ts";
import { decodeLockRecord, encodeRecord } from "../../backends/coordinator/records.ts";
import { describeError } from "../../util/errors.ts";
import type { LockedFile } from "../../util/files/locked-file.ts";
import type { RuntimeLog } from "../../util/log.ts";

export interface NodeLockOptions {
  readonly path: string;
  readonly lockFile: (path: string) => LockedFile;
  /** A random id of this process. `kernelBootId` identifies the machine's present start, and is "" if unknown. */
  readonly bootId: string;
  readonly kernelBootId: string;
  /** Stored for the successor, which may have to wait this long for the leases that this process granted as leader. */
  readonly leaseMs: number;
  readonly log: RuntimeLog;
}

/** A session that was given up can still hold the node's records when the next one begins. */
const SESSIONS_KEPT = 2;

export class NodeLock implements Succession {
  /** The earlier process that this lock proves dead; null if it proves nothing. */
  readonly predecessor: Predecessor | null;
  readonly #options: NodeLockOptions;
  #file: LockedFile | null;
  #own: LockRecord;

  /** Returns null, and logs why, if there is no lock to be had. The node then runs without one. */
  static take(options: NodeLockOptions): NodeLock | null {
    const { path, kernelBootId, lockFile, log } = options;
    try {
      if (kernelBootId === "") throw new Error("this kernel has no boot id");
      return new NodeLock(options, lockFile(path));
    } catch (error) {
      const price = "after a crash, this node's tasks in doubt wait for the quarantine";
      log("info", `${path} cannot be locked (${describeError(error)}): ${price}`, {});
      return null;
    }
  }

  private constructor(options: NodeLockOptions, file: LockedFile) {
    const { path, bootId, kernelBootId, leaseMs, log } = options;
    this.#options = options;
    this.#file = file;
    this.#own = { bootId, kernelBootId, file: file.identity, leaseMs, sessions: [] };
    let last: LockRecord | null;
    try {
      last = decodeLockRecord(file.read());
      file.write(encodeRecord(this.#own));
    } catch (error) {
      // A write that failed may still have stored this process's boot id. The node goes on without the lock, so the
      // file must be cleared: otherwise it would prove this living process dead.
      this.release();
      throw error;
    }
    const isSameLock = last?.kernelBootId === kernelBootId && last.file === file.identity;
    this.predecessor = isSameLock ? last : null;
    if (last === null) log("info", `locked ${path}; all else that this node stores is on the servers`, {});
    else if (isSameLock) log("info", `locked ${path}: that proves that this node's last process is dead`, {});
    else log("info", `locked ${path}: it is a copy, or from before a reboot, and proves no process dead`, {});
  }

  /** Stores the coordinator's session in the file, so that a successor can end it without waiting for its time-out. */
  onSession(ticket: SessionTicket): void {
    const { sessions } = this.#own;
    if (sessions.at(-1)?.id === ticket.id) return;
    this.#own = { ...this.#own, sessions: [...sessions, ticket].slice(-SESSIONS_KEPT) };
    this.#write(encodeRecord(this.#own));
  }

  /**
   * Clears the file and unlocks it. The process may live on, and an unlocked file with its boot id would prove it dead.
   * So if the file cannot be cleared, it stays locked.
   */
  release(): void {
    if (this.#write("")) this.#file?.close();
    this.#file = null;
  }

  #write(text: string): boolean {
    try {
      this.#file?.write(text);
      return true;
    } catch (error) {
      this.#options.log("warn", `${this.#options.path} cannot be written: ${describeError(error)}`, {});
      return false;
    }
  }
}
