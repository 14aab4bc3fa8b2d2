/** The progress output of `vouch demo`: a bar that is redrawn on a terminal, and otherwise a line every two seconds. */
import { ProgressLine } from "../operate/progress-line.ts";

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
  readonly #line: ProgressLine;

  constructor(write: (text: string) => void, live: boolean, tasks: number) {
    this.#write = write;
    this.#live = live;
    this.#tasks = tasks;
    this.#line = new ProgressLine({ err: write, live });
  }

  log(message: string): void {
    this.clear();
    this.#write(`${this.#seconds()}  ${message}\n`);
  }

  show({ effects, nodes, leader, doubtful }: ProgressSnapshot): void {
    const done = Math.round((BAR_WIDTH * Math.min(effects, this.#tasks)) / this.#tasks);
    const bar = this.#live ? `[${"#".repeat(done)}${".".repeat(BAR_WIDTH - done)}] ` : "";
    const led = leader === "" ? "no leader" : `leader ${leader}`;
    const doubts = doubtful === 0 ? "" : `, ${doubtful} in doubt`;
    this.#line.show(`${this.#seconds()}  ${bar}${effects} of ${this.#tasks} done, ${nodes} nodes, ${led}${doubts}`);
  }

  clear(): void {
    this.#line[Symbol.dispose]();
  }

  #seconds(): string {
    return `${((performance.now() - this.#startedAt) / 1_000).toFixed(1).padStart(5)} s`;
  }
}
