/** The progress output of `vouch demo`: a bar that is redrawn on a terminal, and otherwise a line every two seconds. */
const PLAIN_EVERY_MS = 2_000;
const BAR_WIDTH = 24;

export interface ProgressSnapshot {
  readonly effects: number;
  readonly nodes: number;
  readonly leader: string; // "" if no leader is known
  readonly doubtful: number;
}

export class Progress {
  readonly #write: (text: string) => void;
  readonly #live: boolean;
  readonly #tasks: number;
  readonly #startedAt = performance.now();
  #lastPlainAt = Number.NEGATIVE_INFINITY;
  #lineWidth = 0;

  constructor(write: (text: string) => void, live: boolean, tasks: number) {
    this.#write = write;
    this.#live = live;
    this.#tasks = tasks;
  }

  log(message: string): void {
    this.clear();
    this.#write(`${this.#seconds()}  ${message}\n`);
  }

  show(snapshot: ProgressSnapshot): void {
    const now = performance.now();
    if (!this.#live) {
      if (now - this.#lastPlainAt < PLAIN_EVERY_MS) return;
      this.#lastPlainAt = now;
      this.#write(`${this.#seconds()}  ${this.#text(snapshot)}\n`);
      return;
    }
    const done = Math.round((BAR_WIDTH * Math.min(snapshot.effects, this.#tasks)) / this.#tasks);
    const line = `${this.#seconds()}  [${"#".repeat(done)}${".".repeat(BAR_WIDTH - done)}] ${this.#text(snapshot)}`;
    this.#write(`\r${line.padEnd(this.#lineWidth)}`);
    this.#lineWidth = line.length;
  }

  clear(): void {
    if (this.#lineWidth > 0) this.#write(`\r${" ".repeat(this.#lineWidth)}\r`);
    this.#lineWidth = 0;
  }

  #seconds(): string {
    return `${((performance.now() - this.#startedAt) / 1_000).toFixed(1).padStart(5)} s`;
  }

  #text({ effects, nodes, leader, doubtful }: ProgressSnapshot): string {
    const led = leader === "" ? "no leader" : `leader ${leader}`;
    const doubts = doubtful === 0 ? "" : `, ${doubtful} in doubt`;
    return `${effects} of ${this.#tasks} done, ${nodes} nodes, ${led}${doubts}`;
  }
}
