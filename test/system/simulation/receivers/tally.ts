/** Counts at the receiver what the tasks of a cell have cost it. */
import type { Simulation } from "../simulation.ts";
import { readLetters } from "./default-cell.ts";

export interface Cost {
  readonly dead: number;
  readonly parked: number;
  readonly waiting: number;
  /** The most effects that one task has had. */
  readonly effects: number;
  /** The calls that reached the troubled receivers, or tried to. A bulk call counts once, and a check not at all. */
  readonly requests: number;
  /** The seconds until no task was left waiting, or Infinity. */
  readonly doneAfter: number;
  /** The longest time from sending a healthy task to its first request, in seconds. */
  readonly healthyWait: number;
}

export class Tally {
  requests = 0;
  /** The tasks of whose effect the cell has heard, from their handler or their check. */
  readonly confirmed = new Set<string>();
  readonly #effects = new Map<string, number>();

  readonly check = ({ id }: { id: string }): string => {
    if (!this.#effects.has(id)) return "not-executed";
    this.confirmed.add(id);
    return "executed";
  };

  addEffects(tasks: readonly { id: string }[], { isConfirmed }: { isConfirmed: boolean }): void {
    for (const { id } of tasks) {
      this.#effects.set(id, (this.#effects.get(id) ?? 0) + 1);
      if (isConfirmed) this.confirmed.add(id);
    }
  }

  /** Lets the cell work until the `sent` tasks have ended, for at most `limitMs`. `doneAfter` counts from `since`. */
  finish(cell: Simulation, sent: number, since: number, limitMs: number): Omit<Cost, "healthyWait"> {
    const count = (kind: "dead" | "parked"): number => readLetters(cell, kind).length;
    const countWaiting = (): number => sent - this.confirmed.size - count("dead") - count("parked");
    cell.until(() => countWaiting() === 0, limitMs, 1_000);
    const waiting = countWaiting();
    return {
      dead: count("dead"),
      parked: count("parked"),
      waiting,
      effects: Math.max(0, ...this.#effects.values()),
      requests: this.requests,
      doneAfter: waiting === 0 ? Math.round((cell.now - since) / 1_000) : Infinity,
    };
  }
}
