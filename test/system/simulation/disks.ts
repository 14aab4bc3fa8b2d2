/** The lock files of the nodes. As with `flock`, a lock lasts until its file is closed or its process is dead. */
import type { LockedFile } from "../../../src/util/files/locked-file.ts";
import type { SimulatedProcess } from "./virtual-time.ts";

interface StoredFile {
  readonly inode: number;
  text: string;
  holder: SimulatedProcess | null;
}

export class Disks {
  /** By the name of the process that uses the file. Each name has its own folder, with one file. */
  readonly #files = new Map<string, StoredFile>();
  #inodes = 0;

  lockFile(process: SimulatedProcess): LockedFile {
    const file = this.#files.get(process.name) ?? { inode: ++this.#inodes, text: "", holder: null };
    this.#files.set(process.name, file);
    if (file.holder !== null && file.holder.state !== "dead") throw new Error("another process has the lock");
    file.holder = process;
    return {
      identity: String(file.inode),
      read: () => file.text,
      write: (text) => void (file.text = text),
      close: () => void (file.holder = null),
    };
  }

  /** A clone of a whole disk keeps the number of the inode. */
  copy(from: string, to: string, how: "file" | "disk"): void {
    const file = this.#files.get(from);
    if (file !== undefined)
      this.#files.set(to, { inode: how === "disk" ? file.inode : ++this.#inodes, text: file.text, holder: null });
  }
}
