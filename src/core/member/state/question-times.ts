/**
 * When this node next asks the leader about tasks in doubt: those that may have run. The user's *check* then says
 * whether such a task was done, but only after `holdMs`, because a failed attempt may still have an effect.
 *
 * With a check, each failed attempt is a doubt for `holdMs`. If 1 % of 15,000 tasks a second fail, a node has
 * 300 doubts at all times. Two things keep them from costing more than all other tasks together. The node does not walk
 * through them in each pass of its loop, but only when one can be due. And the questions about failed attempts share
 * their reports, because each report makes work on every node. Tasks that are asked about together also settle
 * together, so they share their verdicts and the start of their checks too.
 */

/** Questions about failed attempts are this far apart, or a twentieth of `holdMs`, which follows anyway. */
const BATCH_MS_MAX = 100;
const BATCHES_PER_HOLD = 20;

export class QuestionTimes {
  /** No question is due before this time. It can be too early, but never too late. */
  earliest = Infinity;
  #batchAt = -Infinity;

  /** A doubt can be asked about from `at` on. */
  expect(at: number): void {
    if (at < this.earliest) this.earliest = at;
  }

  /** The caller has looked at all doubts. */
  reset(earliest: number): void {
    this.earliest = earliest;
  }

  /** When to ask about an attempt that has just failed: at once, unless another such question has just gone. */
  afterFailure(now: number, holdMs: number): number {
    const batchMs = Math.min(BATCH_MS_MAX, holdMs / BATCHES_PER_HOLD);
    if (now > this.#batchAt) this.#batchAt = Math.max(now, this.#batchAt + batchMs);
    return this.#batchAt;
  }
}
