/**
 * The demo's effect log: a file, independent of Vouch, that shows what really happened. Each handler appends a line
 * when it starts, and a second line as its effect. The demo's check and its final verification (`proof.ts`) read the
 * file.
 *
 * Each line is one `write` to a file opened with O_APPEND. So lines of several processes do not mix, and a written line
 * survives a `kill -9` of its process.
 */
import { closeSync, openSync, readSync, writeSync } from "node:fs";

export interface EffectLine {
  readonly kind: "start" | "effect";
  readonly taskId: string;
  readonly node: string;
  readonly pid: number;
  /** The fencing token of the run. A newer token sorts after an older one as a string. */
  readonly token: string;
}

const LINE = /^(start|effect) (\S+) (\S+) (\d+) (\S+)$/;
const READ_BYTES = 256 * 1_024;

export function parseLine(line: string): EffectLine | null {
  const [, kind, taskId = "", node = "", pid, token = ""] = LINE.exec(line) ?? [];
  return kind === "start" || kind === "effect" ? { kind, taskId, node, pid: Number(pid), token } : null;
}

export function formatLine({ kind, taskId, node, pid, token }: EffectLine): string {
  return `${kind} ${taskId} ${node} ${pid} ${token}\n`;
}

export class EffectWriter implements Disposable {
  readonly #file: number;

  constructor(path: string) {
    this.#file = openSync(path, "a");
  }

  append(line: EffectLine): void {
    writeSync(this.#file, formatLine(line));
  }

  [Symbol.dispose](): void {
    closeSync(this.#file);
  }
}

/** Follows the file while handlers append to it. */
export class EffectReader implements Disposable {
  readonly #file: number;
  readonly #buffer = new Uint8Array(READ_BYTES);
  readonly #decoder = new TextDecoder();
  #rest = "";
  #position = 0;
  /** How many lines could not be parsed. */
  malformed = 0;

  /** Creates the file if it is missing, because the reader may start before the first writer. */
  constructor(path: string) {
    this.#file = openSync(path, "a+");
  }

  readNew(): EffectLine[] {
    const lines: EffectLine[] = [];
    for (;;) {
      const bytes = readSync(this.#file, this.#buffer, 0, READ_BYTES, this.#position);
      if (bytes === 0) return lines;
      this.#position += bytes;
      const parts = (this.#rest + this.#decoder.decode(this.#buffer.subarray(0, bytes), { stream: true })).split("\n");
      this.#rest = parts.pop() ?? "";
      for (const part of parts) {
        const line = parseLine(part);
        if (line === null) this.malformed++;
        else lines.push(line);
      }
    }
  }

  /** The text after the last line break; "" if the file ended with a whole line. */
  get unfinished(): string {
    return this.#rest;
  }

  [Symbol.dispose](): void {
    closeSync(this.#file);
  }
}
