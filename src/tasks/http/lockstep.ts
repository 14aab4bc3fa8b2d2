/**
 * Keeps a task from meeting the same instance again and again behind a round-robin load balancer. With the instances A
 * and B and no other traffic, each POST would reach A and each check B, so a broken A would fail all attempts.
 *
 * So after every second POST that ends in doubt, `Service` asks the check twice. The POSTs of a task are then
 * alternately two and three requests apart, and no number of instances above 1 divides both.
 */

/** A task can end on another node, so the oldest counts are dropped. */
const TASKS_MAX = 10_000;

export class Lockstep {
  /** By the task's reference: how many of its POSTs have ended in doubt. */
  readonly #doubts = new Map<string, number>();

  postEndedInDoubt(reference: string): void {
    this.#doubts.set(reference, (this.#doubts.get(reference) ?? 0) + 1);
    if (this.#doubts.size > TASKS_MAX) this.#doubts.delete(this.#doubts.keys().next().value!);
  }

  needsSecondCheck(reference: string): boolean {
    return (this.#doubts.get(reference) ?? 1) % 2 === 0;
  }

  forget(reference: string): void {
    this.#doubts.delete(reference);
  }
}
